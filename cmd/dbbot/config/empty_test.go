package config

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/ops/testkit"

	"go.yaml.in/yaml/v4"
)

// TestEmptyProtectiveSettingsAreRefused empties each setting of the example in turn. An empty protective setting is a fault; any other
// one keeps its default.
func TestEmptyProtectiveSettingsAreRefused(t *testing.T) {
	testkit.SkipIfShort(t)
	tried := 0
	for i := 0; ; i++ {
		body, named := extractReferences(Example)
		root, err := parseOneDocument([]byte(body))
		if err != nil {
			t.Fatal(err)
		}
		path, emptied := emptyNthSetting(root, "", &[]int{i}[0])
		if !emptied {
			break
		}
		text, err := yaml.Dump(root, yaml.WithV4Defaults())
		if err != nil {
			t.Fatal(err)
		}
		source := placeholderPattern.ReplaceAllStringFunc(string(text), func(found string) string { return findReference(named, found).originalText })
		_, err = Load(configtest.WriteFile(t, source), configtest.NewEnvironment(configtest.ExampleVariables), Need{})
		faults, _ := errors.AsType[Faults](err)
		refused := slices.ContainsFunc(faults, func(f Fault) bool { return f.Field == path && f.Problem == "the value is missing" })
		if refused != (protectiveSettingPattern.MatchString(path) || strings.HasSuffix(path, "]")) {
			t.Errorf("%s is empty: error = %v, want refused = %t", path, err, !refused)
		}
		tried++
	}
	if tried < 100 {
		t.Errorf("emptied %d settings, want at least 100", tried)
	}
}

// emptyNthSetting removes the value of one setting. number counts the settings from the top of the file.
func emptyNthSetting(n *yaml.Node, path string, number *int) (string, bool) {
	for i, child := range n.Content {
		inner := path
		switch {
		case n.Kind == yaml.SequenceNode:
			inner += "[" + string(rune('0'+i)) + "]"
		case i%2 == 0:
			continue
		default:
			inner = strings.TrimPrefix(path+"."+n.Content[i-1].Value, ".")
			if *number == 0 {
				n.Content[i] = &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!null", Value: "null"}
				return inner, true
			}
			*number--
		}
		if found, emptied := emptyNthSetting(child, inner, number); emptied {
			return found, true
		}
	}
	return "", false
}

func TestEmptySettingFaultExplainsTheFix(t *testing.T) {
	const allowed = "policy: [{environments: ['*'], change: {allow: [everyone"
	for name, tt := range map[string]struct{ text, field, wantText string }{
		"approval": {
			"policy:\n  - environments: ['*']\n    change:\n      allow: [everyone]\n      approve:\n        # by: [leads]\n        # count: 1",
			"policy[0].change.approve", "If you remove the line, nobody has to approve",
		},
		"hours":               {allowed + "], windows: }}]", "policy[0].change.windows", "they are always allowed"},
		"a comment":           {"policy: #dba", "policy", "in quotation marks"},
		"null":                {"groups: {leads: null}", "groups.leads", "the value is missing"},
		"a tilde":             {"groups: {leads: ~}", "groups.leads", "the value is missing"},
		"quotation marks":     {allowed + `], backup: ""}}]`, "policy[0].change.backup", "dbbot never ignores an empty value"},
		"an item":             {"watch:\n  off:\n    -", "watch.off[0]", "after the dash"},
		"a section":           {"policy:", "policy", "If the lines below are comments"},
		"variable of consent": {allowed + "], approve: ${DBBOT_STATE_URL}}}]", "policy[0].change.approve", "set the variable"},
		"variable of age":     {allowed + "], require_backup: '${DBBOT_STATE_URL}'}}]", "policy[0].change.require_backup", "is empty"},
	} {
		t.Run(name, func(t *testing.T) { expectFileFault(t, configtest.SmallFile+tt.text+"\n", tt.field, tt.wantText) })
	}
}

// An empty value or an empty variable means that an optional setting is not set.
func TestEmptyOptionalSettingKeepsDefault(t *testing.T) {
	c, err := Load(configtest.WriteFile(t, configtest.SmallFile+`    channel: ""
slack: {sockets: "${DBBOT_STATE_URL}"}
redis:
state: {url: }
log: {level: null} # as loud as usual
audit:
  channel: #dba
`), configtest.NewEnvironment(configtest.ExampleVariables), Need{})
	if err != nil || c.Slack.Sockets != Defaults().Slack.Sockets || c.Redis.URL != "" || c.Databases[0].Channel != "" {
		t.Errorf("got %v, %+v, want no error and the defaults", err, c)
	}
	if found := c.Warnings(); len(found) != 1 || found[0].Summary != "audit.channel has no value" || !strings.Contains(found[0].Fix.Verbatim(), "quotation marks") {
		t.Errorf("warnings = %+v, want one that audit.channel has no value", found)
	}
}
