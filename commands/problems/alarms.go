package problems

import (
	"context"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/alarm"
	"github.com/dbbot/dbbot/ops/postgres/checks"
	"github.com/dbbot/dbbot/ops/postgres/connect"
	"github.com/dbbot/dbbot/ops/problem"
)

var (
	AlarmsTopic = ops.Topic{ID: "open_alarms", Title: "Open alarms"}
	tasksTopic  = ops.Topic{ID: "background_tasks", Title: "Background tasks"}
	loginTopic  = ops.Topic{ID: "migration_login", Title: "Login for migrations"}
)

var backupConditions = []problem.Kind{
	problem.BackupNotStarted, problem.BackupTooOld, problem.BackupUnusual, problem.BackupSpaceLow, problem.BackupStoreUnreadable,
}

// listAlarms returns the alarms whose condition held at the last check, unless the reading knows better.
func (r Records) listAlarms(now Reading) (list []command.Problem) {
	for _, a := range r.alarms.OpenAlarms(now.Target.Database) {
		isAboutBackups := slices.Contains(backupConditions, a.Kind)
		isOutdated := a.GoodSince != nil || slices.Contains(now.Checked, a.Kind) || now.IsDown && !isAboutBackups
		if isOutdated || a.Kind == problem.TaskFailing {
			continue
		}

		p := incidents.DescribeAlarmAsProblem(a)
		p.Topic = AlarmsTopic
		if isAboutBackups {
			p.Topic = backups.BackupsTopic
		}
		list = append(list, p)
	}
	return list
}

// listFailingTasks returns one problem for each reason. Any failure makes it try the login for migrations, which most
// tasks need, so that a refused password appears at once. A healthy database is spared those round trips.
func (t Tools) listFailingTasks(ctx context.Context, records Records, now Reading) (list []command.Problem) {
	database := now.Target.Database
	failing := ops.Filter(records.alarms.Tasks, func(r alarm.TaskRecord) bool {
		return r.Database == database && r.FailureCount > 0 && r.Name != "redis" // Redis has a report of its own
	})

	var reasons []string
	if (len(failing) > 0 || now.HasComplaint) && now.IsUp && t.Databases[database].HasMigrations() {
		if _, _, err := t.Migrator.ReadHistory(ctx, database); connect.IsLoginRefused(err) {
			refusal := answer.ToOpsError(err, "The server refuses the login.")
			reasons = append(reasons, ops.Redact(refusal.Message))
			if !slices.ContainsFunc(now.Problems, stopsNewSessions) { // that problem has the cause and the fix
				list = append(list, describeRefusedLogin(database, refusal))
			}
		}
	}

	for _, task := range ops.Filter(failing, records.keepsFailing) {
		if !slices.Contains(reasons, task.LastError) {
			list, reasons = append(list, describeTask(task)), append(reasons, task.LastError)
		}
	}
	return list
}

func stopsNewSessions(p command.Problem) bool {
	return p.Topic == checks.NewSessionsTopic && p.Severity == ops.Critical
}

// keepsFailing does not wait for the task's alarm. It ignores a single failure, and those that another alarm explains.
func (r Records) keepsFailing(task alarm.TaskRecord) bool {
	isExplained := slices.ContainsFunc(r.alarms.OpenAlarms(task.Database), func(a alarm.Alarm) bool {
		isOwnAlarm := a.Kind == problem.BackupNotStarted || a.Kind == problem.BackupStoreUnreadable
		return a.Kind == problem.Unreachable || a.Kind == problem.LimitReached || isOwnAlarm && task.Name == "backups"
	})
	isRepeated := task.FailureCount > 1 && r.alarms.ReadAt.Sub(task.LastErrorAt) <= alarm.MaxCheckAge
	isMainTask := task.Database != "" && !task.IsSecondary
	return task.NeedsPerson || isMainTask && isRepeated && !isExplained
}

func describeTask(task alarm.TaskRecord) command.Problem {
	p := command.Problem{
		Topic: tasksTopic, Severity: ops.Warning, Title: task.Consequence, TitleIsNeeded: true, IsRecorded: true,
		Headline: answer.Textf("%v Failing since %v.", answer.StoredText(task.LastError), answer.MomentSpan(task.FailingSince)),
		Advice:   answer.NonEmptyLines(task.Fix),
	}
	if task.Name == "backups" {
		p.Topic = backups.BackupsTopic
	}
	return p
}

func describeRefusedLogin(database string, refusal *ops.Error) command.Problem {
	return command.Problem{
		Topic: loginTopic, Severity: ops.Critical, TitleIsNeeded: true, IsRecorded: true,
		Title:    "The login for migrations fails on " + answer.ShortName(database),
		Headline: answer.Textf("%v If the application uses the same login, it cannot connect either.", refusal.MessageText()),
		Advice:   answer.NonEmptyTexts(refusal.HintText()),
	}
}
