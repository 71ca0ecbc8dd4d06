package parse_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
)

// newDeclaredSet has the declarations of all commands, without their subjects. The tests of package commands parse
// sentences with the real ones.
func newDeclaredSet(databases []ops.Target) parse.CommandSet {
	return parse.NewCommandSet(databases, nil, ops.Map(command.Catalog(), newFakeCommand))
}

func newFakeCommand(about command.CommandInfo) command.Command {
	if about.Risk == ops.RiskRead {
		question := EchoCommand(about.Path)
		question.CommandInfo = about
		return question
	}

	change := FakeChange
	change.CommandInfo = about
	return command.ChangeCommand(change)
}

// The golden file lists the phrase table on one page: each command with its aliases and phrases.
func TestPhraseTableMatchesGoldenFile(t *testing.T) {
	var page strings.Builder
	for _, about := range newDeclaredSet(nil).Commands() {
		output := about.Aliases
		for _, row := range parse.CommandPhrases {
			if row.Path == about.Path && row.Explanation == "" {
				output = append(output, row.Phrases...)
			}
		}
		fmt.Fprintf(&page, "%-18s %s\n", about.Path, strings.Join(output, ", "))
	}
	page.WriteString("\nWhat dbbot does not do, what it says, and the command that it offers:\n")
	for _, row := range parse.CommandPhrases {
		if row.Explanation != "" {
			fmt.Fprintf(&page, "%s\n    %s /db %s\n", strings.Join(row.Phrases, ", "), row.Explanation, row.Path)
		}
	}
	ExpectGolden(t, "words.golden", page.String())
}

// TestDurationsParseWithSpelledOutUnits checks amounts with a space before the unit, and with the unit in full.
func TestDurationsParseWithSpelledOutUnits(t *testing.T) {
	t.Parallel()
	c := newDeclaredSet(ShopTargets)
	for line, want := range map[string]int{
		"trend orders 24":                         24,
		"trend orders 24 hours":                   24,
		"trend orders last 7 days":                168,
		"trend orders 2weeks":                     336,
		"trend last week orders":                  168,
		"logs orders 30 min":                      30,
		"logs orders last 2 hours":                120,
		"logs 1 hr orders":                        60,
		"logs orders today":                       1440,
		"timeline orders since yesterday":         48,
		"timeline orders last night":              24,
		"what happened to orders at 3am?":         24,
		"what happened at 3 a.m. on orders":       24,
		"timeline orders at 3":                    24,
		"timeline orders 3":                       3,
		"logs orders at 03:15":                    1440,
		"what broke on orders between 2 and 4 am": 24,
		"what happened this morning on orders":    24,
		"timeline orders since Monday":            168,
		"logs orders 45minutes":                   45,
	} {
		words, err := parse.SplitWords(line)
		if err != nil {
			t.Fatal(err)
		}
		found := c.FindMatches(parse.RemoveMentionAndChatMarks(words))[0]
		values, err := c.ParseArgs(found.CommandInfo, found.RemainingWords)
		hours, _ := values.Number("hours")
		minutes, _ := values.Number("minutes")
		if got := hours + minutes; err != nil || got != want {
			t.Errorf("%q: got %d, %v, want %d", line, got, err, want)
		}
	}
}

// BenchmarkParseLongLines parses pasted logs of the maximum length, with hundreds of databases. Quadratic work shows
// here.
func BenchmarkParseLongLines(b *testing.B) {
	many := make([]ops.Target, 300)
	for i := range many {
		many[i].Database = fmt.Sprintf("shard%03d", i)
	}
	set := newDeclaredSet(many)
	for name, line := range map[string]string{
		"unknown words":      strings.Repeat("abcd ", parse.MaxTypedRunes/5),
		"log line":           "LOG: " + strings.Repeat("stauts ", parse.MaxTypedRunes/8),
		"invalid SQL":        "explain " + strings.Repeat("selec from ", parse.MaxTypedRunes/12),
		"mistyped databases": strings.Repeat("shrd1 ", parse.MaxCorrectedWords),
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				_, _ = set.ParseLine(line)
			}
		})
	}
}

func TestParseArgsFillsTypedAndDefaultValues(t *testing.T) {
	c := parse.NewCommandSet(ShopTargets, nil, ListSampleCommands())
	words, _ := parse.SplitWords("orders 5")
	v, err := c.ParseArgs(command.CommandInfo{Args: []command.Arg{DatabaseArg, RowsArg}}, words)
	n, given := v.Number("rows")
	if err != nil || n != 5 || !given || v.Word("database") != "orders" || len(v.Databases()) != 1 {
		t.Errorf("got %+v, %v, want orders and 5 rows", v, err)
	}
	v, err = c.ParseArgs(command.CommandInfo{Args: []command.Arg{DatabasesArg, RowsArg}}, nil)
	if _, given := v.Number("rows"); err != nil || given || v.Word("database") != "" || len(v.Databases()) != 2 {
		t.Errorf("without words: got %+v, %v, want both databases and no rows", v, err)
	}
}
