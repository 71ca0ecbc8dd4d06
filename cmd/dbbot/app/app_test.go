package app

import (
	"log/slog"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot/slack"
	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/ops/migrations/history"
)

func newTestApp(t *testing.T, text string, withSlack bool) (*App, config.Config) {
	t.Helper()
	cfg, err := config.Load(configtest.WriteFile(t, text), configtest.NewEnvironment(configtest.ExampleVariables), config.Need{})
	if err != nil {
		t.Fatal(err)
	}
	create := NewForTerminal
	if withSlack {
		create = NewForSlack
	}
	a, err := create(cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(a.Close)
	return a, cfg
}

// listEmptyTools returns the sorted names of the fields that are nil or zero in these tools or in those of any subject.
func listEmptyTools(tools any) (names []string) {
	v := reflect.ValueOf(tools)
	for i := range v.NumField() {
		switch field := v.Type().Field(i); {
		case slices.Contains([]string{"Tools", "Finder", "Readers"}, field.Type.Name()):
			names = append(names, listEmptyTools(v.Field(i).Interface())...)
		case field.IsExported() && v.Field(i).IsZero():
			names = append(names, field.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func TestNewToolsFillsEveryConfiguredTool(t *testing.T) {
	t.Parallel()
	fullConfig := configtest.SmallFile + "    migrations: {tool: prisma, dir: m}\nstate: {url: '${DATABASE_URL}'}\nredis: {url: '${REDIS_URL}'}\n" +
		"policy: [{environments: ['*'], destroy: {allow: [everyone]}}]\napps: [{name: web, vercel: {project: web, token: '${SLACK_BOT_TOKEN}'}}]\nplatform: {status_pages: [neon]}\n" +
		"http: {listen: 127.0.0.1:9180, agents: 'https://dbbot.example.com/mcp'}\noperator: U0LEADONE\n"
	for name, tt := range map[string]struct {
		text      string
		withSlack bool
		without   []string
	}{
		"everything configured": {fullConfig, true, nil},
		"at a terminal": {fullConfig, false, []string{
			"AgentTokens", "AgentURL", "Self", "Chat", "ServiceStartedAt",
		}},
		"the least": {configtest.SmallFile, true, []string{
			"Apps", "RedisPinger", "RedisReader", "Trends", "Alarms", "StatusPages", "Requests", "Audit", "AgentURL", "StateDatabase",
			"Operator", "Readings", "Tasks", "Failures", "TaskRecords", "Exporter",
		}},
	} {
		t.Run(name, func(t *testing.T) {
			a, cfg := newTestApp(t, tt.text, tt.withSlack)
			cfg.Advisor.UsesVariables = true // its zero value is valid too
			got, want := listEmptyTools(a.NewTools(cfg)), slices.Sorted(slices.Values(tt.without))
			if !slices.Equal(got, want) {
				t.Errorf("empty tools = %v, want %v", got, want)
			}
		})
	}
}

func TestDatabasesReadinessAndChatStateStartWithConfiguredValues(t *testing.T) {
	t.Parallel()
	a, cfg := newTestApp(t, config.Example, true)
	if got := cfg.PostgresDatabases()[0]; got.MigrateURL.Reveal() != configtest.ExampleVariables["SHOP_MIGRATE_URL"] ||
		got.History.(history.Source).Tool != "golang-migrate" || got.Thresholds.ConnectionsCritical != 90 {
		t.Errorf("database = %+v, want the example's migrate_url, tool and thresholds", got)
	}
	if got := a.Health.CurrentReadiness(); got.Ready || len(got.Databases) != 1 {
		t.Errorf("readiness before the first ping = %+v, want not ready, with 1 database", got)
	}
	if got := (chatStateReader{a.Slack, a.State}).State(); got.WantedSockets != 2 || len(got.NeededScopes) == 0 {
		t.Errorf("chat state = %+v, want 2 wanted sockets and the needed scopes", got)
	}
	if got := a.ReadProcessState(); got.StartedAt.IsZero() || got.AnsweredCommands != 0 {
		t.Errorf("process state = %+v, want a start time and no answered commands", got)
	}
}

// TestConvertChatStateCopiesEveryField checks that commands get every field of the connection state.
func TestConvertChatStateCopiesEveryField(t *testing.T) {
	t.Parallel()
	known := convertChatState(slack.ConnectionState{
		OpenSockets: 2, WantedSockets: 3, Connections: 4, ForeignConnections: 1, Fault: "warned", Since: time.Now(), GrantedScopes: []string{"commands"},
	})
	v := reflect.ValueOf(known)
	for i := range v.NumField() {
		if v.Field(i).IsZero() {
			t.Errorf("%s is zero, want the value of the connection state", v.Type().Field(i).Name)
		}
	}
	if known.OpenSockets != 2 || known.WantedSockets != 3 || known.Connections != 4 || known.ForeignConnections != 1 {
		t.Errorf("chat state = %+v, want the counts 2, 3, 4 and 1", known)
	}
}
