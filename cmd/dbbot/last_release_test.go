package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// During an upgrade, replicas of two versions run side by side, and after it people may go back. So each version must work with the tables and
// the backups of the other one. .ci/run builds the last release and sets DBBOT_LAST_RELEASE to its path.
func TestLastReleaseOnTheSameData(t *testing.T) {
	lastRelease := os.Getenv("DBBOT_LAST_RELEASE")
	if lastRelease == "" {
		t.Skip("the last release was not built")
	}
	for name, programs := range map[string][2]string{"upgrade": {lastRelease, os.Args[0]}, "downgrade": {os.Args[0], lastRelease}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, url := t.TempDir(), clustertest.NewDatabase(t)
			clustertest.Exec(t, url, "CREATE TABLE orders (id int PRIMARY KEY, total numeric, weight float8, twice int GENERATED ALWAYS AS (id * 2) STORED)",
				"INSERT INTO orders SELECT n, n / 7.0, n / 7.0 FROM generate_series(1, 1000) n")
			store := "file://" + filepath.Join(dir, "store")
			text := fmt.Sprintf(`groups: {leads: {users: [U0LEE]}}
policy: [{environments: ["*"], read: {allow: [everyone]}, operate: {allow: [leads]}}]
databases: [{name: shop, environment: production, url: %[1]q, backup_url: %[1]q, restore_url: %[1]q, backup: {store: %[2]q}}]
state: {url: %[1]q}
`, url, store)
			if err := os.WriteFile(filepath.Join(dir, "dbbot.yml"), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			run := func(program string, args ...string) string {
				t.Helper()
				c := exec.CommandContext(t.Context(), program, args...)
				c.Dir, c.Env = dir, append(os.Environ(), programtest.AsProgramVariable+"=yes", "DBBOT_AUDIT_KEY="+strings.Repeat("a1b2c3d4", 8), "DBBOT_SERVER_URL="+url)
				out, err := c.CombinedOutput()
				if err != nil {
					t.Fatalf("%s %s: %v\n%s", filepath.Base(program), strings.Join(args, " "), err, out)
				}
				return string(out)
			}
			for _, program := range programs {
				run(program, "audit", "export") // creates the tables, and adds an entry
				run(program, "audit", "verify")
				run(program, "backup", "now", "shop")
				for _, reader := range programs {
					run(reader, "verify", "latest", "--store", store)
				}
			}
			for _, program := range programs {
				if list := run(program, "backup", "list", "--store", store); strings.Count(list, "by restoring it") < len(programs) {
					t.Errorf("%s lists\n%s", filepath.Base(program), list)
				}
			}
		})
	}
}
