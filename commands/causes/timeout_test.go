package causes_test

import (
	"testing"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

func TestTimeoutOrFailedQueryExplainsItsStatementWithoutValues(t *testing.T) {
	testkit.SkipIfShort(t)
	team := newTeam(t, pgtest.TakeServer(t))
	clustertest.Exec(t, team.productionURL, "CREATE TABLE ticks AS SELECT n AS id, 'a' || n AS code FROM generate_series(1, 20000) n", "ANALYZE ticks")

	const timeout = "ERROR: canceling statement due to statement timeout"
	for text, want := range map[string]string{
		timeout + "\nSTATEMENT: SELECT id FROM ticks WHERE code = 'secret'":                   "CREATE INDEX CONCURRENTLY ON public.ticks (code);",
		"Failed query: select id from ticks order by id limit $1\nparams: secret\n" + timeout: "CREATE INDEX CONCURRENTLY ON public.ticks (id);",
		timeout + "\nSTATEMENT: SELECT count(*) FROM ticks":                                   "dbbot found no index that would help this statement.",
		timeout + "\nSTATEMENT: SELECT id FROM ticks WHERE code = 'secret' AND (":             "The statement was not planned. PostgreSQL's parser rejects it",
		timeout + "\nSTATEMENT: SELECT id FROM tocks WHERE code = 'secret'":                   "The statement was not planned.",
		timeout: "count only calls that have ended, so they may lack it. Paste the error with its statement",

		"Failed query: select id, bio from ticks where code = $1\nparams: secret":                          `column "bio" does not exist`,
		"DrizzleQueryError: Failed query: insert into ticks (id, bio) values (default, $1) params: secret": "A column of the statement is missing",
		"Error: Failed query: delete from tocks where id = $1\nparams: secret":                             `relation "tocks" does not exist`,
		"Failed query: update ticks set code = $1\nparams: secret":                                         "The tables and columns of the statement exist.",
	} {
		expectFirstAnswer(t, text, team.paste(t, text, Orders, Reporting), want)
	}
}
