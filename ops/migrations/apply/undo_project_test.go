package apply

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// undoFormats has the tool of each kind of folder. Those of Drizzle have the names of drizzleVersions.
var undoFormats = map[string]planner.Tool{
	"prisma":         planner.Prisma,
	"stable":         planner.Drizzle,
	"one":            planner.Drizzle,
	"supabase":       planner.Supabase,
	"golang-migrate": planner.GolangMigrate,
	"goose":          planner.Goose,
	"dbmate":         planner.Dbmate,
}

// undoFile is a migration in any format. reverse stands for what dbbot generates, and is not in the folder.
type undoFile struct{ title, up, down, reverse string }

// undoRun is what dbbot stores about a request that has applied files.
type undoRun struct {
	from     string
	reversed []planner.Migration
}

// undoProject is a database with a folder, whose files have numbers from 1 to 9.
type undoProject struct {
	*testing.T
	format, url string
	files       map[int]undoFile
	runs        map[int64]undoRun
	requests    int64
}

func newUndoProject(t *testing.T, format, url string) *undoProject {
	return &undoProject{T: t, format: format, url: url, files: map[int]undoFile{}, runs: map[int64]undoRun{}}
}

// add adds files, each of which creates a table with its number.
func (u *undoProject) add(numbers ...int) {
	for _, n := range numbers {
		u.files[n] = newTableFile(fmt.Sprint("t", n))
	}
}

func newTableFile(table string) undoFile {
	return undoFile{title: table, up: "CREATE TABLE " + table + " ();", reverse: "DROP TABLE " + table + ";"}
}

func (u *undoProject) writeFolder() planner.Folder {
	const version = "2026010100000"
	const firstMillisecond = 1767225600123
	all := fileContents{}
	var entries []string
	for i, n := range slices.Sorted(maps.Keys(u.files)) {
		file := u.files[n]
		name := fmt.Sprint(version, n, "_", file.title)
		switch u.format {
		case "prisma", "one":
			all[name+"/migration.sql"] = file.up
		case "stable":
			tag := fmt.Sprintf("%04d_%s", n, file.title)
			all[tag+".sql"] = file.up
			const entry = `{"idx":%d,"version":"7","when":%d,"tag":"%s","breakpoints":true}`
			entries = append(entries, fmt.Sprintf(entry, i, firstMillisecond+1000*int64(n), tag))
		case "supabase":
			all[name+".sql"] = file.up
		case "golang-migrate":
			all[name+".up.sql"] = file.up
			all[name+".down.sql"] = file.down
		case "goose":
			all[name+".sql"] = "-- +goose Up\n" + file.up + "\n-- +goose Down\n" + file.down
		case "dbmate":
			all[name+".sql"] = "-- migrate:up\n" + file.up + "\n-- migrate:down\n" + file.down
		}
	}

	if u.format == "stable" {
		const journal = `{"version":"7","dialect":"postgresql","entries":[%s]}`
		all["meta/_journal.json"] = fmt.Sprintf(journal, strings.Join(entries, ","))
	}
	return writeFolder(u, undoFormats[u.format], all)
}

func (u *undoProject) run(plan func(planner.Status) ([]planner.Step, error)) []FinishedStep {
	u.Helper()
	u.requests++
	report, err := runMigrations(u, u.url, u.requests, u.writeFolder(), plan)
	if err != nil {
		u.Fatal(formatErrorChain(err))
	}
	return report.FinishedSteps
}

// migrate adds files, and lets dbbot apply all pending ones. It returns the number of the request.
func (u *undoProject) migrate(numbers ...int) int64 {
	u.Helper()
	u.add(numbers...)
	steps := u.run(planAllUp)

	run := undoRun{from: steps[0].Step.From}
	for _, step := range steps {
		m := step.Step.Migration
		hasTitle := func(f undoFile) bool { return strings.HasSuffix(m.Name, "_"+f.title) }
		file, _ := ops.Find(slices.Collect(maps.Values(u.files)), hasTitle)
		run.reversed = append(run.reversed, planner.Migration{
			Name:    m.Name,
			Version: m.Version,
			Up:      &planner.File{Path: m.Up.Path, Sum: m.Up.Sum},
			Down:    planner.NewGeneratedFile(m.Name, file.reverse, file.reverse),
		})
	}
	u.runs[u.requests] = run
	return u.requests
}

// migrateLikeTool leaves what the tool itself leaves: rows in its history, but nothing in dbbot's record.
func (u *undoProject) migrateLikeTool(numbers ...int) {
	u.Helper()
	request := u.migrate(numbers...)
	clustertest.Exec(u, u.url, fmt.Sprintf("DELETE FROM %s WHERE request = %d", recordedStepsTable.sql(), request))
}

func (u *undoProject) planUndo(request int64) func(planner.Status) ([]planner.Step, error) {
	return func(status planner.Status) ([]planner.Step, error) {
		run := u.runs[request]
		return status.WithReverses(run.reversed).PlanUndo(request, run.from)
	}
}

func (u *undoProject) undo(request int64) {
	u.Helper()
	u.run(u.planUndo(request))
}

func (u *undoProject) readStatus() planner.Status {
	u.Helper()
	return readStatus(u, u.url, u.writeFolder())
}

// expectApplied checks that the history has exactly the files with these titles, and that only their tables exist.
func (u *undoProject) expectApplied(want string) {
	u.Helper()
	const tablesSQL = `SELECT coalesce(string_agg(tablename, ' ' ORDER BY tablename), '') FROM pg_tables
		WHERE schemaname = 'public' AND tablename ~ '^t\d'`
	if tables := clustertest.QueryText(u, u.url, tablesSQL); tables != want {
		u.Errorf("tables = %q, want %q", tables, want)
	}
	u.expectHistory(want)
}

func (u *undoProject) expectHistory(want string) {
	u.Helper()
	status := u.readStatus()
	if applied := joinTitles(planner.Names(status.Applied)); applied != want {
		u.Errorf("applied = %q, want %q", applied, want)
	}
	if want == "" && status.CurrentVersion != "" {
		u.Errorf("version = %s, want none", status.CurrentVersion)
	}

	differences := slices.Concat(status.Failed, status.MissingFromFolder, status.Edited, status.Faults, status.Notes)
	if len(differences) > 0 {
		u.Errorf("the status reports %q, want nothing", differences)
	}
}

func joinTitles(names []string) string {
	titles := ops.Map(names, func(name string) string { return name[strings.LastIndex(name, "_")+1:] })
	return strings.Join(titles, " ")
}

// expectRefusal checks that an undo is refused because of the files with these titles.
func (u *undoProject) expectRefusal(request int64, wantTitles ...string) {
	u.Helper()
	steps, err := u.planUndo(request)(u.readStatus())
	if err == nil || !strings.Contains(err.Error(), "ran after it") {
		u.Fatalf("got %d steps and %v, want a refusal because of %q", len(steps), err, wantTitles)
	}

	for _, file := range u.files {
		if strings.Contains(err.Error(), "_"+file.title) != slices.Contains(wantTitles, file.title) {
			u.Errorf("got %q, want it to name exactly %q", err, wantTitles)
		}
	}
}

// clear removes the tables and all histories, which is faster than a new database.
func (u *undoProject) clear() {
	clustertest.Exec(u, u.url,
		"DROP SCHEMA IF EXISTS public, drizzle, supabase_migrations, dbbot_migrations CASCADE; CREATE SCHEMA public")
}

func (u *undoProject) runOwnTool() {
	u.Helper()
	folder := u.writeFolder()
	if folder.Tool != planner.Prisma {
		testkit.FailOnError(u, runOwnTool(u.T, u.format, u.url, folder))
		return
	}

	engine := startEngine(u)
	engine.assertSameStatus(u.T, u.url, folder)
	if answer := engine.runAction(u, u.url, folder, "deploy", ""); answer.Message != "" {
		u.Fatalf("deploy: %+v", answer)
	}
	engine.assertSameStatus(u.T, u.url, folder)
}
