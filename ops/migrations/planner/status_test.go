package planner

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

var (
	noon       = time.Date(2026, 3, 4, 12, 0, 0, 0, time.UTC)
	finishedAt = noon.Add(time.Second)
)

func newFile(path, sql string) *File {
	sum := sha256.Sum256([]byte(sql))
	return &File{Path: path, SQL: []byte(sql), Sum: hex.EncodeToString(sum[:])}
}

// golangMigrateSet returns a golang-migrate folder with an up and a down file for each version.
func golangMigrateSet(versions ...uint64) MigrationSet {
	set := MigrationSet{Tool: GolangMigrate}
	for _, v := range versions {
		name := fmt.Sprintf("%d_%c", v, 'a'+rune(v%26))
		set.Migrations = append(set.Migrations, Migration{Name: name, Version: v, Up: newFile(name+".up.sql", "up "+name), Down: newFile(name+".down.sql", "down "+name)})
	}
	return set
}

func prismaSet(names ...string) MigrationSet {
	set := MigrationSet{Tool: Prisma}
	for _, n := range names {
		set.Migrations = append(set.Migrations, Migration{Name: n, Up: newFile(n+"/migration.sql", "up "+n), Down: newFile(n+"/down.sql", "down "+n)})
	}
	return set
}

func historyAtVersion(version string, dirty bool, own ...RecordedStep) History {
	return History{Tool: GolangMigrate, Rows: []HistoryRow{{Version: version, Dirty: dirty}}, RecordedSteps: own}
}

func prismaHistory(records ...HistoryRow) History { return History{Tool: Prisma, Rows: records} }

func finishedRow(name string) HistoryRow {
	return HistoryRow{Name: name, Finished: &finishedAt}
}

func failedRow(name string) HistoryRow { return HistoryRow{Name: name} }

func rolledBackRow(r HistoryRow) HistoryRow {
	r.RolledBack = &finishedAt
	return r
}

// recordedStep returns dbbot's record of an applied version from the folder of numbered.
func recordedStep(from string, version uint64) RecordedStep {
	m := golangMigrateSet(version).Migrations[0]
	return RecordedStep{Request: 1, Name: m.Name, Sum: m.Up.Sum, From: from, At: noon}
}

func asDownStep(o RecordedStep) RecordedStep {
	o.Down = true
	return o
}

// formatStatus formats the whole status on one line.
func formatStatus(v Status) string {
	return fmt.Sprintf("at %q applied %v pending %v broken %v unknown %v edited %v older %v unsure %v faults %v",
		v.CurrentVersion, Names(v.Applied), Names(v.Pending), v.Failed, v.MissingFromFolder, v.Edited, v.OutOfOrder, v.Unconfirmed, v.Faults)
}

func TestStatusClassifiesMigrationsByGolangMigrateAndPrismaHistory(t *testing.T) {
	three, names := golangMigrateSet(1, 2, 10), prismaSet("1_a", "2_b", "3_c")
	with := func(r HistoryRow, sum string) HistoryRow {
		r.Checksum = sum
		return r
	}
	changed := recordedStep("1", 2)
	changed.Sum = "0"
	for name, test := range map[string]struct {
		set     MigrationSet
		history History
		want    string
	}{
		"the tool never ran":       {three, History{TableMissing: true}, `at "" applied [] pending [1_b 2_c 10_k] broken [] unknown [] edited [] older [] unsure [] faults []`},
		"in the middle":            {three, historyAtVersion("2", false), `at "2" applied [1_b 2_c] pending [10_k] broken [] unknown [] edited [] older [] unsure [] faults []`},
		"all applied":              {three, historyAtVersion("10", false), `at "10" applied [1_b 2_c 10_k] pending [] broken [] unknown [] edited [] older [] unsure [] faults []`},
		"failed":                   {three, historyAtVersion("2", true), `at "2" applied [1_b] pending [10_k] broken [2] unknown [] edited [] older [] unsure [] faults []`},
		"a version without a file": {three, historyAtVersion("3", false), `at "3" applied [1_b 2_c] pending [10_k] broken [] unknown [3] edited [] older [] unsure [] faults []`},
		"a version beyond all":     {three, historyAtVersion("99", false), `at "99" applied [1_b 2_c 10_k] pending [] broken [] unknown [99] edited [] older [] unsure [] faults []`},
		"the first down failed":    {three, historyAtVersion("-1", true), `at "-1" applied [] pending [1_b 2_c 10_k] broken [-1] unknown [] edited [] older [] unsure [] faults []`},
		"two rows": {
			three,
			History{Rows: []HistoryRow{{Version: "1"}, {Version: "2"}}},
			`at "1" applied [1_b] pending [2_c 10_k] broken [] unknown [] edited [] older [] unsure [] faults [The tool's table has 2 rows instead of one, and the tool reads any of them.]`,
		},

		"dbbot ran them all":            {three, historyAtVersion("10", false, recordedStep("", 1), recordedStep("1", 2), recordedStep("2", 10)), `at "10" applied [1_b 2_c 10_k] pending [] broken [] unknown [] edited [] older [] unsure [] faults []`},
		"edited since":                  {three, historyAtVersion("10", false, recordedStep("", 1), changed, recordedStep("2", 10)), `at "10" applied [1_b 2_c 10_k] pending [] broken [] unknown [] edited [2_c] older [] unsure [] faults []`},
		"added below later":             {three, historyAtVersion("10", false, recordedStep("", 1), recordedStep("1", 10)), `at "10" applied [1_b 10_k] pending [] broken [] unknown [] edited [] older [2_c] unsure [] faults []`},
		"added below the first":         {three, historyAtVersion("10", false, recordedStep("", 2), recordedStep("2", 10)), `at "10" applied [2_c 10_k] pending [] broken [] unknown [] edited [] older [1_b] unsure [] faults []`},
		"by hand between, or never":     {three, historyAtVersion("10", false, recordedStep("", 1), recordedStep("2", 10)), `at "10" applied [1_b 2_c 10_k] pending [] broken [] unknown [] edited [] older [] unsure [2_c] faults []`},
		"before dbbot came":             {three, historyAtVersion("10", false, recordedStep("2", 10)), `at "10" applied [1_b 2_c 10_k] pending [] broken [] unknown [] edited [] older [] unsure [] faults []`},
		"undone by dbbot, then by hand": {three, historyAtVersion("10", false, recordedStep("", 1), recordedStep("1", 2), asDownStep(recordedStep("2", 2))), `at "10" applied [1_b 2_c 10_k] pending [] broken [] unknown [] edited [] older [] unsure [2_c 10_k] faults []`},
		"leapt over, undone, run":       {three, historyAtVersion("10", false, recordedStep("", 1), recordedStep("1", 10), asDownStep(recordedStep("10", 10)), recordedStep("1", 2), recordedStep("2", 10)), `at "10" applied [1_b 2_c 10_k] pending [] broken [] unknown [] edited [] older [] unsure [] faults []`},
		"the file was deleted":          {golangMigrateSet(1, 10), historyAtVersion("10", false, recordedStep("", 1), recordedStep("1", 2), recordedStep("2", 10)), `at "10" applied [1_b 10_k] pending [] broken [] unknown [2_c] edited [] older [] unsure [] faults []`},
		"deleted, but undone before":    {golangMigrateSet(1, 10), historyAtVersion("10", false, recordedStep("", 1), recordedStep("1", 2), asDownStep(recordedStep("2", 2)), recordedStep("1", 10)), `at "10" applied [1_b 10_k] pending [] broken [] unknown [] edited [] older [] unsure [] faults []`},

		"Prisma never ran":      {names, History{TableMissing: true}, `at "" applied [] pending [1_a 2_b 3_c] broken [] unknown [] edited [] older [] unsure [] faults []`},
		"an older one is added": {names, prismaHistory(finishedRow("1_a"), finishedRow("3_c")), `at "3_c" applied [1_a 3_c] pending [2_b] broken [] unknown [] edited [] older [2_b] unsure [] faults []`},
		"in another order":      {names, prismaHistory(finishedRow("1_a"), finishedRow("3_c"), finishedRow("2_b")), `at "2_b" applied [1_a 2_b 3_c] pending [] broken [] unknown [] edited [] older [] unsure [] faults []`},
		"a failed one":          {names, prismaHistory(finishedRow("1_a"), failedRow("2_b"), failedRow("2_b")), `at "1_a" applied [1_a] pending [3_c] broken [2_b] unknown [] edited [] older [] unsure [] faults []`},
		"rolled back, so again": {names, prismaHistory(finishedRow("1_a"), rolledBackRow(failedRow("2_b"))), `at "1_a" applied [1_a] pending [2_b 3_c] broken [] unknown [] edited [] older [] unsure [] faults []`},
		"rolled back, then done": {
			names, prismaHistory(rolledBackRow(failedRow("1_a")), finishedRow("1_a")),
			`at "1_a" applied [1_a] pending [2_b 3_c] broken [] unknown [] edited [] older [] unsure [] faults []`,
		},
		"undone": {names, prismaHistory(finishedRow("1_a"), rolledBackRow(finishedRow("2_b"))), `at "1_a" applied [1_a] pending [2_b 3_c] broken [] unknown [] edited [] older [] unsure [] faults []`},
		"a directory was deleted": {
			names, prismaHistory(finishedRow("0_gone"), finishedRow("1_a"), finishedRow("2_b"), finishedRow("3_c")),
			`at "3_c" applied [1_a 2_b 3_c] pending [] broken [] unknown [0_gone] edited [] older [] unsure [] faults []`,
		},
		"a file was edited": {
			names, prismaHistory(with(finishedRow("1_a"), names.Migrations[0].Up.Sum), with(finishedRow("2_b"), names.Migrations[0].Up.Sum)),
			`at "2_b" applied [1_a 2_b] pending [3_c] broken [] unknown [] edited [2_b] older [] unsure [] faults []`,
		},
		"edited before it was rolled back": {
			names, prismaHistory(rolledBackRow(with(failedRow("1_a"), "0")), with(finishedRow("1_a"), names.Migrations[0].Up.Sum)),
			`at "1_a" applied [1_a] pending [2_b 3_c] broken [] unknown [] edited [] older [] unsure [] faults []`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			if got := formatStatus(test.set.CompareWith(test.history)); got != test.want {
				t.Errorf("got  %s\nwant %s", got, test.want)
			}
		})
	}
}

func TestStatusListsMigrationsWithoutDownSQLAsIrreversible(t *testing.T) {
	set := golangMigrateSet(1, 2, 3)
	set.Migrations[0].Down = nil
	set.Migrations[2].Down = newFile("3_d.down.sql", "-- later")
	if got := set.CompareWith(historyAtVersion("2", false)).Irreversible; !slices.Equal(got, []string{"1_b", "3_d"}) {
		t.Errorf("got %v, want [1_b 3_d]", got)
	}
}

func TestChecksumMatchesAcrossLineEndingsAndUnpaddedFormat(t *testing.T) {
	sum := func(s string) string { return newFile("", s).Sum }
	unix, dos := "a\nb\n", "a\r\nb\r\n"
	for _, test := range []struct {
		sum, sql string
		want     bool
	}{
		{sum(unix), unix, true},
		{sum(dos), unix, true},
		{sum(unix), dos, true},
		{sum(dos), dos, true},
		{sum("a\r\nb\n"), "a\r\nb\n", true},
		{sum("a\nc\n"), unix, false},
		{sum("a\nb"), unix, false},
		{sum("\ufeff" + unix), unix, false},
		{"", unix, false},
		{unpaddedSum(), "29", true},
		{unpaddedSum(), "30", false},
		{sum("29")[1:], "29", false},
	} {
		if got := MatchesSumIgnoringLineEndings(test.sum, []byte(test.sql)); got != test.want {
			t.Errorf("%q, %.10s…: got %v, want %v", test.sql, test.sum, got, test.want)
		}
	}
}

// unpaddedSum is the checksum of "29" as old engines wrote it. sha256("29") has a byte below 16.
func unpaddedSum() string {
	sum, legacy := sha256.Sum256([]byte("29")), ""
	for _, b := range sum {
		legacy += fmt.Sprintf("%x", b)
	}
	return legacy
}

// Whatever was applied, in whatever order: no migration is both applied and pending, and none is missing.
func TestPrismaStatusAccountsForEveryFileAndHistoryRow(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var names []string
		for i := range rapid.IntRange(0, 20).Draw(t, "files") {
			names = append(names, fmt.Sprintf("%02d", i))
		}
		var records []HistoryRow
		for _, i := range rapid.SliceOf(rapid.IntRange(0, 25)).Draw(t, "rows") {
			r := failedRow(fmt.Sprintf("%02d", i))
			if rapid.Bool().Draw(t, "finished") {
				r = finishedRow(r.Name)
			}
			if rapid.Bool().Draw(t, "rolled back") {
				r = rolledBackRow(r)
			}
			records = append(records, r)
		}
		got := prismaSet(names...).CompareWith(prismaHistory(records...))
		for _, name := range names {
			hasValidRow := slices.ContainsFunc(records, func(r HistoryRow) bool { return r.Name == name && r.RolledBack == nil })
			if hasValidRow == slices.Contains(Names(got.Pending), name) {
				t.Fatalf("%s: has a valid row = %v, pending = %v, want it pending only without such a row",
					name, hasValidRow, Names(got.Pending))
			}
			if slices.Contains(Names(got.Applied), name) && (!hasValidRow || slices.Contains(Names(got.Pending), name)) {
				t.Fatalf("%s: applied = %v, want only migrations with a valid row that are not pending",
					name, Names(got.Applied))
			}
		}
		for _, r := range records {
			if r.RolledBack == nil && !slices.Contains(names, r.Name) && !slices.Contains(append(got.MissingFromFolder, got.Failed...), r.Name) {
				t.Fatalf("%s is neither missing nor failed, want one of them", r.Name)
			}
		}
	})
}

// Other line endings and a byte order mark are no edit. A new space is one.
func TestLineEndingsAndByteOrderMarkDoNotCountAsMigrationEdit(t *testing.T) {
	const unix, dos, marked = "CREATE TABLE a ();\nSELECT 1;\n", "CREATE TABLE a ();\r\nSELECT 1;\r\n", "\ufeffCREATE TABLE a ();\r\nSELECT 1;\r\n"
	for _, ran := range []string{unix, dos, marked} {
		for now, want := range map[string]bool{unix: false, dos: false, marked: false, unix + " ": true, "": true} {
			if got := isEdited(newFile("a", ran).Sum, newFile("a", now)); got != want {
				t.Errorf("%q, then %q: got %v, want %v", ran, now, got, want)
			}
		}
	}
}
