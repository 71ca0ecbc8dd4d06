package worldtest

import (
	"net/http"
	"regexp"
	"strings"
)

// NewToken types /db agent and returns the token in the answer.
func (c *Conversation) NewToken(name string) string {
	c.T.Helper()
	return c.NewTokenForAddress(name, "http://localhost/mcp")
}

// NewTokenForAddress also checks that the instructions in the answer name the address.
func (c *Conversation) NewTokenForAddress(name, address string) string {
	c.T.Helper()
	c.Line = name + "> /db agent"
	c.SendMessage(name, "/db agent")
	text := c.Person(name).WaitForNext(c.T, LanePrivate, false, c.Line).ShownText()
	token := regexp.MustCompile(`dbbot_agent_\w+`).FindString(text)
	for _, line := range []string{
		`claude mcp add --scope user --transport http dbbot ` + address +
			` --header "Authorization: Bearer ` + token + `"`,
		"codex mcp add dbbot --url " + address + " --bearer-token-env-var DBBOT_AGENT_TOKEN",
		`{"mcpServers":{"dbbot":{"headers":{"Authorization":"Bearer ` + token + `"}`, "code --add-mcp '{",
	} {
		if token == "" || !strings.Contains(text, line) {
			c.T.Fatalf("want %s in:\n%s", line, text)
		}
	}
	return token
}

func (c *Conversation) SetAccountKind(user, kind string) {
	c.T.Helper()
	body := strings.NewReader(`{"user":"` + user + `","kind":"` + kind + `"}`)
	r, err := http.NewRequestWithContext(c.T.Context(), http.MethodPost, c.World.Base+"/control/person", body)
	if err != nil {
		c.T.Fatal(err)
	}
	answer, err := http.DefaultClient.Do(r)
	if err != nil {
		c.T.Fatal(err)
	}
	c.World.decodeResponse(c.T, answer, &struct{}{})
}
