package backupcmd

import (
	"crypto/rand"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"filippo.io/age"
	"github.com/dbbot/dbbot/ops/testkit"
)

// bareMachine is a machine with only a store, a key and a server: no configuration file, no Slack, no state database.
type bareMachine struct {
	t          *testing.T
	vars       map[string]string
	store, key string
	recipient  string
	url, live  string // the database in the backups, and its name
}

func newBareMachine(t *testing.T) bareMachine {
	t.Helper()
	server := programtest.TakeDatabases(t).Server // the test checks which databases restores leave there
	name := "day_" + strings.ToLower(rand.Text())
	clustertest.Exec(t, server.URL("postgres"), "CREATE DATABASE "+name)
	url := server.URL(name)
	clustertest.Exec(t, url, `CREATE TABLE shipment (id int PRIMARY KEY, place text);
		INSERT INTO shipment SELECT i, 'place ' || i FROM generate_series(1, 500) i`)
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		t.Fatal(err)
	}
	day := bareMachine{
		t: t, store: "file://" + t.TempDir(), key: filepath.Join(t.TempDir(), "key.txt"), recipient: identity.Recipient().String(),
		vars: map[string]string{"DBBOT_SERVER_URL": url}, url: url, live: url[strings.LastIndex(url, "/")+1:],
	}
	day.live, _, _ = strings.Cut(day.live, "?")
	if err := os.WriteFile(day.key, []byte("# made by age-keygen\n"+identity.String()+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return day
}

// expectExit runs the program, expects an exit code, and returns the output.
func (b bareMachine) expectExit(want int, args ...string) (out, errs string) {
	b.t.Helper()
	code, out, errs := programtest.Run(b.t, b.vars, args...)
	if code != want {
		b.t.Fatalf("dbbot %s: exit %d, want %d\n%s%s", strings.Join(args, " "), code, want, out, errs)
	}
	return out, errs
}

func (b bareMachine) expectContains(text string, wanted ...string) {
	b.t.Helper()
	for _, want := range wanted {
		if !strings.Contains(text, want) {
			b.t.Errorf("%q is not in:\n%s", want, text)
		}
	}
}

// countRows returns the number of rows in the live database.
func (b bareMachine) countRows() (n int) {
	b.t.Helper()
	conn := clustertest.Connect(b.t, b.url)
	defer conn.Close(b.t.Context())
	if err := conn.QueryRow(b.t.Context(), "SELECT count(*) FROM shipment").Scan(&n); err != nil {
		b.t.Fatal(err)
	}
	return n
}

// listDatabases returns the databases with this name, and all scratch databases.
func (b bareMachine) listDatabases(name string) (found []string) {
	b.t.Helper()
	conn := clustertest.Connect(b.t, b.url)
	defer conn.Close(b.t.Context())
	err := conn.QueryRow(b.t.Context(), "SELECT coalesce(array_agg(datname::text), '{}') FROM pg_database WHERE datname = $1 OR datname LIKE 'dbbot_scratch%'", name).Scan(&found)
	if err != nil {
		b.t.Fatal(err)
	}
	return found
}

// TestBackupVerifyAndRestoreWorkWithoutConfiguration takes a backup, finds it by the store's URL alone, verifies it, restores it next to the live database,
// replaces the live database, undoes that, and drops the replaced database.
func TestBackupVerifyAndRestoreWorkWithoutConfiguration(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	d := newBareMachine(t)
	out, _ := d.expectExit(0, "backup", "now", "--store", d.store, "-d", "orders", "--encrypt-to", d.recipient, "-i", d.key, "--why", "a test")
	d.expectContains(out, "was taken: 1 table", "was read completely and is intact (level read)")

	out, _ = d.expectExit(0, "backup", "list", "--store", d.store)
	d.expectContains(out, "orders-20", "read, not restored", "encrypted")
	out, _ = d.expectExit(0, "backup", "show", "--store", d.store)
	d.expectContains(out, "public.shipment", "500", "age -d -i key.txt", d.recipient, "a test")
	out, _ = d.expectExit(0, "backup", "show", "--store", d.store, "--json")
	var b backup.Backup
	if err := json.Unmarshal([]byte(out), &b); err != nil || b.By != services.TerminalRequester || !b.PassedVerification() || b.Contents.Tables[0].Rows != 500 {
		t.Errorf("want a verified backup of 500 rows by the terminal; got %v: %s", err, out)
	}

	out, _ = d.expectExit(0, "verify", "--store", d.store, "-i", d.key)
	d.expectContains(out, "was restored and equals its manifest")
	out, _ = d.expectExit(0, "verify", string(b.ID), "--store", d.store, "--how", "checksum", "--json")
	d.expectContains(out, `"How":"checksum"`, `"ID":"`+string(b.ID)+`"`)

	out, errs := d.expectExit(0,
		"restore", "latest", "into", d.live+"_new", "--store", d.store, "-i", d.key, "--look", "--json")
	d.expectContains(out, `{"Name":"`+d.live+`_new"`, `"NeededBytes":`)
	d.expectContains(errs, "dbbot restores it into "+d.live+"_new on")
	out, _ = d.expectExit(0, "restore", "latest", "into", d.live+"_new", "--store", d.store, "-i", d.key)
	d.expectContains(out, d.live+"_new is restored from "+string(b.ID))
	_, errs = d.expectExit(1, "restore", "latest", "into", d.live+"_new", "--store", d.store, "-i", d.key)
	d.expectContains(errs, "already exists")
}

// A restore over the live database, its undo and the final drop each ask for the name first.
func TestRestoreOverLiveDatabaseNeedsConfirmationAndCanBeUndone(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	d := newBareMachine(t)
	d.expectExit(0, "backup", "now", "--store", d.store, "-d", "orders")
	d.expectExit(0, "verify", "--store", d.store)
	clustertest.Exec(t, d.url, "DELETE FROM shipment WHERE id > 10")
	clustertest.Exec(t, d.url, "ANALYZE shipment")
	d.vars["DBBOT_SERVER_URL"] = strings.Replace(d.url, "/"+d.live, "/postgres", 1)

	over := []string{"restore", "latest", "over", d.live, "--store", d.store}
	_, errs := d.expectExit(1, append(over, "--confirm", "another")...)
	d.expectContains(errs, "Nothing was changed", "shipment has 10 rows now, and 500 rows in the backup.", "will be closed and kept as")
	if n := d.countRows(); n != 10 {
		t.Errorf("rows without confirmation = %d, want 10", n)
	}
	out, _ := d.expectExit(0, append(over, "--confirm", d.live)...)
	d.expectContains(out, d.live+" is restored from", "The previous database is kept as")
	if n := d.countRows(); n != 500 {
		t.Errorf("rows after the restore = %d, want 500", n)
	}
	for _, action := range []string{"release", "undo"} {
		out, _ = d.expectExit(0, "restore", action, d.live, "--look", "--json", "--confirm", d.live)
		d.expectContains(out, `"LiveName":"`+d.live+`"`)
	}
	d.expectExit(1, "restore", "undo", d.live, "--confirm", "no")
	out, _ = d.expectExit(0, "restore", "undo", d.live, "--confirm", d.live)
	d.expectContains(out, "now has the data from before the restore")
	if n := d.countRows(); n != 10 {
		t.Errorf("rows after the undo = %d, want 10", n)
	}

	_, errs = d.expectExit(1, "restore", "undo", d.live, "--confirm", "no")
	d.expectContains(errs, "has the restored data. It will replace "+d.live)
	out, _ = d.expectExit(0, "restore", "undo", d.live, "--confirm", d.live)
	d.expectContains(out, "now has the restored data. The data from before the restore is kept as")
	if n := d.countRows(); n != 500 {
		t.Errorf("rows after the second undo = %d, want 500", n)
	}

	_, errs = d.expectExit(1, "restore", "release", d.live, "--confirm", "no")
	_, name, _ := strings.Cut(errs, "--confirm ")
	d.expectExit(0, "restore", "release", d.live, "--confirm", strings.TrimSuffix(strings.TrimSpace(name), "."))
	_, errs = d.expectExit(1, "restore", "undo", d.live)
	d.expectContains(errs, "There is no previous database of "+d.live)
}
