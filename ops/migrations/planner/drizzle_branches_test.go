package planner

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
)

// These are changes as drizzle-kit 1.0 writes them into its snapshots.
const (
	dropNote       = `{"statementType":"drop_column","statementTarget":["column","public","orders","note"],"writes":["s|col|public.orders.note","n|col|public.orders.note","e|col|public.orders.note"],"reads":["n|tbl|public.orders","n|sch|public"]}`
	changeNote     = `{"statementType":"alter_column","statementTarget":["column","public","orders","note"],"writes":["s|colprop|public.orders.note.default"],"reads":["n|tbl|public.orders","n|sch|public","n|col|public.orders.note"]}`
	requireNote    = `{"statementType":"alter_column","statementTarget":["column","public","orders","note"],"writes":["s|colprop|public.orders.note.notNull"],"reads":["n|tbl|public.orders","n|sch|public","n|col|public.orders.note"],"sqlHash":"1f"}`
	renameOrders   = `{"statementType":"rename_table","statementTarget":["table","public","orders"],"writes":["s|tbl|public.orders","n|tbl|public.orders","s|tbl|public.sales","n|tbl|public.sales"],"reads":["n|sch|public"]}`
	createPayments = `{"statementType":"create_table","statementTarget":["table","public","payments"],"writes":["s|tbl|public.payments","n|tbl|public.payments","e|tbl|public.payments"],"reads":["n|sch|public"]}`
	ownSQL         = ""
)

func snapshotJSON(id int, parents []int, changes string) string {
	uuid := func(id int) string {
		return fmt.Sprintf("%08d-0000-4000-8000-000000000000", id)
	}
	kind, schema, parentIDs := "diff", `"deltas":[]`, []string{}
	for _, parent := range parents {
		parentIDs = append(parentIDs, uuid(parent))
	}
	if parents == nil {
		kind, schema, parentIDs = "base", `"ddl":[]`, []string{"00000000-0000-0000-0000-000000000000"}
	}
	parentsJSON, _ := json.Marshal(parentIDs)
	return fmt.Sprintf(`{"type":%q,"version":"10","dialect":"postgres","id":%q,"prevIds":%s,"footprints":[%s],%s}`, kind, uuid(id), parentsJSON, changes, schema)
}

// dbbot finds the contradictions that drizzle-kit check finds. With DRIZZLE, the real drizzle-kit reads the same folders.
func TestDrizzleBranchConflictsMatchDrizzleKitCheck(t *testing.T) {
	for name, c := range map[string]struct {
		branches []string // the changes of a migration on each branch
		isMerged bool
		want     string // the beginning of the only conflict
	}{
		"two changes of one column":         {branches: []string{dropNote, changeNote}, want: "20261222221802_b0 (drop column public.orders.note) and 20261222221803_b1 (alter column"},
		"a change in a renamed table":       {branches: []string{changeNote, renameOrders}, want: "20261222221802_b0 (alter column public.orders.note) and 20261222221803_b1 (rename table"},
		"three branches, one contradiction": {branches: []string{createPayments, renameOrders, changeNote}, want: "20261222221803_b1 (rename table"},
		"the same new table":                {branches: []string{createPayments, createPayments}, want: "20261222221802_b0 (create table"},
		"different tables":                  {branches: []string{createPayments, changeNote}},
		"the same repeatable statement":     {branches: []string{requireNote, requireNote}},
		"SQL that people wrote":             {branches: []string{ownSQL, renameOrders}},
		"one branch":                        {branches: []string{renameOrders}},
		"branches that are merged":          {branches: []string{dropNote, changeNote}, isMerged: true},
	} {
		files := map[string]string{"20261222221801_init/snapshot.json": snapshotJSON(1, nil, "")}
		var newest []int
		for i, changes := range c.branches {
			files[fmt.Sprintf("2026122222180%d_b%d/snapshot.json", i+2, i)] = snapshotJSON(i+2, []int{1}, changes)
			newest = append(newest, i+2)
		}
		if c.isMerged {
			files["20261222221809_merge/snapshot.json"] = snapshotJSON(9, newest, "")
		}
		for name := range files {
			files[strings.Replace(name, "snapshot.json", "migration.sql", 1)] = "SELECT 1;"
		}
		conflicts := loadDrizzleFiles(t, files).BranchConflicts
		if c.want == "" && len(conflicts) > 0 || c.want != "" && (len(conflicts) != 1 || !strings.HasPrefix(conflicts[0].String(), c.want)) {
			t.Errorf("%s: got %v, want a conflict that begins with %q", name, conflicts, c.want)
		}
		if packages := os.Getenv("DRIZZLE"); !testkit.IsShortened(t) && packages != "" {
			testkit.TrackFolders(t, packages)
			if output, err := checkWithDrizzle(t, packages, files); (err != nil) != (c.want != "") {
				t.Errorf("%s: drizzle-kit check returned %v: %s, want conflict %q", name, err, output, c.want)
			}
		}
	}
}

func checkWithDrizzle(t *testing.T, packages string, files map[string]string) ([]byte, error) {
	t.Helper()
	dir := t.TempDir()
	files["../drizzle.config.ts"] = `export default {dialect: "postgresql", out: ` + fmt.Sprintf("%q", filepath.Join(dir, "drizzle")) + `}`
	for name, text := range files {
		path := filepath.Join(dir, "drizzle", name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.CommandContext(t.Context(), "node", "node_modules/drizzle-kit/bin.js", "check", "--config", filepath.Join(dir, "drizzle.config.ts"))
	cmd.Dir = filepath.Join(packages, "one")
	return cmd.CombinedOutput()
}

// What can be deleted depends on the database: --fix-conflicts also deletes migrations that have run.
func TestDrizzleConflictAdviceDependsOnAppliedMigrations(t *testing.T) {
	set := loadDrizzleFiles(t, map[string]string{
		"20261222221801_init/migration.sql": "SELECT 1;", "20261222221801_init/snapshot.json": snapshotJSON(1, nil, ""),
		"20261222221802_a/migration.sql": "SELECT 2;", "20261222221802_a/snapshot.json": snapshotJSON(2, []int{1}, dropNote),
		"20261222221803_b/migration.sql": "SELECT 3;", "20261222221803_b/snapshot.json": snapshotJSON(3, []int{1}, changeNote),
	})
	var rows []HistoryRow
	for _, want := range []string{
		"drizzle-kit generate --fix-conflicts replaces both with a new migration.",
		"Delete the folder 20261222221803_b and those",
		"Run drizzle-kit generate --fix-conflicts, which replaces both with a new migration. Then mark",
	} {
		m := set.Migrations[len(rows)]
		rows = append(rows, HistoryRow{Name: m.Name, Version: m.Name[:14], Checksum: m.Up.Sum})
		sentences := set.CompareWith(History{Tool: Drizzle, Rows: rows}).BranchConflicts()
		if !slices.ContainsFunc(sentences, func(s string) bool { return strings.Contains(s, "refuses this folder. "+want) }) {
			t.Errorf("with %d applied: got %q, want %q", len(rows), sentences, want)
		}
	}
}
