package weekly

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/limits"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/trend"
)

func (w Week) buttons(about command.CommandInfo) []answer.Button {
	return []answer.Button{about.Button(w.Target)}
}

func takesOrVerifiesBackup(r approval.Request) bool {
	return r.Command == command.BackupNowInfo.Path || r.Command == command.BackupVerifyInfo.Path
}

func (w Week) listBackupsOfWeek() []backup.Backup {
	return ops.Filter(w.Backups, func(b backup.Backup) bool { return b.Started.After(w.beginsAt()) })
}

func (w Week) describeBackups() subject {
	taken := w.listBackupsOfWeek()
	failed := ops.Filter(w.Failed, takesOrVerifiesBackup)
	figure := "none"
	if len(taken) > 0 {
		figure = fmt.Sprintf("%d of %d verified", len(ops.Filter(taken, backup.Backup.IsTestRestored)), len(taken))
	}
	if read := ops.Filter(taken, backup.Backup.IsOnlyRead); len(read) > 0 {
		figure += fmt.Sprintf(" (%d %s)", len(read), backups.OnlyReadText)
	}
	figure += backup.FindNewestRegular(taken).WithoutRows.FormatSuffix()
	return newSubject("Backups", answer.JoinNonEmpty(", ", figure, answer.CountIfAny(len(failed), "failed")))
}

func runsMigrations(r approval.Request) bool { return command.EffectOf(r) == command.RunsMigrations }

func (w Week) describeMigrations() subject {
	var appliedCount, undoneCount int
	for _, r := range ops.Filter(w.Succeeded, runsMigrations) {
		var plan migrations.MigrationPlan
		_ = json.Unmarshal(r.Plan, &plan) // it has run, so it is valid
		for _, step := range plan.Steps {
			if step.Down {
				undoneCount++
			} else {
				appliedCount++
			}
		}
	}

	// A request that was cancelled or became invalid is no failed migration.
	failed := ops.Filter(w.Failed, func(r approval.Request) bool {
		return runsMigrations(r) && (r.State == approval.Failed || r.State == approval.Interrupted)
	})
	figure := "none"
	if appliedCount+undoneCount+len(failed) > 0 {
		figure = answer.JoinNonEmpty(", ", fmt.Sprint(appliedCount, " applied"), answer.CountIfAny(undoneCount, "undone"),
			cmp.Or(answer.CountIfAny(len(failed), "failed"), "none failed"))
	}
	return newSubject("Migrations", figure)
}

func (w Week) describeAlarms() subject {
	count, duration := w.Alarms.SumUpAlarms(w.Target.Database, w.beginsAt(), w.EndsAt)
	figure := "none"
	if count > 0 {
		figure = fmt.Sprintf("%d, for %s", count, ops.Duration(max(duration.Round(time.Minute), time.Minute)))
	}
	if since := w.Alarms.History.Since; since.After(w.beginsAt()) {
		figure += " (since " + since.In(w.EndsAt.Location()).Format(dayLayout) + ")"
	}
	return newSubject("Alarms", figure)
}

// minNamedGrowth is the change of a size below which it counts as unchanged.
const minNamedGrowth ops.Bytes = 1 << 20

func describeSize(history trend.History) subject {
	points := history.ListSizes()
	if len(points) == 0 {
		return newSubject("Size", "not measured")
	}

	size := ops.Bytes(*points[len(points)-1].Size)
	change := "unchanged"
	switch growth := size - ops.Bytes(*points[0].Size); {
	case len(points) == 1:
		change = ""
	case growth >= minNamedGrowth:
		change = "up " + growth.String()
	case growth <= -minNamedGrowth:
		change = "down " + (-growth).String()
	}
	return newSubject("Size", answer.JoinNonEmpty(", ", size.String(), change))
}

func (w Week) describeLimits(report limits.Report) subject {
	if report.Fault != nil {
		return newSubject("Limits", "not checked: "+report.Fault.Message)
	}
	if len(report.Limits) == 0 {
		return subject{}
	}

	s := newSubject("Limits", strings.Join(ops.Map(report.Limits, limits.Limit.DescribeShare), ", "))
	for _, l := range report.Limits {
		headline := answer.PlainText(l.Headline() + ".")
		switch {
		case l.Severity() <= ops.OK:
		case l.Resource.IsSize():
			s.addTask(l.Severity(), answer.JoinTexts(" ", headline, w.describeGrowingTable())).Buttons = w.buttons(command.SizesInfo)
		default:
			s.addTask(l.Severity(), headline, answer.PlainText(l.Advice()))
		}
	}
	return s
}

// describeGrowingTable compares the first and the last backup of the week. It returns nil if no table has grown.
func (w Week) describeGrowingTable() (text answer.Text) {
	taken := w.listBackupsOfWeek()
	if len(taken) < 2 {
		return nil
	}

	earlierBytes := map[[2]string]int64{}
	for _, table := range taken[len(taken)-1].Contents.Tables {
		earlierBytes[[2]string{table.Schema, table.Name}] = table.Bytes
	}

	maxGrowth := minNamedGrowth
	for _, table := range taken[0].Contents.Tables {
		if growth := ops.Bytes(table.Bytes - earlierBytes[[2]string{table.Schema, table.Name}]); growth > maxGrowth {
			name := answer.LiteralName(answer.WithoutPublicSchema(table.Schema + "." + table.Name))
			maxGrowth, text = growth, answer.Textf("%v grew by %s.", name, growth)
		}
	}
	return text
}

func describeCronJobs(report postgres.CronReport, fault *ops.Error) subject {
	const name = "Failed pg_cron jobs"
	switch {
	case fault != nil:
		return newSubject(name, "not checked: "+fault.Message)
	case report.VisibleJobs == 0:
		return newSubject(name, "not checked: dbbot's role sees no job")
	case len(report.Failed) == 0:
		return newSubject(name, "none")
	}

	s := newSubject(name, fmt.Sprintf("%d of %d", len(report.Failed), report.VisibleJobs))
	var lines []answer.Text
	for _, job := range report.Failed {
		if job.StillFails {
			lines = append(lines, answer.Textf("The pg_cron job %v failed in %d of %s, including the last.",
				answer.LiteralName(job.Name), job.FailureCount, ops.FormatCount(job.RunCount, "run")))
		}
	}
	if len(lines) > 0 {
		s.addTask(ops.Warning, append(lines, answer.Textf("The errors are in %v.", answer.LiteralSpan("cron.job_run_details")))...)
	}
	return s
}
