package livefacts

import (
	"os"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestMain(m *testing.M) { os.Exit(clustertest.Run(m)) }

func openReader(t *testing.T, url string, tool planner.Tool) *Reader {
	t.Helper()
	conn, err := apply.Open(t.Context(), apply.Options{Alias: "orders", URL: ops.Secret(url), Tool: tool})
	testkit.FailOnError(t, err)
	t.Cleanup(conn.Close)
	return NewReader(conn)
}
