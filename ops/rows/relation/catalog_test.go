package relation

import (
	"context"
	"os"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestMain(m *testing.M) { os.Exit(clustertest.Run(m)) }

// rowCounter remembers the number of rows of the last query.
type rowCounter struct{ rows int64 }

func (*rowCounter) TraceQueryStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceQueryStartData) context.Context {
	return ctx
}

func (r *rowCounter) TraceQueryEnd(_ context.Context, _ *pgx.Conn, end pgx.TraceQueryEndData) {
	r.rows = end.CommandTag.RowsAffected()
}

func TestTableThatIsNamedTwiceIsDescribedOnce(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE TABLE a (id int PRIMARY KEY)", "CREATE TABLE b (id int PRIMARY KEY)")

	config, err := pgx.ParseConfig(url)
	testkit.FailOnError(t, err)
	counter := &rowCounter{}
	config.Tracer = counter
	conn, err := pgx.ConnectConfig(t.Context(), config)
	testkit.FailOnError(t, err)
	defer func() { testkit.FailOnError(t, conn.Close(t.Context())) }()

	var oids []int64
	testkit.FailOnError(t, conn.QueryRow(t.Context(), "SELECT '{b,a,b}'::regclass[]::oid[]::bigint[]").Scan(&oids))
	tables, err := NewCatalog(conn, MaxRows).ReadTables(t.Context(), oids)
	testkit.FailOnError(t, err)
	if counter.rows != 2 || len(tables) != 3 || tables[0] != tables[2] || tables[1].OID != oids[1] {
		t.Errorf("got %v from %d descriptions, want b, a and b from 2", ListTableNames(tables), counter.rows)
	}
}
