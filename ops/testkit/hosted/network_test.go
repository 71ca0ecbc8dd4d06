package hosted

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestNetworkCountsOneRoundTripForEachStatementOrBatch(t *testing.T) {
	network := clustertest.NewNetwork(t, clustertest.NewDatabase(t), 5*time.Millisecond)
	conn, err := pgx.Connect(t.Context(), network.URL)
	testkit.FailOnError(t, err)
	defer conn.Close(t.Context())
	afterLogin := network.RoundTrips()

	for _, sql := range []string{"SELECT 1", "SELECT 2; SELECT 3; SELECT repeat('x', 1000000)"} {
		_, err = conn.PgConn().Exec(t.Context(), sql).ReadAll()
		testkit.FailOnError(t, err)
	}

	if got := network.RoundTrips() - afterLogin; got != 2 || network.Connections() != 1 {
		t.Errorf("%d round trips on %d connections, want 2 on 1", got, network.Connections())
	}
}

func TestSuspensionEndsSessionsAndTheNextLoginWakesTheServer(t *testing.T) {
	network := clustertest.NewNetwork(t, clustertest.NewDatabase(t), 0)
	conn, err := pgx.Connect(t.Context(), network.URL)
	testkit.FailOnError(t, err)
	defer conn.Close(t.Context())

	network.Suspend(50 * time.Millisecond)

	clustertest.WaitUntil(t, "the session has ended", func() bool { return conn.Ping(t.Context()) != nil })
	if got := clustertest.QueryText(t, network.URL, "SELECT 'awake'"); got != "awake" {
		t.Errorf("answer = %q, want awake", got)
	}
}
