package storage

import (
	"errors"
	"strings"
	"sync"
	"testing"

	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"github.com/jackc/pgx/v5/pgconn"
)

// The audit tables refuse every change, even by their owner, even if a statement matches no row, and even with triggers
// switched "off".
func TestAuditTablesRefuseUpdatesAndDeletes(t *testing.T) {
	t.Parallel()
	databaseURL := newStateDatabase(t)
	s := openStore(t, databaseURL)
	mustCreate(t, s)
	conn := clustertest.Connect(t, databaseURL)
	if _, err := conn.Exec(t.Context(), "SET session_replication_role = replica"); err != nil {
		t.Fatal(err)
	}
	for _, sql := range []string{
		"UPDATE dbbot.audit SET detail = 'nothing happened'",
		"UPDATE dbbot.audit SET detail = '' WHERE false",
		"DELETE FROM dbbot.audit",
		"DELETE FROM dbbot.audit WHERE seq = 1",
		"TRUNCATE dbbot.audit",
		"TRUNCATE dbbot.audit, dbbot.audit_head",
		"INSERT INTO dbbot.audit SELECT * FROM dbbot.audit ON CONFLICT (seq) DO UPDATE SET detail = ''",
		"MERGE INTO dbbot.audit a USING (SELECT 1) o ON true WHEN MATCHED THEN DELETE",
		"DELETE FROM dbbot.audit_head",
		"TRUNCATE dbbot.audit_head",
		"UPDATE dbbot.audit_head SET seq = 0",
		"UPDATE dbbot.audit_head SET seq = seq + 2",
		"UPDATE dbbot.audit_head SET seq = NULL",
	} {
		_, err := conn.Exec(t.Context(), sql)
		if refused, ok := errors.AsType[*pgconn.PgError](err); !ok || refused.Code != "42501" {
			t.Errorf("%s: error = %v, want SQLSTATE 42501", sql, err)
		}
	}
	mustUpdate(t, s, 1, approveBy(lee))
	if n := len(collectAll(verifiedEntries(t, s))); n != 2 {
		t.Errorf("got %d audit entries, want 2", n)
	}
}

func collectAll[T any](seq func(func(T) bool)) (all []T) {
	for v := range seq {
		all = append(all, v)
	}
	return all
}

// Two processes that record entries at the same time write one chain.
func TestConcurrentWritersBuildOneAuditChain(t *testing.T) {
	t.Parallel()
	databaseURL := newStateDatabase(t)
	stores := []*Store{openStore(t, databaseURL), openStore(t, databaseURL)}
	const each = 40
	var all sync.WaitGroup
	for _, s := range append(stores, stores...) {
		all.Go(func() {
			for range each {
				if err := s.RecordAuditEntry(t.Context(), audit.Entry{Event: audit.CommandRefused, Detail: "limit"}); err != nil {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
	if n := len(collectAll(verifiedEntries(t, stores[0]))); n != 4*each {
		t.Errorf("got %d audit entries, want %d", n, 4*each)
	}
}

// If the chain cannot be continued, nothing else is stored either.
func TestTransitionIsRolledBackIfAuditWriteFails(t *testing.T) {
	t.Parallel()
	databaseURL := newStateDatabase(t)
	s := openStore(t, databaseURL)
	r := mustCreate(t, s)
	clustertest.Exec(t, databaseURL, "ALTER TABLE dbbot.audit DISABLE TRIGGER USER", "UPDATE dbbot.audit SET seq = 2") // occupies the number of the next entry
	if _, err := s.UpdateRequest(t.Context(), r.ID, approveBy(lee)); err == nil {
		t.Error("the approval succeeded without an audit entry, want an error")
	}
	if got := mustFind(t, s, r.ID); got.State != approval.Pending || len(got.Votes) != 0 {
		t.Errorf("%s with %d votes, want pending with none", got.State, len(got.Votes))
	}
}

// A change that circumvents the triggers is found by the verification.
func TestVerifyFindsTamperedAuditRow(t *testing.T) {
	t.Parallel()
	databaseURL := newStateDatabase(t)
	s := openStore(t, databaseURL)
	mustUpdate(t, s, mustCreate(t, s).ID, approveBy(lee))
	clustertest.Exec(t, databaseURL, "ALTER TABLE dbbot.audit DISABLE TRIGGER USER",
		"UPDATE dbbot.audit SET member = 'U0MIA' WHERE seq = 2")
	report, err := audit.Verify(s.ReadAuditChain(t.Context(), 1), 1, s.options.AuditKey, nil)
	if err != nil || report.Fault == nil || report.Fault.Seq != 2 || report.Fault.Kind != audit.EntryChanged {
		t.Errorf("report = %+v, %v; want entry 2 reported as changed", report, err)
	}
}

// An entry says who did what, on which database, from where, and under which program and policy.
func TestButtonPressesAreAuditedWithFullContext(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t), func(o *Options) { o.WorkerID = func() int64 { return 7 } })
	r := mustCreate(t, s)
	card, err := s.FindCard(t.Context(), r.ID)
	if err != nil {
		t.Fatal(err)
	}
	card.Channel, card.Timestamp = "C0ORDERS", "17.1"
	if _, err := s.RecordDelivery(t.Context(), card, 1); err != nil {
		t.Fatal(err)
	}
	press := approval.ButtonPress{IdempotencyKey: "click-1", Token: card.ButtonToken, Who: lee.ID, PersonName: "Lee", Button: "Approve", Channel: "C0ORDERS", MessageTimestamp: "17.1"}
	if _, err := s.HandleRequestButton(t.Context(), press, approveBy(lee)); err != nil {
		t.Fatal(err)
	}
	got := lastEntry(t, s)
	at, hash, prev := got.At, got.Hash, got.PrevHash
	got.At, got.Hash, got.PrevHash = audit.Entry{}.At, nil, nil
	want := audit.Entry{
		Seq: 2, Team: "T0DEMO", User: "U0LEE", Name: "Lee", Event: "agreed", FromState: "pending", ToState: "approved", RequestID: int64(r.ID), Command: "migrate down", Risk: "destroy",
		Database: "orders", Environment: "production", System: r.DatabaseIdentity.System, Catalog: "orders", Digest: r.Digest, Channel: "C0ORDERS", Message: "17.1",
		IdempotencyKey: "click-1", PolicyDigest: "p1", Version: "test", WorkerID: 7, Outcome: "approved",
		Detail: "Requested by U0ANA. Approved by Lee (U0LEE).",
	}
	if gotText, wantText := formatValue(got), formatValue(want); gotText != wantText {
		t.Errorf("got\n%s\nwant\n%s", gotText, wantText)
	}
	if at.IsZero() || len(hash) != 32 || len(prev) != 32 {
		t.Errorf("at %s, %d and %d bytes of hash; want a time and two hashes of 32 bytes", at, len(hash), len(prev))
	}

	press.IdempotencyKey, press.Who = "click-2", mia.ID
	_, err = s.HandleRequestButton(t.Context(), press, approveBy(mia))
	if !strings.HasPrefix(err.Error(), "This was approved") {
		t.Errorf("error = %v, want it to say that the request was approved", err)
	}
	if e := lastEntry(t, s); e.Event != audit.ClickRefused || e.User != "U0MIA" || e.FromState != "approved" ||
		e.Detail != "approve: late" {
		t.Errorf("last entry = %+v, want Mia's late click as refused", e)
	}
	mustUpdate(t, s, r.ID, claimBy(7), startRun, finishRun)
	press.IdempotencyKey = "click-3"
	_, _ = s.HandleRequestButton(t.Context(), press, approveBy(mia)) // refused, because the request has ended
	if e := lastEntry(t, s); e.Event != audit.ClickExpired || e.FromState != "succeeded" {
		t.Errorf("last entry = %+v, want an expired click on a succeeded request", e)
	}
}

// Filters return the newest entries first, and only those that match.
func TestListAuditEntriesFiltersNewestFirst(t *testing.T) {
	t.Parallel()
	s := openStore(t, newStateDatabase(t))
	first, other := mustCreate(t, s), mustCreate(t, s, func(r *approval.Request) { r.Target.Database = "stock" })
	mustUpdate(t, s, first.ID, approveBy(lee))
	if err := s.RecordAuditEntry(t.Context(), audit.Entry{Event: audit.ProcessStarted, Detail: "one database"}); err != nil {
		t.Fatal(err)
	}
	last := lastEntry(t, s).At
	for name, test := range map[string]struct {
		filter audit.Filter
		want   string
	}{
		"all":       {audit.Filter{}, "4 3 2 1"},
		"two":       {audit.Filter{Limit: 2}, "4 3"},
		"older":     {audit.Filter{BeforeSeq: 3}, "2 1"},
		"since":     {audit.Filter{Since: last}, "4"},
		"until":     {audit.Filter{Until: last}, "3 2 1"},
		"person":    {audit.Filter{Actor: lee.ID}, "3"},
		"request":   {audit.Filter{RequestID: int64(first.ID)}, "3 1"},
		"databases": {audit.Filter{Databases: []string{"stock", ""}}, "4 2"},
		"none":      {audit.Filter{Databases: []string{}}, ""},
		"both":      {audit.Filter{Actor: ana, RequestID: int64(other.ID)}, "2"},
	} {
		t.Run(name, func(t *testing.T) {
			all, err := s.ListAuditEntries(t.Context(), test.filter)
			if got := formatSeqs(all); err != nil || got != test.want {
				t.Errorf("got %q, want %q, %v", got, test.want, err)
			}
		})
	}
	if e, err := s.FindLastStart(t.Context()); err != nil || e.Seq != 4 {
		t.Errorf("FindLastStart = %+v, %v; want entry 4", e, err)
	}
}

// The chain is read in pages, from any entry, and the caller may stop in the middle.
func TestReadAuditChainReadsAcrossPages(t *testing.T) {
	t.Parallel()
	databaseURL := newStateDatabase(t)
	s := openStore(t, databaseURL)
	if e, err := s.findNewestEntry(t.Context(), "true"); err != nil || e.Seq != 0 {
		t.Errorf("newest entry of an empty chain = %+v, %v; want none", e, err)
	}
	fillAudit(t, clustertest.Connect(t, databaseURL), chainPageSize+5)
	var got int64
	for e, err := range s.ReadAuditChain(t.Context(), 3) {
		if err != nil || e.Seq != got+3 {
			t.Fatalf("got entry %d, want %d (%v)", e.Seq, got+3, err)
		}
		got++
	}
	if want := int64(chainPageSize + 5 - 2); got != want {
		t.Errorf("%d entries, want %d", got, want)
	}
	for range s.ReadAuditChain(t.Context(), 1) {
		break
	}
}
