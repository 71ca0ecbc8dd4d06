package report

import (
	"fmt"
	"io/fs"
	"maps"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

// edits has the new content of files. An empty text deletes a file.
type edits map[string]string

// branchPair is a repository whose configured branch and pull request each edit the same ancestor.
type branchPair struct {
	planner.Repository
	ancestor, base, head edits
}

func (branchPair) FindBaseBranch(planner.Commit) string { return "" }

func (branchPair) FindCommonAncestor(string, string) (string, error) { return "ancestor", nil }

func (b branchPair) ReadFolderOrLastKnown(_, revision string, _ time.Duration) (fs.FS, planner.Commit, error) {
	texts, files := maps.Clone(b.ancestor), fstest.MapFS{}
	maps.Copy(texts, map[string]edits{"": b.base, "#12": b.head}[revision])
	for name, text := range texts {
		if text != "" {
			files[name] = &fstest.MapFile{Data: []byte(text)}
		}
	}
	return files, planner.Commit{ID: revision}, nil
}

// expectMerge wants the names of the change's own migrations, and then the levels and rules of its findings.
func (b branchPair) expectMerge(t *testing.T, tool planner.Tool, want string) {
	t.Helper()
	set, err := planner.Folder{Tool: tool, Repository: b, Revision: "#12", IsAfterMerge: true}.Load()
	if err != nil {
		t.Fatal(err)
	}

	findings := ops.Map(CheckMerge(set, nil), func(f Finding) string { return strings.TrimSpace(string(f.Level) + " " + f.Rule) })
	if got := fmt.Sprint(planner.Names(ops.Filter(set.Migrations, set.Change.AddsOrEdits)), findings); got != want {
		t.Errorf("%s: got %s, want %s", tool, got, want)
	}
}

const firstSQL, secondSQL, thirdSQL = "SELECT 1;", "SELECT 2;", "SELECT 3;"

func TestMergeHasOnlyChangesSinceCommonAncestor(t *testing.T) {
	const a, b, c = "20260101000000_a", "20260102000000_b", "20260103000000_c"
	for tool, suffix := range map[planner.Tool]string{
		planner.GolangMigrate: ".up.sql", planner.Supabase: ".sql", planner.Prisma: "/migration.sql", planner.Drizzle: "/migration.sql",
	} {
		expect := func(base, head edits, want string) {
			t.Helper()
			branchPair{ancestor: edits{a + suffix: firstSQL}, base: base, head: head}.expectMerge(t, tool, want)
		}
		addB, addC := edits{b + suffix: secondSQL}, edits{c + suffix: thirdSQL}

		expect(addB, addC, "["+c+"] []")
		expect(addB, addB, "[] []")
		expect(edits{a + suffix: secondSQL}, addC, "["+c+"] []")
		expect(edits{a + suffix: "", b + suffix: firstSQL}, addC, "["+c+"] []")
		expect(addB, edits{a + suffix: ""}, "[] [warning deleted-migration]")
		expect(addB, edits{a + suffix: thirdSQL}, "["+a+"] [severe edited-migration]")
		expect(addB, edits{b + suffix: thirdSQL}, "["+b+"] [severe]")
		if tool != planner.Drizzle {
			expect(addB, edits{a + suffix: "", c + suffix: firstSQL}, "["+c+"] [severe renamed-migration]")
		}
	}
}

func TestMergeFindsTakenAndOvertakenNumber(t *testing.T) {
	for _, tt := range []struct {
		tool       planner.Tool
		base, head edits
		want       string
	}{
		{planner.GolangMigrate, edits{"2_b.up.sql": firstSQL}, edits{"2_a.up.sql": secondSQL}, "[2_a] [severe folder]"},
		{planner.GolangMigrate, edits{"2_b.up.sql": firstSQL}, edits{"2_c.up.sql": secondSQL}, "[] [severe folder]"},
		{planner.GolangMigrate, edits{"3_b.up.sql": firstSQL}, edits{"2_a.up.sql": secondSQL}, "[2_a] [severe out-of-order]"},
		{planner.GolangMigrate, edits{"2_a.up.sql": firstSQL, "2_b.up.sql": firstSQL}, edits{"3_c.up.sql": secondSQL}, "[3_c] []"},
		{planner.Supabase, edits{"2_b.sql": firstSQL}, edits{"2_a.sql": secondSQL}, "[2_a] [severe folder]"},
		{planner.Supabase, edits{"3_b.sql": firstSQL}, edits{"2_a.sql": secondSQL}, "[2_a] [warning out-of-order]"},
		{planner.Supabase, edits{"2_b.sql": firstSQL}, edits{"3_a.sql": secondSQL}, "[3_a] []"},
	} {
		branchPair{ancestor: edits{}, base: tt.base, head: tt.head}.expectMerge(t, tt.tool, tt.want)
	}
}

func TestMergeFollowsJournalOfDrizzle(t *testing.T) {
	const journal = "meta/_journal.json"
	list := func(tags ...string) string {
		entries := ops.Map(tags, func(tag string) string { return fmt.Sprintf(`{"tag": %q, "when": %c}`, tag, tag[0]) })
		return `{"entries": [` + strings.Join(entries, ",") + "]}"
	}
	add := func(tag string) edits { return edits{journal: list("2_a", tag), tag + ".sql": secondSQL} }

	for want, branches := range map[string]branchPair{
		"[3_b] []":                          {head: add("3_b")},
		"[4_c] [severe]":                    {base: add("3_b"), head: add("4_c")},
		"[1_c] [severe out-of-order]":       {head: add("1_c")},
		"[] [warning ignored-file]":         {base: add("3_b"), head: edits{"4_c.sql": thirdSQL}},
		"[3_b] [warning deleted-migration]": {head: edits{journal: list("3_b"), "3_b.sql": secondSQL}},
		"[3_b] [severe folder]":             {head: edits{journal: list("2_a", "3_b")}},
	} {
		branches.ancestor = edits{journal: list("2_a"), "2_a.sql": firstSQL}
		branches.expectMerge(t, planner.Drizzle, want)
	}
}

func TestMergeJudgesOnlyUpSectionAndVersion(t *testing.T) {
	for _, tool := range []planner.Tool{planner.Goose, planner.Dbmate} {
		file := tool.FormatMigration(firstSQL)
		expect := func(head edits, want string) {
			t.Helper()
			branchPair{ancestor: edits{"2_a.sql": file}, head: head}.expectMerge(t, tool, want)
		}

		expect(edits{"2_a.sql": file + "\n" + secondSQL}, "[] []")
		expect(edits{"2_a.sql": tool.FormatMigration(secondSQL)}, "[2_a] [severe edited-migration]")
		expect(edits{"2_a.sql": "", "2_b.sql": file}, "[2_b] []")
		expect(edits{"2_a.sql": "", "3_a.sql": file}, "[3_a] [severe renamed-migration]")
	}
}
