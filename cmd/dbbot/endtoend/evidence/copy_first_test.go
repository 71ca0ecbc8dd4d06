package evidence

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/livefacts"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
	"github.com/dbbot/dbbot/ops/testkit/restoretest"
)

func TestNoRandomFileThatRemovesValuesIsProvedToKeepThem(t *testing.T) {
	t.Parallel()
	url := hosted.StartOwn(t).OwnerURL()
	conn, err := apply.Open(t.Context(), apply.Options{Alias: "shop", URL: ops.Secret(url), Tool: planner.Prisma})
	testkit.FailOnError(t, err)
	t.Cleanup(conn.Close)

	var removing, proved, unproved int
	for seed := range uint64(chooseSeedCount(t, 20, 200)) {
		c := drawCase(seed)
		_, gone, canRun := c.tryOnTwin(t, url)
		file := &planner.File{SQL: []byte(c.fileSQL)}
		steps := lint.ParseSteps([]planner.Step{{Migration: planner.Migration{Up: file}}})
		facts, err := livefacts.NewReader(conn).ReadPlanFacts(t.Context(), lint.MentionedRelations(steps), steps)
		testkit.FailOnError(t, err)
		clustertest.Exec(t, url, "DROP SCHEMA "+c.schema+" CASCADE")

		_, work := lint.CheckAndEstimate(steps, facts)
		isProved := !slices.ContainsFunc(work[0], func(w lint.StatementWork) bool { return w.MayOverwrite })
		switch {
		case !canRun:
		case len(gone) > 0 && isProved:
			t.Errorf("seed %d: got a proof, but %q is gone after:\n%s\n%s", seed, gone[0], c.setupSQL, c.fileSQL)
		case len(gone) > 0:
			removing++
		case isProved:
			proved++
		default:
			unproved++
		}
	}

	t.Logf("%d files remove values. Of the others, %d have a proof, and %d have none", removing, proved, unproved)
	if removing == 0 || proved == 0 {
		t.Error("want files of both kinds")
	}
}

// chooseSeedCount returns ten times as many at night.
func chooseSeedCount(t *testing.T, quick, long int) int {
	if clustertest.WantsAllTests() {
		return 10 * long
	}
	if testkit.IsShortened(t) {
		return quick
	}
	return long
}

var (
	backupOnCard  = regexp.MustCompile(`shop-\d{8}-\d{6}-\w+`)
	requestOnCard = regexp.MustCompile(`Request #\d+`)
)

// The team has no store, so the copies are those in dbbot's own folder.
func TestEachValueThatARandomFileRemovesIsInTheCopyBeforeItsRun(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	shop, dir := setUpTeamWithoutStore(t)
	twinURL := hosted.StartOwn(t).OwnerURL()
	live := clustertest.Connect(t, shop.World.Shop.URL)

	copies := 0
	for seed := uint64(0); copies < chooseSeedCount(t, 0, 5); seed++ {
		c := drawCase(seed)
		old, _, canRun := c.tryOnTwin(t, twinURL)
		if !canRun {
			continue
		}

		clustertest.Exec(t, shop.World.Shop.URL, c.setupSQL)
		result := shop.runMigration(fmt.Sprintf("2027%010d_random", seed), c.fileSQL, "succeeded")
		gone := listMissing(old, c.readValues(t, live))
		if len(gone) == 0 {
			continue
		}

		copies++
		id := backupOnCard.FindString(result)
		if output, err := shop.newProcess("restore", id, "into", c.schema).CombinedOutput(); err != nil {
			t.Fatalf("seed %d: %q is gone, and no copy can be restored: %v\n%s\n%s", seed, gone[0], err, result, output)
		}
		copied := clustertest.Connect(t, restoretest.URLForDatabase(t, shop.World.Shop.URL, c.schema))
		if missing := listMissing(gone, c.readValues(t, copied)); len(missing) > 0 {
			t.Errorf("seed %d: the copy lacks %q", seed, missing)
		}
	}

	kept, err := filepath.Glob(filepath.Join(dir, "copies", "shop", "*"))
	list := shop.askInSlack("backup list shop")
	if err != nil || len(kept) < copies || !strings.Contains(list, "only copies from before changes") {
		t.Fatalf("got %q and %v, want all %d copies:\n%s", kept, err, copies, list)
	}

	const failsInProduction = "UPDATE pages SET title = (1 / (current_database() <> 'shop')::int)::text;"
	shop.runMigration("20280101000000_fails", failsInProduction, "failed")
	after, err := filepath.Glob(filepath.Join(dir, "copies", "shop", "*"))
	if err != nil || !slices.Equal(after, kept) {
		t.Errorf("got %q and %v after a run without effect, want %q", after, err, kept)
	}
}

// setUpTeamWithoutStore runs dbbot init, and starts dbbot with its own server for its tables.
func setUpTeamWithoutStore(t *testing.T) (shop *team, dir string) {
	shop = newTeam(t)
	shop.hasOwnServer = true
	w := shop.World
	w.Shop.Dir = filepath.Join(w.Shop.Repository, "prisma", "migrations")
	w.Shop.URL = worldtest.StartOldDatabase(t, w.Shop, 3).OwnerURL()
	w.Shop.Commit(t, "Begin")

	dir = clustertest.CreateServerDir(t)
	testkit.FailOnError(t, os.Chmod(dir, 0o755)) // under root, the server runs as another user
	vars := shop.listVariables()
	vars["DIRECT_URL"] = w.Shop.URL
	replies := []programtest.Reply{
		{Question: "store backups?"}, {Question: "of an administrator"}, {Question: "Set this up?"},
	}
	output := programtest.RunAtTerminal(t, vars, replies,
		"init", dir, "--name", "shop", "--repository", w.Shop.Repository,
		"--environment", "production", "--lead", "lee", "--channel", "orders")
	written, err := os.ReadFile(filepath.Join(dir, "dbbot.yml"))
	if err != nil || strings.Contains(string(written), "store:") {
		t.Fatalf("want a configuration without a store: %v\n%s", err, output)
	}

	w.File = filepath.Join(dir, "free_port.yml")
	programtest.WriteFile(t, w.File, string(written)+`http: {listen: "127.0.0.1:0"}`)
	shop.Person("lee")
	shop.Person("ana")
	shop.startDbbot()
	return shop, dir
}

// runMigration returns the text of the result.
func (t *team) runMigration(name, sql, state string) string {
	t.T.Helper()
	t.World.Shop.WriteFile(t.T, name+"/migration.sql", sql)
	t.World.Shop.Commit(t.T, name)
	t.SendMessage("ana", "/db migrate up shop")

	channel := worldtest.LaneChannel.InChannel(t.Channel)
	card := t.Person("lee").WaitForText(t.T, channel, sql, "…"+name+"…· pending…").ShownText()
	t.ClickButton("lee", "Approve", false)
	if strings.Contains(card, "🔴") {
		t.Person("lee").WaitForText(t.T, worldtest.LaneForm, sql, "…")
		t.SubmitForm("lee", "shop")
	} else if strings.Contains(card, " of SQL") { // the card has no room for it
		t.Person("lee").WaitForText(t.T, worldtest.LaneForm, sql, "…This is the full plan…")
		t.SubmitForm("lee", "")
	}
	result := "…" + requestOnCard.FindString(card) + " · " + state + "…"
	return t.Person("lee").WaitForText(t.T, channel, sql, result).ShownText()
}
