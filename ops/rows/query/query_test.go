package query

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
)

// endlessSQL needs neither memory nor temporary files.
const endlessSQL = `SELECT count(*) FROM orders, generate_series(1, 10000) a, generate_series(1, 10000) b, generate_series(1, 10000) c`

const isRunningEndlessSQL = "state = 'active' AND query LIKE '%generate_series%typed%'"

func TestOrdinaryQueriesReturnValuesAsPsqlPrintsThem(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	newShop(t).expectAnswers(t, map[string]string{
		`SELECT status, count(*) FROM orders GROUP BY 1 ORDER BY 2 DESC;`:                                      "paid,2;refunded,1",
		`select u.name, count(*) from "User" u join orders o on o.user_id = u.id where u.id = 1 group by u.id`: "Ana,2",
		`SELECT name, '' FROM "User" WHERE id = 2 -- a comment`:                                                "NULL,",
		`SELECT true, 1.50, '{1,2}'::int[], '10.0.0.1'::inet, ROW(NULL, NULL), '“ä” \n'`:                       `t,1.50,{1,2},10.0.0.1,(,),“ä” \n`,
		`SELECT 1 AS id, 2 AS id`:                                "1,2",
		`WITH o AS (SELECT * FROM orders) SELECT max(id) FROM o`: "3",
		`VALUES (1), (2)`:                                        "1;2",
		`SELECT FROM orders WHERE false`:                         "",
		`SELECT random() < 2, now() > '2020-01-01', lower('A') || 1, pg_size_pretty(pg_table_size('orders')) > ''`: "t,t,a1,t",
		`SELECT count(*) FROM information_schema.columns WHERE table_name = 'orders'`:                              "3",
		`SELECT nothing FROM orders`: `PostgreSQL says: column "nothing" does not exist (42703).`,
		`SELECT 1 / 0`:               "PostgreSQL says: division by zero (22012).",
	})
}

// hiddenColumnAnswers must hold whatever rights the login has.
var hiddenColumnAnswers = map[string]string{
	`SELECT * FROM "User" ORDER BY id`: "1,Ana,5;2,NULL,0",
	`TABLE public."User" LIMIT 1`:      "1,Ana,5",
	`SELECT "public"."User"."id", "public"."User".* FROM "public"."User" WHERE id = 1`: "1,1,Ana,5",
	`SELECT to_jsonb(u) FROM "User" u WHERE id = 1`:                                    `{"id": 1, "name": "Ana", "tokensUsed": 5}`,
	`SELECT u.*, o.id FROM orders o JOIN "User" u ON u.id = o.user_id WHERE o.id = 3`:  "2,NULL,0,3",

	`SELECT email FROM "User"`:                                   "The column User.email is hidden.",
	`SELECT * FROM "User" WHERE email LIKE 'a%'`:                 "The column User.email is hidden.",
	`SELECT id FROM "User" ORDER BY "passwordHash"`:              "The column User.passwordHash is hidden.",
	`WITH "User" AS (SELECT * FROM "User") SELECT * FROM "User"`: "dbbot cannot hide…",
	`SELECT * FROM "User" TABLESAMPLE system (100)`:              "dbbot cannot hide…",
	`SELECT histogram_bounds FROM pg_stats`:                      "A query cannot read pg_stats…",
	`SELECT rolpassword FROM pg_authid`:                          "A query cannot read pg_authid…",
	`SELECT table_to_xml('"User"', true, true, '')`:              "A query cannot call table_to_xml()…",
}

func TestHiddenColumnsStayHiddenEvenFromLoginWithTooManyRights(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	s := newShop(t)
	s.expectAnswers(t, hiddenColumnAnswers)
	s.withSettings(func(d *Database) { d.URL = ops.Secret(s.adminURL) }).expectAnswers(t, hiddenColumnAnswers)

	result, err := s.run(t, `SELECT * FROM "User"`)
	if err != nil || len(result.Tables) != 1 || !slices.Equal(result.Tables[0].HiddenColumns(), []string{"email", "passwordHash"}) {
		t.Errorf("tables = %+v, %v; want User with two hidden columns", result.Tables, err)
	}
}

func TestQueryRefusesEveryWayToHaveSideEffectsEvenAsSuperuser(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	s := newShop(t,
		`CREATE FUNCTION leak() RETURNS text SECURITY DEFINER STABLE LANGUAGE sql AS 'SELECT min(email) FROM "User"'`,
		`CREATE FUNCTION take_lock(int, int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT 1 FROM pg_advisory_lock($1)'`,
		`CREATE FUNCTION total(orders) RETURNS int STABLE LANGUAGE sql AS 'SELECT take_lock(1, 1)'`,
		`CREATE OPERATOR === (LEFTARG = int, RIGHTARG = int, FUNCTION = take_lock)`,
		`CREATE AGGREGATE lock_all(int) (SFUNC = take_lock, STYPE = int)`,
		`CREATE DOMAIN locking AS int CHECK (take_lock(VALUE, 1) = 1)`,
		`CREATE TYPE holder AS (value locking[])`,
		`CREATE FUNCTION open(holder) RETURNS int LANGUAGE sql AS 'SELECT 1'`,
		`CREATE VIEW inner_view AS SELECT pg_advisory_lock(1)::text AS taken`,
		`CREATE VIEW outer_view AS SELECT * FROM inner_view`,
	)
	s = s.withSettings(func(d *Database) { d.URL = ops.Secret(s.adminURL) })

	wantBySQL := map[string]string{
		`SELECT o.total FROM orders o`:                    "A query cannot call total()…",
		`SELECT (123).pg_terminate_backend`:               "A query cannot call pg_terminate_backend()…",
		`SELECT 1 === 2`:                                  "A query cannot use the operator ===, because it calls take_lock()…",
		`SELECT lock_all(id) FROM orders`:                 "A query cannot use the aggregate public.lock_all…",
		`SELECT 1::locking`:                               "A query cannot use the domain locking…",
		`SELECT '({1})'::holder`:                          "A query cannot use the domain locking…",
		`SELECT open('({1})')`:                            "A query cannot use the domain locking…",
		`SELECT * FROM outer_view`:                        "A query cannot use the view inner_view…",
		`SELECT query FROM pg_stat_activity`:              "A query cannot use the view pg_stat_activity…",
		`SELECT current_setting('transaction_read_only')`: "on",
	}
	for _, call := range []string{
		"pg_notify('a', 'b')", "lo_create(0)", "pg_advisory_lock(72707369)", "pg_cancel_backend(1)", "leak()",
		"pg_logical_emit_message(false, 'a', 'b')", "query_to_xml('SELECT 1', true, true, '')", "ts_stat('SELECT 1')",
		"set_config('work_mem', '2GB', true)", "nextval('orders_id_seq')", "pg_sleep(1)", "pg_read_file('postgresql.conf')",
	} {
		name, _, _ := strings.Cut(call, "(")
		wantBySQL["SELECT "+call] = "A query cannot call " + name + "()…"
	}
	s.expectAnswers(t, wantBySQL)
}

func TestLargeResultsEndAtTheLimitsOfRowsBytesAndValues(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	s := newShop(t)
	for sql, want := range map[string]struct {
		rows            int
		hasMore, hasCut bool
	}{
		"SELECT generate_series(1, 1000)":                         {1000, false, false},
		"SELECT generate_series(1, 1000000000)":                   {1000, true, false},
		"SELECT repeat('ä', 50000) FROM generate_series(1, 1000)": {10, true, false},
		"SELECT repeat('x', 5000000)":                             {1, false, true},
	} {
		result, err := s.run(t, sql)
		if err != nil || len(result.Rows) != want.rows || result.HasMoreRows != want.hasMore || result.HasCutValues != want.hasCut {
			t.Errorf("%s: %d rows, more: %v, cut: %v, %v; want %+v", sql, len(result.Rows), result.HasMoreRows, result.HasCutValues, err, want)
		}
	}

	wideRow := "SELECT " + strings.Repeat("x, ", 100) + "x FROM repeat('x', 100000) x"
	s.expectAnswers(t, map[string]string{wideRow: "One row has more than…"})
	s.waitForSessions(t, "true", "0")
}

func TestSlowSafetyCheckIsNotBlamedOnTheStatement(t *testing.T) {
	t.Parallel()
	s := newShop(t).withSettings(func(d *Database) { d.Timeout = time.Millisecond })
	s.expectAnswers(t, map[string]string{`SELECT id FROM "User"`: "dbbot's own safety check took too long…"})
}

func TestSlowQueryEndsAtTimeLimitEvenIfFunctionCatchesIt(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	s := newShop(t,
		`CREATE FUNCTION never_end() RETURNS bool STABLE LANGUAGE plpgsql AS $$ BEGIN
			FOR attempt IN 1..10 LOOP BEGIN PERFORM pg_sleep(60); EXCEPTION WHEN query_canceled THEN END; END LOOP;
			RETURN true; END $$`,
		`ALTER TABLE "User" ENABLE ROW LEVEL SECURITY`,
	).withSettings(func(d *Database) { d.Timeout = time.Second })
	clustertest.Exec(t, s.ownerURL, `CREATE POLICY slow ON "User" TO `+s.reader+` USING (never_end())`)

	const want = "The query did not finish within its limit of 1…"
	s.expectAnswers(t, map[string]string{endlessSQL: want, "EXPLAIN ANALYZE " + endlessSQL: want, `SELECT id FROM "User"`: want})
	s.waitForSessions(t, "true", "0")
}

// startEndlessQuery returns when the query runs on the server.
func (s *shop) startEndlessQuery(ctx context.Context, t *testing.T) <-chan error {
	t.Helper()
	statement, err := Parse(endlessSQL)
	if err != nil {
		t.Fatal(err)
	}

	ended := make(chan error, 1)
	go func() {
		_, err := s.Run(ctx, "shop", statement)
		ended <- err
	}()
	s.waitForSessions(t, isRunningEndlessSQL, "1")
	return ended
}

func TestQueryStopsWhenMigrationWaitsForIt(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	ended := s.startEndlessQuery(t.Context(), t)

	clustertest.Exec(t, s.ownerURL, "ALTER TABLE orders ADD note text")
	if err := <-ended; !errors.Is(err, errBlocksOthers) {
		t.Errorf("error = %v, want %v", err, errBlocksOthers)
	}
}

func TestCancelledQueryLeavesNoSessionAndDelaysNoOtherInstance(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	ctx, cancel := context.WithCancel(t.Context())
	ended := s.startEndlessQuery(ctx, t)

	s.withSettings(func(*Database) {}).expectAnswers(t, map[string]string{"SELECT 1": "1"})
	cancel()
	if err := <-ended; err == nil {
		t.Error("the cancelled query returned no error")
	}
	s.waitForSessions(t, "true", "0")
}

func TestQueryWorksBehindPoolerInTransactionMode(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	pooled := s.withSettings(func(d *Database) { d.URL = ops.Secret(clustertest.StartPgBouncer(t, s.readerURL, "transaction")) })
	pooled.expectAnswers(t, map[string]string{`SELECT * FROM "User" WHERE id = 1`: "1,Ana,5", "SELECT 2": "2"})
}

// The pooler keeps a connection for each role and database after its client has left.
func TestQueryOfCopyFollowsLiveQueryBehindSupabasesPooler(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	server := hosted.StartSupabase(t)
	clustertest.Exec(t, server.SuperuserURL(), "CREATE DATABASE restored")
	clustertest.Exec(t, server.OwnerURL(), CreateRoleSQL("reader", server.Database), "ALTER ROLE reader PASSWORD '"+hosted.Password+"'")
	readerURL := clustertest.URLForRole(t, server.OwnerURL(), "reader", hosted.Password)
	service := NewService([]Database{{Name: "shop", URL: ops.Secret(readerURL), WatchURL: ops.Secret(server.OwnerURL()), Timeout: MaxTotalDuration}})

	statement, err := Parse("SELECT current_database()")
	testkit.FailOnError(t, err)
	for _, name := range []string{server.Database, "restored", server.Database} {
		result, err := service.Run(t.Context(), "shop", statement.OnCopy(Copy{Name: name}))
		if err != nil || *result.Rows[0][0] != name {
			t.Errorf("%s: error = %v, want its name", name, err)
		}
	}
}
