package losses

import (
	"context"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/loss"
	"github.com/dbbot/dbbot/ops/migrations/watched"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
	"github.com/dbbot/dbbot/ops/status/problem"
)

const (
	maxNamedTables = 3
	maxTableRunes  = 140 // enough for a quoted name with its schema
)

func (t Tools) describeWipe(ctx context.Context, database string, wipe loss.Wipe, newest backup.ID) problem.Problem {
	p := problem.DataWiped.AbsentFrom(database)
	p.LossFoundAt = wipe.FoundAt

	var facts []string
	if rows, names := sumTables(wipe.Tables); len(names) > 0 {
		facts = append(facts, "About "+rows+" are gone from "+loss.JoinNames(names, problem.MaxNamedLostTables))
	}
	if wipe.HasLostHistory {
		facts = append(facts, "The migration history has vanished")
	}
	facts = append(facts, "Last good time: "+ops.Time(wipe.LastGoodAt).Verbatim())

	// Statistics show a loss late.
	from := wipe.LastGoodAt.Add(-time.Minute)
	if change, isFound := t.findWatchedMigration(ctx, database, from, wipe.LastGoodAt.Add(time.Minute)); isFound {
		facts = append(facts, "Likely cause: "+change.DescribeWithTime())
	}

	p.Summary = strings.Join(facts, ". ")
	p.Since = wipe.LastGoodAt
	p.EmptiedTables = ops.Map(wipe.Tables, func(table loss.Table) string { return table.SQLName })
	p.LostTables = ops.Map(wipe.Tables, func(table loss.Table) string { return string(table.Name()) })
	if !wipe.HasLostHistory { // which is never regular
		p.NewestBackup = string(newest)
	}

	p.Fix = "Stop what deleted the data, such as tests that use this database. Then restore it."
	if wipe.UnorderedTool != "" {
		p.Topic = problem.UnorderedMigrationTopic
		p.Fix = "The history of " + wipe.UnorderedTool + " does not say whether it went forwards or backwards. " +
			"If your release has dropped these tables, an approver can close this alarm. Otherwise restore them."
	}

	settings := t.Databases[database]
	if settings.Backups == nil && settings.Provider == nil {
		p.Fix += " dbbot has no backup, so use your provider's."
	} else {
		restore := command.BackupBeforeInfo
		p.Suggestion = &ops.Suggestion{Name: restore.ButtonText, Call: restore.DatabaseCall(database)}
	}
	if settings.HasMigrations() {
		p.Fix += " dbbot offers no migrations until then."
	}
	if settings.Provider != nil {
		look := command.RewindLookInfo.Call(wipe.LastGoodAt.UTC().Format(command.PointTimeFormat), database)
		p.Fix += " Your provider may still have that time: /db " + command.FormatCall(look) + "."
	}

	return p
}

func (t Tools) findWatchedMigration(ctx context.Context, database string, from, to time.Time) (watched.Change, bool) {
	record, err := watched.ReadRecord(ctx, t.Records, database)
	if err != nil { // the loss is worth reporting without it
		return watched.Change{}, false
	}
	return record.FindLastChange(from, to)
}

// BuildDroppedNotice says that a watched migration has dropped large tables. It may be intended, so it is no alarm.
func BuildDroppedNotice(target ops.Target, dropped loss.DroppedTables) answer.View {
	rows, names := sumTables(dropped.Tables)
	count := ops.FormatCount(len(names), "table")
	title := "A migration by " + dropped.Tool + " dropped " + count + " of " + answer.ShortName(target.Database)
	view := answer.NewShort(ops.NoSeverity, title)
	view.Lead = answer.Textf("%v had about %s.", answer.LiteralNames(ops.Map(names, loss.TableName.Short)), rows)

	restore := "/db " + command.FormatCall(command.BackupBeforeInfo.DatabaseCall(target.Database))
	view.Notes = []answer.Text{answer.Textf("If that was a mistake: %v", answer.LiteralSpan(restore))}
	return *view
}

// sumTables returns a text like "4,500 rows" for all tables, and their names.
func sumTables(tables []loss.Table) (rows string, names []loss.TableName) {
	var sum int64
	for _, table := range tables {
		sum += table.Rows
	}
	return answer.FormatGroupedCount(sum, "row"), ops.Map(tables, loss.Table.Name)
}

// describeRoles is about the first role with a loss.
func describeRoles(database string, roles []checks.KnownRole) problem.Problem {
	p := problem.PrivilegeLost.AbsentFrom(database)
	role, hasLoss := ops.Find(roles, checks.KnownRole.HasLoss)
	if !hasLoss {
		return p
	}

	subject := "the role " + ops.PrintableName(role.Name)
	p.Culprit = role.Name
	p.Consequence = "Statements that need it fail, also on open connections."
	p.Fix = "Grant it again as an administrator."
	if role.HasLostWrites {
		p.Summary = subject + " has lost the privilege to write to any table"
		return p
	}

	byTable := formatPrivilegesByTable(role.Lost)
	named := byTable[:min(len(byTable), maxNamedTables)]
	for _, grant := range named {
		p.FixSQL = answer.JoinNonEmpty("\n", p.FixSQL, "GRANT "+grant+" TO "+postgres.PrintableIdent(role.Name)+";")
	}

	p.Summary = subject + " has lost " + strings.Replace(byTable[0], " ON ", " on ", 1)
	if len(byTable) > 1 {
		p.Summary += ", and privileges on " + ops.FormatCount(len(byTable)-1, "other table")
	}

	return p
}

// formatPrivilegesByTable returns texts like "SELECT, UPDATE ON public.orders".
func formatPrivilegesByTable(lost []postgres.TablePrivilege) []string {
	byTable := ops.GroupBy(lost, func(p postgres.TablePrivilege) string { return p.Table })
	return ops.Map(byTable, func(onTable []postgres.TablePrivilege) string {
		names := ops.Map(onTable, func(p postgres.TablePrivilege) string { return p.Privilege })
		return strings.Join(names, ", ") + " ON " + ops.Printable(onTable[0].Table, maxTableRunes)
	})
}
