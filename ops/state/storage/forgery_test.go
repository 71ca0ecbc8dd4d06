package storage

import (
	_ "embed"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"github.com/jackc/pgx/v5"
	"pgregory.net/rapid"
)

// forgedValues has values that somebody may write into a column of each type. $ stands for the existing value.
var forgedValues = map[string][]string{
	"text": {"'approved'", "'pending'", "'U0MIA'", "'U0LEE'", "'asked'", "'agreed'", "$ || 'x'", "''"}, "boolean": {"NOT $", "true"},
	"bigint": {"$ + 1", "0", "1", "$ - 1"}, "integer": {"$ + 1", "0", "1"}, "ARRAY": {"'{engineers}'", "'{}'"}, "interval": {"'0'", "'10 days'"},
	"timestamp with time zone": {"clock_timestamp() + interval '1 day'", "clock_timestamp() - interval '1 day'", "NULL"}, "bytea": {`'{"pid": 1}'`, `'\x00'`},
}

// Whatever rows of a request somebody changes, adds or deletes by hand, only a request that two leads have approved
// starts, and only once.
func TestForgedRequestRowsNeverStartRun(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	databaseURL := newStateDatabase(t)
	s, owner := openStore(t, databaseURL), clustertest.Connect(t, databaseURL)
	clustertest.Exec(t, databaseURL, "ALTER TABLE dbbot.audit DISABLE TRIGGER ALL") // the owner can do that
	columns, err := pgx.CollectRows(must(owner.Query(t.Context(), `SELECT table_name, column_name, data_type FROM information_schema.columns
		WHERE table_schema = 'dbbot' AND table_name IN ('requests', 'votes', 'audit') ORDER BY 1, 2`)), pgx.RowToStructByPos[struct{ Table, Name, Type string }])
	if err != nil || len(columns) < 70 {
		t.Fatalf("got %d columns, %v; want at least 70", len(columns), err)
	}
	reject := func(r approval.Request, now time.Time) (approval.Transition, error) {
		return r.Reject(mia, "no", now)
	}
	expire := func(r approval.Request, _ time.Time) (approval.Transition, error) { return r.Expire(r.ExpiresAt) }
	histories := [][]approval.TransitionFunc{
		{}, {approveBy(lee)}, {approveBy(lee), approveBy(mia)}, {approveBy(lee), reject}, {approveBy(lee), expire}, {approveBy(lee), approveBy(mia), claimBy(1), startRun, finishRun},
	}
	tries := 0
	rapid.Check(t, func(rt *rapid.T) {
		tries++
		if _, err := owner.Exec(t.Context(), "TRUNCATE dbbot.requests, dbbot.votes, dbbot.audit CASCADE"); err != nil { // removes the previous forgery
			rt.Fatal(err)
		}
		history := rapid.IntRange(0, len(histories)-1).Draw(rt, "life")
		asked := mustCreate(t, s, withApprovals(2), onDatabase(fmt.Sprint("shop ", tries)))
		r := asked
		if history > 0 {
			r = mustUpdate(t, s, asked.ID, histories[history]...)
		}
		column := rapid.SampledFrom(columns).Draw(rt, "column")
		sql := fmt.Sprintf("UPDATE dbbot.%s SET %s = %s", column.Table, column.Name,
			strings.ReplaceAll(rapid.SampledFrom(forgedValues[column.Type]).Draw(rt, "value"), "$", column.Name))
		where := map[string]string{"requests": "id", "votes": "request", "audit": "request"}[column.Table]
		switch rapid.IntRange(0, 7).Draw(rt, "how") {
		case 0:
			sql = "DELETE FROM dbbot." + column.Table
		case 1:
			sql = "UPDATE dbbot.requests SET state = 'approved', ended = NULL, expires = clock_timestamp() + interval '1 hour', terms_count = 1"
			where = "id"
		case 2:
			sql = "INSERT INTO dbbot.votes SELECT id, 'T0DEMO', 'U0MIA', 1, true, '', clock_timestamp() FROM dbbot.requests"
			where = "id"
		}
		if where != "id" { // a single row
			where = fmt.Sprintf("ctid = (SELECT ctid FROM dbbot.%s WHERE request = %d ORDER BY random() LIMIT 1) AND request", column.Table, r.ID)
		}
		_, _ = owner.Exec(t.Context(), fmt.Sprintf("%s WHERE %s = %d", sql, where, r.ID)) // a change that the tables refuse is no forgery
		_, err := s.UpdateRequest(t.Context(), r.ID, approveBy(mia))
		mias := err == nil || history == 2
		for _, transition := range []approval.TransitionFunc{claimBy(7), startRun} {
			if r, err = s.UpdateRequest(t.Context(), r.ID, transition); err != nil {
				return
			}
		}
		if !mias || history < 1 || history > 2 || r.OriginalDigest() != asked.OriginalDigest() ||
			r.ExpiresAt.After(time.Now().Add(2*time.Hour)) {
			rt.Fatalf("after %s the request started, want a refusal: %+v", sql, r)
		}
	})
}

//go:embed testdata/f094a0b9.sql
var olderVersionSQL string

// Requests from the time before the audit had the digest of the original request run as before.
func TestRequestsStoredByOlderVersionStillRun(t *testing.T) {
	t.Parallel()
	databaseURL := newStateDatabase(t)
	clustertest.Exec(t, databaseURL, olderVersionSQL)
	s := openStore(t, databaseURL)
	if r, err := s.UpdateRequest(t.Context(), 1, approveBy(mia)); err != nil || r.State != approval.Approved {
		t.Fatalf("state = %s, %v; want approved", r.State, err)
	}
	for _, id := range []approval.RequestID{1, 2} {
		if r := mustUpdate(t, s, id, claimBy(7), startRun, finishRun); r.State != approval.Succeeded {
			t.Errorf("%s is %s, want succeeded", id, r.State)
		}
	}
	clustertest.Exec(t, databaseURL, "UPDATE dbbot.requests SET requester_user = 'U0BEN' WHERE id = 3")
	mustUpdate(t, s, 3, claimBy(7))
	_, err := s.UpdateRequest(t.Context(), 3, startRun)
	expectErrorMessage(t, err, "Someone changed dbbot's own tables: this is not what was requested. Nothing runs.")
	clustertest.Exec(t, databaseURL, "INSERT INTO dbbot.votes VALUES (3, 'T0DEMO', 'U0BEN', 2, true, '', clock_timestamp())")
	mustUpdate(t, s, 3, func(r approval.Request, now time.Time) (approval.Transition, error) {
		return r.Invalidate(r.Fence, "forged", now)
	})
	if r := mustFind(t, s, 3); len(r.Votes) != 2 || r.Votes[0].By != lee.ID || r.Votes[1].By != mia.ID {
		t.Errorf("votes = %+v, want only Lee's and Mia's", r.Votes)
	}
	if n := len(collectAll(verifiedEntries(t, s))); n < 12 {
		t.Errorf("got %d audit entries, want at least 12", n)
	}
}

// If somebody lets a button's token point to another request in dbbot's own tables, the button approves neither
// request.
func TestTokenPointedAtAnotherRequestIsRefused(t *testing.T) {
	t.Parallel()
	databaseURL := newStateDatabase(t)
	s := openStore(t, databaseURL)
	shown, card := createWithCard(t, s)
	recordDelivery(t, s, card, "17.9", 1)
	other := mustCreate(t, s)
	clustertest.Exec(t, databaseURL, fmt.Sprintf("UPDATE dbbot.tokens SET request = %d WHERE request = %d", other.ID, shown.ID))
	_, err := s.HandleRequestButton(t.Context(),
		approval.ButtonPress{IdempotencyKey: "k", Token: card.ButtonToken, Who: lee.ID, Button: "Approve", Channel: "C0ORDERS", MessageTimestamp: "17.9"}, approveBy(lee))
	expectErrorMessage(t, err, "This button was copied from another message and does nothing here.")
	if r := mustFind(t, s, other.ID); len(r.Votes) > 0 {
		t.Errorf("votes = %+v, want none", r.Votes)
	}
}

// The approvals of a series count for other requests, so a forged series must not be found.
func TestFindAuditedRequestRefusesForgedSeries(t *testing.T) {
	t.Parallel()
	databaseURL := newStateDatabase(t)
	s := openStore(t, databaseURL)
	r := mustUpdate(t, s, mustCreate(t, s, withApprovals(1)).ID, approveBy(lee), claimBy(1), startRun)
	if found, err := s.FindAuditedRequest(t.Context(), r.ID); err != nil || found.Version != r.Version {
		t.Fatalf("FindAuditedRequest = %+v, %v; want version %d", found, err, r.Version)
	}
	clustertest.Exec(t, databaseURL, "UPDATE dbbot.requests SET words = 'series 100000 4h users orders'")
	_, err := s.FindAuditedRequest(t.Context(), r.ID)
	expectErrorMessage(t, err, "Someone changed dbbot's own tables: this is not what was requested. Nothing runs.")
}
