package backends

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

// newTestSignaller returns a Signaller with one database, which is named "orders".
func newTestSignaller(tb testing.TB, d postgres.Database) *Signaller {
	tb.Helper()
	d.Target = ops.Target{Database: "orders", Environment: "production"}
	d.AnswerTimeout = cmp.Or(d.AnswerTimeout, pgtest.AnswerTimeout)
	log := slog.New(slog.DiscardHandler)
	reader := pgtest.Must(postgres.NewReader([]postgres.Database{d}, log))
	tb.Cleanup(reader.Close)
	return New(reader)
}

func connsOf(s *Signaller) *ask.Database {
	_, conns, _ := s.reader.FindDatabase("orders")
	return conns
}

func readStatus(tb testing.TB, s *Signaller) postgres.Status {
	tb.Helper()
	status := s.reader.Status(tb.Context(), "orders")
	if status.Down != nil {
		tb.Fatalf("database is down: %s (%v), want a status", status.Down.Message, status.Down.Cause)
	}
	return status
}

// waitForStatus reads the status until a condition holds.
func waitForStatus(tb testing.TB, s *Signaller, isMet func(postgres.Status) bool) {
	tb.Helper()
	pgtest.PollUntil(tb, func() postgres.Status { return readStatus(tb, s) }, isMet)
}

// sendAsReader sends a signal without the checks that SignalSession makes before.
func sendAsReader(t *testing.T, s *Signaller, target SignalTarget) (isFound bool, err error) {
	return sendSignal(t.Context(), connsOf(s).Reader, target)
}
