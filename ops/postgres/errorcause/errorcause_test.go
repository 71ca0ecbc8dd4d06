package errorcause

import (
	"strings"
	"testing"
)

// Messages of PostgreSQL, its drivers and poolers lead to their cause. Their values are not kept.
func TestDatabaseErrorMessagesMapToCausesWithoutValues(t *testing.T) {
	for line, want := range map[string]string{
		`ERROR:  duplicate key value violates unique constraint "users_email_key"` + "\nDETAIL:  Key (email)=(secret@example.com) already exists.": "same value of users_email_key",
		"PrismaClientKnownRequestError: Unique constraint failed on the fields: (`secret`)":                                                        "same value of the constraint",
		`ERROR:  no partition of relation "visit" found for row`:                                                                                   "visit has no partition",
		`error: cannot delete from table "cart" because it does not have a replica identity and publishes deletes`:                                 "cart is published",
		`null value in column "total" of relation "orders" violates not-null constraint`:                                                           "no value for total of orders",
		`FATAL:  password authentication failed for user “web shop”`:                                                                               "refused the login of web shop",
		`password authentication failed for user app.`:                                                                                             "refused the login of app",
		`password authentication failed for user 'postgres.abc'`:                                                                                   "refused the login of postgres.abc",
		`psql: error: connection to server at "secret" failed: FATAL:  sorry, too many clients already`:                                            "All allowed connections",
		`ERROR: permission denied for table orders`:                                                                                                "lacks a right on orders",
		`ERROR:  invalid page in block 3 of relation base/16384/16385`:                                                                             "is damaged",
		`PANIC: could not write to file "pg_wal/xlogtemp.1": No space left on device`:                                                              "disk",
		`ERROR: could not resize shared memory segment "/PostgreSQL.1" to 8388608 bytes: No space left on device`:                                  "shared memory",
		`invalid input syntax for type integer: "secret"`:                                                                                          "does not fit its column",
		`ERROR: tuple concurrently updated`:                                                                                                        "changed the same rows",
		`ERROR: extension "vector" is not available`:                                                                                               "files of an extension are missing",
		`ERROR: replication slot "sub" is active for PID 99`:                                                                                       "Another subscriber",
		`WARNING: database "shop" has a collation version mismatch`:                                                                                "sorts text differently",
		"PostgresError: cannot truncate a table referenced in a foreign key constraint":                                                            "did not empty it",
		"FATAL: Tenant or user not found":                                                                                                          "does not know the project",
		"NeonDbError: Your project has exceeded the compute time quota. Upgrade your plan.":                                                        "limit of its plan",
		`DrizzleQueryError: Failed query: select "id" from "users" params: secret`:                                                                 "its property cause",
		`DrizzleQueryError: Failed query: select 1 cause: relation "users" does not exist`:                                                         "users does not exist",
		"psycopg2.errors.InFailedSqlTransaction":                                                                                                   "An earlier statement",
		"SQLSTATE[HY000]: General error: 7 no connection to the server":                                                                            "was closed",
		`ERROR:  multixact "members" limit exceeded`:                                                                                               "almost used up",
		"PANIC:  could not locate a valid checkpoint record":                                                                                       "is damaged",
		"P0001 secret is too low":                                                                                                                  "function or trigger",
		"P2022":                                                                                                                                    "The column does not exist",
		"SQLSTATE[42P01]":                                                                                                                          "The table does not exist",
		"error code 53300":                                                                                                                         "All allowed connections",
		"ERROR: 40P01":                                                                                                                             "waited for each other",
		"SQLSTATE: 23P01":                                                                                                                          "does not fulfil the constraint",
		"Error: read ECONNREFUSED secret:5432":                                                                                                     "did not reach the server",
	} {
		e, ok := Find(line)
		if !ok || e.Kind == nil {
			t.Errorf("%s: not recognized, want a kind", line)
			continue
		}
		if cause := e.Explain(e.Cause); !strings.Contains(cause, want) || strings.Contains(cause+e.Text, "secret") {
			t.Errorf("%s: cause = %s (%s), want %q and no value", line, cause, e.Text, want)
		}
		if again, ok := Find(e.Text); !ok || again.Kind != e.Kind || again.Text != e.Text {
			t.Errorf("Find(%s) = %+v, want the same kind and text", e.Text, again)
		}
	}
}

func TestErrorCauseLookupIgnoresCommandsButRecognizesUnknownErrors(t *testing.T) {
	for _, line := range []string{"status orders", "500 errors", "12345", "explain 40001 orders", "locks", "errors since the release"} {
		if e, ok := Find(line); ok {
			t.Errorf("Find(%s) = %s, want no error found", line, e.Text)
		}
	}
	for _, line := range []string{
		"FATAL: the secret of the universe", "NeonDbError: secret connections are slow", "QueryFailedError: secret", "PG::Secret", "pq: secret locks",
		"org.postgresql.util.PSQLException secret",
	} {
		if e, ok := Find(line); !ok || e.Kind != nil || strings.Contains(e.Text, "secret") {
			t.Errorf("Find(%s) = %+v, %t, want an unknown error without its text", line, e, ok)
		}
	}
}

func TestEveryErrorKindHasCauseFixAndUniqueCodes(t *testing.T) {
	codes := map[string]bool{}
	for _, k := range kinds {
		if k.Cause == "" || k.Fix == "" || k.Question == "" {
			t.Errorf("kind = %+v, want cause, fix and question", k)
		}
		for code := range strings.FieldsSeq(k.codes) {
			if codes[code] {
				t.Errorf("code %s is listed twice, want once", code)
			}
			codes[code] = true
		}
	}
}
