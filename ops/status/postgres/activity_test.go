package postgres

import (
	"context"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

func TestProgressShowsVacuumIndexBuildAndCopy(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		r := newTestReader(t, Database{URL: ops.Secret(url)})
		of := func(conn *pgx.Conn, phase string) Progress {
			seen := func(p Progress) bool { // the first reports have no complete row yet
				return p.PID == pgtest.BackendPID(conn) && p.Command != "" && strings.HasPrefix(p.Phase, phase)
			}
			a := pgtest.PollUntil(t, func() ActivityReport { return r.Activity(t.Context(), "orders") },
				func(a ActivityReport) bool {
					return slices.ContainsFunc(a.Progress.Value, seen)
				})
			return a.Progress.Value[slices.IndexFunc(a.Progress.Value, seen)]
		}
		vacuum := clustertest.Connect(t, url)
		pgtest.ExecSQL(t, vacuum, "SET vacuum_cost_delay = 100", "SET vacuum_cost_limit = 1")
		pgtest.ExecInBackground(t, vacuum, "VACUUM orders")
		if p := of(vacuum, "scanning heap"); p.Command != "VACUUM" || p.Relation != "public.orders" || p.Total == 0 || p.Percent() > 100 {
			t.Errorf("progress = %+v, want VACUUM of public.orders with a total", p)
		}

		writer, index := clustertest.Connect(t, url), clustertest.Connect(t, url)
		pgtest.ExecSQL(t, writer, "CREATE TABLE parcels (id int)", "BEGIN", "INSERT INTO parcels VALUES (1)")
		pgtest.ExecInBackground(t, index, "CREATE INDEX CONCURRENTLY ON parcels (id)")
		if p := of(index, "waiting for writers"); p.Command != "CREATE INDEX CONCURRENTLY" || p.Total != 1 || p.Percent() != 0 {
			t.Errorf("progress = %+v, want CREATE INDEX CONCURRENTLY at 0 of 1", p)
		}

		loader := clustertest.Connect(t, url)
		rows, more := io.Pipe()
		done := make(chan struct{})
		go func() {
			defer close(done)
			_, _ = loader.PgConn().CopyFrom(context.Background(), rows, "COPY parcels FROM STDIN") // the test cancels it below
		}()
		t.Cleanup(func() { _ = more.CloseWithError(io.ErrUnexpectedEOF); <-done })
		if _, err := io.WriteString(more, strings.Repeat("7\n", 100_000)); err != nil {
			t.Fatal(err)
		}
		if p := of(loader, ""); p.Command != "COPY FROM" || p.Relation != "public.parcels" || p.Percent() != 0 {
			t.Errorf("progress = %+v, want COPY FROM into public.parcels without a percentage", p)
		}
	})
}
