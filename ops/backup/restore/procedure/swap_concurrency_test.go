package procedure_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	. "github.com/dbbot/dbbot/ops/testkit/restoretest"
)

// The roles of a killed restore are removed. Those of a completed restore stay.
func TestCleanupDropsRolesOfKilledRestoreOnly(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, ShopSQL)
	SetDatabaseProperties(t, url, "ghost")
	s := TakeBackup(t, url, BackupFormat{HasZstd: true})
	other := NewExclusiveDatabase(t)
	for _, step := range []string{"roles made", "filled"} {
		runUntilKilled(t, s, childTask{Operation: "into", Step: step, Occurrence: 1, URL: other, Name: "haunted"})
		found, err := dbserver.CleanUpAndFindRestoreOutcome(t.Context(), NewTarget(other, "haunted"))
		if err != nil || found.IsFinished || !strings.Contains(strings.Join(found.Repairs, " "), "Dropped the role ghost") {
			t.Errorf("%s: outcome = %+v, %v; want an unfinished run whose role was dropped", step, found, err)
		}
	}
	if _, err := restoreInto(t.Context(), s, NewTarget(other, "haunted"), IgnoreProgress); err != nil {
		t.Fatal(FormatErrorChain(err))
	}
	repairs, err := dbserver.CleanUpOrphanedRestores(t.Context(), ops.Secret(other))
	if err != nil || len(repairs) > 0 {
		t.Errorf("repairs after a completed restore = %q, %v; want none", repairs, err)
	}
	if n := QueryText(t, other, "SELECT count(*)::text FROM pg_roles WHERE rolname = 'ghost'"); n != "1" {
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
			repaired, err := dbserver.CleanUpOrphanedRestores(t.Context(), ops.Secret(url))
			Must(t, err)
			repairs = append(repairs, repaired...)
		}
	}
	r, err := restoreOver(ops.WithCrashPoints(t.Context(), onStep), s, NewTarget(url, DatabaseName(t, url)),
		IgnoreProgress)
	if err != nil || len(repairs) > 0 {
		t.Fatalf("restore = %+v, %v, with repairs %q; want success without repairs", r, err, repairs)
	}
	_, err = dbserver.DropRetainedDatabase(t.Context(), NewTarget(url, DatabaseName(t, url)), r.RetainedName)
	Must(t, err)
}

// A request cannot run twice at the same time. The second process gets an error and changes nothing.
func TestConcurrentRestoreOfSameRequestIsRefused(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, ShopSQL)
	s := TakeBackup(t, url, BackupFormat{})
	var second error
	onStep := func(step string) {
		if step == "filled" && second == nil {
			_, second = restoreInto(t.Context(), s, NewTarget(url, "twice"), IgnoreProgress)
		}
	}
	r, err := restoreInto(ops.WithCrashPoints(t.Context(), onStep), s, NewTarget(url, "twice"), IgnoreProgress)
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
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, ShopSQL)
	s := TakeBackup(t, url, BackupFormat{})
	onStep := func(step string) {
		if step == "framed" {
			clustertest.Exec(t, url, "CREATE DATABASE rival")
		}
	}
	r, err := restoreInto(ops.WithCrashPoints(t.Context(), onStep), s, NewTarget(url, "rival"), IgnoreProgress)
	if err == nil || r.Name != "" || !strings.Contains(err.Error(), "already exists") {
		t.Errorf("restore = %+v, %v; want that the name already exists", r, err)
	}
	n := QueryText(t, URLForDatabase(t, url, "rival"),
		"SELECT count(*)::text FROM pg_tables WHERE schemaname = 'public'")
	if n != "0" {
		t.Errorf("tables in the conflicting database = %s, want 0", n)
	}
	clustertest.Exec(t, url, "DROP DATABASE rival")
	if got := FindLeftovers(t, url); got != "" {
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
			clustertest.Connect(t, URLForDatabase(t, url,
				QueryText(t, url, "SELECT datname FROM pg_database WHERE datname LIKE 'dbbot_scratch_%'")))
		}
	}
	r, err := restoreInto(ops.WithCrashPoints(t.Context(), onStep), s, NewTarget(url, "watched"), IgnoreProgress)
	Must(t, err)
	if n := QueryText(t, URLForDatabase(t, url, r.Name), "SELECT count(*)::text FROM orders"); n != "5000" {
		t.Errorf("rows = %s, want 5000", n)
	}
	clustertest.Exec(t, url, "DROP DATABASE watched")
	r, err = restoreOver(ops.WithCrashPoints(t.Context(), onStep), s, NewTarget(url, DatabaseName(t, url)),
		IgnoreProgress)
	Must(t, err)
	_, err = dbserver.DropRetainedDatabase(t.Context(), NewTarget(url, DatabaseName(t, url)), r.RetainedName)
	Must(t, err)
}

// A restore waits for a running migration or backup of the live database, and then gives up without any change.
func TestRestoreOverLiveDatabaseGivesUpWhileMigrationRuns(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url, s := newChangedLiveDatabase(t, "carver")
	conn := clustertest.Connect(t, url)
	_, err := conn.Exec(t.Context(), "SELECT pg_advisory_lock($1)", ops.DatabaseLockKey)
	Must(t, err)
	before, _ := ReadInventory(t, url)
	target := NewTarget(url, DatabaseName(t, url))
	target.LockTimeout = 250 * time.Millisecond
	_, err = restoreOver(t.Context(), s, target, IgnoreProgress)
	if err == nil || !strings.Contains(err.Error(), "is running") {
		t.Errorf("error = %v, want that a migration is running", err)
	}
	after, _ := ReadInventory(t, url)
	if found := inventory.Compare(before, after); len(found) > 0 || conn.Ping(t.Context()) != nil {
		t.Errorf("differences = %q, want an unchanged live database whose session still works", found)
	}
}
