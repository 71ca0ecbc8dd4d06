package planner

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/dbbot/dbbot/ops"
)

// formatSteps formats the steps, for example "↑2_c 1→2".
func formatSteps(steps []Step, err error) string {
	if marked, ok := errors.AsType[*ops.Error](err); ok {
		return "no: " + marked.Message + " | " + marked.Hint
	}
	var all []string
	for _, s := range steps {
		sign := "↑"
		if s.Down {
			sign = "↓"
		}
		if !strings.HasPrefix(string(s.File().SQL), map[bool]string{false: "up ", true: "down "}[s.Down]+s.Migration.Name) {
			return "the wrong file: " + s.File().Path
		}
		all = append(all, fmt.Sprintf("%s%s %s→%s", sign, s.Migration.Name, s.From, s.To))
	}
	return strings.Join(all, ", ")
}

func planUp(n int, to string) func(Status) string {
	return func(v Status) string { return formatSteps(v.PlanUp(n, to)) }
}

func planDown(n int) func(Status) string {
	return func(v Status) string { return formatSteps(v.PlanDown(n)) }
}

func planGoto(to string) func(Status) string {
	return func(v Status) string { return formatSteps(v.PlanGoto(to)) }
}

func TestGolangMigratePlansUpDownAndGotoOrExplainsRefusal(t *testing.T) {
	three := golangMigrateSet(1, 2, 10)
	without := func(change func(*Migration)) MigrationSet {
		set := golangMigrateSet(1, 2, 10)
		change(&set.Migrations[1])
		return set
	}
	noUp, noDown := without(func(m *Migration) { m.Up = nil }), without(func(m *Migration) { m.Down = nil })
	emptyDown := without(func(m *Migration) { m.Down = newFile("2_c.down.sql", "-- to do\n;") })
	faulty := golangMigrateSet(1)
	faulty.Faults = []string{"Version 1 has two up files.", "And another."}
	ignored := golangMigrateSet(1)
	ignored.IgnoredFiles = []string{"2-b.up.sql"}
	for name, test := range map[string]struct {
		set     MigrationSet
		history History
		plan    func(Status) string
		want    string
	}{
		"all of them":             {three, History{TableMissing: true}, planUp(0, ""), "↑1_b →1, ↑2_c 1→2, ↑10_k 2→10"},
		"one":                     {three, historyAtVersion("1", false), planUp(1, ""), "↑2_c 1→2"},
		"up to":                   {three, historyAtVersion("1", false), planUp(0, "2"), "↑2_c 1→2"},
		"up to, by name":          {three, historyAtVersion("1", false), planUp(0, "10_k"), "↑2_c 1→2, ↑10_k 2→10"},
		"up to, zeros before":     {three, historyAtVersion("1", false), planUp(0, "0002"), "↑2_c 1→2"},
		"nothing to do":           {three, historyAtVersion("10", false), planUp(0, ""), "no: Nothing is pending: the database is at 10. | "},
		"nothing, but ignored":    {ignored, historyAtVersion("1", false), planUp(0, ""), "no: Nothing is pending: the database is at 1. | The tool ignores 2-b.up.sql."},
		"nothing, but older":      {three, historyAtVersion("10", false, recordedStep("", 1), recordedStep("1", 10)), planUp(0, ""), "no: Nothing is pending: the database is at 10. | Older, and possibly never applied: 2_c."},
		"too many":                {three, historyAtVersion("2", false), planUp(2, ""), "no: 2 cannot be applied: 1 migration is pending. | "},
		"fewer than none":         {three, historyAtVersion("2", false), planUp(-1, ""), "no: -1 cannot be applied: 1 migration is pending. | "},
		"up to an applied one":    {three, historyAtVersion("2", false), planUp(0, "1"), "no: 1_b is not pending: the database is at 2. | migrate goto moves to any version, up or down."},
		"up to nowhere":           {three, historyAtVersion("2", false), planUp(0, "3"), "no: The folder has no version 3. | The last one is 10_k."},
		"another's name":          {three, historyAtVersion("1", false), planUp(0, "2_x"), "no: The folder has no version 2_x. | The last one is 10_k."},
		"dirty":                   {three, historyAtVersion("2", true), planUp(0, ""), "no: Version 2 is dirty: a migration failed there. golang-migrate runs nothing more. | Check the tables with migrate status, then force the version that they match."},
		"dirty before all":        {three, historyAtVersion("-1", true), planUp(0, ""), "no: The down migration of the first version failed. golang-migrate runs nothing more. | Check the tables, then force the version that they match: none, or the first version."},
		"lost":                    {three, historyAtVersion("3", false), planUp(0, ""), "no: The database is at version 3, which is not in the folder. golang-migrate cannot continue from there. | Check that the folder is right and up to date. Otherwise restore the file, or force a version of the folder."},
		"a faulty folder":         {faulty, History{}, planUp(0, ""), "no: Version 1 has two up files. | Fix this first, and 1 other problem."},
		"no way up":               {noUp, historyAtVersion("1", false), planUp(0, ""), "no: 2_c has no up file. golang-migrate would mark it as applied and run nothing. | Add the file. It may be empty."},
		"no way up, but past":     {noUp, historyAtVersion("2", false), planUp(0, ""), "↑10_k 2→10"},
		"an empty folder":         {golangMigrateSet(), History{}, planUp(0, ""), "no: Nothing is pending: the database is at the beginning. | "},
		"one down":                {three, historyAtVersion("10", false), planDown(1), "↓10_k 10→2"},
		"all down":                {three, historyAtVersion("10", false), planDown(3), "↓10_k 10→2, ↓2_c 2→1, ↓1_b 1→"},
		"none down":               {three, historyAtVersion("10", false), planDown(0), "no: 0 cannot be undone: 3 migrations are applied. | "},
		"more than all down":      {three, historyAtVersion("2", false), planDown(3), "no: 3 cannot be undone: 2 migrations are applied. | "},
		"nothing applied":         {three, History{TableMissing: true}, planDown(1), "no: There is no applied migration to undo. | "},
		"no down migration":       {noDown, historyAtVersion("10", false), planDown(2), "no: 2_c has no down file. golang-migrate would mark it as undone and run nothing. | Write one, or restore a backup."},
		"not that far":            {noDown, historyAtVersion("10", false), planDown(1), "↓10_k 10→2"},
		"an empty down migration": {emptyDown, historyAtVersion("2", false), planDown(1), "no: 2_c.down.sql is empty: it would change the version, but no tables. | Write one, or restore a backup."},
		"down from dirty":         {three, historyAtVersion("2", true), planDown(1), "no: Version 2 is dirty: a migration failed there. golang-migrate runs nothing more. | Check the tables with migrate status, then force the version that they match."},
		"down what never ran":     {three, historyAtVersion("10", false, recordedStep("", 1), recordedStep("1", 10)), planDown(2), "no: 2_c never ran, so its down migration must not run. | To run it, give the file a number above 10."},
		"go up":                   {three, historyAtVersion("1", false), planGoto("10"), "↑2_c 1→2, ↑10_k 2→10"},
		"go down":                 {three, historyAtVersion("10", false), planGoto("1"), "↓10_k 10→2, ↓2_c 2→1"},
		"go before all":           {three, historyAtVersion("2", false), planGoto("none"), "↓2_c 2→1, ↓1_b 1→"},
		"go before all, there":    {three, History{TableMissing: true}, planGoto("none"), "no: There is no applied migration to undo. | "},
		"stay":                    {three, historyAtVersion("2", false), planGoto("2"), "no: The database is already at 2. | "},
		"go from the beginning":   {three, History{TableMissing: true}, planGoto("1"), "↑1_b →1"},
		"go nowhere":              {three, historyAtVersion("2", false), planGoto("7"), "no: The folder has no version 7. | The last one is 10_k."},
		"go from dirty":           {three, historyAtVersion("2", true), planGoto("1"), "no: Version 2 is dirty: a migration failed there. golang-migrate runs nothing more. | Check the tables with migrate status, then force the version that they match."},
	} {
		t.Run(name, func(t *testing.T) {
			if got := test.plan(test.set.CompareWith(test.history)); got != test.want {
				t.Errorf("got  %s\nwant %s", got, test.want)
			}
		})
	}
}

func TestPrismaPlansUpDownAndGotoOrExplainsRefusal(t *testing.T) {
	const baselineAdvice = "no: The database already has tables, but Prisma has no history here and refuses to " +
		"start (P3005). | Mark the migrations of these tables as applied: /db migrate baseline <version> " +
		"<database>. The version is the name of the last migration whose changes the database already has."
	onlyTables := History{TableMissing: true, HasApplicationTables: true}
	three := prismaSet("1_a", "2_b", "3_c")
	noDown := prismaSet("1_a", "2_b")
	noDown.Migrations[1].Down = nil
	for name, test := range map[string]struct {
		set     MigrationSet
		history History
		plan    func(Status) string
		want    string
	}{
		"all of them":                  {three, History{TableMissing: true}, planUp(0, ""), "↑1_a →1_a, ↑2_b 1_a→2_b, ↑3_c 2_b→3_c"},
		"tables, no migration history": {three, onlyTables, planUp(0, ""), baselineAdvice},
		"an empty history":             {three, History{HasApplicationTables: true}, planUp(1, ""), "↑1_a →1_a"},
		"an older one, too":            {three, prismaHistory(finishedRow("1_a"), finishedRow("3_c")), planUp(0, ""), "↑2_b 3_c→2_b"},
		"up to":                        {three, prismaHistory(finishedRow("1_a")), planUp(0, "2_b"), "↑2_b 1_a→2_b"},
		"a number is no name":          {three, prismaHistory(finishedRow("1_a")), planUp(0, "2"), "no: The folder has no migration 2. | The last one is 3_c."},
		"failed":                       {three, prismaHistory(finishedRow("1_a"), failedRow("2_b")), planUp(0, ""), "no: Migration 2_b failed. Prisma runs nothing more. | Check the tables, then mark it as applied or rolled back with migrate resolve."},
		"a directory was lost":         {three, prismaHistory(finishedRow("0_z"), finishedRow("1_a")), planUp(1, ""), "↑2_b 1_a→2_b"},
		"one down":                     {three, prismaHistory(finishedRow("1_a"), finishedRow("2_b")), planDown(1), "↓2_b 2_b→1_a"},
		"the last applied":             {three, prismaHistory(finishedRow("1_a"), finishedRow("3_c"), finishedRow("2_b")), planDown(2), "↓2_b 2_b→3_c, ↓3_c 3_c→1_a"},
		"no down migration":            {noDown, prismaHistory(finishedRow("1_a"), finishedRow("2_b")), planDown(1), "no: 2_b cannot be undone: it has no down.sql next to its migration.sql. | Write one, or restore a backup."},
		"go down":                      {three, prismaHistory(finishedRow("1_a"), finishedRow("2_b"), finishedRow("3_c")), planGoto("1_a"), "↓3_c 3_c→2_b, ↓2_b 2_b→1_a"},
		"go up":                        {three, prismaHistory(finishedRow("1_a")), planGoto("3_c"), "↑2_b 1_a→2_b, ↑3_c 2_b→3_c"},
		"undone is not undone":         {three, prismaHistory(finishedRow("1_a"), rolledBackRow(finishedRow("2_b"))), planDown(1), "↓1_a 1_a→"},
		"done, undone, done":           {three, prismaHistory(finishedRow("1_a"), rolledBackRow(finishedRow("2_b")), finishedRow("2_b")), planDown(2), "↓2_b 2_b→1_a, ↓1_a 1_a→"},
	} {
		t.Run(name, func(t *testing.T) {
			if got := test.plan(test.set.CompareWith(test.history)); got != test.want {
				t.Errorf("got  %s\nwant %s", got, test.want)
			}
		})
	}
}

// The steps down undo the steps up in reverse order, and each step begins where the previous one ended.
func TestDownStepsReverseUpSteps(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		versions := rapid.SliceOfNDistinct(rapid.Uint64Range(0, 40), 1, 10, rapid.ID).Draw(t, "versions")
		set := golangMigrateSet(sortVersions(versions)...)
		n := rapid.IntRange(1, len(versions)).Draw(t, "up")
		upSteps, err := set.CompareWith(History{TableMissing: true}).PlanUp(n, "")
		if err != nil {
			t.Fatal(err)
		}
		downSteps, err := set.CompareWith(historyAtVersion(upSteps[n-1].To, false)).PlanGoto(NoVersion)
		if err != nil || len(downSteps) != n {
			t.Fatalf("%v: %d steps up, back %d (%v), want as many back as up", versions, n, len(downSteps), err)
		}
		for i := range n {
			u, d := upSteps[i], downSteps[n-1-i]
			if u.Migration.Name != d.Migration.Name || u.From != d.To || u.To != d.From || i > 0 && u.From != upSteps[i-1].To {
				t.Fatalf("%v: step up = %+v, step down = %+v, want them to be inverse", versions, u, d)
			}
		}
	})
}

func sortVersions(versions []uint64) []uint64 {
	for i := range versions {
		for j := range i {
			if versions[i] < versions[j] {
				versions[i], versions[j] = versions[j], versions[i]
			}
		}
	}
	return versions
}

// dbbot does not run SQL again that the database already ran under a name that the folder no longer has.
func TestPlanUpRefusesSQLAlreadyAppliedUnderAnotherName(t *testing.T) {
	const cents, refresh, nothing = "UPDATE a SET b = b * 100;\n", "REFRESH MATERIALIZED VIEW c;", "-- This is an empty migration."
	prisma := func(name, sql string) HistoryRow {
		r := finishedRow(name)
		r.Checksum = newFile("", sql).Sum
		return r
	}
	own := func(version uint64, name, sql string) RecordedStep {
		return RecordedStep{Request: 1, Name: name, Sum: newFile("", sql).Sum, At: noon}
	}
	folder := func(tool Tool, files ...string) MigrationSet {
		set := MigrationSet{Tool: tool}
		for i := 0; i < len(files); i += 2 {
			version, _ := leadingNumber(files[i])
			set.Migrations = append(set.Migrations, Migration{Name: files[i], Version: version, Up: newFile(files[i], files[i+1])})
		}
		return set
	}
	for name, test := range map[string]struct {
		set     MigrationSet
		history History
		want    string
	}{
		"renamed":            {folder(Prisma, "1_a", "a", "3_cents", cents), prismaHistory(prisma("1_a", "a"), prisma("2_cents", cents)), "3_cents was already applied here as 2_cents"},
		"with other ends":    {folder(Prisma, "3_cents", "UPDATE a SET b = b * 100;\r\n"), prismaHistory(prisma("2_cents", cents)), "as 2_cents"},
		"joined":             {folder(Prisma, "0_all", "-- 1_a\n\nSELECT 1;\n"+cents+"\n"), prismaHistory(prisma("1_a", "SELECT 1;"), prisma("2_cents", cents)), "as 1_a, 2_cents"},
		"joined, other ends": {folder(Prisma, "0_all", "SELECT 1;\r\nUPDATE a SET b = b * 100;\r\n"), prismaHistory(prisma("1_a", "SELECT 1;\n"), prisma("2_cents", cents)), "as 1_a, 2_cents"},
		"joined with more":   {folder(Prisma, "0_all", cents+"SELECT 2"), prismaHistory(prisma("2_cents", cents)), "runs 0_all"},
		"new comments":       {folder(Prisma, "3_cents", "-- in cents\n"+cents+"-- done\n"), prismaHistory(prisma("2_cents", cents)), "as 2_cents, with the same SQL"},
		"other comments":     {folder(Prisma, "3_cents", "/* in cents */ "+cents), prismaHistory(prisma("2_cents", cents)), "2_cents, which is no longer in the folder. migrate resolve 3_cents applied"},
		"golang's comments":  {folder(GolangMigrate, "1_a", "a", "3_cents", "/* in cents */"+cents), historyAtVersion("2", false, own(1, "1_a", "a"), own(2, "2_cents", cents)), "was probably applied here as 2_cents"},
		"both are there":     {folder(Prisma, "2_cents", cents, "3_cents", "SELECT 1"), prismaHistory(prisma("2_cents", cents)), "runs 3_cents"},
		"meant twice":        {folder(Prisma, "1_r", refresh, "2_r", refresh), prismaHistory(prisma("1_r", refresh)), "runs 2_r"},
		"empty":              {folder(Prisma, "2_b", nothing), prismaHistory(prisma("1_a", nothing)), "runs 2_b"},
		"undone since":       {folder(Prisma, "3_cents", cents), prismaHistory(rolledBackRow(prisma("2_cents", cents))), "runs 3_cents"},
		"another number":     {folder(GolangMigrate, "1_a", "a", "2_b", "b", "3_cents", cents), historyAtVersion("2", false, own(1, "1_a", "a"), own(2, "2_cents", cents)), "migrate force 3"},
		"with one before":    {folder(GolangMigrate, "1_a", "a", "3_b", "b", "4_cents", cents), historyAtVersion("2", false, own(1, "1_a", "a"), own(2, "2_cents", cents)), "migrate force 1 sets a version of the folder. Then migrate up to 3 runs the migrations before it. Then migrate force 4"},
		"Supabase's":         {folder(Supabase, "3_cents", cents), History{Rows: []HistoryRow{{Version: "2", Name: "cents", Checksum: supabaseSum([]byte(cents))}}}, "3_cents was already applied here as 2_cents, with the same SQL"},
		"joined Supabase's":  {folder(Supabase, "3_all", "-- all\n"+refresh+"\r\n"+cents), History{Rows: []HistoryRow{{Version: "1", Checksum: supabaseSum([]byte(refresh))}, {Version: "2", Name: "cents", Checksum: supabaseSum([]byte(cents))}}}, "3_all was already applied here as 1, 2_cents"},
		"golang's gone back": {folder(GolangMigrate, "1_a", "a", "3_cents", cents), historyAtVersion("1", false, own(1, "1_a", "a"), own(2, "2_cents", cents)), "runs 3_cents"},
	} {
		t.Run(name, func(t *testing.T) {
			steps, err := test.set.CompareWith(test.history).PlanUp(0, "")
			got := "runs"
			for _, s := range steps {
				got += " " + s.Migration.Name
			}
			if fault, ok := errors.AsType[*ops.Error](err); ok {
				got = fault.Message + " " + fault.Hint
			}
			if !strings.Contains(got, test.want) {
				t.Errorf("got %s, want it to contain %q", got, test.want)
			}
		})
	}
}
