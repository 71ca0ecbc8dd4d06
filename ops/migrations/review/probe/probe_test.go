package probe

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
)

func TestMain(m *testing.M) { os.Exit(clustertest.Run(m)) }

var ownerOptions = Options{OwnerRole: "postgres", SearchPath: "public"}

func migrateAndExamine(tb testing.TB, conn *pgx.Conn, o Options, sql string) *Examination {
	tb.Helper()
	testkit.FailOnError(tb, connect.ExecScript(tb.Context(), conn, sql))
	return examineBefore(tb, conn, o, "")
}

func readCatalogue(tb testing.TB, conn *pgx.Conn, o Options) *Catalogue {
	tb.Helper()
	var database catalog.Database
	var batch pgx.Batch
	batch.Queue("SET jit = off")
	batch.Queue(catalog.CopySQL()).QueryRow(connect.ScanInto(&database))
	testkit.FailOnError(tb, conn.SendBatch(tb.Context(), &batch).Close())

	return NewCatalogue(&database, o)
}

func examineBefore(tb testing.TB, conn *pgx.Conn, o Options, migration string) *Examination {
	tb.Helper()
	catalogue := readCatalogue(tb, conn, o)
	catalogue.LimitToAffected(script.Parse([]byte(migration)).Statements)
	examination, err := Examine(tb.Context(), conn.PgConn(), catalogue, o)
	testkit.FailOnError(tb, err)
	return examination
}

func TestEachTableGetsRowAndNothingStays(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	e := migrateAndExamine(t, clustertest.Connect(t, url), ownerOptions, `
		CREATE DOMAIN address AS text NOT NULL CHECK (VALUE LIKE '%@%'); CREATE TYPE mood AS ENUM ('it''s fine');
		CREATE TABLE "Odd ""name%" (a address, "b c" mood NOT NULL, c char(2) NOT NULL, d numeric(2, 2) NOT NULL, e inet NOT NULL,
			f tstzrange NOT NULL, g point NOT NULL, h bytea NOT NULL, i interval NOT NULL, j int[] NOT NULL, k bit(3) NOT NULL, l time NOT NULL);
		CREATE TABLE a_people (id serial PRIMARY KEY, team int, boss int REFERENCES a_people, twice int GENERATED ALWAYS AS (id * 2) STORED);
		CREATE TABLE teams (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, head int NOT NULL REFERENCES a_people DEFERRABLE INITIALLY DEFERRED);
		ALTER TABLE a_people ADD FOREIGN KEY (team) REFERENCES teams;
		CREATE TABLE visits (day date, code text, PRIMARY KEY (day, code)) PARTITION BY RANGE (day);
		CREATE TABLE all_visits PARTITION OF visits DEFAULT;
		CREATE TABLE stays (code text NOT NULL, day date NOT NULL, last date NOT NULL CHECK (last > day), FOREIGN KEY (day, code) REFERENCES visits);
		CREATE TABLE nothing ();
		CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''no''; END';
		CREATE TRIGGER refuse BEFORE INSERT ON teams FOR EACH ROW EXECUTE FUNCTION refuse();
		CREATE TRIGGER refuse BEFORE INSERT ON visits FOR EACH ROW EXECUTE FUNCTION refuse();
		CREATE FUNCTION take_lock() RETURNS void LANGUAGE sql AS 'SELECT pg_advisory_lock(7)'`)

	for _, r := range e.Relations {
		if !e.hasRow(r.Key) {
			t.Errorf("%s has no row", r.Key)
		}
	}
	if untried := e.ListUntried(&Examination{Catalogue: &Catalogue{}}, nil); len(untried) > 0 || len(e.Relations) != 6 {
		t.Errorf("got %d relations, and the untried objects %q", len(e.Relations), untried)
	}

	const leftoversSQL = `SELECT concat_ws(' ', (SELECT count(*) FROM teams), nextval('a_people_id_seq'), nextval('teams_id_seq'),
		pg_try_advisory_lock(7), (SELECT count(*) FROM pg_constraint WHERE conname = 'stays_check'))`
	if got := clustertest.QueryText(t, url, leftoversSQL); got != "0 1 1 t 1" {
		t.Errorf("rows, next ids, free lock and checks = %s, want 0 1 1 t 1", got)
	}
}

func TestCopyWithRealRowsGetsNoWriteAndNoCall(t *testing.T) {
	t.Parallel()
	url, options := clustertest.NewDatabase(t), ownerOptions
	options.HasRealRows = true
	migrateAndExamine(t, clustertest.Connect(t, url), options, `CREATE SEQUENCE runs; CREATE TABLE t (id int); INSERT INTO t VALUES (1);
		CREATE FUNCTION count_run() RETURNS SETOF bigint LANGUAGE plpgsql AS $$ DECLARE r record; n int := nextval('runs');
			BEGIN SELECT nextval('runs') INTO r; RETURN QUERY SELECT nextval('runs'); END $$;
		CREATE FUNCTION count_write() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM count_run(); RETURN NULL; END';
		CREATE TRIGGER count_write AFTER INSERT OR UPDATE OR DELETE ON t EXECUTE FUNCTION count_write()`)

	if got := clustertest.QueryText(t, url, "SELECT is_called::text FROM runs"); got != "false" {
		t.Error("a function has run")
	}
}

func TestEndlessTriggerIsUntriedAndHidesNoOtherFailure(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	conn := clustertest.Connect(t, clustertest.NewDatabase(t))
	before := migrateAndExamine(t, conn, ownerOptions, "CREATE TABLE a (id int); CREATE TABLE b (id int)")
	after := migrateAndExamine(t, conn, ownerOptions, `
		CREATE FUNCTION wait() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(600); EXCEPTION WHEN OTHERS THEN END';
		CREATE FUNCTION forget_result() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN END';
		CREATE TRIGGER t AFTER INSERT ON a EXECUTE FUNCTION wait(); CREATE TRIGGER t AFTER INSERT ON b EXECUTE FUNCTION forget_result()`)

	failures, untried := after.ListNewFailures(before), after.ListUntried(before, nil)
	if len(failures) != 1 || failures[0].Function != "forget_result" || !slices.Equal(untried, []string{"a"}) {
		t.Errorf("got %+v and the untried %q, want a failure of forget_result, and a", failures, untried)
	}
}

// BenchmarkProbes examines a Supabase project once. Each table has two parents. Its code is a policy and a trigger.
func BenchmarkProbes(b *testing.B) {
	for _, size := range []struct{ tables, withCode int }{{200, 0}, {200, 200}, {2000, 2000}} {
		b.Run(fmt.Sprintf("%d tables, %d with code", size.tables, size.withCode), func(b *testing.B) {
			conn := clustertest.Connect(b, hosted.SetUpSupabase(b, clustertest.Start(b, nil)).OwnerURL())
			var sql strings.Builder
			sql.WriteString("CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.at := now(); RETURN NEW; END';")
			for i := range size.tables {
				fmt.Fprintf(&sql, `BEGIN; CREATE TABLE t%d (id serial PRIMARY KEY, parent int REFERENCES t%d, author uuid REFERENCES auth.users,
					title text NOT NULL, at timestamptz DEFAULT now()); ALTER TABLE t%[1]d ENABLE ROW LEVEL SECURITY; COMMIT;`, i, i/2)
			}
			for i := range size.withCode {
				fmt.Fprintf(&sql, `BEGIN; CREATE POLICY own ON t%[1]d TO authenticated USING (author = auth.uid());
					CREATE TRIGGER touch BEFORE UPDATE ON t%[1]d FOR EACH ROW EXECUTE FUNCTION touch(); COMMIT;`, i)
			}
			testkit.FailOnError(b, connect.ExecScript(b.Context(), conn, sql.String()))

			options := ownerOptions
			options.ExemptRoles, options.ProviderSchemas = []string{"postgres", "service_role"}, []string{"auth", "storage", "pgbouncer"}
			for name, migration := range map[string]string{
				"one table":  "CREATE TRIGGER t BEFORE INSERT ON t99 FOR EACH ROW EXECUTE FUNCTION touch()",
				"all tables": "GRANT SELECT ON ALL TABLES IN SCHEMA public TO anon",
			} {
				b.Run(name, func(b *testing.B) {
					for b.Loop() {
						e := examineBefore(b, conn, options, migration)
						b.ReportMetric(float64(len(e.filledTables)), "rows")
						b.ReportMetric(float64(len(e.subjects)-len(e.results)), "untried")
					}
				})
			}
		})
	}
}
