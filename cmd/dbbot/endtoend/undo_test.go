package endtoend

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// beginUndoConversation has a Prisma shop after request #1, which has created carts with three rows. replacements
// change the configuration.
func beginUndoConversation(t *testing.T, configPath string, replacements ...string) *worldtest.Conversation {
	t.Helper()
	original, err := os.ReadFile(configPath)
	testkit.FailOnError(t, err)
	for i := 0; i < len(replacements); i += 2 {
		if !strings.Contains(string(original), replacements[i]) {
			t.Fatalf("%s lacks %q", configPath, replacements[i])
		}
	}

	databases := programtest.TakeDatabases(t)
	world := worldtest.NewWorld(t, databases, 1, func(w *worldtest.World) {
		w.File = configtest.WriteFile(t, strings.NewReplacer(replacements...).Replace(string(original)))
		w.Shop = programtest.NewPrismaShop(t, databases)
		w.Shop.Store = t.TempDir()
		w.Shop.BackupURL = databases.BackupURL(w.Shop.Database)
	})

	c := worldtest.NewConversation(t, world)
	c.StopClock()
	c.PlaySteps("lee hears nothing", "mia hears nothing")
	applyFile(c, 1, "20260101000000_carts", "CREATE TABLE carts (id int PRIMARY KEY, cents int);")
	c.ExecInShop("INSERT INTO carts VALUES (1, 1), (2, 2), (3, 3)")
	return c
}

func applyFile(c *worldtest.Conversation, request int, name, sql string) {
	c.T.Helper()
	c.PlaySteps(
		"the file "+name+"/migration.sql: "+sql,
		"ana> /db migrate up shop",
		fmt.Sprintf("bot to everyone: ✋ … Can be undone … Request #%d · pending …", request),
		"lee clicks Approve",
		fmt.Sprintf("bot to everyone, finally: ✅ … You can undo this … Request #%d · succeeded …", request),
		"bot to ana directly: ✅ …")
}

func TestUndoWithoutRowFixesNeedsApprovalsOfMigrateDownAndExpires(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	c := beginUndoConversation(t, "testdata/migrate_undo.yml",
		"    run: [rows, upkeep, rights]\n", "",
		"    migrations:", "    backup: {store: \"file://${SHOP_STORE}\"}\n    migrations:",
		"destroy: {allow: [engineers, leads]", "destroy: {allow: [leads]")
	applyFile(c, 2, "20260102000000_cents", "UPDATE carts SET cents = cents * 1000 WHERE id < 3;")

	c.PlaySteps(
		"ana> /db undo 2 shop",
		"bot to ana: … leads …",
		"mia> /db undo 2 shop",
		"bot to everyone: ✋ Undo … Request #3 · pending …",
		"bot to everyone in the thread: The full plan is in this file. …",
		"bot to everyone in the thread: [plan-3.txt]",
		"lee clicks Approve",
		"bot to lee in a form: Approve #3 …",
		"lee writes: shop",
		"bot to everyone, finally: ✅ Undid … Request #3 · succeeded …",
		"bot to mia directly: ✅ Undid …",
		"the shop says 6 to: SELECT sum(cents)::text FROM carts")

	const termsSQL = "SELECT concat_ws(', ', command, risk, terms_within) FROM dbbot.requests WHERE id = 3"
	const want = "migrate down, destroy, 00:15:00"
	if got := clustertest.QueryText(t, c.World.State, termsSQL); got != want {
		t.Errorf("the request has %s, want %s", got, want)
	}

	applyFile(c, 4, "20260102000000_cents", "UPDATE carts SET cents = cents * 100 WHERE id < 3;")
	const savedSQL = "SELECT string_agg(split_part(tablename, '_', 2), ' ' ORDER BY tablename) FROM pg_tables " +
		"WHERE tablename LIKE 'kept%'"
	c.PlaySteps("the shop says 2 4 to: " + savedSQL)

	backdateRequestByAWeek(c, 4)
	c.RunSchedulerTick()
	c.PlaySteps(
		"the shop says 2 to: "+savedSQL,
		"mia> /db undo 4 shop",
		"bot to mia: … older than a week …")
	c.ExpectNoMoreMessages()
}

// backdateRequestByAWeek also renames the request's saved rows, whose name has its time, and makes all tasks due.
func backdateRequestByAWeek(c *worldtest.Conversation, request int64) {
	c.T.Helper()
	const age = saved.UndoTTL + time.Hour
	const backdateSQL = `UPDATE dbbot.requests
		SET asked = asked - interval '%v hours', ended = ended - interval '%[1]v hours' WHERE id = %d`
	clustertest.Exec(c.T, c.World.State,
		fmt.Sprintf(backdateSQL, age.Hours(), request),
		"DELETE FROM dbbot.task_records WHERE kind = 'last_runs'")

	nameSQL := fmt.Sprintf(`SELECT tablename::text FROM pg_tables WHERE tablename LIKE 'kept\_%d\_%%'`, request)
	name := clustertest.QueryText(c.T, c.World.Shop.URL, nameSQL)
	_, olderName, _ := strings.Cut(saved.NewMigrationUndoTable(request, time.Now().Add(-age), 0).String(), ".")
	clustertest.Exec(c.T, c.World.Shop.URL, "ALTER TABLE dbbot_migrations."+name+" RENAME TO "+olderName)
}

func TestUndoThatDropsFilledTablesRaisesNoAlarm(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	c := beginUndoConversation(t, "testdata/backup.yml",
		"      verify: each\n", "",
		", rehearse: false", "") // the default suffices for an Undo
	applyFile(c, 2, "20260102000000_refunds", "CREATE TABLE refunds (id int); CREATE TABLE reasons (id int);")
	c.ExecInShop("INSERT INTO refunds SELECT generate_series(1, 5000); INSERT INTO reasons TABLE refunds; ANALYZE")

	backUp := func(request int) {
		succeeded := fmt.Sprintf("… Request #%d · succeeded …", request)
		c.PlaySteps(
			"ana> /db backup now shop",
			"bot to everyone, finally: "+succeeded,
			"bot to ana directly: "+succeeded,
			"a minute begins")
	}
	backUp(3)
	const watchedSQL = "SELECT count(*)::text FROM dbbot.task_records WHERE kind = 'losses' AND value LIKE '%refunds%'"
	if clustertest.QueryText(t, c.World.State, watchedSQL) != "1" {
		t.Fatal("the check for losses does not watch refunds")
	}

	c.PlaySteps(
		"ana> /db undo 2 shop",
		"bot to everyone: ✋ Loses data: Undo … Request #4 · pending …",
		"bot to everyone in the thread: … DROP TABLE public.reasons, public.refunds; …",
		"lee clicks Approve",
		"bot to lee in a form: Approve #4 …",
		"lee writes: shop",
		"bot to everyone, finally: ✅ Undid … Request #4 · succeeded …",
		"bot to ana directly: ✅ Undid …",
		"the shop says true to: SELECT (to_regclass('refunds') IS NULL)::text",
		"a minute begins",
		"a minute begins")
	backUp(5)
	c.ExpectNoMoreMessages()

	c.PlaySteps( // the comparison works, and has the schema after the undo
		"the shop runs: ALTER TABLE carts DROP COLUMN cents",
		"minutes pass until something is wrong",
		"bot to everyone: 🟠 The schema of shop was changed outside migrations\n"+
			"Dropped: column public.carts.cents. …")
	c.ExpectNoMoreMessages()
}
