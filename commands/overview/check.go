package overview

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/status/endpoint"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

func CheckCommand(t Tools) command.Command {
	return command.DatabasesQuestion(command.CheckInfo, func(ctx context.Context, asker command.Asker, targets []ops.Target) (answer.View, error) {
		var reports []command.Report
		var redisFindings []ops.Finding
		runChecklist := func(target ops.Target) command.Report { return t.runChecklist(ctx, target) }
		ops.RunParallel(
			func() { reports = checkQuestion.ReadReports(asker, targets, runChecklist) },
			func() { redisFindings = t.Servers.RedisChecklistFindings(ctx) })
		if len(reports) == 1 {
			return checkQuestion.ViewOfOne("Checklist", addChecks(reports[0], redisFindings)), nil
		}
		if len(reports) > 0 && len(redisFindings) > 0 {
			reports = append(reports, addChecks(command.Report{ID: "redis", Title: "Redis"}, redisFindings))
		}
		return checkQuestion.ViewOfSeveral("Checklists", reports), nil
	})
}

// runChecklist runs all checks of one database. The most important ones come first, because sorting by severity keeps their order.
func (t Tools) runChecklist(ctx context.Context, target ops.Target) command.Report {
	var database postgres.ReadinessReport
	var backups, provider, migrations, releases, endpoints []ops.Finding
	ops.RunParallel(
		func() { database = t.ReadReadiness(ctx, target.Database) },
		func() { backups = t.backupChecklistFindings(target, t.Backups.ReadBackupState(ctx, target)) },
		func() { provider = t.Backups.ReadProviderBackups(ctx, target).Findings() },
		func() { migrations = t.MigrationFindings(ctx, target) },
		func() { releases = t.Releases.ReleaseFindings(ctx, target) },
		func() { endpoints = t.endpointFindings(ctx, target) })
	return addChecks(command.Report{ReportHeader: database.ReportHeader},
		slices.Concat(backups, provider, t.Databases[target.Database].SecretFindings,
			checks.ReadinessFindings(database, database.At), migrations, releases, endpoints))
}

var checkQuestion = command.ReportQuestion{Path: command.CheckInfo.Path, OKTitle: "All checks passed", IsChecklist: true}

// addChecks adds findings to a checklist. Its short answer counts them, and names the problems.
func addChecks(r command.Report, findings []ops.Finding) command.Report {
	r.AddFindings(findings...)
	if r.Down != nil { // most checks did not run
		return r
	}

	passedCount := len(ops.Filter(r.Sections, func(s answer.Section) bool { return s.Severity == ops.OK }))
	r.Fact = fmt.Sprintf("%d of %s passed", passedCount, ops.FormatCount(passedCount+len(r.Problems), "check"))
	return r
}

// endpointFindings checks the health endpoints, and the HTTPS certificate of each.
func (t Tools) endpointFindings(ctx context.Context, target ops.Target) []ops.Finding {
	return endpoint.Findings(t.Endpoints.CheckAll(ctx, t.Databases[target.Database].Endpoints))
}

// backupChecklistFindings says whether a usable backup exists, and whether a schedule will take more.
func (t Tools) backupChecklistFindings(target ops.Target, b backups.BackupState) []ops.Finding {
	if !b.Configured {
		return []ops.Finding{{
			Topic: backups.BackupsTopic, Severity: ops.Unknown,
			Summary: "not configured in dbbot, which cannot see other tools' backups",
			Fix: ops.Words(t.Advisor.AdviseForProduction(target, hostvar.Backups,
				"Add backup: {store: …} to the database in dbbot.yml.")),
		}}
	}
	finding := b.WithoutFirstBackup().Finding()
	switch finding.Severity {
	case ops.OK:
		finding.Summary = b.Facts().OkSummary.String()
	case ops.Warning, ops.Critical:
		finding.Why = "Only a backup that was restored once is sure to bring back lost data."
	}
	if b.Fault != nil {
		return []ops.Finding{finding}
	}
	return []ops.Finding{finding, backupScheduleFinding(b)}
}

// maxBackupDelay is how long after its due time a scheduled backup may be complete.
const maxBackupDelay = 3 * time.Hour

func backupScheduleFinding(b backups.BackupState) ops.Finding {
	f := ops.Finding{
		Topic: ops.Topic{ID: "backup_schedule", Title: "Backup schedule"}, Severity: ops.Warning,
		Why: "People forget to take backups by hand.",
	}
	if b.Rules.Schedule == "" {
		f.Summary, f.Fix = "none: dbbot takes backups only on request", ops.Words(`Add schedule: "0 3 * * *" under backup in dbbot.yml.`)
		return f
	}
	if b.SchedulesDisabled {
		f.Severity, f.Summary, f.Fix = ops.Critical, b.Rules.Schedule+backups.NoSchedulerText,
			ops.Words("Run dbbot check to see what is missing.")
		return f
	}
	schedule, err := backup.ParseSchedule(b.Rules.Schedule, b.Rules.TimeZone)
	if err != nil { // cannot happen, because dbbot checks the configuration when it starts
		f.Severity, f.Summary = ops.Critical, "it cannot be read: "+b.Rules.Schedule
		return f
	}
	if last := b.Newest(); last != nil {
		due, _ := schedule.FindLastMissedRun(last.Started, b.ReadAt.Add(-maxBackupDelay))
		if !due.IsZero() {
			f.Severity, f.Summary = ops.Critical, "the backup that was due "+answer.FormatElapsed(b.ReadAt, due)+" ago is missing"
			command.SetFixCall(&f, command.BackupScheduleInfo.DatabaseCall(b.Target.Database))
			return f
		}
	}
	untilNext := ops.Duration(schedule.Next(b.ReadAt).Sub(b.ReadAt))
	return ops.Finding{Topic: f.Topic, Severity: ops.OK, Summary: "the next one is due in " + untilNext.String()}
}

// MigrationFindings compares the applied migrations with the files, because the next deployment expects them to match. It returns
// nil if no folder is configured.
func (t Tools) MigrationFindings(ctx context.Context, target ops.Target) []ops.Finding {
	if !t.Databases[target.Database].HasMigrations() {
		return nil
	}
	s, err := t.Migrations.ReadDatabaseMigrations(ctx, target)
	f := migrations.NewMigrationState(s.Set, s.Status, err).Finding()
	switch f.Severity {
	case ops.OK:
		f.Summary = cmp.Or(f.Summary, "matches the files")
	case ops.Warning:
		f.Why = "The next deployment will find a schema that does not match its files."
		command.SetFixCall(&f, command.MigrateStatusInfo.DatabaseCall(target.Database))
	case ops.Critical:
		command.SetFixCall(&f, command.MigrateStatusInfo.DatabaseCall(target.Database))
		if len(s.Status.Failed) == 0 { // the finding about a failed migration says this already
			f.Why = "No other migrations run until this is fixed."
		}
	}
	return append([]ops.Finding{f}, t.Migrations.PendingAccessFindings(ctx, s)...)
}
