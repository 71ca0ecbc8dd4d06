package backups

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

const (
	maxShownRuns     = 3 // for each schedule
	maxShownOutcomes = 5 // for each database
)

// ScheduleCommand shows when the next backups are due, how the last ones went, and which backups the rules will delete.
func ScheduleCommand(t Tools) command.Command {
	return backupsQuestion(t, command.BackupScheduleInfo, backupsView{
		title: "Schedule of backups", okTitle: "have scheduled backups", noneTitle: "No backups are scheduled", describe: t.describeSchedule,
	})
}

func (t Tools) describeSchedule(ctx context.Context, k DatabaseBackups, _ bool) (databaseSummary, []*answer.Section) {
	runs, err := t.listBackupRuns(ctx, k.Target)
	summary := t.summarizeSchedule(k, runs)
	if err != nil {
		summary.short.AddProblem(ops.Unknown, answer.PlainText("The result of the last backup is unknown. "+answer.ErrorText(err)))
	}
	if len(runs) > 0 && backupRunSeverity[runs[0].State] != ops.Critical { // a failure is among the present problems
		last := answer.Textf("Last backup: %v, %s", answer.MomentSpan(runs[0].StartedAt), describeRunOutcome(runs[0]))
		summary.short.AddParagraph(ops.NoSeverity, last)
	}

	deletedSection := &answer.Section{ID: "deleted_next", Title: "Deleted next", Summary: answer.PlainText("nothing")}
	how := backup.ChooseVerifyMethod(k.Rules.VerifyPolicy, k.Backups, k.CanDecrypt(k.Rules.Recipients), k.ReadAt)
	if deleted := k.deletedByNextBackup(how, "schedule"); len(deleted) > 0 {
		deletedSection.Summary = answer.LiteralNames(deleted)
		const text = "After the next backup, dbbot deletes %s, unless it detects a loss of data."
		note := answer.Textf(text, k.describeDeletedBackups(deleted))
		summary.short.Notes = append(summary.short.Notes, note)
	}

	outcomes := t.backupOutcomesSection(runs, err)
	if outcomes.Severity == ops.Critical && IsFailureOver(runs[0], k.Backups) {
		outcomes.Severity = ops.NoSeverity
	}
	return summary, []*answer.Section{t.scheduleSection(k), outcomes, deletedSection}
}

// findNextBackupTime also knows the first backup and retries, which may come before the schedule.
// runs are newest first.
func (d DatabaseBackups) findNextBackupTime(runs []approval.Request) time.Time {
	next := d.nextScheduledRun()
	if d.first != nil && d.first.DueAt.After(d.ReadAt) && d.first.DueAt.Before(next) {
		return d.first.DueAt
	}

	last, _ := ops.Find(runs, func(r approval.Request) bool { return r.Requester.IsDbbot() })
	if attempt, due := FindRetry(last); attempt > 0 && due.After(d.ReadAt) && due.Before(next) {
		return due
	}
	return next
}

// summarizeSchedule answers when the next backup is due.
func (t Tools) summarizeSchedule(k DatabaseBackups, runs []approval.Request) databaseSummary {
	name, next := answer.ShortName(k.Target.Database), k.findNextBackupTime(runs)
	short := answer.NewShort(ops.NoSeverity, "No backup of "+name+" is scheduled")
	short.Notes = answer.NonEmptyLines(command.DatabaseTitle(k.Target))
	summary := databaseSummary{target: k.Target, short: short, fact: answer.PlainText("No backup is scheduled")}
	schedule := answer.LiteralSpan(k.Rules.Schedule)

	switch {
	case k.Rules.Schedule == "":
		short.Lead = answer.Textf("dbbot takes backups only on request. To change that, set %v in dbbot.yml.", answer.LiteralSpan("backup.schedule"))
	case t.Requests == nil:
		short.AddProblem(ops.Critical,
			answer.Textf("The schedule is %v%s. %v shows what is missing.", schedule, NoSchedulerText, answer.LiteralSpan("dbbot check")))
	case next.IsZero():
		short.AddProblem(ops.Critical, answer.Textf("The schedule %v has no next run. Correct it in dbbot.yml.", schedule))
	default:
		short.Severity, short.Title = ops.OK, "The next backup of "+name+" is in "+answer.FormatElapsed(next, k.ReadAt)
		short.Lead = answer.Textf("The next backup starts %v. The schedule is %v, in %s.", answer.MomentSpan(next), schedule, k.Rules.TimeZone)
		summary.fact = answer.Textf("Next backup: %v", answer.MomentSpan(next))
	}
	return summary
}

var backupRunSeverity = map[approval.State]ops.Severity{
	approval.Succeeded: ops.OK, approval.Failed: ops.Critical, approval.Interrupted: ops.Critical,
}

// IsFailureOver reports whether the store has a later backup, which may come from a terminal or a migration. If the failed
// request has left a backup with a verification, the store says whether that one is good.
func IsFailureOver(failed approval.Request, stored []backup.Backup) bool {
	return slices.ContainsFunc(stored, func(b backup.Backup) bool {
		if b.Request == int64(failed.ID) && b.RequestedAt.Equal(failed.RequestedAt) {
			return b.LastVerification != nil
		}
		return b.Finished.After(failed.EndedAt)
	})
}

func describeRunOutcome(r approval.Request) string {
	return strings.TrimSpace(string(r.State) + ". " + answer.EndSentenceWithSpace(ops.Printable(r.StateReason, parse.MaxReasonRunes)))
}

// listBackupRuns returns the requests for a backup that have started, the newest first.
func (t Tools) listBackupRuns(ctx context.Context, target ops.Target) ([]approval.Request, error) {
	if t.Requests == nil {
		return nil, nil
	}

	requests, err := t.Requests.ListRequests(ctx, approval.Filter{Databases: []string{target.Database}, Limit: command.MaxSearchedRequests})
	return slices.DeleteFunc(requests, func(r approval.Request) bool { return r.Command != command.BackupNowInfo.Path || r.StartedAt.IsZero() }), err
}

// verifyPolicyText explains the values of verify in the configuration.
var verifyPolicyText = map[string]string{
	"each": "each is verified", "daily": "one per day is verified", "weekly": "one per week is verified", "never": "none is verified",
}

// NoSchedulerText explains why a configured schedule does not run.
const NoSchedulerText = ", but it does not run, because the configuration does not allow changes"

// scheduleSection shows the next runs in the schedule's time zone and in the reader's.
func (t Tools) scheduleSection(k DatabaseBackups) *answer.Section {
	section := &answer.Section{
		ID: "database", Title: answer.ShortName(k.Target.Database),
		Summary: answer.PlainText("no schedule is configured, so dbbot takes no backups by itself"),
	}
	if k.Rules.Schedule == "" {
		return section
	}
	if t.Requests == nil {
		section.Severity, section.Summary = ops.Critical, answer.Text{answer.LiteralSpan(k.Rules.Schedule), {Text: NoSchedulerText}}
		section.Lines = []answer.Text{{{Text: "See what is missing: "}, answer.LiteralSpan("dbbot check")}}
		return section
	}
	schedule, err := backup.ParseSchedule(k.Rules.Schedule, k.Rules.TimeZone)
	if err != nil {
		section.Severity, section.Summary = ops.Critical, answer.PlainText("the schedule is not valid: "+k.Rules.Schedule)
		return section
	}
	section.Summary = answer.Textf("%v, in %s; %s", answer.LiteralSpan(k.Rules.Schedule), k.Rules.TimeZone.String(), verifyPolicyText[k.Rules.VerifyPolicy])
	run := k.ReadAt
	for range maxShownRuns {
		run = schedule.Next(run)
		if run.IsZero() {
			break
		}
		// Slack shows a moment in the reader's time zone, and terminals show it in UTC.
		local := ""
		if k.Rules.TimeZone != time.UTC {
			local = run.In(k.Rules.TimeZone).Format(", there Mon 15:04 MST")
		}

		section.Lines = append(section.Lines, answer.Textf("%v%s", answer.MomentSpan(run), local))
	}
	return section
}

// backupOutcomesSection shows how the last requested backups ended, both those of people and those of the schedule.
func (t Tools) backupOutcomesSection(runs []approval.Request, readErr error) *answer.Section {
	section := &answer.Section{ID: "last_backup", Title: "Last backup", Summary: answer.PlainText("none was requested yet")}
	if t.Requests == nil {
		section.Summary = answer.PlainText("unknown, because dbbot stores no requests here")
		return section
	}
	if readErr != nil {
		section.Severity, section.Summary = ops.Unknown, answer.PlainText(answer.ErrorText(readErr))
		return section
	}
	for i, r := range runs[:min(len(runs), maxShownOutcomes)] {
		if i == 0 {
			section.Summary = answer.PlainText(string(r.State))
			section.Severity = backupRunSeverity[r.State]
		}
		section.Lines = append(section.Lines, answer.Textf("%v, %s: %s", answer.MomentSpan(r.StartedAt), r.ID.String(), describeRunOutcome(r)))
	}
	return section
}
