package releases_test

import (
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/releases"
	"github.com/dbbot/dbbot/ops/migrations/git"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/platform/vercel"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/emulator"
	"github.com/dbbot/dbbot/ops/testkit/tasktest"
)

// gitHubProject is a repository whose statuses are at an emulated GitHub.
type gitHubProject struct {
	t          *testing.T
	dir        string
	repository *git.Repository
	gitHub     *emulator.GitHub
}

func newGitHubProject(t *testing.T) gitHubProject {
	p := gitHubProject{t: t, dir: t.TempDir(), gitHub: &emulator.GitHub{Token: "token", Repository: "acme/shop"}}
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.URL.Path = strings.Replace(r.URL.Path, p.dir, "/acme/shop", 1)
		p.gitHub.ServeHTTP(w, r)
	}))
	t.Cleanup(api.Close)
	p.repository = git.New(git.Config{URL: p.dir, Token: "token", GitHubAPI: api.URL})

	p.runGit("init", "--quiet", "--initial-branch=main")
	return p
}

func (g gitHubProject) runGit(args ...string) string {
	options := []string{"-C", g.dir, "-c", "user.name=Ana", "-c", "user.email=ana@home.example"}
	out, err := exec.CommandContext(g.t.Context(), "git", append(options, args...)...).Output()
	testkit.FailOnError(g.t, err)
	return strings.TrimSpace(string(out))
}

func (g gitHubProject) commitAll() string {
	g.runGit("add", "--all")
	g.runGit("commit", "--quiet", "--allow-empty", "--message", "Step")
	return g.runGit("rev-parse", "HEAD")
}

// gatedProject has a released commit, and a newer one that has arrived at all three kinds of gate.
type gatedProject struct {
	gitHubProject
	tools          releases.Tools
	migrations     migrations.Tools
	records        *tasktest.MemoryStore
	released, head string
	checks         map[string]func() (isReleased bool, _ error) // by the name of the gate
}

func newGatedProject(t *testing.T, s situation) *gatedProject {
	p := &gatedProject{gitHubProject: newGitHubProject(t), records: &tasktest.MemoryStore{}}
	folder := Project{Dir: filepath.Join(p.dir, "db")}
	folder.WriteFile(t, "10_carts.up.sql", "CREATE TABLE carts ();")
	folder.WriteFile(t, "20_tags.up.sql", "CREATE TABLE tags ();")
	folder.WriteFile(t, "seed.sql", "SELECT 1;")
	p.released = p.commitAll()
	folder.WriteFile(t, s.file, s.sql)
	p.head = p.commitAll()

	migrator := &FakeMigrator{History: s.history, HistoryErr: s.readErr}
	if s.history.Rows == nil {
		migrator.History.Rows = []planner.HistoryRow{{Version: "20"}}
	}
	databases := map[string]command.Database{
		"orders": {Migrations: planner.Folder{Tool: planner.GolangMigrate, Dir: "db", Repository: p.repository}},
	}
	p.migrations = migrations.Tools{
		Databases: databases, Migrator: migrator, Requests: taxRequest{state: s.request},
		Rehearsals: FakeRehearser{IsDisabled: true},
	}
	p.tools = releases.Tools{Databases: databases, Audit: FakeAudit{}, TaskRecords: p.records, Migrations: p.migrations}

	p.checks = map[string]func() (bool, error){}
	p.addStatusGate()
	p.addVercelGate("checked", false)
	p.addVercelGate("staged", true)
	return p
}

func (g *gatedProject) addStatusGate() {
	ctx := g.t.Context()
	testkit.FailOnError(g.t, g.repository.WriteStatus(ctx, g.released, releases.StatusName("orders"), "success", ""))

	statuses := &releases.CommitStatuses{Tools: g.tools, Target: Orders, Repository: g.repository}
	g.checks[release.StatusGate] = func() (bool, error) {
		err := statuses.Update(ctx)
		return g.findLastStatus().State == "success", err
	}
}

func (g *gatedProject) addVercelGate(name string, isStaged bool) {
	host := &emulator.Vercel{Token: "token", Project: name, Domain: "shop.example.com"}
	server := httptest.NewServer(host)
	g.t.Cleanup(server.Close)
	project := vercel.New(vercel.Config{APIURL: server.URL, Token: "token", Project: name, IsStaged: isStaged})

	host.Deploy(emulator.Build{ID: "dpl_0", SHA: g.released, Created: Noon, ReadyAt: Noon})
	testkit.FailOnError(g.t, project.SetWaitForMigrations(g.t.Context(), true))
	host.Deploy(emulator.Build{ID: "dpl_1", SHA: g.head, Created: Noon.Add(time.Minute), ReadyAt: Noon.Add(time.Hour)})

	app := command.App{Name: name, Target: Orders, ReleaseAfterMigrations: true, Deployments: project}
	g.checks[name] = func() (bool, error) {
		_, err := g.tools.ReleaseNewestMigratedBuild(g.t.Context(), app, allowRelease)
		return host.Live().SHA == g.head, err
	}
}

func (g *gatedProject) findLastStatus() emulator.CommitStatus {
	statuses := g.gitHub.Statuses()
	return statuses[len(statuses)-1]
}

func (g *gatedProject) readDecision(gate string) release.Decision {
	record, err := release.Records.Read(g.t.Context(), g.records, "orders")
	testkit.FailOnError(g.t, err)
	return record.Value.BuildQueue([]string{gate}).Cause.Decision
}
