package endtoend

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/emulator"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
)

const firstReleaseStory = "testdata/first_release/story.txt"

// TestGuideLeadsFromEmptyServerToApprovedRelease follows docs/first-release.md with a new Drizzle project.
func TestGuideLeadsFromEmptyServerToApprovedRelease(t *testing.T) {
	playFirstRelease(t, firstProject{
		create: createDrizzleProject, story: firstReleaseStory, databaseSQL: firstDrizzleDatabaseSQL,
		initOutput: []string{"Found migrations of drizzle: drizzle.", "runs drizzle-kit migrate. This bypasses every approval."},
	})
}

// firstProject is an application whose first migration has run.
type firstProject struct {
	create      func(t *testing.T, repository string) programtest.Shop
	databaseSQL []string
	initOutput  []string // parts of what init must print about it
	story       string
}

func playFirstRelease(t *testing.T, project firstProject) {
	testkit.SkipIfShort(t)
	guide := programtest.ReadManual(t)[filepath.Join(programtest.Root, "cmd/dbbot/docs/first-release.md")]
	w, _ := emptyWorld(t, programtest.TakeDatabases(t))
	neon := hosted.StartNeon(t)
	production, staging := neon.OwnerURL(), neon.AddNeonDatabase(t, "neondb_staging").OwnerURL()
	clustertest.Exec(t, production, project.databaseSQL...)
	clustertest.Exec(t, staging, project.databaseSQL...)

	hub, gitToken := t.TempDir(), rand.Text()
	w.shop = project.create(t, filepath.Join(hub, "acme", "shop.git"))
	w.shop.URL = production
	w.Vercel = &emulator.Vercel{Token: rand.Text(), Team: "team_1", TeamSlug: "acme", Project: "web", Domain: "shop.example.com"}
	w.Vercel.Deploy(w.shop.NewestBuild(t))
	vercel := httptest.NewServer(w.Vercel)
	t.Cleanup(vercel.Close)
	w.EmulatedServices.Env = nil // the tokens must come from the files that init writes

	replies := []programtest.Reply{
		{Question: "Your application's repository", Answer: startGitServer(t, hub, gitToken) + "/acme/shop.git"},
		{Question: "A token that can read the repository", Answer: gitToken},
		{Question: "The database's address", Answer: production},
		{Question: "Which environment", Answer: "production"},
		{Question: "Which name", Answer: "shop"},
		{Question: "Where do you want to store backups", Answer: t.TempDir()},
		{Question: "Create the role dbbot in neondb"},
		{Question: "To add staging", Answer: staging},
		{Question: "Which name"},
		{Question: "Which git branch", Answer: "staging"},
		{Question: "Set up the existing roles"},
		{Question: "Neon's API key"},
		{Question: "To set up releases", Answer: "https://vercel.com/acme/web"},
		{Question: "A Vercel token", Answer: w.Vercel.Token},
		{Question: "The app-level token", Answer: w.config.Apps[0].AppToken},
		{Question: "The bot token", Answer: w.config.Apps[0].BotToken},
		{Question: "Who can approve changes", Answer: "lee, mia"},
		{Question: "In which channel", Answer: "orders"},
		{Question: "Whom should people ask for help"},
		{Question: "Turn on /db query"},
		{Question: "Turn on /db query"},
		{Question: "health endpoint"},
		{Question: "Turn on pg_stat_statements"},
		{Question: "Turn on pg_stat_statements"},
		{Question: "Try the real services"},
		{Question: "Start dbbot now", Answer: "no"},
	}
	expectGuideToMatch(t, guide, replies)
	w.runInitOnEmptyServer(t, replies, vercel.URL, project.initOutput)

	w.startWithStoppedClock(t)
	w.serve(t, w.openListener(t, "U0ANA"), 2)
	c := newConversation(t, w)
	c.playFile(project.story)
	c.expectNoMoreMessages()
}

var slackCommandPattern = regexp.MustCompile("`(/db [^`]+)`")

// expectGuideToMatch checks that the guide names each question, and that the story types each command of the guide.
func expectGuideToMatch(t *testing.T, guide string, replies []programtest.Reply) {
	t.Helper()
	for _, reply := range replies {
		if !strings.Contains(guide, reply.Question) {
			t.Errorf("want the question %q in the guide", reply.Question)
		}
	}

	story, err := os.ReadFile(firstReleaseStory)
	if err != nil {
		t.Fatal(err)
	}
	for _, command := range slackCommandPattern.FindAllStringSubmatch(guide, -1) {
		if !strings.Contains(string(story), "> "+command[1]+"\n") {
			t.Errorf("want the guide's command %s in the story", command[1])
		}
	}
}

func (w *world) runInitOnEmptyServer(t *testing.T, replies []programtest.Reply, vercelAPI string, wantOutput []string) {
	t.Helper()
	dir, vars := t.TempDir(), map[string]string{}
	for _, name := range []string{"SLACK_API_URL", "DBBOT_STATE_URL", "DBBOT_AUDIT_KEY"} {
		vars[name], _ = w.env(name)
	}

	isSetUp := t.Run("init", func(t *testing.T) {
		t.Chdir(t.TempDir())
		output := programtest.RunAtTerminal(t, vars, replies, "init", dir, "--vercel-api", vercelAPI)
		t.Log(output)
		for _, want := range append(wantOutput, "dbbot also uses your role neondb_owner, and keeps its password.", "/db deploy wait web") {
			if !strings.Contains(output, want) {
				t.Errorf("want %q in:\n%s", want, output)
			}
		}
	})
	written, err := os.ReadFile(filepath.Join(dir, "dbbot.yml"))
	if !isSetUp || err != nil {
		t.Fatal("init did not write a configuration: ", err)
	}

	w.file = filepath.Join(dir, "free_port.yml") // another program of this machine may use the default port
	programtest.WriteFile(t, w.file, string(written)+`http: {listen: "127.0.0.1:0"}`)
}

const (
	firstDrizzleMigration = `CREATE TABLE "orders" ("id" serial PRIMARY KEY NOT NULL);`
	firstDrizzleEntry     = `{"idx":0,"when":1797977880000,"tag":"0000_orders"}`
)

var firstDrizzleDatabaseSQL = []string{
	firstDrizzleMigration, "CREATE SCHEMA drizzle",
	"CREATE TABLE drizzle.__drizzle_migrations (id serial PRIMARY KEY, hash text NOT NULL, created_at bigint)",
	fmt.Sprintf("INSERT INTO drizzle.__drizzle_migrations (hash, created_at) VALUES ('%x', 1797977880000)",
		sha256.Sum256([]byte(firstDrizzleMigration))),
}

// createDrizzleProject creates a repository whose build migrates. Its branch staging has a second migration.
func createDrizzleProject(t *testing.T, repository string) programtest.Shop {
	t.Helper()
	shop := programtest.Shop{Repository: repository, Dir: filepath.Join(repository, "drizzle")}
	writeJournal := func(entries string) {
		shop.WriteFile(t, "meta/_journal.json", `{"version":"7","dialect":"postgresql","entries":[`+entries+`]}`)
	}

	shop.WriteFile(t, "../package.json", `{"scripts": {"build": "drizzle-kit migrate && next build"}}`)
	shop.WriteFile(t, "../drizzle.config.ts", `export default {dialect: "postgresql", schema: "./schema.ts", out: "./drizzle"}`)
	shop.WriteFile(t, "0000_orders.sql", firstDrizzleMigration)
	writeJournal(firstDrizzleEntry)
	shop.RunGit(t, "init", "--quiet", "--initial-branch=main")
	shop.Commit(t, "Orders")

	shop.WriteFile(t, "0001_gift_note.sql", `ALTER TABLE "orders" ADD COLUMN "gift_note" text;`)
	writeJournal(firstDrizzleEntry + `,{"idx":1,"when":1797977882000,"tag":"0001_gift_note"}`)
	shop.CommitOnBranch(t, "staging", "Gift notes")
	return shop
}
