package backups

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
)

// lastRows are the tables whose rows no other backup has after a deletion.
type lastRows struct {
	backup backup.Backup // the newest of the deleted backups that has them
	tables backup.OmittedTables
}

// findLastRows takes the ids of the backups that are deleted, and the backups that are taken before that.
func (d DatabaseBackups) findLastRows(deletedIDs []string, added ...backup.Backup) (found []lastRows) {
	usable := ops.Filter(d.Backups, func(b backup.Backup) bool { return !b.FailedVerification() })
	isDeleted := func(b backup.Backup) bool { return slices.Contains(deletedIDs, string(b.ID)) }
	remaining := slices.Concat(added, slices.DeleteFunc(slices.Clone(usable), isDeleted))
	if len(remaining) == 0 {
		return nil
	}

	unsaved := ops.Filter(remaining[0].WithoutRows, func(table backup.OmittedTable) bool {
		return !slices.ContainsFunc(remaining, func(b backup.Backup) bool { return mayHaveRowsOf(b, table) })
	})
	for _, b := range ops.Filter(usable, isDeleted) {
		isInBackup := func(table backup.OmittedTable) bool { return mayHaveRowsOf(b, table) }
		if tables := ops.Filter(unsaved, isInBackup); len(tables) > 0 {
			found = append(found, lastRows{backup: b, tables: tables})
		}
		unsaved = slices.DeleteFunc(unsaved, isInBackup)
	}
	return found
}

// mayHaveRowsOf is true for an old backup that does not leave the table out, because lists omit its contents.
func mayHaveRowsOf(b backup.Backup, table backup.OmittedTable) bool {
	if b.WithoutRows.Includes(table.Name) {
		return false
	}

	hasRows := func(t backup.Table) bool {
		isPart := backup.OmittedTables{table}.Includes(t.Schema+"."+t.Name) || t.PartitionOf == table.Name
		return isPart && (t.Rows > 0 || t.CountError != "")
	}
	return len(b.Contents.Tables) == 0 || slices.ContainsFunc(b.Contents.Tables, hasRows)
}

// predictNextBackup returns a backup that has only the tables that the next one will leave out. The last regular backup
// shows what the setting means, unless the setting is newer.
func (d DatabaseBackups) predictNextBackup() (next backup.Backup) {
	last := backup.FindNewestRegular(d.Backups)
	if len(d.Rules.WithoutRows) > 0 && (last.OmitsRows() || len(last.WithoutRowsWarnings) > 0) {
		next.WithoutRows = last.WithoutRows
		return next
	}

	for _, name := range d.Rules.WithoutRows {
		if !strings.Contains(name, ".") {
			name = "public." + name
		}
		next.WithoutRows = append(next.WithoutRows, backup.OmittedTable{Name: name})
	}
	return next
}

// warnOfExpiringRows is for backups that the retention rules delete after the next backup.
func (d DatabaseBackups) warnOfExpiringRows(deletedIDs []string) (lines []answer.Text) {
	for _, last := range d.findLastRows(deletedIDs, d.predictNextBackup()) {
		keep := formatTypedCall(command.BackupKeepInfo.Call(string(last.backup.ID), d.Target.Database))
		advice := answer.Textf("It expires after the next backup. To keep it: %v", keep)
		lines = append(lines, last.describe(), advice, d.describeCopy(last))
	}
	return lines
}

// warnOfLastRows is for the deletion of one backup. added are the backups that are taken before it.
func (d DatabaseBackups) warnOfLastRows(b backup.Backup, added ...backup.Backup) (lines []answer.Text) {
	for _, last := range d.findLastRows([]string{string(b.ID)}, added...) {
		lines = append(lines, last.describe(), d.describeCopy(last))
	}
	return lines
}

func (l lastRows) describe() answer.Text {
	return answer.Textf("%v is the last backup with the rows of %s.", LiteralBackupID(l.backup.ID), l.tables.String())
}

func (d DatabaseBackups) describeCopy(last lastRows) answer.Text {
	name := "rows_" + last.backup.Started.UTC().Format("20060102")
	call := command.RestoreIntoInfo.Call(string(last.backup.ID), name, d.Target.Database)
	return answer.Textf("To copy them into a new database: %v", formatTypedCall(call))
}

func formatTypedCall(call ops.CommandCall) answer.Span {
	return answer.LiteralSpan("/db " + command.FormatCall(call))
}

// lastRowsSection is nil without lines.
func lastRowsSection(lines []answer.Text) *answer.Section {
	if len(lines) == 0 {
		return nil
	}
	return &answer.Section{ID: "last_rows", Title: "Last rows", Severity: ops.Warning, Lines: lines}
}
