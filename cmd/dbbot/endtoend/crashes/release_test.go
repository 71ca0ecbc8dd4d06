package crashes

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/vercel"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// releaseCrashes are the steps before and after the call that releases a build at Vercel.
var releaseCrashes = []string{"releasing", "released"}

// TestCrashDuringReleaseNeverPublishesBuildBeforeMigration kills the only instance while a build goes live that waited for its
// migration. Visitors must never get a build before its migrations, or an older one again. The channel must have a button as
// long as the build waits, and the build must go live in the end.
func TestCrashDuringReleaseNeverPublishesBuildBeforeMigration(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	databases := programtest.TakeDatabases(t)
	w, space := worldtest.NewEmptyWorld(t, databases)
	w.Shop = programtest.NewMergedShop(t, databases)
	file, err := filepath.Abs("../testdata/merge_release.yml")
	if err != nil {
		t.Fatal(err)
	}
	h := &crashEnvironment{
		t: t, world: w, space: space, file: file, serverLog: &programtest.LockedBuffer{}, log: w.Log,
		steps: filepath.Join(t.TempDir(), "steps"),
	}
	for _, later := range []string{"000004", "000005", "000006"} {
		files, _ := filepath.Glob(filepath.Join(w.Shop.Dir, later+"*")) // Glob only fails for an invalid pattern
		for _, file := range files {
			if err := os.Remove(file); err != nil {
				t.Fatal(err)
			}
		}
	}
	w.Shop.Commit(t, "Three migrations")
	live := w.Shop.NewestBuild(t)
	w.Vercel.Deploy(live)
	site := vercel.New(vercel.Config{APIURL: w.EmulatedServices.Env["VERCEL_API"], Token: ops.Secret(w.Vercel.Token), Team: "team_shop", Project: "shop-web"})
	if err := site.SetWaitForMigrations(t.Context(), true); err != nil {
		t.Fatal(err)
	}
	c := worldtest.NewConversation(t, w)
	for n, step := range releaseCrashes {
		if n > 0 && !wantsEveryStep() {
			break
		}
		version := 4 + n
		w.Shop.WriteFile(t, fmt.Sprintf("%06d_shelf.up.sql", version),
			fmt.Sprintf("CREATE TABLE shelf_%d (id int);", version))
		w.Shop.Commit(t, "A shelf for "+step)
		next, late := w.Shop.NewestBuild(t), live // an older commit, whose build takes longer
		late.ID, late.Created, late.ReadyAt = live.ID+"_late", time.Now(), time.Time{}
		next.Created = late.Created.Add(time.Millisecond)
		w.Vercel.Deploy(late, next)
		crashing := h.startInstance(step)
		c.RunSchedulerTick()
		if got := w.Vercel.Live().SHA; got != live.SHA {
			t.Fatalf("%s: live commit before the migration = %s, want %s", step, got, live.SHA)
		}
		h.waitUntil("the channel says what to press", func() bool {
			for _, m := range space.Messages(worldtest.OrdersChannel, "") {
				if strings.Contains(programtest.MessageText(m), "A shelf for "+step) && strings.Contains(string(m.Blocks), "Request it") {
					return true
				}
			}
			return false
		})
		clustertest.Exec(t, w.Shop.URL, fmt.Sprintf("CREATE TABLE shelf_%d (id int)", version),
			fmt.Sprintf("UPDATE schema_migrations SET version = %d", version))
		minute := func() {
			clustertest.Exec(t, w.State, "UPDATE dbbot.schedules SET last = '-infinity' WHERE key = 'tick'",
				"NOTIFY dbbot_work, 'tick 0'")
			for range 20 {
				if got := w.Vercel.Live().SHA; got != live.SHA && got != next.SHA {
					t.Errorf("%s: live commit = %s, want %s or %s", step, got, live.SHA, next.SHA)
				}
				ops.Sleep(t.Context(), 100*time.Millisecond)
			}
		}
		h.waitUntil("the instance is killed at "+step, func() bool { minute(); return !crashing.IsRunning() })
		successor := h.startInstance("")
		h.waitUntil("the build is live", func() bool { minute(); return w.Vercel.Live().SHA == next.SHA })
		w.Vercel.FinishBuild(late.ID, time.Now())
		minute()
		if got := w.Vercel.Live().SHA; got != next.SHA {
			t.Errorf("%s: live commit after an older build has finished = %s, want %s", step, got, next.SHA)
		}
		successor.Stop()
		live = next
	}
}
