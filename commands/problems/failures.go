package problems

import (
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
)

// findFailedBackup returns at most one problem.
func (t Tools) findFailedBackup(records Records, now Reading) []command.Problem {
	r, hasFailed := ops.Find(records.failures, func(r approval.Request) bool {
		return r.Target.Database == now.Target.Database && r.Command == command.BackupNowInfo.Path
	})
	if !hasFailed || t.Databases[now.Target.Database].Backups == nil || backups.IsFailureOver(r, now.Backups) {
		return nil
	}

	p := describeFailure("The last backup of ", r)
	p.Topic, p.Severity = backups.BackupsTopic, ops.Critical
	p.Buttons = []answer.Button{command.BackupNowInfo.Button(now.Target)}
	if attempt, due := backups.FindRetry(r); attempt > 0 && due.After(records.alarms.ReadAt) {
		p.Advice = append(p.Advice, answer.Textf("dbbot tries again %v.", answer.MomentSpan(due)))
	}
	return []command.Problem{p}
}

// findFailedMigration returns at most one problem.
func (t Tools) findFailedMigration(records Records, now Reading) []command.Problem {
	r, hasFailed := ops.Find(records.failures, func(r approval.Request) bool {
		hasRun := r.State == approval.Failed || r.State == approval.Interrupted
		return hasRun && r.Target.Database == now.Target.Database && command.EffectOf(r) == command.RunsMigrations
	})
	if !hasFailed || !t.Databases[now.Target.Database].HasMigrations() || now.ReadMigrations == nil {
		return nil
	}

	name, isOpen := now.ReadMigrations().FindOpenFailure(r, records.alarms.ReadAt)
	if !isOpen {
		return nil
	}

	p := describeFailure("The last migration on ", r)
	p.Topic, p.Severity = migrations.MigrationsTopic, ops.Warning
	p.Advice = append(p.Advice, answer.Textf("Correct %v or the cause, then request it again.", answer.LiteralName(name)))
	p.Buttons = []answer.Button{command.CallButton(command.RequestInfo.Call(r.ID.String()))}
	return []command.Problem{p}
}

func describeFailure(subject string, r approval.Request) command.Problem {
	outcome := " failed"
	if r.State != approval.Failed {
		outcome = " was " + string(r.State)
	}

	reason := answer.StoredText(command.Sentence(ops.Printable(r.StateReason, parse.MaxReasonRunes)).String())
	return command.Problem{
		Title: subject + answer.ShortName(r.Target.Database) + outcome, TitleIsNeeded: true, IsRecorded: true,
		Headline: answer.JoinTexts(" ", answer.Textf("Request %s ended %v.", r.ID, answer.MomentSpan(r.EndedAt)), reason),
	}
}
