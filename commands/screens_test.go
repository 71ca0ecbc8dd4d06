package commands_test

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/requests"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// screen is a message that bot/blockkit draws in a browser, to check that it fits a phone.
type screen struct {
	Name string
	View answer.View
}

func TestKeyMessagesMatchGoldenScreens(t *testing.T) {
	healthy := StatusTools(t)
	healthy.Targets, healthy.Databases, healthy.BackupReader = ShopTargets, DatabasesWithBackups("orders"), FakeBackupStore{Contents: NightlyBackups()}
	healthy.SetStatus(FakeStatus{"orders": HealthyStatus(Orders), "reporting": HealthyStatus(Reporting)})
	healthy.Requests = SingleRequestStore{}
	incident := healthy
	incident.SetStatus(FakeStatus{"orders": BlockedStatus(Orders), "reporting": HealthyStatus(Reporting)})

	slow := StatusTools(t)
	slow.ReadSlowStatements = SampleSlowStatements().SlowStatements
	slow.Explain = (&FakeExplainer{}).Explain
	locked := StatusTools(t)
	locked.SetStatus(SampleLocks())

	var screens []screen
	for _, question := range []struct {
		name  string
		tools Tools
		line  string
	}{
		{"healthy", healthy, "status"},
		{"healthy", healthy, "status orders"},
		{"incident", incident, "status"},
		{"incident", incident, "status orders"},
		{"down", StatusTools(t), "status archive"},
		{"healthy", healthy, "backup list"},
		{"healthy", CheckTools(t), "check reporting"},
		{"incident", slow, "slow orders"},
		{"incident", locked, "locks orders"},
	} {
		first := Ask(t, question.tools, Lee, question.line).FirstAnswer()
		first.Buttons = append(slices.Clone(first.Buttons), answer.Button{Name: answer.Details})
		screens = append(screens, screen{question.name + ": /db " + question.line, first})
	}

	encoded, err := json.MarshalIndent(append(screens, newCardScreens(t)...), "", " ")
	if err != nil {
		t.Fatal(err)
	}
	ExpectGolden(t, "screens.json", string(encoded)+"\n")
}

// newCardScreens returns the cards of a migration that waits for approval, that runs, and that has failed.
func newCardScreens(t *testing.T) (screens []screen) {
	m := NewMigrationFixture(t, planner.GolangMigrate, MigrationFiles)
	m.Tools.Rehearsals = FakeRehearser{}
	m.Trace = SampleRehearsal()

	planned := m.Plan(t, "migrate up 1 orders")
	pending := PendingRequest(func(r *approval.Request) {
		r.Command, r.EncodedCall, r.Risk = "migrate up", "migrate up 1 orders", ops.RiskChange
		r.PlanView, r.Reason = MarshalView(planned.View), "gift notes before Friday"
	})

	running := pending
	running.State, running.StartedAt = approval.Running, Noon
	running.Progress = approval.Progress{Phase: "000005_orders_by_day", Done: 1, Total: 3}

	failed := pending
	failed.State, failed.StartedAt, failed.EndedAt = approval.Failed, Noon, Noon.Add(time.Minute)
	failed.StateReason = "000006_fewer_states.up.sql, line 4: a row violates the constraint."

	for _, card := range []struct {
		request approval.Request
		buttons []string
	}{
		{pending, []string{answer.Approve, answer.Reject, answer.Withdraw, answer.WholePlan}},
		{running, []string{answer.Cancel}},
		{failed, []string{answer.Retry, "Show migrations"}},
	} {
		view := requests.CardView(card.request, requests.CardFacts{Approvers: []string{"U0LEE", "U0MIA"}})
		view.Buttons = append(view.Buttons, ops.Map(card.buttons, func(name string) answer.Button { return answer.Button{Name: name} })...)
		screens = append(screens, screen{string(card.request.State), view})
	}
	return screens
}
