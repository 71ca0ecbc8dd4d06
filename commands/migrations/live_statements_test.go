package migrations_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/compare"
	"github.com/dbbot/dbbot/ops/status/trend"
)

type fakeReadings struct {
	readings []trend.StatementReading
	err      error
}

func (f fakeReadings) ListAllStatementReadings(context.Context, string) ([]trend.StatementReading, error) {
	return f.readings, f.err
}

func TestCardSaysWhenFailingStatementWasLastCalled(t *testing.T) {
	failing := frequentStatement
	failing.ID = 7
	failing.CallsOfAllRoles = failing.Calls
	working := compare.RecordedStatement{ID: 8, Usage: failing.Usage}

	const statement = "SELECT phone FROM customers WHERE id = $1 "
	for name, tt := range map[string]struct {
		age        time.Duration
		laterCalls int64
		err        error
		want       ops.Severity
		wantText   string // TIME is that of the reading
	}{
		"stopped":    {48 * time.Hour, 0, nil, ops.OK, "(web, no call since TIME) would fail: column"},
		"paused":     {3 * time.Hour, 0, nil, ops.Warning, "(web, no call since TIME)."},
		"sent":       {time.Hour, 9, nil, ops.Warning, "(web, 40 calls a minute, last call TIME or later)."},
		"just read":  {time.Second, 0, nil, ops.Warning, "(web, 40 calls a minute)."},
		"unreadable": {48 * time.Hour, 0, errors.New("down"), ops.Warning, "(web, 40 calls a minute)."},
	} {
		t.Run(name, func(t *testing.T) {
			s := newComparedFixture(t, "SELECT 1;", compare.Report{Statements: compare.StatementReport{
				Total:    2,
				Checked:  2,
				Failing:  []compare.LiveStatement{failing},
				Recorded: []compare.RecordedStatement{working},
			}})
			reading := trend.StatementReading{
				At:    time.Now().Add(-tt.age),
				Calls: map[int64]int64{failing.ID: failing.Calls - tt.laterCalls, working.ID: 5},
			}
			s.Tools.Readings = fakeReadings{[]trend.StatementReading{reading}, tt.err}

			view := s.Plan(t, "migrate up orders").View
			if view.Severity != tt.want {
				t.Errorf("severity = %s, want %s", view.Severity, tt.want)
			}

			moment := answer.Text{answer.MomentSpan(reading.At)}.String()
			want := strings.ReplaceAll(tt.wantText, "TIME", moment)
			if card := view.Short.FormatText(); !strings.Contains(card, want) {
				t.Errorf("card =\n%s\nwant %q", card, want)
			}
			if plan := view.FormatText(); !strings.Contains(plan, statement+strings.TrimSuffix(want, ".")) {
				t.Errorf("plan =\n%s\nwant the statement with %q", plan, want)
			}
		})
	}
}

func TestCardWithLiveFailureDoesNotCallItOld(t *testing.T) {
	live := frequentStatement
	live.ID = 7
	live.CallsOfAllRoles = live.Calls
	stopped := live
	stopped.ID = 8

	failing := []compare.LiveStatement{live, stopped}
	s := newComparedFixture(t, "SELECT 1;", compare.Report{
		Statements: compare.StatementReport{Total: 2, Checked: 2, Failing: failing},
	})
	calls := map[int64]int64{live.ID: 5, stopped.ID: stopped.Calls}
	s.Tools.Readings = fakeReadings{readings: []trend.StatementReading{
		{At: time.Now().Add(-48 * time.Hour), Calls: calls},
		{At: time.Now(), Calls: calls},
	}}

	view := s.Plan(t, "migrate up orders").View
	if view.Severity != ops.Warning {
		t.Errorf("severity = %s, want a warning", view.Severity)
	}
	for _, unwanted := range []string{"would fail", "earlier releases"} {
		if card := view.Short.FormatText(); strings.Contains(card, unwanted) {
			t.Errorf("card =\n%s\nwant it without %q", card, unwanted)
		}
	}
	if details := view.FormatText(); !strings.Contains(details, "no call since") {
		t.Errorf("details =\n%s\nwant the stopped statement", details)
	}
}
