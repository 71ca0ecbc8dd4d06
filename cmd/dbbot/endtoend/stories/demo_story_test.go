package stories

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/demo"
	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// With each provider, the demo has the same story of a bad release, from the alarm to the restored data.
func TestDemoRecoversFromBadReleaseWithEachProvider(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	clustertest.RequirePostgres(t)
	for _, provider := range []string{"neon", "supabase", "aurora"} {
		t.Run(provider, func(t *testing.T) {
			t.Parallel()
			log := &programtest.LockedBuffer{}
			d := startDemo(t, demo.Command{Provider: provider, NoOpen: true, Tool: "golang-migrate"}, log)
			_, err := d.DeleteOrders(t.Context())
			testkit.FailOnError(t, err)
			c := joinDemo(t, d.Addresses(), log)
			breakCheckout(t, d)
			c.StopClock() // otherwise the story's alarm could be posted during the checks, before a page is open

			if provider == "supabase" {
				expectShopProblems(t, d.Addresses())
			}
			c.PlayFile("testdata/demo/story.txt")
		})
	}
}

// The page's order of steps is tested in package demo, in a browser.
func TestDemoReleasesMergedMigrationInOtherOrdersOfSteps(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for tool, files := range map[string][]string{"prisma": {"merge_first"}, "drizzle": {"late_rollback", "late_promotion"}} {
		t.Run(files[0], func(t *testing.T) {
			t.Parallel()
			log := &programtest.LockedBuffer{}
			d := startDemo(t, demo.Command{Provider: "none", NoOpen: true, Tool: tool}, log)
			c := joinDemo(t, d.Addresses(), log)
			breakCheckout(t, d)
			c.StopClock()

			merge := exec.CommandContext(t.Context(), "git", "-C", d.Addresses().Repository,
				"merge", "--message", "Gift notes", "gift-notes", "fix-checkout")
			if out, err := merge.CombinedOutput(); err != nil {
				t.Fatalf("git merge: %v, want no error:\n%s", err, out)
			}

			for i, file := range files { // the merge and the rollback each cause a build
				programtest.WaitForLog(t, log, fmt.Sprintf(`(?s)(Vercel has built "Gift notes".*){%d}`, i+1))
				c.PlayFile("testdata/demo/" + file + ".txt")
			}
		})
	}
}

// breakCheckout waits longer than the demo's page, because the machine may be busy.
func breakCheckout(t *testing.T, d *demo.Demo) {
	t.Helper()
	clustertest.WaitUntil(t, "the checkout fails", func() bool {
		_, err := d.BreakCheckout(t.Context())
		return err == nil
	})
}

// startDemo runs the demo in this process until the test ends.
func startDemo(t *testing.T, c demo.Command, log *programtest.LockedBuffer) *demo.Demo {
	t.Helper()
	programtest.ReserveDemoSlot(t)

	env := configtest.NewEnvironment(nil)
	d, err := c.Start(t.Context(), &terminal.Process{Env: env, Stdout: log, Stderr: log})
	t.Cleanup(func() {
		if _, err := d.Stop(); err != nil { // the parts only report that the test has stopped them
			t.Error(err)
		}
	})
	if err != nil {
		t.Fatalf("%v\n%s", err, log)
	}
	return d
}

func joinDemo(t *testing.T, addresses demo.Addresses, log *programtest.LockedBuffer) *worldtest.Conversation {
	return worldtest.NewConversation(t, &worldtest.World{
		Base:  strings.TrimSuffix(addresses.Page, "/"),
		Bot:   "U0DBBOT",
		Log:   log,
		State: addresses.State.Reveal(),
		Shop: programtest.Shop{
			URL:        addresses.ShopOwner.Reveal(),
			Repository: addresses.Repository,
			Dir:        addresses.Repository + "/migrations",
		},
	})
}

func TestDemoRehearsesMigrationsOnRows(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	clustertest.RequirePostgres(t)
	for _, provider := range []string{"none", "neon"} {
		t.Run(provider, func(t *testing.T) {
			t.Parallel()
			log := &programtest.LockedBuffer{}
			d := startDemo(t, demo.Command{Provider: provider, NoOpen: true, Tool: "golang-migrate"}, log)
			c := joinDemo(t, d.Addresses(), log)
			c.PlayFile("testdata/demo/rehearsal.txt")
			clustertest.WaitUntil(t, "the branches of the rehearsals are deleted", func() bool {
				return !slices.ContainsFunc(d.NeonBranchNames(), restorepoint.IsCopyName)
			})
		})
	}
}
