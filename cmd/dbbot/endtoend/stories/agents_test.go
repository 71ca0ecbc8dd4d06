package stories

import (
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"

	"github.com/modelcontextprotocol/go-sdk/mcp"
)

// newAgentConversation returns a conversation with a dbbot that coding agents can reach, and the address of its HTTP server.
func newAgentConversation(t *testing.T) (c *worldtest.Conversation, address string) {
	t.Helper()
	return newAgentConversationWith(t, "../testdata/conversation.yml", programtest.TakeDatabases(t), programtest.Shop{})
}

func newAgentConversationWith(
	t *testing.T, configuration string, databases programtest.Databases, shop programtest.Shop,
) (c *worldtest.Conversation, address string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "dbbot.yml")
	settings, err := os.ReadFile(configuration)
	if err == nil {
		text := strings.Replace(string(settings), `{listen: "127.0.0.1:0"}`, `{listen: "127.0.0.1:0", agents: "http://localhost/"}`, 1)
		err = os.WriteFile(file, []byte(text), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	w := worldtest.NewWorld(t, databases, 1, func(w *worldtest.World) { w.File, w.Shop = file, shop })
	c = worldtest.NewConversation(t, w)
	return c, "http://" + regexp.MustCompile(`http=(\S+)`).FindStringSubmatch(c.World.Log.String())[1] + "/mcp"
}

// bearerToken is a transport that sends itself with each request.
type bearerToken string

func (b bearerToken) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", "Bearer "+string(b))
	return http.DefaultTransport.RoundTrip(r)
}

// connectAgent returns a client of the SDK that speaks one version of the protocol.
func connectAgent(t *testing.T, address, token, version string) (*mcp.ClientSession, error) {
	t.Helper()
	client := mcp.NewClient(&mcp.Implementation{Name: "test", Version: "1"}, nil)
	transport := &mcp.StreamableClientTransport{Endpoint: address, HTTPClient: &http.Client{Transport: bearerToken(token)}, MaxRetries: -1}
	session, err := client.Connect(t.Context(), transport, &mcp.ClientSessionOptions{ProtocolVersion: version})
	if err == nil {
		t.Cleanup(func() { _ = session.Close() })
	}
	return session, err
}

// callAgentTool returns the text of the result.
func callAgentTool(t *testing.T, session *mcp.ClientSession, tool string, arguments map[string]any) string {
	t.Helper()
	result, err := session.CallTool(t.Context(), &mcp.CallToolParams{Name: tool, Arguments: arguments})
	if err != nil {
		t.Fatal(err)
	}
	return result.Content[0].(*mcp.TextContent).Text
}

func readAsAgent(t *testing.T, session *mcp.ClientSession, command string) string {
	t.Helper()
	return callAgentTool(t, session, "read", map[string]any{"command": command})
}

func TestAgentTokenAllowsReadingUntilRevokedOrOwnerLeaves(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	c, address := newAgentConversation(t)
	token := c.NewToken("ana")
	for _, version := range mcp.SupportedProtocolVersions() {
		session, err := connectAgent(t, address, token, version)
		if err != nil {
			t.Fatalf("%s: %v", version, err)
		}
		if text := readAsAgent(t, session, "status orders"); !strings.Contains(text, "orders, production") {
			t.Errorf("%s: want the status of orders, got:\n%s", version, text)
		}
	}
	session, err := connectAgent(t, address, token, "")
	if err != nil {
		t.Fatal(err)
	}
	for command, want := range map[string]string{
		"whoami":               "U0ANA",
		"agent":                "Only a person can do this.",
		"agent list":           "Only a person can do this.",
		"terminate 999 orders": "Request it with the tool ask.",
	} {
		if text := readAsAgent(t, session, command); !strings.Contains(text, want) || strings.Contains(text, "dbbot_agent_") {
			t.Errorf("%s: want %q in:\n%s", command, want, text)
		}
	}

	forwarded := startProgramForAgent(t, map[string]string{"DBBOT_AGENT_TOKEN": token}, "", "--url", address)
	if text := readAsAgent(t, forwarded, "whoami"); !strings.Contains(text, "U0ANA") {
		t.Errorf("want the token's owner over standard input, got:\n%s", text)
	}

	id := strings.Split(token, "_")[2]
	c.PlayStep("ana> /db agent list")
	c.PlayStep("bot to ana: You have 1 agent token\n" + id + "…last used…")
	c.PlayStep("ana clicks Revoke " + id)
	c.PlayStep("bot to ana: Token " + id + " is revoked.…")
	if _, err := connectAgent(t, address, token, ""); err == nil || !strings.Contains(err.Error(), "Unauthorized") {
		t.Errorf("connecting with a revoked token = %v, want Unauthorized", err)
	}
	c.PlayStep("ana> /db audit <@U0ANA>")
	c.PlayStep("bot to ana: …")
	c.PlayStep("ana clicks Details")
	c.PlayStep("bot to ana, again: Audit…Agent token revoked…token " + id + "…Agent token created…token " + id + "…")

	session, err = connectAgent(t, address, c.NewToken("ben"), "")
	if err != nil {
		t.Fatal(err)
	}
	c.SetAccountKind("U0BEN", "deleted")
	if text := readAsAgent(t, session, "status orders"); !strings.Contains(text, "This Slack account is deactivated.") {
		t.Errorf("want a refusal after the owner has left, got:\n%s", text)
	}
	for tool, arguments := range map[string]map[string]any{
		"ask": {"command": "terminate 4242 orders", "reason": "tests"}, "wait": {"request": 1, "seconds": 1},
	} {
		if text := callAgentTool(t, session, tool, arguments); strings.Contains(text, "pending") || strings.HasPrefix(text, "Request") {
			t.Errorf("%s: want a refusal after the owner has left, got:\n%s", tool, text)
		}
	}
	if strings.Contains(c.World.Log.String(), "dbbot_agent_") {
		t.Error("the log has a token")
	}
}

// Browsers send the origin of the page. No page but dbbot's own may use a token, and none may reach dbbot through a foreign name.
func TestAgentEndpointRejectsForeignOriginsAndHosts(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	c, address := newAgentConversation(t)
	token := c.NewToken("ana")
	for _, tt := range []struct {
		header, value string
		status        int
	}{
		{"X-Nothing", "x", http.StatusOK},
		{"Origin", "http://localhost", http.StatusOK},
		{"Origin", "https://evil.example.com", http.StatusForbidden},
		{"Sec-Fetch-Site", "cross-site", http.StatusForbidden},
		{"Host", "evil.example.com", http.StatusForbidden},
		{"Authorization", "Basic eA==", http.StatusUnauthorized},
	} {
		body := strings.NewReader(`{"jsonrpc":"2.0","id":1,"method":"tools/list"}`)
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, address, body)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Authorization", "Bearer "+token)
		r.Header.Set("Content-Type", "application/json")
		r.Header.Set("Accept", "application/json, text/event-stream")
		r.Header.Set(tt.header, tt.value)
		if tt.header == "Host" {
			r.Host = tt.value
		}
		answer, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		_ = answer.Body.Close()
		if answer.StatusCode != tt.status {
			t.Errorf("%s: %s: status %d, want %d", tt.header, tt.value, answer.StatusCode, tt.status)
		}
	}
}

// The story of an agent without a model: it finds a blocked table, asks to end the session that blocks it, and reads the outcome after a lead has
// pressed Approve.
func TestAgentTerminatesBlockingSessionAfterApproval(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	c, address := newAgentConversation(t)
	session, err := connectAgent(t, address, c.NewToken("ana"), "")
	if err != nil {
		t.Fatal(err)
	}
	c.PlayStep("lee hears nothing")
	c.PlayStep("mia hears nothing")
	c.PlayStep("a session of orders, called bob")
	c.PlayStep("somebody waits for bob")
	locks := readAsAgent(t, session, "locks orders")
	found := regexp.MustCompile(`: (terminate .*) \(needs approval\)`).FindStringSubmatch(locks)
	if found == nil {
		t.Fatalf("want a command that ends the session, got:\n%s", locks)
	}
	for range 2 { // a repeated request leads to the same card
		text := callAgentTool(t, session, "ask", map[string]any{"command": found[1], "reason": "it blocks the deploy"})
		if !strings.HasPrefix(text, "Request 1: pending. Nothing has run.") {
			t.Fatalf("want a pending request, got:\n%s", text)
		}
	}
	if text := callAgentTool(t, session, "wait", map[string]any{"request": 1, "seconds": 1}); !strings.HasPrefix(text, "Request 1: pending.") {
		t.Errorf("want a pending request before the approval, got:\n%s", text)
	}
	other, err := connectAgent(t, address, c.NewToken("lee"), "")
	if err != nil {
		t.Fatal(err)
	}
	text := callAgentTool(t, other, "ask", map[string]any{"command": found[1], "reason": "it blocks me, too"})
	if !strings.HasPrefix(text, "Request 1: pending.") {
		t.Errorf("want the same request for another agent's equal change, got:\n%s", text)
	}
	if text := callAgentTool(t, other, "wait", map[string]any{"request": 1, "seconds": 1}); !strings.HasPrefix(text, "Request 1: pending.") {
		t.Errorf("want another agent to see the pending request, got:\n%s", text)
	}
	c.PlayStep(c.ExpandPlaceholders(
		"bot to everyone: …{bob}…@U0ANA's agent…it blocks the deploy…Request #1 · pending…"))
	c.PlayStep("ana clicks Approve")
	c.PlayStep("bot to ana: Your agent requested this, so someone else must approve it…")
	c.PlayStep("lee clicks Approve")
	c.PlayStep("mia clicks Approve")
	text = callAgentTool(t, session, "wait", map[string]any{"request": 1})
	if !strings.HasPrefix(text, "Request 1: succeeded. It is done.") || !strings.Contains(text, "The session has ended.") {
		t.Errorf("want success and an ended session, got:\n%s", text)
	}
	c.PlayStep("bob is gone")
	if text := callAgentTool(t, session, "ask", map[string]any{"command": "status", "reason": "x"}); !strings.Contains(text, "Use the tool read.") {
		t.Errorf("want advice to use the tool read, got:\n%s", text)
	}
	c.PlayStep("mia> /db audit #1")
	c.PlayStep("bot to mia: …")
	c.PlayStep("mia clicks Details")
	c.PlayStep("bot to mia, again: Audit…Requested…@U0ANA's agent…")
}

// The policy lets engineers change reporting alone, but not their agents. On orders, a lead may break glass.
func TestAgentChangesNeedAnotherPersonOrBreakGlass(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	c, address := newAgentConversation(t)
	session, err := connectAgent(t, address, c.NewToken("lee"), "")
	if err != nil {
		t.Fatal(err)
	}
	c.PlayStep("a session of reporting, called bob")
	ask := map[string]any{"command": c.ExpandPlaceholders("terminate {bob} reporting"), "reason": "tests"}
	if text := callAgentTool(t, session, "ask", ask); !strings.HasPrefix(text, "Request 1: pending.") {
		t.Errorf("want a pending request, got:\n%s", text)
	}
	c.Person("lee").WaitForNext(t, worldtest.LaneChannel.InChannel("C0DBOPS"), false, "the card")
	c.PlayStep("lee clicks Withdraw")
	if text := callAgentTool(t, session, "wait", map[string]any{"request": 1}); !strings.HasPrefix(text, "Request 1: withdrawn. Nothing ran") {
		t.Errorf("want a withdrawn request, got:\n%s", text)
	}
	text := callAgentTool(t, session, "ask", map[string]any{"command": "terminate 999999 orders", "reason": "tests"})
	if !strings.Contains(text, "Session 999999 does not exist") {
		t.Errorf("want an error about the missing session, got:\n%s", text)
	}
	c.PlayStep("a session of orders, called eva")
	text = callAgentTool(t, session, "ask",
		map[string]any{"command": c.ExpandPlaceholders("terminate {eva} orders"), "reason": "tests"})
	if !strings.HasPrefix(text, "Request 2: pending.") {
		t.Fatalf("want a pending request, although orders lacks two other leads; got:\n%s", text)
	}
	c.PlayStep("eva is there")
	c.PlayStep("lee clicks Break glass")
	c.PlayStep("bot to lee in a form: Break glass…")
	c.PlayStep("lee writes: Mia is on holiday.")
	text = callAgentTool(t, session, "wait", map[string]any{"request": 2})
	if !strings.HasPrefix(text, "Request 2: succeeded.") {
		t.Errorf("want success after Break glass, got:\n%s", text)
	}
	c.PlayStep("eva is gone")
	c.PlayStep("bob is there")

	// Engineers may cancel a query without approval. For an agent, another engineer must approve.
	c.PlayStep("ben hears nothing")
	c.PlayStep("somebody waits for bob")
	session, err = connectAgent(t, address, c.NewToken("ana"), "")
	if err != nil {
		t.Fatal(err)
	}
	activity := readAsAgent(t, session, "activity reporting")
	found := regexp.MustCompile(`↳ pid (\d+)`).FindStringSubmatch(activity)
	if found == nil {
		t.Fatalf("want a waiting query, got:\n%s", activity)
	}
	text = callAgentTool(t, session, "ask", map[string]any{"command": "cancel " + found[1] + " reporting", "reason": "tests"})
	if !strings.HasPrefix(text, "Request 3: pending.") || !strings.Contains(text, "Needs 1 approval from engineers") {
		t.Fatalf("want a request that needs another engineer, got:\n%s", text)
	}
	c.PlayStep("ben clicks Approve")
	text = callAgentTool(t, session, "wait", map[string]any{"request": 3})
	if !strings.HasPrefix(text, "Request 3: succeeded.") {
		t.Errorf("want success after the approval, got:\n%s", text)
	}
}
