package report

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/text/markdown"
)

func TestEscapeTurnsMarkupIntoCode(t *testing.T) {
	for text, want := range map[string]string{
		"Drops orders.gift_note (2,400 rows): größe, 5 %.": "Drops orders.gift_note (2,400 rows): größe, 5 %.",
		"ask @ana about #12 or GH-3":                       "ask `@ana` about `#12` or `GH-3`",
		"<img src=x> [a](b) www.a.example :+1:":            "`<img` `src=x>` `[a](b)` `www.a.example` `:+1:`",
		"a`@b ``":                                          "`` a`@b `` ``` `` ```",
		"one\n\n# _two_ &lt;":                              "one `#` `_two_` `&lt;`",
	} {
		if got := markdown.Escape(text); got != want {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

func TestSQLCannotEndItsBlock(t *testing.T) {
	if got, want := markdown.SQLBlock("-- a\n````\n@ana"), "`````sql\n-- a\n````\n@ana\n`````"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestJoinBlocksLeavesOutWholeBlocks(t *testing.T) {
	if got := markdown.JoinBlocks([]string{"one", "`a long block`"}, 10); !strings.HasPrefix(got, "one\n\nThe rest") {
		t.Errorf("got %q, want the first block and a remark", got)
	}
}

func TestLineKeepsEachLiteralInOnePieceOfCode(t *testing.T) {
	code := func(text string) ops.Span { return ops.Span{Kind: ops.LiteralKind, Text: text} }
	for want, line := range map[string]ops.Text{
		"`SELECT a FROM b WHERE c = $1` (web) fails.": {code("SELECT a FROM b WHERE c = $1"), {Text: " (web) fails."}},
		"key (`a`, `b`).":               {{Text: "key ("}, code("a"), {Text: ", "}, code("b"), {Text: ")."}},
		"`@ana` `a` `` `@ben `` `@eve`": {{Text: "@ana"}, code("a"), code("`@ben"), code(""), {Text: "@eve"}},
	} {
		if got := markdown.Line(line); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
