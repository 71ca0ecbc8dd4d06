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
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/backup"
)

const (
	maxShownRuns     = 3 // for each schedule
	maxShownOutcomes = 5 // for each database
)

// ScheduleCommand shows when the next backups are due, how the last ones went, and which backups the rules will delete.
func ScheduleCommand(t Tools) command.Command {
	return backupsQuestion(t, command.BackupScheduleInfo, backupsView{title: "Schedule of backups", sections: func(
		ctx context.Context, k databaseBackups, _ bool,
	) []*answer.Section {
		deletedSection := &answer.Section{ID: "deleted_next", Title: "Deleted next", Summary: answer.PlainText("nothing")}
		how := backup.ChooseVerifyMethod(k.Rules.VerifyPolicy, k.Backups, k.canDecrypt(k.Rules.Recipients), k.ReadAt)
		if deleted := k.deletedByNextBackup(how, "schedule"); len(deleted) > 0 {
			deletedSection.Summary = answer.LiteralNames(deleted)
		}
		return []*answer.Section{t.scheduleSection(k), t.backupOutcomesSection(ctx, k), deletedSection}
	}})
}

// verifyPolicyText explains the values of verify in the configuration.
var verifyPolicyText = map[string]string{
	"each": "each is verified", "daily": "one per day is verified", "weekly": "one per week is verified", "never": "none is verified",
}

// NoSchedulerText explains why a configured schedule does not run.
const NoSchedulerText = ", but it does not run, because the configuration does not allow changes"

// scheduleSection shows the next runs in the schedule's time zone and in the reader's.
func (t Tools) scheduleSection(k databaseBackups) *answer.Section {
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
func (t Tools) backupOutcomesSection(ctx context.Context, k databaseBackups) *answer.Section {
	section := &answer.Section{ID: "last_backup", Title: "Last backup", Summary: answer.PlainText("none was requested yet")}
	if t.Requests == nil {
		section.Summary = answer.PlainText("unknown, because dbbot stores no requests here")
		return section
	}
	requests, err := t.Requests.ListRequests(ctx, approval.Filter{Databases: []string{k.Target.Database}, Limit: command.MaxSearchedRequests})
	if err != nil {
		section.Severity, section.Summary = ops.Unknown, answer.PlainText(answer.ErrorText(err))
		return section
	}
	requests = slices.DeleteFunc(requests, func(r approval.Request) bool { return r.Command != "backup now" || r.StartedAt.IsZero() })
	for i, r := range requests[:min(len(requests), maxShownOutcomes)] {
		if i == 0 {
			section.Summary = answer.PlainText(string(r.State))
			section.Severity = map[approval.State]ops.Severity{
				approval.Succeeded: ops.OK, approval.Failed: ops.Critical, approval.Interrupted: ops.Critical,
			}[r.State]
		}
		outcome := strings.TrimSpace(string(r.State) + ". " + answer.EndSentenceWithSpace(ops.Printable(r.StateReason, parse.MaxReasonRunes)))
		section.Lines = append(section.Lines, answer.Textf("%v, %s: %s", answer.MomentSpan(r.StartedAt), r.ID.String(), outcome))
	}
	return section
}
