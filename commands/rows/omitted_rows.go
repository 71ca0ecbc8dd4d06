package rows

import (
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// selectOmittedTables returns the tables that are empty in the copy because its backup leaves out their rows. If rows
// return, all of them matter, because some of their rows may have been deleted together with those.
func selectOmittedTables(
	omitted backup.OmittedTables, plan rowChangePlan, differences []relation.TableDifference,
) backup.OmittedTables {
	restoresWholeRows := plan.RowCount > 0 && len(plan.Columns) == 0
	if plan.Table == "" || restoresWholeRows {
		return omitted
	}

	selected := ops.Filter(differences, func(d relation.TableDifference) bool { return !d.IsRelated })
	return omitted.Select(ops.Map(selected, func(d relation.TableDifference) string {
		return strings.ReplaceAll(d.NameInCopy(), `"`, "")
	})...)
}

// omittedRowsSection is nil if no omitted table concerns the request.
func (r restoreCard) omittedRowsSection() *answer.Section {
	lines := answer.NonEmptyLines(r.withoutRows.Describe())
	return newSentenceSection("without_rows", "Empty tables", ops.NoSeverity, lines)
}

// omittedRowsError offers no older backup, because that probably lacks the rows too.
func (r restoreCard) omittedRowsError() error {
	list := backups.ListBackupsButton(r.plan.Alias)
	return &ops.Error{
		Message:     r.withoutRows.Describe(),
		Hint:        "Choose a backup that has them, such as one from before a migration.",
		Suggestions: []ops.Suggestion{{Name: list.Name, Call: list.Call}},
	}
}
