package rehearse

import (
	"fmt"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/review/lint"
	"github.com/dbbot/dbbot/ops/review/lint/locking"
)

func TestRehearsalCountsTableAsBlockedUntilTransactionEnds(t *testing.T) {
	t.Parallel()
	statement := func(seconds int, held string, locks ...locking.Lock) Statement {
		return Statement{Took: time.Duration(seconds) * time.Second, Trace: lint.StatementTrace{Locks: locks, HeldModes: map[string]string{"orders": held}}}
	}
	trace := Trace{Steps: []Step{
		{Statements: []Statement{
			statement(1, "", locking.Lock{Relation: "orders", Mode: locking.ShareRowExclusive}),
			statement(2, locking.ShareRowExclusive, locking.Lock{Relation: "customers", Mode: locking.AccessExclusive}, locking.Lock{Relation: "log", Mode: "RowExclusive"}),
			statement(5, ""),
		}},
		{Statements: []Statement{statement(2, "", locking.Lock{Relation: "orders", Mode: locking.AccessExclusive})}},
	}}
	if got, want := fmt.Sprint(trace.TableWaits()), "[{orders writes 3s} {customers reads and writes 2s}]"; got != want {
		t.Errorf("waits = %s, want %s", got, want)
	}
	if got := trace.StatementTime(); got != 10*time.Second {
		t.Errorf("statement time = %v, want 10s", got)
	}
}
