package merges

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func startShopConversation(t *testing.T, instances int, prepare func(*worldtest.World)) *worldtest.Conversation {
	t.Helper()
	testkit.SkipIfShort(t)
	w := worldtest.NewWorld(t, programtest.TakeDatabases(t), instances, prepare, func(w *worldtest.World) {
		w.StartWithStoppedClock(t)
	})
	c := worldtest.NewConversation(t, w)
	c.PlaySteps("ana hears nothing", "lee hears nothing")
	return c
}

// startMergeConversation has a repository without pending migrations.
func startMergeConversation(t *testing.T, instances int, gitSettings string) *worldtest.Conversation {
	t.Helper()
	return startShopConversation(t, instances, func(w *worldtest.World) {
		text, err := os.ReadFile("../testdata/merge.yml")
		testkit.FailOnError(t, err)
		w.File = configtest.WriteFile(t, strings.Replace(string(text), "git: {", "git: {"+gitSettings, 1))
		w.EmulatedServices.Env["GIT_TOKEN"] = "a-token-for-tests"
		w.Shop = programtest.NewMergedShop(t, w.Databases)
		w.Shop.RunGit(t, "rm", "--quiet", "db/00000[4-6]*")
		w.Shop.Commit(t, "Keep what has run")
	})
}

// startConversationWithGitHub has a GitHub that confirms that the author of each commit has pushed it. It answers as
// "List repository activities" and "Get a commit" document (docs.github.com/en/rest).
func startConversationWithGitHub(t *testing.T, instances int) *worldtest.Conversation {
	t.Helper()
	const (
		commitFormat = `--format={"author": {"login": "%ae"}}`
		pushFormat   = `--format={"before": "%P", "after": "%H", "activity_type": "push", "actor": {"login": "%ae"}}`
	)

	var started atomic.Pointer[worldtest.World]
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch folder, name := path.Split(r.URL.Path); {
		case strings.HasSuffix(folder, "/commits/"):
			fmt.Fprint(w, started.Load().Shop.RunGit(t, "log", "-1", commitFormat, name))
		case name == "activity":
			fmt.Fprintf(w, "[%s]", strings.ReplaceAll(started.Load().Shop.RunGit(t, "log", pushFormat), "\n", ","))
		default:
			fmt.Fprint(w, "[]")
		}
	}))
	t.Cleanup(api.Close)

	c := startMergeConversation(t, instances, fmt.Sprintf(`github_api: %q, token: "${GIT_TOKEN}", `, api.URL))
	started.Store(c.World)
	return c
}

func TestOnlyOwnFilesThatNobodyRejectedAreRequestedAutomatically(t *testing.T) {
	t.Parallel()
	c := startConversationWithGitHub(t, 1)
	c.PlayFile("testdata/merges/rejected_file.txt")

	states := clustertest.QueryText(t, c.World.State, "SELECT string_agg(state, ' ' ORDER BY id) FROM dbbot.requests")
	if want := "rejected pending"; states != want {
		t.Errorf("states = %s, want %s", states, want)
	}
}

func TestHarmlessMigrationMakesOneMessageInChannel(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*testing.T) *worldtest.Conversation{
		"unknown_merger": func(t *testing.T) *worldtest.Conversation { return startMergeConversation(t, 2, "") },
		"known_merger":   func(t *testing.T) *worldtest.Conversation { return startConversationWithGitHub(t, 2) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := start(t)
			c.PlayFile("testdata/merges/" + name + ".txt")
			c.ExpectNoMoreMessages()

			if count := c.Person("lee").CountMessages(c.Channel); count != 2 {
				t.Errorf("two merges made %d messages in the channel, want 2", count)
			}
		})
	}
}

func TestCardsFollowChangedRevertedAndOvertakenFiles(t *testing.T) {
	t.Parallel()
	c := startMergeConversation(t, 2, "")
	c.PlayFile("testdata/merges/changed_files.txt")
	c.ExpectNoMoreMessages()
}

func TestNumberThatToolItselfHasPassedIsAnnouncedOnce(t *testing.T) {
	t.Parallel()
	c := startMergeConversation(t, 1, "")
	c.PlaySteps(
		"the file 000009_cities.up.sql: SELECT 9;", `somebody merges "Cities"`,
		"the shop runs: UPDATE schema_migrations SET version = 9", "a minute begins",
		"the file 000008_streets.up.sql: SELECT 8;", `somebody merges "Streets"`, "a minute begins",
		"bot to everyone: 🟠 1 migration will never run on shop … 000008_streets. … Give them a higher number. …",
		"a minute begins",
	)
	c.ExpectNoMoreMessages()
}

func TestLargerRequestReplacesOnlyEarlierOneOfSamePerson(t *testing.T) {
	t.Parallel()
	c := startShopConversation(t, 1, func(w *worldtest.World) {
		w.File, w.Shop = "../testdata/migrate.yml", programtest.NewPrismaShop(t, w.Databases)
	})
	for i := range 3 {
		c.World.Shop.WriteFile(t, fmt.Sprintf("2027010100000%d_t/migration.sql", i),
			fmt.Sprintf("CREATE TABLE t%d (id int);", i))
	}
	for _, request := range []string{
		"ben> /db migrate up 1", "ana> /db migrate up 2", "ana> /db migrate up", "ana> /db migrate up 3",
	} {
		c.PlaySteps(request+" shop", "bot to everyone: ✋ …")
	}

	c.PlaySteps("a minute begins", "bot to everyone, finally: … Replaced by #4, …")

	states := clustertest.QueryText(t, c.World.State, "SELECT string_agg(state, ' ' ORDER BY id) FROM dbbot.requests")
	if want := "pending withdrawn pending pending"; states != want {
		t.Errorf("states = %s, want %s", states, want)
	}
}

func TestPendingCardNamesPresentLeadsAfterNewSettings(t *testing.T) {
	t.Parallel()
	c := startShopConversation(t, 0, func(w *worldtest.World) {
		w.File, w.Shop = "../testdata/migrate.yml", programtest.NewPrismaShop(t, w.Databases)
	})
	w := c.World
	stop := w.ServeWithEnvironment(t, w.LookupEnv, w.OpenListener(t, "U0ANA"), 2)
	c.PlaySteps("ana> /db migrate up shop", "bot to everyone: ✋ … @U0LEE or @U0MIA, …")
	stop()

	text, err := os.ReadFile(w.File)
	testkit.FailOnError(t, err)
	w.File = configtest.WriteFile(t, strings.ReplaceAll(string(text), "U0LEE", "U0BEN"))
	w.Serve(t, w.OpenListener(t, "U0ANA"), 2)

	c.PlaySteps("bot to everyone, finally: ✋ … @U0BEN or @U0MIA, …")
}

// A newer file leaves a request as it is, and an older one ends it. Then the older one changes under its own request.
func TestRequestRunsOnlyItsFilesWithEachTool(t *testing.T) {
	t.Parallel()
	for tool, pattern := range map[string]string{
		"prisma":   "2027010100000%d_t/migration.sql",
		"supabase": "2027010100000%d_t.sql",
		"drizzle":  "2027010100000%d_t/migration.sql",
	} {
		t.Run(tool, func(t *testing.T) {
			t.Parallel()
			c := startShopConversation(t, 1, func(w *worldtest.World) {
				w.File, w.Shop = "../testdata/migrate.yml", programtest.NewPrismaShop(t, w.Databases)
				w.Shop.Tool, w.Shop.Dir = tool, t.TempDir()
				w.Shop.WriteFile(t, fmt.Sprintf(pattern, 0), "CREATE TABLE carts (id int);")
			})
			file := func(n int, table string) string {
				return fmt.Sprintf("the file "+pattern+": CREATE TABLE %s (id int);", n, table)
			}

			c.PlaySteps("ana> /db migrate up shop", "lee clicks Approve",
				"bot to everyone, finally: ✅ Created table carts …",
				file(2, "requested"), "ana> /db migrate up shop", "bot to everyone: ✋ Create table requested …",
				file(3, "newer"), "a minute begins",
				"lee clicks Approve", "bot to everyone, finally: ✅ Created table requested …",
				"ana> /db migrate up shop", "bot to everyone: ✋ Create table newer …",
				file(1, "older"), "a minute begins", "bot to everyone, finally: … and must run first. …",
				"the shop says 0 to: SELECT count(*) FROM pg_class WHERE relname IN ('older', 'newer')",
				"ana> /db migrate up shop", "bot to everyone: ✋ Create table older and create table newer …",
				file(1, "other"), "a minute begins", "bot to everyone, finally: … has changed since this request. …",
				"ana> /db migrate up shop", "bot to everyone: ✋ …",
				"lee clicks Approve", "bot to everyone, finally: ✅ Created table other and created table newer …")
		})
	}
}
