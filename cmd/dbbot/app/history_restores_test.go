package app

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/testkit"
)

func newRestoringWorld(t *testing.T, prepare ...problemStep) *world {
	testkit.SkipIfShort(t)
	t.Parallel()
	row := problemRow{settings: []string{withVerifiedBackups}, prepare: inOrder(append(prepare, allowRestores)...)}
	w := newWorld(t, problem.DataWiped, row)
	w.config = strings.Replace(w.config, "destroy: {allow: [engineers]}", approvedDestroyRule, 1)
	return w
}

func (w *world) readChannel() (text string) {
	w.waitUntilIdle()
	for _, message := range w.slack.Messages(problemChannel, "") {
		text += programtest.MessageText(message) + "\n"
	}
	return text
}

func recordDjango(name string) string {
	return ";INSERT INTO django_migrations VALUES ('shop', '" + name + "')"
}

func TestTablesThatAWatchedMigrationDropsGiveOneNoticeAndKeepTheirBackup(t *testing.T) {
	w := newRestoringWorld(t, asOwner(djangoHistorySQL+recordDjango("0001")), createLargeTables)
	w.start()
	before := w.createBackup()

	w.exec("DROP TABLE stock, prices" + recordDjango("0002"))
	w.expectNoAlarm()
	restart(w)
	w.expectNoAlarm()
	if text := w.readChannel(); strings.Count(text, "A migration by Django dropped 2 tables of shop") != 1 {
		t.Errorf("want one notice in:\n%s", text)
	}

	w.createBackup()
	_, err := os.Stat(filepath.Join(w.shop.Store, "shop", before, backup.KeepReasonFile))
	testkit.FailOnError(t, err)
}

func TestUndoOfARestoreSaysWhichMigrationsItUndoesAndBringsBack(t *testing.T) {
	w := newRestoringWorld(t, asOwner(djangoHistorySQL+recordDjango("0001")))
	w.start()
	first := w.createBackup()
	w.exec(recordDjango("0002") + recordDjango("0003"))
	w.carryOut("restore " + first + " over shop")

	w.exec(recordDjango("0002") + recordDjango("0004"))
	restart(w)
	plan, result := w.carryOut("restore undo shop")

	expectText(t, plan, "Undoes 1 migration of Django: shop.0004")
	expectText(t, plan, "Brings back 1 migration of Django: shop.0003")
	expectText(t, result, "Undid 1 migration of Django: shop.0004")
	expectNoText(t, plan+result, "shop.0002")
}

func TestRestoresWithoutALaterMigrationSayNothingAboutMigrations(t *testing.T) {
	w := newRestoringWorld(t, asOwner(djangoHistorySQL+recordDjango("0001"),
		"CREATE TABLE migrations (id int PRIMARY KEY, timestamp timestamptz, name text)",
		"INSERT INTO migrations VALUES (1, now(), 'storks')"))
	w.start()
	id := w.createBackup()

	w.exec("DELETE FROM migrations")
	name, _ := w.copyBackup(id, "")
	plan, result := w.carryOut("restore rows " + name + " shop")
	expectNoText(t, plan+result, "Django")
	expectNoText(t, plan+result, "not checked")
	expectText(t, w.query("SELECT string_agg(name, '') FROM migrations"), "storks")

	plan, result = w.carryOut("restore " + id + " over shop")
	expectNoText(t, plan+result, "igration")
	expectText(t, result, "✅")
}

func TestApprovalOfARestoreDoesNotCoverALaterMigration(t *testing.T) {
	w := newRestoringWorld(t, asOwner(djangoHistorySQL+recordDjango("0001")))
	w.start()
	w.request("restore " + w.createBackup() + " over shop")

	w.exec(recordDjango("0002"))
	w.approveWithName()

	expectText(t, w.readNewestCard(), "would now undo other migrations")
	expectText(t, w.query("SELECT max(name) FROM django_migrations"), "0002")
}

func TestPartialCopyNamesAnOlderFileThatWasMergedLater(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	h := &historyTeam{runTool: planner.Dbmate}
	h.begin(t)
	h.migrate(5, "CREATE TABLE newer ();")
	id := h.createBackup()

	h.exec("DELETE FROM goods WHERE id = 1")
	older := h.migrate(3, "UPDATE goods SET price = price * 100;")
	name, _ := h.copyBackup(id, "tables=goods")
	plan, _ := h.carryOut("restore rows " + name + " shop as-is goods")

	expectText(t, plan, older)
}

func TestRealKnexMigratesAfterEachKindOfRestore(t *testing.T) {
	if os.Getenv("KNEX") == "" {
		t.Skip("KNEX does not name the program (.ci/run installs it)")
	}
	w := newRestoringWorld(t, asOwner("DROP TABLE schema_migrations", "INSERT INTO goods VALUES (1), (2)"))
	w.startKnex("1_notes", true, "await knex.schema.createTable('notes', t => t.increments())")()
	w.start()
	before := w.createBackup()

	// It fails if Knex runs it twice.
	migrateAndUse := func() {
		w.startKnex("2_price", true, "await knex.schema.alterTable('goods', t => t.integer('price'))")()
		expectText(t, w.query("SELECT format('%s goods, %s prices', count(*), count(price)) FROM goods"), "2 goods")
	}
	migrateAndUse()
	after := w.createBackup()

	for _, arguments := range []string{"", "tables=goods"} {
		w.exec("ALTER TABLE goods DROP price; DELETE FROM knex_migrations WHERE batch > 1", "DELETE FROM goods")
		name, _ := w.copyBackup(after, arguments)
		plan, _ := w.carryOut("restore rows " + name + " shop as-is")
		expectText(t, plan, "rollback of 1 migration of Knex: 2_price.js")
		w.carryOut("restore forget " + name + " shop")
		migrateAndUse()
	}

	_, result := w.carryOut("restore " + before + " over shop")
	expectText(t, result, "Undid 1 migration of Knex: 2_price.js")
	migrateAndUse()

	w.carryOut("restore undo shop")
	migrateAndUse()

	w.carryOut("restore " + before + " into " + w.shop.Database + "_new")
	w.shop.URL = w.servers.Server.URLWithLogin(w.shop.Database, programtest.Password, w.shop.Database+"_new")
	migrateAndUse()
}

func TestUndoOfARowFixAsksAfterAWatchedMigration(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	h := &historyTeam{watchedTool: toolhistory.Tools[0]}
	h.begin(t)

	h.carryOut("run shop DELETE FROM goods WHERE id = 7")
	h.migrate(2, "UPDATE goods SET price = price * 100;")
	h.runChecks()

	h.waitForReply("undo 1 shop", "The old values may have missed a migration by "+h.watchedTool.Name)
	plan, _ := h.carryOut("undo 1 shop as-is")
	expectText(t, plan, "may have missed a migration")
	expectText(t, h.query("SELECT 'price ' || price FROM goods WHERE id = 7"), "price 7")
}
