package releases_test

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/releases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/git"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
	"github.com/dbbot/dbbot/ops/migrations/runner"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/emulator"
	"github.com/dbbot/dbbot/ops/testkit/tasktest"
)

func TestMain(m *testing.M) { os.Exit(clustertest.Run(m)) }

// prismaProject has a repository, and a database whose tables are in the schema Shop. It is also dbbot's audit log.
type prismaProject struct {
	FakeAudit
	gitHubProject
	tools      releases.Tools
	migrations migrations.Tools
	statuses   *releases.CommitStatuses
	record     audit.Entry
	runCount   int
}

// cartModel has the field old, which has never had a column.
const cartModel = "model Cart {; id Int; old Int;"

func newPrismaProject(t *testing.T) *prismaProject {
	testkit.SkipIfShort(t)
	t.Setenv("CACHE_DIRECTORY", t.TempDir())
	p := &prismaProject{gitHubProject: newGitHubProject(t)}

	adminURL := clustertest.NewDatabase(t)
	owner, ownerURL := clustertest.NewRole(t, adminURL, "owner", "CREATEDB")
	name := clustertest.QueryText(t, adminURL, "SELECT quote_ident(current_database())")
	clustertest.Exec(t, adminURL, "ALTER DATABASE "+name+" OWNER TO "+owner, `CREATE SCHEMA "Shop" AUTHORIZATION `+owner)

	url := ops.Secret(ownerURL + "&schema=Shop")
	rehearser := rehearse.New(slog.New(slog.DiscardHandler))
	t.Cleanup(rehearser.Close)
	rehearsal := &rehearse.Options{Alias: "orders", URL: url, Tool: planner.Prisma}
	database := runner.Database{URL: url, Tool: planner.Prisma, Rehearsal: rehearsal}
	service := runner.New(map[string]runner.Database{"orders": database}, rehearser,
		nil)
	databases := map[string]command.Database{
		"orders": {Migrations: planner.Folder{Tool: planner.Prisma, Dir: "prisma/migrations", Repository: p.repository}},
	}
	p.migrations = migrations.Tools{
		Databases: databases, Migrator: service, Rehearsals: service,
		RequiredBackups: &FakeRequiredBackups{HasNoStore: true},
	}
	p.tools = releases.Tools{Databases: databases, Audit: p, Migrations: &p.migrations}
	p.tools.TaskRecords = &tasktest.MemoryStore{}
	p.restart()

	p.commit(cartModel+"}", "1_carts", `CREATE TABLE "Cart" (id int, spare int);`)
	p.migrateUp()
	return p
}

func (p *prismaProject) ListAuditEntries(context.Context, audit.Filter) ([]audit.Entry, error) {
	return []audit.Entry{p.record}, nil
}

func (p *prismaProject) restart() {
	p.tools.BuildChecks = &release.Cache{}
	p.statuses = &releases.CommitStatuses{Tools: p.tools, Target: Orders, Repository: p.repository}
}

// commit takes models with semicolons for line breaks. Without SQL, it adds no migration.
func (p *prismaProject) commit(models, migration, sql string) string {
	folder := Project{Dir: filepath.Join(p.dir, "prisma")}
	folder.WriteFile(p.t, "schema.prisma", strings.ReplaceAll(`datasource db {; provider = "postgresql";};`+models, ";", "\n"))
	if sql != "" {
		folder.WriteFile(p.t, "migrations/"+migration+"/migration.sql", sql)
	}
	return p.commitAll()
}

func (p *prismaProject) migrateUp() {
	ctx, tools := p.t.Context(), p.migrations
	state, err := tools.ReadDatabaseMigrations(ctx, Orders)
	testkit.FailOnError(p.t, err)
	steps, err := state.Status.PlanUp(0, "")
	testkit.FailOnError(p.t, err)
	server, _, err := tools.Migrator.ReadHistory(ctx, "orders")
	testkit.FailOnError(p.t, err)

	p.runCount++
	request := approval.Request{ID: approval.RequestID(p.runCount), RequestedAt: time.Now()}
	identity := approval.DatabaseIdentity{System: server.System, Database: server.Database}
	_, err = tools.Migrator.RunSteps(ctx, runner.Run{
		Database: "orders",
		Request:  request,
		Identity: identity,
		Steps:    apply.ParseSteps(steps),
		Progress: func(string, int64, int64) {},
	})
	testkit.FailOnError(p.t, err)
}

// expectAfterCheck expects all states that a commit has had, and the titles of the changed messages.
func (p *prismaProject) expectAfterCheck(commit, wantStates, wantTitles string) {
	p.t.Helper()
	testkit.FailOnError(p.t, p.statuses.Update(p.t.Context()))
	notice, err := p.tools.CheckMergedModels(p.t.Context(), Orders)
	testkit.FailOnError(p.t, err)
	if notice.Record.Event != "" {
		p.record = notice.Record
	}

	var states []string
	for _, status := range p.gitHub.Statuses() {
		if status.Commit == commit && status.Context == "dbbot/migrations/orders" {
			states = append(states, status.State)
		}
	}
	if titles := notice.Ended.Title + notice.New.Title; strings.Join(states, " ") != wantStates || titles != wantTitles {
		p.t.Errorf("got %q and %q, want %q and %q", states, titles, wantStates, wantTitles)
	}
}

const (
	missingTitle = "A migration is missing for orders"
	endedTitle   = "This problem with schema.prisma has ended"
)

func TestCommitStatusIsPendingUntilMigrationsRanAndIsWrittenOnce(t *testing.T) {
	p := newPrismaProject(t)
	p.expectAfterCheck(p.runGit("rev-parse", "HEAD"), "success", "")
	first := p.commit(cartModel+"}", "2_tax", `ALTER TABLE "Cart" ADD tax int;`)
	p.gitHub.AllowStatuses(false)
	if err := p.statuses.Update(t.Context()); !strings.Contains(ops.ErrorMessageWithHint(err, ""), git.StatusPermission) {
		t.Errorf("got %v, want the missing permission", err)
	}
	p.gitHub.AllowStatuses(true)
	p.expectAfterCheck(first, "pending", "")

	second := p.commit(cartModel+"}", "", "")
	p.expectAfterCheck(second, "pending", "")
	p.restart()
	p.expectAfterCheck(second, "pending", "")
	p.migrateUp()
	p.expectAfterCheck(first, "pending success", "")
	p.restart()
	p.expectAfterCheck(second, "pending success", "")
}

func TestMissingMigrationHoldsCommitsUntilItHasRunOrPersonReleasesThem(t *testing.T) {
	p := newPrismaProject(t)
	p.expectAfterCheck(p.runGit("rev-parse", "HEAD"), "success", "")
	const withNote, withTax = cartModel + "note Int;}", cartModel + "note Int; tax Int;}"
	p.expectAfterCheck(p.commit(withNote, "", ""), "pending", missingTitle)
	p.restart()
	p.expectAfterCheck(p.commit(withNote, "", ""), "pending", "")

	fix := p.commit(withNote, "2_note", `ALTER TABLE "Cart" ADD note int;`)
	p.expectAfterCheck(fix, "pending", endedTitle)
	p.migrateUp()
	p.expectAfterCheck(fix, "pending success", "")

	p.expectAfterCheck(p.commit("model {", "", ""), "success", "The models of orders were not checked")
	held := p.commit(withTax, "", "")
	p.expectAfterCheck(held, "pending", "A newer message about schema.prisma replaces this one"+missingTitle)
	testkit.FailOnError(t, p.repository.WriteStatus(t.Context(), held, releases.StatusName("orders"), "success", ""))
	p.expectAfterCheck(held, "pending success", "")
	p.expectAfterCheck(p.commit(withTax, "", ""), "success", "")
	p.expectAfterCheck(p.commit(withNote, "", ""), "success", endedTitle)
}

func TestFirstModelOfEmptySchemaIsChecked(t *testing.T) {
	p := newPrismaProject(t)
	p.expectAfterCheck(p.commit("", "", ""), "success", "")
	p.expectAfterCheck(p.commit("model Tag {; id Int;}", "", ""), "pending", missingTitle)
}

func TestAddedModelsAreComparedWithSchemaAfterPendingMigrations(t *testing.T) {
	p := newPrismaProject(t)
	base, longName := p.runGit("rev-parse", "HEAD"), strings.Repeat("x", 70)
	for name, tt := range map[string]struct{ models, sql, want string }{
		"exists already":   {`spare Int; @@schema("Shop");}`, "", ""},
		"other capitals":   {"giftNote Int;}", `ALTER TABLE "Cart" ADD giftNote int;`, "column Cart.giftNote"},
		"dropped":          {"spare Int;}", `ALTER TABLE "Cart" DROP spare;`, "column Cart.spare"},
		"dynamic and long": {longName + " Int;}", `DO $$ BEGIN EXECUTE 'ALTER TABLE "Cart" ADD ' || repeat('x', 70) || ' int'; END $$;`, ""},
		"new tables": {
			`t Tag[];}; model Tag {; user Int; name Int; c Cart[];}; view V {; a Int;}; model W {; a Int; @@schema("s");}`,
			`CREATE TABLE "Tag" ("user" int); CREATE VIEW "V" AS SELECT 1 AS a; CREATE TABLE "W" (a int);`,
			"column Tag.name, table _CartToTag, table s.W",
		},
		"failing": {"note Int;}", "ALTER TABLE nothing ADD note int;", "The pending migrations have not passed a rehearsal."},
	} {
		p.runGit("reset", "--hard", base)
		p.commit(cartModel+tt.models, "2_next", tt.sql)
		set, err := p.tools.Databases["orders"].Migrations.Load()
		testkit.FailOnError(t, err)

		check, err := p.migrations.CheckModels(t.Context(), Orders, set, base)
		if got := strings.Join(check.Missing, ", ") + check.UncheckedReason; got != tt.want || err != nil {
			t.Errorf("%s: got %q, %v, want %q", name, got, err, tt.want)
		}
	}
}

func TestCommentNamesOnlyWhatThePullRequestsOwnModelsLack(t *testing.T) {
	p := newPrismaProject(t)
	start := p.runGit("rev-parse", "HEAD")
	p.commit("model Cart {; id Int;}", "", "") // the pull requests still have the field old
	commenter := migrations.Commenter{
		Tools: p.migrations, GitHub: git.NewPullRequestClient(p.repository),
		Databases: []migrations.BranchDatabase{{Target: Orders}},
	}

	const addNote = `ALTER TABLE "Cart" ADD note int;`
	for _, tt := range []struct {
		fields, sql, want string
		isFromFork        bool
	}{
		{fields: "note Int;}", want: "needs column Cart.note, which"},
		{fields: "note Int; tax Int;}", sql: addNote, want: "needs column Cart.tax, which"},
		{fields: "note Int;}", sql: addNote},
		{fields: "note Int @ignore;}"},
		{fields: "note Int;", want: "does not understand line"},
		{fields: "tax Int;}", isFromFork: true, want: "about a fork"},
	} {
		p.runGit("switch", "--force-create", "notes", start)
		commit := p.commit(cartModel+tt.fields, "2_note", tt.sql)
		p.runGit("switch", "main")
		files := strings.Fields(p.runGit("diff", "--name-only", start, commit))
		p.gitHub.PushPullRequest(emulator.PullRequest{Number: 12, Commit: commit, Base: "main", Files: files, IsFromFork: tt.isFromFork})
		testkit.FailOnError(t, commenter.UpdateComments(t.Context()))

		got := strings.NewReplacer("`", "", `\`, "").Replace(p.gitHub.Comments()[0].Body)
		if !strings.Contains(got, tt.want) || strings.Contains(got, "schema.prisma") != (tt.want != "") {
			t.Errorf("%+v: got\n%s", tt, got)
		}
	}
}

func TestOnlyCallWithRiskChangeAcceptsMissingModels(t *testing.T) {
	p := newPrismaProject(t)
	p.expectAfterCheck(p.runGit("rev-parse", "HEAD"), "success", "")
	held := p.commit(cartModel+"note Int;}", "", "")
	p.expectAfterCheck(held, "pending", missingTitle)

	database := p.tools.Databases["orders"]
	database.ReleaseGates = []string{release.StatusGate}
	p.tools.Databases["orders"] = database
	p.migrations.TaskRecords = p.tools.TaskRecords
	accept := migrations.AcceptDifferencesCommand(p.migrations)

	values := command.Values{Targets: []ops.Target{Orders}}
	call, err := accept.Bind(values)
	testkit.FailOnError(t, err)
	if _, err := call.Change.Plan(t.Context()); !errors.Is(err, planner.ErrNothingToAccept) {
		t.Errorf("without the flag: got %v, want nothing to accept", err)
	}

	values.Args = map[string]any{"models": "models"}
	call, err = accept.Bind(values)
	if err != nil || call.Risk != ops.RiskChange {
		t.Fatalf("got the risk %s, %v, want change", call.Risk, err)
	}
	planned, err := call.Change.Plan(t.Context())
	testkit.FailOnError(t, err)
	_, err = call.Change.Run(t.Context(), approval.Request{ID: 9}, planned.Plan, func(string, int64, int64) {})
	testkit.FailOnError(t, err)

	p.expectAfterCheck(held, "pending success", "")
}
