package postgres

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/history"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

func TestMain(m *testing.M) { pgtest.Main(m) }

// shortAnswerTimeout is for tests that wait until a read gives up.
const shortAnswerTimeout = 4 * time.Second

// newTestReader returns a Reader with one database, which is named "orders".
func newTestReader(tb testing.TB, d Database) *Reader {
	tb.Helper()
	d.Target = ops.Target{Database: "orders", Environment: "production"}
	d.AnswerTimeout = cmp.Or(d.AnswerTimeout, pgtest.AnswerTimeout)
	r, err := NewReader([]Database{d}, slog.New(slog.DiscardHandler))
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(r.Close)
	return r
}

// withHistory adds the query for the usual table of a migration tool.
func withHistory(tool planner.Tool, d Database) Database {
	d.History = history.NewBriefSource(tool, planner.HistoryTable{}, "orders", cmp.Or(d.MigrateURL, d.URL))
	return d
}

// historyOf omits the ids of transactions, which differ in each run.
func historyOf(s Status) planner.History {
	read, _ := s.MigrationHistory.Value.(planner.History)
	for i := range read.Rows {
		read.Rows[i].WrittenIn = ""
	}
	return read
}

func readStatus(tb testing.TB, r *Reader) Status {
	tb.Helper()
	s := r.Status(context.Background(), "orders")
	if s.Down != nil {
		tb.Fatalf("database is down: %s (%v), want a status", s.Down.Message, s.Down.Cause)
	}
	return s
}

// waitForStatus reads the status until a condition holds.
func waitForStatus(tb testing.TB, r *Reader, seen func(Status) bool) Status {
	tb.Helper()
	return pgtest.PollUntil(tb, func() Status { return readStatus(tb, r) }, seen)
}

// statusFaults lists the sections that could not be read.
func statusFaults(s Status) (all []string) {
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
