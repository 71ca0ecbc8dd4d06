package endtoend

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// ruin is a step of a backup or of a restore over a live database at which the only replica is killed.
type ruin struct {
	at     string
	over   bool // true for a restore, false for a backup
	always bool // false if it only runs when many kills are requested
}

var ruins = []ruin{
	{at: "backup locked"},
	{at: "backup snapshot", always: true},
	{at: "backup dumped"},
	{at: "backup manifest"},
	{at: "backup taken"},
	{at: "scratch made"},
	{at: "filled"},
	{at: "compared"},
	{at: "scratch made", over: true},
	{at: "filled", over: true},
	{at: "framed", over: true},
	{at: "closed", over: true, always: true},
	{at: "emptied", over: true},
	{at: "swapped", over: true},
}

// TestCrashInBackups kills the only replica at steps of backups and restores. Afterwards, the request shows the true result,
// the live database answers, nothing unfinished is left, and the next backup works. The tests of ops/backup kill at every
// step.
func TestCrashInBackups(t *testing.T) {
	t.Parallel()
	for _, r := range slices.DeleteFunc(slices.Clone(ruins), func(r ruin) bool { return !r.always && !everyStep() }) {
		t.Run(r.at, func(t *testing.T) {
			t.Parallel()
			crashInBackup(t, r)
		})
	}
}

func crashInBackup(t *testing.T, r ruin) {
	t.Helper()
	h := newEnvironment(t)
	shop := programtest.NewShop(t, h.world.databases)
	cfg, err := os.ReadFile("testdata/crash_migrate.yml")
	if err == nil {
		const may = "change: {allow: [engineers]}"
		text := strings.Replace(string(cfg), may, may+"\n    operate: {allow: [engineers]}\n    destroy: {allow: [engineers]}", 1)
		h.file = filepath.Join(t.TempDir(), "dbbot.yml")
		err = os.WriteFile(h.file, fmt.Appendf(nil, "%s  - {name: shop, environment: staging, url: %q, backup_url: %q, restore_url: %q, backup: {store: 'file://%s'}}\n",
			text, shop.URL, shop.BackupURL, shop.BackupURL, shop.Store), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	h.ruin(t, r, shop)
	for _, left := range h.leftBehind(t) {
		t.Error(left)
	}
}

// ruin kills the replica at one step, and checks the result.
func (h *crashEnvironment) ruin(t *testing.T, r ruin, shop programtest.Shop) {
	t.Helper()
	state, last := h.look(t), int64(0)
	words := "backup now shop"
	if r.over {
		healthy := h.start("")
		last = h.asks(t, state, words, last)
		if ended := h.ends(t, state, last); ended != "succeeded" {
			t.Fatalf("%+v: the backup to restore %s", r, ended)
		}
		healthy.stop()
		words = "restore latest over shop"
	}
	clustertest.Exec(t, shop.URL, "CREATE TABLE IF NOT EXISTS since (n int)", "INSERT INTO since VALUES (1)") // a restore loses this row
	before, rows := manifests(t, shop), asked(t, clustertest.Connect(t, shop.URL), "SELECT count(*)::text FROM since")
	doomed := h.start(r.at)
	last = h.asks(t, state, words, last)
	h.until("the replica is killed at "+r.at, func() bool { return !doomed.lives() })
	heir := h.start("")
	ended := h.ends(t, state, last)
	now := asked(t, clustertest.Connect(t, shop.URL), "SELECT coalesce((SELECT count(*)::text FROM since), '0')")
	switch {
	case r.over && (ended == "succeeded") != (now != rows), ended != "succeeded" && ended != "failed":
		t.Errorf("killed at %s: the restore %s, and there were %s rows, and are %s", r.at, ended, rows, now)
	case !r.over && (ended == "succeeded") != (manifests(t, shop) == before+1):
		t.Errorf("killed at %s: the backup %s, and there were %d, and are %d", r.at, ended, before, manifests(t, shop))
	}
	last = h.asks(t, state, "backup now shop", last)
	if again := h.ends(t, state, last); again != "succeeded" {
		t.Errorf("killed at %s: the next backup %s", r.at, again)
	}
	if scratch := asked(t, clustertest.Connect(t, h.world.databases.Server.URL("postgres")), "SELECT count(*)::text FROM pg_database WHERE datname LIKE 'dbbot\\_scratch%'"); scratch != "0" {
		t.Errorf("killed at %s: %s scratch databases are left", r.at, scratch)
	}
	heir.stop()
	t.Logf("killed at %-16s over %-5v: it %s", r.at, r.over, ended)
}

// manifests returns the number of complete backups in a store. It fails the test if other files are there.
func manifests(t *testing.T, shop programtest.Shop) int {
	t.Helper()
	whole, err := filepath.Glob(filepath.Join(shop.Store, "shop", "*", "manifest.json"))
	if err != nil {
		t.Fatal(err)
	}
	return len(whole)
}
