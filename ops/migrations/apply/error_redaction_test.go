package apply

import (
	"cmp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// Neither row values nor passwords appear in messages, in dbbot's record or in Prisma's logs.
func TestFailedMigrationRevealsNoRowValuesOrPasswords(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE TABLE people (id int PRIMARY KEY, name text UNIQUE, age int CHECK (age < 100))",
		"INSERT INTO people VALUES (1, 'swordfish', 7), (4711, '47114711', 8)",
		"CREATE FUNCTION shout() RETURNS void LANGUAGE plpgsql AS $$ BEGIN RAISE EXCEPTION 'it is swordfish'; END $$",
		"CREATE FUNCTION disguised() RETURNS void LANGUAGE plpgsql AS $$ BEGIN RAISE EXCEPTION USING MESSAGE = 'it is swordfish', ERRCODE = '42P01', HINT = 'swordfish'; END $$")
	for name, test := range map[string]struct{ sql, wantText string }{
		"a key":             {"INSERT INTO people SELECT 2, name FROM people WHERE id = 1", `duplicate key value violates unique constraint "people_name_key"`},
		"a check":           {"UPDATE people SET age = age + id", `violates check constraint`},
		"not null":          {"ALTER TABLE people ADD CONSTRAINT c CHECK (name <> 'swordfish')", `check constraint "c" of relation "people" is violated by some row`},
		"a cast":            {"SELECT name::int FROM people WHERE id = 1", `invalid input syntax for type integer: ***`},
		"a change of type":  {"ALTER TABLE people ALTER name TYPE date USING name::date", `invalid input syntax for type date: `},
		"a large number":    {"SELECT (name || '4711')::int FROM people WHERE id = 4711", `out of range for type integer`},
		"json":              {"SELECT name::json FROM people WHERE id = 1", `invalid input syntax for type json`},
		"raise":             {"DO $$ DECLARE n text; BEGIN SELECT name INTO n FROM people WHERE id = 1; RAISE EXCEPTION 'nobody knows %''s age', n; END $$", `nobody knows ***'s age`},
		"raise a part":      {"DO $$ BEGIN RAISE EXCEPTION 'only 50%% of %', (SELECT name FROM people WHERE id = 1); END $$", `only 50% of ***.`},
		"raise elsewhere":   {"SELECT shout()", `a function raised an error`},
		"raise in disguise": {"SELECT disguised()", `a function raised an error`},
		"a password":        {"CREATE ROLE nobody PASSWORD 'swordfish' NONSENSE", `unrecognized role option "nonsense"`},
		"a password alone":  {"ALTER ROLE nothere PASSWORD 'swordfish'", `role "nothere" does not exist`},
	} {
		t.Run(name, func(t *testing.T) {
			f := writeFolder(t, planner.GolangMigrate, fileContents{"1_a.up.sql": "SELECT 1;\n  " + test.sql + ";"})
			report, err := runMigrations(t, url, 1, f, planAllUp)
			if err == nil {
				t.Fatal("the migration succeeded, want an error")
			}
			if !strings.Contains(err.Error(), test.wantText) {
				t.Errorf("got %s, want %q", err, test.wantText)
			}
			wantText := *report.Failure
			if everything := err.Error() + wantText.Message + wantText.Hint; strings.Contains(everything, "swordfish") || strings.Contains(everything, "4711") {
				t.Errorf("got %s, want no row values", everything)
			}
			if strings.Contains(wantText.Text, "PASSWORD 'swordfish'") {
				t.Errorf("statement = %s, want no password", wantText.Text)
			}
		})
	}
}

func TestMigrationFailureIncludesServerPositionHintAndDetail(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	f := writeFolder(t, planner.GolangMigrate, fileContents{"1_a.up.sql": "CREATE TABLE orders (total int);\nCREATE VIEW sums AS SELECT total FROM orders;\n\nSELECT totl\n  FROM orders;"})
	report, err := runMigrations(t, url, 1, f, planAllUp)
	if err == nil || report.Failure.Line != 4 || report.Failure.Column != 8 || !strings.Contains(report.Failure.Hint, "orders.total") {
		t.Errorf("got %+v, %v, want line 4, column 8 and a hint about orders.total", report.Failure, err)
	}
	f = writeFolder(t, planner.GolangMigrate, fileContents{"1_a.up.sql": "CREATE TABLE orders (total int); CREATE VIEW sums AS SELECT total FROM orders; DROP TABLE orders"})
	if _, err := runMigrations(t, url, 1, f, planAllUp); err == nil || !strings.Contains(err.Error(), "view sums depends on table orders") {
		t.Errorf("got %v, want an error that names the dependent view", err)
	}
}

func TestRedactServerErrorHidesStringsButKeepsApostrophes(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"Change the ownership of the index's table, instead.":            "",
		"Use a name that doesn't conflict with the other tables' names.": "",
		`cannot drop table "Ana's orders" because others depend on it`:   "",
		`The column's type is wrong at or near "'Ana''s secret'"`:        `The column's type is wrong at or near "'***'"`,
		`syntax error at or near "E'secret'"`:                            `syntax error at or near "E'***'"`,
		`unterminated quoted string at or near "'a secret"`:              `unterminated quoted string at or near "'***'`,
	} {
		message, hint := RedactServerError(&pgconn.PgError{Code: "42601", Message: text, Hint: text}, "")
		if want = cmp.Or(want, text); message != want || hint != want {
			t.Errorf("%s: got %s, %s, want %s", text, message, hint, want)
		}
	}
}
