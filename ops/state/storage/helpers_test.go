package storage

import (
	"crypto/rand"
	"fmt"
	"iter"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"

	"github.com/jackc/pgx/v5"
)

// The people of the tests: Ana makes requests, and Lee and Mia may approve them.
var (
	ana = ops.PersonID{Team: "T0DEMO", User: "U0ANA"}
	lee = approval.Voter{ID: ops.PersonID{Team: "T0DEMO", User: "U0LEE"}, Name: "Lee", IsEntitled: true}
	mia = approval.Voter{ID: ops.PersonID{Team: "T0DEMO", User: "U0MIA"}, Name: "Mia", IsEntitled: true}
)

// newDraft returns a request that does not exist yet.
func newDraft(edits ...func(*approval.Request)) func(time.Time) (approval.Transition, error) {
	r := approval.Request{
		IdempotencyKey: rand.Text(), Command: "migrate down", EncodedCall: "migrate down orders", Risk: ops.RiskDestroy,
		Target: ops.Target{Database: "orders", Environment: "production"}, DatabaseIdentity: approval.DatabaseIdentity{System: "7123456789012345678", Database: "orders"},
		Requester: ana, Reason: "it blocks checkout", Conversation: approval.Conversation{Channel: "C0ORDERS"},
		Plan: fmt.Appendf(nil, `{"pid": 4242, "nonce": %q}`, rand.Text()), PlanView: []byte(`{"Title": "Terminate 4242"}`),
		RequiredApprovals: approval.RequiredApprovals{Groups: []string{"leads"}, Count: 1, Timeout: time.Hour},
	}
	for _, edit := range edits {
		edit(&r)
	}
	r.Digest = approval.Digest(r.Command, r.DatabaseIdentity, r.Plan)
	return func(now time.Time) (approval.Transition, error) { return approval.NewRequest(r, now) }
}

func withoutApprovals(r *approval.Request) { r.RequiredApprovals = approval.RequiredApprovals{} }

func withApprovals(count int) func(*approval.Request) {
	return func(r *approval.Request) { r.RequiredApprovals.Count = count }
}

func onDatabase(database string) func(*approval.Request) {
	return func(r *approval.Request) { r.DatabaseIdentity.Database = database }
}

func approveBy(v approval.Voter) approval.TransitionFunc {
	return func(r approval.Request, now time.Time) (approval.Transition, error) { return r.Approve(v, now) }
}

func claimBy(worker int64) approval.TransitionFunc {
	return func(r approval.Request, now time.Time) (approval.Transition, error) { return r.Claim(worker, now) }
}

func startRun(r approval.Request, now time.Time) (approval.Transition, error) {
	return r.Start(r.Fence, r.Digest, now)
}

func finishRun(r approval.Request, now time.Time) (approval.Transition, error) {
	return r.Finish(r.Fence, approval.Succeeded, "", approval.Outcome{View: []byte(`{}`)}, now)
}

func mustCreate(tb testing.TB, s *Store, edits ...func(*approval.Request)) approval.Request {
	tb.Helper()
	r, created, err := s.CreateRequest(tb.Context(), newDraft(edits...))
	if err != nil || !created {
		tb.Fatalf("created = %v, %v (%v); want a new request", created, err, causeOf(err))
	}
	return r
}

func mustUpdate(tb testing.TB, s *Store, id approval.RequestID, transitions ...approval.TransitionFunc) (r approval.Request) {
	tb.Helper()
	for _, transition := range transitions {
		var err error
		if r, err = s.UpdateRequest(tb.Context(), id, transition); err != nil {
			tb.Fatalf("%v (%v)", err, causeOf(err))
		}
	}
	return r
}

func mustFind(tb testing.TB, s *Store, id approval.RequestID) approval.Request {
	tb.Helper()
	r, err := s.FindRequest(tb.Context(), id)
	if err != nil {
		tb.Fatal(err)
	}
	return r
}

// verifiedEntries verifies the whole audit chain and returns its entries.
func verifiedEntries(tb testing.TB, s *Store) iter.Seq[audit.Entry] {
	tb.Helper()
	report, err := audit.Verify(s.ReadAuditChain(tb.Context(), 1), 1, s.options.AuditKey, nil)
	if err != nil || report.Fault != nil || report.UncertaintyReason != "" && report.EntryCount > 0 {
		tb.Fatalf("report = %+v, %v; want an intact audit chain", report, err)
	}
	return func(yield func(audit.Entry) bool) {
		for e, err := range s.ReadAuditChain(tb.Context(), 1) {
			if err != nil {
				tb.Fatal(err)
			}
			if !yield(e) {
				return
			}
		}
	}
}

// lastEntry returns the newest audit entry.
func lastEntry(tb testing.TB, s *Store) audit.Entry {
	tb.Helper()
	e, err := s.findNewestEntry(tb.Context(), "true")
	if err != nil {
		tb.Fatal(err)
	}
	return e
}

// expectErrorMessage checks the text of err.
func expectErrorMessage(tb testing.TB, err error, message string) {
	tb.Helper()
	if err == nil || err.Error() != message {
		tb.Errorf("got %q (%v), want %q", err, causeOf(err), message)
	}
}

// formatSeqs returns the numbers of entries.
func formatSeqs(all []audit.Entry) string {
	var b strings.Builder
	for _, e := range all {
		fmt.Fprintf(&b, " %d", e.Seq)
	}
	return strings.TrimSpace(b.String())
}

// formatValue formats data so that tests can compare and people can read it.
func formatValue(v any) string { return fmt.Sprintf("%+v", v) }

// fillAudit adds n unsealed entries to an empty chain, for tests that read many.
func fillAudit(tb testing.TB, conn *pgx.Conn, n int) {
	tb.Helper()
	columns := strings.Split(strings.Join(strings.Fields(entryColumns), ""), ",")
	values := make([]string, len(columns))
	for i, column := range columns {
		switch column {
		case "seq":
			values[i] = "n"
		case "at":
			values[i] = "clock_timestamp() - (100000000 - n) * interval '1 second'"
		case "request":
			values[i] = "n / 3 + 1"
		case "worker":
			values[i] = "0"
		case "prev":
			values[i] = "sha256(n::text::bytea)"
		case "hash":
			values[i] = "sha256((n + 1)::text::bytea)"
		case "member":
			values[i] = "'U' || n % 500"
		case "team":
			values[i] = "'T0DEMO'"
		case "database":
			values[i] = "'db' || n % 20"
		default:
			values[i] = "'some text of it'"
		}
	}
	if _, err := conn.Exec(tb.Context(), "INSERT INTO dbbot.audit ("+entryColumns+") SELECT "+strings.Join(values, ", ")+" FROM generate_series(1, $1::int) n", n); err != nil {
		tb.Fatal(err)
	}
}
