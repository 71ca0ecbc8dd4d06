package commands_test

import (
	"errors"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/dbbot/dbbot/commands"
	"github.com/dbbot/dbbot/commands/answer"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
)

func TestTextAfterDashesBecomesReason(t *testing.T) {
	tests := []struct{ line, words, reason string }{
		{"migrate up orders", "migrate up orders", ""},
		{"migrate up orders --", "migrate up orders", ""},
		{"migrate up orders -- ", "migrate up orders", ""},
		{"migrate up orders -- release 4.2", "migrate up orders", "release 4.2"},
		{"migrate up orders — release 4.2", "migrate up orders", "release 4.2"},
		{"migrate up orders – release 4.2", "migrate up orders", "release 4.2"},
		{"orders migrate up please -- as  agreed -- twice", "migrate up orders", "as  agreed -- twice"},
		{"migrate up orders -- it's the 'nightly", "migrate up orders", "it's the 'nightly"},
		{"migrate up orders -- he said “now”", "migrate up orders", "he said “now”"},
		{"migrate up orders -- a &lt; b &amp;&amp; c", "migrate up orders", "a < b && c"},
		{"migrate up orders -- for <@U0LEE|lee> in <#C1|orders>, see <http://shop.example|shop.example>", "migrate up orders", "for @lee in #orders, see shop.example"},
		{"migrate up orders -- one\n\ttwo", "migrate up orders", "one  two"},
		{"migrate up orders -- 5 reporting", "migrate up orders", "5 reporting"},
		{"migrate up orders -- a\u202eb\x00", "migrate up orders", `a\u202eb\u0000`},
		{"migrate up orders -- password=swordfish", "migrate up orders", "password=***"},
		{"migrate up orders -- postgres://ana:swordfish@db", "migrate up orders", "postgres://ana:***@db"},
		{"-- Migrate Up Orders", "", ""},
		{`migrate up "orders" 5 from="a.b"`, `migrate up orders 5 "from=""a.b"""`, ""},
		{`migrate up 5 "orders" "from=a -- b." -- why`, `migrate up orders 5 "from=a -- b."`, "why"},
		{"<@U0BOT> migrate up orders — why", "migrate up orders", "why"},
	}
	for _, tt := range tests {
		call, err := commands.NewSmallSet(ShopTargets...).ParseLine(tt.line)
		switch {
		case tt.words == "":
			if call.Change != nil {
				t.Errorf("%q: parsed as %q, want no change", tt.line, FormatBoundCall(call))
			}
		case err != nil || call.Change == nil:
			t.Errorf("%q: got %+v, %v, want a change", tt.line, call, err)
		case FormatBoundCall(call) != tt.words || call.Call.Reason != tt.reason:
			t.Errorf("%q:\n got %q because %q\nwant %q because %q", tt.line, FormatBoundCall(call), call.Call.Reason, tt.words, tt.reason)
		}
	}
}

func TestMisplacedOrTooLongReasonIsRefused(t *testing.T) {
	tests := []struct{ line, message, hint string }{
		{"status orders -- just looking", "“status” does not accept “looking”.", "Usage: /db status [database]"},
		{"migrate up -- orders", "Which database? Choose orders or reporting.", "For example /db migrate up orders"},
		{"please -- migrate up orders", "After two dashes, dbbot expects a reason, not a command.", "Type it without the dashes: /db migrate up orders"},
		{"migrate up ordres -- now", "There is no database called “ordres”.", "Did you mean orders? Choose orders or reporting."},
		{
			"migrate up orders --force", "“migrate up” has no option “--force”.",
			"Put a reason after two dashes and a space. Usage: /db migrate up <database> [rows] [-- reason]",
		},
		{
			"migrate up orders -- " + strings.Repeat("é", parse.MaxReasonRunes+1), "The reason has 301 characters. The limit is 300.",
			"Write one short sentence. Put the details into the thread of the card.",
		},
		{"migrate up 'orders -- why", "The quotation mark at character 12 is not closed.", "Close or remove it."},
	}
	for _, tt := range tests {
		_, err := commands.NewSmallSet(ShopTargets...).ParseLine(tt.line)
		marked, ok := errors.AsType[*ops.Error](err)
		if !ok || marked.Message != tt.message || marked.Hint != tt.hint {
			t.Errorf("%q:\n got %v\nwant %q %q", tt.line, marked, tt.message, tt.hint)
		}
	}
}

func TestReasonOfMaximumLengthIsAccepted(t *testing.T) {
	want := strings.Repeat("é", parse.MaxReasonRunes)
	call, err := commands.NewSmallSet(ShopTargets...).ParseLine("migrate up orders -- " + want)
	if err != nil || call.Call.Reason != want {
		t.Errorf("got %+v, %v, want the whole reason", call, err)
	}
}

// Questions ignore two dashes.
func TestDoubleDashesInReadOnlyCommandsAreIgnored(t *testing.T) {
	for line, want := range map[string]string{
		"status -- orders":    "status: [{orders production}] map[database:orders]",
		"status — orders":     "status: [{orders production}] map[database:orders]",
		"-- slow orders -- 5": "slow: [{orders production}] map[database:orders rows:5]",
		"help -- migrate up":  "help: /db migrate up <database> [rows] [-- reason]",
	} {
		if got := describeParsed(commands.NewSmallSet(ShopTargets...).ParseLine(line)); got != want {
			t.Errorf("%q:\n got %s\nwant %s", line, got, want)
		}
	}
}

// A formatted Change parses to the same Change again, with every name of a database and every reason.
func TestFormattedChangeParsesToSameCall(t *testing.T) {
	names := []string{
		"orders", "up", "migrate", "status", "help", "the", "5", "0", "my shop", `the "new" one`, "'x'", "a--b", "--", "—", "shop.", "&amp;", "&",
		"from=x", "<@U1|x>", "<http://a|b>", "é", "ü.1", "-", "?", "\n", "/db", "ORDERS2", "x=«", "„x“ »",
	}
	var targets []ops.Target
	for _, name := range names {
		targets = append(targets, ops.Target{Database: name})
	}
	c := commands.NewSmallSet(targets...)
	rapid.Check(t, func(t *rapid.T) {
		args := ops.Args{"database": rapid.SampledFrom(names).Draw(t, "database")}
		if rapid.Bool().Draw(t, "counted") {
			args["rows"] = rapid.IntRange(0, 1<<31-1).Draw(t, "rows")
		}
		if rapid.Bool().Draw(t, "named") {
			args["from"] = rapid.StringN(0, 30, -1).Draw(t, "from")
		}
		words := FakeChange.FormatCall(ops.CommandCall{Path: FakeChange.Path, Args: args})
		call, err := c.ParseLine(answer.EscapeForSlack(words) + " -- " + rapid.StringN(0, 20, -1).Draw(t, "reason"))
		if err != nil || call.Change == nil || FormatBoundCall(call) != words {
			t.Fatalf("%q: got %+v, %v, want the same call", words, call, err)
		}
		if call.Targets[0].Database != args["database"] {
			t.Fatalf("%q: database = %q, want %q", words, call.Targets[0].Database, args["database"])
		}
	})
}

func TestSuggestedChangeKeepsTheReason(t *testing.T) {
	t.Parallel()
	c := AllCommands(wiredtest.Tools{Targets: ShopTargets})

	for _, line := range []string{
		"run DELETE FROM users WHERE id = 5 prod", "run DELETE FROM users WHERE id = 5", "migrate up oders",
		"backup now orders reporting", "DELETE FROM users WHERE id = 5",
	} {
		_, err := c.ParseLine(line + " -- GDPR request")
		suggestions := ops.ExplainError(err, "").Suggestions
		if len(suggestions) == 0 || suggestions[0].Call.Reason != "GDPR request" {
			t.Errorf("%q: got %v with %+v, want a button with the reason", line, err, suggestions)
		}
	}
}
