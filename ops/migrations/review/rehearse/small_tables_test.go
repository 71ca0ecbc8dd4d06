package rehearse

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// Every text in these rows contains "swordfish". Only visits exceeds the limit of the tests.
const smallShopSQL = `
CREATE DOMAIN address AS text;
CREATE TABLE users (id serial PRIMARY KEY, gone int, email address UNIQUE, settings jsonb, age int CHECK (age >= 18),
	login text GENERATED ALWAYS AS (upper(email)) STORED);
ALTER TABLE users DROP gone;
INSERT INTO users (email, settings, age) SELECT 'swordfish' || n, CASE n WHEN 7 THEN 'null' ELSE '[]' END::jsonb, 20 + n
	FROM generate_series(1, 50) n;
CREATE TABLE visits (id int PRIMARY KEY, path text);
INSERT INTO visits SELECT n, 'swordfish' FROM generate_series(1, 20000) n;
CREATE TABLE "Cart" (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, owner int REFERENCES users ON DELETE CASCADE,
	visit int REFERENCES visits, note text);
INSERT INTO "Cart" (owner, visit, note) VALUES (1, 1, 'a" swordfish "b'), (2, 2, 'swordfish');
ALTER TABLE "Cart" ALTER id RESTART WITH 100;
CREATE TABLE items (cart int REFERENCES "Cart" DEFERRABLE INITIALLY DEFERRED);
INSERT INTO items VALUES (1);
CREATE TABLE events (day int, owner int REFERENCES users, amount int) PARTITION BY LIST (day);
CREATE TABLE events_1 PARTITION OF events FOR VALUES IN (1);
CREATE TABLE events_2 PARTITION OF events FOR VALUES IN (2);
INSERT INTO events VALUES (1, 9, 5), (2, 9, 0);
CREATE MATERIALIZED VIEW amounts AS SELECT amount FROM events;

CREATE TABLE rates (id int PRIMARY KEY);
CREATE TABLE prices (id int PRIMARY KEY, rate int);
CREATE TABLE price_log (rate int UNIQUE);
INSERT INTO rates VALUES (1), (2);
CREATE FUNCTION log_price() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
	IF NOT EXISTS (SELECT FROM rates WHERE id = NEW.rate) THEN RAISE 'no rate %', NEW.rate; END IF;
	INSERT INTO price_log VALUES (NEW.rate);
	RETURN NEW;
END $$;
CREATE TRIGGER logged BEFORE INSERT OR UPDATE ON prices FOR EACH ROW EXECUTE FUNCTION log_price();
INSERT INTO prices VALUES (1, 1);

CREATE TABLE notes AS SELECT 'swordfish' AS body;
ALTER TABLE notes ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY`

// smallShop belongs to a role that is no superuser.
type smallShop struct {
	superuserURL string
	options      Options
	rehearser    *Rehearser
	log          bytes.Buffer
}

func newSmallShop(t *testing.T) *smallShop {
	t.Helper()
	testkit.SkipIfShort(t)
	s := &smallShop{superuserURL: clustertest.NewDatabase(t)}
	owner, url := clustertest.NewRole(t, s.superuserURL, "owner", "CREATEDB")
	clustertest.Exec(t, s.superuserURL, "GRANT ALL ON SCHEMA public TO "+owner)
	clustertest.Exec(t, url, smallShopSQL)

	s.options = Options{Alias: "shop", URL: ops.Secret(url), CopiesSmallTables: true, Room: dbserver.LiveSpace{}}
	s.rehearser = New(slog.New(slog.NewTextHandler(&s.log, nil)))
	s.rehearser.maxSmallTableBytes = 1 << 20
	t.Cleanup(s.rehearser.Close)
	return s
}

// rehearse fails the test if a value of a row reaches the trace or the log.
func (s *smallShop) rehearse(t *testing.T, sql string) Observation {
	t.Helper()
	trace := rehearseSteps(t, s.rehearser, s.options, parseSteps(sql))
	s.rehearser.running.Wait()

	encoded, err := json.Marshal(trace)
	testkit.FailOnError(t, err)
	if text := string(encoded) + s.log.String(); strings.Contains(strings.ToLower(text), "sword") {
		t.Errorf("%s shows a value: %s", sql, text)
	}
	return trace
}

func (s *smallShop) expect(t *testing.T, sql, want string) {
	t.Helper()
	trace := s.rehearse(t, sql)
	got := trace.refusalText() + trace.stopText() + trace.uncomparedText() + trace.noRowsText()
	switch {
	case trace.Failure != nil && trace.Failure.IsOnLiveRows:
		got += trace.Failure.Message
	case trace.HasPassedOnLiveRows() && trace.Comparison != nil:
		got += "passes"
	case got == "" && trace.Failure == nil:
		got = "needs no rows"
	}
	if !strings.HasPrefix(got, want) {
		t.Errorf("%s\ngot  %s, failure %+v\nwant %s\n%s", sql, got, trace.Failure, want, &s.log)
	}
}

func TestFilesFailOnSmallTablesExactlyIfTheyFailInRealDatabase(t *testing.T) {
	t.Parallel()
	s := newSmallShop(t)
	live := clustertest.Connect(t, s.options.URL.Reveal())

	for _, tt := range [][2]string{
		{"UPDATE users SET age = 18 + jsonb_array_length(settings)", "cannot get array length of a scalar"},
		{"UPDATE users SET age = age - 5", `new row for relation "users" violates check constraint "users_age_check"`},
		{"INSERT INTO users (id) VALUES (4)", `duplicate key value violates unique constraint "users_pkey"`},
		{`INSERT INTO users (age) VALUES (30); INSERT INTO "Cart" (owner) VALUES (3)`, "passes"},
		{"INSERT INTO events VALUES (1, 777)", `insert or update on table "events_1" violates foreign key`},
		{"DELETE FROM users WHERE id = 1", `update or delete on table "Cart" violates foreign key constraint "items_cart_fkey"`},
		{"DELETE FROM users WHERE id = 2", "passes"},
		{"ALTER DOMAIN address ADD CHECK (VALUE LIKE '%@%')", `column "email" of table "users" contains values that violate`},
		{"ALTER TABLE users ALTER age TYPE numeric(2, 1)", "numeric field overflow"},
		{"ALTER TABLE prices ADD FOREIGN KEY (rate) REFERENCES rates", "passes"},
		{"UPDATE prices SET rate = 2", "passes"},
		{"UPDATE prices SET rate = 1", `duplicate key value violates unique constraint "price_log_rate_key"`},
		{"UPDATE prices SET rate = 3", "no rate ***"},
		{"CREATE TABLE shares AS SELECT 1 / amount FROM amounts", "division by zero"},
		{"CREATE INDEX ON visits (path); UPDATE events SET amount = 1 / amount", "division by zero"},
		{`UPDATE "Cart" SET note = ''`, "passes"},
		{"DO $$ BEGIN ASSERT (SELECT count(login) FROM users) = 50; END $$; ALTER TABLE users ADD x int", "passes"},
	} {
		sql, want := tt[0], tt[1]
		s.expect(t, sql, want)

		err := connect.ExecScript(t.Context(), live, "BEGIN", sql, "SET CONSTRAINTS ALL IMMEDIATE")
		if (err == nil) != (want == "passes") {
			t.Errorf("%s: the real database says %v, want %s", sql, err, want)
		}
		testkit.FailOnError(t, connect.ExecScript(t.Context(), live, "ROLLBACK"))
	}

	s.expect(t, "CREATE UNIQUE INDEX CONCURRENTLY one_setting ON users (settings)", `could not create unique index "one_setting"`)
	s.expect(t, "DO $$ BEGIN UPDATE prices SET rate = 2; COMMIT; END $$", "passes")
}

func TestTablesAreCopiedOnlyIfUsedSmallReadableAndThereIsRoom(t *testing.T) {
	t.Parallel()
	s := newSmallShop(t)
	s.expect(t, `ALTER TABLE users ADD x int DEFAULT 1; CREATE VIEW paths AS SELECT path FROM visits;
		CREATE TABLE t (id int); ALTER TABLE t ADD FOREIGN KEY (id) REFERENCES visits`, "needs no rows")
	s.expect(t, "UPDATE visits SET path = ''", "visits has 1.")
	s.expect(t, `UPDATE "Cart" SET visit = 5`, "visits has 1.")
	s.expect(t, `CREATE INDEX ON visits (path);
		UPDATE users SET age = 18 + (SELECT 1 / count(*) FROM visits WHERE path = left(email, 9))`, "visits has 1.")
	s.expect(t, "UPDATE notes SET body = body::int", "Row security or a missing right hides rows of notes")

	s.options.Room = dbserver.LiveSpace{Read: func(context.Context) (usedBytes, limitBytes int64) {
		return 490 << 20, 500 << 20
	}}
	s.expect(t, "UPDATE users SET age = 1", "The copy needs about")

	s.options = sameServerOptions(t, s.superuserURL)
	s.options.CopiesSmallTables = true
	s.expect(t, "UPDATE notes SET body = body::int", "invalid input syntax for type integer ***")
}

func TestValuesOfSmallTablesReachNeitherTraceNorLog(t *testing.T) {
	t.Parallel()
	s := newSmallShop(t)
	forEachEmail := func(body string) string {
		return "DO $$ DECLARE v text; BEGIN FOR v IN SELECT email FROM users LIMIT 1 LOOP " + body + "; END LOOP; END $$"
	}

	for sql, want := range map[string]string{
		`ALTER TABLE "Cart" ALTER note TYPE int USING note::int`:                     "invalid input syntax for type integer ***",
		"SELECT make_date(2026, 2, age) FROM users":                                  "date field value out of range ***",
		"SELECT email::text::regclass FROM users":                                    "relation ***",
		forEachEmail("RAISE 'bad %', v USING HINT = v, ERRCODE = upper(left(v, 5))"): "bad ***",
		forEachEmail("RAISE query_canceled USING MESSAGE = v"):                       "The files were interrupted.",
		forEachEmail("EXECUTE format('SELECT %I()', v)"):                             "function ***",
		forEachEmail("EXECUTE format('ALTER TABLE rates ADD %I int NOT NULL', v)"):   "column ***",
		forEachEmail("EXECUTE format('ALTER TABLE rates RENAME TO %I', v)"):          "passes",
		forEachEmail("PERFORM log_price(v)"):                                         "function log_price(text) does",
		forEachEmail("EXECUTE format('SELECT log_price(%I => 1)', v)"):               "function log_price ***",
	} {
		s.expect(t, sql, want)
	}
}

func TestResultOnSmallTablesIsReusedOnlyWhileRowsAreTheSame(t *testing.T) {
	t.Parallel()
	s := newSmallShop(t)
	const sql = "UPDATE events SET amount = 10 / amount"
	s.expect(t, sql, "division by zero")

	clustertest.Exec(t, s.superuserURL, "UPDATE events SET amount = 1")
	first := s.rehearse(t, sql)
	if second := s.rehearse(t, sql); !first.Copy.HasRows() || first.Took != second.Took {
		t.Errorf("got %+v and %+v, want the same success twice", first, second)
	}

	s.options.CopiesSmallTables = false
	s.expect(t, sql, "needs no rows")

	s.options.CopiesSmallTables = true
	clustertest.Exec(t, s.superuserURL, "UPDATE events_1 SET amount = 0")
	s.expect(t, sql, "division by zero")
}

func TestSlowFilesOnSmallTablesAreStopped(t *testing.T) {
	t.Parallel()
	s := newSmallShop(t)
	s.rehearser.maxTimeOnSmallTables = 100 * time.Millisecond
	if got := s.rehearse(t, "SELECT pg_sleep(600) FROM rates"); !got.Gaps.HasKind(gap.LongLocks) ||
		got.Copy.HasRows() || got.Comparison == nil {
		t.Errorf("got %+v, want slow files, and the comparison of the schema", got)
	}

	s.rehearser.maxTimeOnSmallTables = 5 * time.Second
	const batches = "DO $$ BEGIN WHILE EXISTS (SELECT FROM rates) LOOP COMMIT; PERFORM pg_sleep(600); END LOOP; END $$"
	if got := s.rehearse(t, batches); got.Gaps.HasKind(gap.LongLocks) ||
		!strings.Contains(got.noRowsText(), "too long") {
		t.Errorf("got %+v, want untried files that hold no long lock", got)
	}
}

// The test is not parallel, because the new role of another test would count as a change.
func TestSlowFilesAreTriedAgainOnlyAfterDelayOrChange(t *testing.T) {
	s := newSmallShop(t)
	const sql = "SELECT pg_sleep(600) FROM events WHERE amount <> 0"
	s.rehearser.maxTimeOnSmallTables = 100 * time.Millisecond
	if first := s.rehearse(t, sql); !first.Gaps.HasKind(gap.LongLocks) {
		t.Fatalf("got the gaps %v, want slow files:\n%s", first.Gaps, &s.log)
	}

	s.rehearser.maxTimeOnSmallTables = MaxTimeOnSmallTables
	clustertest.Exec(t, s.superuserURL, "UPDATE events SET amount = 0")
	if got := s.rehearse(t, sql); !got.Gaps.HasKind(gap.LongLocks) {
		t.Errorf("got %+v, want the first result, although the application has written rows", got)
	}
	s.expect(t, sql+" LIMIT 1", "passes")

	for i := range s.rehearser.records.entries {
		cached := &s.rehearser.records.entries[i].value
		cached.timedOutAt = cached.timedOutAt.Add(-slowFilesRetryDelay)
	}
	s.expect(t, sql, "passes")
}
