package migrations_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// Approvers see which session blocks the migration, and can end this session first.
func TestMigrationCardNamesBlockingSession(t *testing.T) {
	s := NewMigrationFixture(t, planner.GolangMigrate, MigrationFiles)
	held := s.Facts.Tables["public.orders"]
	held.Holders = []schema.Holder{{
		PID: 4242, User: "shop", Application: "support", State: "idle in transaction", Modes: []string{locking.RowExclusive},
		TransactionAge: 3 * time.Minute, SessionStart: Noon, TransactionStart: Noon, QueryStart: Noon,
	}}
	s.Facts.Tables["public.orders"] = held
	planned := s.Plan(t, "migrate up 1 orders")
	shown, err := json.Marshal(planned.View)
	if err != nil {
		t.Fatal(err)
	}
	request := approval.Request{ID: 1, Command: "migrate up", Target: Orders, State: approval.Pending, PlanView: shown}
	view := ops.Filter(requests.CardView(request, requests.CardFacts{}).Parts, func(p answer.Part) bool {
		return p.Section != nil && len(p.Section.Buttons) > 0
	})
	if len(view) != 1 {
		t.Fatalf("got %d parts with buttons, want 1", len(view))
	}
	const want = "The run will wait: Session 4242 (support) of shop has locked orders for 3 min."
	if got := view[0].Section; got.Summary.String() != want || !strings.Contains(command.FormatCall(got.Buttons[0].Call), "terminate 4242") {
		t.Errorf("got %s, %+v, want %q and a button to terminate", got.Summary, got.Buttons, want)
	}
}

// The time of the statement says nothing about the wait for another session.
func TestCardGivesNoEstimateForWaitOnYoungTransaction(t *testing.T) {
	s := NewMigrationFixture(t, planner.GolangMigrate, MigrationFiles)
	held := s.Facts.Tables["public.orders"]
	held.Holders = []schema.Holder{{PID: 4242, Modes: []string{locking.RowExclusive}, TransactionAge: 5 * time.Second}}
	s.Facts.Tables["public.orders"] = held

	card := requests.CardView(planRequest(t, s, "migrate up 1 orders"), requests.CardFacts{}).FormatText()

	const want = "The run may wait: Session 4242 of somebody has locked orders for 5 s.\n"
	if !strings.Contains(card, want) {
		t.Errorf("got\n%s\nwant a line that ends with %q", card, want)
	}
}
