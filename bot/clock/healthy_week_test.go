package clock

import (
	"context"
	"log/slog"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
	"github.com/dbbot/dbbot/ops/status/postgres/load"
	"github.com/dbbot/dbbot/ops/status/trend"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/healthy"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// simulatedDatabase has the status of a real database, and adds the sessions of each minute to it.
type simulatedDatabase struct {
	status        postgres.Status
	history       trend.History
	random        *rand.Rand
	hasBatch      bool
	extraSessions int
}

func newSimulatedDatabase(t *testing.T, d healthy.Database, seed uint64) *simulatedDatabase {
	t.Helper()
	database := postgres.Database{Target: ops.Target{Database: d.Name}, URL: ops.Secret(d.ReaderURL), AnswerTimeout: time.Minute}
	reader := pgtest.Must(postgres.NewReader([]postgres.Database{database}, slog.New(slog.DiscardHandler)))
	defer reader.Close()

	status := load.NewMeter(reader, nil).ReadStatus(t.Context(), d.Name)
	if status.Down != nil || !status.Load.IsMeasured {
		t.Fatalf("%s: down = %v, load = %+v, want a status with its load", d.Name, status.Down, status.Load)
	}
	return &simulatedDatabase{
		status: status, random: rand.New(rand.NewPCG(seed, 0)), hasBatch: d.Name == "batch",
		history: trend.History{OldestSampleAt: testStart, PointWidth: trend.PointWidth(trend.UsualPeriod)},
	}
}

// readStatus has visitors who come at random, most of them in the afternoon. The batch has four workers for 45 minutes, and
// begins a little later each night.
func (sd *simulatedDatabase) readStatus(now time.Time) postgres.Status {
	status := sd.status
	usualVisitors := 0.35 - 0.3*math.Cos(2*math.Pi*float64(now.Hour()-3)/24)
	sessions := sd.extraSessions
	for arrival := sd.random.ExpFloat64(); arrival < usualVisitors; arrival += sd.random.ExpFloat64() {
		sessions++
	}

	batchAge := now.Sub(now.Truncate(24 * time.Hour).Add(3*time.Hour + time.Duration(now.Weekday())*5*time.Minute))
	if sd.hasBatch && batchAge >= 0 && batchAge < 45*time.Minute {
		sessions += 4
		workers := []postgres.Session{{State: "active", QueryAge: ops.Duration(batchAge), TransactionAge: ops.Duration(batchAge)}}
		status.Activity.Value.LongestQueries, status.Activity.Value.LongestTransactions = workers, workers
	}

	sd.addSample(now, int64(sessions))
	status.Load = postgres.Load{IsMeasured: true, BusySessions: float64(sessions)}
	if checks.MayBeLoadProblem(status.Load, status.Thresholds) {
		status.Load.UsualSessions = sd.history.UsualActiveSessions()
	}
	return status
}

// addSample keeps the highest value of each point, like the state database.
func (sd *simulatedDatabase) addSample(now time.Time, sessions int64) {
	h := &sd.history
	h.ReadAt = now
	if at := now.Truncate(h.PointWidth); len(h.Points) == 0 || h.Points[len(h.Points)-1].At.Before(at) {
		h.Points = append(h.Points, trend.Point{At: at, Gauges: trend.Gauges{Active: new(int64)}})
	}

	peak := h.Points[len(h.Points)-1].Active
	*peak = max(*peak, sessions)
}

func TestFiveHealthyDatabasesRaiseNoAlarmInSimulatedWeek(t *testing.T) {
	testkit.SkipIfShort(t)
	n := newSchedulerFixture(t)
	n.Databases = nil
	var simulated []*simulatedDatabase
	for i, d := range healthy.StartAll(t) {
		database := newSimulatedDatabase(t, d, uint64(i))
		watched := n.newWatchedDatabase(database.status.Target)
		watched.ReadStatus = func(context.Context) postgres.Status { return database.readStatus(n.now) }
		n.Databases, simulated = append(n.Databases, watched), append(simulated, database)
	}

	checkFor := func(duration time.Duration) {
		for end := n.now.Add(duration); n.now.Before(end); n.now = n.now.Add(minute) {
			current := &tick{Scheduler: n.Scheduler, state: n.fakeStateDB}
			if err := runTasksNamed(t.Context(), current, "statuses", "samples", "alarms"); err != nil {
				t.Fatal(err)
			}
		}
	}

	checkFor(7 * 24 * time.Hour)
	if messages := n.takeMessages(); messages != "" {
		t.Errorf("messages of the week = %s, want none", messages)
	}

	// The same four sessions are an alarm in a database that has no batch.
	simulated[slices.IndexFunc(simulated, func(d *simulatedDatabase) bool { return !d.hasBatch })].extraSessions = 4
	checkFor(2 * minute)
	if len(n.alarms.Open) != 1 {
		t.Errorf("incidents after unusual load = %+v, want one", n.alarms.Open)
	}
}
