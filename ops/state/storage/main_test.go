package storage

import (
	"fmt"
	"os"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) {
	code := clustertest.Run(m)
	// toxiproxy leaks a goroutine of a link that broke while a toxic was added.
	if err := goleak.Find(goleak.IgnoreTopFunction("github.com/Shopify/toxiproxy/v2/toxics.(*NoopToxic).Pipe")); err != nil && code == 0 {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

func newAuditKey(tb testing.TB) audit.Key {
	tb.Helper()
	key, err := audit.NewKey("0123456789abcdef0123456789abcdef0123456789abcdef")
	if err != nil {
		tb.Fatal(err)
	}
	return key
}

// queueTableSQL replaces the queue. It has the work in the order in which it was queued.
const queueTableSQL = "CREATE TABLE public.dbbot_work (n bigint GENERATED ALWAYS AS IDENTITY, kind text, id bigint, at timestamptz)"

var stateTemplate = clustertest.Template{Fill: func(tb testing.TB, databaseURL string) {
	clustertest.Exec(tb, databaseURL, queueTableSQL)
	s, err := Open(tb.Context(), Options{URL: ops.Secret(databaseURL), AuditKey: newAuditKey(tb)})
	if err != nil {
		tb.Fatal(err)
	}
	s.Close()
}}

// newStateDatabase creates a database with dbbot's tables and the table of queueTableSQL.
func newStateDatabase(tb testing.TB) string { tb.Helper(); return stateTemplate.NewDatabase(tb) }

// openStore returns a store that the end of the test closes.
func openStore(tb testing.TB, databaseURL string, edits ...func(*Options)) *Store {
	tb.Helper()
	o := Options{URL: ops.Secret(databaseURL), AuditKey: newAuditKey(tb), Version: "test", PolicyDigest: "p1"}
	for _, edit := range edits {
		edit(&o)
	}
	s, err := Open(tb.Context(), o)
	if err != nil {
		tb.Fatalf("%v (%v)", err, causeOf(err))
	}
	tb.Cleanup(s.Close)
	return s
}
