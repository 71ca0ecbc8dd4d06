package restores

import (
	"context"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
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

// describeRoomForCopy is for the text beside a button that makes a copy. A person who needs no approval sees no plan
// before the run. It returns nil if the copy fits, or if its plan will refuse it.
func (t Tools) describeRoomForCopy(ctx context.Context, target ops.Target, button answer.Button) []answer.Text {
	point, _ := button.Call.Args[command.RewindPointArg.Name].(string)
	if !t.meansDbbotBackup(wantedPoint{target, point}) {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, roomTimeout)
	defer cancel()
	id := backup.ID(point)
	destination := service.Destination{Name: formatCopyName(id), DropAt: time.Now().Add(restorepoint.TemporaryCopyTTL)}
	preview, err := t.Restores.PreviewRestore(ctx, target.Database, id, destination)
	if err != nil {
		return answer.NonEmptyLines("dbbot could not check the room for a copy.")
	}
	return answer.NonEmptyLines(preview.SpaceWarning)
}

const roomTimeout = 10 * time.Second
