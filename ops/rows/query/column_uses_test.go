package query

import (
	"errors"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestLoginWithTooManyRightsCannotReachHiddenColumnUnderAnotherName(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.withSettings(func(d *Database) { d.URL = ops.Secret(s.adminURL) }).expectAnswers(t, map[string]string{
		`SELECT u.to_jsonb FROM "User" u WHERE id = 1`:                                    `{"id": 1, "name": "Ana", "tokensUsed": 5}`,
		`SELECT (u).name, to_jsonb(u.*) ? 'email' FROM "User" u WHERE id = 1`:             "Ana,f",
		`SELECT c FROM "User" u (a, b, c) WHERE a = 1`:                                    "5",
		`SELECT c FROM ("User" JOIN orders USING (id)) j (a, b, c) WHERE a = 1`:           "5",
		`SELECT count(*) FROM "User" NATURAL JOIN (VALUES ('ana@example.com')) v (email)`: "2",
		`SELECT id FROM "User" JOIN (VALUES ('ana@example.com')) v (email) USING (email)`: "The column User.email is hidden.",
		`SELECT (SELECT u.email) FROM "User" u`:                                           "The column User.email is hidden.",
	})
}

func TestChangeOfRowsMayReadOnlyWhatQueryCan(t *testing.T) {
	t.Parallel()
	s := newShop(t, `CREATE VIEW contacts AS SELECT email AS address FROM "User"`,
		`CREATE FUNCTION first_email() RETURNS text STABLE LANGUAGE sql AS 'SELECT min(email) FROM "User"'`)
	clustertest.Exec(t, s.ownerURL, "CREATE TABLE notes (id int, body text)",
		"CREATE SCHEMA dbbot_migrations", "CREATE TABLE dbbot_migrations.kept_1_a (was jsonb)")

	s.expectReadChecks(t, map[string]string{
		`UPDATE "User" SET name = upper(name), email = 'a@example.com' WHERE id = 1 RETURNING *`: "",
		`DELETE FROM "User" a USING "User" b WHERE a.name = b.name AND a.ctid < b.ctid`:          "",
		`INSERT INTO notes SELECT id, name || now() FROM "User"`:                                 "",
		`UPDATE orders SET status = (SELECT min(body) FROM notes)`:                               "",

		`UPDATE "User" SET name = "passwordHash"`:                                          "User.passwordHash",
		`DELETE FROM "User" WHERE email LIKE 'a%'`:                                         "User.email",
		`UPDATE "User" u SET name = u::text`:                                               "User.email",
		`UPDATE orders SET status = u.to_json FROM "User" u`:                               "User.email",
		`INSERT INTO "User" SELECT * FROM "User"`:                                          "User.email",
		`INSERT INTO notes VALUES (1, ''), (2, (SELECT min(email) FROM "User"))`:           "User.email",
		`INSERT INTO "User" AS u VALUES (1) ON CONFLICT (id) DO UPDATE SET name = u.email`: "User.email",
		`UPDATE orders SET status = address FROM contacts`:                                 "contacts.address",
		`UPDATE orders SET status = was::text FROM dbbot_migrations.kept_1_a`:              "kept_1_a.was",
		`UPDATE orders SET status = first_email()`:                                         "first_email()",
		`UPDATE orders SET status = histogram_bounds::text FROM pg_stats`:                  "pg_stats",
	})
}

func TestConflictTargetMayNotBeHiddenColumn(t *testing.T) {
	t.Parallel()
	const insert, update = `INSERT INTO "User" VALUES (9, 'Cy', 'ana@example.com') ON CONFLICT `, ` DO UPDATE SET name = 'found'`
	newShop(t, `ALTER TABLE "User" ADD UNIQUE (email), ADD CONSTRAINT pair UNIQUE (name, email)`).expectReadChecks(t, map[string]string{
		insert + `(id)` + update:                      "",
		insert + `ON CONSTRAINT "User_pkey"` + update: "",

		insert + `(email)` + update:                        "User.email",
		insert + `(name, email) DO NOTHING`:                "User.email",
		insert + `(lower(email))` + update:                 "User.email",
		insert + `ON CONSTRAINT "User_email_key"` + update: "User.email",
		insert + `ON CONSTRAINT pair` + update:             "User.email",
	})
}

func TestChangeOfRowsMayNotReadRowsThatRowSecurityHidesFromQueries(t *testing.T) {
	t.Parallel()
	s := newShop(t, "ALTER TABLE orders ENABLE ROW LEVEL SECURITY", "CREATE TABLE notes (body text)")
	const refusal = "Row security hides rows of orders"

	for _, step := range []struct{ sql, want string }{
		{"CREATE POLICY of_all ON orders USING (user_id = 1)", refusal},
		{"CREATE POLICY some_rows ON orders TO READER USING (user_id = 2)", refusal},
		{"CREATE POLICY all_rows ON orders TO READER USING (true)", ""},
		{"CREATE POLICY paid_rows ON orders AS RESTRICTIVE USING (status = 'paid')", refusal},
		{"ALTER ROLE READER BYPASSRLS", ""},
	} {
		t.Log(step.sql)
		clustertest.Exec(t, s.adminURL, strings.Replace(step.sql, "READER", s.reader, 1))
		s.expectReadChecks(t, map[string]string{
			"INSERT INTO orders (status) VALUES ('new')":                                  "",
			"INSERT INTO notes SELECT status FROM orders":                                 step.want,
			"INSERT INTO orders (status) SELECT count(*) FROM orders":                     step.want,
			"INSERT INTO orders VALUES (1) ON CONFLICT (id) DO UPDATE SET status = 'new'": step.want,
			"DELETE FROM orders WHERE status = 'paid'":                                    step.want,
		})
	}
}

func TestChangeOfRowsIsRefusedIfRoleForQueriesDoesNotExist(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s = s.withSettings(func(d *Database) { d.URL = ops.Secret(strings.Replace(s.readerURL, s.reader, "missing", 1)) })

	err := s.CheckReads("shop", `UPDATE "User" SET name = email`)(t.Context(), clustertest.Connect(t, s.ownerURL))
	if err == nil || !strings.Contains(err.Error(), "“missing” of query_url does not exist") {
		t.Errorf("got %v, want a refusal that names the role", err)
	}
}

// expectReadChecks expects a part of the refusal of each statement, or no refusal if the text is empty.
func (s *shop) expectReadChecks(t *testing.T, wantBySQL map[string]string) {
	t.Helper()
	conn := clustertest.Connect(t, s.ownerURL)
	for sql, want := range wantBySQL {
		err := s.CheckReads("shop", sql)(t.Context(), conn)
		if _, rollbackErr := conn.Exec(t.Context(), "ROLLBACK"); rollbackErr != nil {
			t.Fatal(rollbackErr)
		}
		if isRefused := errors.Is(err, ErrStatement) && strings.Contains(err.Error(), want); want == "" && err != nil || want != "" && !isRefused {
			t.Errorf("%s: got %v, want %q", sql, err, want)
		}
	}
}
