package postgres

import (
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// A panic during a read would end the process. Instead, the status of that database shows an error, with the reference under
// which the log has the stack. The next read works again.
func TestPanicDuringStatusReadIsLoggedAndRecovered(t *testing.T) {
	databaseURL := pgtest.CreateShop(t, pgtest.TakeServer(t))
	r := newTestReader(t, withHistory(planner.GolangMigrate, Database{URL: ops.Secret(databaseURL)}))
	var log strings.Builder
	d := r.databases["orders"]
	d.conns.Log = slog.New(slog.NewTextHandler(&log, nil))
	readStatus(t, r)

	whole := slices.Clone(d.statusQueries)
	panicOnAnswer(d, "locks")
	s := r.Status(t.Context(), "orders")
	if s.Down == nil || !strings.HasPrefix(s.Down.Message, "Something went wrong here") {
		t.Fatalf("down = %+v, want an internal error", s.Down)
	}
	_, reference, found := strings.Cut(log.String(), "reference=")
	reference, _, _ = strings.Cut(reference, " ")
	if !found || !strings.Contains(s.Down.Hint, reference) || !strings.Contains(log.String(), "a plate fell") || !strings.Contains(log.String(), "panic_test.go") {
		t.Errorf("hint = %s, log = %s, want the same reference in both, and the stack in the log",
			s.Down.Hint, log.String())
	}
	d.statusQueries = whole
	if s := readStatus(t, r); statusFaults(s) != nil {
		t.Errorf("faults of the next read = %v, want none", statusFaults(s))
	}
}

// Only the migration history is read over MigrateURL, so a panic there affects nothing else.
func TestPanicOverMigrateURLAffectsOnlyMigrationHistory(t *testing.T) {
	databaseURL := pgtest.CreateShop(t, pgtest.TakeServer(t))
	plain := pgtest.CreateRole(t, databaseURL, "plain")
	pgtest.ExecSQL(t, clustertest.Connect(t, databaseURL), "GRANT pg_monitor TO plain")
	r := newTestReader(t, withHistory(planner.GolangMigrate, Database{URL: ops.Secret(plain), MigrateURL: ops.Secret(databaseURL)}))
	panicOnAnswer(r.databases["orders"], historySection)
	for range 2 { // the first read is denied the history, and the second one reads it at the same time as the rest
		s := readStatus(t, r)
		if got := failedSections(s); !slices.Equal(got, []string{"migrations"}) ||
			!strings.HasPrefix(s.MigrationHistory.Fault.Message, "Something went wrong here") {
			t.Errorf("faults = %v, want an internal error for the migrations only", statusFaults(s))
		}
	}
}

// panicOnAnswer makes the answer of a section invalid, so that storing it panics.
func panicOnAnswer(d *database, file string) {
	i := slices.IndexFunc(d.statusQueries, func(s Query) bool { return s.fileName == file })
	store := d.statusQueries[i].storeAnswer
	d.statusQueries = slices.Clone(d.statusQueries)
	d.statusQueries[i].storeAnswer = func(s *Status, answer []byte, fault *ops.Error) {
		if answer != nil {
			panic("a plate fell")
		}
		store(s, answer, fault)
	}
}
