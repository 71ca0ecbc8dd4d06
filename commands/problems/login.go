package problems

import (
	"context"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// addRefusedLogin tries the login for migrations after any failure, so that a refused password appears at once. That
// problem replaces those of the tasks. A healthy database is spared the round trips.
func (t Tools) addRefusedLogin(
	ctx context.Context, open []problem.Problem, records Records, now Reading,
) []problem.Problem {
	database := now.Target.Database
	hasFailure := now.HasComplaint || len(records.alarms.ListFailedTasks(database)) > 0
	if !hasFailure || !now.IsUp || !t.Databases[database].HasMigrations() {
		return open
	}

	_, _, err := t.Migrator.ReadHistory(ctx, database)
	if !connect.IsLoginRefused(err) {
		return open
	}

	refusal := answer.ToOpsError(err, "The server refuses the login.")
	reason := ops.Redact(refusal.Message)
	open = slices.DeleteFunc(open, func(p problem.Problem) bool { return p.Summary == reason })
	if slices.ContainsFunc(now.Findings, stopsNewSessions) { // that finding has the cause and the fix
		return open
	}

	return append(open, problem.Problem{
		Database: database, Kind: problem.LoginRefused, Summary: reason,
		Consequence: "If the application uses the same login, it cannot connect either.",
		Steps:       answer.NonEmptyTexts(refusal.HintText()),
	})
}

func stopsNewSessions(f ops.Finding) bool {
	return f.Topic == checks.NewSessionsTopic && f.Severity == ops.Critical
}
