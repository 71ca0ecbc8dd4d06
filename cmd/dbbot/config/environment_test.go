package config

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
)

// TestEndlessSecretFileIsRefusedAtSizeLimit names an endless pipe. An attempt to read all of it would never return.
func TestEndlessSecretFileIsRefusedAtSizeLimit(t *testing.T) {
	from, to, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer from.Close()
	written := make(chan error, 1)
	go func() { _, err := to.WriteString(strings.Repeat("x", maxSecretFileBytes+1)); written <- err }()
	path := fmt.Sprintf("/dev/fd/%d", from.Fd())
	if _, err := os.Stat(path); err != nil {
		t.Skip("this system does not name its open files:", err)
	}
	_, _, fault := Environment(configtest.NewEnvironment(map[string]string{"TOKEN_FILE": path})).Get("TOKEN")
	if fault == nil || !strings.Contains(fault.Problem, "larger than 64 KiB") {
		t.Errorf("fault = %+v, want that the file is too large", fault)
	}
	if err := <-written; err != nil {
		t.Error(err)
	}
	to.Close()
}

func TestEnvironmentVariableValuesAreTrimmed(t *testing.T) {
	t.Chdir(t.TempDir())
	vars := configtest.WithVariables(configtest.ExampleVariables, "SLACK_BOT_TOKEN", " xoxb-1-demo\n", "SLACK_APP_TOKEN", "\txapp-1-demo\r\n", "DATABASE_URL", configtest.ExampleVariables["DATABASE_URL"]+"\n")
	c, err := Load("", configtest.NewEnvironment(vars), Need{Slack: true})
	if err != nil {
		t.Fatal(err)
	}
	if c.Slack.BotToken != "xoxb-1-demo" || c.Slack.AppToken != "xapp-1-demo" || c.Databases[0].URL.Reveal() != configtest.ExampleVariables["DATABASE_URL"] {
		t.Errorf("got %q, %q, %q, want them without white space",
			c.Slack.BotToken.Reveal(), c.Slack.AppToken.Reveal(), c.Databases[0].URL.Reveal())
	}
}

func TestStrayQuotationMarkInTokenIsReported(t *testing.T) {
	t.Chdir(t.TempDir())
	_, err := Load("", configtest.NewEnvironment(configtest.WithVariables(configtest.ExampleVariables, "SLACK_BOT_TOKEN", `"xoxb-1-demo`)), Need{Slack: true})
	if err == nil || !strings.Contains(err.Error(), "a value in quotation marks") {
		t.Errorf("error = %v, want one about quotation marks", err)
	}
}

func TestMinTimeoutVariableIsValidatedAndApplied(t *testing.T) {
	path := configtest.WriteFile(t, configtest.SmallFile)
	for value, want := range map[string]time.Duration{"": 15 * time.Second, "10s": 15 * time.Second, "1m": time.Minute, "10": -1, "2m": -1, "-1s": -1} {
		c, err := Load(path, configtest.NewEnvironment(configtest.WithVariables(configtest.ExampleVariables, "DBBOT_MIN_TIMEOUT", value)), Need{})
		if want < 0 {
			if err == nil || !strings.Contains(err.Error(), "Write for example 10s.") {
				t.Errorf("%q: error = %v, want one with an example", value, err)
			}
			continue
		}
		if err != nil || c.PostgresDatabases()[0].AnswerTimeout != want {
			t.Errorf("%q: timeout = %s, %v, want %s", value, c.ServerTimeout(), err, want)
		}
	}
}
