package postgres_test

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// statisticsReset stands for a minute in which somebody resets pg_stat_statements.
const statisticsReset = -1

// findSuccesses returns what the check after these minutes knows. Pings go on all the time.
func findSuccesses(callsByMinute []int64, change func(*postgres.Statements)) problem.Successes {
	const routeID = 1
	const pingID = 2
	fillChanges := postgres.NewStatusHistory()
	var status postgres.Status
	var total int64
	var resetAt time.Time

	for minute, calls := range slices.Concat([]int64{0}, callsByMinute) {
		now := time.Unix(int64(60*minute), 0)
		total += calls
		if calls == statisticsReset {
			total = 0
			resetAt = now
		}

		status.Statements.Value = postgres.Statements{
			Calls: map[int64]int64{routeID: total, pingID: int64(60 * minute)},
			CallsByCaller: map[postgres.Caller]int64{
				{StatementID: routeID}: total,
				{StatementID: pingID}:  int64(60 * minute),
			},
			Kinds:     map[int64]postgres.StatementKind{pingID: postgres.UncountedStatement},
			IsTracked: true,
			ResetAt:   resetAt,
		}
		change(&status.Statements.Value)
		fillChanges(&status, now)
	}
	return status.Failures.Successes
}

func TestSuccessesAreComparedWithTheUsualRate(t *testing.T) {
	after := func(calls int64, minutes int) []int64 {
		return slices.Concat([]int64{240, 240, 240}, slices.Repeat([]int64{calls}, minutes))
	}

	for _, tt := range []struct {
		name             string
		callsByMinute    []int64
		rate, usualRate  float64
		usualUntilMinute int64 // 0 without a fall
	}{
		{"the first minute", []int64{240}, 240, 0, 0},
		{"less traffic", after(100, 1), 100, 240, 0},
		{"a stop", after(0, 1), 0, 240, 3},
		{"a stop for a night", after(0, 600), 0, 240, 3},
		{"one statement in that night", append(after(0, 600), 1), 1, 240, 3},
		{"a reset during a stop", append(after(0, 1), statisticsReset, 0), 0, 240, 3},
		{"a reset under traffic", after(statisticsReset, 1), 240, 240, 0},
		{"a recovery", append(after(0, 600), 200), 200, 240, 0},
		{"only a trickle goes on", after(30, 30), 30, 240, 3},
		{"that becomes usual", after(30, 61), 30, 30, 0},
		{"the end of a short batch", append(after(9000, 2), 240), 240, 240, 0},
		{"a pause in little traffic", []int64{2, 2, 2, 0, 0}, 0, 2, 0},
		{"a stop of little traffic", []int64{2, 2, 2, 0, 0, 0, 0, 0}, 0, 2, 3},
		{"a rare job", []int64{0, 0, 500, 0, 0}, 0, 0, 0},
	} {
		got := findSuccesses(tt.callsByMinute, func(*postgres.Statements) {})

		var wantUntil time.Time
		if tt.usualUntilMinute > 0 {
			wantUntil = time.Unix(60*tt.usualUntilMinute, 0)
		}
		if got.Rate != tt.rate || got.UsualRate != tt.usualRate || !got.UsualUntil.Equal(wantUntil) {
			t.Errorf("%s: got %+v, want %v a minute, %v until %v", tt.name, got, tt.rate, tt.usualRate, wantUntil)
		}
	}
}

func TestSuccessesAreUnknownWithoutAllStatements(t *testing.T) {
	for name, change := range map[string]func(*postgres.Statements){
		"hidden":      func(s *postgres.Statements) { s.Hidden = 1 },
		"not tracked": func(s *postgres.Statements) { s.IsTracked = false },
	} {
		if got := findSuccesses([]int64{240, 240, 0}, change); !reflect.DeepEqual(got, problem.Successes{}) {
			t.Errorf("%s: got %+v, want the zero value", name, got)
		}
	}
}
