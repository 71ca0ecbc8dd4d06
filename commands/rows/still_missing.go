package rows

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops/tablerows"
)

// stillMissingTimeout limits the comparison after a restore, whose result must not wait long for it.
const stillMissingTimeout = time.Minute

// stillMissingSection says which rows of the copy the database lacks after a restore. It is nil if there are none.
// It is only a note, because users delete rows daily.
func (t Tools) stillMissingSection(ctx context.Context, plan rowChangePlan, source copySource) *answer.Section {
	ctx, cancel := context.WithTimeout(ctx, stillMissingTimeout)
	defer cancel()

	missing := command.MissingRows{CopyName: plan.CopyName, Database: plan.Alias}
	section := &answer.Section{ID: "still_missing", Title: "Still missing"}
	_, err := t.Statements.RunReadOnly(ctx, plan.Alias, tablerows.StoreResult(&missing.Losses, source.FindLosses()))
	if err != nil {
		section.Summary = answer.PlainText("dbbot could not check whether other rows of the copy are still missing.")
		return section
	}

	section.Lines = missing.DescribeTables()
	if len(section.Lines) == 0 {
		return nil
	}
	section.Summary = answer.PlainText("The copy still has rows that the database lacks:")
	if len(missing.Tables) > 0 {
		section.Buttons = missing.ListButtons()
	}
	return section
}
