package apply

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// startServerWithTinyDisk gives a server the tablespace "tiny" on a disk of 2 MB.
func startServerWithTinyDisk(t *testing.T) *privateserver.Cluster {
	t.Helper()
	if os.Getuid() != 0 {
		t.Skip("only root may mount a disk")
	}
	server := clustertest.Start(t, nil)
	dir := filepath.Join(server.Dir, "tiny")
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("mount", "-t", "tmpfs", "-o", "size=2m", "none", dir).CombinedOutput(); err != nil {
		t.Skipf("no disk can be mounted here: %s", out)
	}
	t.Cleanup(func() { // runs before the server's own cleanup, which removes the folder
		if out, err := exec.Command("umount", "-l", dir).CombinedOutput(); err != nil {
			t.Errorf("umount failed with %v: %s", err, out)
		}
	})
	data, err := os.Stat(filepath.Join(server.Dir, "data"))
	if err != nil {
		t.Fatal(err)
	}
	owner := data.Sys().(*syscall.Stat_t)
	if err := os.Chown(dir, int(owner.Uid), int(owner.Gid)); err != nil {
		t.Fatal(err)
	}
	clustertest.Exec(t, server.URL("postgres"), "CREATE TABLESPACE tiny LOCATION '"+dir+"'")
	return server
}

// If the disk is full in the middle of a migration, the error has PostgreSQL's message and truly says what is applied.
func TestFullDiskDuringMigrationReportsWhichChangesRemain(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	server := startServerWithTinyDisk(t)
	fill := "CREATE TABLE filled (n int, text text) TABLESPACE tiny;\nINSERT INTO filled SELECT n, repeat(md5(n::text), 10) FROM generate_series(1, 20000) n;\n"
	for name, test := range map[string]struct {
		sql, wantText, state string
		leavesNothing        bool
	}{
		"transaction": {"CREATE TABLE a ();\n" + fill, "0002_next.up.sql, line 3: could not extend file", "1", true},
		"alone":       {"CREATE TABLE a ();\nVACUUM orders;\n" + fill, "3 statements of 0002_next were applied and remain.", "2 dirty", false},
		"as written":  {"BEGIN;\nCREATE TABLE a ();\n" + fill + "COMMIT;", "No changes of 0002_next remain.", "1", true},
		"an index":    {"INSERT INTO orders SELECT n, n FROM generate_series(10, 200000) n;\nCREATE INDEX CONCURRENTLY by_total ON orders (total) TABLESPACE tiny;", "The index public.by_total is unfinished", "2 dirty", false},
	} {
		t.Run(name, func(t *testing.T) {
			url := createDatabase(t, server, "full_"+strings.ReplaceAll(name, " ", "_"))
			f := writeFolder(t, planner.GolangMigrate, fileContents{"0001_first.up.sql": createOrdersSQL, "0002_next.up.sql": test.sql})
			report, err := runMigrations(t, url, 1, f, planAllUp)
			if err == nil || report.Failure == nil || report.Failure.Code != pgerrcode.DiskFull || report.Failure.NothingRemains != test.leavesNothing || len(report.FinishedSteps) != 1 {
				t.Fatalf("got %+v, %v, want a failure for a full disk after one step", report.Failure, err)
			}
			if !strings.Contains(err.Error(), test.wantText) || !strings.Contains(report.Failure.Message, "No space left on device") || strings.Contains(err.Error(), server.Dir) {
				t.Errorf("got %v, hint %s, want %q and PostgreSQL's message without the path",
					err, report.Failure.Hint, test.wantText)
			}
			if got := readVersion(t, url); got != test.state {
				t.Errorf("history = %s, want %v", got, test.state)
			}
			if left := clustertest.QueryText(t, url, "SELECT (to_regclass('a') IS NULL)::text"); name != "an index" && left != map[bool]string{true: "true", false: "false"}[test.leavesNothing] {
				t.Errorf("first table is missing = %s, want %t", left, test.leavesNothing)
			}
			clustertest.Exec(t, url, "DROP TABLE IF EXISTS filled", "DROP INDEX IF EXISTS by_total")
			waitUntilUnlocked(t, url)
		})
	}
}
