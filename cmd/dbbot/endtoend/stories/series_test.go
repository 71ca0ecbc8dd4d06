package stories

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"github.com/modelcontextprotocol/go-sdk/mcp"
)

// seriesAgent is Ana's coding agent, which changes rows of the shop. Its requests have the numbers from 1 on.
type seriesAgent struct {
	*worldtest.Conversation
	session        *mcp.ClientSession
	address, token string
}

func newSeriesAgent(t *testing.T) seriesAgent {
	t.Helper()
	databases := programtest.TakeDatabases(t)
	return newSeriesAgentWith(t, "../testdata/migrate.yml", databases, programtest.NewShop(t, databases))
}

func newSeriesAgentWith(t *testing.T, configuration string, databases programtest.Databases, shop programtest.Shop) seriesAgent {
	t.Helper()
	c, address := newAgentConversationWith(t, configuration, databases, shop)
	token := c.NewToken("ana")
	session, err := connectAgent(t, address, token, "")
	if err != nil {
		t.Fatal(err)
	}
	c.PlayStep("lee hears nothing")
	for _, sql := range []string{
		"CREATE TABLE parcels (id int PRIMARY KEY, note text)", "CREATE TABLE labels (id int PRIMARY KEY, parcel int REFERENCES parcels ON DELETE CASCADE)",
		"CREATE TABLE notes (id int PRIMARY KEY)", "INSERT INTO parcels SELECT n, 'new' FROM generate_series(1, 9) n",
		"INSERT INTO labels SELECT n + 100, n FROM generate_series(1, 9) n", "INSERT INTO notes VALUES (1), (2)",
	} {
		c.ExecInShop(sql)
	}
	return seriesAgent{c, session, address, token}
}

// callTool returns the text of the result.
func (s seriesAgent) callTool(tool string, arguments map[string]any) string {
	s.T.Helper()
	return s.callToolForResult(tool, arguments).Content[0].(*mcp.TextContent).Text
}

// callToolForResult calls a tool again as long as the agent is too fast.
func (s seriesAgent) callToolForResult(tool string, arguments map[string]any) *mcp.CallToolResult {
	s.T.Helper()
	for {
		result, err := s.session.CallTool(s.T.Context(), &mcp.CallToolParams{Name: tool, Arguments: arguments})
		if err != nil {
			s.T.Fatal(err)
		}

		text := result.Content[0].(*mcp.TextContent).Text
		if !strings.Contains(text, "Too many requests.") || !ops.Sleep(s.T.Context(), time.Second) {
			return result
		}
	}
}

// request requests a command and returns the answer.
func (s seriesAgent) request(command string, series int) string {
	s.T.Helper()
	return s.callTool("ask", map[string]any{"command": command, "reason": "tests", "series": series})
}

// expectOutcome expects the beginning of the final answer about a request.
func (s seriesAgent) expectOutcome(request int, want string) {
	s.T.Helper()
	if text := s.callTool("wait", map[string]any{"request": request}); !strings.HasPrefix(text, want) {
		s.T.Errorf("request %d: want %s\n%s", request, want, text)
	}
}

func (s seriesAgent) expectAnswer(command string, series int, want string) {
	s.T.Helper()
	if text := s.request(command, series); !strings.Contains(text, want) {
		s.T.Errorf("%s: want %s\n%s", command, want, text)
	}
}

func (s seriesAgent) startSeries(series int, command string) {
	s.T.Helper()
	if text := s.request(command, 0); !strings.Contains(text, "pending. Nothing has run.") {
		s.T.Fatalf("%s: want a pending request, got:\n%s", command, text)
	}
	s.PlayStep("lee clicks Approve")
	s.expectOutcome(series, "Request "+strconv.Itoa(series)+": running. Call ask with sql and series "+strconv.Itoa(series)+" ")
}

// One approval covers a series of statements. It refuses a statement that is too large, ends at its limit of rows, and one button restores all of them.
func TestStatementSeriesStopsAtRowLimitAndCanBeUndone(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	a := newSeriesAgent(t)
	a.startSeries(1, "series 5 30m parcels,labels shop")
	a.expectAnswer("run DELETE FROM notes WHERE id = 1 shop", 1, "This changes public.notes, which is not in the series.")
	a.expectAnswer("run TRUNCATE parcels shop", 1, "dbbot does not run this")
	a.expectAnswer("run ALTER TABLE parcels ADD COLUMN x int shop", 1, "A series allows only INSERT, UPDATE and DELETE.")
	a.expectAnswer("run DELETE FROM parcels shop", 1, "This statement has critical risks.")
	a.expectAnswer("backup now shop", 1, "Only the command run can belong to a series.")

	a.expectAnswer("run UPDATE parcels SET note = 'old' WHERE id = 1 shop", 1, "Request 2: succeeded.")
	a.ExecInShop("UPDATE parcels SET note = 'by somebody else' WHERE id = 1")
	a.expectAnswer("run DELETE FROM parcels WHERE id = 1 shop", 1, "Request 3: succeeded.")
	a.expectAnswer("run INSERT INTO parcels VALUES (10, 'new') shop", 1, "Request 4: succeeded.")
	a.expectAnswer("run DELETE FROM parcels WHERE id = 2 shop", 1, "A statement did not run: with it, the series would change 6 rows. Its limit is 5.")
	a.expectOutcome(1, "Request 1: running.")
	a.expectAnswer("run UPDATE parcels SET note = 'The “best” mug' WHERE id = 3 shop", 1, "Request 5: succeeded.")
	a.PlayStep("the shop says The “best” mug to: SELECT note FROM parcels WHERE id = 3")

	a.PlayStep("bot to everyone, finally: …The series changed 5 rows…The limit is reached.…Request #1 · succeeded…")
	a.expectAnswer("run DELETE FROM labels WHERE id = 102 shop", 1, "The series #1 has ended.")
	a.PlayStep("the shop says 9 to: SELECT count(*) FROM parcels")
	if text := a.callTool("wait", map[string]any{"request": 1}); !strings.Contains(text, "5 of 5 rows changed (labels: 1, parcels: 4).") {
		t.Errorf("want the changed rows of each table, got:\n%s", text)
	}

	a.PlayStep("ana clicks Undo")
	a.PlayStep("lee clicks Approve")
	a.expectOutcome(6, "Request 6: succeeded.")
	a.PlayStep("the shop says by somebody else to: SELECT note FROM parcels WHERE id = 1")
	a.PlayStep("the shop says 1-9 9 to: " +
		"SELECT concat(min(id), '-', max(id), ' ', (SELECT count(*) FROM labels)) FROM parcels")
}

func TestStatementOfSeriesMayReadOnlyWhatQueryCan(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	databases := programtest.TakeDatabases(t)
	shop := programtest.NewPrismaShop(t, databases)
	shop.QueryURL, shop.BackupURL, shop.Store = shop.URL, databases.BackupURL(shop.Database), t.TempDir()
	a := newSeriesAgentWith(t, "../testdata/query.yml", databases, shop)
	a.ExecInShop("CREATE TABLE users (id int PRIMARY KEY, name text, email text); " +
		"INSERT INTO users VALUES (1, 'Ben', 'ben@example.com')")
	a.startSeries(1, "series 5 30m users shop")

	const copyEmail = "run UPDATE users SET name = email WHERE id = 1 shop"
	a.expectAnswer(copyEmail, 1, "A query cannot read users.email.")
	a.expectAnswer(copyEmail, 1, "Request it without the series")
	a.expectAnswer("run UPDATE users SET name = upper(name) WHERE id = 1 shop", 1, "Request 2: succeeded.")
	a.expectAnswer(copyEmail, 0, "Request 3: pending.")
	a.PlayStep("the shop says BEN to: SELECT name FROM users")
}

// A series also ends when its time is over, and when a person ends it.
func TestStatementSeriesEndsOnTimeoutOrButtonAndRefusesOtherPeople(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	a := newSeriesAgent(t)
	a.startSeries(1, "series 5 30m parcels shop")
	clustertest.Exec(t, a.World.State, "UPDATE dbbot.requests SET started = started - interval '30 minutes'")
	a.expectAnswer("run UPDATE parcels SET note = 'old' WHERE id = 1 shop", 1, "The time of the series #1 is over.")
	a.expectOutcome(1, "Request 1: cancelled. dbbot stopped it. Follow the reason.")
	a.expectAnswer("run UPDATE parcels SET note = 'old' WHERE id = 1 shop", 1, "The series #1 has ended.")

	a.startSeries(2, "series 5 30m parcels shop -- again")
	a.PlayStep("lee clicks End series")
	a.expectAnswer("run UPDATE parcels SET note = 'old' WHERE id = 1 shop", 2, "The series #2 has ended.")

	a.startSeries(3, "series 5 30m parcels shop")
	a.PlayStep(`ben> /db run "UPDATE parcels SET note = 'old' WHERE id = 1" shop series=3`)
	a.PlayStep("bot to ben: You have no series #3. Request one with the command series.…")
	a.ExecInShop("CREATE FUNCTION clear() RETURNS trigger LANGUAGE plpgsql " +
		"AS 'BEGIN DELETE FROM notes; RETURN new; END'")
	a.ExecInShop("CREATE TRIGGER clear AFTER UPDATE ON parcels FOR EACH ROW EXECUTE FUNCTION clear()")
	a.request("run UPDATE parcels SET note = 'old' WHERE id = 1 shop", 3)
	a.expectOutcome(4, "Request 4: failed.")
	a.PlayStep("the shop says 2 to: SELECT count(*) FROM notes")
}

func TestAgentWithdrawsAndRevokedTokenEndsItsRequests(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	a := newSeriesAgent(t)
	expectResult := func(tool string, arguments map[string]any, want string) {
		t.Helper()
		if text := a.callTool(tool, arguments); !strings.Contains(text, want) {
			t.Errorf("%s %v: want %s\n%s", tool, arguments, want, text)
		}
	}

	a.startSeries(1, "series 5 30m parcels shop")
	expectResult("withdraw", map[string]any{"request": 1}, "Request 1: cancelled. The series has ended.")
	a.startSeries(2, "series 6 30m parcels shop")

	const sql = "UPDATE parcels SET note = 'old' WHERE id < 8"
	expectResult("preview", map[string]any{"sql": sql, "database": "shop"}, "7 rows")
	expectResult("wait", map[string]any{"request": 3}, "There is no request #3.")
	expectResult("ask", map[string]any{"sql": sql, "database": "shop", "reason": "tests"}, "7 rows")
	expectResult("withdraw", map[string]any{"request": 3}, "Request 3: withdrawn.")
	expectResult("ask", map[string]any{"sql": sql, "database": "shop", "reason": "tests"}, "Request 4: pending.")

	bens, err := connectAgent(t, a.address, a.NewToken("ben"), "")
	if err != nil {
		t.Fatal(err)
	}
	if text := callAgentTool(t, bens, "withdraw", map[string]any{"request": 4}); !strings.Contains(text, "only withdraw its own requests") {
		t.Errorf("want a refusal for another person's agent, got:\n%s", text)
	}

	id := strings.Split(a.token, "_")[2]
	a.PlayStep("ben> /db agent revoke " + id)
	a.PlayStep("bot to ben: You have no valid token " + id + ".…")
	a.PlayStep("lee> /db agent list")
	a.PlayStep("bot to lee: You have 0 agent tokens…Other people have 2 tokens…")
	a.PlayStep("lee> /db agent revoke " + id)
	a.PlayStep("bot to lee: Token " + id + " is revoked.…")

	a.session = bens
	a.expectOutcome(2, "Request 2: cancelled.")
	expectResult("wait", map[string]any{"request": 4}, "The token of the agent was revoked.")
}
