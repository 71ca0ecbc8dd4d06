package checks

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/history"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

func TestMain(m *testing.M) { pgtest.Main(m) }

// ageDatabaseSQL makes the system catalogue say that nothing in this database was frozen for 1.7 billion transactions.
const ageDatabaseSQL = "UPDATE pg_database SET datfrozenxid = (txid_current() + 2594967296)::text::xid WHERE datname = current_database()"

// newTestReader returns a Reader with one database, which is named "orders".
func newTestReader(tb testing.TB, d postgres.Database) *postgres.Reader {
	tb.Helper()
	d.Target = ops.Target{Database: "orders", Environment: "production"}
	d.AnswerTimeout = cmp.Or(d.AnswerTimeout, pgtest.AnswerTimeout)
	r, err := postgres.NewReader([]postgres.Database{d}, slog.New(slog.DiscardHandler))
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(r.Close)
	return r
}

// withHistory adds the query for the usual table of a migration tool.
func withHistory(tool planner.Tool, d postgres.Database) postgres.Database {
	d.History = history.NewBriefSource(tool, planner.HistoryTable{}, "orders", cmp.Or(d.MigrateURL, d.URL))
	return d
}

func historyOf(s postgres.Status) planner.History {
	read, _ := s.MigrationHistory.Value.(planner.History)
	return read
}

func readStatus(tb testing.TB, r *postgres.Reader) postgres.Status {
	tb.Helper()
	s := r.Status(context.Background(), "orders")
	if s.Down != nil {
		tb.Fatalf("database is down: %s (%v), want a status", s.Down.Message, s.Down.Cause)
	}
	return s
}

// waitForStatus reads the status until a condition holds.
func waitForStatus(tb testing.TB, r *postgres.Reader, seen func(postgres.Status) bool) postgres.Status {
	tb.Helper()
	return pgtest.PollUntil(tb, func() postgres.Status { return readStatus(tb, r) }, seen)
}

// statusFaults lists the sections that could not be read.
func statusFaults(s postgres.Status) (all []string) {
	for name, fault := range map[string]*ops.Error{
		"server": s.Server.Fault, "connections": s.Connections.Fault, "activity": s.Activity.Fault, "locks": s.Locks.Fault,
		"replication": s.Replication.Fault, "counters": s.Counters.Fault, "freeze": s.Wraparound.Fault, "checkpoints": s.Checkpoints.Fault,
		"migrations": s.MigrationHistory.Fault, "statements": s.Statements.Fault, "tables": s.Tables.Fault, "size": s.Size.Fault,
	} {
		if fault != nil {
			all = append(all, name+": "+fault.Message+" / "+fault.Hint+" / "+fmt.Sprint(fault.Cause))
		}
	}
	return all
}
