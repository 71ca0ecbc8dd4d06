package connect

import (
	"testing"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestPipelineGoesOnAfterErrorAndFailsWithItsConnection(t *testing.T) {
	t.Parallel()
	conn := clustertest.Connect(t, clustertest.NewDatabase(t)).PgConn()
	prepare := func(p *pgconn.Pipeline) { p.SendPrepare("", "SELECT $1::int", nil) }

	got, err := SendEach(t.Context(), conn, []func(*pgconn.Pipeline){Queries("SELECT 1 / 0", "SELECT 1"), Queries("SELECT 1", "VALUES (2), (3)"), prepare})
	if err != nil || SQLState(got[0].Err) != pgerrcode.DivisionByZero || got[0].Value != nil || string(got[1].Value) != "3" || len(got[2].Description.ParamOIDs) != 1 {
		t.Errorf("got %+v, %v, want an error, the value 3 and a description", got, err)
	}

	parts := []func(*pgconn.Pipeline){Queries("SELECT pg_terminate_backend(pg_backend_pid()), pg_sleep(60)"), Queries("SELECT 1")}
	if got, err := SendEach(t.Context(), conn, parts); err == nil {
		t.Errorf("got %+v, want an error for the lost connection", got)
	}
}
