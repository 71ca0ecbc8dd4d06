package alarm

import (
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/status/problem"
)

// minuteOfTraffic is what PostgreSQL's counters gain in a minute.
type minuteOfTraffic struct {
	calls, rollbacks, successes int64
	isAttempted                 bool
}

// findRecoveryMinute returns 0 if the problem is still open after the last minute. Each check has a new process.
func findRecoveryMinute(t *testing.T, failure problem.Failure, minutes []minuteOfTraffic) int {
	const commitsOfDbbot = 30
	known := problem.Problem{Topic: "failing_statements", Failure: &failure}
	now := problem.Traffic{Counters: failure.Counters, CallsByID: map[int64]int64{7: 500}}

	for i, minute := range minutes {
		now.At = now.At.Add(time.Minute)
		now.Calls += minute.calls
		now.Commits += minute.calls + commitsOfDbbot
		now.Rollbacks += minute.rollbacks
		now.CallsByID[7] += minute.successes
		if minute.isAttempted {
			now.Attempts = []problem.Attempt{{TextHash: 99, At: now.At}}
		}

		updated, hasRecovered := problem.Problem{Traffic: &now}.JudgeRecovery(known)
		if hasRecovered {
			return i + 1
		}

		known = problem.Problem{}
		stored, err := json.Marshal(updated)
		if err != nil || json.Unmarshal(stored, &known) != nil {
			t.Fatalf("stored problem = %s, %v", stored, err)
		}
	}
	return 0
}

func TestFailureEndsOnlyOnEvidenceOfRecovery(t *testing.T) {
	start := time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)
	named := problem.Failure{
		Counters:       problem.Counters{At: start, Commits: 9000, Rollbacks: 200, Calls: 9000},
		Statements:     []problem.FailingStatement{{ID: 7, TextHash: 99, Calls: 500}},
		UsualRollbacks: 0.01, ExcessRollbacks: 0.1, ConfirmedAt: start,
	}
	unnamed, attempted, partial := named, named, named
	unnamed.Statements = nil
	attempted.ExcessRollbacks = 0
	partial.Statements = []problem.FailingStatement{{ID: 7, Calls: 500, UsualRate: 30}}

	type minute = minuteOfTraffic
	failing, usual := minute{calls: 270, rollbacks: 33}, minute{calls: 297, rollbacks: 3}
	repeat := func(count int, m minute) []minute { return slices.Repeat([]minute{m}, count) }

	for name, tt := range map[string]struct {
		failure problem.Failure
		minutes []minute
		want    int
	}{
		"it goes on":                 {named, repeat(2000, failing), 0},
		"nobody uses it":             {named, repeat(600, minute{}), 0},
		"it goes on at night":        {named, repeat(600, minute{calls: 9, rollbacks: 1}), 0},
		"the counters are reset":     {named, []minute{{calls: -8900, rollbacks: -200, successes: -500}, failing}, 0},
		"it hardly succeeds":         {partial, repeat(60, minute{calls: 270, rollbacks: 33, successes: 1}), 0},
		"sessions keep trying it":    {attempted, repeat(60, minute{calls: 300, isAttempted: true}), 0},
		"it succeeds":                {named, []minute{failing, {calls: 1, successes: 1}}, 2},
		"a late fix replaces it":     {named, append(repeat(100, failing), usual), 101},
		"sessions no longer try it":  {attempted, repeat(9, usual), 4},
		"rollbacks are usual again":  {unnamed, []minute{failing, usual}, 2},
		"rollbacks become the usual": {unnamed, repeat(2000, failing), 24*60 + 1},
	} {
		if got := findRecoveryMinute(t, tt.failure, tt.minutes); got != tt.want {
			t.Errorf("%s: the problem ends in minute %d, want %d", name, got, tt.want)
		}
	}
}

func TestAlarmOfAnOlderVersionEndsWithoutCounters(t *testing.T) {
	var known problem.Problem
	err := json.Unmarshal([]byte(`{"What": "failing", "Wrong": "it fails", "Topic": "failing_statements"}`), &known)

	_, hasRecovered := problem.Problem{Traffic: &problem.Traffic{}}.JudgeRecovery(known)

	if err != nil || !hasRecovered {
		t.Errorf("recovered = %v, %v; want true", hasRecovered, err)
	}
}
