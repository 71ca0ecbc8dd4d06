package query

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestWrongNameGetsStatementWithRightOne(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	s := newShop(t, `CREATE TABLE "OrderItem" (id int, "unitPrice" int)`, `INSERT INTO "OrderItem" VALUES (1, 5)`,
		`CREATE SCHEMA billing`, `CREATE TABLE billing.invoices (id int)`, `CREATE TABLE "Order" (id int)`)
	for sql, want := range map[string]string{
		`SELECT unitPrice FROM OrderItem WHERE OrderItem.id = 1`: "5",
		`SELECT i.unit_price FROM public.order_items i`:          "5",
		`SELECT tokensUsed FROM "User" ORDER BY id`:              "5;0",
		`SELECT count(*) FROM invoices`:                          "0",
		`SELECT User.name FROM User WHERE id = 1`:                "Ana",
		`SELECT count(*) FROM Order o ORDER BY 1`:                "0",
	} {
		_, err := s.run(t, sql)
		correction, isCorrected := errors.AsType[*Correction](err)
		if !isCorrected || !errors.Is(err, ErrStatement) {
			t.Errorf("%s: got %v, want a correction", sql, err)
		} else if got := s.ask(t, correction.SQL); got != want {
			t.Errorf("%s: %s gives %s, want %s", sql, correction.SQL, got, want)
		}
	}

	_, err := s.run(t, `SELECT nickname FROM "User"`)
	if got, want := ops.ErrorMessageWithHint(err, ""), `The columns of User are id, name, "tokensUsed".`; !strings.HasSuffix(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}
	s.expectAnswers(t, map[string]string{`SELECT count(*) FROM orders WHERE status IS DISTINCT FROM user`: "3"})
}

func TestOnlyFunctionsThatStatementCanMeanAreJudged(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const locks = `RETURNS text LANGUAGE sql AS 'SELECT pg_advisory_lock(1)::text'`
	s := newShop(t, `CREATE EXTENSION citext`, `CREATE EXTENSION pgcrypto`, `CREATE SCHEMA other`, `GRANT USAGE ON SCHEMA other TO PUBLIC`,
		`CREATE FUNCTION other.lower(int) `+locks, `CREATE FUNCTION upper(text, int) `+locks, `CREATE FUNCTION status(int) `+locks,
		`CREATE FUNCTION initcap(int, int = 1) `+locks, `CREATE FUNCTION md5(value text) `+locks,
		`CREATE FUNCTION reverse(VARIADIC int[]) `+locks, `CREATE FUNCTION round(float8, int) `+locks, `CREATE FUNCTION add(text, int) `+locks,
		`CREATE OPERATOR + (LEFTARG = text, RIGHTARG = int, FUNCTION = add)`)

	wantBySQL := map[string]string{
		`SELECT split_part('a@b', '@', 2), replace('a'::citext, 'A', 'c'), length(gen_random_uuid()::text)`: "b,c,36",
		`SELECT lower('A'), upper('a'), length(md5('a')), o.status FROM orders o WHERE id = 1`:              "a,A,32,paid",
		`SELECT round(1.25, 1), reverse('ab'), initcap('ab'), 1 + 1`:                                        "1.3,ba,Ab,2",
		`SELECT 'a'::text + 1`:     "A query cannot use the operator +…",
		`SELECT round(nothing, 1)`: `PostgreSQL says: column "nothing" does not exist…`,
	}
	for _, call := range []string{
		"other.lower(1)", "upper('a', 1)", "initcap(1)", "md5(value => 'a')", "public.md5('a')", "reverse(1, 2, 3)", "(1).status",
		"n.status FROM generate_series(1, 1) n", "gen_salt('bf')", "round(1.25::float8, 1)",
	} {
		wantBySQL["SELECT "+call] = "A query cannot call …"
	}
	s.expectAnswers(t, wantBySQL)
}

func TestColumnsComputedFromHiddenOnesAreHiddenAndNamesCanBeShown(t *testing.T) {
	t.Parallel()
	s := newShop(t, `ALTER TABLE "User" ADD domain text GENERATED ALWAYS AS (split_part(email, '@', 2)) STORED, ADD words tsvector,
		ADD loud text GENERATED ALWAYS AS (upper(name)) STORED, ADD path_tokens text`)
	shown := s.withSettings(func(d *Database) {
		d.Show = []Pattern{{"*", "*", "path_tokens"}, {"*", "*", "email"}, {"*", "*", "domain"}}
	})

	for shop, want := range map[*shop][]string{
		s:     {"email", "passwordHash", "domain", "words", "path_tokens"},
		shown: {"email", "passwordHash", "domain", "words"},
	} {
		result, err := shop.run(t, `SELECT * FROM "User"`)
		if err != nil || !slices.Equal(result.Tables[0].HiddenColumns(), want) {
			t.Errorf("got the tables %+v, %v; want the hidden columns %q", result.Tables, err, want)
		}
	}
	s.expectAnswers(t, map[string]string{`SELECT domain FROM "User"`: "The column User.domain is hidden."})
}

func TestGroupByPrimaryKeyWorksWithHiddenColumns(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const join = ` FROM "User" u JOIN orders o ON o.user_id = u.id WHERE u.id = 1 GROUP BY u.id`
	wantBySQL := map[string]string{
		`SELECT u.*, count(*)` + join:                                                    "1,Ana,5,2",
		`SELECT * FROM (SELECT u.name, count(*)` + join + `) counted`:                    "Ana,2",
		`SELECT * FROM "User" WHERE id = 1 GROUP BY id`:                                  "1,Ana,5",
		`SELECT * FROM "User" u JOIN orders o ON o.user_id = u.id WHERE o.id = 1`:        "1,Ana,5,1,1,paid",
		`SELECT j.* FROM ("User" JOIN orders USING (id)) j WHERE id = 1`:                 "1,Ana,5,1,paid",
		`SELECT x.* FROM "User" u, LATERAL (SELECT u.*) x WHERE u.id = 1`:                "1,Ana,5",
		`SELECT * FROM "User" WHERE id = 1 UNION ALL SELECT * FROM "User" WHERE id = 99`: "1,Ana,5",
	}

	s := newShop(t)
	s.expectAnswers(t, wantBySQL)
	s.withSettings(func(d *Database) { d.URL = ops.Secret(s.adminURL) }).expectAnswers(t, wantBySQL)
}

func TestQueryReadsCopyWithSameHiddenColumns(t *testing.T) {
	t.Parallel()
	s, copyURL := newShop(t), clustertest.NewDatabase(t)
	clustertest.Exec(t, copyURL, shopSchema[0], `INSERT INTO "User" VALUES (9, 'Old', 'old@example.com', 'hash', 1)`,
		`GRANT SELECT ON "User" TO `+s.reader)

	statement, _ := Parse(`SELECT * FROM "User"`)
	result, err := s.Run(t.Context(), "shop", statement.OnCopy(Copy{Name: clustertest.QueryText(t, copyURL, "SELECT current_database()")}))
	if err != nil || len(result.Columns) != 3 || *result.Rows[0][1] != "Old" {
		t.Errorf("got %+v, %v; want the three visible columns of the copy's row", result, err)
	}
}
