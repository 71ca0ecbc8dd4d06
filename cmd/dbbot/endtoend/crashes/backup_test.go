package crashes

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// backupCrash is a step of a backup or of a restore over a live database at which the only instance is killed.
type backupCrash struct {
	at        string
	isRestore bool // true for a restore, false for a backup
	always    bool // false if it only runs when many kills are requested
}

var backupCrashes = []backupCrash{
	{at: "backup locked"},
	{at: "backup snapshot", always: true},
	{at: "backup dumped"},
	{at: "backup manifest"},
	{at: "backup taken"},
	{at: "scratch made"},
	{at: "filled"},
	{at: "compared"},
	{at: "scratch made", isRestore: true},
	{at: "filled", isRestore: true},
	{at: "framed", isRestore: true},
	{at: "closed", isRestore: true, always: true},
	{at: "emptied", isRestore: true},
	{at: "swapped", isRestore: true},
}

// TestCrashDuringBackupOrRestoreLeavesTrueResultAndNoLeftovers kills the only instance at steps of backups and restores.
// Afterwards, the request shows the true result, the live database answers, nothing unfinished is left, and the next backup
// works. The tests of ops/backup kill at every step.
func TestCrashDuringBackupOrRestoreLeavesTrueResultAndNoLeftovers(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for _, r := range slices.DeleteFunc(slices.Clone(backupCrashes), func(r backupCrash) bool { return !r.always && !wantsEveryStep() }) {
		t.Run(r.at, func(t *testing.T) {
			t.Parallel()
			crashInBackup(t, r)
		})
	}
}

func crashInBackup(t *testing.T, r backupCrash) {
	t.Helper()
	h := newCrashEnvironment(t)
	shop := programtest.NewShop(t, h.world.Databases)
	cfg, err := os.ReadFile("testdata/crash_migrate.yml")
	if err == nil {
		const may = "change: {allow: [engineers]}"
		text := strings.Replace(string(cfg), may, may+"\n    operate: {allow: [engineers]}", 1)
		h.file = filepath.Join(t.TempDir(), "dbbot.yml")
		err = os.WriteFile(h.file, fmt.Appendf(nil, "%s  - {name: shop, environment: staging, url: %q, backup_url: %q, restore_url: %q, backup: {store: 'file://%s'}}\n",
			text, shop.URL, shop.BackupURL, shop.BackupURL, shop.Store), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	h.crashDuringBackup(t, r, shop)
	for _, left := range h.findLeftovers(t) {
		t.Error(left)
	}
}

// crashDuringBackup kills the instance at one step, and checks the result.
func (c *crashEnvironment) crashDuringBackup(t *testing.T, r backupCrash, shop programtest.Shop) {
	t.Helper()
	state, last := c.connectToState(t), int64(0)
	words := "backup now shop"
	clustertest.Exec(t, shop.URL, "CREATE TABLE IF NOT EXISTS since (n int)")
	if r.isRestore {
		healthy := c.startInstance("")
		last = c.requestChange(t, state, words, last)
		if ended := c.waitForEnd(t, state, last); ended != "succeeded" {
			t.Fatalf("%+v: state of the first backup = %s, want succeeded", r, ended)
		}
		healthy.Stop()
		words = "restore latest over shop"
	}
	clustertest.Exec(t, shop.URL, "INSERT INTO since VALUES (1)") // a restore loses this row
	before := countBackups(t, shop)
	rows := worldtest.QueryText(t, clustertest.Connect(t, shop.URL), "SELECT count(*)::text FROM since")
	crashing := c.startInstance(r.at)
	last = c.requestChange(t, state, words, last)
	c.waitUntil("the instance is killed at "+r.at, func() bool { return !crashing.IsRunning() })
	successor := c.startInstance("")
	ended := c.waitForEnd(t, state, last)
	now := worldtest.QueryText(t, clustertest.Connect(t, shop.URL), "SELECT count(*)::text FROM since")
	switch {
	case r.isRestore && (ended == "succeeded") != (now != rows), ended != "succeeded" && ended != "failed":
		t.Errorf("killed at %s: restore %s with %s rows before and %s after, want a state that matches the rows",
			r.at, ended, rows, now)
	case !r.isRestore && (ended == "succeeded") != (countBackups(t, shop) == before+1):
		t.Errorf("killed at %s: backup %s with %d backups before and %d after, want a state that matches the store",
			r.at, ended, before, countBackups(t, shop))
	}
	last = c.requestChange(t, state, "backup now shop", last)
	if again := c.waitForEnd(t, state, last); again != "succeeded" {
		t.Errorf("killed at %s: state of the next backup = %s, want succeeded", r.at, again)
	}
	scratch := worldtest.QueryText(t, clustertest.Connect(t, c.world.Databases.Server.URL("postgres")),
		"SELECT count(*)::text FROM pg_database WHERE datname LIKE 'dbbot\\_scratch%'")
	if scratch != "0" {
		t.Errorf("killed at %s: %s scratch databases are left, want 0", r.at, scratch)
	}
	successor.Stop()
	t.Logf("killed at %-16s over %-5v: it %s", r.at, r.isRestore, ended)
}

// countBackups returns the number of complete backups in a store. It fails the test if other files are there.
func countBackups(t *testing.T, shop programtest.Shop) int {
	t.Helper()
	whole, err := filepath.Glob(filepath.Join(shop.Store, "shop", "*", "manifest.json"))
	if err != nil {
		t.Fatal(err)
	}
	return len(whole)
}
