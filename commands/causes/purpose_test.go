package causes_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

func TestNoAnswerOffersToEndTheLeaderOrItsStandbys(t *testing.T) {
	testkit.SkipIfShort(t)
	te := newTeam(t, pgtest.TakeServer(t))
	tools := te.newTools(commandtest.Orders)

	const lockSQL = "SELECT pg_advisory_lock(42)"
	leader := clustertest.Connect(t, te.productionURL)
	pgtest.ExecSQL(t, leader, lockSQL)

	for _, step := range []struct {
		statement         string // of one more session
		standbys, blocked int
	}{
		{lockSQL, 1, 0},
		{"SELECT pg_advisory_xact_lock_shared(42)", 2, 0},
		{"SELECT count(*), pg_advisory_lock(42) FROM people", 3, 0},
		{"BEGIN; LOCK TABLE people", 2, 2}, // the last standby blocks it
		{lockSQL, 3, 2},
		{lockSQL, 0, 6},
	} {
		pgtest.ExecInBackground(t, clustertest.Connect(t, te.productionURL), step.statement)
		clustertest.WaitUntil(t, fmt.Sprintf("%+v", step), func() bool {
			locks := te.reader.Locks(t.Context(), "orders").Locks.Value
			return len(locks.Standbys) == step.standbys && locks.WaitingSessions == step.blocked
		})

		activity := te.reader.Activity(t.Context(), "orders")
		activity.Thresholds.BlockedCritical = 0
		activity.Thresholds.QueryWarning = 0
		activity.Thresholds.TransactionWarning = 0

		findings := checks.ActivityFindings(activity)
		problems := ops.Filter(findings, func(f ops.Finding) bool { return f.Severity > ops.OK })
		if (len(problems) > 0) != (step.blocked > 0) {
			t.Errorf("%+v: problems = %+v, want some only if sessions are blocked", step, problems)
		}

		for question, view := range map[string]answer.View{
			"status":   commandtest.Ask(t, tools, commandtest.Lee, "status orders"),
			"locks":    commandtest.Ask(t, tools, commandtest.Lee, "locks orders"),
			"activity": commandtest.Ask(t, tools, commandtest.Lee, "activity orders"),
			"error":    te.paste(t, "ERROR: canceling statement due to lock timeout", commandtest.Orders),
		} {
			buttons := fmt.Sprint(commandtest.ListButtons(view), commandtest.ListButtons(*view.Short))
			if strings.Contains(buttons, "Terminate") || strings.Contains(buttons, "Cancel") {
				t.Errorf("%+v: %s has the buttons %s", step, question, buttons)
			}
			if step.blocked == 0 {
				expectFirstAnswer(t, question, view, "an advisory lock")
			}
		}
	}
}
