package planner

import (
	"fmt"
	"strings"
	"testing"
)

// The expectations come from version 3.5.0 of the CLI.
func TestLoadOrdersAndIgnoresFilesLikeSupabaseCLI(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		entries []string
		want    string
	}{
		"versions are text": {
			[]string{"20240102000000_Gift Notes.sql", "20240101000000_a.sql", "9_c.sql", "0009_short.up.sql", "seed.sql", "README.md", "old/1_a.sql"},
			"[0009_short.up 20240101000000_a 20240102000000_Gift Notes 9_c] [] [seed.sql] []",
		},
		"a short version and a longer one":     {[]string{"20260420010000_b.sql", "20260420_a.sql"}, "[20260420_a 20260420010000_b] [] [] []"},
		"names that are nearly right":          {[]string{"20240101000000_a.sql", "20240102000000-b.sql", "20240103000000 c.SQL"}, "[20240101000000_a] [] [20240102000000-b.sql 20240103000000 c.SQL] [The Supabase CLI ignores 20240102000000-b.sql. Rename it to 20240102000000_b.sql. The Supabase CLI ignores 20240103000000 c.SQL. Rename it to 20240103000000_c.sql.]"},
		"an old first file":                    {[]string{"20211208000000_init.sql", "20211208000001_init.sql"}, "[20211208000001_init] [] [20211208000000_init.sql] [The Supabase CLI skips 20211208000000_init.sql, because old projects used this name for their defaults. To run it, rename it.]"},
		"a newer first file":                   {[]string{"20211209000000_init.sql"}, "[20211209000000_init] [] [] []"},
		"golang-migrate's files in its folder": {[]string{"1_a.up.sql", "1_a.down.sql"}, "[1_a.down 1_a.up] [Version 1 has two files: 1_a.down.sql and 1_a.up.sql. The Supabase CLI fails at the second one.] [] []"},
		"the folder above":                     {[]string{"config.toml", "seed.sql", "migrations/20240101000000_a.sql"}, "[] [The folder has no supabase migrations. Set dir to migrations.] [seed.sql] []"},
		"an empty folder":                      {nil, "[] [] [] []"},
		"a link out of it":                     {[]string{"1_a.sql>/etc/hostname"}, "[1_a] [1_a.sql cannot be read: path escapes from parent.] [] []"},
	} {
		set := loadFolder(t, Supabase, test.entries...)
		if got := fmt.Sprint(Names(set.Migrations), set.Faults, set.IgnoredFiles, set.Notes); got != test.want {
			t.Errorf("%s\ngot  %s\nwant %s", name, got, test.want)
		}
	}
}

// The CLI drops a byte order mark, also in the statements that it stores.
func TestLoadStripsByteOrderMarkFromSupabaseFile(t *testing.T) {
	t.Parallel()
	set := loadFolder(t, Supabase, "1_a.sql=\ufeffSELECT 1;")
	if up := set.Migrations[0].Up; string(up.SQL) != "SELECT 1;" || up.Sum != newFile("", "SELECT 1;").Sum {
		t.Errorf("%q, sum %s, want the text and the checksum without the mark", up.SQL, up.Sum)
	}
}

func supabaseSet(names ...string) MigrationSet {
	set := MigrationSet{Tool: Supabase}
	for _, n := range names {
		set.Migrations = append(set.Migrations, Migration{Name: n, Up: newFile(n+".sql", "up "+n)})
	}
	return set
}

// has returns a history with these versions, but without statements, as the first versions of the CLI left it.

func supabaseHistory(versions ...string) History {
	h := History{Tool: Supabase}
	for _, v := range versions {
		h.Rows = append(h.Rows, HistoryRow{Version: v})
	}
	return h
}

func TestSupabaseStatusClassifiesMigrationsByHistoryRows(t *testing.T) {
	t.Parallel()
	three := supabaseSet("1_a", "2_b", "3_c")
	historyWithSQL := func(sql string) History {
		h := supabaseHistory("1", "2")
		h.Rows[1].Checksum = supabaseSum([]byte(sql))
		return h
	}
	failedHistory := supabaseHistory("1")
	failedHistory.Rows = append(failedHistory.Rows, HistoryRow{Version: "2", Name: "2_b", Dirty: true})
	for name, test := range map[string]struct {
		history History
		want    string
	}{
		"the tool never ran":         {History{TableMissing: true}, `at "" applied [] pending [1_a 2_b 3_c] broken [] unknown [] edited [] older [] unsure [] faults []`},
		"in the middle":              {supabaseHistory("1", "2"), `at "2" applied [1_a 2_b] pending [3_c] broken [] unknown [] edited [] older [] unsure [] faults []`},
		"older than what ran":        {supabaseHistory("1", "3"), `at "3" applied [1_a 3_c] pending [2_b] broken [] unknown [] edited [] older [2_b] unsure [] faults []`},
		"not in the folder":          {supabaseHistory("1", "2", "25"), `at "25" applied [1_a 2_b] pending [3_c] broken [] unknown [25] edited [] older [] unsure [] faults []`},
		"as its statements say":      {historyWithSQL("up 2_b"), `at "2" applied [1_a 2_b] pending [3_c] broken [] unknown [] edited [] older [] unsure [] faults []`},
		"white space does not count": {historyWithSQL("up\r\n2_b;\n"), `at "2" applied [1_a 2_b] pending [3_c] broken [] unknown [] edited [] older [] unsure [] faults []`},
		"edited since":               {historyWithSQL("up 2_x"), `at "2" applied [1_a 2_b] pending [3_c] broken [] unknown [] edited [2_b] older [] unsure [] faults []`},
		"failed while dbbot ran it":  {failedHistory, `at "1" applied [1_a] pending [3_c] broken [2_b] unknown [] edited [] older [] unsure [] faults []`},
	} {
		if got := formatStatus(three.CompareWith(test.history)); got != test.want {
			t.Errorf("%s\ngot  %s\nwant %s", name, got, test.want)
		}
	}
}

func TestSupabasePlansUpAndMarksButRefusesDownAndForce(t *testing.T) {
	t.Parallel()
	three := supabaseSet("1_a", "2_b", "3_c")
	resolve := func(name string, applied bool) func(Status) string {
		return func(v Status) string {
			m, err := v.PlanMarkAppliedOrRolledBack(name, applied)
			if err != nil {
				return formatSteps(nil, err)
			}
			return m.Name + " then at " + v.VersionAfterMark(m, applied)
		}
	}
	accepted := supabaseHistory("1", "25")
	accepted.Accepted = []AcceptedDifference{{Name: "25"}}
	failedHistory := supabaseHistory("1")
	failedHistory.Rows = append(failedHistory.Rows, HistoryRow{Version: "2", Name: "2_b", Dirty: true})
	for name, test := range map[string]struct {
		history History
		plan    func(Status) string
		want    string
	}{
		"all of them":              {History{TableMissing: true}, planUp(0, ""), "↑1_a →1, ↑2_b 1→2, ↑3_c 2→3"},
		"up to a version":          {supabaseHistory("1"), planUp(0, "2"), "↑2_b 1→2"},
		"up to a name":             {supabaseHistory("1"), planUp(0, "2_b"), "↑2_b 1→2"},
		"the older one, too":       {supabaseHistory("1", "3"), planUp(0, ""), "↑2_b 3→2"},
		"one that is not here":     {supabaseHistory("1", "25"), planUp(0, ""), "no: The folder lacks 25, which the database has applied. The Supabase CLI refuses to continue. | Check that the folder is right and up to date. If this is intended, use migrate accept. To correct the history, use migrate resolve 25 rolled-back."},
		"not here, and accepted":   {accepted, planUp(1, ""), "↑2_b 25→2"},
		"down":                     {supabaseHistory("1", "2"), planDown(1), "no: 2_b cannot be undone: the Supabase CLI has no down migrations. | Write a new migration that reverts it, or restore a backup."},
		"down by its version":      {supabaseHistory("1", "2"), planGoto("1"), "no: 2_b cannot be undone: the Supabase CLI has no down migrations. | Write a new migration that reverts it, or restore a backup."},
		"behind one that failed":   {failedHistory, planUp(0, ""), "no: Migration 2_b failed. dbbot runs nothing more. | Check the tables, then mark it as applied or rolled back with migrate resolve."},
		"that one counts":          {failedHistory, resolve("2_b", true), "2_b then at 2"},
		"that one does not":        {failedHistory, resolve("2", false), "2_b then at 1"},
		"taken out of the history": {supabaseHistory("1", "25"), resolve("25", false), "25 then at 1"},
		"below the highest":        {supabaseHistory("1", "3"), resolve("2", true), "2_b then at 3"},
		"applied already":          {supabaseHistory("1", "2"), resolve("2", true), "no: 2_b is already applied. | "},
		"never applied":            {supabaseHistory("1"), resolve("2", false), "no: 2 is not in the migration history, so it cannot be removed. | "},
		"nowhere":                  {supabaseHistory("1"), resolve("7", true), "no: The folder has no version 7. | The last one is 3_c."},
	} {
		if got := test.plan(three.CompareWith(test.history)); got != test.want {
			t.Errorf("%s\ngot  %s\nwant %s", name, got, test.want)
		}
	}
	if _, err := three.CompareWith(supabaseHistory("1")).PlanForceRecordedVersion("2"); err == nil || !strings.Contains(err.Error(), "The Supabase CLI has no force") {
		t.Errorf("force: %v, want an error that the CLI has no force", err)
	}
}

func TestSupabaseRowHasStatementsOfFileWithOtherComments(t *testing.T) {
	t.Parallel()
	fromCLI := HistoryRow{Statements: []string{"SELECT '-- a' -- first", "SELECT 2", "-- the end"}}
	fromAPI := HistoryRow{Statements: []string{"SELECT '-- a';\nSELECT 2;\n"}}
	for sql, want := range map[string]bool{
		"-- Why; and how\nSELECT '-- a'; SELECT 2;": true,
		"select /* a; b */ '-- a';;\r\nselect 2":    true,
		"SELECT '-- a'; SELECT 2; -- SELECT 3;":     true,

		"SELECT '-- b'; SELECT 2;":           false,
		"SELECT '-- a'; -- SELECT 2;":        false,
		"SELECT '-- a'; SELECT 2; SELECT 3;": false,
	} {
		for _, row := range []HistoryRow{fromCLI, fromAPI} {
			if got := row.HasStatementsOf(newFile("", sql)); got != want {
				t.Errorf("%q in %q: got %t, want %t", sql, row.Statements, got, want)
			}
		}
	}
}
