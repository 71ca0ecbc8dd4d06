package backups

import (
	"context"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
)

// lostRowsTimeout limits the comparison of a backup with the live database, because answers also work without it.
const lostRowsTimeout = 20 * time.Second

// maxNamedLostTables is how many tables with lost rows a sentence names.
const maxNamedLostTables = 3

// ReadLostRows returns the tables that have fewer rows in the live database than in a backup.
func ReadLostRows(ctx context.Context, reader BackupReader, b backup.Backup) ([]backup.LostRows, error) {
	ctx, cancel := context.WithTimeout(ctx, lostRowsTimeout)
	defer cancel()

	withContents, err := reader.Get(ctx, b.Database, b.ID)
	if err != nil {
		return nil, err
	}
	live, err := reader.ReadLiveTables(ctx, b.Database)
	if err != nil {
		return nil, err
	}
	return withContents.ListLostRows(live), nil
}

// DescribeLostRows returns "300 rows of orders and 2 rows of users".
func DescribeLostRows(lost []backup.LostRows) answer.Text {
	var parts []answer.Text
	for _, table := range lost[:min(len(lost), maxNamedLostTables)] {
		name := answer.LiteralName(strings.TrimPrefix(table.Table, "public."))
		parts = append(parts, answer.Textf("%s of %v", answer.FormatGroupedCount(table.Rows, "row"), name))
	}
	if others := len(lost) - len(parts); others > 0 {
		parts = append(parts, answer.PlainText("rows of "+ops.FormatCount(others, "other table")))
	}

	last := len(parts) - 1
	if last == 0 {
		return parts[0]
	}
	return answer.JoinTexts(" and ", answer.JoinTexts(", ", parts[:last]...), parts[last])
}

// AddNewerBackup tells the result of a restore whether the latest backup has rows that are still missing. It adds
// nothing if the restored backup is the latest one.
func AddNewerBackup(ctx context.Context, view *answer.View, reader BackupReader, database string, restored backup.ID) {
	latest, isNewer := findNewerBackup(ctx, reader, database, restored)
	if !isNewer {
		return
	}

	// A migration may have dropped or renamed a table on purpose.
	lost, err := ReadLostRows(ctx, reader, latest)
	lost = ops.Filter(lost, func(table backup.LostRows) bool { return !table.IsDropped })
	started := answer.MomentSpan(latest.Started)

	section := &answer.Section{ID: "newer_backup", Title: "Newer backup"}
	switch {
	case err != nil:
		const text = "The backup from %v is newer. dbbot could not check whether it has more rows."
		section.Summary = answer.Textf(text, started)
	case len(lost) == 0:
		const text = "The backup from %v is newer. It has no more rows, but dbbot has compared only their numbers."
		section.Summary = answer.Textf(text, started)
	default:
		section.Severity = ops.Warning
		section.Summary = answer.Textf("Still missing: %v. The newer backup from %v has more rows.",
			DescribeLostRows(lost), started)
		section.Buttons = []answer.Button{{
			Name: RestoreLaterDataButtonName, Call: command.RewindLookInfo.Call(string(latest.ID), database),
		}}
	}
	view.AddWithSeverity(section)

	if section.Severity == ops.NoSeverity {
		view.Short.Notes = append(view.Short.Notes, section.Summary)
		return
	}
	paragraph := answer.Paragraph(section.Severity, section.Summary)
	paragraph.Buttons = section.Buttons
	view.Short.AddWithSeverity(paragraph)
}

// RestoreLaterDataButtonName is the name of the button for the newer of two backups.
const RestoreLaterDataButtonName = "Restore later data to a copy"

// findNewerBackup returns the latest restorable backup. If the store cannot be read, dbbot knows of no newer one.
func findNewerBackup(
	ctx context.Context, reader BackupReader, database string, restored backup.ID,
) (latest backup.Backup, isNewer bool) {
	ctx, cancel := context.WithTimeout(ctx, lostRowsTimeout)
	defer cancel()

	stored, err := reader.TryReadBackupStore(ctx, database)
	if err != nil {
		return latest, false
	}
	return backup.FindNewerRestorable(stored.Backups, restored)
}
