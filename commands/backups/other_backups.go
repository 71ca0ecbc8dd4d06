package backups

import (
	"cmp"
	"context"
	"sync"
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

// LostRowsLister returns the tables of the live database that have fewer rows than in a backup.
type LostRowsLister func(backup.Backup) ([]backup.TableCount, error)

// NewLostRowsLister is for the backups of one database. It counts the live tables only at its first use.
func NewLostRowsLister(ctx context.Context, reader BackupReader) LostRowsLister {
	var count sync.Once
	var live []backup.LiveTable
	var countErr error

	return func(b backup.Backup) ([]backup.TableCount, error) {
		ctx, cancel := context.WithTimeout(ctx, lostRowsTimeout)
		defer cancel()

		count.Do(func() { live, countErr = reader.ReadLiveTables(ctx, b.Database) })
		if countErr != nil {
			return nil, countErr
		}
		withContents, err := reader.Get(ctx, b.Database, b.ID)
		if err != nil {
			return nil, err
		}
		return withContents.ListLostRows(live), nil
	}
}

// DescribeLostRows returns "300 rows of orders and 2 rows of users".
func DescribeLostRows(lost []backup.TableCount) answer.Text {
	var parts []answer.Text
	for _, table := range lost[:min(len(lost), maxNamedLostTables)] {
		name := answer.LiteralName(table.Name.Short())
		parts = append(parts, answer.Textf("%s of %v", answer.FormatGroupedCount(table.CountLostRows(), "row"), name))
	}
	if others := len(lost) - len(parts); others > 0 {
		parts = append(parts, answer.PlainText("rows of "+ops.FormatCount(others, "other table")))
	}
	return answer.JoinList(" and ", parts)
}

// The names of the buttons for the second of two backups.
const (
	RestoreLaterDataButtonName = "Restore later data to a copy"
	RestoreOlderDataButtonName = "Restore older data to a copy"
)

// OtherBackups are those that may have rows that a restored backup lacks.
type OtherBackups struct {
	Previous OlderBackups // may be set to also offer the backup before the restored one

	reader    BackupReader
	newer     backup.Backup       // the latest restorable one; zero if that is the restored one
	older     backup.Backup       // the last one before an earlier loss; may be zero
	lostFirst []backup.TableCount // what the database lacked of the newer one before the restore
}

// FindOtherBackups must run before the restore. If the store cannot be read, dbbot knows of no other backup.
func FindOtherBackups(ctx context.Context, reader BackupReader, database string, restored backup.ID) OtherBackups {
	stored, err := reader.TryReadBackupStore(ctx, database)
	if err != nil {
		return OtherBackups{}
	}

	others := OtherBackups{reader: reader}
	others.older, _ = backup.FindBackupBeforeLoss(stored.Backups, restored)
	others.newer, _ = backup.FindNewerRestorable(stored.Backups, restored)

	// Afterwards, returned rows of the older backup could make up for the number of missing newer ones.
	if lost, err := NewLostRowsLister(ctx, reader).listInLiveTables(others.newer); err == nil {
		others.lostFirst = lost
	}
	return others
}

// listInLiveTables omits dropped tables: a migration may have dropped or renamed them on purpose. b may be zero.
func (l LostRowsLister) listInLiveTables(b backup.Backup) ([]backup.TableCount, error) {
	if b.ID == "" {
		return nil, nil
	}

	lost, err := l(b)
	return ops.Filter(lost, func(table backup.TableCount) bool { return table.IsLive }), err
}

// AddToResult says which of the other backups has rows that are still missing after the restore.
func (o OtherBackups) AddToResult(ctx context.Context, view *answer.View) {
	lister := NewLostRowsLister(ctx, o.reader)
	newer, hasNewerRows := o.describeNewerBackup(lister)
	older := cmp.Or(o.describeOlderBackup(lister), o.offerPreviousBackup())
	if hasNewerRows {
		view.AddResults(newer, older)
	} else { // people who go back from backup to backup have seen the newer ones
		view.AddResults(older, newer)
	}
}

// offerPreviousBackup returns nil if there is none.
func (o OtherBackups) offerPreviousBackup() *answer.Section {
	if len(o.Previous.backups) == 0 {
		return nil
	}

	const text = "If you miss rows that this copy lacks too, try the backup from %v."
	return &answer.Section{
		ID: "older_backup", Title: "Older backup",
		Summary: answer.Textf(text, answer.MomentSpan(o.Previous.backups[0].Started)),
		Buttons: o.Previous.Buttons(),
	}
}

// describeNewerBackup returns only a note, because users may have deleted the rows on purpose.
func (o OtherBackups) describeNewerBackup(lister LostRowsLister) (_ *answer.Section, hasRows bool) {
	lost, err := lister.listInLiveTables(o.newer)
	started := answer.MomentSpan(o.newer.Started)
	section := &answer.Section{
		ID: "newer_backup", Title: "Newer backup",
		Buttons: []answer.Button{newCopyButton(RestoreLaterDataButtonName, o.newer)},
	}

	switch {
	case o.newer.ID == "":
		return nil, false
	case len(lost) > 0:
		const text = "Still missing: %v. The newer backup from %v has more rows."
		section.Summary = answer.Textf(text, DescribeLostRows(lost), started)
	case len(o.lostFirst) > 0:
		const text = "Possibly still missing: %v. The database has lost them since the newer backup from %v."
		section.Summary = answer.Textf(text, DescribeLostRows(o.lostFirst), started)
	case err != nil:
		section.Summary = answer.Textf("The backup from %v is newer. dbbot could not count its rows.", started)
	default:
		const text = "The backup from %v is newer, but no table has more rows there. To compare the rows, restore it."
		section.Summary = answer.Textf(text, started)
	}
	return section, len(lost)+len(o.lostFirst) > 0
}

// describeOlderBackup returns nil unless its tables have more rows.
func (o OtherBackups) describeOlderBackup(lister LostRowsLister) *answer.Section {
	lost, err := lister.listInLiveTables(o.older)
	if err != nil || len(lost) == 0 {
		return nil
	}

	const text = "Still missing from an earlier loss: %v. The backup from %v has more rows."
	return &answer.Section{
		ID: "older_backup", Title: "Older backup", Severity: ops.Warning,
		Summary: answer.Textf(text, DescribeLostRows(lost), answer.MomentSpan(o.older.Started)),
		Buttons: []answer.Button{newCopyButton(RestoreOlderDataButtonName, o.older)},
	}
}

func newCopyButton(name string, b backup.Backup) answer.Button {
	return answer.Button{Name: name, Call: command.RewindLookInfo.Call(string(b.ID), b.Database)}
}
