package lint_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/review/livefacts"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// saferSchemaSQL creates a new schema for each statement below.
const saferSchemaSQL = `
CREATE DOMAIN positive AS int CHECK (VALUE > 0);
CREATE TABLE customers (id bigint PRIMARY KEY);
CREATE TABLE big (id bigint PRIMARY KEY, code varchar(20), total int, price numeric(10,2) CONSTRAINT paid CHECK (price > 0), at timestamp, customer bigint);
CREATE INDEX big_total ON big (total); CREATE INDEX big_code ON big (code); CREATE INDEX big_lower ON big (lower(code));
CREATE TABLE nokey (id bigint, note text); CREATE TABLE counted (id serial);
CREATE TABLE events (id bigint NOT NULL, day date NOT NULL, kind text, customer bigint) PARTITION BY RANGE (day);
CREATE TABLE events_1 PARTITION OF events FOR VALUES FROM ('2025-01-01') TO ('2026-01-01');
CREATE TABLE events_2 PARTITION OF events FOR VALUES FROM ('2026-01-01') TO ('2027-01-01') PARTITION BY RANGE (day);
CREATE TABLE events_2a PARTITION OF events_2 FOR VALUES FROM ('2026-01-01') TO ('2026-07-01');
CREATE INDEX events_kind ON events (kind);
CREATE TABLE loose (id bigint NOT NULL, day date NOT NULL, kind text, customer bigint);
CREATE TABLE areas (id bigint, area text, n int) PARTITION BY LIST (area);
CREATE TABLE areas_north PARTITION OF areas FOR VALUES IN ('north'); CREATE TABLE areas_rest PARTITION OF areas DEFAULT;
CREATE TABLE areas_loose (id bigint, area text, n int);
CREATE MATERIALIZED VIEW totals AS SELECT id, total FROM big; CREATE UNIQUE INDEX totals_id ON totals (id);
CREATE VIEW seen AS SELECT id, kind FROM events;
INSERT INTO customers VALUES (1); INSERT INTO big VALUES (1, 'a', 1, 1, now(), 1); INSERT INTO nokey VALUES (1, 'a');
INSERT INTO events VALUES (1, '2025-05-05', 'a', 1), (2, '2026-05-05', 'a', 1); INSERT INTO loose VALUES (1, '2027-05-05', 'a', 1);
INSERT INTO areas VALUES (1, 'north', 1), (2, 'west', 2); INSERT INTO areas_loose VALUES (1, 'south', 1); REFRESH MATERIALIZED VIEW totals`

// statementsWithSaferSQL are the statements for which the rules have advice.
var statementsWithSaferSQL = []string{
	"CREATE INDEX i ON big (total, code DESC)", "CREATE UNIQUE INDEX ON big (id, total) INCLUDE (at) WHERE total > 0", "CREATE INDEX ON events (customer)",
	"CREATE INDEX by_kind ON events (lower(kind))", "CREATE INDEX IF NOT EXISTS i ON areas (n)", "CREATE INDEX CONCURRENTLY IF NOT EXISTS i ON big (at)",
	"DROP INDEX big_total", "DROP INDEX events_kind", "REINDEX TABLE big", "REINDEX INDEX big_total", "REINDEX TABLE events",
	"ALTER TABLE big ADD UNIQUE (code)", "ALTER TABLE big ADD CONSTRAINT k UNIQUE (code) INCLUDE (total) DEFERRABLE INITIALLY DEFERRED", "ALTER TABLE nokey ADD PRIMARY KEY (id)",
	"ALTER TABLE events ADD UNIQUE (id, day)", "ALTER TABLE events ADD PRIMARY KEY (id, day)", "ALTER TABLE big ADD CHECK (total >= 0 AND price > 0)",
	"ALTER TABLE events ADD CONSTRAINT c CHECK (id > 0)", "ALTER TABLE big ADD FOREIGN KEY (customer) REFERENCES customers",
	"ALTER TABLE big ADD CONSTRAINT f FOREIGN KEY (customer) REFERENCES customers (id) ON DELETE CASCADE DEFERRABLE", "ALTER TABLE events ADD FOREIGN KEY (customer) REFERENCES customers",
	"ALTER TABLE big ALTER total SET NOT NULL", "ALTER TABLE events ALTER kind SET NOT NULL", "ALTER TABLE events_1 ALTER kind SET NOT NULL",
	"ALTER TABLE big ADD COLUMN x int NOT NULL", "ALTER TABLE big ADD COLUMN x uuid NOT NULL DEFAULT gen_random_uuid()", "ALTER TABLE big ADD COLUMN x bigserial", "ALTER TABLE big ADD COLUMN x serial UNIQUE",
	"ALTER TABLE big ADD COLUMN x bigint GENERATED ALWAYS AS IDENTITY", "ALTER TABLE big ADD COLUMN x int GENERATED ALWAYS AS (total * 2) STORED", "ALTER TABLE big ADD COLUMN x text NOT NULL UNIQUE",
	"ALTER TABLE big ADD COLUMN IF NOT EXISTS x int DEFAULT 1 CHECK (x > 0)", "ALTER TABLE big ADD COLUMN x positive", "ALTER TABLE big ADD COLUMN x positive NOT NULL DEFAULT 1",
	"ALTER TABLE big ADD COLUMN x bigint UNIQUE REFERENCES customers", "ALTER TABLE events ADD COLUMN x uuid DEFAULT gen_random_uuid()", "ALTER TABLE events ADD COLUMN x int CHECK (x > 0)",
	"ALTER TABLE big ADD COLUMN a bigserial, ADD COLUMN b text UNIQUE, ADD CHECK (total > 0)",
	"ALTER TABLE big ALTER total TYPE bigint", "ALTER TABLE big ALTER price TYPE numeric(12,2)", "ALTER TABLE big ALTER code TYPE varchar(30)", "ALTER TABLE big ALTER at TYPE timestamptz",
	"ALTER TABLE events DETACH PARTITION events_1", "ALTER TABLE areas DETACH PARTITION areas_north", "CREATE TABLE events_3 PARTITION OF events FOR VALUES FROM ('2028-01-01') TO ('2029-01-01')",
	"CREATE TABLE areas_2 PARTITION OF areas FOR VALUES IN ('east')", "ALTER TABLE events ATTACH PARTITION loose FOR VALUES FROM ('2027-01-01') TO ('2028-01-01')",
	"ALTER TABLE areas ATTACH PARTITION areas_loose FOR VALUES IN ('south')", "REFRESH MATERIALIZED VIEW totals", "VACUUM FULL big",
	"CREATE OR REPLACE VIEW seen AS SELECT kind FROM events",
	"ALTER TABLE big DROP CONSTRAINT big_pkey, ADD CONSTRAINT big_pkey PRIMARY KEY (id, total)", "ALTER TABLE big DROP CONSTRAINT big_pkey, ADD PRIMARY KEY (total), ADD COLUMN x int, ALTER at TYPE text",
	"ALTER TABLE big DROP COLUMN code, ADD COLUMN code uuid NOT NULL DEFAULT gen_random_uuid()", "ALTER TABLE big ALTER price DROP DEFAULT, ALTER price TYPE numeric(12,3)",
	"ALTER TABLE counted ALTER id TYPE bigint", "ALTER TABLE counted ALTER id TYPE bigserial",
	"ALTER DOMAIN positive ADD CHECK (VALUE < 100)", "ALTER DOMAIN positive ADD CONSTRAINT low CHECK (VALUE < 100)",
}

// TestSaferSQLSuggestedByLintRunsOnServer runs every line of SaferSQL, one after the other, without the original statement.
func TestSaferSQLSuggestedByLintRunsOnServer(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for some := range slices.Chunk(statementsWithSaferSQL, 14) {
		t.Run(some[0], func(t *testing.T) {
			t.Parallel()
			assertSaferSQLRuns(t, some)
		})
	}
}

func assertSaferSQLRuns(t *testing.T, statements []string) {
	t.Helper()
	url := clustertest.NewDatabase(t)
	conn := clustertest.Connect(t, url)
	exec := func(sql string) error {
		_, err := conn.Exec(t.Context(), sql, pgx.QueryExecModeSimpleProtocol)
		return err
	}
	for i := range statements {
		if err := exec(fmt.Sprintf("CREATE SCHEMA w%d; SET search_path = w%[1]d; %s", i, saferSchemaSQL)); err != nil {
			t.Fatal(err)
		}
	}
	if err := exec("RESET search_path"); err != nil {
		t.Fatal(err)
	}
	c, err := apply.Open(t.Context(), apply.Options{Alias: "orders", URL: ops.Secret(url), Tool: planner.GolangMigrate})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	facts, err := livefacts.NewReader(c).ReadFacts(t.Context(), nil)
	if err != nil {
		t.Fatal(err, errors.Unwrap(err))
	}
	ran := 0
	for i, sql := range statements {
		file := &planner.File{SQL: fmt.Appendf(nil, "SET search_path = w%d; %s", i, sql)}
		step := lint.ParsedStep{Step: planner.Step{Migration: planner.Migration{Up: file}}, Script: script.Parse(file.SQL)}
		for _, f := range lint.Check([]lint.ParsedStep{step}, facts) {
			safe := script.Parse([]byte(f.SaferSQL))
			if safe.ParseError+safe.RefusalReason != "" || strings.Contains(f.SaferSQL, "…") {
				t.Errorf("%s: %s: got %s%s, want valid safer SQL:\n%s",
					sql, f.Rule, safe.ParseError, safe.RefusalReason, f.SaferSQL)
			}
			for _, s := range safe.Statements {
				ran++
				if err := exec(s.Text); err != nil {
					t.Errorf("%s: %s advises %s\ngot %v, want no error, in\n%s",
						sql, f.Rule, strings.TrimSpace(s.Text), err, f.SaferSQL)
				}
			}
		}
	}
	if ran < len(statements) {
		t.Errorf("got %d advised statements, want at least %d", ran, len(statements))
	}
}

// fillTablesSQL inserts a row into every table that accepts one, and grants rights on all tables to other roles.
const fillTablesSQL = `DO $$ DECLARE t record; names text; given text; BEGIN
	FOR t IN SELECT oid, oid::regclass::text AS name FROM pg_class WHERE relkind = 'r' AND relnamespace = 'public'::regnamespace ORDER BY oid LOOP
		SELECT string_agg(quote_ident(attname), ', '), string_agg(CASE
			WHEN typtype = 'e' THEN quote_literal((SELECT min(enumlabel) FROM pg_enum WHERE enumtypid = y.oid)) || '::' || y.oid::regtype
			WHEN typcategory = 'D' THEN 'now()' WHEN typcategory = 'B' THEN 'true' WHEN typname = 'uuid' THEN quote_literal(md5('1')) || '::uuid'
			WHEN typname IN ('json', 'jsonb', '_text') THEN quote_literal('{}') ELSE quote_literal('1') END, ', ')
		INTO names, given FROM pg_attribute a JOIN pg_type y ON y.oid = atttypid WHERE attrelid = t.oid AND attnum > 0 AND NOT attisdropped AND attgenerated = '' AND attidentity = '' AND NOT (atthasdef AND attname <> 'id');
		BEGIN
			EXECUTE format('INSERT INTO %s (%s) VALUES (%s)', t.name, names, given);
		EXCEPTION WHEN OTHERS THEN NULL; -- it has one already, or its checks want another
		END;
	END LOOP;
END $$; GRANT SELECT, INSERT ON ALL TABLES IN SCHEMA public TO advised_reader`

// TestSaferSQLRunsAtItsPlaceInMigrationCorpus runs each piece of advice at its place in complete histories. The tables have rows, and the role is
// no superuser.
func TestSaferSQLRunsAtItsPlaceInMigrationCorpus(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	server := clustertest.Start(t, nil)
	clustertest.Exec(t, server.URL("postgres"), "CREATE ROLE advised_reader", "CREATE ROLE advised_owner LOGIN PASSWORD 'swordfish'")
	for tool, dir := range map[planner.Tool]string{planner.GolangMigrate: "testdata/corpus/golang", planner.Prisma: "testdata/corpus/prisma"} {
		set, err := planner.Folder{Tool: tool, Dir: dir}.Load()
		if err != nil {
			t.Fatal(err)
		}
		database := filepath.Base(dir)
		clustertest.Exec(t, server.URL("postgres"), "CREATE DATABASE "+database)
		url := server.URL(database)
		clustertest.Exec(t, url, "ALTER SCHEMA public OWNER TO advised_owner", "DO $$ BEGIN EXECUTE format('ALTER DATABASE %I OWNER TO advised_owner', current_database()); END $$")
		url = clustertest.URLForRole(t, url, "advised_owner", "swordfish")
		conn := clustertest.Connect(t, url)
		exec := func(sql string) error {
			_, err := conn.Exec(t.Context(), sql, pgx.QueryExecModeSimpleProtocol)
			return err
		}
		if err := exec("SET application_name = 'dbbot'"); err != nil { // else each question watches for a second what others do
			t.Fatal(err)
		}
		c, err := apply.Open(t.Context(), apply.Options{Alias: "orders", URL: ops.Secret(url), Tool: tool})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		taken := 0
		for _, m := range set.Migrations {
			facts, err := livefacts.NewReader(c).ReadFacts(t.Context(), nil)
			if err != nil {
				t.Fatal(err)
			}
			step := lint.ParsedStep{Step: planner.Step{Migration: m}, Script: script.Parse(m.Up.SQL)}
			advised := findingsByAdvicePosition(step, facts)
			run := inOpenTransaction(exec)
			if err := exec("BEGIN"); err != nil {
				t.Fatal(err)
			}
			for position := range len(step.Script.Statements) + 1 {
				for _, f := range advised[position] {
					err := exec("SAVEPOINT here")
					for _, s := range script.Parse([]byte(f.SaferSQL)).Statements {
						if err == nil {
							err = run(s)
							taken++
						}
					}
					if err != nil {
						t.Errorf("%s, line %d: %s advises %s\ngot %v, want no error",
							m.Name, f.Line, f.Rule, f.SaferSQL, err)
					}
					if err := exec("ROLLBACK TO here"); err != nil {
						t.Fatal(err)
					}
				}
				if position < len(step.Script.Statements) && run(step.Script.Statements[position]) != nil { // by the rows below
					break
				}
			}
			_ = exec("ROLLBACK") // of a connection that the next statement tests
			err = exec(string(m.Up.SQL))
			if failed, ok := errors.AsType[*pgconn.PgError](err); ok && pgerrcode.IsIntegrityConstraintViolation(failed.Code) { // by the rows below
				err = errors.Join(exec("ROLLBACK; TRUNCATE "+pgx.Identifier{failed.TableName}.Sanitize()+" CASCADE"), exec(string(m.Up.SQL)))
			}
			if err != nil {
				t.Fatalf("%s: %v", m.Name, err)
			}
			if err := exec(fillTablesSQL); err != nil {
				t.Fatal(err)
			}
		}
		t.Logf("%s: %d statements", tool, taken)
	}
}

// findingsByAdvicePosition groups findings by the number of statements that run before their safer SQL.
func findingsByAdvicePosition(step lint.ParsedStep, facts schema.Facts) map[int][]lint.Finding {
	advised := map[int][]lint.Finding{}
	for _, f := range lint.Check([]lint.ParsedStep{step}, facts) {
		position := f.Statement
		if f.Rule == "grants-missing" { // which follows what it is about
			position++
		}
		advised[position] = append(advised[position], f)
	}
	return advised
}

// inOpenTransaction returns a function that runs a statement without ending the open transaction.
func inOpenTransaction(exec func(sql string) error) func(script.Statement) error {
	return func(s script.Statement) error {
		if s.Node.GetTransactionStmt() != nil {
			return nil
		}
		return exec(strings.Replace(s.Text, " CONCURRENTLY", "", 1))
	}
}
