package lint

import (
	"fmt"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate/review/lint/schema"
	"github.com/dbbot/dbbot/ops/sql/sqltree"
)

// Values of AlterDomainStmt.subtype.
const (
	domainSetNotNull    = "O"
	domainAddConstraint = "C"
)

// columnPlaceholder stands for the column in a condition about the values of a domain.
const columnPlaceholder = "dbbot_column"

// checkDomainValues finds columns with values that a new constraint of their domain refuses. The facts have only the tables that the
// statements name, so PostgreSQL looks for the columns.
func (j *judgedStatement) checkDomainValues() {
	d := j.Node.GetAlterDomainStmt()
	condition := ""
	switch added := d.GetDef().GetConstraint(); {
	case d.GetSubtype() == domainSetNotNull:
		condition = columnPlaceholder + " IS NULL"
	case d.GetSubtype() == domainAddConstraint && added.GetContype() == pg.ConstrType_CONSTR_CHECK && !added.GetSkipValidation():
		condition = "NOT (" + sqltree.ExpressionSQL(replaceDomainValue(added.GetRawExpr())) + ")"
	default:
		return
	}
	key := j.schema.KeyOfNamedObject("type", sqltree.StringValues(d.GetTypeName()), "")
	_, name, _ := schema.SplitObjectKey(key)
	const columnsSQL = `SELECT FROM pg_catalog.pg_attribute a JOIN pg_catalog.pg_class c ON c.oid = a.attrelid
WHERE a.atttypid = pg_catalog.to_regtype(%s) AND NOT a.attisdropped AND c.relkind IN ('r', 'm') AND (pg_catalog.xpath('/table/row/n/text()',
pg_catalog.query_to_xml('SELECT count(*) AS n FROM ' || a.attrelid::pg_catalog.regclass || ' WHERE ' ||
pg_catalog.replace(%s, '%s', pg_catalog.quote_ident(a.attname)), false, false, '')))[1]::text <> '0'`
	typeName := ops.QuoteLiteral(sqltree.TableSQL(schema.SplitKey(name)))
	hasConflict, isKnown := false, false
	if schema.FirstVolatileFunction(d.GetDef()) == "" && j.schema.ResolvesNamesAsBeforePlan(j.Node) {
		hasConflict, isKnown = j.readOrQueueExistence(fmt.Sprintf(columnsSQL, typeName, ops.QuoteLiteral(condition), columnPlaceholder))
	}
	switch {
	case hasConflict:
		j.addRelevantFinding(Finding{}.withMessage("A column of the domain %s has values that the new constraint refuses.", schema.DisplayName(name)))
	case !isKnown && j.schema.CountedRows != nil && !j.schema.IsCreated(key):
		f := Finding{Level: Warning, Why: "PostgreSQL refuses the statement if there are any."}
		j.addRelevantFinding(f.withMessage("dbbot could not look for values of the domain %s that the new constraint refuses.", schema.DisplayName(name)))
	}
}

// replaceDomainValue replaces VALUE in the CHECK of a domain.
func replaceDomainValue(check *pg.Node) *pg.Node {
	check = proto.Clone(check).(*pg.Node)
	sqltree.Walk(check, func(n *pg.Node) {
		if fields := n.GetColumnRef().GetFields(); sqltree.UnqualifiedName(fields) == "value" {
			n.GetColumnRef().Fields = []*pg.Node{pg.MakeStrNode(columnPlaceholder)}
		}
	})
	return check
}
