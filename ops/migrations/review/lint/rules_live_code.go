package lint

import (
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops/migrations/review/access"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/breaking"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// compatibilityRules report names that live code may use. What counts is which names exist at the end of the plan.
var compatibilityRules = []string{"rename-column", "rename", "function-dropped", "enum-replaced"}

// removeRepairedFindings removes the findings of a file about names that exist again at the end of the plan. For
// example, it may rename a table and create a view with the old name, or drop a function and create it again.
func (p ParsedStep) removeRepairedFindings(findings []Finding, changes []breaking.Change) []Finding {
	changedBy := map[int]bool{}
	changedElsewhere := map[[2]string]bool{} // by table and column
	isRequired := map[string]bool{}
	for _, change := range changes {
		if change.Kind == breaking.Required {
			isRequired[change.Name] = true
		}
		if change.Migration == p.Step.Migration.Name {
			changedBy[change.Statement] = true
		} else if change.Table != "" {
			changedElsewhere[[2]string{change.Table, change.Column}] = true
		}
	}
	return slices.DeleteFunc(findings, func(f Finding) bool {
		if f.Rule == "required-column" {
			return !isRequired[f.Name]
		}

		isChanged := changedBy[f.Statement] || changedElsewhere[[2]string{f.Table, f.Name}]
		isRepaired := slices.Contains(compatibilityRules, f.Rule) && !isChanged
		// Prisma's way to remove values begins with a new enum.
		return isRepaired && p.Script.Statements[f.Statement].Node.GetCreateEnumStmt() == nil
	})
}

func (j *judgedStatement) createsRelationLater(key string) bool {
	return slices.ContainsFunc(j.file.Script.Statements[j.index:], func(later script.Statement) bool {
		created := sqltree.CreatedRelation(later.Node)
		return created != nil && j.schema.KeyOfNewRelation(created) == key
	})
}

// tableStateRules report what changes for the users of a table. That does not matter if the table is gone.
var tableStateRules = []string{
	"drop-column", "drop-index-blocks", usedIndexRule, "closes-for-a-moment", DefaultRule, "drop-not-null",
	"rename-column", "triggers-off", "drop-locks-referenced",
}

// removeDroppedTableFindings leaves only the drop itself as a finding about a table that is gone at the end of the file.
func (j *judgedStatement) removeDroppedTableFindings(findings []Finding) []Finding {
	isDropped := map[string]bool{}
	for _, f := range findings {
		if f.Rule == "drop-table" && !j.schema.HasObject(f.Table) {
			isDropped[f.Table] = true
		}
	}
	return slices.DeleteFunc(findings, func(f Finding) bool {
		return isDropped[f.Table] && slices.Contains(tableStateRules, f.Rule)
	})
}

// checkRequiredColumns finds columns that live code leaves out, but that have neither a default nor NULL at the end of the file.
func checkRequiredColumns(s *judgedStatement) {
	for _, change := range s.changes.CollectChanges() {
		if change.Kind != breaking.Required || s.schema.IsCreated(change.Table) || s.file.Rehearsal.Comparison.StillWorks(change.Table, change.Name) {
			continue
		}
		statement := s.file.Script.Statements[change.Statement]
		isRefused := slices.ContainsFunc(sqltree.AlterCommands(statement.Node), func(c *pg.AlterTableCmd) bool {
			d := c.GetDef().GetColumnDef()
			return c.GetSubtype() == pg.AlterTableType_AT_AddColumn && sqltree.IsNotNullColumn(d) && !sqltree.HasAutomaticValue(d)
		})
		if isRefused { // the rule not-null-without-default reports it
			continue
		}
		f := Finding{Table: change.Table, Name: change.Name, Statement: change.Statement}
		f.SaferSQL = "-- give it a default, or require it only after a release that fills it"
		f.Plural = access.NewPlural("These columns are NOT NULL and have no default after the migration:",
			"INSERTs of live code that leave them out then fail.", change.Object)
		s.addRelevantFinding(f.withMessage("%s is NOT NULL and has no default after the migration.", change.Object))
	}
}
