package postgres

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// readSizes runs two queries, like the reports of this package.
func readSizes(t *testing.T, r *Reader) (size Reading[Size], tables Reading[TableEstimates], header ReportHeader) {
	t.Helper()
	header = r.RunQueries(t.Context(), "orders", QueryInto("size", &size), QueryInto("tables", &tables))
	return size, tables, header
}

func TestRunQueriesFillsReportSectionsAndHeader(t *testing.T) {
	r := newTestReader(t, Database{URL: ops.Secret(pgtest.CreateShop(t, pgtest.TakeServer(t)))})
	size, tables, header := readSizes(t, r)
	if header.Down != nil || header.Server.Value.User != "postgres" || header.Took == 0 ||
		header.Target.Environment != "production" {
		t.Errorf("header = %+v, want user, duration and environment", header)
	}
	if size.Fault != nil || size.Value.Bytes < 1<<20 || tables.Fault != nil || tables.Value.Largest[0].Name != "public.orders" {
		t.Errorf("got %+v, %+v, want at least 1 MB and public.orders", size, tables)
	}
}

func TestRunQueriesReportsUnreachableOrUnknownDatabase(t *testing.T) {
	r := newTestReader(t, Database{URL: ops.Secret("postgres://nobody@" + clustertest.UnusedAddress(t) + "/orders")})
	size, _, header := readSizes(t, r)
	if header.Down == nil || !strings.Contains(header.Down.Message, "nothing listens") || size.Fault == nil {
		t.Errorf("header = %+v, size = %+v, want down and a fault", header, size)
	}
	if header := r.RunQueries(t.Context(), "nowhere"); header.Down == nil || !strings.Contains(header.Down.Message, `"nowhere"`) {
		t.Errorf("header = %+v, want down with the unknown name", header)
	}
}
