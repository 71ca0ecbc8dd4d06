package lint

import (
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// checkTimeDefault finds a new column whose default gives existing rows the present time, unless the file corrects it.
func checkTimeDefault(s *judgedStatement, table string, c *pg.AlterTableCmd) {
	definition := c.GetDef().GetColumnDef()
	name := definition.GetColname()
	value := sqltree.FindConstraint(definition, pg.ConstrType_CONSTR_DEFAULT).GetRawExpr()
	_, exists := s.schema.Tables[table].Column(name)
	if exists || !sqltree.IsPresentTime(value) || s.schema.TableWithPartitions(table).RowCount() == 0 {
		return
	}

	correctsColumn := func(later script.Statement) bool {
		update := later.Node.GetUpdateStmt()
		isOfTable := update != nil && s.schema.KeyOfRelation(update.GetRelation()) == table
		return isOfTable && slices.Contains(assignedColumns(later.Node), name)
	}
	if slices.ContainsFunc(s.file.Script.Statements[s.index:], correctsColumn) {
		return
	}

	f := Finding{Table: table, Name: name, NeedsJudgement: true}
	column := schema.DisplayName(table) + "." + truncateName(name)
	s.addRelevantFinding(f.withMessage("Existing rows get the time of the migration as %s.", column))
}
