package alarm

import (
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/status/problem"
)

func TestHistoryCountsOverlappingAlarmsOnceAndForgetsOldOnes(t *testing.T) {
	start := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	ended := func(database string, from, until time.Duration) Alarm {
		return Alarm{
			Problem: problem.Problem{Database: database}, FirstSeenAt: start.Add(from),
			GoodSince: new(start.Add(until)),
		}
	}
	now := start.Add(time.Hour)
	state := State{History: History{}.add([]Alarm{
		ended("orders", -time.Hour, -time.Minute), ended("orders", -time.Minute, 4*time.Minute),
		ended("orders", 2*time.Minute, 6*time.Minute), ended("billing", 0, time.Hour),
	}, now)}

	if count, duration := state.SumUpAlarms("orders", start, now); count != 2 || duration != 6*time.Minute {
		t.Errorf("got %d alarms for %s, want 2 for 6m", count, duration)
	}
	if later := state.History.add(nil, now.AddDate(0, 0, 9)); len(later.Ended) != 0 || !later.Since.Equal(now) {
		t.Errorf("nine days later: got %+v, want no alarms and the same beginning", later)
	}
}
