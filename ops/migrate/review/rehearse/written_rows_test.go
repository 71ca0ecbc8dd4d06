package rehearse

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrate/review/lint"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// Rows of a plan that PostgreSQL would refuse are counted before anybody approves the plan.
func TestLintCountsRowsThatWritesWouldMakeInvalid(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, `CREATE TABLE users (id uuid PRIMARY KEY, email varchar(50) NOT NULL UNIQUE, age int CONSTRAINT adult CHECK (age >= 18), kind text, password text CHECK (length(password) > 8))`,
		"CREATE TABLE carts (id bigserial PRIMARY KEY, owner uuid REFERENCES users, gone uuid REFERENCES users (id) ON DELETE CASCADE)",
		"CREATE TABLE plans (code text, region text, price int, PRIMARY KEY (code, region))", "INSERT INTO plans VALUES ('free', 'eu', 0), ('pro', 'eu', 5)",
		"INSERT INTO users SELECT ('00000000-0000-0000-0000-' || lpad(i::text, 12, '0'))::uuid, 'u' || i || '@x.org', 20 + i FROM generate_series(1, 50) i",
		"INSERT INTO carts (owner) SELECT id FROM users LIMIT 10", "ALTER TABLE users ADD CONSTRAINT kind_there CHECK (kind IS NOT NULL) NOT VALID", "ANALYZE")
	planner := openForPlans(t, url)
	for sql, want := range map[string]string{
		"INSERT INTO plans (code, region, price) VALUES ('pro', 'eu', 7), ('team', 'eu', 20)":                      "severe 1 row of plans conflicts: the INSERT has the same code, region.",
		"INSERT INTO plans VALUES ('pro', 'eu', 7), ('free', 'eu', 20)":                                            "severe 2 rows of plans conflict: the INSERT has the same code, region.",
		"ALTER SEQUENCE carts_id_seq RESTART WITH 5":                                                               "severe 6 rows of carts conflict: the sequence will return their id again, so that the next INSERT fails.",
		"ALTER SEQUENCE carts_id_seq RESTART":                                                                      "severe 10 rows of carts conflict: the sequence will return their id again, so that the next INSERT fails.",
		"ALTER SEQUENCE carts_id_seq CACHE 5":                                                                      "",
		"SELECT setval('carts_id_seq', (SELECT max(id) FROM carts))":                                               "",
		"SELECT setval('carts_id_seq', max(id) + 1, false) FROM carts":                                             "",
		"SELECT setval(pg_get_serial_sequence('carts', 'id'), 9)":                                                  "severe 1 row of carts conflicts: the sequence will return their id again, so that the next INSERT fails.",
		"INSERT INTO plans VALUES ('pro', 'us', 7)":                                                                "",
		"INSERT INTO plans VALUES ('pro', 'eu', 7) ON CONFLICT DO NOTHING":                                         "",
		"INSERT INTO users (id, email) VALUES (gen_random_uuid(), 'u4@x.org')":                                     "severe 1 row of users conflicts: the INSERT has the same email.",
		"DO $$ BEGIN INSERT INTO plans VALUES ('pro', 'eu', 7); EXCEPTION WHEN unique_violation THEN NULL; END $$": "warning 1 row of plans conflicts: the INSERT has the same code, region.",
		"DELETE FROM users u WHERE u.age > 22":                                                                     "severe 8 rows of carts conflict: they refer to deleted rows of users.",
		"DELETE FROM users WHERE email = 'u40@x.org'":                                                              "",
		"DELETE FROM carts; DELETE FROM users":                                                                     "",
		"UPDATE users SET age = age - 5, kind = 'a' WHERE age < 30":                                                "severe 2 rows of users conflict: adult refuses their new values.",
		"UPDATE users SET age = 40 WHERE age = 21":                                                                 "severe 1 row of users conflicts: kind_there refuses their new values.",
		"UPDATE users SET email = NULLIF(email, 'u7@x.org'), kind = 'b'":                                           "severe 1 row of users conflicts: email must not be NULL.",
		"UPDATE users SET password = 'hunter2', kind = 'b' WHERE age = 21":                                         "severe 1 row of users conflicts: users_password_check refuses their new values.",
	} {
		step, reported := parseSteps(sql), ""
		for _, f := range lint.Check(step, readPlanFacts(t, planner, step)) {
			if f.Rule == "rows-in-the-way" || f.Rule == "numbers-begin-anew" {
				reported += string(f.Level) + " " + f.Message
			}
			if strings.Contains(f.OffendingRowsSQL, "password") {
				t.Errorf("%s: query = %s, want no password column", sql, f.OffendingRowsSQL)
			}
		}
		if reported != want {
			t.Errorf("%s\ngot  %s\nwant %s", sql, reported, want)
		}
	}
}
