package releases_test

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/commands/releases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
	"github.com/dbbot/dbbot/ops/migrations/runner"
	"github.com/dbbot/dbbot/ops/platform/vercel"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/emulator"
	"github.com/dbbot/dbbot/ops/testkit/tasktest"
)

// team has a database, a repository and an application at Vercel. Its live release has run 1_carts and 2_drop_fax.
type team struct {
	gitHubProject
	tool   planner.Tool
	url    string
	tools  releases.Tools
	vercel *emulator.Vercel
	app    command.App
	faults *teamFaults

	rehearser *switchedRehearser

	commands parse.CommandSet
	queries  []string    // what the code of each build sends
	printed  answer.View // about the last hold
	runCount int
}

// teamFaults changes what dbbot reads.
type teamFaults struct {
	migrations.Migrator
	isDown, isRunning bool
}

func (t *teamFaults) ReadHistory(ctx context.Context, database string) (apply.Server, planner.History, error) {
	server, history, err := t.Migrator.ReadHistory(ctx, database)
	if t.isRunning {
		history.Running = &planner.RunningMigration{}
	}
	if t.isDown {
		err = &ops.Error{Message: "orders does not answer.", Cause: ops.ErrUnavailable}
	}
	return server, history, err
}

const (
	createCarts = "CREATE TABLE carts (id int, fax text);"
	dropFax     = "ALTER TABLE carts DROP fax;"
	addCity     = "ALTER TABLE carts ADD city text;"
)

// switchedRehearser rehearses on the schema once a test has turned that on.
type switchedRehearser struct {
	migrations.Rehearser
	isOn bool
}

func (s *switchedRehearser) CanRehearse(string) bool { return s.isOn }

func newTeam(t *testing.T, tool planner.Tool) *team {
	m := &team{gitHubProject: newGitHubProject(t), tool: cmp.Or(tool, planner.GolangMigrate)}
	m.url = newOwnedDatabase(t)
	m.vercel = &emulator.Vercel{Token: "token", Project: "web", Domain: "shop.example.com"}
	api := httptest.NewServer(m.vercel)
	t.Cleanup(api.Close)
	project := vercel.New(vercel.Config{APIURL: api.URL, Token: "token", Project: "web"})
	m.app = command.App{Name: "web", Target: Orders, ReleaseAfterMigrations: true, Deployments: project}

	rehearser := rehearse.New(slog.New(slog.DiscardHandler))
	t.Cleanup(rehearser.Close)
	rehearsal := &rehearse.Options{Alias: "orders", URL: ops.Secret(m.url)}
	servers := map[string]runner.Database{"orders": {URL: ops.Secret(m.url), Tool: m.tool, Rehearsal: rehearsal}}
	m.rehearser = &switchedRehearser{Rehearser: FakeRehearser{IsDisabled: true}}
	m.faults = &teamFaults{Migrator: runner.New(servers, rehearser, nil)}

	databases := map[string]command.Database{"orders": {
		Migrations:   planner.Folder{Tool: m.tool, Dir: "prisma/migrations", Repository: m.repository},
		ReleaseGates: []string{"web"},
	}}
	apps, records := []command.App{m.app}, &tasktest.MemoryStore{}
	migrationTools := migrations.Tools{
		Databases: databases, Apps: apps, Migrator: m.faults, TaskRecords: records,
		Rehearsals: m.rehearser, RequiredBackups: &FakeRequiredBackups{HasNoStore: true},
	}
	m.tools = releases.Tools{
		Databases: databases, Apps: apps, Audit: FakeAudit{}, TaskRecords: records, Migrations: migrationTools,
	}
	m.commands = parse.NewCommandSet(ShopTargets, apps,
		append(migrations.Commands(migrationTools), releases.Commands(m.tools)...))

	m.writeModels("")
	m.merge("id", "1_carts", createCarts, "2_drop_fax", dropFax)
	m.run("migrate up orders")
	testkit.FailOnError(t, project.SetWaitForMigrations(t.Context(), true))
	return m
}

// newOwnedDatabase returns the URL of an owner who may rehearse, which a superuser may not.
func newOwnedDatabase(t *testing.T) string {
	adminURL := clustertest.NewDatabase(t)
	owner, ownerURL := clustertest.NewRole(t, adminURL, "owner", "CREATEDB")
	database := clustertest.QueryText(t, adminURL, "SELECT current_database()::text")
	clustertest.Exec(t, adminURL, "ALTER DATABASE "+database+" OWNER TO "+owner)
	return ownerURL
}

func (t *team) writeModels(fields string) {
	const source = "datasource db {\n provider = \"postgresql\"\n}\n"
	folder := Project{Dir: t.dir}
	folder.WriteFile(t.t, "prisma/schema.prisma", source+"model carts {\n id Int\n"+fields+"\n}\n")
}

// writeCode changes a file outside of the migrations.
func (t *team) writeCode(columns string) {
	folder := Project{Dir: t.dir}
	folder.WriteFile(t.t, "app.sql", "SELECT "+columns+" FROM carts")
}

// commit takes pairs of a migration and its SQL. Without SQL, it removes the file.
func (t *team) commit(pairs ...string) string {
	folder := Project{Dir: filepath.Join(t.dir, "prisma/migrations")}
	suffix := map[planner.Tool]string{
		planner.GolangMigrate: ".up.sql", planner.Supabase: ".sql", planner.Prisma: "/migration.sql",
		planner.Goose:  ".sql",
		planner.Dbmate: ".sql",
	}[t.tool]

	for i := 0; i < len(pairs); i += 2 {
		if file, sql := pairs[i]+suffix, pairs[i+1]; sql != "" {
			folder.WriteFile(t.t, file, t.tool.FormatMigration(sql))
		} else {
			testkit.FailOnError(t.t, os.Remove(filepath.Join(folder.Dir, file)))
		}
	}
	return t.commitAll()
}

// merge builds a commit whose code reads these columns.
func (t *team) merge(columns string, pairs ...string) { t.build(columns, t.commit(pairs...)) }

func (t *team) build(columns, commit string) {
	t.deploy(columns, emulator.Build{SHA: commit, ReadyAt: Noon})
}

func (t *team) startBuild(columns, commit string) { t.deploy(columns, emulator.Build{SHA: commit}) }

func (t *team) deploy(columns string, build emulator.Build) {
	build.ID = "dpl_" + strconv.Itoa(len(t.queries))
	build.Created = Noon.Add(time.Duration(len(t.queries)) * time.Minute)
	t.vercel.Deploy(build)
	t.queries = append(t.queries, "SELECT "+columns+" FROM carts")
}

func (t *team) CommandSet() parse.CommandSet { return t.commands }

func (t *team) run(line string) { t.runCall(t.commands.ParseLine(line)) }

func (t *team) press(name string) {
	button, isFound := ops.Find(t.printed.Buttons, func(b answer.Button) bool { return b.Name == name })
	if name == "" {
		button, isFound = t.printed.Buttons[0], true
	}
	if !isFound {
		t.t.Fatalf("got %+v, want the button %s", t.printed.Buttons, name)
	}
	t.runCall(t.commands.Bind(button.Call))
}

func (t *team) runCall(call command.BoundCall, err error) {
	testkit.FailOnError(t.t, err)
	planned, err := call.Change.Plan(t.t.Context())
	testkit.FailOnError(t.t, err)

	t.runCount++
	request := approval.Request{ID: approval.RequestID(t.runCount), Target: Orders, RequestedAt: time.Now()}
	_, err = call.Change.Run(t.t.Context(), request, planned.Plan, IgnoreProgress)
	if !errors.Is(err, approval.ErrPaused) { // a deferred drop waits for its release
		testkit.FailOnError(t.t, err)
	}
}

// check lets the gate decide, and notes what people read about the hold.
func (t *team) check() release.Hold {
	ctx := t.t.Context()
	outcome, err := t.tools.ReleaseNewestMigratedBuild(ctx, t.app, allowRelease)
	if !t.faults.isDown {
		testkit.FailOnError(t.t, err)
	}
	record, err := release.Records.Read(ctx, t.tools.TaskRecords, "orders")
	testkit.FailOnError(t.t, err)

	queue := record.Value.BuildQueue([]string{"web"})
	switch {
	case queue.Cause.Hold == release.RolledBack:
		hold, err := releases.FetchRollbackHold(ctx, t.app)
		testkit.FailOnError(t.t, err)
		t.printed = hold.View
	case outcome.Blocked.ID != "":
		t.printed = releases.BlockedReleaseView(t.app, outcome)
	case queue.Cause.IsHeld():
		t.printed = releases.HeldReleasesView(Orders, queue, nil)
	}
	return queue.Cause.Hold
}

func (t *team) listDeployments() answer.View {
	call, err := t.commands.ParseLine("deploy list web")
	testkit.FailOnError(t.t, err)
	view, err := call.Answer(t.t.Context(), Lee, call.Targets)
	testkit.FailOnError(t.t, err)
	return *view.Short
}

// expectWorkingRelease expects that the newest build is live, and that its statement succeeds.
func (t *team) expectWorkingRelease() {
	newest := len(t.queries) - 1
	if hold := t.check(); t.vercel.Live().ID != "dpl_"+strconv.Itoa(newest) {
		t.t.Fatalf("%s is live, and the hold is %q:\n%s", t.vercel.Live().ID, hold, t.printed.FormatText())
	}
	clustertest.Exec(t.t, t.url, t.queries[newest])
}
