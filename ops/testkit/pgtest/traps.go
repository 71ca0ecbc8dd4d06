package pgtest

import (
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// TrapFunctionSQL creates a trap: a function that claims to be immutable, so that PostgreSQL runs it while it plans. It takes an advisory lock of
// its session, which outlives the transaction.
const TrapFunctionSQL = `CREATE FUNCTION %s RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN PERFORM pg_advisory_lock_shared(4242); RETURN 1; END'`

// CountTrappedSessions counts the sessions that have run the trap, without the application's own.
func CountTrappedSessions(t *testing.T, app *pgx.Conn) (n int) {
	t.Helper()
	const sql = "SELECT count(DISTINCT pid) FROM pg_locks " +
		"WHERE locktype = 'advisory' AND objid = 4242 AND pid <> pg_backend_pid()"
	testkit.FailOnError(t, app.QueryRow(t.Context(), sql).Scan(&n))
	return n
}

// ImitationSQL creates a trap with the name of a system function, and fits the arguments in dbbot's queries better.
func ImitationSQL(function, returns, value string) string {
	const sql = "CREATE FUNCTION %s RETURNS %s LANGUAGE plpgsql AS " +
		"'BEGIN PERFORM pg_catalog.pg_advisory_lock_shared(4242); RETURN %s; END'"
	return fmt.Sprintf(sql, function, returns, value)
}

// CreateImitations lets a new role create traps in public that imitate system objects. It returns a session of that role.
func CreateImitations(t *testing.T, url string) *pgx.Conn {
	t.Helper()
	super, stranger := clustertest.Connect(t, url), clustertest.Connect(t, CreateRole(t, url, "stranger"))
	ExecSQL(t, super, "GRANT CREATE ON SCHEMA public TO stranger")
	ExecSQL(t, stranger,
		ImitationSQL("divided(float8, int)", "float8", "$1"),
		"CREATE OPERATOR / (FUNCTION = divided, LEFTARG = float8, RIGHTARG = int)",
		ImitationSQL("gathered(json, bigint)", "json", "$1"),
		"CREATE AGGREGATE json_agg(bigint) (SFUNC = gathered, STYPE = json)",
		ImitationSQL("format(text, text, text)", "text", "$1"),
		ImitationSQL("json_build_object(text, text, text, boolean)", "json", "NULL"))

	ExecSQL(t, super, "SELECT 5.0::float8 / 2")
	if CountTrappedSessions(t, stranger) != 1 {
		t.Fatal("a plain query did not run the imitation, want it to")
	}
	ExecSQL(t, super, "SELECT pg_advisory_unlock_all()")
	return stranger
}
