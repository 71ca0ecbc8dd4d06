package postgres

import (
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres/ask"
)

func TestEarlierCounterValueIsReturnedOnlyIfOldEnoughForRate(t *testing.T) {
	startedAt := time.Date(2026, 11, 22, 3, 0, 0, 0, time.UTC)
	var r earlierValues[int]
	for _, step := range []struct {
		at     time.Duration
		value  int
		before int
		age    ops.Duration
		ok     bool
	}{
		{0, 1, 0, 0, false},
		{time.Second, 2, 0, 0, false}, // too early for a rate
		{2 * time.Second, 3, 1, ops.Duration(2 * time.Second), true},
		{3 * time.Second, 4, 1, ops.Duration(3 * time.Second), true}, // too early to replace the value
		{60 * time.Second, 5, 3, ops.Duration(58 * time.Second), true},
		{62 * time.Second, 6, 5, ops.Duration(2 * time.Second), true},
	} {
		before, age, ok := r.rememberAndGetEarlier(step.value, startedAt.Add(step.at), 2*time.Second)
		if before != step.before || age != step.age || ok != step.ok {
			t.Errorf("after %v: got %d, %s, %v, want %d, %s, %v",
				step.at, before, age, ok, step.before, step.age, step.ok)
		}
	}
}

func TestStatusHistoryComputesChangesAcrossResets(t *testing.T) {
	startedAt := time.Date(2026, 11, 22, 3, 0, 0, 0, time.UTC)
	var m statusHistory
	at := func(after time.Duration, commits int64, bytes ops.Bytes) Status {
		var s Status
		s.Counters.Value.Commits, s.Size.Value.Bytes = commits, bytes
		m.fillChanges(&s, startedAt.Add(after))
		return s
	}
	if s := at(0, 100, 1000); s.Counters.Value.Recent != nil || s.Size.Value.Growth != nil {
		t.Errorf("first read = %+v, want no changes", s)
	}
	s := at(time.Hour, 150, 900)
	if s.Counters.Value.Recent.Commits != 50 || s.Counters.Value.RecentPeriod != ops.Duration(time.Hour) || s.Size.Value.Growth.Bytes != -100 {
		t.Errorf("second read = %+v %+v, want 50 commits in an hour and 100 bytes less",
			s.Counters.Value, s.Size.Value.Growth)
	}
	if s := at(2*time.Hour, 3, 900); s.Counters.Value.Recent != nil {
		t.Errorf("recent counters after a reset = %+v, want nil", s.Counters.Value.Recent)
	}
	if s := at(3*time.Hour, 10, 900); s.Counters.Value.Recent == nil || s.Counters.Value.Recent.Commits != 7 {
		t.Errorf("counters one read after a reset = %+v, want 7 recent commits", s.Counters.Value)
	}
	var blind Status
	blind.Counters.Fault, blind.Size.Fault = ask.NotReadError(), ask.NotReadError()
	m.fillChanges(&blind, startedAt.Add(4*time.Hour))
	if s := at(5*time.Hour, 11, 900); s.Counters.Value.Recent.Commits != 1 {
		t.Errorf("recent counters after a failed read = %+v, want 1 commit", s.Counters.Value.Recent)
	}
}
