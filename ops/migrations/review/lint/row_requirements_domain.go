package lint

import (
	"fmt"

	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/rowcheck"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// Values of AlterDomainStmt.subtype.
const (
	domainSetNotNull    = "O"
	domainAddConstraint = "C"
)

// columnPlaceholder stands for the column in a condition about the values of a domain.
const columnPlaceholder = "dbbot_column"

// refusedDomainColumnsSQL finds the columns of a domain in which a value meets a condition. The facts have only the
// tables that the statements name, so PostgreSQL looks for the columns.
const refusedDomainColumnsSQL = `SELECT FROM pg_catalog.pg_attribute a
	JOIN pg_catalog.pg_class c ON c.oid = a.attrelid
	WHERE a.atttypid = pg_catalog.to_regtype(%s)
		AND NOT a.attisdropped
		AND c.relkind IN ('r', 'm')
		AND pg_catalog.xpath_exists('/table/row', pg_catalog.query_to_xml(
			pg_catalog.format(
				'SELECT 1 AS found FROM %%s WHERE %%s LIMIT 1',
				c.oid::pg_catalog.regclass,
				pg_catalog.replace(%s, '` + columnPlaceholder + `', pg_catalog.quote_ident(a.attname))
			),
			false, false, ''
		))`

// checkDomainValues finds columns with values that a new constraint of their domain refuses.
func (j *judgedStatement) checkDomainValues() {
	change := j.Node.GetAlterDomainStmt()
	condition := buildDomainCondition(change)
	if condition == "" {
		return
	}

	key := j.schema.KeyOfNamedObject("type", sqltree.StringValues(change.GetTypeName()), "")
	_, domain, _ := schema.SplitObjectKey(key)
	name := schema.DisplayName(domain)
	hasConflict, isKnown := j.findRefusedDomainValue(domain, condition)

	switch {
	case hasConflict:
		const message = "A column of the domain %s has values that the new constraint refuses."
		j.addRelevantFinding(Finding{}.withMessage(message, name))
	case !isKnown && j.schema.CountedRows != nil && !j.schema.IsCreated(key):
		const message = "dbbot could not look for values of the domain %s that the new constraint refuses."
		finding := Finding{Level: Warning, Why: "PostgreSQL refuses the statement if there are any."}
		j.addRelevantFinding(finding.withMessage(message, name))
	}
}

func (j *judgedStatement) findRefusedDomainValue(domain, condition string) (hasConflict, isKnown bool) {
	isStable := schema.FirstVolatileFunction(j.Node) == ""
	query := rowcheck.Requirement{OffendingRowsSQL: "SELECT WHERE " + condition}
	runsSystemCode := j.canCountRowsBeforePlan(query) && !j.mayRunHiddenCode(j.Node)
	if !isStable || !runsSystemCode || !j.schema.ResolvesNamesAsBeforePlan(j.Node) {
		return false, false
	}

	typeName := ops.QuoteLiteral(formatTableKey(domain))
	columnsSQL := fmt.Sprintf(refusedDomainColumnsSQL, typeName, ops.QuoteLiteral(condition))
	hasConflict, isKnown = j.readOrQueueExistence(columnsSQL)

	mayBeCorrected := len(j.plan.rowChanges) > 0
	if hasConflict && mayBeCorrected {
		return false, false
	}
	return hasConflict, isKnown
}

// buildDomainCondition returns the condition that refused values meet, or "" if the statement checks no values.
func buildDomainCondition(change *pg.AlterDomainStmt) string {
	added := change.GetDef().GetConstraint()
	addsCheck := change.GetSubtype() == domainAddConstraint && added.GetContype() == pg.ConstrType_CONSTR_CHECK

	switch {
	case change.GetSubtype() == domainSetNotNull:
		return columnPlaceholder + " IS NULL"
	case addsCheck && !added.GetSkipValidation():
		return "NOT (" + sqltree.ExpressionSQL(replaceDomainValue(added.GetRawExpr())) + ")"
	}
	return ""
}

// replaceDomainValue replaces VALUE in the CHECK of a domain.
func replaceDomainValue(check *pg.Node) *pg.Node {
	check = proto.CloneOf(check)
	sqltree.Walk(check, func(n *pg.Node) {
		if column := n.GetColumnRef(); sqltree.UnqualifiedName(column.GetFields()) == "value" {
			column.Fields = []*pg.Node{pg.MakeStrNode(columnPlaceholder)}
		}
	})
	return check
}
