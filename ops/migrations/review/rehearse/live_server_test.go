package rehearse

import (
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// ownedDatabase belongs to a role that is no superuser, but may create databases and roles, as at most providers.
type ownedDatabase struct {
	owner        string
	superuserURL string
	options      Options
}

func newOwnedDatabase(t *testing.T, schemaSQL string) ownedDatabase {
	t.Helper()
	testkit.SkipIfShort(t)
	superuserURL := clustertest.NewDatabase(t)
	owner, url := clustertest.NewRole(t, superuserURL, "owner", "CREATEDB CREATEROLE")
	clustertest.Exec(t, superuserURL, "GRANT ALL ON SCHEMA public TO "+owner)
	clustertest.Exec(t, url, schemaSQL)

	options := Options{Alias: "shop", URL: ops.Secret(url), Room: dbserver.LiveSpace{}}
	return ownedDatabase{owner: owner, superuserURL: superuserURL, options: options}
}

func TestGuardReadsWholeDefinitionOfEachKindOfObject(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, `
		CREATE TABLE "Jobs" (pid int, done bool DEFAULT pg_cancel_backend(0), CHECK (pg_cancel_backend(pid)))
			PARTITION BY LIST (pid);
		CREATE TABLE all_jobs PARTITION OF "Jobs" DEFAULT;
		CREATE FUNCTION standard() RETURNS bool BEGIN ATOMIC SELECT "pg_terminate_backend" (0); END;
		CREATE FUNCTION short() RETURNS bool RETURN PG_CANCEL_BACKEND(0);
		CREATE FUNCTION argument(b bool = pg_cancel_backend(0)) RETURNS bool RETURN b;
		CREATE PROCEDURE tidy() BEGIN ATOMIC SELECT pg_stat_reset(); END;
		CREATE AGGREGATE cancel_last(int) (SFUNC = int4larger, STYPE = int, FINALFUNC = pg_cancel_backend);
		CREATE OPERATOR !!! (RIGHTARG = int, FUNCTION = pg_cancel_backend);
		CREATE VIEW ended AS SELECT pg_terminate_backend(0);
		CREATE MATERIALIZED VIEW stored AS SELECT pg_terminate_backend(0) WITH NO DATA;
		CREATE DOMAIN flag AS bool DEFAULT pg_cancel_backend(0) CHECK (pg_cancel_backend(0));
		CREATE POLICY p ON "Jobs" WITH CHECK (pg_cancel_backend(pid));
		CREATE RULE r AS ON DELETE TO "Jobs" DO ALSO SELECT pg_cancel_backend(old.pid);
		CREATE TRIGGER t BEFORE UPDATE ON "Jobs" FOR EACH ROW WHEN (pg_cancel_backend(old.pid))
			EXECUTE FUNCTION suppress_redundant_updates_trigger();

		CREATE TABLE http_requests (http_request_id int, kind text DEFAULT 'http_get' CHECK (kind <> 'dblink'));
		CREATE VIEW harmless AS SELECT cron.http_request_id FROM http_requests cron, all_jobs;
		CREATE FUNCTION http_get_log() RETURNS void BEGIN ATOMIC INSERT INTO http_requests(kind) VALUES ('a'); END`)
	conn := connectUnprepared(t, url)

	for _, wantCount := range []int{16, 0} {
		var missing missingObjects
		testkit.FailOnError(t, dropExternalObjects(t.Context(), conn, &missing))
		if len(missing.others)+missing.unnamed != wantCount {
			t.Errorf("dropped %q, want %d objects", missing.describe(), wantCount)
		}
	}
	clustertest.Exec(t, url, "TABLE harmless", "SELECT http_get_log()")
}

func TestRehearsalEndsNoLiveSession(t *testing.T) {
	t.Parallel()
	const endSessions = `SELECT count(pg_terminate_backend(pid)) FROM pg_stat_activity
		WHERE usename = session_user AND application_name = 'web'`
	d := newOwnedDatabase(t, `CREATE FUNCTION tidy() RETURNS bigint BEGIN ATOMIC `+endSessions+`; END;
		CREATE VIEW ended AS `+endSessions+`;
		CREATE MATERIALIZED VIEW stored AS `+endSessions)
	application := clustertest.Connect(t, d.options.URL.Reveal())
	_, err := application.Exec(t.Context(), "SET application_name = web")
	testkit.FailOnError(t, err)

	got := rehearseFiles(t, d.options, "GRANT SELECT ON ALL TABLES IN SCHEMA public TO PUBLIC")
	if got.Comparison == nil || len(got.listMissing()) != 3 {
		t.Errorf("got %+v, want a comparison without the three objects", got)
	}
	testkit.FailOnError(t, application.Ping(t.Context()))
}

func TestFilesThatCommitLeaveNoRole(t *testing.T) {
	t.Parallel()
	d := newOwnedDatabase(t, `CREATE TABLE tenants (id int);
		CREATE FUNCTION add_role() RETURNS void LANGUAGE sql AS 'CREATE ROLE left_behind';
		CREATE FUNCTION run(sql text) RETURNS void LANGUAGE plpgsql AS 'BEGIN EXECUTE sql; END';
		CREATE FUNCTION on_tenant() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM add_role(); RETURN NEW; END';
		CREATE PROCEDURE onboard() LANGUAGE plpgsql AS 'BEGIN PERFORM ADD_ROLE(); END';
		CREATE PROCEDURE backfill() LANGUAGE plpgsql AS $$ BEGIN -- create user profiles
			EXECUTE format('UPDATE %I SET id = 1', 'tenants');
			GRANT SELECT ON tenants TO PUBLIC;
			RAISE NOTICE 'cannot create user';
			COMMIT;
		END $$`)
	harmless := []string{
		"CALL backfill()",
		"DO $$ BEGIN UPDATE tenants SET id = 2; COMMIT; END $$",
		`CREATE CONSTRAINT TRIGGER t AFTER INSERT ON tenants INITIALLY DEFERRED
			FOR EACH ROW EXECUTE FUNCTION on_tenant()`,
	}
	files := slices.Concat([]string{
		"DO $$ BEGIN PERFORM add_role(); COMMIT; END $$",
		"DO $$ BEGIN COMMIT; CALL onboard(); END $$",
		"DO $$ BEGIN PERFORM run(concat_ws(' ', 'CREATE', 'ROLE', 'left_behind')); COMMIT; END $$",
		"CALL onboard()",
	}, harmless, []string{
		"INSERT INTO tenants VALUES (1)",
		"DO $$ BEGIN INSERT INTO tenants VALUES (1); COMMIT; END $$",
	})

	got := rehearseFiles(t, d.options, files...)
	if got.Failure != nil || len(got.Steps) != len(files) {
		t.Fatalf("got %+v %+v, want a step for each file and no failure", got.Steps, got.Failure)
	}
	for i, step := range got.Steps {
		if (step.Gap.String() == "") != slices.Contains(harmless, files[i]) {
			t.Errorf("%s: got the refusal %q", files[i], step.Gap.String())
		}
	}
	if clustertest.QueryText(t, d.superuserURL, "SELECT (to_regrole('left_behind') IS NULL)::text") != "true" {
		t.Error("the role has stayed")
	}
}

// writeAndWaitSQL writes 60 MB, and keeps them until it is stopped.
const writeAndWaitSQL = `CREATE UNLOGGED TABLE pages WITH (fillfactor = 10) AS
	SELECT repeat('x', 500), generate_series(1, 7700);
	SELECT 1 FROM pg_sleep(600)`

func TestSizeLimitHoldsInEachPhaseAndSaysWhatIsUntried(t *testing.T) {
	t.Parallel()
	const definition = "() RETURNS void LANGUAGE sql AS $$" + writeAndWaitSQL + "$$;"
	d := newOwnedDatabase(t, "CREATE TABLE orders (); CREATE FUNCTION old_seed"+definition+
		"CREATE FUNCTION fill"+definition+"CREATE MATERIALIZED VIEW report AS SELECT fill()::text WITH NO DATA")

	for sql, untried := range map[string]string{
		writeAndWaitSQL:                         "the rest of 1_file and 1 later file.",
		"COMMENT ON FUNCTION old_seed IS 'old'": "the files.",
		"CREATE INDEX ON report (fill)":         "the files.",
		"CREATE FUNCTION new_seed" + definition: "the application's statements and functions.",
	} {
		got := rehearseFiles(t, d.options, sql, "SELECT 1")
		if got.Comparison != nil && len(got.Comparison.UntriedCode) > 0 {
			continue // on a slow disk, the time limit of the call comes first
		}

		reason := got.refusalText() + got.stopText() + got.uncomparedText()
		want := "The rehearsal wrote more than 50 MB, so dbbot did not try " + untried
		if !strings.HasPrefix(reason, want) || got.Failure != nil {
			t.Errorf("%s: got %q and %+v, want %q", sql, reason, got.Failure, want)
		}
	}

	got := rehearseFiles(t, d.options, "ALTER TABLE orders ADD note text")
	if got.Comparison == nil || len(got.Comparison.UntriedCode) > 0 {
		t.Errorf("got %q and %+v, want that unrelated code does not run", got.stopText(), got.Comparison)
	}

	leftSQL := "SELECT count(*)::text FROM pg_database WHERE datdba = " + ops.QuoteLiteral(d.owner) + "::regrole"
	if left := clustertest.QueryText(t, d.superuserURL, leftSQL); left != "0" {
		t.Errorf("%s scratch databases have stayed", left)
	}
}

func TestTemporaryFilesAreLimitedIfRoleMay(t *testing.T) {
	t.Parallel()
	d := newOwnedDatabase(t, "CREATE TABLE orders ()")
	if clustertest.QueryText(t, d.superuserURL, "SHOW server_version_num") < "150000" {
		t.Skip("PostgreSQL 14 has no privileges on settings")
	}
	clustertest.Exec(t, d.superuserURL, "GRANT SET ON PARAMETER temp_file_limit TO "+d.owner)
	defer clustertest.Exec(t, d.superuserURL, "REVOKE SET ON PARAMETER temp_file_limit FROM "+d.owner)

	const sql = "WITH w AS MATERIALIZED (SELECT repeat('x', 9000), generate_series(1, 9000)) SELECT count(*) FROM w"
	got := rehearseFiles(t, d.options, sql)
	if got.Failure != nil || !strings.Contains(got.stopText(), "more than 50 MB of temporary files") {
		t.Errorf("got %q and %+v, want a stop without a failure", got.stopText(), got.Failure)
	}

	got = rehearseFiles(t, d.options, "CREATE FUNCTION report() RETURNS bigint RETURN ("+sql+")")
	if got.Comparison == nil || !slices.Equal(got.Comparison.UntriedCode, []string{"report"}) {
		t.Errorf("got %+v, want that report is untried", got.Comparison)
	}

	clustertest.Exec(t, d.superuserURL, "ALTER ROLE "+d.owner+" SET temp_file_limit = '1MB'")
	if got := rehearseFiles(t, d.options, sql); got.Failure == nil {
		t.Errorf("got %q, want a failure at the role's own limit", got.stopText())
	}
}

func TestTriggerThatWritesToForeignTableIsNoFailure(t *testing.T) {
	t.Parallel()
	d := newOwnedDatabase(t, "CREATE TABLE orders AS SELECT 1 AS history")
	d.options.CopiesSmallTables = true
	clustertest.Exec(t, d.superuserURL, `CREATE FOREIGN DATA WRAPPER nowhere;
		CREATE SERVER archive FOREIGN DATA WRAPPER nowhere;
		CREATE SCHEMA remote AUTHORIZATION `+d.owner)

	for _, table := range []string{"remote.orders", "history"} {
		clustertest.Exec(t, d.superuserURL, "CREATE FOREIGN TABLE "+table+" (id int) SERVER archive")
		clustertest.Exec(t, d.options.URL.Reveal(), `
			CREATE OR REPLACE FUNCTION archive() RETURNS trigger LANGUAGE plpgsql
				AS 'BEGIN INSERT INTO `+table+` VALUES (1); RETURN NEW; END';
			CREATE OR REPLACE TRIGGER t AFTER UPDATE ON orders FOR EACH ROW EXECUTE FUNCTION archive()`)

		got := rehearseFiles(t, d.options, "UPDATE orders SET history = 2")
		if got.Failure != nil || !strings.HasPrefix(got.noRowsText(), "The copy lacks ") {
			t.Errorf("%s: got %q and %+v, want that the copy lacks it", table, got.noRowsText(), got.Failure)
		}
	}
}
