package apply

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// Rails, Ecto and dbmate have a table with the same name as golang-migrate's.
func TestReadHistoryRefusesSameNamedTableOfAnotherTool(t *testing.T) {
	t.Parallel()
	for _, columns := range []string{"version varchar PRIMARY KEY", "version bigint, inserted_at timestamp"} {
		url := clustertest.NewDatabase(t)
		clustertest.Exec(t, url, "CREATE TABLE schema_migrations ("+columns+")")
		_, err := openConn(t, url, planner.GolangMigrate, 0).ReadHistory(t.Context())
		if err == nil || !strings.Contains(err.Error(), "does not belong to golang-migrate") || errors.Is(err, ops.ErrUnavailable) {
			t.Errorf("%s: got %v, want an error that the table belongs to another tool", columns, err)
		}
	}
}

// Files as people and their editors write them. dbbot runs what a server can run, and refuses everything else before
// anything runs.
func TestMigrationsWithUnusualEncodingOrSyntaxRunOrAreRefusedCleanly(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	wide := []byte("\xff\xfe")
	for _, u := range utf16.Encode([]rune("CREATE TABLE a ();")) {
		wide = append(wide, byte(u), byte(u>>8))
	}
	for name, test := range map[string]struct{ sql, wantText, check string }{
		"lines end as on Windows": {"-- why\r\nCREATE TABLE a (\r\n  b text DEFAULT 'x\r\ny'\r\n);\r\nINSERT INTO a VALUES (DEFAULT);\r\n", "", "(SELECT b = E'x\\r\\ny' FROM a)"},
		"and fail":                {"CREATE TABLE a ();\r\n\r\n-- next\r\nSELECT 1 / 0;\r\n", "1_a.up.sql, line 4: division by zero.", "to_regclass('a') IS NULL"},
		"empty":                   {"", "", "true"},
		"blank":                   {" \r\n-- nothing\n;;\n", "", "true"},
		"a byte order mark":       {"\ufeffCREATE TABLE a ();", "byte order mark", "to_regclass('a') IS NULL"},
		"two bytes a letter":      {string(wide), "UTF-16", "to_regclass('a') IS NULL"},
		"another alphabet":        {"CREATE TABLE a (); -- f\xfcr", "not UTF-8", "to_regclass('a') IS NULL"},
		"a byte 0":                {"CREATE TABLE a ();\x00", "zero byte", "to_regclass('a') IS NULL"},
		"bodies in dollars":       {"CREATE FUNCTION one() RETURNS int LANGUAGE plpgsql AS $body$ BEGIN PERFORM ';'; RETURN 1; END; $body$;\nDO $$ BEGIN CREATE TABLE a (); END $$;", "", "one() = 1 AND to_regclass('a') IS NOT NULL"},
		"bodies of SQL":           {"CREATE FUNCTION one() RETURNS int LANGUAGE sql BEGIN ATOMIC SELECT 7; SELECT CASE WHEN true THEN 1 END; END;\nCREATE TABLE a ();", "", "one() = 1 AND to_regclass('a') IS NOT NULL"},
		"rows for psql":           {"CREATE TABLE a (b int);\nCOPY a FROM stdin;\n1\n2\n\\.\n", "Line 2 copies rows from stdin", "to_regclass('a') IS NULL"},
		"words for psql":          {"CREATE TABLE a ();\n\\set x 1\n", `Line 2 is a psql command (\set)`, "to_regclass('a') IS NULL"},
		"a newer syntax":          {"CREATE TABLE a (b int);\nALTER TABLE a ADD c int GENERATED ALWAYS AS (b) NONSENSE;", "1_a.up.sql, line 2: syntax error", "to_regclass('a') IS NULL"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			url, f := clustertest.NewDatabase(t), writeFolder(t, planner.GolangMigrate, fileContents{"1_a.up.sql": test.sql})
			_, err := runMigrations(t, url, 1, f, planAllUp)
			if (err == nil) != (test.wantText == "") || err != nil && !strings.Contains(err.Error(), test.wantText) {
				t.Errorf("got %v, want %q", err, test.wantText)
			}
			if got := clustertest.QueryText(t, url, "SELECT ("+test.check+")::text"); got != "true" {
				t.Errorf("%s = %s, want true", test.check, got)
			}
			if got, want := readVersionOrNone(t, url), map[bool]string{true: "1", false: "none"}[test.wantText == ""]; got != want {
				t.Errorf("history = %s, want %v", got, want)
			}
		})
	}
}

// buildLargeInserts returns SQL of at least the given number of bytes: many small statements and a very long one.
func buildLargeInserts(bytes int) string {
	var b strings.Builder
	b.WriteString("CREATE TABLE IF NOT EXISTS filled (n int, text text);\n")
	for n := 0; b.Len() < 256<<10; n++ {
		fmt.Fprintf(&b, "INSERT INTO filled VALUES (%d, 'a row with some text; and a semicolon');\n", n)
	}
	b.WriteString("INSERT INTO filled VALUES (0, 'first')")
	for n := 0; b.Len() < bytes; n++ {
		fmt.Fprintf(&b, ",\n(%d, 'another row of one statement, password ''swordfish''')", n)
	}
	return b.String()
}

// Files with megabytes of rows work. If the last of many statements fails, the error has its line and a readable part
// of its text, and nothing remains.
func TestLargeMigrationRunsAndItsFailureShowsShortRedactedStatement(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	size := 1 << 20
	if clustertest.WantsAllTests() {
		size = 20 << 20
	}
	url := clustertest.NewDatabase(t)
	f := writeFolder(t, planner.GolangMigrate, fileContents{"1_a.up.sql": buildLargeInserts(size) + ";", "2_b.up.sql": buildLargeInserts(1<<19) + ",\n(1 / 0, 'swordfish');\n"})
	report, err := runMigrations(t, url, 1, f, planAllUp)
	if err == nil || len(report.FinishedSteps) != 1 || report.Failure == nil || !report.Failure.NothingRemains || report.Failure.Line < 3_000 || !strings.Contains(err.Error(), "division by zero") {
		t.Fatalf("got %v, want a division by zero late in the second file that leaves nothing", err)
	}
	if text := report.Failure.Text; len(text) > 20_000 || strings.Contains(text, "swordfish") {
		t.Errorf("got %d bytes of the statement: %.200s, want at most 20,000 without the secret", len(text), text)
	}
	if rows := clustertest.QueryText(t, url, fmt.Sprintf("SELECT (count(*) > %d)::text FROM filled", size/70)); rows != "true" {
		t.Errorf("got too few rows, want more than %d", size/70)
	}
}

// One database may be configured under two names, with two addresses. A migration under one name excludes those under
// the other.
func TestTwoAliasesOfOneDatabaseShareMigrationLock(t *testing.T) {
	t.Parallel()
	url, f := clustertest.NewDatabase(t), writeFolder(t, planner.GolangMigrate, threeMigrations)
	c := openConn(t, url, f.Tool, 9)
	other, err := Open(t.Context(), Options{Alias: "the same", URL: testOptions(strings.Replace(url, "127.0.0.1", "localhost", 1), f.Tool, 0).URL, Tool: f.Tool, Request: 2, RequestedAt: time.Unix(1, 0)})
	if err != nil {
		t.Fatal(formatErrorChain(err))
	}
	t.Cleanup(other.Close)
	if c.Server() != other.Server() {
		t.Errorf("servers = %+v and %+v, want them equal", c.Server(), other.Server())
	}
	late := planSteps(t, other, f, planAllUp)
	if err := c.Lock(t.Context(), ignoreWaitReport); err != nil {
		t.Fatal(formatErrorChain(err))
	}
	other.migrationLockTimeout = 50 * time.Millisecond
	if err := other.Lock(t.Context(), ignoreWaitReport); err == nil || !strings.Contains(err.Error(), "Another migration is running in the same: session ") {
		t.Errorf("got %v, want an error about the running migration", err)
	}
	if _, err := c.Run(t.Context(), planSteps(t, c, f, planAllUp), func(string, int64, int64) {}); err != nil {
		t.Fatal(formatErrorChain(err))
	}
	c.Close()
	if err := other.Lock(t.Context(), ignoreWaitReport); err != nil {
		t.Fatal(formatErrorChain(err))
	}
	if _, err := other.Run(t.Context(), late, func(string, int64, int64) {}); err == nil || !strings.Contains(err.Error(), "has changed since this was planned") {
		t.Errorf("got %v, want an error about the outdated plan", err)
	}
}
