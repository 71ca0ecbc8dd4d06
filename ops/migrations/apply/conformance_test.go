package apply

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// project is a project of any tool, with a database whose owner is no superuser.
type project struct {
	*testing.T

	url     string
	folder  planner.Folder
	request int64
}

func newProject(t *testing.T, tool planner.Tool) *project {
	t.Helper()
	adminURL := clustertest.NewDatabase(t)
	owner, _ := clustertest.NewRole(t, adminURL, "owner", "")
	database := clustertest.QueryText(t, adminURL, "SELECT quote_ident(current_database())")
	clustertest.Exec(t, adminURL, "ALTER DATABASE "+database+" OWNER TO "+owner)

	// dbmate refuses the quick password hashes of the tests.
	clustertest.Exec(t, adminURL, "ALTER ROLE "+owner+" PASSWORD 'swordfish'")
	url := clustertest.URLForRole(t, adminURL, owner, "swordfish")
	return &project{T: t, url: url, folder: writeFolder(t, tool, nil), request: 1}
}

func (p *project) writeFile(name, content string) {
	p.Helper()
	path := filepath.Join(p.folder.Dir, name)
	testkit.FailOnError(p, os.MkdirAll(filepath.Dir(path), 0o700))
	testkit.FailOnError(p, os.WriteFile(path, []byte(content), 0o600))
}

// addMigration writes the file that dbbot would propose. The same number gives the same name.
func (p *project) addMigration(number int, sql string) {
	p.Helper()
	at := time.Date(2026, 1, number, 0, 0, 0, 0, time.UTC)
	name := planner.MigrationSet{Tool: p.folder.Tool}.NewMigrationPath("", fmt.Sprint("step", number), at)
	p.writeFile(name, p.folder.Tool.FormatMigration(sql))
}

func (p *project) run(plan func(planner.Status) ([]planner.Step, error)) error {
	p.Helper()
	p.request++
	_, err := runMigrations(p, p.url, p.request, p.folder, plan)
	return err
}

func (p *project) readStatus() planner.Status {
	p.Helper()
	set, err := p.folder.Load()
	testkit.FailOnError(p, err)
	return set.CompareWith(readHistory(p, p.url, p.folder.Tool))
}

func (p *project) expectState(want string) {
	p.Helper()
	s := p.readStatus()
	rows := clustertest.QueryText(p, p.url, "SELECT count(*)::text FROM notes")
	got := fmt.Sprintf("%s rows, %d applied, %d pending, %d failed, %d edited, %d faults",
		rows, len(s.Applied), len(s.Pending), len(s.Failed), len(s.Edited), len(s.Faults))
	if !strings.HasPrefix(got, want) {
		p.Fatalf("got %s, want %s", got, want)
	}
}

const (
	createNotesSQL = "CREATE TABLE notes (id integer);"
	insertNoteSQL  = "INSERT INTO notes VALUES (1);"
)

func TestEachToolConforms(t *testing.T) {
	checks := map[string]func(*project){"run": checkRunAndEdit, "baseline": checkBaseline}
	if !testkit.IsShortened(t) {
		checks["failure"] = checkFailure
		checks["crash"] = checkCrashInTransaction
		checks["crash in index"] = checkCrashOutsideTransaction
		checks["old plan"] = checkOutdatedPlan
	}

	t.Parallel()
	for _, tool := range planner.ListToolNames() {
		for name, check := range checks {
			t.Run(tool+"/"+name, func(t *testing.T) {
				t.Parallel()
				p := newProject(t, planner.Tool(tool))
				p.addMigration(1, createNotesSQL)
				p.addMigration(2, insertNoteSQL)
				check(p)
			})
		}
	}
}

func checkRunAndEdit(p *project) {
	testkit.FailOnError(p, p.run(planAllUp))
	p.expectState("1 rows, 2 applied, 0 pending, 0 failed, 0 edited, 0 faults")
	if steps, err := p.readStatus().PlanDown(1); err == nil {
		p.Errorf("got %v, want a refusal without a down migration", steps)
	}

	p.addMigration(2, "INSERT INTO notes VALUES (2);")
	p.expectState("1 rows, 2 applied, 0 pending, 0 failed, 1 edited")
}

func checkBaseline(p *project) {
	clustertest.Exec(p, p.url, createNotesSQL)
	status := p.readStatus()
	applied, err := status.PlanBaseline(status.Pending[0].Name)
	testkit.FailOnError(p, err)
	testkit.FailOnError(p, openConn(p, p.url, p.folder.Tool, 1).BaselineMigrations(p.Context(), applied))
	p.expectState("0 rows, 1 applied, 1 pending")

	testkit.FailOnError(p, p.run(planAllUp))
	p.expectState("1 rows, 2 applied, 0 pending")
}

func checkFailure(p *project) {
	p.addMigration(3, insertNoteSQL+"\nSELECT 1 / 0;")
	if err := p.run(planAllUp); err == nil {
		p.Error("got no error, want a division by zero")
	}
	p.expectState("1 rows, 2 applied, 1 pending, 0 failed")
}

func (p *project) crashAt(step string, count int, want Outcome) {
	runUntilKilled(p, childTask{URL: p.url, Dir: p.folder.Dir, Tool: p.folder.Tool, Step: step, At: count})
	found, err := EndAndInspectOrphanedRun(p.Context(), testOptions(p.url, p.folder.Tool, 1), 3)
	if err != nil || found.Outcome != want {
		p.Fatalf("got %s, %v, want %s", found.Outcome, err, want)
	}
}

func checkCrashInTransaction(p *project) {
	p.addMigration(3, "INSERT INTO notes VALUES (3);")
	p.crashAt("written", 3, SomeStepsDone)
	p.expectState("1 rows, 2 applied, 1 pending, 0 failed")

	testkit.FailOnError(p, p.run(planAllUp))
	p.expectState("2 rows, 3 applied, 0 pending, 0 failed")
}

func checkCrashOutsideTransaction(p *project) {
	p.addMigration(3, "CREATE INDEX CONCURRENTLY by_id ON notes (id);")
	p.crashAt("alone", 1, OutcomeUnclear)
	p.expectState("1 rows, 2 applied, 0 pending, 1 failed")

	testkit.FailOnError(p, p.run(planAllUp))
	p.expectState("1 rows, 3 applied, 0 pending, 0 failed, 0 edited")
}

func checkOutdatedPlan(p *project) {
	steps, err := p.readStatus().PlanUp(0, "")
	testkit.FailOnError(p, err)
	testkit.FailOnError(p, p.run(planAllUp))

	if err := p.run(func(planner.Status) ([]planner.Step, error) { return steps[1:], nil }); err == nil {
		p.Error("got no error, want a refusal of the second run")
	}
	p.expectState("1 rows, 2 applied")
}
