package commands

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/releases"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/audit"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/platform/vercel"
	"github.com/dbbot/dbbot/ops/testkit/emulator"

	"pgregory.net/rapid"
)

// fakeBranch is a branch in which each commit follows the one before. The numbers say how many migrations each commit has.
type fakeBranch []int

func commitSHA(commit int) string { return fmt.Sprintf("%040d", commit) }

func commitNumber(sha string) int { n, _ := strconv.Atoi(sha); return n }

func (*fakeBranch) Address() string { return "/shop" }

func (*fakeBranch) HasRecentAncestor(_ context.Context, commit, other string) (bool, error) {
	return commitNumber(other) <= commitNumber(commit), nil
}

func (*fakeBranch) FindVerifiedAuthorEmail(context.Context, migrate.Commit) string { return "" }

func (l *fakeBranch) ReadFolderOrLastKnown(_, at string) (fs.FS, migrate.Commit, error) {
	files := fstest.MapFS{}
	for n := range (*l)[commitNumber(at)] {
		files[fmt.Sprintf("%04d_step.up.sql", n+1)] = &fstest.MapFile{Data: []byte("SELECT 1;")}
	}
	return files, migrate.Commit{ID: at}, nil
}

// releaseFixture is an application whose builds wait for their migrations. Its methods simulate everything that can happen to it.
type releaseFixture struct {
	*migrationFixture
	branch         fakeBranch
	vercel         *emulator.Vercel
	app            command.App
	builds         int
	ready          map[int]bool
	lastLiveCommit int // the commit that was live at the last check

	released []audit.Entry // what dbbot has recorded
}

func newReleaseFixture(t testing.TB) (*releaseFixture, func()) {
	t.Helper()
	r := &releaseFixture{
		migrationFixture: newMigrationFixture(t, migrate.GolangMigrate, nil), branch: fakeBranch{1}, ready: map[int]bool{},
		vercel: &emulator.Vercel{Token: "token", Project: "web", Domain: "shop.example.com"},
	}
	server := httptest.NewServer(r.vercel)
	r.app = command.App{Name: "web", Target: orders, ReleaseAfterMigrations: true, Deployments: vercel.New(vercel.Config{APIURL: server.URL, Token: "token", Project: "web"})}
	r.tools.configure("orders", func(d *command.Database) {
		d.Migrations = migrate.Folder{Tool: migrate.GolangMigrate, Dir: "db", Repository: &r.branch}
	})
	r.migrateTo(1)
	r.startBuild(0)
	if err := r.app.Deployments.SetWaitForMigrations(context.Background(), true); err != nil {
		t.Fatal(err)
	}
	return r, server.Close
}

func (r *releaseFixture) migrateTo(to int) {
	r.history.Rows = []migrate.HistoryRow{{Version: strconv.Itoa(to)}}
}
func (r *releaseFixture) version() int { n, _ := strconv.Atoi(r.history.Rows[0].Version); return n }

// startBuild starts the build of a commit. The first one is live at once.
func (r *releaseFixture) startBuild(commit int) {
	at := noon.Add(time.Duration(r.builds) * time.Minute)
	b := emulator.Build{ID: fmt.Sprintf("dpl_%d", r.builds), SHA: commitSHA(commit), Branch: "main", Message: "Step", Created: at}
	if r.builds == 0 {
		b.ReadyAt = at
	}
	r.vercel.Deploy(b)
	r.builds++
}

func (r *releaseFixture) finishBuild(build int) {
	r.ready[build] = true
	r.vercel.FinishBuild(fmt.Sprintf("dpl_%d", build), noon.Add(time.Hour))
}

func (r *releaseFixture) releaseNewest(note func(vercel.Deployment) error) (releases.ReleaseOutcome, error) {
	r.tools.Audit = fakeAudit{entries: r.released}
	return r.tools.SplitBySubject().Releases.ReleaseNewestMigratedBuild(context.Background(), r.app, func(d vercel.Deployment) error {
		r.released = append(r.released, audit.Entry{Event: audit.DeploymentReleased, Database: "orders", Detail: "web, " + d.ID})
		return note(d)
	})
}

func allowRelease(vercel.Deployment) error { return nil }
func confirmRelease() error                { return nil }

// No build goes live before its migrations, and an older build never replaces a newer one. That holds for every order of builds
// and migrations, with lost answers, with a dbbot that is killed before it acts, and with two that act at the same time.
func TestBuildNeverGoesLiveBeforeItsMigrations(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		r, end := newReleaseFixture(t)
		defer end()
		actions := map[string]func(*rapid.T){
			"somebody merges": func(rt *rapid.T) {
				r.branch = append(r.branch, r.branch[len(r.branch)-1]+rapid.IntRange(0, 1).Draw(rt, "migrations"))
				r.startBuild(len(r.branch) - 1)
			},
			"a build is ready": func(rt *rapid.T) { r.finishBuild(rapid.IntRange(0, r.builds-1).Draw(rt, "build")) },
			"migrations run":   func(rt *rapid.T) { r.migrateTo(rapid.IntRange(r.version(), r.branch[len(r.branch)-1]).Draw(rt, "to")) },
			"dbbot looks":      func(*rapid.T) { _, _ = r.releaseNewest(allowRelease) },
			"dbbot is killed":  func(*rapid.T) { _, _ = r.releaseNewest(func(vercel.Deployment) error { return errors.New("killed") }) },
			"an answer is lost": func(*rapid.T) {
				r.vercel.InjectFaults(emulator.InjectedFault{Method: "PATCH", LosesAnswer: true})
				_, _ = r.releaseNewest(allowRelease)
			},
		}
		actions["another dbbot is faster"] = func(rt *rapid.T) {
			_, _ = r.releaseNewest(func(vercel.Deployment) error {
				for _, first := range []string{"a build is ready", "migrations run", "dbbot looks"} {
					actions[first](rt)
				}
				return nil
			})
		}
		actions[""] = func(rt *rapid.T) {
			live := commitNumber(r.vercel.Live().SHA)
			if r.branch[live] > r.version() || live < r.lastLiveCommit {
				rt.Fatalf("visitors have commit %d with %d migrations, after commit %d; %d have run", live, r.branch[live], r.lastLiveCommit, r.version())
			}
			r.lastLiveCommit = live
		}
		rt.Repeat(actions)
		for build := range r.builds {
			r.finishBuild(build)
		}
		r.migrateTo(r.branch[len(r.branch)-1])
		found, err := r.releaseNewest(allowRelease)
		for n := 0; err != nil && n < 100; n++ { // answers that were to be lost
			found, err = r.releaseNewest(allowRelease)
		}
		if r.vercel.Live().SHA != commitSHA(len(r.branch)-1) && found.Blocked.ID == "" {
			rt.Fatalf("got %+v, %v, want the newest build live or reported as blocked", found, err)
		}
	})
}

// If no card explains why a build waits, dbbot posts a message about it.
func TestBlockedBuildIsReportedWithReason(t *testing.T) {
	t.Parallel()
	for want, build := range map[string]func(*releaseFixture) emulator.Build{
		"built without a commit": func(*releaseFixture) emulator.Build { return emulator.Build{} },
		"It needs 0002_step. Merge that into the branch": func(r *releaseFixture) emulator.Build {
			r.branch = fakeBranch{1, 2}
			return emulator.Build{SHA: commitSHA(1)}
		},
		"Could not check if its migrations have run. The server is away.": func(r *releaseFixture) emulator.Build {
			r.historyErr = &ops.Error{Message: "The server is away.", Cause: ops.ErrUnavailable}
			return emulator.Build{SHA: commitSHA(0)}
		},
	} {
		r, end := newReleaseFixture(t)
		b := build(r)
		b.ID, b.Created, b.ReadyAt = "dpl_waits", noon.Add(time.Minute), time.Now().Add(-time.Hour)
		r.vercel.Deploy(b)
		found, err := r.releaseNewest(allowRelease)
		if err != nil || found.Blocked.ID != "dpl_waits" || !strings.Contains(releases.BlockedReleaseView(r.app, found).FormatText(), want) {
			t.Errorf("want a blocked build with %q, got %+v, %v", want, found, err)
		}
		end()
	}
}

// unreachableBranch returns the previous state of the branch.
type unreachableBranch struct{ *fakeBranch }

func (b unreachableBranch) ReadFolderOrLastKnown(dir, at string) (fs.FS, migrate.Commit, error) {
	files, commit, err := b.fakeBranch.ReadFolderOrLastKnown(dir, at)
	if at == "" {
		commit.UnreachableReason = "acme/shop does not answer."
	}
	return files, commit, err
}

func TestBuildIsNotReportedAsBlockedWhileBranchIsUnreachable(t *testing.T) {
	t.Parallel()
	r, end := newReleaseFixture(t)
	defer end()
	r.tools.configure("orders", func(d *command.Database) {
		d.Migrations = migrate.Folder{Tool: migrate.GolangMigrate, Dir: "db", Repository: unreachableBranch{&r.branch}}
	})
	r.branch = fakeBranch{1, 2}
	r.startBuild(1)
	r.finishBuild(1)
	if found, err := r.releaseNewest(allowRelease); err != nil || len(found.WaitingIDs) != 1 || found.Blocked.ID != "" {
		t.Errorf("got %+v, %v, want one waiting build that is not blocked", found, err)
	}
}

func TestBuildGoesLiveAfterItsMigrationsRun(t *testing.T) {
	t.Parallel()
	r, end := newReleaseFixture(t)
	defer end()
	r.branch = fakeBranch{1, 2, 2}
	r.startBuild(1)
	r.finishBuild(1)
	if found, err := r.releaseNewest(allowRelease); err != nil || len(found.WaitingIDs) != 1 || r.vercel.Live().ID != "dpl_0" {
		t.Fatalf("before the migration: got %+v, %v, and %s is live, want dpl_0", found, err, r.vercel.Live().ID)
	}
	r.tools.Apps = []command.App{r.app}
	if _, err := r.parseChange(t, "deploy promote web").Plan(t.Context()); err == nil || !strings.Contains(err.Error(), "needs migrations that have not run") {
		t.Errorf("promote: error = %v, want that migrations have not run", err)
	}
	r.vercel.TimeOutChecks() // nobody has approved it for long
	r.migrateTo(2)
	if found, err := r.releaseNewest(allowRelease); err != nil || found.Live.ID != "dpl_1" || r.vercel.Live().ID != "dpl_1" {
		t.Fatalf("after the migration: got %+v, %v, and %s is live, want dpl_1", found, err, r.vercel.Live().ID)
	}
	if output := releases.MigratedReleaseView(r.app, vercel.Deployment{ID: "dpl_1", Commit: vercel.Commit{SHA: commitSHA(1), Subject: "Gifts"}}).FormatText(); !strings.Contains(output, "is live. Its migrations ran first.") {
		t.Errorf("message = %s, want that the migrations ran first", output)
	}
	r.startBuild(2)
	r.finishBuild(2)
	if found, err := r.releaseNewest(allowRelease); err != nil || found.Live.ID != "dpl_2" {
		t.Errorf("without a new migration: got %+v, %v, want dpl_2 live", found, err)
	}
}

// dbbot says that a build is live when visitors get it, and not when dbbot has answered its own check. It records the release once.
func TestBuildWaitingForVercelCheckIsNotLiveAndIsRecordedOnce(t *testing.T) {
	t.Parallel()
	r, end := newReleaseFixture(t)
	defer end()
	r.vercel.AddCheck("e2e")
	r.branch = fakeBranch{1, 1}
	r.startBuild(1)
	r.finishBuild(1)
	for range 3 {
		found, err := r.releaseNewest(allowRelease)
		if err != nil || found.Live.ID != "dpl_0" || found.Released.ID != "dpl_1" || !strings.Contains(found.BlockedReason, "Vercel still waits for e2e") {
			t.Errorf("got %+v, %v, want dpl_1 released and waiting for e2e", found, err)
		}
	}
	r.vercel.CompleteCheck("dpl_1", "e2e", "succeeded")
	if found, err := r.releaseNewest(allowRelease); err != nil || found.Live.ID != "dpl_1" || found.Blocked.ID != "" || len(r.released) != 1 {
		t.Errorf("got %+v, %v and %d audit entries, want dpl_1 live and 1 entry", found, err, len(r.released))
	}
}

// Only a person replaces a build that a person chose. Later builds go live as usual.
func TestManuallyPromotedBuildIsReplacedOnlyByLaterBuilds(t *testing.T) {
	t.Parallel()
	r, end := newReleaseFixture(t)
	defer end()
	r.branch = fakeBranch{1, 1, 2, 2}
	for build := 1; build <= 2; build++ {
		r.startBuild(build)
		r.finishBuild(build)
	}
	for range 2 { // the second time, it is live already
		if err := r.app.Deployments.ChangeProduction(t.Context(), vercel.ProductionChange{Kind: vercel.Promote, DeploymentID: "dpl_1"}, func(string) {}); err != nil {
			t.Fatal(err)
		}
	}
	r.migrateTo(2)
	if found, err := r.releaseNewest(allowRelease); err != nil || found.Blocked.ID != "dpl_2" || !strings.Contains(found.BlockedReason, "Someone put 0000000 live") || len(r.released) > 0 {
		t.Errorf("got %+v, %v, want dpl_2 blocked by the promotion", found, err)
	}
	r.vercel.Deploy(emulator.Build{ID: "dpl_later", SHA: commitSHA(3), Created: time.Now().Add(time.Minute), ReadyAt: time.Now().Add(time.Minute)})
	if found, err := r.releaseNewest(allowRelease); err != nil || found.Live.ID != "dpl_later" {
		t.Errorf("later build: got %+v, %v, want it live", found, err)
	}
}

// columnDroppingBranch is a branch whose newest migration drops a column.
type columnDroppingBranch struct{ fakeBranch }

func (d *columnDroppingBranch) ReadFolderOrLastKnown(dir, at string) (fs.FS, migrate.Commit, error) {
	if at == "" {
		at = commitSHA(len(d.fakeBranch) - 1)
	}
	files, commit, err := d.fakeBranch.ReadFolderOrLastKnown(dir, at)
	last := fmt.Sprintf("%04d_step.up.sql", slices.Max(d.fakeBranch))
	if found := files.(fstest.MapFS)[last]; found != nil {
		found.Data = []byte("ALTER TABLE orders DROP COLUMN total;")
	}
	return files, commit, err
}

// A migration can be marked to run after the release, because live code still uses what it drops. The release does not wait for
// this migration. An older approved card does not run it early, but a request that names it does.
func TestDeferredMigrationRunsAfterRelease(t *testing.T) {
	t.Parallel()
	r, end := newReleaseFixture(t)
	defer end()
	r.tools.Apps = []command.App{r.app}
	r.tools.configure("orders", func(d *command.Database) {
		d.Migrations = migrate.Folder{Tool: migrate.GolangMigrate, Dir: "db", Repository: &columnDroppingBranch{fakeBranch{1, 3}}}
	})
	asked, err := json.Marshal(r.plan(t, "migrate up orders").View)
	if err != nil {
		t.Fatal(err)
	}
	card := approval.Request{ID: 1, Command: "migrate up", Target: orders, State: approval.Pending, PlanView: asked}
	const press = "Run after release"
	if choices := (answer.View{Parts: requests.PartsWithButtons(card)}).FormatText(); !strings.Contains(choices, "web may use orders.total: run it after the release") || requests.FindButtonCall(card, press).Path != "migrate defer" {
		t.Errorf("card offers %s, want migrate defer", choices)
	}
	planned := r.plan(t, "migrate defer orders")
	var plan migrations.HistoryEditPlan
	if err := json.Unmarshal(planned.Plan, &plan); err != nil || len(plan.Migrations) != 1 || plan.Migrations[0].Name != "0003_step" {
		t.Fatalf("plan = %+v, %v, want it to defer 0003_step", plan, err)
	}
	r.history.Accepted = []migrate.AcceptedDifference{migrate.AcceptedDifference(plan.Migrations[0])}
	r.startBuild(1)
	r.finishBuild(1)
	if found, err := r.releaseNewest(allowRelease); err != nil || len(found.WaitingIDs) != 1 {
		t.Errorf("with another pending migration: got %+v, %v, want one waiting build", found, err)
	}
	if only := r.plan(t, "migrate up orders"); !strings.Contains(only.View.Title, "Up from 1 to 2") {
		t.Errorf("title = %s, want Up from 1 to 2", only.View.Title)
	}
	r.migrateTo(2)
	if _, err := r.parseChange(t, "migrate up orders").Plan(t.Context()); err == nil || !strings.Contains(err.Error(), "0003_step runs after the next release of web") {
		t.Errorf("before the release: error = %v, want that 0003_step runs afterwards", err)
	}
	r.plan(t, "migrate up to 3 orders")
	if m, err := r.tools.SplitBySubject().Migrations.CheckMergedMigrations(t.Context(), orders, migrations.MergedMigrations{}); err != nil || m.WaitReason == "" || m.ReleaseIsLive {
		t.Errorf("before the release: got %+v, %v, want a reason to wait", m, err)
	}
	if found, err := r.releaseNewest(allowRelease); err != nil || found.Live.ID != "dpl_1" {
		t.Errorf("got %+v, %v, want dpl_1 live without the deferred migration", found, err)
	}
	if m, err := r.tools.SplitBySubject().Migrations.CheckMergedMigrations(t.Context(), orders, migrations.MergedMigrations{}); err != nil || m.WaitReason != "" || !m.ReleaseIsLive {
		t.Errorf("after the release: got %+v, %v, want no reason to wait", m, err)
	}
	if now := r.plan(t, "migrate up orders"); strings.Contains(now.View.FormatText(), "Live code") {
		t.Errorf("after the release: plan = %s, want no warning about live code", now.View.FormatText())
	}
	r.migrateTo(3) // its time is unknown, so the commits show which builds lack it
	ran := r.tools.SplitBySubject().Releases.ReadSchemaHistory(t.Context(), orders)
	for build, want := range []string{"ran on orders since this build and dropped something that the build may use", "no migration ran on orders since"} {
		d := vercel.Deployment{CreatedAt: noon, Commit: vercel.Commit{SHA: commitSHA(build)}}
		if output := (answer.View{Parts: []answer.Part{{Section: new(ran.CompatibilitySection(d))}}}).FormatText(); !strings.Contains(output, want) {
			t.Errorf("build %d: compatibility = %s, want %q", build, output, want)
		}
	}
}

func TestDeployWaitTurnsWaitingForMigrationsOnAndOff(t *testing.T) {
	t.Parallel()
	r, end := newReleaseFixture(t)
	defer end()
	r.tools.Apps = []command.App{r.app}
	for _, tt := range []struct{ line, before, after string }{
		{"deploy wait web", "Builds of web wait for their migrations already.", ""},
		{"deploy wait off web", "", "Builds of web go live without waiting"},
		{"deploy wait web", "", "Builds of web wait for their migrations"},
	} {
		change := r.parseChange(t, tt.line)
		planned, err := change.Plan(t.Context())
		if tt.before != "" {
			if ops.ErrorMessage(err, "") != tt.before {
				t.Errorf("%s: got %+v, %v, want %q", tt.line, planned, err, tt.before)
			}
			continue
		}
		view, wrong := change.Run(t.Context(), approval.Request{ID: 1}, planned.Plan, func(string, int64, int64) {})
		if err != nil || wrong != nil || view.Title != tt.after {
			t.Errorf("%s: got %v, %v, %+v, want %q", tt.line, err, wrong, view, tt.after)
		}
	}
}
