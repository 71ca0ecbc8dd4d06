package main

import (
	"context"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/postgres/privateserver"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"golang.org/x/sync/errgroup"
)

// With each provider, the demo has the same story of a bad release, from the alarm to the restored data.
func TestDemoStory(t *testing.T) {
	clustertest.SkipIfShort(t)
	t.Parallel()
	if _, err := privateserver.FindNewestBinaries(t.Context()); err != nil {
		t.Skip(err)
	}
	for provider := range providerAddresses {
		t.Run(provider, func(t *testing.T) {
			t.Parallel()
			log := &lockedBuffer{}
			d := startDemo(t, demoCommand{Provider: provider, NoOpen: true, Tool: "golang-migrate"}, log)
			if provider == "supabase" {
				worthLookingAt(t, d.shop)
			}
			c := &conversation{t: t, channel: "C0ORDERS", people: map[string]*listener{}, sessions: map[string]*transaction{}, world: &world{
				base: strings.TrimSuffix(d.slack.pageURL, "/"), bot: "U0DBBOT", log: log, state: d.shop.stateURL.Reveal(), shop: shopOf{url: d.shop.databaseURL(d.shop.ownerRole, "orders").Reveal()},
			}}
			c.playAll("testdata/demo/story.txt")
		})
	}
}

// startDemo runs the demo in this process until the test ends.
func startDemo(t *testing.T, c demoCommand, log *lockedBuffer) *demo {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	group, running := errgroup.WithContext(ctx)
	env := func(name string) (string, bool) {
		if name != "DBBOT_MIN_TIMEOUT" {
			return "", false
		}
		return os.LookupEnv(name)
	}
	d := &demo{process: &process{env: env, stdout: log, stderr: log}, startedAt: time.Now(), group: group}
	t.Cleanup(func() {
		stop()
		_ = group.Wait() // the error is only that the test has stopped it
		if err := d.runCleanups(); err != nil {
			t.Error(err)
		}
	})
	if err := c.start(running, d); err != nil {
		t.Fatalf("%v\n%s", err, log)
	}
	return d
}

func TestDemoRehearsesMigrationsOnRows(t *testing.T) {
	clustertest.SkipIfShort(t)
	t.Parallel()
	if _, err := privateserver.FindNewestBinaries(t.Context()); err != nil {
		t.Skip(err)
	}
	for _, provider := range []string{"none", "neon"} {
		t.Run(provider, func(t *testing.T) {
			t.Parallel()
			log := &lockedBuffer{}
			d := startDemo(t, demoCommand{Provider: provider, NoOpen: true, Tool: "golang-migrate"}, log)
			shop := shopOf{url: d.shop.databaseURL(d.shop.ownerRole, "orders").Reveal(), repository: d.shop.repositoryDir, dir: d.shop.repositoryDir + "/migrations"}
			c := &conversation{t: t, channel: "C0ORDERS", people: map[string]*listener{}, sessions: map[string]*transaction{}, world: &world{
				base: strings.TrimSuffix(d.slack.pageURL, "/"), bot: "U0DBBOT", log: log, state: d.shop.stateURL.Reveal(), shop: shop,
			}}
			c.playAll("testdata/demo/rehearsal.txt")
			comesTrue(t, "the branches of the rehearsals are deleted", func() bool {
				return !slices.ContainsFunc(d.shop.neon.BranchNames(), restorepoint.IsCopyName)
			})
		})
	}
}
