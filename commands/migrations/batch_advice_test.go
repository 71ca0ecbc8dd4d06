package migrations_test

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

const backfill = "ALTER TABLE orders ADD code text; UPDATE orders SET code = 'a';"

// planWithBatchAdvice gives the table a key, which the batches need.
func planWithBatchAdvice(t *testing.T, sql string) approval.Request {
	t.Helper()
	s := newCardFixture(t, sql)

	orders := s.Facts.Tables["public.orders"]
	orders.Columns = []schema.Column{{Name: "id", Type: "bigint", NotNull: true}, {Name: "total", Type: "numeric"}}
	orders.Indexes = []schema.Index{{Name: "by_id", Columns: []string{"id"}, Unique: true, Valid: true}}
	s.Facts.Tables["public.orders"] = orders

	r := planRequest(t, s, "migrate up orders")
	if !strings.Contains(string(r.PlanView), "/db run UPDATE orders SET") {
		t.Fatalf("%s: the plan has no line for batches", sql)
	}
	return r
}

func TestApprovalNeedsFormOnlyIfCardLacksSQLThatRuns(t *testing.T) {
	for sql, wantsForm := range map[string]bool{
		backfill:                      false,
		"UPDATE orders SET total = 0": false,
		"UPDATE orders SET total = total * 2 WHERE true":                                              false,
		backfill + strings.Repeat("\nCOMMENT ON TABLE orders IS 'The orders of all customers.';", 90): true,
	} {
		r := planWithBatchAdvice(t, sql)
		_, opensForm := requests.PlanIfTruncatedOnCard(r)
		_, isInThread := requests.PlanForThread(r)
		if opensForm != wantsForm || isInThread != wantsForm {
			t.Errorf("%.70s: form = %t, thread = %t, want %t", sql, opensForm, isInThread, wantsForm)
		}
	}
}

func TestOlderPlanWithBatchAdviceStillNeedsForm(t *testing.T) {
	r := planWithBatchAdvice(t, backfill)
	plan, _ := answer.ParseView(r.PlanView)
	for _, part := range plan.Parts {
		if part.Code != nil {
			part.Code.IsAdvice = false
		}
	}
	r.PlanView = MarshalView(plan)

	if _, opensForm := requests.PlanIfTruncatedOnCard(r); !opensForm {
		t.Error("got no form, although nothing says that the other SQL does not run")
	}
}

func TestBatchAdviceIsOnlyInThePlan(t *testing.T) {
	const advice = "/db run line of the full plan"
	r := planWithBatchAdvice(t, backfill)
	plan, _ := answer.ParseView(r.PlanView)
	card := requests.CardView(r, requests.CardFacts{}).FormatText()
	if strings.Contains(card, advice) || !strings.Contains(plan.FormatText(), advice) {
		t.Errorf("got the card\n%s\nand the plan\n%s\nwant the advice only in the plan", card, plan.FormatText())
	}
}
