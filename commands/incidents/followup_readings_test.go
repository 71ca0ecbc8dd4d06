package incidents_test

import (
	"context"
	"strings"
	"testing"
	"time"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/trend"
)

// rollbackTrends is read ten minutes after noon.
type rollbackTrends struct {
	FakeTrends
	transactions int64         // of each reading
	rollbacks    map[int]int64 // by the minutes since noon
}

func (r *rollbackTrends) ReadHistory(_ context.Context, _ string, period time.Duration) (trend.History, error) {
	history := trend.History{PointWidth: time.Minute}
	for minute := 10 - int(period.Minutes()); minute < 10; minute++ {
		if rollbacks, isRead := r.rollbacks[minute]; isRead {
			history.Points = append(history.Points, trend.Point{
				At: Noon.Add(time.Duration(minute) * time.Minute), Looks: 1, Up: 1,
				Counters: newCounters(r.transactions, rollbacks, 0),
			})
		}
	}
	return history, nil
}

func TestFollowUpWarnsRequesterOfMoreRollbacks(t *testing.T) {
	t.Parallel()
	request := approval.Request{
		Command: "migrate up", State: approval.Succeeded, Target: Orders, Requester: Ana.Person.ID,
		StartedAt: Noon.Add(-15 * time.Minute), EndedAt: Noon,
	}

	for _, tt := range []struct {
		name         string
		transactions int64
		rollbacks    map[int]int64
		want         string // part of the warning; empty for none
	}{
		{"every page fails", 1000, map[int]int64{-16: 20, 1: 480}, "rolled back, usually 2%"},
		{"one page fails", 1000, map[int]int64{-16: 1, 1: 60}, "up to 6%"},
		{"small application", 20, map[int]int64{-16: 0, 1: 8, 2: 8, 3: 8}, "up to 40%"},
		{"repaired since", 1000, map[int]int64{-16: 0, 1: 120, 2: 0, 3: 0, 4: 0}, "up to 12%"},
		{"no earlier reading", 1000, map[int]int64{1: 480}, "up to 48%"},
		{"reads end with a rollback, and writes fail", 1000, map[int]int64{-16: 500, 1: 990}, "usually 50%"},
		{"reads end with a rollback", 1000, map[int]int64{-16: 500, 1: 600}, ""},
		{"reads did so before the database slept", 1000, map[int]int64{-300: 500, 1: 600}, ""},
		{"few rollbacks", 20, map[int]int64{-16: 0, 1: 8}, ""},
		{"dbbot's attempts during the run", 100, map[int]int64{-16: 0, -5: 60, 0: 60, 1: 0}, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s, _ := newAppFixture(t)
			s.Tools.Apps = nil
			s.Tools.Trends = &rollbackTrends{transactions: tt.transactions, rollbacks: tt.rollbacks}
			alarms := alarm.State{ReadAt: Noon.Add(10 * time.Minute)}

			got, _ := s.Tools.FindProblemsSinceChange(t.Context(), request, noChange, alarms)

			card := got.CardSection
			if tt.want == "" {
				if card.Severity > ops.OK || got.ThreadView != nil {
					t.Errorf("follow-up = %+v, want no warning", got)
				}
				return
			}
			if card.Severity != ops.Warning || !strings.Contains(card.Summary.String(), tt.want) {
				t.Fatalf("card = %+v, want a warning with %q", card, tt.want)
			}
			if reply := got.ThreadView.FormatText(); !strings.Contains(reply, request.Requester.User) {
				t.Errorf("reply = %q, want a mention of the requester", reply)
			}
		})
	}
}

type fixedTrends struct {
	FakeTrends
	history trend.History
}

func (f *fixedTrends) ReadHistory(context.Context, string, time.Duration) (trend.History, error) {
	return f.history, nil
}

func TestFollowUpWithoutEarlierSamplesComparesWithServerTotals(t *testing.T) {
	t.Parallel()
	request := approval.Request{
		Command: "migrate up", State: approval.Succeeded, Target: Orders, Requester: Ana.Person.ID,
		StartedAt: Noon, EndedAt: Noon,
	}

	for _, tt := range []struct {
		name          string
		firstReading  time.Duration // since the run
		before, after int64         // rollbacks among 1,000 transactions, around the first reading
		want          ops.Severity
	}{
		{"a queue always rolls back", -time.Minute, 250, 240, ops.OK},
		{"every read ends with a rollback", -time.Minute, 900, 920, ops.OK},
		{"failures begin", -time.Minute, 0, 320, ops.Warning},
		{"failures begin beside a queue", -time.Minute, 250, 800, ops.Warning},
		{"the totals include the failures", time.Minute, 480, 480, ops.Warning},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s, _ := newAppFixture(t)
			s.Tools.Apps = nil
			s.Tools.Trends = &fixedTrends{history: trend.History{
				PointWidth: time.Minute,
				Totals:     newCounters(2000, tt.before+tt.after, 0),
				Points: []trend.Point{
					{At: Noon.Add(tt.firstReading), Looks: 1, Up: 1},
					{At: Noon.Add(2 * time.Minute), Looks: 1, Up: 1, Counters: newCounters(1000, tt.after, 0)},
				},
			}}
			alarms := alarm.State{ReadAt: Noon.Add(10 * time.Minute)}

			got, _ := s.Tools.FindProblemsSinceChange(t.Context(), request, noChange, alarms)

			if got.CardSection.Severity != tt.want {
				t.Errorf("card = %+v, want %v", got.CardSection, tt.want)
			}
		})
	}
}
