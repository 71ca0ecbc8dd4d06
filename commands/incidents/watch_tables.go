package incidents

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/loss"
)

const (
	// shrinkingTablesTimeout keeps a slow store from delaying the list of alarms.
	shrinkingTablesTimeout = 2 * time.Second
	maxShrinkingTables     = 10 // of one database; the others follow when these are taken back
)

// addShrinkingTables lists the tables of which a lead has said that they shrink regularly.
func (t Tools) addShrinkingTables(ctx context.Context, view *answer.View, asker command.Asker, targets []ops.Target) {
	ctx, cancel := context.WithTimeout(ctx, shrinkingTablesTimeout)
	defer cancel()

	read := func(target ops.Target) *answer.Section { return t.readShrinkingTables(ctx, asker, target) }
	view.AddResults(ops.MapParallel(targets, read)...)
}

// readShrinkingTables returns nil if there are none.
func (t Tools) readShrinkingTables(ctx context.Context, asker command.Asker, target ops.Target) *answer.Section {
	if t.Databases[target.Database].Backups == nil {
		return nil
	}

	database := answer.ShortName(target.Database)
	section := &answer.Section{ID: "shrinking_tables", Title: "Tables that may shrink"}

	stored, err := t.BackupStores.TryReadBackupStore(ctx, target.Database)
	if err != nil {
		section.Summary = answer.Textf("dbbot could not read which tables of %s may shrink.", database)
		return section
	}
	if stored.Newest() == nil || len(stored.Newest().Expected.Shrinking) == 0 {
		return nil
	}

	tables := stored.Newest().Expected.Shrinking
	section.Summary = answer.Textf("These tables of %s shrink regularly, and raise no alarm:", database)
	for _, table := range tables[:min(len(tables), maxShrinkingTables)] {
		section.Lines = append(section.Lines, describeShrinkingTable(table, asker))
		if asker.IsAllowed(ops.RiskOperate, target) {
			section.Buttons = append(section.Buttons, backups.NewWatchTableButton(target.Database, table.Name))
		}
	}
	if others := len(tables) - maxShrinkingTables; others > 0 {
		section.Lines = append(section.Lines, answer.PlainText(ops.FormatCount(others, "more table")))
	}
	return section
}

func describeShrinkingTable(table loss.ShrinkingTable, asker command.Asker) answer.Text {
	name := answer.Text{answer.LiteralSpan(answer.ShortName(table.Name.Short()))}
	if table.IsDropped {
		name = answer.Textf("%v and dropped tables with other digits", name)
	}

	lead := ops.PersonID{Team: asker.Person.ID.Team, User: table.By}
	return answer.Textf("%v (%v, %v)", name, answer.MentionSpan(lead), answer.MomentSpan(table.At))
}
