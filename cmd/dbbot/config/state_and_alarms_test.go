package config

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

func TestInvalidAuditSettingsAreRefused(t *testing.T) {
	key := strings.Repeat("0123456789abcdef", 4)
	for _, tt := range []struct{ name, text, fault string }{
		{"a good key", "audit: {key: " + key + "}", ""},
		{"a short key", "audit: {key: tooshort}", "audit.key"},
		{"a key of one letter", "audit: {key: " + strings.Repeat("k", 64) + "}", "audit.key"},
		{"too often", "audit: {key: " + key + ", every: 10ms}", "audit.every"},
		{"too seldom", "audit: {key: " + key + ", every: 48h}", "audit.every"},
		{"a name for a channel", "audit: {key: " + key + ", channel: dbops}", "audit.channel"},
	} {
		_, err := Load(configtest.WriteFile(t, configtest.SmallFile+tt.text+"\n"), configtest.NewEnvironment(configtest.ExampleVariables), Need{})
		switch {
		case tt.fault == "" && err != nil:
			t.Errorf("%s: error = %v, want none", tt.name, err)
		case tt.fault != "" && (err == nil || !strings.Contains(err.Error(), tt.fault)):
			t.Errorf("%s: error = %v, want one for %s", tt.name, err, tt.fault)
		case err != nil && (strings.Contains(err.Error(), key) || strings.Contains(err.Error(), "tooshort")):
			t.Errorf("%s: error = %v, want no key in it", tt.name, err)
		}
	}
}

func TestCheckIntervalIsFromOneSecondToOneMinute(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"": time.Minute, "check_every: 1s": time.Second, "check_every: 1min": time.Minute,
		"check_every: 0s": 0, "check_every: 500ms": 0, "check_every: 61s": 0, "check_every: often": 0,
	} {
		c, err := Load(configtest.WriteFile(t, configtest.SmallFile+text+"\n"), configtest.NewEnvironment(configtest.ExampleVariables), Need{})
		switch {
		case want == 0 && (err == nil || !strings.Contains(err.Error(), "check_every")):
			t.Errorf("%q: error = %v, want one for check_every", text, err)
		case want != 0 && (err != nil || c.CheckInterval != want):
			t.Errorf("%q: got %s, %v, want %s", text, c.CheckInterval, err, want)
		}
	}
}

func TestAuditKeyIsReadFromEnvironment(t *testing.T) {
	c, err := Load(configtest.WriteFile(t, configtest.SmallFile), configtest.NewEnvironment(configtest.ExampleVariables), Need{})
	if err != nil || c.Audit.Key.Reveal() != configtest.ExampleVariables["DBBOT_AUDIT_KEY"] || c.Audit.CheckpointInterval != time.Hour {
		t.Errorf("got %v, a key of %d characters, every %s, want the variable's key, every hour",
			err, len(c.Audit.Key.Reveal()), c.Audit.CheckpointInterval)
	}
}

// A policy that only names who may change something refuses all questions.
func TestPolicyWithoutReadRuleGivesWarning(t *testing.T) {
	for rules, want := range map[string]int{"change: {allow: everyone}": 1, "read: {allow: everyone}": 0} {
		text := configtest.SmallFile + "policy: [{environments: production, " + rules + "}]\n"
		c, err := Load(configtest.WriteFile(t, text), configtest.NewEnvironment(configtest.ExampleVariables), Need{})
		if found := c.Warnings(); err != nil || len(found) != want || want > 0 && !strings.Contains(found[0].Summary, "nobody can ask") {
			t.Errorf("%s: got %v, %+v, want %d warnings", rules, err, found, want)
		}
	}
}

func TestChangesAreDisabledWithoutPolicyOrAuditKey(t *testing.T) {
	const changing = "policy: [{environments: ['*'], operate: {allow: [everyone]}}]\n"
	for _, tt := range []struct{ name, text, key, missing string }{
		{"no policy", configtest.SmallFile, configtest.ExampleVariables["DBBOT_AUDIT_KEY"], "policy"},
		{"a policy that only reads", configtest.SmallFile + "policy: [{environments: ['*'], read: {allow: [everyone]}}]\n", configtest.ExampleVariables["DBBOT_AUDIT_KEY"], "policy"},
		{"no key", configtest.SmallFile + changing, "", "audit.key"},
		{"all there", configtest.SmallFile + changing, configtest.ExampleVariables["DBBOT_AUDIT_KEY"], ""},
	} {
		c, err := Load(configtest.WriteFile(t, tt.text), configtest.NewEnvironment(configtest.WithVariables(configtest.ExampleVariables, "DBBOT_AUDIT_KEY", tt.key)), Need{})
		if err != nil {
			t.Fatalf("%s: %v", tt.name, err)
		}
		missing := c.ChangesDisabledError()
		switch {
		case tt.missing == "" && missing != nil:
			t.Errorf("%s: error = %v, want none", tt.name, missing)
		case tt.missing != "" && (missing == nil || !strings.Contains(missing.Message+missing.Hint, tt.missing)):
			t.Errorf("%s: error = %v, want one about %s", tt.name, missing, tt.missing)
		case missing != nil && strings.Contains(missing.Message+missing.Hint, "`"):
			t.Errorf("%s: error = %s %s, want no backtick, which forms show literally",
				tt.name, missing.Message, missing.Hint)
		}
	}
}

func TestStateURLDefaultsToFirstDatabase(t *testing.T) {
	c := Config{Databases: []Database{{URL: "reading", MigrateURL: "owning"}, {URL: "second"}}}
	if got := c.StateURL(); got != "owning" {
		t.Errorf("StateURL = %s, want migrate_url", got.Reveal())
	}
	c.Databases[0].MigrateURL = ""
	if got := c.StateURL(); got != "reading" {
		t.Errorf("StateURL = %s, want url", got.Reveal())
	}
	c.State.URL = "own"
	if got := c.StateURL(); got != "own" {
		t.Errorf("StateURL = %s, want state.url", got.Reveal())
	}
}

// Others read the default channel, so a private database needs a channel of its own.
func TestPrivateDatabaseDoesNotUseDefaultChannel(t *testing.T) {
	for own, want := range map[string]string{"": "", "C0HR": "C0HR"} {
		c := Config{Databases: []Database{{Name: "salaries", Environment: "hr", Channel: own}, {Name: "orders", Environment: "production"}}}
		c.Slack.Channel = "C0OPS"
		c.Policy = []policy.Entry{
			{Environments: []string{"production"}, Rules: map[ops.Risk]policy.Rule{ops.RiskRead: {Allow: []string{policy.Everyone}}}},
			{Environments: []string{"*"}, Rules: map[ops.Risk]policy.Rule{ops.RiskRead: {Allow: []string{policy.Everyone}, Private: true}}},
		}
		warned := slices.ContainsFunc(c.Warnings(), func(f ops.Finding) bool { return strings.Contains(f.Summary, "salaries is private and has no channel") })
		if c.Channel("salaries") != want || c.Channel("orders") != "C0OPS" || c.Channel("") != "C0OPS" || warned != (want == "") {
			t.Errorf("channel %q: salaries in %q, orders in %q, warned: %t, want %q and C0OPS",
				own, c.Channel("salaries"), c.Channel("orders"), warned, want)
		}
	}
}
