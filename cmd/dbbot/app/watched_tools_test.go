package app

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const djangoHistorySQL = "DROP TABLE schema_migrations; CREATE TABLE django_migrations (app text, name text)"

// expectNoAlarm runs enough checks to find and confirm a change of the schema.
func (w *world) expectNoAlarm() {
	w.t.Helper()
	for range 8 {
		w.runChecks()
		if w.hasAlarm() {
			w.t.Fatalf("got the alarm %s, want none", w.kind)
		}
	}
}

func (w *world) expectAnswer(question, want string) string {
	w.t.Helper()
	text, err := w.ask(question)
	if err != nil || !strings.Contains(text, want) {
		w.t.Errorf("%s: want %q, got %v:\n%s", question, want, err, text)
	}
	return text
}

// startKnex adds a migration with this JavaScript, and begins to apply it.
func (w *world) startKnex(name string, usesTransaction bool, code string) (wait func()) {
	folder := w.shop.Repository
	testkit.FailOnError(w.t, os.MkdirAll(filepath.Join(folder, "migrations"), 0o700))
	programtest.WriteFile(w.t, filepath.Join(folder, "knexfile.js"),
		fmt.Sprintf("module.exports = {client: 'pg', connection: %q}", w.shop.URL))
	programtest.WriteFile(w.t, filepath.Join(folder, "migrations", name+".js"), fmt.Sprintf(`
		exports.config = {transaction: %t}
		exports.up = async knex => { %s }
		exports.down = async () => {}`, usesTransaction, code))

	var output strings.Builder
	knex := exec.CommandContext(w.t.Context(), os.Getenv("KNEX"), "migrate:latest")
	knex.Dir, knex.Stdout, knex.Stderr = folder, &output, &output
	knex.Env = append(os.Environ(), "NODE_PATH="+filepath.Dir(filepath.Dir(knex.Path)))
	testkit.FailOnError(w.t, knex.Start())

	return func() {
		if err := knex.Wait(); err != nil {
			w.t.Fatalf("%s: %v\n%s", name, err, &output)
		}
	}
}

// pauseDuringKnexMigration checks while the schema has changed, and the history has not.
func (w *world) pauseDuringKnexMigration() {
	conn := clustertest.Connect(w.t, w.shop.URL)
	wait := w.startKnex("5_backfill", false, `await knex.schema.alterTable('memos', t => t.dropColumn('body'))
		while (!await knex('goods').first()) await new Promise(resolve => setTimeout(resolve, 100))`)
	clustertest.WaitUntil(w.t, "the column is dropped", func() bool {
		return programtest.QueryValue[bool](w.t, conn, "SELECT count(*) = 0 FROM pg_attribute WHERE attname = 'body'")
	})

	w.expectNoAlarm()
	w.expectAnswer("migrate status shop", "a migration may still be running: the lock of Knex is set")
	w.exec("INSERT INTO goods (id) VALUES (1)")
	wait()
}

func TestReleasesWithRealKnexRaiseNoAlarmButAColumnDroppedByHandDoes(t *testing.T) {
	testkit.SkipIfShort(t)
	if os.Getenv("KNEX") == "" {
		t.Skip("KNEX does not name the program (.ci/run installs it)")
	}
	t.Parallel()

	w := newWorld(t, problem.SchemaChanged, problemRow{
		prepare: asOwner("DROP TABLE schema_migrations"),
		pattern: `(?s)was changed outside migrations.*column public.goods.title`,
	})
	w.startKnex("0_notes", true, "await knex.schema.createTable('notes', t => t.text('body'))")()
	w.start()
	w.createAgentToken()

	for i, change := range []string{
		"alterTable('goods', t => t.integer('price').notNullable().defaultTo(0))",
		"alterTable('notes', t => t.bigint('goods_id').unique().references('goods.id'))",
		"alterTable('goods', t => t.renameColumn('name', 'title'))",
		"renameTable('notes', 'memos')",
	} {
		w.startKnex(fmt.Sprint(i+1, "_change"), true, "await knex.schema."+change)()
		w.expectNoAlarm()
	}
	w.pauseDuringKnexMigration()
	w.expectNoAlarm()

	const event = "dbbot saw a migration by Knex"
	if text := w.expectAnswer("timeline shop", event); strings.Count(text, event) != 5 {
		t.Errorf("want five migrations in:\n%s", text)
	}
	if text := w.expectAnswer("migrate status shop", "Knex migrates shop"); strings.Contains(text, "dbbot.yml") {
		t.Errorf("want no setting in:\n%s", text)
	}

	w.exec("ALTER TABLE goods DROP title")
	restart(w)
	w.checkUntilAlarmIs(true)
	w.expectInAllPlaces(true)

	w.request("migrate accept shop")
	w.checkUntilAlarmIs(false)
	w.expectInAllPlaces(false)
}

func TestUnreadableWatchedHistoryIsNamedWithoutAnAlarm(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	w := newWorld(t, problem.TaskFailing, problemRow{prepare: asOwner(djangoHistorySQL)})
	w.vars["OWNER_URL"] = w.vars["READER_URL"]
	w.start()

	w.expectNoAlarm()
	w.expectAnswer("migrate status shop", "may not read public.django_migrations")
	w.expectAnswer("timeline shop", "may not read public.django_migrations")
	w.expectAnswer("status shop", "by Django, history not read")
}

func TestStatusAndHelpKnowAWatchedTool(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	w := newWorld(t, problem.SchemaChanged, problemRow{prepare: asOwner(djangoHistorySQL)})
	w.start()

	w.expectAnswer("status shop", "by Django, only watched")
	if text := w.expectAnswer("help all", "migrate status"); strings.Contains(text, "migrate up") {
		t.Errorf("want no command that needs a folder in:\n%s", text)
	}
}

func TestWatchedToolThatDbbotCanRunGetsAdviceAndAllowsApprovedStatements(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	w := newWorld(t, problem.SchemaChanged, problemRow{})
	w.config = strings.Replace(w.config, "read:", "run: [upkeep]\n    read:", 1)
	w.start()
	w.expectAnswer("migrate status shop", "set migrations: {tool: golang-migrate")

	w.request("run shop CREATE INDEX CONCURRENTLY goods_name ON goods (name)")
	w.decide("approve")
	w.expectNoAlarm()

	w.exec("DROP INDEX goods_name")
	w.checkUntilAlarmIs(true)
}

func TestWatchedMigrationIsTheLikelyCauseOfALoss(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	w := newWorld(t, problem.DataWiped, problemRow{prepare: asOwner(djangoHistorySQL,
		"INSERT INTO goods SELECT generate_series(1, 20000)", "CREATE TABLE stock AS TABLE goods", "ANALYZE")})
	w.start()

	w.exec("TRUNCATE goods, stock; INSERT INTO django_migrations VALUES ('shop', '0002')")
	w.checkUntilAlarmIs(true)
	w.expectAnswer("status shop", "Likely cause: a migration by Django, seen ")
}

func TestWatchedMigrationIsTheLikelyCauseOfAFailingEndpoint(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	w := newWorld(t, problem.EndpointFailing, problemRow{prepare: asOwner(djangoHistorySQL)})
	healthy := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})
	w.config += fmt.Sprintf("    health: [%q]\n", w.serve(healthy, http.StatusInternalServerError))
	w.start()

	w.exec("INSERT INTO django_migrations VALUES ('shop', '0002')")
	w.isServiceDown.Store(true)
	w.runChecks()
	w.expectAnswer("status shop", "Likely cause: a migration by Django, seen ")
}
