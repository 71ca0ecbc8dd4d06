package diagnose

import (
	"cmp"
	"log/slog"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/ask"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

func TestMain(m *testing.M) { pgtest.Main(m) }

// newTestDiagnoser returns a Diagnoser with one database, which is named "orders".
func newTestDiagnoser(tb testing.TB, d postgres.Database) *Diagnoser {
	tb.Helper()
	d.Target = ops.Target{Database: "orders", Environment: "production"}
	d.AnswerTimeout = cmp.Or(d.AnswerTimeout, pgtest.AnswerTimeout)
	log := slog.New(slog.DiscardHandler)
	reader := pgtest.Must(postgres.NewReader([]postgres.Database{d}, log))
	tb.Cleanup(reader.Close)
	return New(reader, log)
}

func connsOf(d *Diagnoser) *ask.Database {
	_, conns, _ := d.reader.FindDatabase("orders")
	return conns
}
