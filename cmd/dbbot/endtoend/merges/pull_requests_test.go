package merges

import (
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/git"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
	"github.com/dbbot/dbbot/ops/migrations/runner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/emulator"
	"github.com/dbbot/dbbot/ops/text/markdown"
)

// fileEdits has the new content of files in the migrations folder. An empty text deletes a file.
type fileEdits map[string]string

// shopWithReviews has real databases and a real repository, in which the tag first has the applied migration.
type shopWithReviews struct {
	t         *testing.T
	dir       string
	gitHub    *emulator.GitHub
	config    git.Config
	tools     wiredtest.Tools
	services  map[string]runner.Database
	databases []migrations.BranchDatabase
}

const (
	customersSQL = "CREATE TABLE customers (id int PRIMARY KEY, name text, phone text);"
	addLabelSQL  = "ALTER TABLE customers ADD label text;"
	dropPhoneSQL = "ALTER TABLE customers DROP phone;"
)

func newReviewedShop(t *testing.T) *shopWithReviews {
	testkit.SkipIfShort(t)
	t.Parallel()
	s := &shopWithReviews{t: t, dir: t.TempDir(), services: map[string]runner.Database{}}
	s.gitHub = &emulator.GitHub{Token: "token", Repository: "acme/shop"}
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.URL.Path = strings.Replace(r.URL.Path, s.dir, "/acme/shop", 1)
		s.gitHub.ServeHTTP(w, r)
	}))
	t.Cleanup(api.Close)
	s.config = git.Config{URL: s.dir, Token: "token", GitHubAPI: api.URL}

	s.runGit("init", "--initial-branch=main")
	s.commit("main", "", fileEdits{"1_customers.up.sql": customersSQL})
	s.runGit("tag", "first")

	rehearser := rehearse.New(slog.New(slog.DiscardHandler))
	t.Cleanup(rehearser.Close)
	service := runner.New(s.services, rehearser, nil)
	s.tools = wiredtest.Tools{Migrator: service, Rehearsals: service, Databases: map[string]command.Database{}}
	clustertest.Exec(t, s.addDatabase("shop", "production", "main"), twinsSQL)
	return s
}

const twinsSQL = "INSERT INTO customers VALUES (1, 'Ana', '555'), (2, 'Ana', '556'); ANALYZE customers"

func createCustomersAsOwner(t *testing.T, adminURL string) (ownerURL string) {
	owner, ownerURL := clustertest.NewRole(t, adminURL, "owner", "CREATEDB")
	database := clustertest.QueryText(t, adminURL, "SELECT quote_ident(current_database())")
	clustertest.Exec(t, adminURL, "ALTER DATABASE "+database+" OWNER TO "+owner)
	clustertest.Exec(t, ownerURL, customersSQL, `CREATE TABLE schema_migrations (version bigint PRIMARY KEY, dirty boolean NOT NULL);
		INSERT INTO schema_migrations VALUES (1, false)`)
	return ownerURL
}

func (s *shopWithReviews) addDatabase(name, environment, branch string) (url string) {
	url = createCustomersAsOwner(s.t, clustertest.NewDatabase(s.t))
	s.services[name] = runner.Database{
		URL: ops.Secret(url), Tool: planner.GolangMigrate,
		Rehearsal: &rehearse.Options{Alias: name, URL: ops.Secret(url), Tool: planner.GolangMigrate},
	}

	config, target := s.config, ops.Target{Database: name, Environment: environment}
	config.Branch = branch
	folder := planner.Folder{Tool: planner.GolangMigrate, Dir: "db", Repository: git.New(config)}
	s.tools.Databases[name] = command.Database{Migrations: folder}
	s.tools.Targets = append(s.tools.Targets, target)
	s.databases = append(s.databases, migrations.BranchDatabase{Target: target, Branch: branch})
	return url
}

func (s *shopWithReviews) runGit(args ...string) string {
	cmd := exec.Command("git", append([]string{"-C", s.dir, "-c", "user.name=Ana", "-c", "user.email=ana@acme.example"}, args...)...)
	cmd.Env = append(os.Environ(), "GIT_CONFIG_GLOBAL=/dev/null")
	out, err := cmd.CombinedOutput()
	if err != nil {
		s.t.Fatalf("git %v: %v\n%s", args, err, out)
	}
	return strings.TrimSpace(string(out))
}

func (s *shopWithReviews) commit(branch, start string, edits fileEdits) (id string) {
	if start != "" {
		s.runGit("checkout", "-B", branch, start)
	}
	testkit.FailOnError(s.t, os.MkdirAll(filepath.Join(s.dir, "db"), 0o700))
	for name, sql := range edits {
		if path := filepath.Join(s.dir, "db", name); sql == "" {
			testkit.FailOnError(s.t, os.Remove(path))
		} else {
			testkit.FailOnError(s.t, os.WriteFile(path, []byte(sql), 0o600))
		}
	}
	s.runGit("add", "--all")
	s.runGit("commit", "--allow-empty", "-m", "Change "+branch)
	return s.runGit("rev-parse", "HEAD")
}

func (s *shopWithReviews) pushPullRequest(base, start string, edits fileEdits) {
	id := s.commit("change", start, edits)
	s.runGit("update-ref", "refs/pull/12/head", id)
	files := ops.Map(slices.Collect(maps.Keys(edits)), func(name string) string { return "db/" + name })
	s.gitHub.PushPullRequest(emulator.PullRequest{Number: 12, Author: "Copilot", Commit: id, Base: base, Files: files})
}

// expectComment wants each part once, and the same headline in Slack.
func (s *shopWithReviews) expectComment(parts ...string) string {
	s.t.Helper()
	commenter := migrations.Commenter{
		Tools:  s.tools.Subjects().Migrations,
		GitHub: git.NewPullRequestClient(git.New(s.config)), Databases: s.databases,
	}
	if err := commenter.UpdateComments(s.t.Context()); err != nil || len(s.gitHub.Comments()) != 1 {
		s.t.Fatalf("got %+v, %v, want one comment", s.gitHub.Comments(), err)
	}

	call, err := s.tools.CommandSet().ParseLine("migrate plan shop from #12")
	testkit.FailOnError(s.t, err)
	view, err := call.Answer(s.t.Context(), command.UnrestrictedAsker, call.Targets)
	testkit.FailOnError(s.t, err)
	headline := "### " + markdown.SeverityMark(view.FirstAnswer().Severity) + markdown.Escape(view.FirstAnswer().Title)

	comment := s.gitHub.Comments()[0].Body
	s.t.Log(comment)
	for _, part := range append(parts, headline) {
		if count := strings.Count(comment, part); count != 1 {
			s.t.Errorf("the comment has %q %d times, want once", part, count)
		}
	}
	return comment
}

func TestCommentJudgesOnlyOwnChangeAfterWaitingMigration(t *testing.T) {
	s := newReviewedShop(t)
	clustertest.Exec(t, s.services["shop"].URL.Reveal(), `CREATE FUNCTION tidy() RETURNS trigger LANGUAGE plpgsql AS
		'BEGIN NEW.phone := trim(NEW.phone); RETURN NEW; END';
		CREATE TRIGGER tidy BEFORE INSERT ON customers FOR EACH ROW EXECUTE FUNCTION tidy()`)

	const grantSQL = "GRANT ALL ON customers TO PUBLIC;"
	for _, tt := range []struct{ waitingSQL, ownSQL, headline, text string }{
		{dropPhoneSQL + grantSQL, addLabelSQL, "🟢 Add column customers.label", "Tried on a copy"},
		{addLabelSQL, addLabelSQL, "🔴 Will fail: Add column", "already exists"},
		{addLabelSQL, dropPhoneSQL, "🔴 Loses data: Drop column customers.phone", "has no field"},
		{addLabelSQL, grantSQL, "🟠", "This plan begins after it."},
		{
			"CREATE TABLE notes (id int PRIMARY KEY);", "ALTER TABLE notes ADD body text NOT NULL;",
			"🟢", "Tried on a copy",
		},
		{grantSQL + "ALTER TABLE missing ADD a int;", addLabelSQL, "⚪ Add column", "2_waiting failed in the rehearsal"},
		{"CREATE ROLE clerk; CREATE TABLE notes (id int);", "ALTER TABLE notes ADD a int;", "⚪ Add column", "2_waiting was not rehearsed"},
		{addLabelSQL, "ALTER TABEL customers;", "🔴", "syntax error"},
	} {
		s.commit("main", "first", fileEdits{"2_waiting.up.sql": tt.waitingSQL})
		s.pushPullRequest("main", "first", fileEdits{"3_own.up.sql": tt.ownSQL})
		s.expectComment("### "+tt.headline, tt.text, "2_waiting had not run yet")
	}
}

func TestCommentFollowsMergesAndJudgesChangedFiles(t *testing.T) {
	s := newReviewedShop(t)
	s.pushPullRequest("main", "main", fileEdits{"2_label.up.sql": addLabelSQL})
	green := s.expectComment("### 🟢")
	s.commit("main", "main", fileEdits{"README.md": "Our migrations"})
	s.expectComment(green)
	s.commit("main", "main", fileEdits{"2_other.up.sql": "ALTER TABLE missing ADD a int;"})
	s.expectComment("### 🔴", "Version 2 has two up files")

	s.pushPullRequest("main", "main", fileEdits{"2_other.up.sql": addLabelSQL})
	s.expectComment("### 🟢 Add column customers.label")
	s.pushPullRequest("main", "main", fileEdits{"1_customers.up.sql": ""})
	s.expectComment("### 🟠", "was deleted after it had been merged")
	s.pushPullRequest("main", "main", fileEdits{"1_customers.up.sql": "", "3_customers.up.sql": customersSQL})
	s.expectComment("### 🔴", "Give it its name back")
	s.pushPullRequest("main", "main", fileEdits{"1_customers.up.sql": "SELECT 1;", "2_other.up.sql": "", "3_label.up.sql": addLabelSQL})
	s.expectComment("### 🔴 Add column customers.label", "after it had been merged")
}

func TestPullRequestIntoStagingIsJudgedForProduction(t *testing.T) {
	s := newReviewedShop(t)
	s.addDatabase("trial", "staging", "staging")
	s.commit("staging", "first", fileEdits{"3_phone.up.sql": dropPhoneSQL})
	s.commit("main", "first", fileEdits{"2_hotfix.up.sql": "CREATE TABLE notes (id int PRIMARY KEY);"})
	s.pushPullRequest("staging", "staging", fileEdits{"4_name.up.sql": "CREATE UNIQUE INDEX CONCURRENTLY ON customers (name);"})
	s.expectComment("### 🔴 Will fail: Create", "###", "2_hotfix", "3_phone", "(staging)", "🟢 trial (staging): OK.")

	s.pushPullRequest("main", "staging", fileEdits{"README.md": "The release"})
	s.expectComment("### 🔴 Loses data: Drop column customers.phone", "trial (staging) had not applied this file")

	down := fmt.Sprintf("postgres://owner@%s/trial", clustertest.UnusedAddress(t))
	s.services["trial"] = runner.Database{URL: ops.Secret(down), Tool: planner.GolangMigrate}
	s.pushPullRequest("staging", "staging", fileEdits{"4_label.up.sql": addLabelSQL})
	s.expectComment("### 🟢 Add column", "(staging)", "⚪ trial (staging): not checked.")
}

func TestPullRequestNeverMeetsRowsOfRehearsalServer(t *testing.T) {
	s := newReviewedShop(t)
	server := clustertest.Start(t, nil)
	clustertest.Exec(t, server.URL("postgres"), "CREATE DATABASE copy")
	clustertest.Exec(t, server.URL("copy"), customersSQL, twinsSQL,
		"CREATE TABLE schema_migrations (version bigint PRIMARY KEY, dirty boolean NOT NULL)")
	s.services["shop"].Rehearsal.ScratchServerURL = ops.Secret(server.URL("copy"))

	s.pushPullRequest("main", "main", fileEdits{"2_label.up.sql": addLabelSQL})
	s.expectComment("Tried on a copy of the schema:")
}
