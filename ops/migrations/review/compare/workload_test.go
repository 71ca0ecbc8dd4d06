package compare

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const usersSQL = `CREATE TABLE users (id int PRIMARY KEY, email text UNIQUE, phone text, code text, at timestamptz);
	CREATE FUNCTION score(int) RETURNS int LANGUAGE sql AS 'SELECT 1'; GRANT ALL ON users TO web;`

var applicationStatements = []string{
	`SELECT "public"."users"."phone" FROM "public"."users" WHERE ("public"."users"."id" = 7 AND 1=1) LIMIT 1 OFFSET 0`,
	"INSERT INTO users (id, email) VALUES (1, 'ana@example.com') ON CONFLICT (email) DO NOTHING",
	"/* route: search */ SELECT id FROM users WHERE lower(code) = 'x'",
	"SELECT json_build_object('at', extract(epoch FROM at)) FROM users WHERE at > now() - interval '1 day'",
	"SELECT score(3)",
	"SELECT date_trunc('day', at) FROM users GROUP BY date_trunc('day', at)", // its parameters differ, so it cannot be checked
}

var otherStatements = []string{
	"SELECT 1", "SELECT '1'::json, '2'::json", "BEGIN; COMMIT", "SELECT relname FROM pg_class LIMIT 1", "SELECT pg_advisory_unlock_all()",
	"SELECT /* dbbot */ count(*) FROM (SELECT * FROM public.users WHERE phone IS NULL LIMIT 1000) r",
	"SELECT 1 AS n, count(*)::text FROM ONLY public.users t",
}

func TestLiveStatementsThatFailAfterMigrationAreReported(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := startServer(t)
	owner, web := connectAs(t, url, "app"), connectAs(t, url, "web")
	history := toolhistory.GolangMigrateHistory
	if got := ReadWorkload(t.Context(), owner, history).ReadErr; !strings.Contains(got.Message, "not installed") {
		t.Errorf("without the extension: got %q, want that it is not installed", got)
	}

	clustertest.Exec(t, url, "CREATE EXTENSION pg_stat_statements")
	execSQL(t, owner, usersSQL)
	for _, sql := range append(append(otherStatements, applicationStatements...), applicationStatements[0]) {
		if err := web.PgConn().Exec(t.Context(), sql).Close(); err != nil {
			t.Fatal(err)
		}
	}

	if own := ReadWorkload(t.Context(), owner, history); own.Total != 0 || own.HiddenCount == 0 {
		t.Errorf("as the owner: got %+v, want only hidden statements", own)
	}
	workload := ReadWorkload(t.Context(), clustertest.Connect(t, url), history)
	if workload.Total != len(applicationStatements) || workload.Statements[0].Calls != 2 || workload.Statements[0].CallsPerMinute <= 0 {
		t.Fatalf("got %+v, want the application's statements, the most frequent first", workload)
	}

	summarize := func(s LiveStatement) string { return postgres.NormalizeSQL(s.Text).Summarize() }
	for sql, want := range map[string]string{
		"ALTER TABLE users ADD note text":                                            "",
		"ALTER TABLE users DROP phone":                                               "SELECT … FROM users 42703",
		"ALTER TABLE users DROP at":                                                  "SELECT … FROM users 42703",
		"ALTER TABLE users DROP CONSTRAINT users_email_key":                          "INSERT INTO users 42P10",
		"ALTER TABLE users ALTER code TYPE uuid USING code::uuid":                    "SELECT … FROM users 42883",
		"REVOKE INSERT ON users FROM web":                                            "INSERT INTO users 42501",
		"CREATE FUNCTION score(int, int = 0) RETURNS int LANGUAGE sql AS 'SELECT 2'": "SELECT score($1) 42725",
		"ALTER TABLE users ALTER phone TYPE varchar(20)":                             "SELECT … FROM users retyped",
	} {
		report := compareMigration(t, owner, Application{Workload: workload}, usersSQL, sql).Statements
		got := formatAll(report.Failing, func(s LiveStatement) string { return fmt.Sprint(summarize(s), " ", s.Error.Code) }) +
			formatAll(report.Retyped, func(s LiveStatement) string { return summarize(s) + " retyped" })
		if got != want || report.Checked != report.Total-1 {
			t.Errorf("%s: got %q after checking %d of %d, want %q and one unchecked", sql, got, report.Checked, report.Total, want)
		}
	}
}

// apiStatement has the form of PostgREST's statements in pg_stat_statements. %s in the source stands for the body.
func apiStatement(source, function string) RecordedStatement {
	body := `FROM (SELECT $1 AS json_data) pgrst_payload, LATERAL (SELECT "id", "code" FROM ` + function +
		`(pgrst_payload.json_data) AS _("id" integer, "code" text) LIMIT $4) pgrst_body`
	return RecordedStatement{Role: "web", Text: "WITH pgrst_source AS (" + fmt.Sprintf(source, body) + `) SELECT $5::bigint AS total_result_set,
		coalesce(json_agg(_postgrest_t)->$6, $7) AS body, nullif(current_setting($8, $9), $10) FROM (SELECT * FROM pgrst_source) _postgrest_t`}
}

func TestWritesAndCallsOfSupabaseAPIAreChecked(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	owner := connectAs(t, startServer(t), "app")
	const insert = `INSERT INTO "public"."users"("id", "code") SELECT "pgrst_body"."id", "pgrst_body"."code" %s`
	workload := Workload{Total: 4, Statements: []RecordedStatement{
		apiStatement(insert+` RETURNING $2`, "jsonb_to_recordset"),
		apiStatement(insert+` ON CONFLICT("email") DO NOTHING RETURNING "public"."users".*`, "json_to_recordset"),
		apiStatement(`UPDATE "public"."users" SET "code" = "pgrst_body"."code" %s WHERE "public"."users"."id" = $2 RETURNING $3`, "json_to_record"),
		apiStatement(`SELECT pgrst_call.pgrst_scalar %s, LATERAL (SELECT "public"."score"(pgrst_body."id") pgrst_scalar) pgrst_call`, "json_to_record"),
	}}

	for sql, want := range map[string]string{
		"REVOKE UPDATE ON users FROM web; GRANT UPDATE (phone) ON users TO web": "42501",
		"REVOKE UPDATE ON users FROM web; GRANT UPDATE (code) ON users TO web":  "",
		"REVOKE ALL ON FUNCTION score FROM PUBLIC":                              "42501",
		"ALTER TABLE users DROP CONSTRAINT users_email_key":                     "42P10",
		"ALTER TABLE users ALTER phone SET NOT NULL":                            "23502; 23502",
		"ALTER TABLE users ALTER code TYPE uuid USING code::uuid":               "",
	} {
		report := compareMigration(t, owner, Application{Workload: workload}, usersSQL, sql).Statements
		if got := formatAll(report.Failing, func(s LiveStatement) string { return s.Error.Code }); got != want || report.Checked != 4 {
			t.Errorf("%s: got %q after checking %d, want %q after checking all", sql, got, report.Checked, want)
		}
	}
}

func TestUncheckedStatementsCountOnlyIfTheyMayUseChangedTable(t *testing.T) {
	statements := []RecordedStatement{
		{Text: `SELECT odd FROM "Users"`, Usage: Usage{Calls: 2}},
		{Text: "SELECT odd FROM users_log", Usage: Usage{Calls: 2}},
	}
	unchecked := []outcome{{}, {wasTried: true, err: &ServerError{Code: "42803"}}}
	for _, tt := range []struct {
		workload Workload
		changed  []string
		want     int
	}{
		{Workload{Total: 2}, []string{"Users"}, 1},
		{Workload{Total: 2}, []string{"users_log", "Users"}, 2},
		{Workload{Total: 2}, []string{"orders"}, 0},
		{Workload{Total: 5, HiddenCount: 4}, []string{"orders"}, 7},
		{Workload{Total: 5, HiddenCount: 4}, nil, 0},
	} {
		tt.workload.Statements = statements
		got := compareStatements(tt.workload, unchecked, unchecked, tt.changed)
		if got.Skipped != tt.want || (tt.workload.HiddenCount == 0 && len(got.KnownSkipped) != tt.want) {
			t.Errorf("%+v: got %+v", tt, got)
		}
	}
}

func TestStatementThatWasSentOnceIsTriedButNotCountedAsUnchecked(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := startServer(t)
	admin := clustertest.Connect(t, url)
	owner := connectAs(t, url, "app")
	web := connectAs(t, url, "web")
	execSQL(t, admin, "CREATE EXTENSION pg_stat_statements")

	const withoutPlan = "SELECT date_trunc('day', at) FROM users GROUP BY date_trunc('day', at)"
	tooLong := "SELECT id /*" + strings.Repeat(" ", maxStatementLength) + "*/ FROM users"
	for name, tt := range map[string]struct {
		sql                      string
		senders                  []*pgx.Conn
		wantSkipped, wantFailing int
	}{
		"without a plan, once":      {withoutPlan, []*pgx.Conn{web}, 0, 0},
		"without a plan, twice":     {withoutPlan, []*pgx.Conn{web, web}, 1, 0},
		"once by each of two roles": {withoutPlan, []*pgx.Conn{web, owner}, 2, 0},
		"too long, once":            {tooLong, []*pgx.Conn{web}, 0, 0},
		"too long, twice":           {tooLong, []*pgx.Conn{web, web}, 1, 0},
		"failing, once":             {"SELECT phone FROM users", []*pgx.Conn{web}, 0, 1},
	} {
		for _, preferredNames := range [][]string{nil, {"users"}} {
			execSQL(t, owner, "DROP OWNED BY app CASCADE; "+usersSQL)
			execSQL(t, admin, "SELECT pg_stat_statements_reset()")
			for _, sender := range tt.senders {
				execSQL(t, sender, tt.sql)
			}

			workload := ReadWorkload(t.Context(), admin, toolhistory.GolangMigrateHistory, preferredNames...)
			application := Application{Workload: workload}
			got := compareMigration(t, owner, application, usersSQL, "ALTER TABLE users DROP phone").Statements
			if got.Total == 0 || got.Skipped != tt.wantSkipped || len(got.Failing) != tt.wantFailing {
				t.Errorf("%s, preferring %q: of %d statements, %d are unchecked and %d fail, want %d and %d",
					name, preferredNames, got.Total, got.Skipped, len(got.Failing), tt.wantSkipped, tt.wantFailing)
			}
		}
	}
}

func TestRecordedTextIsNeverExecuted(t *testing.T) {
	t.Parallel()
	url := startServer(t)
	workload := Workload{Total: 3, Statements: []RecordedStatement{
		{Role: "app", Text: "SELECT nextval('counter')"},
		{Role: "app", Text: "SELECT 1; COMMIT; SELECT nextval('counter')"},
		{Role: "gone", Text: "SELECT 1"},
	}}

	report := compareMigration(t, connectAs(t, url, "app"), Application{Workload: workload}, "CREATE SEQUENCE counter", "SELECT 1")
	if wasCalled := clustertest.QueryText(t, url, "SELECT is_called::text FROM counter"); wasCalled != "false" || report.Statements.Checked != 1 {
		t.Errorf("got %+v and is_called = %s, want one checked statement and false", report.Statements, wasCalled)
	}
}

// PostgreSQL then runs the prepared statement, to confirm the expected result.
func TestNewLengthOfResultColumnRetypesStatement(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := startServer(t)
	owner, session := connectAs(t, url, "app"), connectAs(t, url, "app")

	const schemaSQL = "CREATE TABLE items (name varchar(20), price numeric(6, 2), at timestamp(3), code varchar(5));"
	const query = "SELECT name, price, at FROM items WHERE code = $1"
	workload := Workload{Total: 1, Statements: []RecordedStatement{{Role: "app", Text: query}}}

	for change, want := range map[string]bool{
		"name TYPE varchar(40)":    true,
		"name TYPE varchar":        true,
		"price TYPE numeric(9, 2)": true,
		"at TYPE timestamp(6)":     true,
		"name TYPE varchar(20)":    false,
		"code TYPE varchar(9)":     false,
	} {
		migration := "ALTER TABLE items ALTER " + change
		report := compareMigration(t, owner, Application{Workload: workload}, schemaSQL, migration).Statements
		if got := len(report.Retyped) == 1; got != want {
			t.Errorf("%s: retyped = %v, want %v", change, got, want)
		}

		execSQL(t, session, "DEALLOCATE ALL; DROP TABLE items;"+schemaSQL+"PREPARE q AS "+query+";"+migration)
		if err := session.PgConn().Exec(t.Context(), "EXECUTE q ('a')").Close(); (err != nil) != want {
			t.Errorf("%s: PostgreSQL's error is %v, which contradicts the test", change, err)
		}
	}
}

func TestRareStatementsOnTableOfNamedIndexArePreferred(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	conn := clustertest.Connect(t, startServer(t))
	execSQL(t, conn, `
		CREATE EXTENSION pg_stat_statements;
		CREATE SCHEMA billing;
		CREATE TABLE parcels (code int);
		CREATE INDEX by_code ON parcels (code);
		CREATE TABLE billing."Invoice" (number int);
		CREATE INDEX "ByNumber" ON billing."Invoice" (number);
		CREATE TABLE events (day int) PARTITION BY LIST (day);
		CREATE TABLE mondays PARTITION OF events FOR VALUES IN (1);
		CREATE INDEX by_day ON mondays (day);
		CREATE TABLE busy (a int, b int)`)

	var frequent strings.Builder
	for i := range maxStatements {
		columns := strings.Repeat("a, ", i/30) + strings.Repeat("b, ", i%30)
		frequent.WriteString("SELECT " + columns + "b FROM busy;")
	}
	execSQL(t, conn, strings.Repeat(frequent.String(), 2))

	for _, tt := range []struct{ name, statement string }{
		{"by_code", "SELECT code FROM parcels"},
		{"ByNumber", `SELECT number FROM billing."Invoice"`},
		{"by_day", "SELECT day FROM events"},
		{"parcels", "DELETE FROM parcels"},
	} {
		execSQL(t, conn, tt.statement)
		isListedFor := func(names ...string) bool {
			listed := ReadWorkload(t.Context(), conn, toolhistory.GolangMigrateHistory, names...).Statements
			return slices.ContainsFunc(listed, func(s RecordedStatement) bool { return s.Text == tt.statement })
		}

		if isListedFor("unknown") || !isListedFor("unknown", tt.name) {
			t.Errorf("%+v: want the statement to be listed only for that name", tt)
		}
	}
}

func TestStatementWithoutPlanIsCountedIfItsTableLosesIndex(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	owner := connectAs(t, startServer(t), "app")

	const (
		schemaSQL = `
			CREATE TABLE visits (at timestamp);
			CREATE INDEX by_time ON visits (at);
			CREATE TABLE others (id int);
			CREATE INDEX by_id ON others (id)`
		withoutPlan = "SELECT date_trunc($1, at) FROM visits WHERE at > $2 GROUP BY date_trunc($3, at)"
	)
	for migration, want := range map[string]int{
		"DROP INDEX by_time":                   1,
		"DROP INDEX by_id":                     0,
		"ALTER INDEX by_time RENAME TO recent": 0,
	} {
		report := compareMigration(t, owner, newRepeatingApplication(migration, withoutPlan), schemaSQL, migration)
		if got := report.Statements.Skipped; got != want {
			t.Errorf("%s: %d statements count as not checked, want %d", migration, got, want)
		}
	}
}
