package endtoend

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"github.com/modelcontextprotocol/go-sdk/mcp"
)

// seriesAgent is Ana's coding agent, which changes rows of the shop. Its requests have the numbers from 1 on.
type seriesAgent struct {
	*conversation
	session *mcp.ClientSession
}

func newSeriesAgent(t *testing.T) seriesAgent {
	t.Helper()
	databases := programtest.TakeDatabases(t)
	c, address := newAgentConversationWith(t, "testdata/migrate.yml", databases, programtest.NewShop(t, databases))
	session, err := connectAgent(t, address, c.newToken("ana"), "")
	if err != nil {
		t.Fatal(err)
	}
	c.play("lee hears nothing")
	for _, sql := range []string{
		"CREATE TABLE parcels (id int PRIMARY KEY, note text)", "CREATE TABLE labels (id int PRIMARY KEY, parcel int REFERENCES parcels ON DELETE CASCADE)",
		"CREATE TABLE notes (id int PRIMARY KEY)", "INSERT INTO parcels SELECT n, 'new' FROM generate_series(1, 9) n",
		"INSERT INTO labels SELECT n + 100, n FROM generate_series(1, 9) n", "INSERT INTO notes VALUES (1), (2)",
	} {
		c.shopRuns(sql)
	}
	return seriesAgent{c, session}
}

// calls a tool again as long as the agent is too fast.
func (a seriesAgent) calls(tool string, arguments map[string]any) (text string) {
	a.t.Helper()
	for {
		text = callAgentTool(a.t, a.session, tool, arguments)
		if !strings.Contains(text, "Too many requests.") || !ops.Sleep(a.t.Context(), time.Second) {
			return text
		}
	}
}

// asks requests a command and returns the answer.
func (a seriesAgent) asks(command string, series int) string {
	a.t.Helper()
	return a.calls("ask", map[string]any{"command": command, "reason": "tests", "series": series})
}

// ends expects the beginning of the final answer about a request.
func (a seriesAgent) ends(request int, want string) {
	a.t.Helper()
	if text := a.calls("wait", map[string]any{"request": request}); !strings.HasPrefix(text, want) {
		a.t.Errorf("request %d: want %s\n%s", request, want, text)
	}
}

func (a seriesAgent) refuses(command string, series int, want string) {
	a.t.Helper()
	if text := a.asks(command, series); !strings.Contains(text, want) {
		a.t.Errorf("%s: want %s\n%s", command, want, text)
	}
}

func (a seriesAgent) begins(series int, command string) {
	a.t.Helper()
	if text := a.asks(command, 0); !strings.Contains(text, "pending. Nothing has run.") {
		a.t.Fatalf("%s:\n%s", command, text)
	}
	a.play("lee clicks Approve")
	a.ends(series, "Request "+strconv.Itoa(series)+": running. Request each statement with the command run and series "+strconv.Itoa(series)+".")
}

// One approval covers a series of statements. It stops at its limit of rows, and one button restores all of them.
func TestSeriesOfStatements(t *testing.T) {
	t.Parallel()
	a := newSeriesAgent(t)
	a.begins(1, "series 5 30m parcels,labels shop")
	a.refuses("run DELETE FROM notes WHERE id = 1 shop", 1, "This changes public.notes, which is not in the series.")
	a.refuses("run TRUNCATE parcels shop", 1, "dbbot does not run this")
	a.refuses("run ALTER TABLE parcels ADD COLUMN x int shop", 1, "A series allows only INSERT, UPDATE and DELETE.")
	a.refuses("run DELETE FROM parcels shop", 1, "This statement has critical risks.")
	a.refuses("backup now shop", 1, "Only the command run can belong to a series.")

	a.asks("run UPDATE parcels SET note = 'old' WHERE id = 1 shop", 1)
	a.ends(2, "Request 2: succeeded.")
	a.shopRuns("UPDATE parcels SET note = 'by somebody else' WHERE id = 1")
	a.asks("run DELETE FROM parcels WHERE id = 1 shop", 1)
	a.ends(3, "Request 3: succeeded.")
	a.asks("run INSERT INTO parcels VALUES (10, 'new') shop", 1)
	a.ends(4, "Request 4: succeeded.")
	a.refuses("run DELETE FROM parcels WHERE id = 2 shop", 1, "A statement did not run: with it, the series would change 6 rows. Its limit is 5.")
	a.ends(1, "Request 1: cancelled. dbbot stopped it. Follow the reason.")
	a.refuses("run DELETE FROM labels WHERE id = 102 shop", 1, "The series #1 has ended.")
	a.play("the shop says 9 to: SELECT count(*) FROM parcels")

	a.play("bot to everyone, finally: 🛑 #1 series 5 30m parcels labels shop: cancelled" +
		"…Stopped after….…with it, the series would change 6 rows. Its limit is 5. 4 of 5 rows changed (labels: 1, parcels: 3).…")
	a.play("ana clicks Restore rows")
	a.play("lee clicks Approve")
	a.ends(5, "Request 5: succeeded.")
	a.play("the shop says by somebody else to: SELECT note FROM parcels WHERE id = 1")
	a.play("the shop says 1-9 9 to: SELECT concat(min(id), '-', max(id), ' ', (SELECT count(*) FROM labels)) FROM parcels")
}

// A series also ends when its time is over, and when a person ends it.
func TestEndOfSeries(t *testing.T) {
	clustertest.SkipIfShort(t)
	t.Parallel()
	a := newSeriesAgent(t)
	a.begins(1, "series 5 30m parcels shop")
	clustertest.Exec(t, a.world.state, "UPDATE dbbot.requests SET started = started - interval '30 minutes'")
	a.refuses("run UPDATE parcels SET note = 'old' WHERE id = 1 shop", 1, "The time of the series #1 is over.")
	a.refuses("run UPDATE parcels SET note = 'old' WHERE id = 1 shop", 1, "The series #1 has ended.")

	a.begins(2, "series 5 30m parcels shop -- again")
	a.play("lee clicks End series")
	a.refuses("run UPDATE parcels SET note = 'old' WHERE id = 1 shop", 2, "The series #2 has ended.")

	a.begins(3, "series 5 30m parcels shop")
	a.play(`ben> /db run "UPDATE parcels SET note = 'old' WHERE id = 1" shop series=3`)
	a.play("bot to ben: You have no series #3. Request one with the command series.…")
	a.shopRuns("CREATE FUNCTION clear() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN DELETE FROM notes; RETURN new; END'")
	a.shopRuns("CREATE TRIGGER clear AFTER UPDATE ON parcels FOR EACH ROW EXECUTE FUNCTION clear()")
	a.asks("run UPDATE parcels SET note = 'old' WHERE id = 1 shop", 3)
	a.ends(4, "Request 4: failed.")
	a.play("the shop says 2 to: SELECT count(*) FROM notes")
}
