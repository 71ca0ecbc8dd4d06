package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
)

const replayedSchema = `CREATE TYPE state AS ENUM ('new');
	CREATE TABLE users (id bigint PRIMARY KEY, email varchar(50));
	CREATE TABLE orders (id bigint PRIMARY KEY, user_id bigint REFERENCES users, state state, total int);
	CREATE VIEW totals AS SELECT total FROM orders;
	CREATE ROLE reports;
	ALTER VIEW totals OWNER TO reports;`

// expectLintOutput lints a branch. A part that begins with an exclamation mark must be missing.
func expectLintOutput(t *testing.T, dir string, args []string, wantCode int, parts ...string) {
	t.Helper()
	code, out, errs := programtest.Run(t, nil, append([]string{"lint", dir}, args...)...)
	if code != wantCode {
		t.Errorf("exit %d, want %d:\n%s%s", code, wantCode, out, errs)
	}
	for _, part := range parts {
		if text, isUnwanted := strings.CutPrefix(part, "!"); strings.Contains(out, text) == isUnwanted {
			t.Errorf("want %q, got:\n%s%s", part, out, errs)
		}
	}
}

func TestLintReportsEachFileThatPostgreSQLRefuses(t *testing.T) {
	t.Parallel()
	const severe = ":1 severe (does-not-fit)"
	const warning = ":1 warning (does-not-fit)"
	branch := map[string]string{}
	parts := []string{"Line 1 of 30_role, CREATE ROLE, cannot run", "PostgreSQL stopped 31_rows in line 1"}
	for _, tt := range []struct{ name, sql, want string }{
		{"10_key", "CREATE TABLE notes (author text REFERENCES users)", severe},
		{"11_column", "CREATE INDEX CONCURRENTLY ON users (name)", severe},
		{"12_view", "ALTER TABLE orders ALTER total TYPE bigint", severe},
		{"13_value", "ALTER TABLE orders ALTER state SET DEFAULT 'paid'", severe},
		{"14_constraint", "ALTER TABLE users DROP CONSTRAINT users_unique", severe},
		{"15_no_key", "CREATE TABLE a (id int); CREATE TABLE b (id int REFERENCES a)", severe},
		{"20_type", "ALTER TABLE users ADD place geography", warning},
		{"21_function", "ALTER TABLE users ADD token uuid DEFAULT uuidv99()", warning},
		{"22_catalogue", "CREATE VIEW waits AS SELECT * FROM pg_stat_of_tomorrow", warning},
		{"23_follows", "ALTER TABLE notes ADD body text", warning},
		{"30_role", "CREATE ROLE analyst; GRANT SELECT ON totals TO analyst", ""},
		{"31_rows", "INSERT INTO orders VALUES (1, 1)", ""},
		{"32_allowed", "-- dbbot:allow does-not-fit made by hand\nALTER TABLE legacy ADD a int", ""},
		{"33_wider", "ALTER TABLE users ALTER email TYPE varchar(200)", ""},
	} {
		branch["db/"+tt.name+".up.sql"] = tt.sql
		if tt.want == "" {
			parts = append(parts, "!"+tt.name+".up.sql:1 warning", "!"+tt.name+".up.sql:1 severe")
		} else {
			parts = append(parts, tt.name+".up.sql"+tt.want)
		}
	}

	dir := createRepository(t, map[string]string{"db/1_shop.up.sql": replayedSchema}, branch)
	expectLintOutput(t, dir, nil, 1, append(parts, "has tried 13 migrations", "6 severe", "1 allowed by the files")...)
}

func TestLintKeepsItsFindingsIfHistoryDoesNotReplay(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	dir := createRepository(t, map[string]string{"db/1_a.up.sql": "ALTER TABLE legacy ADD a int;"},
		map[string]string{"db/2_b.up.sql": "CREATE INDEX ON legacy (b);"})

	expectLintOutput(t, dir, nil, 0, "warning (index-blocks-writes)", "!does-not-fit", "!has tried",
		"Not tried: The history does not replay. PostgreSQL stopped 1_a in line 1")
	expectLintOutput(t, dir, []string{"--all"}, 0,
		"1_a.up.sql:1 warning (does-not-fit)", "Not tried: The history does not replay beyond 1_a.")
}

// installBrokenServer makes the newest server one that fails at once.
func installBrokenServer(t *testing.T) {
	t.Helper()
	binDir := t.TempDir()
	for name, script := range map[string]string{"postgres": "echo 'postgres (PostgreSQL) 99.0'", "initdb": "exit 1"} {
		testkit.FailOnError(t, os.WriteFile(filepath.Join(binDir, name), []byte("#!/bin/sh\n"+script), 0o755))
	}
	t.Setenv("PATH", binDir+string(filepath.ListSeparator)+os.Getenv("PATH"))
}

func TestLintReplaysRolesBesideFileWithoutStatements(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	dir := createRepository(t, map[string]string{
		"supabase/migrations/1_empty.sql": "-- This is an empty migration.",
		"supabase/migrations/2_notes.sql": "CREATE TABLE notes (id int); GRANT SELECT ON notes TO reports;",
	}, map[string]string{"supabase/migrations/3_index.sql": "CREATE INDEX ON notes (missing);"})

	expectLintOutput(t, dir, nil, 1, "3_index.sql:1 severe (does-not-fit)", "!Not tried")
}

func TestLintKeepsItsFindingsIfNoServerStarts(t *testing.T) {
	dir := createRepository(t, map[string]string{"db/1_a.up.sql": "CREATE TABLE a (a int);"},
		map[string]string{"db/2_b.up.sql": "CREATE INDEX ON a (b);"})
	installBrokenServer(t)

	expectLintOutput(t, dir, nil, 0, "warning (index-blocks-writes)", "!does-not-fit",
		"Not tried: A temporary PostgreSQL did not start")
}

func TestLintReplaysHistoryOfSupabase(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	dir := createRepository(t, map[string]string{
		"supabase/migrations/1_notes.sql": `
		CREATE EXTENSION IF NOT EXISTS pg_graphql WITH SCHEMA graphql;
		CREATE EXTENSION IF NOT EXISTS pg_net WITH SCHEMA extensions;
		CREATE EXTENSION IF NOT EXISTS moddatetime WITH SCHEMA extensions;
		CREATE TABLE notes (id uuid DEFAULT uuid_generate_v4(), author uuid REFERENCES auth.users, at timestamptz);
		CREATE TRIGGER touch BEFORE UPDATE ON notes FOR EACH ROW EXECUTE FUNCTION moddatetime(at);
		ALTER PUBLICATION supabase_realtime ADD TABLE notes;
		INSERT INTO storage.buckets (id, name, public) VALUES ('notes', 'notes', false);`,
	}, map[string]string{
		"supabase/migrations/2_policy.sql": "CREATE POLICY own ON notes TO authenticated USING (owner = auth.uid());",
		"supabase/migrations/3_users.sql":  "CREATE INDEX ON auth.users (reauthentication_sent_at);",
	})

	expectLintOutput(t, dir, nil, 1, "2_policy.sql:1 severe (does-not-fit)", "3_users.sql:1 warning (does-not-fit)")
}

func TestLintRunsFilesWithGuardsAndLimitsOfRehearsal(t *testing.T) {
	testkit.SkipUnlessLinux(t, "only Linux limits the memory of a session")
	testkit.SkipIfShort(t)
	t.Parallel()
	target := filepath.Join(t.TempDir(), "copied")
	dir := createRepository(t, map[string]string{"db/1_a.up.sql": "COPY (SELECT 1) TO '" + target + "';"},
		map[string]string{
			"db/2_b.up.sql": "COPY (SELECT 1) TO '" + target + "';",
			"db/3_c.up.sql": "SELECT rolname FROM pg_authid;",
			"db/4_d.up.sql": "SELECT repeat('a', 900000000);",
			"db/5_e.up.sql": "SELECT 1;",
		})

	expectLintOutput(t, dir, []string{"--fail-on", "never"}, 0,
		"Line 1 of 2_b, COPY, cannot run", "permission denied for table pg_authid",
		"did not try the rest of 4_d and 1 later file")
	if _, err := os.Stat(target); !os.IsNotExist(err) {
		t.Errorf("want no file, got %v", err)
	}
}

// With -v, this logs the times that figures.md has.
func TestLintFindsRefusalAfterLongHistory(t *testing.T) {
	testkit.SkipIfShort(t)
	const fileSQL = `CREATE TABLE t%[1]d (id bigint PRIMARY KEY, parent bigint REFERENCES t1, name text);
		CREATE INDEX ON t%[1]d (parent);
		ALTER TABLE t%[1]d ADD created_at timestamptz NOT NULL DEFAULT now();`

	for _, count := range []int{30, 600} {
		history := map[string]string{}
		for i := 1; i <= count; i++ {
			history[fmt.Sprintf("db/%d_table.up.sql", i)] = fmt.Sprintf(fileSQL, i)
		}
		sql := fmt.Sprintf("ALTER TABLE t%d ADD created_at date;", count)
		dir := createRepository(t, history, map[string]string{"db/999_new.up.sql": sql})

		startedAt := time.Now()
		expectLintOutput(t, dir, nil, 1, `column "created_at" of relation`, "already exists (42701)")
		t.Logf("%d earlier files: %.1f s", count, time.Since(startedAt).Seconds())
	}
}
