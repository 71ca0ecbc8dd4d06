package commandtest

import (
	"context"
	"fmt"
	"io/fs"
	"net/http/httptest"
	"strconv"
	"testing"
	"testing/fstest"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/platform/vercel"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/testkit/emulator"
	"github.com/dbbot/dbbot/ops/testkit/tasktest"
)

// FakeBranch is a branch in which each commit follows the one before. The numbers say how many migrations each commit has.
type FakeBranch []int

func CommitSHA(commit int) string { return fmt.Sprintf("%040d", commit) }

func CommitNumber(sha string) int { n, _ := strconv.Atoi(sha); return n }

func (*FakeBranch) Address() string { return "/shop" }

func (*FakeBranch) FindCommonAncestor(string, string) (string, error) { return "", nil }

func (*FakeBranch) FindBaseBranch(planner.Commit) string { return "" }

func (*FakeBranch) HasOwnCommit(context.Context, string) (bool, error) { return true, nil }

func (*FakeBranch) HasRecentAncestor(_ context.Context, commit, other string) (bool, error) {
	return CommitNumber(other) <= CommitNumber(commit), nil
}

func (*FakeBranch) ListPushes(context.Context, planner.Commit) ([]planner.Push, error) {
	return nil, nil
}

func (*FakeBranch) ListFilesRestoredAlone(context.Context, string, string, string) ([]string, error) {
	return nil, nil
}

func (*FakeBranch) FindAuthorLogin(context.Context, string) (string, error) {
	return "", nil
}

func (f *FakeBranch) ReadFolderOrLastKnown(_, at string, _ time.Duration) (fs.FS, planner.Commit, error) {
	files := fstest.MapFS{}
	count := (*f)[CommitNumber(at)]
	if at == "" {
		count = (*f)[len(*f)-1]
	}
	for n := range count {
		files[fmt.Sprintf("%04d_step.up.sql", n+1)] = &fstest.MapFile{Data: []byte("SELECT 1;")}
	}
	return files, planner.Commit{ID: at}, nil
}

// ReleaseFixture is an application whose builds wait for their migrations. Its methods simulate everything that can happen to it.
type ReleaseFixture struct {
	*Project
	Branch         FakeBranch
	Vercel         *emulator.Vercel
	App            command.App
	Builds         int
	ready          map[int]bool
	LastLiveCommit int // the commit that was live at the last check

	Released []audit.Entry // what dbbot has recorded
	Records  tasktest.MemoryStore
}

func NewReleaseFixture(t testing.TB) (*ReleaseFixture, func()) {
	t.Helper()
	return NewReleaseFixtureWith(t, vercel.Config{})
}

// NewReleaseFixtureWith sets the address, the token and the name of the project itself.
func NewReleaseFixtureWith(t testing.TB, project vercel.Config) (*ReleaseFixture, func()) {
	t.Helper()
	r := &ReleaseFixture{
		Project: NewProject(t, planner.GolangMigrate, nil), Branch: FakeBranch{1}, ready: map[int]bool{},
		Vercel: &emulator.Vercel{Token: "token", Project: "web", Domain: "shop.example.com"},
	}
	server := httptest.NewServer(r.Vercel)
	project.APIURL, project.Token, project.Project = server.URL, "token", "web"
	r.App = command.App{
		Name: "web", Target: Orders, ReleaseAfterMigrations: true,
		Deployments: vercel.New(project),
	}
	Configure(r.Databases, "orders", func(d *command.Database) {
		d.Migrations = planner.Folder{Tool: planner.GolangMigrate, Dir: "db", Repository: &r.Branch}
	})
	r.MigrateTo(1)
	r.StartBuild(0)
	if err := r.App.Deployments.SetWaitForMigrations(context.Background(), true); err != nil {
		t.Fatal(err)
	}
	return r, server.Close
}

func (r *ReleaseFixture) MigrateTo(to int) {
	r.History.Rows = []planner.HistoryRow{{Version: strconv.Itoa(to)}}
}

func (r *ReleaseFixture) Version() int { n, _ := strconv.Atoi(r.History.Rows[0].Version); return n }

// StartBuild starts the build of a commit. The first one is live at once.
func (r *ReleaseFixture) StartBuild(commit int) {
	at := Noon.Add(time.Duration(r.Builds) * time.Minute)
	b := emulator.Build{ID: fmt.Sprintf("dpl_%d", r.Builds), SHA: CommitSHA(commit), Branch: "main", Message: "Step", Created: at}
	if r.Builds == 0 {
		b.ReadyAt = at
	}
	r.Vercel.Deploy(b)
	r.Builds++
}

func (r *ReleaseFixture) FinishBuild(build int) {
	r.ready[build] = true
	r.Vercel.FinishBuild(fmt.Sprintf("dpl_%d", build), Noon.Add(time.Hour))
}

func ConfirmRelease() error { return nil }
