package problems

import (
	"fmt"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// findFailedBackup returns at most one problem.
func (t Tools) findFailedBackup(records Records, now Reading) []problem.Problem {
	r, hasFailed := ops.Find(records.failures, func(r approval.Request) bool {
		isBackup := r.Target.Database == now.Target.Database && r.Command == command.BackupNowInfo.Path
		return isBackup && r.State != approval.Rejected
	})
	if !hasFailed || t.Databases[now.Target.Database].Backups == nil || backups.IsFailureOver(r, now.Backups) {
		return nil
	}

	p := describeFailure("The last backup of ", r)
	p.Kind = problem.BackupFailed
	p.Suggestion = &ops.Suggestion{Call: command.BackupNowInfo.DatabaseCall(p.Database)}
	if attempt, due := backups.FindRetry(r); attempt > 0 && due.After(records.alarms.ReadAt) {
		p.Steps = append(p.Steps, answer.Textf("dbbot tries again %v.", answer.MomentSpan(due)))
	}
	return []problem.Problem{p}
}

// findFailedMigration returns at most one problem.
func (t Tools) findFailedMigration(records Records, now Reading) []problem.Problem {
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
	p.Kind = problem.MigrationFailed
	p.Steps = append(p.Steps, answer.Textf("Correct %v or the cause, then request it again.", answer.LiteralName(name)))
	p.Suggestion = &ops.Suggestion{Call: command.RequestInfo.Call(r.ID.String())}
	return []problem.Problem{p}
}

// findRejectedMigration returns at most one problem.
func (t Tools) findRejectedMigration(records Records, now Reading) []problem.Problem {
	r, isRejected := ops.Find(records.failures, func(r approval.Request) bool {
		isMigration := r.Target.Database == now.Target.Database && r.Command == command.MigrateUpInfo.Path
		return isMigration && r.State == approval.Rejected
	})
	if !isRejected || !t.Databases[now.Target.Database].HasMigrations() || now.ReadMigrations == nil {
		return nil
	}

	names := now.ReadMigrations().ListStillPending(r, records.alarms.ReadAt)
	if len(names) == 0 {
		return nil
	}

	p := describeFailure("A pending migration on ", r)
	p.Kind = problem.MigrationRejected
	p.Consequence = "Later migrations, and releases that need them, wait for it."
	p.Steps = append(p.Steps, answer.Textf("Correct or remove %v, or request it again.", answer.LiteralNames(names)))
	p.Suggestion = &ops.Suggestion{Call: command.RequestInfo.Call(r.ID.String())}
	return []problem.Problem{p}
}

func describeFailure(subject string, r approval.Request) problem.Problem {
	outcome := " failed"
	if r.State != approval.Failed {
		outcome = " was " + string(r.State)
	}

	endedAt := r.EndedAt.UTC().Format(time.DateTime + " UTC")
	reason := command.Sentence(ops.Printable(r.StateReason, parse.MaxReasonRunes))
	return problem.Problem{
		Database: r.Target.Database,
		Title:    subject + answer.ShortName(r.Target.Database) + outcome,
		Summary:  strings.TrimSpace(fmt.Sprintf("Request %s ended %s. %s", r.ID, endedAt, reason)),
		Since:    r.EndedAt,
	}
}
