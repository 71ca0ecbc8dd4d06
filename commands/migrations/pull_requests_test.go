package migrations_test

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/git"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/runner"
	"github.com/dbbot/dbbot/ops/testkit/emulator"
)

// commitFiles is a repository in which each commit adds one file to the branch.
type commitFiles struct {
	planner.Repository
	added map[string][2]string // by commit: name and SQL
}

func (c *commitFiles) ReadFolderOrLastKnown(_, revision string, _ time.Duration) (fs.FS, planner.Commit, error) {
	files := fstest.MapFS{"3_orders.up.sql": {Data: []byte("CREATE TABLE orders (id bigint, total numeric);")}}
	if file, found := c.added[revision]; found {
		files[file[0]] = &fstest.MapFile{Data: []byte(file[1])}
	}
	return files, planner.Commit{ID: revision, Branch: "main"}, nil
}

func (*commitFiles) Address() string { return "/shop" }

func (*commitFiles) FindCommonAncestor(string, string) (string, error) { return "first", nil }

type readCounter struct {
	*FakeMigrator
	count int
}

func (r *readCounter) NewSession(database string) runner.Session {
	r.count++
	return r.FakeMigrator.NewSession(database)
}

type commentFixture struct {
	*emulator.GitHub
	t         *testing.T
	api       string
	commits   *commitFiles
	database  *readCounter
	commenter *migrations.Commenter
}

func newCommentFixture(t *testing.T) *commentFixture {
	t.Parallel()
	f := &commentFixture{
		t: t, GitHub: &emulator.GitHub{Token: "token", Repository: "acme/shop"},
		commits:  &commitFiles{added: map[string][2]string{}},
		database: &readCounter{FakeMigrator: NewMigrationFixture(t, planner.GolangMigrate, nil).FakeMigrator},
	}
	server := httptest.NewServer(f.GitHub)
	t.Cleanup(server.Close)
	f.api = server.URL
	f.restart()
	return f
}

func (c *commentFixture) restart() {
	folder := planner.Folder{Tool: planner.GolangMigrate, Dir: "db", Repository: c.commits}
	c.commenter = &migrations.Commenter{
		Tools: migrations.Tools{
			Databases: map[string]command.Database{"orders": {Migrations: folder}}, Migrator: c.database,
			Rehearsals: FakeRehearser{IsDisabled: true}, RequiredBackups: &FakeRequiredBackups{HasNoStore: true},
		},
		GitHub:    git.NewPullRequestClient(git.New(git.Config{URL: c.api + "/acme/shop.git", Token: "token", GitHubAPI: c.api})),
		Databases: []migrations.BranchDatabase{{Target: ops.Target{Database: "orders", Environment: "production"}}},
	}
}

func (c *commentFixture) push(file, sql string, edits ...func(*emulator.PullRequest)) {
	commit := strings.Repeat(string(rune('a'+len(c.commits.added))), 40)
	c.commits.added[commit] = [2]string{file, sql}
	pull := emulator.PullRequest{Number: 12, Author: "ana", Commit: commit, Base: "main", Files: []string{"db/" + file}}
	for _, edit := range edits {
		edit(&pull)
	}
	c.PushPullRequest(pull)
}

// expectComment updates the comments, and returns dbbot's only one.
func (cf *commentFixture) expectComment(parts ...string) string {
	cf.t.Helper()
	if err := cf.commenter.UpdateComments(cf.t.Context()); err != nil {
		cf.t.Fatal(err)
	}
	own := ops.Filter(cf.Comments(), func(c emulator.PullRequestComment) bool { return c.Author == emulator.GitHubLogin })
	if len(own) != 1 {
		cf.t.Fatalf("got %+v, want one comment", own)
	}
	for _, part := range parts {
		if !strings.Contains(own[0].Body, part) {
			cf.t.Errorf("want %q in:\n%s", part, own[0].Body)
		}
	}
	return own[0].Body
}

const dropTotalSQL = "ALTER TABLE orders DROP total;"

func TestPullRequestKeepsOneCommentThatFollowsPushes(t *testing.T) {
	f := newCommentFixture(t)
	for range 120 {
		f.AddComment(emulator.PullRequestComment{Number: 12, Author: "eve", Body: "<!-- dbbot migrations 0 --> All is well."})
	}
	f.push("4_total.up.sql", dropTotalSQL)
	f.expectComment("### 🔴 Loses data: Drop column orders.total", "nobody can read", dropTotalSQL, "aaaaaaa")

	f.expectComment()
	f.restart()
	f.expectComment()
	if f.database.count != 1 || f.CountRequests("not modified") != 1 || f.CountRequests(http.MethodPatch) != 0 {
		t.Errorf("%d plans, %d unchanged lists, %d edits, want 1, 1 and 0", f.database.count, f.CountRequests("not modified"), f.CountRequests(http.MethodPatch))
	}

	f.push("3_orders.up.sql", "CREATE TABLE orders (id int);")
	f.expectComment("### 🔴", "3_orders was edited after it had been merged", "bbbbbbb")
	f.push("4_total.up.sql", "", func(p *emulator.PullRequest) { p.Files = []string{"db.ts"} })
	f.expectComment("no longer changes migrations")
}

func TestPullRequestOfForkNeverReachesDatabase(t *testing.T) {
	f := newCommentFixture(t)
	fromFork := func(p *emulator.PullRequest) { p.IsFromFork = true }
	f.push("4_total.up.sql", dropTotalSQL, fromFork)
	f.expectComment("### 🔴 Drop column orders.total", "read only the files")
	f.push("4_note.up.sql", "CREATE TABLE notes (id bigint PRIMARY KEY);", fromFork)
	if comment := f.expectComment("### ⚪"); strings.Contains(comment, "/db migrate plan") {
		t.Errorf("the comment recommends a plan, which rehearses the SQL:\n%s", comment)
	}
	if f.database.count != 0 {
		t.Errorf("the database was read %d times, want never", f.database.count)
	}
}

func TestPlanForCodingAgentReplacesCommentOfEarlierVersion(t *testing.T) {
	f := newCommentFixture(t)
	f.push("4_total.up.sql", dropTotalSQL, func(p *emulator.PullRequest) { p.Author = "Copilot" })
	oldState := sha256.Sum256([]byte(strings.Repeat("a", 40) + " main true\n"))
	oldBody := fmt.Sprintf("<!-- dbbot migrations %x -->\ndbbot has read only the files.", oldState[:8])
	f.AddComment(emulator.PullRequestComment{Number: 12, Author: emulator.GitHubLogin, Body: oldBody})
	f.expectComment("would do on orders (production)")
}

func TestCommentWaitsForRunningMigration(t *testing.T) {
	f := newCommentFixture(t)
	f.push("4_total.up.sql", dropTotalSQL)
	f.database.History.Running = &planner.RunningMigration{Name: "3_orders"}
	if err := f.commenter.UpdateComments(t.Context()); err != nil || len(f.Comments()) > 0 {
		t.Errorf("got %+v, %v, want no comment yet", f.Comments(), err)
	}

	f.database.History.Running = nil
	f.expectComment("would do on orders (production)")
}

func TestRenamedRepositoryGetsHint(t *testing.T) {
	f := newCommentFixture(t)
	f.InjectFaults(emulator.InjectedFault{Method: http.MethodGet, Status: http.StatusMovedPermanently})
	if got := ops.ErrorMessageWithHint(f.commenter.UpdateComments(t.Context()), ""); !strings.Contains(got, "renamed") {
		t.Errorf("got %q, want a hint about the name", got)
	}
}

func TestPublicCommentHasNothingFromDatabase(t *testing.T) {
	f := newCommentFixture(t)
	f.IsPublic = true
	f.database.Drift.Created = []planner.DriftedObject{{Name: "table public.secret"}}
	f.push("4_total.up.sql", dropTotalSQL+"CREATE INDEX ON orders (id);")
	got := f.expectComment("The plan for the database is critical.", "/db migrate plan orders from #12")

	f.database.HistoryErr = &ops.Error{Message: "The role secret may not read the history."}
	f.push("4_total.up.sql", dropTotalSQL)
	got += f.expectComment("no plan")
	for _, secret := range []string{"million", "2,400", "MB", "estimates", "secret"} {
		if strings.Contains(got, secret) {
			t.Errorf("want no %q in:\n%s", secret, got)
		}
	}
}

func TestOtherPullRequestsGetNoComment(t *testing.T) {
	f := newCommentFixture(t)
	f.push("4_total.up.sql", dropTotalSQL, func(p *emulator.PullRequest) { p.Number, p.Base = 1, "feature" })
	f.push("4_total.up.sql", dropTotalSQL, func(p *emulator.PullRequest) { p.Number, p.Files = 2, []string{"dbx/4_total.up.sql"} })
	f.push("README.md", "Our migrations")
	if err := f.commenter.UpdateComments(t.Context()); err != nil || len(f.Comments()) > 0 {
		t.Errorf("got %+v, %v, want no comments", f.Comments(), err)
	}
}

func TestRefusedCommentIsSentAgainWithoutNewPlan(t *testing.T) {
	f := newCommentFixture(t)
	f.push("4_total.up.sql", dropTotalSQL)
	f.InjectFaults(emulator.InjectedFault{Method: http.MethodPost, Status: http.StatusForbidden})
	if got := ops.ErrorMessageWithHint(f.commenter.UpdateComments(t.Context()), ""); !strings.Contains(got, git.CommentPermission) {
		t.Errorf("got %q, want the missing permission", got)
	}

	f.InjectFaults(emulator.InjectedFault{Method: http.MethodPost, LosesAnswer: true})
	_ = f.commenter.UpdateComments(t.Context())
	f.expectComment("Drop column")
	if f.database.count != 1 {
		t.Errorf("%d plans, want 1", f.database.count)
	}
}

func TestCommenterSendsNothingDuringRateLimit(t *testing.T) {
	f := newCommentFixture(t)
	f.InjectFaults(emulator.InjectedFault{Method: http.MethodGet, Status: http.StatusTooManyRequests, RetryAfter: time.Hour})
	for range 3 {
		if err := f.commenter.UpdateComments(t.Context()); err == nil || f.CountRequests(http.MethodGet) != 1 {
			t.Errorf("got %v after %d requests, want an error after one", err, f.CountRequests(http.MethodGet))
		}
	}
}
