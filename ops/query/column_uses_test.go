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
	conn := clustertest.Connect(t, s.ownerURL)

	for sql, want := range map[string]string{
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
	} {
		err := s.CheckReads("shop", sql)(t.Context(), conn)
		if _, rollbackErr := conn.Exec(t.Context(), "ROLLBACK"); rollbackErr != nil {
			t.Fatal(rollbackErr)
		}
		if isRefused := errors.Is(err, ErrStatement) && strings.Contains(err.Error(), want); want == "" && err != nil || want != "" && !isRefused {
			t.Errorf("%s: got %v, want %q", sql, err, want)
		}
	}
}
