package main

import (
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// storedExamples has a folder for each commit that wrote a format. Each is what newInstallation leaves after the
// program of that commit has applied one migration, requested a second one, taken a backup and exported its audit log.
// The files state.sql and shop.sql come from `pg_dump --inserts`.
const storedExamples = "testdata/stored"

func TestStoredExamplesOfEarlierReleasesOpen(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	examples, err := os.ReadDir(storedExamples)
	testkit.FailOnError(t, err)

	for _, example := range examples {
		t.Run(example.Name(), func(t *testing.T) {
			t.Parallel()
			i := loadStoredExample(t, filepath.Join(storedExamples, example.Name()))
			i.expectOutput("OK: entries 1 to", "audit", "verify", "--file", "audit.jsonl")
			i.serve(thisVersion, func() {
				i.expectOutput("OK: entries 1 to", "audit", "verify")
				i.expectOutput("1_notes", "ask", "request", "1")
				i.expectOutput("2_index", "ask", "request", "2")
				i.expectOutput("1 pending", "ask", "migrate", "status", "shop")
			})
			i.expectUpgradedState()
			i.expectBackupsToRestore()
		})
	}
}

func loadStoredExample(t *testing.T, folder string) *installation {
	t.Helper()
	i := newEmptyInstallation(t)
	testkit.FailOnError(t, os.CopyFS(i.dir, os.DirFS(folder)))
	i.env = append(i.env,
		"DATABASE_URL="+i.databaseURL, "DBBOT_STATE_URL="+i.stateURL, "STORE="+i.store, "LISTEN="+i.httpAddress)

	for file, databaseURL := range map[string]string{"shop.sql": i.databaseURL, "state.sql": i.stateURL} {
		dump, err := os.ReadFile(filepath.Join(folder, file))
		testkit.FailOnError(t, err)
		clustertest.Exec(t, databaseURL, string(dump))
	}
	return i
}

func (i *installation) expectOutput(want string, args ...string) {
	i.t.Helper()
	const exitWarning = 1
	if got := i.runWithExitCodeUpTo(exitWarning, thisVersion, args...); !strings.Contains(got, want) {
		i.t.Errorf("%q prints\n%s\nwant %q", args, got, want)
	}
}

func (i *installation) expectUpgradedState() {
	i.t.Helper()
	for sql, want := range map[string]string{
		"SELECT state FROM dbbot.requests WHERE id = 1":                      "succeeded",
		"SELECT (result IS NOT NULL)::text FROM dbbot.requests WHERE id = 1": "true",
		"SELECT count(*)::text FROM pg_class WHERE relname LIKE 'river%'":    "0",
	} {
		if got := clustertest.QueryText(i.t, i.stateURL, sql); got != want {
			i.t.Errorf("%s: got %s, want %s", sql, got, want)
		}
	}
}

func (i *installation) expectBackupsToRestore() {
	i.t.Helper()
	const isOlderSQL = "SELECT (current_setting('server_version_num')::int < 150000)::text"
	if clustertest.QueryText(i.t, i.databaseURL, isOlderSQL) == "true" {
		i.t.Skip("the backups are from PostgreSQL 15")
	}
	backups, err := os.ReadDir(filepath.Join(i.dir, "store", "shop"))
	testkit.FailOnError(i.t, err)

	const rowsSQL = "SELECT string_agg(orders::text, ' ' ORDER BY id) FROM orders"
	want := clustertest.QueryText(i.t, i.databaseURL, rowsSQL)
	for _, backup := range backups {
		id := backup.Name()
		i.run(thisVersion, "verify", id, "--store", i.store)
		i.expectOutput("by restoring it", "backup", "show", id, "--store", i.store)

		name := strings.ReplaceAll(id, "-", "_")
		i.run(thisVersion, "restore", id, "into", name, "--store", i.store)
		restored, err := url.Parse(i.databaseURL)
		testkit.FailOnError(i.t, err)
		restored.Path = name
		if got := clustertest.QueryText(i.t, restored.String(), rowsSQL); got != want {
			i.t.Errorf("%s restores the rows %s, want %s", id, got, want)
		}
		clustertest.Exec(i.t, i.databaseURL, "DROP DATABASE "+name+" WITH (FORCE)")
	}
}
