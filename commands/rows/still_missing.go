package rows

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

const (
	// stillMissingTimeout limits the comparison after a restore, whose result must not wait long for it.
	stillMissingTimeout = time.Minute

	// otherLossesTimeout limits the same comparison for a request.
	otherLossesTimeout = 15 * time.Second
)

// findMissingRows compares the keys of all tables.
func (t Tools) findMissingRows(
	ctx context.Context, plan rowChangePlan, source copySource, timeout time.Duration,
) (command.MissingRows, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	missing := command.MissingRows{CopyOf: plan.copyOf()}
	compare := source.FindLosses(fromcopy.Scope{})
	_, err := t.Statements.RunReadOnly(ctx, plan.Alias, relation.StoreResult(&missing.Losses, compare))
	return missing, err
}

// stillMissingSection says which rows of the copy the database lacks after a restore. It is nil if there are none.
// It is only a note, because users delete rows daily. unreferenced is that of the result.
func (t Tools) stillMissingSection(
	ctx context.Context, plan rowChangePlan, source copySource, unreferenced []string,
) *answer.Section {
	section := &answer.Section{ID: "still_missing", Title: "Still missing"}
	missing, err := t.findMissingRows(ctx, plan, source, stillMissingTimeout)
	if err != nil {
		const text = "dbbot could not check whether other rows of the copy are still missing. %v"
		section.Summary = answer.Textf(text, command.DescribeCause(err, "The database"))
		section.Buttons = []answer.Button{missing.NewDifferencesButton()}
	} else {
		section.Lines = missing.DescribeTables()
		if len(section.Lines) == 0 {
			return nil
		}
		section.Summary = answer.PlainText("The copy still has rows that the database lacks:")
	}

	if len(unreferenced) > 0 {
		const text = "No foreign key refers to %v, so no rows of other tables have returned with it. %v"
		section.Summary = answer.Textf(text, joinTableNames(unreferenced), section.Summary)
	}
	if len(missing.Tables) > 0 {
		section.Buttons = missing.ListButtons()
	}
	if missing.HasTablesWithoutButton() {
		section.Buttons = append(section.Buttons, missing.NewDifferencesButton())
	}
	return section
}

// findLoneTable returns the selected table if its missing rows return, and no foreign key refers to it. Otherwise it
// returns "". Rows of other tables may still belong to these rows, but only people know that.
func (r restoreCard) findLoneTable() string {
	lone, isFound := ops.Find(r.Differences, relation.TableDifference.ReturnsAlone)
	if !isFound || r.plan.Table == "" {
		return ""
	}
	return lone.NameInCopy()
}

// describeOtherLosses returns nil if no other table lacks rows. It takes the name of the table in the copy.
func (t Tools) describeOtherLosses(
	ctx context.Context, plan rowChangePlan, source copySource, lone string,
) answer.Text {
	missing, err := t.findMissingRows(ctx, plan, source, otherLossesTimeout)
	if err != nil {
		return answer.Textf("dbbot could not check whether they lack rows too. %v",
			command.DescribeCause(err, "The database"))
	}

	others := ops.Filter(missing.Tables, func(loss fromcopy.TableLoss) bool { return loss.Table != lone })
	if len(others) == 0 {
		return nil
	}
	return answer.Textf("Also missing: %v.", command.JoinTableLosses(others))
}

// loneTableSection is nil if foreign keys can lead to related rows.
func (r restoreCard) loneTableSection() *answer.Section {
	lone := r.findLoneTable()
	if lone == "" {
		return nil
	}

	const text = "No foreign key refers to %v, so no rows of other tables return with it."
	summary := answer.JoinTexts(" ", answer.Textf(text, tableNameSpan(lone)), r.otherLosses)
	return &answer.Section{ID: "unrelated_rows", Title: "Other tables", Summary: summary}
}
