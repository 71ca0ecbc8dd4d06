package backupcmd

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// After each typing mistake, dbbot says what to type.
func TestBackupCommandsExplainWrongArguments(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	d := newBareMachine(t)
	d.expectExit(0, "backup", "now", "--store", d.store, "-d", "orders", "--encrypt-to", d.recipient, "-i", d.key)
	out, _ := d.expectExit(0, "backup", "list", "--store", d.store, "--json")
	d.expectContains(out, `"database":"orders"`, `"good":true`, `"encrypted":true`)
	folder, _ := filepath.Glob(strings.TrimPrefix(d.store, "file://") + "/orders/orders-*")
	wrongKey := filepath.Join(t.TempDir(), "other.txt")
	if err := os.WriteFile(wrongKey, []byte("AGE-SECRET-KEY-1HUNTER2"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, tt := range map[string]struct {
		args     []string
		code     int
		wantText string
	}{
		"no store":                {[]string{"backup", "list"}, 2, "With --store, you need no configuration file"},
		"not a store":             {[]string{"backup", "list", "--store", "ftp://backups"}, 2, "dbbot cannot store backups in ftp://"},
		"a folder, a name":        {[]string{"backup", "list", "orders", "--store", strings.TrimPrefix(d.store, "file://")}, 0, "orders-"},
		"another name":            {[]string{"backup", "list", "users", "--store", strings.TrimPrefix(d.store, "file://")}, 1, "It has backups of orders."},
		"two slashes":             {[]string{"backup", "list", "--store", "file://var/backups"}, 2, "three slashes"},
		"a secret in the URL":     {[]string{"backup", "list", "--store", "s3://AKIA:hunter2@bucket/x"}, 2, "must not contain a user or password"},
		"missing folder":          {[]string{"backup", "list", "--store", d.store + "/nowhere"}, 1, "/nowhere does not exist"},
		"a folder too low":        {[]string{"backup", "list", "--store", d.store + "/orders"}, 1, "is the folder above it"},
		"one backup's folder":     {[]string{"restore", "latest", "into", "x", "--store", "file://" + folder[0]}, 1, "two folders above it"},
		"a folder too high":       {[]string{"backup", "list", "--store", "file://" + filepath.Dir(strings.TrimPrefix(d.store, "file://"))}, 1, "The backups are in its folder " + filepath.Base(d.store)},
		"another database":        {[]string{"backup", "list", "--store", d.store, "-d", "users"}, 1, "It has backups of orders."},
		"no such backup":          {[]string{"restore", "orders-1999", "into", "x", "--store", d.store}, 2, "There is no complete backup orders-1999"},
		"no such id":              {[]string{"restore", "orders-19990101-000000-0000", "into", "x", "--store", d.store}, 1, "There is no backup orders-19990101"},
		"no key":                  {[]string{"restore", "latest", "into", "x", "--store", d.store}, 2, "Name the file of the age key with --identity"},
		"not a key":               {[]string{"restore", "latest", "into", "x", "--store", d.store, "-i", wrongKey}, 1, "begins with AGE-SECRET-KEY-"},
		"no key file":             {[]string{"verify", "--store", d.store, "-i", "nowhere"}, 2, "nowhere cannot be read"},
		"reading without a key":   {[]string{"verify", "--store", d.store, "--how", "read"}, 2, "--how checksum"},
		"a password":              {[]string{"restore", "latest", "into", "x", "--store", d.store, "-i", d.key, "-s", "postgres://u:hunter2@h/d"}, 2, "PGPASSWORD"},
		"a password, hidden":      {[]string{"restore", "latest", "into", "x", "--store", d.store, "-i", d.key, "-s", "postgres://h/d?password=hunter2"}, 2, "PGPASSWORD"},
		"no server there":         {[]string{"restore", "latest", "into", "x", "--store", d.store, "-i", d.key, "-s", "postgres://" + clustertest.UnusedAddress(t) + "/d"}, 1, "dbbot: "},
		"nothing to back up":      {[]string{"backup", "now", "--store", d.store, "-d", "orders", "-s", "postgres://" + clustertest.UnusedAddress(t) + "/d"}, 1, "No backup of orders can be taken"},
		"no destination":          {[]string{"restore", "latest", "--store", d.store}, 2, "<backup> into <new database>"},
		"over a missing database": {[]string{"restore", "latest", "over", "nothing_there", "--store", d.store, "-i", d.key}, 1, "nothing_there"},
		"two names":               {[]string{"backup", "now", "orders", "--store", d.store, "-d", "users"}, 2, "The argument names orders, but --database names users"},
		"two names to list":       {[]string{"backup", "list", "users", "--store", d.store, "-d", "orders"}, 2, "The argument names users, but --database names orders"},
		"the same name twice":     {[]string{"backup", "list", "orders", "--store", d.store, "-d", "orders"}, 0, "orders-"},
		"id of another database":  {[]string{"restore", filepath.Base(folder[0]), "into", "x", "--store", d.store, "-d", "users"}, 2, "is a backup of orders, but --database names users"},
		"no database name":        {[]string{"backup", "now", "--store", d.store}, 2, "--database must be a short name"},
		"not a name":              {[]string{"backup", "now", "--store", d.store, "-d", "../etc"}, 2, "--database must be a short name"},
		"not a recipient":         {[]string{"backup", "now", "--store", d.store, "-d", "orders", "--encrypt-to", "age1nonsense"}, 1, "age"},
	} {
		t.Run(name, func(t *testing.T) {
			code, out, errs := programtest.Run(t, d.vars, tt.args...)
			if output := out + errs; code != tt.code || !strings.Contains(output, tt.wantText) || strings.Contains(output, "hunter2") || strings.Contains(output, "/db ") {
				t.Errorf("exit %d, want %d and %q in:\n%s", code, tt.code, tt.wantText, output)
			}
		})
	}
}

// dbbot finds a damaged backup, and does not restore it.
func TestDamagedBackupFailsVerificationAndIsNotRestored(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	d := newBareMachine(t)
	d.expectExit(0, "backup", "now", "--store", d.store, "-d", "orders")
	archive, err := filepath.Glob(strings.TrimPrefix(d.store, "file://") + "/orders/*/archive*")
	if err != nil || len(archive) != 1 {
		t.Fatalf("archives = %q, %v, want one", archive, err)
	}
	content, err := os.ReadFile(archive[0])
	if err != nil {
		t.Fatal(err)
	}
	content[len(content)/2] ^= 1
	if err := os.WriteFile(archive[0], content, 0o600); err != nil {
		t.Fatal(err)
	}
	out, _ := d.expectExit(1, "verify", "--store", d.store, "--how", "checksum")
	d.expectContains(out, "FAILED verification")
	_, errs := d.expectExit(1, "restore", "latest", "into", d.live+"_damaged", "--store", d.store)
	d.expectContains(errs, "cannot be restored")
	if left := d.listDatabases(d.live + "_damaged"); len(left) > 0 {
		t.Errorf("databases after the failed restore = %q, want none", left)
	}
	d.expectExit(1, "backup", "show", "--store", d.store)

	if err := os.WriteFile(archive[0], content[:len(content)/2], 0o600); err != nil {
		t.Fatal(err)
	}
	_, errs = d.expectExit(1, "backup", "list", "--store", d.store)
	d.expectContains(errs, "is not a complete backup", "should have")
	_, errs = d.expectExit(1, "restore", "latest", "into", "x", "--store", d.store)
	d.expectContains(errs, "No backup there is complete")
}
