package evidence

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
)

// The log has the times, and the lengths of the answers.
func TestOldDatabaseWorksFromInitToLateRestore(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for _, tt := range []struct {
		tables   int
		distance time.Duration
	}{
		{worldtest.OldDatabaseTables / 10, 0},
		{worldtest.OldDatabaseTables, 0},
		{worldtest.OldDatabaseTables / 10, 70 * time.Millisecond},
	} {
		t.Run(fmt.Sprint(tt.tables, " tables at ", tt.distance), func(t *testing.T) {
			old := setUpOldTeam(t, tt.tables, tt.distance)
			old.World.StartWithStoppedClock(t)
			old.startDbbot()
			old.measure("a verified backup", old.takeBackup)
			old.measure("the status", old.expectHealthyStatus)
			old.releaseNewColumn()

			old.PlaySteps("the shop runs: DELETE FROM pages WHERE id <= 40")
			worldtest.DeleteOneComment(t, old.server)
			old.takeBackup()
			worldtest.DeleteOneComment(t, old.server)

			old.startDbbot()
			old.expectHealthyStatus()
			old.restoreLostPages()
			old.expectRareStatementToBeChecked()
		})
	}
}

type oldTeam struct {
	*team
	server  hosted.Server
	network *clustertest.Network
}

// setUpOldTeam runs dbbot init.
func setUpOldTeam(t *testing.T, tables int, distance time.Duration) oldTeam {
	old := oldTeam{team: newTeam(t)}
	w := old.World
	w.Shop.Dir = filepath.Join(w.Shop.Repository, "prisma", "migrations")
	old.server = worldtest.StartOldDatabase(t, w.Shop, tables)
	w.Shop.URL = old.server.OwnerURL()
	w.Shop.Commit(t, "Two years")

	dir, vars := t.TempDir(), w.ListInitVariables()
	old.network = clustertest.NewNetwork(t, old.server.SuperuserURL(), distance)
	vars["DIRECT_URL"] = old.network.URL
	output := programtest.RunAtTerminal(t, vars, []programtest.Reply{{Question: "Set this up?"}},
		"init", dir, "--name", "shop", "--repository", w.Shop.Repository, "--backups", t.TempDir(),
		"--environment", "production", "--lead", "lee", "--channel", "orders", "--query", "ana")
	written, err := os.ReadFile(filepath.Join(dir, "dbbot.yml"))
	if err != nil {
		t.Fatalf("%v\n%s", err, output)
	}

	// The server has just started, and another program of this machine may use the default port.
	const environment = "    environment: "
	config := strings.Replace(string(written), environment, "    status: {restart_watch: 1s}\n"+environment, 1)
	w.File = filepath.Join(dir, "free_port.yml")
	programtest.WriteFile(t, w.File, config+`http: {listen: "127.0.0.1:0"}`)

	old.Person("lee")
	old.Person("ana")
	return old
}

func (o oldTeam) measure(name string, getMessage func() string) {
	start := time.Now()
	message := getMessage()
	o.T.Logf("%s: %.1f s, %d words\n%s", name, time.Since(start).Seconds(), len(strings.Fields(message)), message)
}

func (o oldTeam) awaitCard(pattern string) worldtest.PageEvent {
	o.T.Helper()
	o.Person("ana").WaitForText(o.T, worldtest.LaneChannel.InChannel(o.Channel), o.Line, pattern)
	return o.Person("lee").WaitForText(o.T, worldtest.LaneChannel.InChannel(o.Channel), o.Line, pattern)
}

func (o oldTeam) takeBackup() string {
	o.PlaySteps("lee> /db backup now shop")
	return o.awaitCard("✅ shop is backed up…Verified by a test restore…").ShownText()
}

func (o oldTeam) expectHealthyStatus() string {
	status := o.askInSlack("status shop")
	if !worldtest.MatchesPattern(status, "🟢 …old, verified…") {
		o.T.Errorf("want a green status, got:\n%s", status)
	}
	return status
}

func (o oldTeam) releaseNewColumn() {
	o.PlaySteps("the file 20270101000000_icon/migration.sql: ALTER TABLE pages ADD icon text;", `ana merges "Icons"`)
	o.measure("the first card", func() string {
		o.PlaySteps("ana> /db migrate up shop")
		card := o.awaitCard("…pages.icon…pending…").ShownText()
		if !worldtest.MatchesPattern(card, "…🟢 Tried on a copy…no data loss…none fails…") {
			o.T.Errorf("want a green card, got:\n%s", card)
		}
		return card
	})

	o.PlaySteps("lee clicks Approve")
	o.awaitCard("✅ Added column pages.icon…succeeded…")
	o.PlaySteps("the shop runs: UPDATE pages SET icon = 'star' WHERE id = 100", "a minute begins")
}

// restoreLostPages begins with the latest backup, which has only a deleted comment to offer.
func (o oldTeam) restoreLostPages() {
	o.PlaySteps("lee> /db restore copy latest shop")
	card := o.awaitCard("…1 row of…comments…is missing…")
	if strings.Contains(string(card.Message.Blocks), `"primary"`) {
		o.T.Errorf("want no green button for a table that nobody has named:\n%s", card.ShownText())
	}

	o.PlaySteps("lee clicks Try the backup before")
	o.awaitCard("…40 rows of…pages…are missing…")
	o.PlaySteps("ana clicks Restore pages")
	o.awaitCard("…40 rows…pending…")
	o.PlaySteps("lee clicks Approve")

	result := o.awaitCard("…2 rows of…comments…succeeded…").ShownText()
	if !strings.HasPrefix(result, "✅") {
		o.T.Errorf("want no warning about the deleted comments:\n%s", result)
	}
	o.PlaySteps(
		"the shop says 1000 to: SELECT count(*) FROM pages",
		"the shop says 998 to: SELECT count(*) FROM comments")
}

// expectRareStatementToBeChecked breaks a statement that has fewer calls than all others.
func (o oldTeam) expectRareStatementToBeChecked() {
	o.PlaySteps("the shop runs 2 times: SELECT title FROM pages JOIN comments USING (id)",
		"the file 20270102000000_title/migration.sql: ALTER TABLE comments ADD title text;",
		`the branch titles has "Titles"`)

	plan := map[string]string{"Slack": o.askInSlack("migrate plan shop from titles")}
	brokenStatement.expectHarmOrGap(o.T, plan, true)
}
