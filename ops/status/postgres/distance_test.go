package postgres_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func openReader(t *testing.T, databases ...postgres.Database) *postgres.Reader {
	t.Helper()
	r, err := postgres.NewReader(databases, slog.New(slog.DiscardHandler))
	testkit.FailOnError(t, err)
	t.Cleanup(r.Close)
	return r
}

func TestColdStartIsNotDownWithTheDefaultTimeout(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for _, suspendsWhenIdle := range []bool{false, true} {
		t.Run(fmt.Sprint("known to suspend: ", suspendsWhenIdle), func(t *testing.T) {
			t.Parallel()
			network := clustertest.NewNetwork(t, clustertest.NewDatabase(t), 150*time.Millisecond)
			r := openReader(t, postgres.Database{
				Target: ops.Target{Database: "orders"}, URL: ops.Secret(network.URL), SuspendsWhenIdle: suspendsWhenIdle,
			})

			for _, connection := range []string{"the first", "a kept"} {
				network.Suspend(5 * time.Second)
				if s := r.Status(t.Context(), "orders"); s.Down != nil || s.Incomplete {
					t.Errorf("%s connection: down = %v, incomplete = %t, want a complete status", connection, s.Down, s.Incomplete)
				}
			}
		})
	}
}

func TestDatabaseIsUnknownIfTheCallerStopsWaitingDuringAColdStart(t *testing.T) {
	t.Parallel()
	network := clustertest.NewNetwork(t, clustertest.NewDatabase(t), 0)
	network.Suspend(time.Hour)
	r := postgres.NewTestReader(t, postgres.Database{URL: ops.Secret(network.URL)})

	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if s := r.Status(ctx, "orders"); !errors.Is(s.Down, postgres.ErrNotQueried) || checks.DownSeverity(s.Down) != ops.Unknown {
		t.Errorf("down = %v, want a database that was not read", s.Down)
	}
}

func TestEveryDatabaseOfASilentServerIsDownAlsoIfItHadToWaitForItsTurn(t *testing.T) {
	t.Parallel()
	network := clustertest.NewNetwork(t, clustertest.NewDatabase(t), 0)
	network.Suspend(time.Hour)
	var databases []postgres.Database
	for n := range 40 {
		target := ops.Target{Database: fmt.Sprint("shop", n)}
		databases = append(databases, postgres.Database{Target: target, URL: ops.Secret(network.URL), AnswerTimeout: 300 * time.Millisecond})
	}
	r := openReader(t, databases...)

	for _, s := range ops.MapParallel(databases, func(d postgres.Database) postgres.Status { return r.Status(t.Context(), d.Target.Database) }) {
		if s.Down == nil || checks.DownSeverity(s.Down) != ops.Critical {
			t.Errorf("%s: down = %v, want a server that does not answer", s.Target.Database, s.Down)
		}
	}
}

func TestRoundTripIsThatOfTheNetwork(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	network := clustertest.NewNetwork(t, clustertest.NewDatabase(t), 40*time.Millisecond)
	r := postgres.NewTestReader(t, postgres.Database{URL: ops.Secret(network.URL)})

	ping, err := r.MeasureDistance(t.Context(), "orders")
	testkit.FailOnError(t, err)
	if !ping.IsDistant() {
		t.Errorf("round trip = %s, want a distant database", ping.RoundTrip)
	}

	network.Suspend(time.Second)
	if s := r.RunQueries(t.Context(), "orders"); s.Down != nil || s.Took-s.RoundTrip < time.Second {
		t.Errorf("down = %v, round trip = %s of %s, want it without the cold start", s.Down, s.RoundTrip, s.Took)
	}
}

func TestColdStartIsNoRestartUnlessTheTeamHasSetItsOwnLimit(t *testing.T) {
	t.Parallel()
	url, own := ops.Secret(clustertest.NewDatabase(t)), postgres.DefaultThresholds()
	own.RestartWarning = time.Hour
	for want, d := range map[time.Duration]postgres.Database{
		10 * time.Minute: {URL: url},
		0:                {URL: url, SuspendsWhenIdle: true},
		time.Hour:        {URL: url, SuspendsWhenIdle: true, Thresholds: own},
	} {
		if got := openReader(t, d).Status(t.Context(), "").Thresholds.RestartWarning; got != want {
			t.Errorf("a start is a warning for %s, want %s", got, want)
		}
	}
}
