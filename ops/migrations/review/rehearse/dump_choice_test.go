package rehearse

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// installFakeDumps puts programs on the PATH that only print their version.
func installFakeDumps(t *testing.T, majors ...int) {
	t.Helper()
	var dirs []string
	for _, major := range majors {
		dir := t.TempDir()
		script := fmt.Appendf(nil, "#!/bin/sh\necho 'pg_dump (PostgreSQL) %d.1'\n", major)
		for _, name := range []string{"pg_dump", "pg_dumpall", "pg_restore"} {
			testkit.FailOnError(t, os.WriteFile(filepath.Join(dir, name), script, 0o700))
		}
		dirs = append(dirs, dir)
	}
	t.Setenv("PATH", strings.Join(append(dirs, os.Getenv("PATH")), string(filepath.ListSeparator)))
}

func TestSchemaIsDumpedWithTheFewestRoundTripsInFormThatServerAccepts(t *testing.T) {
	url := clustertest.NewDatabase(t)
	live := openLive(t, Options{Alias: "orders", URL: ops.Secret(url)})
	defer live.Close()
	installFakeDumps(t, 15, 16, 17, 18, 19)

	const partitions = `CREATE TABLE logs (id int PRIMARY KEY) PARTITION BY LIST (id);
		CREATE TABLE other_logs PARTITION OF logs DEFAULT`
	for _, tt := range []struct {
		addedSQL         string
		wantDumpByServer map[int]int
	}{
		{partitions, map[int]int{15: 18, 17: 18, 18: 18, 19: 19}},
		{"CREATE TABLE a (); CREATE TABLE b () INHERITS (a)", map[int]int{15: 16, 17: 17, 18: 18, 19: 19}},
	} {
		clustertest.Exec(t, url, tt.addedSQL)
		database, err := readRealDatabase(t.Context(), live)
		testkit.FailOnError(t, err)

		for server, want := range tt.wantDumpByServer {
			database.version = server * 10000
			if programs, err := database.findQuickestDump(); err != nil || programs.Major != want {
				t.Errorf("server %d after %s: got %d and %v, want %d", server, tt.addedSQL, programs.Major, err, want)
			}
		}
	}
}
