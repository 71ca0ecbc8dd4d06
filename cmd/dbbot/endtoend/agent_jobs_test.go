package endtoend

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"github.com/modelcontextprotocol/go-sdk/mcp"
)

// jobAgent is Ana's coding agent. It has only a token, and Lee approves what it requests.
type jobAgent struct {
	seriesAgent
	lastRequest int
}

func newJobAgent(t *testing.T) *jobAgent {
	t.Helper()
	databases := programtest.TakeDatabases(t)
	shop := programtest.NewMergedShop(t, databases)
	shop.CountStatements(t, databases)
	shop.WriteFile(t, "000099_drop_country.up.sql", "ALTER TABLE customers DROP COLUMN country;")
	shop.CommitOnBranch(t, "cleanup", "Drop the country")

	role := "query_" + shop.Database
	login := " LOGIN PASSWORD '" + clustertest.SCRAMVerifier(programtest.Password) + "'"
	clustertest.Exec(t, databases.Server.URL("postgres"), "CREATE ROLE "+role+login+" CONNECTION LIMIT 1")
	shop.QueryURL = clustertest.URLForRole(t, shop.URL, role, programtest.Password)
	clustertest.Exec(t, shop.URL,
		"CREATE TYPE tier AS ENUM ('basic', 'gold')", "ALTER TABLE customers ADD tier tier, ADD referred_by bigint REFERENCES customers ON DELETE SET NULL",
		"INSERT INTO customers (name, email, country) VALUES ('Test “Tom”', 'tom@example.com', 'DE')",
		"ALTER TABLE carts ENABLE ROW LEVEL SECURITY", "CREATE POLICY own_carts ON carts USING (customer_id = 7)")

	c, address := newAgentConversationWith(t, "testdata/agent_jobs.yml", databases, shop)
	session, err := connectAgent(t, address, c.newToken("ana"), "")
	if err != nil {
		t.Fatal(err)
	}
	c.playStep("lee hears nothing")
	return &jobAgent{seriesAgent: seriesAgent{conversation: c, session: session}}
}

func (j *jobAgent) expectText(tool string, arguments map[string]any, wanted ...string) string {
	j.t.Helper()
	text := j.callTool(tool, arguments)
	for _, want := range wanted {
		if !strings.Contains(text, want) {
			j.t.Errorf("%s %v: want %q in:\n%s", tool, arguments, want, text)
		}
	}
	return text
}

func (j *jobAgent) read(command string, wanted ...string) string {
	j.t.Helper()
	return j.expectText("read", map[string]any{"command": command}, wanted...)
}

// change requests a change, expects a text in its plan, and waits until it has succeeded.
func (j *jobAgent) change(argument, value, wantInPlan string) {
	j.t.Helper()
	j.resetRateLimits()
	j.lastRequest++
	j.expectText("ask", map[string]any{argument: value, "reason": "tests"}, fmt.Sprintf("Request %d: pending.", j.lastRequest), wantInPlan)
	if j.t.Failed() {
		j.t.FailNow() // there may be no card to wait for
	}

	j.playStep(fmt.Sprintf("bot to everyone, finally: …Request #%d · pending…", j.lastRequest))
	j.playStep("lee clicks Approve")
	j.expectOutcome(j.lastRequest, fmt.Sprintf("Request %d: succeeded.", j.lastRequest))
}

// expectRows compares the exact values of a query, as JSON.
func (j *jobAgent) expectRows(sql, want string) {
	j.t.Helper()
	result, err := j.session.CallTool(j.t.Context(), &mcp.CallToolParams{Name: "query", Arguments: map[string]any{"sql": sql, "database": "shop"}})
	if err != nil {
		j.t.Fatal(err)
	}

	var content struct{ Answer answer.Document }
	encoded, _ := json.Marshal(result.StructuredContent)
	if err := json.Unmarshal(encoded, &content); err != nil || len(content.Answer.Tables) != 1 {
		j.t.Fatalf("%s: got %+v, %v, want one table", sql, result.Content[0], err)
	}
	if got, _ := json.Marshal(content.Answer.Tables[0].Values); string(got) != want {
		j.t.Errorf("%s: values = %s, want %s", sql, got, want)
	}
}

func TestAgentCompletesTwelveOrdinaryJobsWithoutDatabaseURL(t *testing.T) {
	clustertest.SkipIfShort(t)
	t.Parallel()
	j := newJobAgent(t)
	j.change("command", "columns grant shop", "GRANT SELECT")

	// See one customer, and count orders by status.
	j.expectRows("SELECT id, name, tier FROM customers WHERE name = 'Test “Tom”'", `[["2","Test “Tom”",null]]`)
	j.expectText("query", map[string]any{"sql": "SELECT email FROM customers"}, "customers.email is hidden")
	j.expectRows("SELECT status, count(*) FROM orders GROUP BY 1 ORDER BY 1", `[["returned","2857"],["sent","17143"]]`)

	// Read the columns and write a migration. Read a policy. Check the migration of a branch.
	j.read("tables customers shop", "AS ENUM ('basic', 'gold')", "ON DELETE SET NULL")
	j.expectText("ask", map[string]any{"sql": "ALTER TABLE customers ADD phone text", "reason": "tests"}, ".up.sql", "ADD phone text;")
	j.read("tables carts shop", "USING (customer_id = 7)")
	j.read("migrate plan shop from cleanup", "critical", "country")

	// Find out why a page is slow, and add an index.
	j.repeatInShop("50", "SELECT * FROM orders WHERE placed_at > now()")
	j.read("slow shop", "FROM orders WHERE placed_at")
	j.expectText("read", map[string]any{"command": "explain", "sql": "SELECT * FROM orders WHERE placed_at > now()"}, "Seq Scan", "placed_at")
	j.change("sql", "CREATE INDEX CONCURRENTLY ON orders (placed_at)", "CREATE INDEX")

	// Fix 30 rows, and delete a test customer.
	j.change("sql", "UPDATE orders SET status = 'on hold' WHERE id <= 30", "30 rows")
	j.expectRows("SELECT count(*) FROM orders WHERE status = 'on hold'", `[["30"]]`)
	j.change("sql", "DELETE FROM customers WHERE id = 2", "1 row")
	j.expectRows("SELECT count(*) FROM customers", `[["1"]]`)

	// Check the backup, the connections and the disk.
	j.change("command", "backup now shop", "shop")
	j.read("backup list shop", "1 backup")
	j.read("connections shop", "Connections")
	j.read("sizes shop", "orders")

	// Find and end a blocker.
	j.playStep("a session of shop, called bob")
	j.playStep("somebody waits for bob")
	found := regexp.MustCompile(`: (terminate .*) \(needs approval\)`).FindStringSubmatch(j.read("locks shop"))
	if found == nil {
		t.Fatal("got no command that ends the session, want one")
	}
	j.change("command", found[1], "session")
	j.playStep("bob is gone")
}
