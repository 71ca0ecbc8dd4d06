package restores

import (
	"context"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
)

// lackOfSpaceError offers what needs less space: a copy of some tables, or the same moment at the provider.
func (t Tools) lackOfSpaceError(
	ctx context.Context, wanted wantedRestore, b backup.Backup, preview restore.Preview,
) error {
	refusal := &ops.Error{
		Message: strings.Join(preview.Faults, " "),
		Hint:    "Nothing was changed. To get rows back, copy only their tables: " + formatPartialCopyCommand(b),
	}
	if !wanted.isCopy {
		refusal.Suggestions = []ops.Suggestion{
			{
				Name: command.ViewPastDataButtonName,
				Call: command.RewindLookInfo.Call(string(b.ID), wanted.target.Database),
			},
		}
	}

	wanted.id = b.Started.UTC().Format(command.PointTimeFormat)
	return command.WithSuggestions(refusal, t.suggestExactPoint(ctx, wanted))
}

func formatPartialCopyCommand(b backup.Backup) string {
	return "/db " + command.FormatCall(command.RewindLookInfo.Call(string(b.ID), b.Database)) + " " + command.CopiedTablesArg + "=<name>,<name>"
}

// spaceSection is nil if the whole backup is restored and certainly fits.
func spaceSection(b backup.Backup, preview restore.Preview) *answer.Section {
	lines := answer.NonEmptyLines(preview.SpaceWarning)
	if preview.CopiedTables != nil {
		lines = append(lines, describeCopiedTables(preview.CopiedTables)...)
		lines = append(lines, answer.Textf("To choose other tables: %v", answer.LiteralSpan(formatPartialCopyCommand(b))))
	}
	if len(lines) == 0 {
		return nil
	}
	return &answer.Section{ID: "space", Title: "Space", Severity: ops.Warning, Lines: lines}
}

func describeCopiedTables(tables []string) []answer.Text {
	if tables == nil {
		return nil
	}
	return []answer.Text{answer.Textf("To save space, the copy has only the rows of %v. Its other tables are empty.", answer.LiteralNames(tables))}
}
