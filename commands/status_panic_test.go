package commands

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/overview"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/postgres"
)

// A folder on a disk that hangs delays no answer. It blocks one thread, however many people ask.
func TestHangingMigrationsFolderTimesOutAndBlocksOneThread(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hung, reading := make(chan struct{}), atomic.Int64{}
		read := func() (migrate.MigrationSet, error) {
			reading.Add(1)
			<-hung
			return migrate.MigrationSet{Migrations: make([]migrate.Migration, 1)}, nil
		}
		ctx, cancel := context.WithTimeout(t.Context(), command.StatusTimeout)
		defer cancel()
		asked := make([]func(), 50)
		for i := range asked {
			asked[i] = func() {
				m := migrations.CompareMigrationsWithFolder(healthyStatus(orders), migrations.ReadFolder(ctx, migrate.Folder{Dir: "/hung"}, read))
				if f := m.Finding(); f.Severity != ops.Unknown || f.Summary != "The migrations folder could not be read in time" {
					t.Errorf("finding = %+v, want unknown after a timeout", f)
				}
			}
		}
		ops.RunParallel(asked...)
		if n := reading.Load(); n != 1 {
			t.Errorf("%d threads read the folder, want 1", n)
		}
		other := migrations.ReadFolder(t.Context(), migrate.Folder{Dir: "/well"}, func() (migrate.MigrationSet, error) { return migrate.MigrationSet{}, nil })
		if other.Err != nil {
			t.Errorf("another folder: error = %v, want none", other.Err)
		}
		close(hung)
		synctest.Wait()
		if f := migrations.ReadFolder(t.Context(), migrate.Folder{Dir: "/hung"}, read); len(f.Set.Migrations) != 1 || f.Err != nil {
			t.Errorf("after the disk is back: got %+v, want 1 migration", f)
		}
	})
}

// panickingReader panics on every read.
type panickingReader struct{}

func (panickingReader) Status(context.Context, string) postgres.Status { panic("a plate fell") }

// A panic below a status reaches the bot, which handles it. A panic in another goroutine would end the process.
func TestPanicWhileReadingStatusReachesCaller(t *testing.T) {
	fell := func() (migrate.MigrationSet, error) { panic("a plate fell") }
	for name, call := range map[string]func(){
		"in one database": func() {
			Tools{Reader: fakeReader(panickingReader{})}.SplitBySubject().Overview.DatabaseStatusView(t.Context(), ana, orders)
		},
		"in one of several databases": func() {
			Tools{Reader: fakeReader(panickingReader{})}.SplitBySubject().Overview.StatusOverview(t.Context(), ana, []ops.Target{orders, archive})
		},
		"in dbbot's own state": func() {
			Tools{Reader: fakeReader(fakeStatus{}), RedisPinger: fakeRedis{}, Self: panickingProcess{}}.SplitBySubject().Overview.DatabaseStatusView(t.Context(), ana, orders)
		},
		"in a migrations folder": func() { migrations.ReadFolder(t.Context(), migrate.Folder{Dir: "/falls"}, fell) },
	} {
		if text, _ := ops.CapturePanic(call).(string); !strings.HasPrefix(text, "a plate fell\n") || !strings.Contains(text, "status_panic_test.go") {
			t.Errorf("%s: panic = %s, want the original value and stack", name, text)
		}
	}
}

type panickingProcess struct{}

func (panickingProcess) ReadProcessState() overview.ProcessState { panic("a plate fell") }

// Concurrent questions share the lists of one reading, so an answer must not write into them, not even behind their end.
func TestLongestRunningFactsDoesNotModifySharedSlices(t *testing.T) {
	behind := postgres.Session{PID: 99}
	room := []postgres.Session{{PID: 1, State: "active", QueryAge: 9 * minutes}, behind}
	a := postgres.Activity{LongestQueries: room[:1], LongestTransactions: []postgres.Session{{PID: 2, TransactionAge: 9 * minutes}}}
	databases.DescribedPIDs{}.LongestRunningFacts(a)
	if room[1] != behind {
		t.Errorf("element after the slice = %+v, want %+v", room[1], behind)
	}
}
