package main

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/cmd/dbbot/version"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestMain(m *testing.M) { programtest.Main(m, runCommand) }

func TestWrongCommandLineUsageExplainsWhatToType(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		args     []string
		vars     map[string]string
		code     int
		wantText string
	}{
		"no words":               {nil, nil, 0, "Usage: dbbot <command>"},
		"help":                   {[]string{"--help"}, nil, 0, "serve"},
		"help of a command":      {[]string{"demo", "--help"}, nil, 0, "--no-open"},
		"a typing error":         {[]string{"srve"}, nil, 2, `did you mean "serve"`},
		"an unknown flag":        {[]string{"demo", "--no-opne"}, nil, 2, `did you mean "--no-open"`},
		"not a port":             {[]string{"demo", "--port", "http"}, nil, 2, "`dbbot demo --help`"},
		"a question":             {[]string{"status", "orders"}, nil, 2, "dbbot ask status orders"},
		"a day of the audit":     {[]string{"audit", "yesterday"}, nil, 2, "dbbot ask audit yesterday"},
		"a change":               {[]string{"migrate", "up", "orders"}, nil, 2, "Type there: /db migrate up orders"},
		"synonym":                {[]string{"start"}, nil, 2, "Use: dbbot serve"},
		"help, first":            {[]string{"help", "init"}, nil, 0, "Usage: dbbot init"},
		"no such port":           {[]string{"demo", "--port", "99999"}, nil, 2, "--port"},
		"flag of a sub-command":  {[]string{"backup", "list", "--bogus"}, nil, 2, "`dbbot backup list --help`"},
		"nothing to ask":         {[]string{"ask"}, configtest.ExampleVariables, 2, "`dbbot ask --help`"},
		"flag after the words":   {[]string{"ask", "status", "-c", "nowhere.yml"}, configtest.ExampleVariables, 2, "nowhere.yml cannot be read"},
		"no such file":           {[]string{"check", "-c", "nowhere.yml"}, configtest.ExampleVariables, 2, "nowhere.yml cannot be read: no such file"},
		"serve, no tokens":       {[]string{"serve"}, map[string]string{"DATABASE_URL": "postgres://x/y"}, 2, "SLACK_BOT_TOKEN: is not set"},
		"check, no tokens":       {[]string{"check"}, map[string]string{"DATABASE_URL": "postgres://" + clustertest.UnusedAddress(t) + "/y"}, 1, "SLACK_APP_TOKEN  critical  is not set"},
		"mcp, no database":       {[]string{"mcp"}, nil, 2, "DATABASE_URL: is not set"},
		"mcp, no token":          {[]string{"mcp", "--url", "https://dbbot.example.com/mcp"}, nil, 2, "Type /db agent in Slack"},
		"mcp, no address":        {[]string{"mcp"}, map[string]string{"DBBOT_AGENT_TOKEN": "x"}, 2, "Add --url"},
		"mcp, no TLS":            {[]string{"mcp", "--url", "http://dbbot.example.com/mcp"}, map[string]string{"DBBOT_AGENT_TOKEN": "x"}, 2, "Begin it with https://"},
		"ask, no database":       {[]string{"ask", "status"}, nil, 2, "DATABASE_URL: is not set"},
		"ask, misspelt command":  {[]string{"ask", "statsu"}, map[string]string{"DATABASE_URL": "postgres://" + clustertest.UnusedAddress(t) + "/y"}, 1, "Understood as /db status."},
		"ask, misspelt database": {[]string{"ask", "status", "ordrs"}, map[string]string{"DATABASE_URL": "postgres://" + clustertest.UnusedAddress(t) + "/orders"}, 2, "orders"},
		"ask, two misspellings": {
			[]string{"ask", "statuss", "ordrs"},
			map[string]string{"DATABASE_URL": "postgres://" + clustertest.UnusedAddress(t) + "/orders"},
			2,
			"Did you mean dbbot ask status orders?",
		},
	} {
		t.Run(name, func(t *testing.T) {
			code, out, errs := programtest.Run(t, tt.vars, tt.args...)
			if code != tt.code || !strings.Contains(out+errs, tt.wantText) {
				t.Errorf("exit %d; want %d and %q in:\n%s%s", code, tt.code, tt.wantText, out, errs)
			}
		})
	}
}

func TestExampleAndVersionCommandsPrintTheirTextAndSucceed(t *testing.T) {
	t.Parallel()
	if code, out, _ := programtest.Run(t, nil, "example"); code != 0 || out != config.Example {
		t.Errorf("example: exit %d, %q, want 0 and the example file", code, out)
	}
	if code, out, _ := programtest.Run(t, nil, "version"); code != 0 ||
		!strings.HasPrefix(out, "dbbot "+version.Number+" ") || strings.Count(out, "\n") != 1 {
		t.Errorf("version: exit %d, %q, want 0 and one line", code, out)
	}
}
