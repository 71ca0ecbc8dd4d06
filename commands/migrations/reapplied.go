package migrations

import (
	"context"
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

// This file reports the undone migrations that another tool has applied again.

// describeReapplied says that the migrations have run again after their undo.
func describeReapplied(reapplied []planner.UndoneMigration) string {
	it := ops.Plural(len(reapplied), "it", "them")
	return DescribeUndo(reapplied) + " Another tool has since applied " + it + " again."
}

const reappliedAdvice = "Check the data, and merge a new migration if it needs a repair. " +
	"If a build runs your migrations, revert a file after its undo."

// reappliedSection is for the status. It is nil if no other tool has applied an undone migration again.
func (d DatabaseMigrations) reappliedSection() *answer.Section {
	reapplied := d.Status.ListReapplied()
	if len(reapplied) == 0 {
		return nil
	}
	return &answer.Section{
		ID:       "applied_again",
		Title:    "Applied again",
		Severity: ops.Warning,
		Summary:  answer.PlainText(describeReapplied(reapplied)),
		Lines:    answer.NonEmptyLines(reappliedAdvice),
	}
}

func formatReappliedTitle(count int, database string) string {
	return ops.Plural(count, "An undone migration", "Undone migrations") + " ran again on " + database
}

// ReappliedView tells the channel about undone migrations that another tool has applied again. subject identifies
// them, and is empty if there are none.
func (m MergedMigrations) ReappliedView() (view answer.View, subject string) {
	reapplied := m.status.ListReapplied()
	if len(reapplied) == 0 {
		return view, ""
	}

	title := formatReappliedTitle(len(reapplied), answer.ShortName(m.Target.Database))
	view = newNotice(ops.Warning, title, answer.PlainText(describeReapplied(reapplied)))
	view.AddParagraph(ops.NoSeverity, answer.Textf("%s To end the warning in the status: %v",
		reappliedAdvice, formatAcceptCommand(m.Target, command.AcceptFiles)))

	newest := slices.MaxFunc(reapplied, func(a, b planner.UndoneMigration) int { return a.At.Compare(b.At) })
	return view, fmt.Sprint(planner.UndoneNames(reapplied), newest.At.UnixMicro())
}

// acceptMarkedFiles keeps an undone file that people have just marked as applied from counting as run again.
func acceptMarkedFiles(
	ctx context.Context, writer apply.HistoryWriter, set planner.MigrationSet, before planner.Status,
) error {
	undone := before.ListUndone(before.Pending)
	if len(undone) == 0 {
		return nil
	}
	history, err := writer.ReadHistory(ctx)
	if err != nil {
		return err
	}

	var marked []planner.Migration
	for _, u := range set.CompareWith(history).ListReapplied() {
		if slices.Contains(planner.UndoneNames(undone), u.Name) {
			marked = append(marked, planner.Migration{Name: u.FormatAcceptedName()})
		}
	}
	if len(marked) == 0 {
		return nil
	}
	return writer.AcceptDifferences(ctx, marked)
}
