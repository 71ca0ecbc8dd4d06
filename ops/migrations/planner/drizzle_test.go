package planner

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// drizzleFolders are what drizzle-kit writes: before 1.0 with each prefix of file names, and since 1.0.
var drizzleFolders = map[string][]string{
	"index":     {"0000_init.sql", "0001_prices.sql", "meta/_journal.json", "meta/0000_snapshot.json"},
	"timestamp": {"20261222221828_init.sql", "meta/_journal.json"},
	"supabase":  {"20261222221828_init.sql", "20261222221831_prices.sql", "meta/_journal.json"},
	"unix":      {"1766442508_init.sql", "meta/_journal.json"},
	"1.0":       {"20261222221828_init/migration.sql", "20261222221828_init/snapshot.json"},
}

// Another tool has no row for what Drizzle has applied, so that dbbot would run it again.
func TestOtherToolsRefuseDrizzleFolders(t *testing.T) {
	for name, files := range drizzleFolders {
		folder := fstest.MapFS{}
		for _, file := range files {
			folder[file] = &fstest.MapFile{Data: []byte("UPDATE price SET n = n * 2;")}
		}
		for _, tool := range []Tool{GolangMigrate, Prisma} {
			_, err := Folder{Tool: tool, Dir: "drizzle"}.loadFiles(folder, readLimits{MaxFileBytes, MaxFolderBytes, MaxFiles})
			if err == nil || !strings.Contains(err.Error(), "Drizzle") {
				t.Errorf("%s with tool %s: got %v, want an error that names Drizzle", name, tool, err)
			}
		}
		set, err := Folder{Tool: Supabase, Dir: "supabase/migrations"}.loadFiles(folder, readLimits{MaxFileBytes, MaxFolderBytes, MaxFiles})
		if err != nil || len(set.Notes) == 0 {
			t.Errorf("%s with Supabase: got notes %q, %v, want a note and no error", name, set.Notes, err)
		}
		r := &folderReader{files: folder, limits: readLimits{MaxFileBytes, MaxFolderBytes, MaxFiles}}
		if found, _ := r.searchForTools(); len(found) != 1 || found[0].name != string(Drizzle) {
			t.Errorf("%s: found %+v, want only Drizzle", name, found)
		}
	}
}

func loadDrizzleFiles(t *testing.T, files map[string]string) MigrationSet {
	t.Helper()
	folder := fstest.MapFS{}
	for name, text := range files {
		folder[name] = &fstest.MapFile{Data: []byte(text)}
	}
	set, err := Folder{Tool: Drizzle, Dir: "drizzle"}.loadFiles(folder, readLimits{MaxFileBytes, MaxFolderBytes, MaxFiles})
	if err != nil {
		t.Fatal(err)
	}
	return set
}

// buildJournal lists migrations that were generated in this order, one second after the other.
func buildJournal(tags ...string) string {
	var entries []string
	for i, tag := range tags {
		entries = append(entries, fmt.Sprintf(`{"tag":%q,"idx":%d,"when":%d,"version":"6"}`, tag, i, 1797977880000+1000*i))
	}
	return `{"entries":[` + strings.Join(entries, ",") + `],"dialect":"postgresql","version":"7"}`
}

func TestInvalidDrizzleFolderReportsFaultsAndIgnoredFiles(t *testing.T) {
	for name, c := range map[string]struct {
		files       map[string]string
		want        string // the beginning of the only fault
		wantIgnored []string
	}{
		"a file that is missing":      {files: map[string]string{"meta/_journal.json": buildJournal("0000_a")}, want: "0000_a.sql cannot be read"},
		"a merge conflict":            {files: map[string]string{"meta/_journal.json": "{\n<<<<<<< HEAD\n"}, want: "meta/_journal.json has an unresolved merge conflict"},
		"a broken journal":            {files: map[string]string{"meta/_journal.json": "{"}, want: "meta/_journal.json is not valid JSON"},
		"another database":            {files: map[string]string{"meta/_journal.json": `{"dialect":"mysql","entries":[]}`}, want: "These migrations are for mysql"},
		"an early journal":            {files: map[string]string{"meta/_journal.json": strings.Replace(buildJournal("0000_a"), "postgresql", "pg", 1), "0000_a.sql": ""}},
		"a name without a time":       {files: map[string]string{"add_tax/migration.sql": "SELECT 1"}, want: "The name of add_tax does not begin with a time"},
		"both formats":                {files: map[string]string{"meta/_journal.json": buildJournal(), "20261222221828_a/migration.sql": ""}, want: "The folder has the formats of Drizzle 1.0 and"},
		"a file that is not listed":   {files: map[string]string{"meta/_journal.json": buildJournal("0000_a"), "0000_a.sql": "", "0001_b.sql": ""}, wantIgnored: []string{"0001_b.sql"}},
		"a down file beside the file": {files: map[string]string{"meta/_journal.json": buildJournal("0000_a"), "0000_a.sql": "", "0000_a.down.sql": ""}},
	} {
		set := loadDrizzleFiles(t, c.files)
		hasWantedFault := len(set.Faults) == 1 && strings.HasPrefix(set.Faults[0], c.want)
		if c.want == "" && len(set.Faults) > 0 || c.want != "" && !hasWantedFault || !slices.Equal(set.IgnoredFiles, c.wantIgnored) {
			t.Errorf("%s: got faults %q, ignored %q, want fault %q, ignored %q",
				name, set.Faults, set.IgnoredFiles, c.want, c.wantIgnored)
		}
	}
}

func drizzleRow(second int, sum string) HistoryRow {
	return HistoryRow{Version: fmt.Sprintf("202612222218%02d", second), Checksum: sum}
}

// 1797977880 is 2026-12-22 22:18:00 UTC.
func TestDrizzleStatusClassifiesMigrationsByHistoryRows(t *testing.T) {
	files := map[string]string{"meta/_journal.json": buildJournal("0000_a", "0001_b", "0002_c")}
	for _, tag := range []string{"0000_a", "0001_b", "0002_c"} {
		files[tag+".sql"] = "CREATE TABLE t" + tag + " ()"
	}
	set := loadDrizzleFiles(t, files)
	sums := []string{set.Migrations[0].Up.Sum, set.Migrations[1].Up.Sum, set.Migrations[2].Up.Sum}
	a, b, c := drizzleRow(0, sums[0]), drizzleRow(1, sums[1]), drizzleRow(2, sums[2])
	edited, renamed := drizzleRow(1, "other"), drizzleRow(40, sums[2])
	withoutName := b
	withoutName.LacksName = true
	for name, c := range map[string]struct {
		rows                                             []HistoryRow
		applied, pending, outOfOrder, unconfirmed, edits int
		missing                                          []string
		note                                             string
	}{
		"nothing ran":                           {pending: 3},
		"all ran":                               {rows: []HistoryRow{a, b, c}, applied: 3},
		"one ran twice":                         {rows: []HistoryRow{a, b, b, c}, applied: 3},
		"merged late":                           {rows: []HistoryRow{a, c}, applied: 2, pending: 1, outOfOrder: 1},
		"older than the history":                {rows: []HistoryRow{c}, applied: 1, unconfirmed: 2},
		"an edited file":                        {rows: []HistoryRow{a, edited, c}, applied: 3, edits: 1},
		"the time has changed, the SQL has not": {rows: []HistoryRow{a, b, renamed}, applied: 3},
		"a branch that is not merged":           {rows: []HistoryRow{a, drizzleRow(30, "other")}, applied: 1, pending: 2, outOfOrder: 2, missing: []string{"20261222221830"}, note: "drizzle-kit skips all migrations that were generated before 2026-12-22 22:18 UTC"},
		"a row that Drizzle 1.0 does not know":  {rows: []HistoryRow{a, withoutName, c}, applied: 3, note: "Drizzle 1.0 will run"},
	} {
		v := set.CompareWith(History{Tool: Drizzle, Rows: c.rows})
		got := []int{len(v.Applied), len(v.Pending), len(v.OutOfOrder), len(v.Unconfirmed), len(v.Edited)}
		hasNote := len(v.Notes) == 1 && strings.HasPrefix(v.Notes[0], c.note)
		if !slices.Equal(got, []int{c.applied, c.pending, c.outOfOrder, c.unconfirmed, c.edits}) || !slices.Equal(v.MissingFromFolder, c.missing) || hasNote != (c.note != "") {
			t.Errorf("%s: got %v, missing %q, notes %q, want %+v", name, got, v.MissingFromFolder, v.Notes, c)
		}
	}
}

func TestFindDrizzleConfigReadsHistoryTableAndSchemaFilter(t *testing.T) {
	dir := t.TempDir()
	migrationsDir := filepath.Join(dir, "src", "drizzle")
	if err := os.MkdirAll(migrationsDir, 0o700); err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]DrizzleConfig{
		"export default defineConfig({ schema: './schema.ts', out: './drizzle' })":                          {},
		"export default { migrations: { table: 'log', schema: \"public\" }, schemaFilter: ['public'] }":     {Table: "public.log", HasSchemaFilter: true},
		"export default {\n  // schemaFilter: ['public'],\n  migrations: {\n    table: `journal`,\n  },\n}": {Table: "drizzle.journal"},
		`{"migrations": {"schema": "drizzle", "table": "__drizzle_migrations"}}`:                            {},
	} {
		path := filepath.Join(dir, "drizzle.config.ts")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		want.Path = path
		if got, err := FindDrizzleConfig(migrationsDir); err != nil || got != want {
			t.Errorf("%s: got %+v, %v, want %+v", text, got, err, want)
		}
	}
}

func TestEmptyDrizzleJournalIsNoWrongSetting(t *testing.T) {
	const journal = `{"dialect": "postgresql", "entries": []}`
	for want, files := range map[string]map[string]string{
		"": {drizzleJournal: journal},
		"The folder has no drizzle migrations. drizzle ignores 0000_a.sql.": {drizzleJournal: journal, "0000_a.sql": "SELECT 1"},
		"The folder has no drizzle migrations. Set dir to drizzle.":         {"drizzle/" + drizzleJournal: journal},
	} {
		if got := strings.Join(loadDrizzleFiles(t, files).Faults, " "); got != want {
			t.Errorf("got the faults %q, want %q", got, want)
		}
	}
}
