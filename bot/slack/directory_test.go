package slack

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
)

func TestFetchPersonClassifiesAccountKinds(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		user string // fields of the user object besides its id
		want ops.AccountKind
	}{
		"member":                         {`"team_id":"T0DEMO"`, ops.FullMember},
		"member without a team":          {`"name":"ana"`, ops.FullMember},
		"administrator":                  {`"team_id":"T0DEMO","is_admin":true,"is_owner":true`, ops.FullMember},
		"guest":                          {`"team_id":"T0DEMO","is_restricted":true`, ops.MultiChannelGuest},
		"single-channel guest":           {`"team_id":"T0DEMO","is_restricted":true,"is_ultra_restricted":true`, ops.SingleChannelGuest},
		"bot":                            {`"team_id":"T0DEMO","is_bot":true`, ops.BotAccount},
		"workflow":                       {`"team_id":"T0DEMO","is_workflow_bot":true`, ops.BotAccount},
		"deleted":                        {`"team_id":"T0DEMO","deleted":true`, ops.DeactivatedAccount},
		"deleted guest":                  {`"team_id":"T0DEMO","deleted":true,"is_restricted":true`, ops.DeactivatedAccount},
		"stranger":                       {`"team_id":"T0DEMO","is_stranger":true`, ops.ExternalAccount},
		"of another team":                {`"team_id":"T0OTHER"`, ops.ExternalAccount},
		"of our organisation":            {`"team_id":"T0SISTER","enterprise_user":{"id":"W1","teams":["T0SISTER","T0DEMO"]}`, ops.FullMember},
		"of a team that we do not share": {`"team_id":"T0SISTER","enterprise_user":{"id":"W1","teams":["T0SISTER"]}`, ops.ExternalAccount},
		"guest of another team too":      {`"team_id":"T0OTHER","is_restricted":true`, ops.ExternalAccount},
	} {
		t.Run(name, func(t *testing.T) {
			r := newScriptedClient(t, nil)
			r.setResponse("users.info", respondWith(http.StatusOK, `{"ok":true,"user":{"id":"U0ANA",`+c.user+`}}`))
			p, err := r.FetchPerson(t.Context(), ana)
			if err != nil || p.AccountKind != c.want || p.ID != ana {
				t.Errorf("%+v, %v; want %s", p, err, c.want)
			}
		})
	}
}

func TestSlackbotIsClassifiedAsBot(t *testing.T) {
	t.Parallel()
	r := newScriptedClient(t, nil)
	r.setResponse("users.info", respondWith(http.StatusOK, `{"ok":true,"user":{"id":"USLACKBOT","team_id":"T0DEMO"}}`))
	if p, err := r.FetchPerson(t.Context(), ops.PersonID{Team: "T0DEMO", User: "USLACKBOT"}); err != nil ||
		p.AccountKind != ops.BotAccount {
		t.Errorf("person = %+v, %v; want a bot account", p, err)
	}
}

func TestFetchPersonSkipsAPICallForOtherTeams(t *testing.T) {
	t.Parallel()
	r := newScriptedClient(t, nil)
	p, err := r.FetchPerson(t.Context(), ops.PersonID{Team: "T0OTHER", User: "U0EVE"})
	if err != nil || p.AccountKind != ops.ExternalAccount || r.countCalls("users.info") != 0 {
		t.Errorf("person = %+v, %v, after %d calls; want an external account without a call",
			p, err, r.countCalls("users.info"))
	}
}

func TestFetchPersonSanitizesDisplayName(t *testing.T) {
	t.Parallel()
	r := newScriptedClient(t, nil)
	r.setResponse("users.info", respondWith(http.StatusOK, `{"ok":true,"user":{"id":"U0ANA","profile":{"display_name":"a\u202eb\n`+strings.Repeat("c", 200)+`"}}}`))
	p, err := r.FetchPerson(t.Context(), ana)
	if err != nil || strings.ContainsAny(p.Name, "\u202e\n") || len([]rune(p.Name)) > 100 {
		t.Errorf("name = %q, %v; want at most 100 printable characters", p.Name, err)
	}
}

func TestFailedUserLookupNeverYieldsFullMember(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		answer   http.HandlerFunc
		wantText string // empty if there is no error and no person
	}{
		"unknown person":      {answer: respondWith(200, `{"ok":false,"error":"user_not_found"}`)},
		"invisible person":    {answer: respondWith(200, `{"ok":false,"error":"user_not_visible"}`)},
		"missing scope":       {answer: respondWith(200, `{"ok":false,"error":"missing_scope","needed":"users:read"}`), wantText: "users:read"},
		"down":                {answer: respondWith(503, ""), wantText: "could not read"},
		"no reason":           {answer: respondWith(200, `{"ok":false}`), wantText: "could not read"},
		"about somebody else": {answer: respondWith(200, `{"ok":true,"user":{"id":"U0BEN"}}`), wantText: "could not read"},
		"not JSON":            {answer: respondWith(200, `<html>`), wantText: "could not read"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newScriptedClient(t, nil)
			r.setResponse("users.info", c.answer)
			p, err := r.FetchPerson(t.Context(), ana)
			if c.wantText == "" {
				if err != nil || p.AccountKind != ops.UnknownAccount {
					t.Errorf("person = %+v, %v; want an unknown account", p, err)
				}
				return
			}
			if p.AccountKind == ops.FullMember || !strings.Contains(asUserError(t, err).Message, c.wantText) {
				t.Errorf("person = %+v, %q; want no member and an error with %q", p, err, c.wantText)
			}
		})
	}
}

func TestFetchRosterReturnsMembersOrExplainsError(t *testing.T) {
	t.Parallel()
	r := newScriptedClient(t, nil)
	if users, err := r.FetchRoster(t.Context(), "S0ENGINEER"); err != nil || !slices.Equal(users, []string{"U0ANA", "U0BEN"}) {
		t.Errorf("roster = %v, %v; want Ana and Ben", users, err)
	}
	for word, want := range map[string]string{
		"no_such_subteam":       "no such user group",
		"plan_upgrade_required": "no user groups",
		"missing_scope":         "scope",
	} {
		r.setResponse("usergroups.users.list", respondWith(200, `{"ok":false,"error":"`+word+`"}`))
		users, err := r.FetchRoster(t.Context(), "S0ENGINEER")
		if e := asUserError(t, err); len(users) != 0 || !strings.Contains(e.Message, want) || e.Hint == "" {
			t.Errorf("%s: %v, %q, %q; want no users, %q and a hint", word, users, e.Message, e.Hint, want)
		}
	}
}

func TestIdentityAndConnectionChecksReportScopesAndBadToken(t *testing.T) {
	t.Parallel()
	r := newScriptedClient(t, nil)
	who, err := r.FetchIdentity(t.Context())
	if err != nil || who.Team != "T0DEMO" || who.BotUser != "U0DBBOT" || !slices.Equal(who.Scopes, RequiredScopes()) ||
		len(who.MissingScopes) != 0 {
		t.Errorf("identity = %+v, %v; want U0DBBOT of T0DEMO with all scopes", who, err)
	}
	if n := r.countCalls("apps.connections.open"); n != 0 {
		t.Errorf("the app-level token was tried %d times, want 0", n)
	}
	if hello, err := r.TestConnection(t.Context()); err != nil || hello.Connections != 1 ||
		r.countCalls("apps.connections.open") != 1 {
		t.Errorf("TestConnection = %+v, %v; want one connection from one call", hello, err)
	}
	if who, err = r.FetchIdentity(t.Context()); err != nil || !slices.Equal(r.ConnectionState().GrantedScopes, RequiredScopes()) {
		t.Errorf("scopes after TestConnection = %q, %v; want the bot token's", r.ConnectionState().GrantedScopes, err)
	}
	r.setResponse("auth.test", respondWith(200, defaultResponses["auth.test"], "X-OAuth-Scopes", "commands, chat:write"))
	if who, err = r.FetchIdentity(t.Context()); err != nil || !slices.Equal(who.MissingScopes, slices.DeleteFunc(RequiredScopes(), func(s string) bool { return s == "commands" || s == "chat:write" })) {
		t.Errorf("missing scopes = %v, %v; want all but commands and chat:write", who.MissingScopes, err)
	}
	r.setResponse("apps.connections.open", respondWith(200, `{"ok":false,"error":"not_allowed_token_type"}`))
	_, err = r.TestConnection(t.Context())
	if e := asUserError(t, err); !strings.Contains(e.Hint, "xapp-") {
		t.Errorf("a bad app-level token: %v, want a hint about xapp-", e)
	}
	r.setResponse("apps.connections.open", nil)
	r.startClient()
	r.waitForSocket()
	waitUntil(t, "the socket is open", func() bool { return r.ConnectionState().OpenSockets == 1 })
	before := r.countCalls("apps.connections.open")
	if _, err = r.TestConnection(t.Context()); err != nil || r.countCalls("apps.connections.open") != before {
		t.Errorf("TestConnection opened another socket or failed (%v), want it to use the open one", err)
	}
}

func TestNewSlackClientRejectsInvalidConfigWithoutPrintingTokens(t *testing.T) {
	t.Parallel()
	good := Config{BotToken: testBotToken, AppToken: testAppToken}
	if _, err := New(good); err != nil {
		t.Fatalf("minimal configuration: %v, want no error", err)
	}
	for name, c := range map[string]struct {
		change   func(*Config)
		wantText string
	}{
		"no bot token":        {func(c *Config) { c.BotToken = "" }, "SLACK_BOT_TOKEN"},
		"no app token":        {func(c *Config) { c.AppToken = "" }, "SLACK_APP_TOKEN"},
		"exchanged":           {func(c *Config) { c.BotToken, c.AppToken = c.AppToken, c.BotToken }, "SLACK_BOT_TOKEN"},
		"a user token":        {func(c *Config) { c.BotToken = "xoxp-secret-1" }, "SLACK_BOT_TOKEN"},
		"a token with a tail": {func(c *Config) { c.AppToken += "\n" }, "SLACK_APP_TOKEN"},
		"a wrong address":     {func(c *Config) { c.APIURL = "https://slack.com/api" }, "/api/"},
		"too many sockets":    {func(c *Config) { c.Sockets = 6 }, "between 1 and 5"},
		"negative sockets":    {func(c *Config) { c.Sockets = -1 }, "between 1 and 5"},
	} {
		t.Run(name, func(t *testing.T) {
			config := good
			c.change(&config)
			_, err := New(config)
			if e := asUserError(t, err); !strings.Contains(e.Message, c.wantText) || e.Hint == "" ||
				strings.Contains(e.Message+e.Hint, "-1") {
				t.Errorf("error = %q, %q; want %q with a hint and no token", e.Message, e.Hint, c.wantText)
			}
		})
	}
}
