package overview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
)

// formatVersion returns an empty string if the server did not answer.
func (d DatabaseStatus) formatVersion() string {
	version, _, _ := strings.Cut(d.Status.Server.Value.Version, " ")
	if version == "" {
		return ""
	}
	return "PostgreSQL " + answer.ShortName(version)
}

// addFigures adds the most important numbers of a database, as its own answer and those about several databases show them.
func (d DatabaseStatus) addFigures(r *command.Report) {
	if d.Status.Down != nil {
		if d.backups.Configured {
			r.Short.AddParagraph(ops.NoSeverity, answer.Figure("Backup", answer.PlainText(d.describeBackup())))
			r.Lines = answer.NonEmptyLines(answer.Capitalize(d.describeBackupInSentence()))
		}
		return
	}

	connections := command.MapReading(d.Status.Connections, answer.PlainText("unknown"), func(v postgres.Connections) answer.Text {
		return answer.Text{{Text: fmt.Sprintf("%d of %d", v.Used, v.UsableSlots()), ExactValue: fmt.Sprint(v.Used)}}
	})
	size := d.describeSize()
	figures := []answer.Text{answer.Figure("Connections", connections), answer.Figure("Size", size), d.slowQueryFigure()}
	traffic := d.DescribeTraffic()
	figures = append(figures, answer.Figure("Traffic", answer.PlainText(traffic)))

	serverLine := answer.JoinNonEmpty(" · ", d.ConnectionsFigure(), size.String(), d.describeSlowQueries())

	var replication string
	if d.hasReplication() {
		replication = d.ReplicationFigure()
		figures = append(figures, answer.Figure("Replication", answer.PlainText(replication)))
	}

	if d.hasOnlyServer {
		if len(r.ListProblems()) == 0 {
			r.Fact = "no problem found in " + answer.ShortName(d.Target.Database) + " so far"
		}
		r.AddUnread(otherServicesTopic, &ops.Error{Message: "not read yet"})
		r.Short.AddParagraph(ops.NoSeverity, figures...)
		r.Lines = answer.NonEmptyLines(serverLine, answer.Capitalize(traffic))
		r.Cells = []answer.Text{connections, size}
		return
	}

	var migrationState string
	if d.Migrations.Finding().Severity < ops.Warning && !d.lacksMigration { // otherwise a problem says it
		migrationState = d.Migrations.ShortStatus()
		figures = append(figures, answer.Figure("Migrations", answer.PlainText(d.describeMigrations())))
	}
	figures = append(figures, answer.Figure("Backup", answer.PlainText(d.describeBackup())))

	r.IncidentLines = answer.NonEmptyLines(d.summarizeFigures())
	if r.IsIncident {
		r.IncidentLines = answer.NonEmptyLines(answer.Capitalize(traffic), d.summarizeFigures())
		r.Footnote = ""
		figures = r.IncidentLines
	}
	r.Short.AddParagraph(ops.NoSeverity, figures...)
	r.Short.AddParagraph(ops.NoSeverity, databases.DescribeStandbys(d.Status.Locks.Value)...)

	upkeep := answer.JoinNonEmpty(" · ", migrationState, d.describeBackupInSentence())
	if state := d.describeMigrationsWithoutFolder(); state != "" {
		upkeep = "migrations: " + state + " · " + d.describeBackupInSentence()
	} else if !d.Migrations.Configured && !d.backups.Configured {
		upkeep = "no migrations or backups configured"
	}
	upkeep = answer.JoinNonEmpty(" · ", upkeep, replication)
	r.Lines = answer.NonEmptyLines(serverLine, answer.Capitalize(traffic), answer.Capitalize(upkeep))
	r.OverviewLines = answer.NonEmptyLines(d.describeRoleAndSessions())
	if checks.RunsSlowQuery(d.Status.Activity.Value) {
		r.OverviewLines = append(r.OverviewLines, d.slowQueryFigure())
	}
	r.Cells = []answer.Text{connections, size, answer.PlainText(d.describeBackupAge())}
	d.addNotes(r)
	d.addSlowestStatement(r)
}

func (d DatabaseStatus) addNotes(r *command.Report) {
	notes := d.ListNotes()
	r.Short.AddParagraph(ops.NoSeverity, notes...)
	if r.Severity() < ops.Critical { // these lines come before the problems
		r.Lines = append(r.Lines, notes...)
	}
}

// addSlowestStatement adds a figure and no warning, because a report or a batch may have to take long.
func (d DatabaseStatus) addSlowestStatement(r *command.Report) {
	slowest, found := d.Status.Statements.Value.FindSlowestRepeated()
	if !found || d.isOverloaded() {
		return
	}

	line, buttons := databases.DescribeSlowStatement(slowest, d.Status)
	figure := answer.Figure("Slowest query", line)
	if !r.IsIncident {
		r.Short.AddParagraph(ops.NoSeverity, figure).Buttons = buttons
	}
	if r.Severity() < ops.Critical { // these lines come before the problems
		r.Lines, r.LineButtons = append(r.Lines, figure), buttons
	}
	r.Sections = append(r.Sections, answer.Section{ID: "slowest_statement", Title: "Slowest query", Summary: line, Buttons: buttons})
}

// namesSlowStatement reports whether a problem or a figure names a slow statement that may not run at this moment.
func (d DatabaseStatus) namesSlowStatement() bool {
	_, found := d.Status.Statements.Value.FindSlowestRepeated()
	return found || d.isOverloaded()
}

// describeRoleAndSessions has the figures for which only the details have room.
func (d DatabaseStatus) describeRoleAndSessions() string {
	role := command.MapReading(d.Status.Server, "role unknown", func(v postgres.Server) string {
		if v.Replica {
			return "up, replica"
		}
		return "up, primary"
	})
	blocked := command.MapReading(d.Status.Locks, "locks unknown", func(v postgres.Locks) string {
		return cmp.Or(answer.CountIfAny(v.WaitingSessions, "blocked"), "none blocked")
	})

	var replication string
	if !d.hasReplication() {
		replication = d.ReplicationFigure()
	}
	return answer.JoinNonEmpty(" · ", role, d.OldestTransactionFigure(), blocked, replication)
}

func (d DatabaseStatus) hasReplication() bool {
	return d.Status.Replication.Value.Receiver != nil || len(d.Status.Replication.Value.Replicas) > 0
}

// describeSize uses the estimate of the catalogue if the files could not be measured.
func (d DatabaseStatus) describeSize() answer.Text {
	switch s := d.Status; {
	case s.Size.Fault == nil:
		return answer.SizeText(s.Size.Value.Bytes)
	case s.Tables.Fault == nil:
		return answer.Textf("about %s", s.Tables.Value.TotalBytes)
	}
	return answer.PlainText("size unknown")
}

func (d DatabaseStatus) seesAllQueries() bool {
	return d.Status.Activity.Fault == nil && d.Status.Activity.Value.Hidden+d.Status.Activity.Value.UntrackedCount == 0
}

// isOverloaded reports whether a problem names slow statements, although none of them may run for long.
func (d DatabaseStatus) isOverloaded() bool {
	return slices.ContainsFunc(d.Findings, func(f ops.Finding) bool { return f.Topic == checks.LoadTopic && f.Severity >= ops.Warning })
}

func (d DatabaseStatus) describeSlowQueries() string {
	switch activity := d.Status.Activity.Value; {
	case checks.RunsSlowQuery(activity):
		return "longest query " + activity.LongestQueries[0].QueryAge.String()
	case d.namesSlowStatement():
		return ""
	case !d.seesAllQueries():
		return "slow queries unknown"
	case d.Status.Statements.Fault != nil, len(d.Status.Statements.Value.Slow) > 0:
		return "no slow query now"
	}
	return "no slow queries"
}

func (d DatabaseStatus) slowQueryFigure() answer.Text {
	switch activity := d.Status.Activity.Value; {
	case checks.RunsSlowQuery(activity):
		query := activity.LongestQueries[0]
		statement := answer.LiteralSpan(ops.Printable(query.Query.Abbreviate(), answer.MaxNameRunes))
		return answer.Figure("Longest query", answer.Textf("%s, session %d: %v", query.QueryAge, query.PID, statement))
	case d.namesSlowStatement():
		return nil
	case !d.seesAllQueries():
		return answer.Figure("Slow queries", answer.PlainText("unknown"))
	}
	return answer.Figure("Slow queries", answer.PlainText("none running"))
}

// describeMigrations is for migrations without a problem.
func (d DatabaseStatus) describeMigrations() string {
	switch state := d.describeMigrationsWithoutFolder(); {
	case state != "":
		return state
	case !d.Migrations.Configured:
		return "not configured"
	case d.Migrations.Finding().Severity == ops.Unknown:
		return "unknown"
	case d.Migrations.Status.Running != nil:
		return "one is running"
	}
	return "up to date"
}

// describeMigrationsWithoutFolder returns "" if a folder is configured, or if dbbot has found no migrations.
func (d DatabaseStatus) describeMigrationsWithoutFolder() string {
	history, _ := d.Status.MigrationHistory.Value.(toolhistory.State)
	if d.localMigrations != "" || len(history.Tables) == 0 {
		return d.localMigrations
	}

	tools := strings.Join(history.ListTools(), " and ")
	if history.ExplainGap() != "" {
		return "by " + tools + ", history not read"
	}
	return "by " + tools + ", only watched"
}

func (d DatabaseStatus) describeBackup() string {
	switch health := d.backups.JudgeHealth(); {
	case !d.backups.Configured:
		return "not configured"
	case d.backups.Fault != nil:
		return "unknown"
	case health.State == backup.AwaitingFirst:
		return "the first " + d.backups.DescribeFirstBackup()
	case health.Latest == nil:
		return "none verified"
	}
	return d.describeLatestBackup()
}

func (d DatabaseStatus) describeLatestBackup() string {
	health := d.backups.JudgeHealth()
	age := d.describeBackupAge() + " old" + health.Latest.WithoutRows.FormatSuffix()

	switch {
	case !health.IsLatestVerified():
		return age + ", not verified"
	case health.Latest.IsOnlyRead():
		return answer.JoinNonEmpty("; ", age+", "+backups.OnlyReadText, d.backups.DescribeLastTestRestore())
	}
	return age + ", verified"
}

func (d DatabaseStatus) describeBackupInSentence() string {
	if d.backups.Fault != nil || d.backups.JudgeHealth().Latest == nil {
		return d.backups.ShortStatus()
	}
	return "backup " + d.describeBackup()
}

func (d DatabaseStatus) describeBackupAge() string {
	switch newest := d.backups.JudgeHealth().Latest; {
	case d.backups.Fault != nil:
		return "unknown"
	case newest == nil:
		return "none"
	default:
		return answer.FormatElapsed(d.backups.ReadAt, newest.Started)
	}
}
