package endtoend

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/emulator"
)

// gateConversation is a conversation in testdata/gates, about one way in which builds wait. It knows these steps too:
//
//	GitHub shows: pending, success       Vercel reads the statuses
//	GitHub refuses statuses              GitHub accepts statuses             a build of it is ready since an hour
//	Vercel ignores checks                somebody forces it live             Vercel assigns no domains
//	carts have the fields: id note       the migration 1_carts runs without dbbot
type gateConversation struct {
	*conversation
	gitHub *emulator.GitHub
}

func TestBuildWaitsForCommitStatusAtGitHub(t *testing.T) {
	t.Parallel()
	gitHub := &emulator.GitHub{Repository: "acme/shop"}
	api := httptest.NewUnstartedServer(gitHub)
	t.Cleanup(api.Close)

	c := startGateConversation(t, "branch: main}", `branch: main, github_api: "http://`+api.Listener.Addr().String()+`"}`)
	c.gitHub, gitHub.Token = gitHub, c.world.EmulatedServices.Env["GIT_TOKEN"]
	api.Start()
	c.play("commit_status.txt")

	for _, status := range gitHub.Statuses() {
		if !strings.HasPrefix(status.Context, "dbbot/web") {
			t.Errorf("got %+v without the setting statuses", status)
		}
	}
	if answers := c.world.Vercel.CountRequests("PATCH"); answers > 0 {
		t.Errorf("got %d answers to the check at Vercel, want only commit statuses", answers)
	}
	if log := c.world.log.String(); !strings.Contains(log, "could not find out who merged") || strings.Contains(log, gitHub.Token) {
		t.Errorf("want GitHub's reason and no token in the log:\n%s", log)
	}
}

func TestSettingTurnsOnCommitStatusesAndCheckTriesTheToken(t *testing.T) {
	t.Parallel()
	gitHub := &emulator.GitHub{Repository: "acme/shop"}
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Set("Authorization", "Bearer ") // the setup makes the token, and calls GitHub at once
		gitHub.ServeHTTP(w, r)
	}))
	t.Cleanup(api.Close)

	c := startGateConversation(t, "branch: main}", `branch: main, statuses: true, github_api: "`+api.URL+`"}`)
	c.playGateStep("a minute begins")
	c.applyAsPrisma("20260101000000_carts")
	c.playGateStep("a minute begins")
	if got := gitHub.Statuses(); len(got) != 2 || got[0].State != "pending" || got[1].State != "success" {
		t.Errorf("statuses = %+v, want pending and success", got)
	}

	for isAllowed, want := range map[bool]string{true: "may write the commit status dbbot/migrations/orders", false: "commits get no status"} {
		gitHub.AllowStatuses(isAllowed)
		if got := c.world.runCheck(t); !strings.Contains(got, want) || !strings.Contains(got, "finds no schema.prisma") {
			t.Errorf("want %q and a note about schema.prisma in:\n%s", want, got)
		}
	}
}

func TestStagedBuildWaitsForPromotionWithAnotherGitHost(t *testing.T) {
	t.Parallel()
	startGateConversation(t, "team: acme}", "team: acme, staged: true}").play("staged.txt")
}

func TestChannelLearnsOfMissingMigrationIfVercelIgnoresCheck(t *testing.T) {
	t.Parallel()
	startGateConversation(t).play("ignored_check.txt")
}

func TestBuildWaitsForMissingMigrationUntilSomebodyPromotesIt(t *testing.T) {
	t.Parallel()
	startGateConversation(t).play("missing_migration.txt")
}

// startGateConversation starts dbbot with the configuration in docs/releases.md, changed by pairs of old and new text,
// and with a second database for staging.
func startGateConversation(t *testing.T, replacements ...string) *gateConversation {
	t.Helper()
	testkit.SkipIfShort(t)
	databases := programtest.TakeDatabases(t)
	replacements = append(replacements, "apps:", "  - {name: reporting, environment: staging, url: \"${REPORTING_URL}\"}\napps:")

	w := newWorld(t, databases, 1, func(w *world) {
		w.followReleasesPage(t, databases, replacements...)
		w.startWithStoppedClock(t)
	})
	return &gateConversation{conversation: newConversation(t, w)}
}

func (g *gateConversation) play(name string) {
	g.t.Helper()
	file := "testdata/gates/" + name
	for _, step := range readSteps(g.t, file) {
		g.line = fmt.Sprintf("%s:%d: %s", file, step.line, step.text)
		g.resetRateLimits()
		g.playGateStep(step.text)
	}
	g.expectNoMoreMessages()
}

func (g *gateConversation) playGateStep(text string) {
	g.t.Helper()
	vercel, build := g.world.Vercel, g.world.shop.NewestBuild(g.t)
	states, isAboutStatuses := strings.CutPrefix(text, "GitHub shows: ")
	fields, isAboutModels := strings.CutPrefix(text, "carts have the fields: ")

	switch {
	case isAboutModels:
		const source = "datasource db {\n provider = \"postgresql\"\n}\n"
		g.world.shop.WriteFile(g.t, "../schema.prisma", source+"model carts {\n"+strings.ReplaceAll(fields+" }", " ", " BigInt\n"))
	case strings.HasSuffix(text, " runs without dbbot"):
		g.applyAsPrisma(strings.Fields(text)[2])
	case isAboutStatuses:
		g.expectStatuses(build.SHA, states)
	case text == "GitHub refuses statuses", text == "GitHub accepts statuses":
		g.gitHub.AllowStatuses(text == "GitHub accepts statuses")
	case text == "Vercel reads the statuses":
		for _, status := range g.gitHub.Statuses() {
			if status.State == "success" {
				vercel.ReceiveSuccessStatus(status.Commit, status.Context)
			}
		}
	case text == "a build of it is ready since an hour":
		build.ReadyAt = build.ReadyAt.Add(-time.Hour)
		vercel.Deploy(build)
	case text == "Vercel ignores checks":
		vercel.IgnoreChecks()
	case text == "somebody forces it live":
		vercel.ForcePromote(build.ID)
	case text == "Vercel assigns no domains":
		if vercel.DeploysAutomatically() {
			g.t.Errorf("%s\nthe automatic assignment is on, want it off", g.line)
		}
	default:
		g.playStep(text)
	}
}

func (g *gateConversation) applyAsPrisma(migration string) {
	g.t.Helper()
	sql, err := os.ReadFile(filepath.Join(g.world.shop.Dir, migration, "migration.sql"))
	testkit.FailOnError(g.t, err)
	clustertest.Exec(g.t, g.world.shop.URL, string(sql),
		`CREATE TABLE IF NOT EXISTS _prisma_migrations (id text, checksum text, finished_at timestamptz, migration_name text,
			logs text, rolled_back_at timestamptz, started_at timestamptz DEFAULT now(), applied_steps_count int DEFAULT 1)`,
		fmt.Sprintf("INSERT INTO _prisma_migrations VALUES (gen_random_uuid(), '%x', now(), '%s')", sha256.Sum256(sql), migration))
}

// expectStatuses expects the states that the status of the release has had on a commit, or "nothing".
func (g *gateConversation) expectStatuses(commit, want string) {
	g.t.Helper()
	var states []string
	for _, status := range g.gitHub.Statuses() {
		if status.Commit == commit && status.Context == "dbbot/web" {
			states = append(states, status.State)
		}
	}

	if got := cmp.Or(strings.Join(states, ", "), "nothing"); got != want {
		g.t.Errorf("%s\nstatuses = %s, want %s", g.line, got, want)
	}
}
