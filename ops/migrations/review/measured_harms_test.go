package review

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/harm"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
)

func observeOnRows(took time.Duration, written lint.WrittenRows) rehearse.Observation {
	statement := rehearse.Statement{Traced: true, Took: took}
	statement.Trace.Locks = []locking.Lock{{Relation: "public.orders", Mode: locking.Share}}
	return rehearse.Observation{
		Steps:       []rehearse.Step{{Statements: []rehearse.Statement{statement}}},
		WrittenRows: map[string]lint.WrittenRows{"public.orders": written},
	}
}

func TestRehearsalOnRowsBecomesHarms(t *testing.T) {
	failed := observeOnRows(time.Minute, lint.WrittenRows{Deleted: 1})
	failed.Failure = &rehearse.Failure{Statement: 2}
	stopped := observeOnRows(time.Minute, lint.WrittenRows{})
	stopped.Gaps.Add(gap.Stopped, gap.New(gap.Closing))
	partial := observeOnRows(time.Minute, lint.WrittenRows{})
	partial.Steps = append(partial.Steps, rehearse.Step{Gap: gap.New(gap.ChangesShared)})

	for name, tt := range map[string]struct {
		observation rehearse.Observation
		want        []string
	}{
		"failed":  {failed, []string{"fails 0/2;: critical 0 0s"}},
		"stopped": {stopped, nil},
		"partial": {partial, []string{"wait public.orders: warning 0 1m0s"}},
		"quick":   {observeOnRows(time.Millisecond, lint.WrittenRows{}), nil},
		"deletes": {
			observeOnRows(2*time.Second, lint.WrittenRows{Deleted: 120}),
			[]string{"wait public.orders: warning 0 2s", "deleted public.orders: warning 120 0s"},
		},
		"deletes many": {
			observeOnRows(0, lint.WrittenRows{Deleted: 2e6}),
			[]string{"deleted public.orders: critical 2000000 0s"},
		},
		"updates": {
			observeOnRows(time.Second/2, lint.WrittenRows{Updated: 7}),
			[]string{"wait public.orders: ok 0 500ms", "updated public.orders: ok 7 0s"},
		},
	} {
		var got []string
		for _, h := range ListMeasuredHarms(tt.observation, ToParsedSteps(dropOrders(false))) {
			if h.Level != ops.NoSeverity {
				line := fmt.Sprintf("%s: %s %d %s", h.Subject, h.Level, h.Amount.Rows, h.Amount.Duration)
				got = append(got, strings.ToLower(line))
			}
		}
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}

func TestEstimateHasSubjectOfItsMeasurement(t *testing.T) {
	orders := schema.Table{Kind: "table", Rows: 5e6, Bytes: 1 << 30}
	measured := ListMeasuredHarms(observeOnRows(0, lint.WrittenRows{}), nil)
	for sql, want := range map[string]harm.Measure{
		"DELETE FROM orders WHERE total = 0":                                    harm.DeletedRows,
		"DO $$ BEGIN DELETE FROM orders WHERE id = 1; END $$":                   harm.DeletedRows,
		"ALTER TABLE orders ADD x int; UPDATE orders SET x = 1 WHERE x IS NULL": harm.UpdatedRows,
		"CREATE INDEX ON orders (total)":                                        harm.Wait,
	} {
		r := Result{Evidence: Evidence{TracedSteps: ToParsedSteps(parseFile(sql, false))}}
		r.Facts = schema.Facts{Tables: map[string]schema.Table{"public.orders": orders}, SearchPath: []string{"public"}}
		r.Findings, r.WorkByStep = lint.CheckAndEstimate(r.TracedSteps, r.Facts)

		estimate, _ := ops.Find(r.listHarms(), func(h harm.Harm) bool { return h.Subject.Measure == want })
		isReplaced := slices.ContainsFunc(measured, func(h harm.Harm) bool { return h.Subject == estimate.Subject })
		if !isReplaced || estimate.Amount.IsMeasured {
			t.Errorf("%s: got %+v, want an estimate of %s", sql, r.Findings, want)
		}
	}
}
