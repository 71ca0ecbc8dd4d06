package rehearse

import (
	"fmt"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
)

func TestRehearsalCountsTableAsBlockedUntilTransactionEnds(t *testing.T) {
	t.Parallel()
	statement := func(seconds int, held string, locks ...locking.Lock) Statement {
		trace := lint.StatementTrace{Locks: locks, HeldModes: map[string]string{"orders": held}}
		return Statement{Took: time.Duration(seconds) * time.Second, Trace: trace}
	}
	trace := Observation{Steps: []Step{
		{Statements: []Statement{
			statement(1, "", locking.Lock{Relation: "orders", Mode: locking.ShareRowExclusive}),
			statement(2, locking.ShareRowExclusive,
				locking.Lock{Relation: "customers", Mode: locking.AccessExclusive},
				locking.Lock{Relation: "log", Mode: "RowExclusive"}),
			statement(5, ""),
		}},
		{Statements: []Statement{statement(2, "", locking.Lock{Relation: "orders", Mode: locking.Exclusive})}},
	}}
	const want = "[{orders writes 3s} {customers reads and writes 2s}]"
	if got := fmt.Sprint(trace.TableWaits()); got != want {
		t.Errorf("waits = %s, want %s", got, want)
	}
	if got := trace.StatementTime(); got != 10*time.Second {
		t.Errorf("statement time = %v, want 10s", got)
	}
}

func TestWaitNamesReadsIfAnyLockBlocksThemForLong(t *testing.T) {
	t.Parallel()
	type timedLock struct {
		mode    string
		seconds time.Duration
	}
	const strong = locking.AccessExclusive
	const weak = locking.ShareRowExclusive
	for _, c := range []struct {
		name  string
		files [][]timedLock
		want  string
	}{
		{"a foreign key follows", [][]timedLock{{{strong, 0}, {weak, 1}, {"", 79}}}, "reads and writes 1m20s"},
		{"an index follows", [][]timedLock{{{strong, 0}, {locking.Share, 9}}}, "reads and writes 9s"},
		{"a foreign key precedes", [][]timedLock{{{weak, 1}, {strong, 0}, {"", 8}}}, "reads and writes 9s"},
		{"a shorter file blocks reads", [][]timedLock{{{weak, 9}}, {{strong, 8}}}, "reads and writes 9s"},
		{"reads are blocked for a moment", [][]timedLock{{{locking.Share, 9}, {strong, 0}}}, "writes 9s"},
	} {
		var trace Observation
		for _, file := range c.files {
			var step Step
			held := ""
			for _, l := range file {
				s := Statement{Took: l.seconds * time.Second}
				s.Trace.HeldModes = map[string]string{"orders": held}
				s.Trace.Locks = []locking.Lock{{Relation: "orders", Mode: l.mode}}
				step.Statements = append(step.Statements, s)
				held = locking.StrongerMode(held, l.mode)
			}
			trace.Steps = append(trace.Steps, step)
		}
		if got := fmt.Sprint(trace.TableWaits()); got != "[{orders "+c.want+"}]" {
			t.Errorf("%s: waits = %s, want %s", c.name, got, c.want)
		}
	}
}
