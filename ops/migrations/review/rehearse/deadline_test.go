package rehearse

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/livefacts"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestConcurrentCallersShareOneRehearsalAndItsResultIsCached(t *testing.T) {
	testkit.SkipIfShort(t)
	url := newShopDatabase(t)
	o, r := sameServerOptions(t, url), newTestRehearser(t)
	clustertest.Exec(t, url, "SELECT pg_advisory_lock(1)") // released at the end of the session; the lock below is another one
	gate := clustertest.Connect(t, o.SameServerURL.Reveal())
	if _, err := gate.Exec(t.Context(), "SELECT pg_advisory_lock(77)"); err != nil {
		t.Fatal(err)
	}
	// Locks are separate for each database, so the files poll for one that they can see.
	files := parseSteps("ALTER TABLE orders ADD a int", "DO $$ BEGIN WHILE EXISTS (SELECT FROM pg_locks WHERE locktype = 'advisory' AND objid = 77) LOOP PERFORM pg_sleep(0.01); END LOOP; END $$; ALTER TABLE orders ADD b int")
	done := make(chan Observation, 2)
	for _, live := range []*apply.Conn{openLive(t, o), openLive(t, o)} {
		go func() { done <- r.Rehearse(t.Context(), o, live, files) }()
	}
	waitForScratchStatement(t, url, "%objid = 77%")

	// A further caller whose time ends leaves the others alone.
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if late := r.Rehearse(ctx, o, openLive(t, o), files); !strings.HasPrefix(late.stopText(), "It took longer than ") {
		t.Errorf("got %+v, want a stop because of the time", late)
	}
	if len(listScratchDatabases(t, url)) != 1 {
		t.Errorf("got %d scratch databases, want one for all callers", len(listScratchDatabases(t, url)))
	}
	if _, err := gate.Exec(t.Context(), "SELECT pg_advisory_unlock(77)"); err != nil {
		t.Fatal(err)
	}
	whole, shared := <-done, <-done
	if whole.stopText() != "" || len(formatTracedLocks(whole)) != 3 || whole.Took == 0 || shared.Took != whole.Took {
		t.Errorf("got %+v and %+v, want one finished rehearsal with three statements", whole, shared)
	}
	r.running.Wait()

	// The same files on the same schema are not rehearsed again, but on another schema they are.
	again := rehearseSteps(t, r, o, files)
	r.running.Wait()
	if again.Took != whole.Took || !slices.Equal(formatTracedLocks(again), formatTracedLocks(whole)) {
		t.Errorf("got %+v, want the cached trace", again)
	}
	clustertest.Exec(t, url, "ALTER TABLE orders ADD a int")
	changed := rehearseSteps(t, r, o, files)
	r.running.Wait()
	if changed.Failure == nil || !changed.Failure.Certain || changed.Failure.Code != pgerrcode.DuplicateColumn {
		t.Errorf("got %+v, want a certain failure for the duplicate column", changed)
	}
}

func waitForScratchStatement(t *testing.T, url, pattern string) {
	t.Helper()
	clustertest.WaitUntil(t, "the statement", func() bool {
		return clustertest.QueryText(t, url,
			"SELECT count(*)::text FROM pg_stat_activity WHERE query LIKE '"+pattern+"' AND datname LIKE 'dbbot_scratch_%'") == "1"
	})
}

func TestRehearsalEndsBeforeDeadlineOfItsCaller(t *testing.T) {
	testkit.SkipIfShort(t)
	url := newShopDatabase(t)
	o, r := sameServerOptions(t, url), newTestRehearser(t)
	live := openLive(t, o)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()

	got := r.Rehearse(ctx, o, live, parseSteps("SELECT pg_sleep(600)"))
	const want = "It took longer than 9 seconds, so dbbot did not try the "
	if !strings.HasPrefix(got.stopText(), want) || got.Failure != nil || got.Gaps.HasKind(gap.Closing) {
		t.Errorf("got %+v, want a stop because of the time", got)
	}
	if _, err := livefacts.NewReader(live).ReadFacts(t.Context(), []string{"orders"}); err != nil {
		t.Errorf("the plan cannot go on: %v", err)
	}
}

func TestCloseStopsRehearsalsAndDropsScratchDatabases(t *testing.T) {
	url := newShopDatabase(t)
	o, r := sameServerOptions(t, url), New(discardLogger())
	done := make(chan Observation, 1)
	live := openLive(t, o)
	go func() { done <- r.Rehearse(t.Context(), o, live, parseSteps("SELECT pg_sleep(600)")) }()
	waitForScratchStatement(t, url, "%pg_sleep(600)")
	r.Close()
	if got := <-done; got.stopText() != "dbbot is stopping." || got.Failure != nil {
		t.Errorf("got %+v, want a stop without a failure", got)
	}
	if left := listScratchDatabases(t, url); len(left) > 0 {
		t.Errorf("scratch databases = %q, want none", left)
	}
	if got := rehearseSteps(t, r, o, parseSteps("SELECT 1")); got.refusalText() == "" {
		t.Errorf("after Close: got %+v, want a refusal", got)
	}
}

// A statement that waits for a lock, or needs more time than there is, says nothing about the file.
func TestStatementTimeoutStopsRehearsalWithoutFailure(t *testing.T) {
	t.Parallel()
	url := newShopDatabase(t)
	got := rehearseFiles(t, sameServerOptions(t, url), "SET LOCAL statement_timeout = '20ms'; SELECT pg_sleep(60)")
	if got.Failure != nil || got.stopText() != "The rehearsal server stopped it." {
		t.Errorf("got %+v, want a stop by the server without a failure", got)
	}
	if strings.Contains(strings.Join(got.listMissing(), ""), "rows") {
		t.Errorf("missing = %q, want no mention of rows", got.listMissing())
	}
}
