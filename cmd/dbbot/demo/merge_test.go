package demo

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
)

// shopRepository is the shop's repository, without any server.
type shopRepository struct {
	*demoShop
	t *testing.T
}

func createShopRepository(t *testing.T) shopRepository {
	t.Helper()
	shop := &demoShop{cluster: &privateserver.Cluster{Dir: t.TempDir()}, tool: planner.GolangMigrate}
	d := &Demo{process: &terminal.Process{Stdout: io.Discard}}
	if err := d.createRepository(t.Context(), shop); err != nil {
		t.Fatal(err)
	}
	if shop.repositoryDir == "" {
		t.Skip("git is not installed")
	}
	return shopRepository{shop, t}
}

func (s shopRepository) mustRunGit(args ...string) string {
	s.t.Helper()
	output, err := s.runGit(s.t.Context(), args...)
	if err != nil {
		s.t.Fatal(err)
	}
	return output
}

// expectMergeResult checks the outcome or the error of a merge from the page.
func (s shopRepository) expectMergeResult(branch shopCommit, want string) {
	s.t.Helper()
	got, err := s.mergeBranch(s.t.Context(), branch)
	if err != nil {
		got = err.Error()
	}
	if !strings.Contains(got, want) {
		s.t.Errorf("merging %s: %q, want %q", branch.name, got, want)
	}
}

func TestMergeButtonsAndGitCommandsWorkInAnyOrder(t *testing.T) {
	t.Parallel()
	r := createShopRepository(t)

	r.mustRunGit("merge", ordersByDay.name) // it contains giftNotes, and makes the next merge need a commit
	r.expectMergeResult(giftNotes, "already merged")
	r.expectMergeResult(renameStock, "Merged rename-stock")
	merged := r.mustRunGit("rev-parse", "main")

	r.expectMergeResult(renameStock, "already merged")
	r.mustRunGit("merge", renameStock.name)
	if got := r.mustRunGit("rev-parse", "main"); got != merged || !r.isMigrationMerged(7) {
		t.Errorf("main = %s, want still %s, with migration 7", got, merged)
	}
}

func TestSimultaneousPressesMergeOnce(t *testing.T) {
	t.Parallel()
	r := createShopRepository(t)

	var presses sync.WaitGroup
	outcomes := make([]string, 3)
	for i := range outcomes {
		presses.Go(func() {
			var err error
			if outcomes[i], err = r.mergeBranch(t.Context(), giftNotes); err != nil {
				t.Error(err)
			}
		})
	}
	presses.Wait()

	if got := strings.Count(strings.Join(outcomes, " "), "already merged"); got != len(outcomes)-1 {
		t.Errorf("outcomes = %q, want one merge", outcomes)
	}
}

func TestMergeButtonKeepsWorkOfTheUser(t *testing.T) {
	t.Parallel()
	r := createShopRepository(t)

	r.mustRunGit("switch", checkoutFix.name)
	r.expectMergeResult(giftNotes, "switch main")
	r.mustRunGit("switch", "main")

	const file = "migrations/000004_gift_notes.up.sql"
	if err := os.WriteFile(filepath.Join(r.repositoryDir, file), []byte("SELECT 1;\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	r.expectMergeResult(giftNotes, file)

	r.mustRunGit("add", file)
	r.mustRunGit("commit", "--message", "My own migration")
	r.expectMergeResult(giftNotes, "conflicts with main")
	if changes := r.mustRunGit("status", "--porcelain"); changes != "" {
		t.Errorf("changes after a conflict = %q, want none", changes)
	}

	if _, err := r.runGit(t.Context(), "merge", giftNotes.name); err == nil {
		t.Fatal("the user's merge succeeded, want a conflict")
	}
	r.expectMergeResult(giftNotes, "git could not merge")
	if !r.hasUnfinishedMerge(t.Context()) {
		t.Error("the user's merge was aborted, want it kept")
	}
}

func TestGuideOffersNoMergeWithoutGit(t *testing.T) {
	t.Parallel()
	steps := (&Demo{shop: &demoShop{}}).listMigrationSteps()

	if len(steps) != 1 || steps[0].Action != nil || !strings.Contains(steps[0].Text, "/db migrate up shop") {
		t.Errorf("steps = %+v, want a typed migration instead of merges", steps)
	}
}

func TestRevertRemovesOnlyTheMistakeAndOnlyOnce(t *testing.T) {
	t.Parallel()
	r := createShopRepository(t)
	testkit.FailOnError(t, r.revertMigration(t.Context(), renameStock, renameStockMigration))

	r.mustRunGit("merge", giftNotes.name)
	r.mustRunGit("merge", renameStock.name)
	for range 2 {
		testkit.FailOnError(t, r.revertMigration(t.Context(), renameStock, renameStockMigration))
		if changes := r.mustRunGit("diff", "--name-only", giftNotes.name); changes != "" {
			t.Errorf("files that differ from %s = %q, want none", giftNotes.name, changes)
		}
	}
}

func TestBuildsAreBadFromTheBadReleaseUntilItsFix(t *testing.T) {
	t.Parallel()
	r := createShopRepository(t)

	for _, tt := range []struct {
		branch shopCommit
		isBad  bool
	}{{giftNotes, false}, {badRelease, true}, {ordersByDay, true}, {checkoutFix, false}} {
		r.expectMergeResult(tt.branch, "Merged")
		build, err := r.newBuildOfMain(t.Context())
		if err != nil || build.Message != tt.branch.subject || strings.HasPrefix(build.ID, badBuildPrefix) != tt.isBad {
			t.Errorf("%+v: build = %+v, %v", tt, build, err)
		}
	}
}
