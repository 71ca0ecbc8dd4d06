package restore

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// The roles of a killed restore are removed. Those of a completed restore stay.
func TestCleanupDropsRolesOfKilledRestoreOnly(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := newExclusiveDatabase(t)
	clustertest.Exec(t, url, shopSQL)
	setDatabaseProperties(t, url, "ghost")
	s := takeBackup(t, url, backupFormat{zstd: true})
	other := newExclusiveDatabase(t)
	for _, step := range []string{"roles made", "filled"} {
		runUntilKilled(t, s, childTask{Operation: "into", Step: step, Occurrence: 1, URL: other, Name: "haunted"})
		found, err := CleanUpAndFindRestoreOutcome(t.Context(), newTarget(other, "haunted"))
		if err != nil || found.IsFinished || !strings.Contains(strings.Join(found.Repairs, " "), "Dropped the role ghost") {
			t.Errorf("%s: outcome = %+v, %v; want an unfinished run whose role was dropped", step, found, err)
		}
	}
	if _, err := restoreInto(t.Context(), s, newTarget(other, "haunted"), ignoreProgress); err != nil {
		t.Fatal(formatErrorChain(err))
	}
	if repairs, err := CleanUpOrphanedRestores(t.Context(), ops.Secret(other)); err != nil || len(repairs) > 0 {
		t.Errorf("repairs after a completed restore = %q, %v; want none", repairs, err)
	}
	if n := queryText(t, other, "SELECT count(*)::text FROM pg_roles WHERE rolname = 'ghost'"); n != "1" {
		t.Errorf("roles named ghost = %s, want 1", n)
	}
	clustertest.Exec(t, other, "DROP DATABASE haunted")
}

// CleanUpOrphanedRestores never touches the work of a living process.
func TestCleanupLeavesRunningRestoreAlone(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url, s := newChangedLiveDatabase(t, "diver")
	var repairs []string
	onStep := func(step string) {
		if step == "filled" || step == "marked" || step == "closed" {
			repaired, err := CleanUpOrphanedRestores(t.Context(), ops.Secret(url))
			must(t, err)
			repairs = append(repairs, repaired...)
		}
	}
	r, err := restoreOver(ops.WithCrashPoints(t.Context(), onStep), s, newTarget(url, databaseName(t, url)), ignoreProgress)
	if err != nil || len(repairs) > 0 {
		t.Fatalf("restore = %+v, %v, with repairs %q; want success without repairs", r, err, repairs)
	}
	_, err = DropRetainedDatabase(t.Context(), newTarget(url, databaseName(t, url)), r.RetainedName)
	must(t, err)
}

// A request cannot run twice at the same time. The second process gets an error and changes nothing.
func TestConcurrentRestoreOfSameRequestIsRefused(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := newExclusiveDatabase(t)
	clustertest.Exec(t, url, shopSQL)
	s := takeBackup(t, url, backupFormat{})
	var second error
	onStep := func(step string) {
		if step == "filled" && second == nil {
			_, second = restoreInto(t.Context(), s, newTarget(url, "twice"), ignoreProgress)
		}
	}
	r, err := restoreInto(ops.WithCrashPoints(t.Context(), onStep), s, newTarget(url, "twice"), ignoreProgress)
	if err != nil || r.Name != "twice" || second == nil || !strings.Contains(second.Error(), "already running this request") {
		t.Errorf("first restore = %+v, %v; second = %v; want the first to succeed and the second refused", r, err, second)
	}
	clustertest.Exec(t, url, "DROP DATABASE twice")
}

// If somebody creates a database with the target's name during the restore, that database stays, and the restore leaves
// nothing.
func TestRestoreFailsCleanlyIfTargetNameIsTakenMeanwhile(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := newExclusiveDatabase(t)
	clustertest.Exec(t, url, shopSQL)
	s := takeBackup(t, url, backupFormat{})
	onStep := func(step string) {
		if step == "framed" {
			clustertest.Exec(t, url, "CREATE DATABASE rival")
		}
	}
	r, err := restoreInto(ops.WithCrashPoints(t.Context(), onStep), s, newTarget(url, "rival"), ignoreProgress)
	if err == nil || r.Name != "" || !strings.Contains(err.Error(), "already exists") {
		t.Errorf("restore = %+v, %v; want that the name already exists", r, err)
	}
	if n := queryText(t, urlForDatabase(t, url, "rival"), "SELECT count(*)::text FROM pg_tables WHERE schemaname = 'public'"); n != "0" {
		t.Errorf("tables in the conflicting database = %s, want 0", n)
	}
	clustertest.Exec(t, url, "DROP DATABASE rival")
	if got := findLeftovers(t, url); got != "" {
		t.Errorf("leftovers = %s, want none", got)
	}
}

// Monitoring tools connect to the scratch database, too. They must not prevent its removal.
func TestRestoreSucceedsDespiteForeignSessionInScratchDatabase(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url, s := newChangedLiveDatabase(t, "looker")
	onStep := func(step string) {
		if step == "framed" {
			clustertest.Connect(t, urlForDatabase(t, url, queryText(t, url, "SELECT datname FROM pg_database WHERE datname LIKE 'dbbot_scratch_%'")))
		}
	}
	r, err := restoreInto(ops.WithCrashPoints(t.Context(), onStep), s, newTarget(url, "watched"), ignoreProgress)
	must(t, err)
	if n := queryText(t, urlForDatabase(t, url, r.Name), "SELECT count(*)::text FROM orders"); n != "5000" {
		t.Errorf("rows = %s, want 5000", n)
	}
	clustertest.Exec(t, url, "DROP DATABASE watched")
	r, err = restoreOver(ops.WithCrashPoints(t.Context(), onStep), s, newTarget(url, databaseName(t, url)), ignoreProgress)
	must(t, err)
	_, err = DropRetainedDatabase(t.Context(), newTarget(url, databaseName(t, url)), r.RetainedName)
	must(t, err)
}

// A restore waits for a running migration or backup of the live database, and then gives up without any change.
func TestRestoreOverLiveDatabaseGivesUpWhileMigrationRuns(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url, s := newChangedLiveDatabase(t, "carver")
	conn := clustertest.Connect(t, url)
	_, err := conn.Exec(t.Context(), "SELECT pg_advisory_lock($1)", ops.DatabaseLockKey)
	must(t, err)
	before, _ := readInventory(t, url)
	target := newTarget(url, databaseName(t, url))
	target.lockTimeout = lockRetryDelay
	if _, err := restoreOver(t.Context(), s, target, ignoreProgress); err == nil || !strings.Contains(err.Error(), "is running") {
		t.Errorf("error = %v, want that a migration is running", err)
	}
	after, _ := readInventory(t, url)
	if found := inventory.Compare(before, after); len(found) > 0 || conn.Ping(t.Context()) != nil {
		t.Errorf("differences = %q, want an unchanged live database whose session still works", found)
	}
}
