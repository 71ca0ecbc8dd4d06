package stories

import (
	"encoding/json"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/demo"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// jobAgent is Ana's coding agent. It has only a token, and Lee approves what it requests.
type jobAgent struct {
	seriesAgent
	superuserURL string
}

func newJobAgent(t *testing.T) *jobAgent {
	t.Helper()
	log := &programtest.LockedBuffer{}
	addresses := startDemo(t, demo.Command{Provider: "none", NoOpen: true, Tool: "golang-migrate"}, log).Addresses()
	c := joinDemo(t, addresses, log)

	c.Person("lee")
	session, err := connectAgent(t, addresses.Agents, c.NewTokenForAddress("ana", addresses.Agents), "")
	if err != nil {
		t.Fatal(err)
	}

	superuser, err := url.Parse(addresses.Superuser.Reveal())
	if err != nil {
		t.Fatal(err)
	}
	superuser.Path = "/shop"
	return &jobAgent{seriesAgent{Conversation: c, session: session}, superuser.String()}
}

func (j *jobAgent) expectText(tool string, arguments map[string]any, wanted ...string) string {
	j.T.Helper()
	text := j.callTool(tool, arguments)
	for _, want := range wanted {
		if !strings.Contains(text, want) {
			j.T.Errorf("%s %v: want %q in:\n%s", tool, arguments, want, text)
		}
	}
	return text
}

func (j *jobAgent) read(command string, wanted ...string) string {
	j.T.Helper()
	return j.expectText("read", map[string]any{"command": command}, wanted...)
}

// change requests a change of shop, expects a text in its plan, and waits until it has succeeded.
func (j *jobAgent) change(arguments map[string]any, wantInPlan string) {
	j.T.Helper()
	j.expectSuccess(j.startChange(arguments, wantInPlan))
}

// startChange returns when Lee has approved the request.
func (j *jobAgent) startChange(arguments map[string]any, wantInPlan string) (request int) {
	j.T.Helper()
	arguments["reason"] = "tests"
	text := j.expectText("ask", arguments, wantInPlan)
	if _, err := fmt.Sscanf(text, "Request %d: pending.", &request); err != nil {
		j.T.Fatalf("%v: got %s, want a pending request", arguments, text)
	}

	j.PlayStep(fmt.Sprintf("bot to everyone, finally: …Request #%d · pending…", request))
	j.PlayStep("lee clicks Approve")
	return request
}

func (j *jobAgent) expectSuccess(request int) {
	j.T.Helper()
	j.expectOutcome(request, fmt.Sprintf("Request %d: succeeded.", request))
}

func inShop(sql string) map[string]any { return map[string]any{"sql": sql, "database": "shop"} }

// expectRows compares the exact values of a query, as JSON.
func (j *jobAgent) expectRows(arguments map[string]any, want string) {
	j.T.Helper()
	result := j.callToolForResult("query", arguments)

	var content struct{ Answer answer.Document }
	encoded, _ := json.Marshal(result.StructuredContent)
	if err := json.Unmarshal(encoded, &content); err != nil || len(content.Answer.Tables) != 1 {
		j.T.Fatalf("%v: got %+v, %v, want one table", arguments, result.Content[0], err)
	}
	if got, _ := json.Marshal(content.Answer.Tables[0].Values); string(got) != want {
		j.T.Errorf("%v: values = %s, want %s", arguments, got, want)
	}
}

// endBlockingSession ends the demo's forgotten transaction, which has locked a customer.
func (j *jobAgent) endBlockingSession() {
	j.T.Helper()
	const blockedSQL = "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'warehouse' AND pg_blocking_pids(pid) <> '{}'"
	isBlocked := func() bool { return clustertest.QueryText(j.T, j.World.Shop.URL, blockedSQL) != "0" }
	clustertest.WaitUntil(j.T, "the warehouse waits for a lock", isBlocked)

	locks := j.read("locks shop")
	found := regexp.MustCompile(`: (terminate .*) \(needs approval\)`).FindStringSubmatch(locks)
	if found == nil {
		j.T.Fatalf("got %s, want a command that ends the session", locks)
	}

	j.change(map[string]any{"command": found[1]}, "session")
	clustertest.WaitUntil(j.T, "the warehouse no longer waits", func() bool { return !isBlocked() })
}

const (
	// cancelReportSQL saves the 90 seconds for which a new index would wait for the demo's report.
	cancelReportSQL    = "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE application_name = 'weekly-report'"
	countNewIndexesSQL = "SELECT count(*) FROM pg_index WHERE indisvalid AND pg_get_indexdef(indexrelid) LIKE '%(placed_at)'"
)

func TestAgentCompletesTwelveOrdinaryJobsInDemoWithoutDatabaseURL(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	clustertest.RequirePostgres(t)
	j := newJobAgent(t)

	// See one customer, and count orders by status.
	j.expectRows(inShop("SELECT id, name, NULL FROM customers WHERE id = 17"), `[["17","Ben Eriksen",null]]`)
	j.expectText("query", inShop("SELECT email FROM customers"), "customers.email is hidden")
	j.expectRows(inShop("SELECT status, count(*) FROM orders WHERE id BETWEEN 60101 AND 60170 GROUP BY 1 ORDER BY 1"),
		`[["packed","10"],["paid","10"],["returned","10"],["sent","40"]]`)
	j.expectRows(map[string]any{"sql": "SELECT count(DISTINCT country) FROM daily_sales", "database": "reporting"}, `[["7"]]`)

	// Check the backup, the connections and the disk. Find and end a blocker.
	j.read("backup list shop", "1 backup")
	j.read("connections shop", "Connections")
	j.read("sizes shop", "order_items")
	j.endBlockingSession()

	// The demo's shop has no enum, no policy and no test customer, so the team adds them.
	clustertest.Exec(t, j.World.Shop.URL,
		"CREATE TYPE tier AS ENUM ('basic', 'gold')",
		"ALTER TABLE customers ADD tier tier, ADD referred_by bigint REFERENCES customers ON DELETE SET NULL",
		"INSERT INTO customers (name, email, country) VALUES ('Test “Tom”', 'tom@example.com', 'DE')",
		"ALTER TABLE carts ENABLE ROW LEVEL SECURITY", "CREATE POLICY own_carts ON carts USING (customer_id = 7)")

	// Read the columns and write a migration. Read a policy. Check the migration of a branch.
	j.read("tables customers shop", "AS ENUM ('basic', 'gold')", "ON DELETE SET NULL")
	j.expectText("ask",
		map[string]any{"sql": "ALTER TABLE customers ADD phone text", "database": "shop", "reason": "tests"},
		".up.sql", "ADD phone text;")
	j.read("tables carts shop", "USING (customer_id = 7)")
	j.read("migrate plan shop from orders-by-day", "orders_placed_at", "CONCURRENTLY")

	// Find out why a page is slow, and add an index.
	const slowSQL = "SELECT * FROM orders WHERE placed_at > now()"
	// On a busy machine, the demo's long report has ended by now, and would outweigh all other statements.
	clustertest.Exec(t, j.superuserURL, "SELECT pg_stat_statements_reset()")
	j.RepeatInShop("50", slowSQL)
	j.read("slow shop", "FROM orders WHERE placed_at")
	j.expectText("read", map[string]any{"command": "explain", "sql": slowSQL, "database": "shop"},
		"Seq Scan", "placed_at")
	request := j.startChange(inShop("CREATE INDEX CONCURRENTLY ON orders (placed_at)"), "CREATE INDEX")
	clustertest.WaitUntil(t, "the index is valid", func() bool {
		clustertest.Exec(t, j.World.Shop.URL, cancelReportSQL)
		return clustertest.QueryText(t, j.World.Shop.URL, countNewIndexesSQL) == "1"
	})
	j.expectSuccess(request)

	// Fix 30 rows, and delete a test customer.
	j.change(inShop("UPDATE orders SET status = 'on hold' WHERE id BETWEEN 60101 AND 60130"), "30 rows")
	j.expectRows(inShop("SELECT count(*) FROM orders WHERE status = 'on hold'"), `[["30"]]`)
	j.expectRows(inShop("SELECT id FROM customers WHERE name = 'Test “Tom”'"), `[["20001"]]`)
	j.change(inShop("DELETE FROM customers WHERE id = 20001"), "1 row")
	j.expectRows(inShop("SELECT count(*) FROM customers"), `[["20000"]]`)
}
