package config

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"

	"github.com/dbbot/dbbot/ops"
)

// TestAlternativeFormatsOfConfigValuesLoadToSameSettings compares a value in its standard form with the forms that people write.
func TestAlternativeFormatsOfConfigValuesLoadToSameSettings(t *testing.T) {
	t.Parallel()
	load := func(text string) Config {
		t.Helper()
		c, err := Load(configtest.WriteFile(t, configtest.SmallFile+text+"\n"), configtest.NewEnvironment(configtest.ExampleVariables), Need{})
		if err != nil {
			t.Errorf("%s: error = %v, want it loaded", text, err)
		}
		c.Path, c.Status = "", Config{}.Status
		return c
	}
	for clean, others := range map[string][]string{
		"status: {slot_bytes_bad: 10737418240}": {"status: {slot_bytes_bad: 10GB}", "status: {slot_bytes_bad: 10 GB}", "status: {slot_bytes_bad: 10GiB}", "status: {slot_bytes_bad: '10240MB'}"},
		"status: {size_bad: 1536}":              {"status: {size_bad: 1.5kB}", "status: {size_bad: 1536B}"},
		"status: {query_bad: 30m}":              {"status: {query_bad: 30min}", "status: {query_bad: 30 min}", "status: {query_bad: 30 minutes}", "status: {query_bad: 0.5h}", "status: {query_bad: 1800s}"},
		"status: {transaction_bad: 36h}":        {"status: {transaction_bad: 1d 12h}", "status: {transaction_bad: 1.5d}", "status: {transaction_bad: 1d12h}"},
		"status: {connections_bad: 80}":         {"status: {connections_bad: 80%}", "status: {connections_bad: '80'}", "status: {connections_bad: 80 %}"},
		"slack: {sockets: 3}":                   {"slack: {sockets: '3'}", "slack: {sockets: \"${SOCKETS:-3}\"}"},
		"slack: {channel: C0DBOPS}": {
			"slack: {channel: https://acme.slack.com/archives/C0DBOPS}", "slack: {channel: 'https://acme.slack.com/archives/C0DBOPS/p1700000000000100'}",
			"slack: {channel: 'https://app.slack.com/client/T0DEMO/C0DBOPS'}", "slack: {channel: '<#C0DBOPS|dba>'}", "slack: {channel: “C0DBOPS”}", "slack:\u00a0{channel:\u00a0C0DBOPS}",
		},
		"slack: {team: T0DEMO}":                                  {"slack: {team: 'https://app.slack.com/client/T0DEMO/C0DBOPS'}", "slack: {team: ${TEAM:-T0DEMO}}"},
		"groups: {leads: {users: [U0LEE], usergroups: [S0LEE]}}": {"groups: {leads: {users: ['https://acme.slack.com/team/U0LEE'], usergroups: ['<!subteam^S0LEE|@leads>']}}", "groups: {leads: {users: ['<@U0LEE>'], usergroups: [S0LEE]}}"},
		"watch: {off: [blocked]}":                                {"watch: {off: blocked}"},
		"audit: {every: 24h}":                                    {"audit: {every: 1d}", "audit: {every: 1 day}"},
	} {
		want := load(clean)
		for _, other := range others {
			if got := load(other); !reflect.DeepEqual(got, want) {
				t.Errorf("%s gives %+v, want the same as %s", other, got, clean)
			}
		}
	}
}

// A section can merge other sections. A section that merges itself does not hang the parser.
func TestYAMLMergeKeysInConfigAreApplied(t *testing.T) {
	t.Parallel()
	c, err := Load(configtest.WriteFile(t, `databases:
  - &a {name: a, environment: x, url: "${DATABASE_URL}", channel: C0A}
  - &b {name: b, <<: *a, environment: y}
  - {<<: [*b, *a], name: c}
  - &d {name: d, environment: x, url: "${DATABASE_URL}", <<: *d, <<: *d}
`), configtest.NewEnvironment(configtest.ExampleVariables), Need{})
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{"a x C0A", "b y C0A", "c y C0A", "d x "} {
		if d := c.Databases[i]; d.Name+" "+d.Environment+" "+d.Channel != want {
			t.Errorf("got %+v, want %s", d, want)
		}
	}
}

func TestInvalidDurationsSizesAndPercentagesAreRefused(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct{ text, field, wantText string }{
		"months":        {"status: {query_bad: 1 month}", "status.query_bad", "is not a duration"},
		"size":          {"status: {slot_bytes_bad: 10 gigs}", "status.slot_bytes_bad", "512MB or 10GB"},
		"per cent":      {"status: {connections_bad: 101}", "status.connections_bad", "from 0 to 100"},
		"less per cent": {"status: {cache_hits_watch: -1%}", "status.cache_hits_watch", "from 0 to 100"},
		"no per cent":   {"status: {cache_hits_watch: .nan}", "status.cache_hits_watch", "from 0 to 100"},
		"other link":    {"slack: {channel: 'https://acme.slack.com/team/U0LEE'}", "slack.channel", "begins with C"},
	} {
		t.Run(name, func(t *testing.T) { expectFileFault(t, configtest.SmallFile+tt.text+"\n", tt.field, tt.wantText) })
	}
}

// encodeUTF16 encodes a text as editors on Windows do for “Unicode”.
func encodeUTF16(text string, order binary.AppendByteOrder, mark bool) (out []byte) {
	if mark {
		text = "\uFEFF" + text
	}
	for _, unit := range utf16.Encode([]rune(text)) {
		out = order.AppendUint16(out, unit)
	}
	return out
}

func TestConfigFileEncodingsAreAcceptedOrRefusedWithExplanation(t *testing.T) {
	t.Parallel()
	const body = "# Grüße 🐘\r\n" + "databases:\r\n  - name: orders\r\n    environment: production\r\n    url: ${DATABASE_URL}\r\n"
	for name, content := range map[string][]byte{
		"byte-order mark": []byte("\uFEFF" + body), "UTF-16": encodeUTF16(body, binary.LittleEndian, true), "UTF-16, big end first": encodeUTF16(body, binary.BigEndian, true),
		"a chat's dashes": []byte(strings.Replace(body, "- name", "– name", 1)), "a document's bullets": []byte(strings.Replace(body, "- name", "•\u00a0name", 1)),
		"out of a chat": []byte("```yaml\n" + body + "```\n"),
	} {
		path := configtest.WriteFile(t, string(content))
		if c, err := Load(path, configtest.NewEnvironment(configtest.ExampleVariables), Need{}); err != nil || c.Databases[0].Name != "orders" {
			t.Errorf("%s: error = %v, want it loaded", name, err)
		}
	}
	for name, tt := range map[string]struct{ text, field, wantText string }{
		"Latin-1":        {"audit: {file: Pr\xfcfung}", "", "Save the file as UTF-8"},
		"zero bytes":     {string(encodeUTF16("# a", binary.LittleEndian, false)), "", "is not in UTF-8"},
		"tab":            {"slack:\n\tteam: T0DEMO", "", "indented with a tab"},
		"not merged":     {"slack:\n<<<<<<< HEAD\n  team: T0DEMO\n=======\n  team: T0ELSE\n>>>>>>> other", "", "a conflict marker of git"},
		"no space":       {"slack:\n  team:T0DEMO\n  channel: C0DBOPS", "", "no space after its colon"},
		"no space, ever": {"slack:\n  team:T0DEMO", "slack", "a space after each colon"},
		"tab and blanks": {"slack:\n  team: T0DEMO\n \tchannel: C0DBOPS", "", "two spaces"},
	} {
		t.Run(name, func(t *testing.T) { expectFileFault(t, configtest.SmallFile+tt.text+"\n", tt.field, tt.wantText) })
	}
}

// Other programs write files with secrets in different encodings, and container runtimes keep the quotation marks of a line.
func TestSecretFilesAreDecodedAndSecretValuesUnquoted(t *testing.T) {
	t.Parallel()
	const want = "xoxb-1-demo"
	for name, content := range map[string]string{
		"clean": want, "line end of Windows": want + "\r\n", "byte-order mark": "\uFEFF" + want + "\n",
		"PowerShell": string(encodeUTF16(want+"\r\n", binary.LittleEndian, true)), "quotation marks": `"` + want + `"` + "\n", "single ones": "'" + want + "'",
	} {
		path := filepath.Join(t.TempDir(), "token")
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		vars := map[string]string{"TOKEN_FILE": `"` + path + `"`}
		if got, _, fault := Environment(configtest.NewEnvironment(vars)).Get("TOKEN"); got != want || fault != nil {
			t.Errorf("%s: got %q, %v, want %q", name, got, fault, want)
		}
	}
	if got, _, _ := Environment(configtest.NewEnvironment(map[string]string{"TOKEN": `"` + want + `"`})).Get("TOKEN"); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestParseDurationAcceptsUnitsAndRefusesAmbiguousText(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]time.Duration{"1h30m": 90 * time.Minute, "2 weeks": 14 * 24 * time.Hour, "250ms": 250 * time.Millisecond, "1H": time.Hour, "5M": 0, "1": 0, "": 0, "h": 0, "1h x": 0, "99999999999d": 0} {
		if got, ok := ops.ParseDuration(text); got != want || ok != (want != 0) {
			t.Errorf("ParseDuration(%q) = %v, %v, want %v", text, got, ok, want)
		}
	}
}
