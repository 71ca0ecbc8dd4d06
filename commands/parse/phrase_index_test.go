package parse

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// newCatalogSet has all declared commands. They accept any arguments and cannot run.
func newCatalogSet() CommandSet {
	commands := ops.Map(command.Catalog(), func(about command.CommandInfo) command.Command {
		bind := func(command.Values) (command.BoundCall, error) { return command.BoundCall{CommandInfo: about}, nil }
		return command.Command{CommandInfo: about, IsChange: about.Risk != ops.RiskRead, Bind: bind}
	})
	return NewCommandSet([]ops.Target{{Database: "orders", Environment: "production"}}, nil, commands)
}

func TestPhraseIndexFindsSamePhrasesAsSearchOfWholeTable(t *testing.T) {
	t.Parallel()
	c := newCatalogSet()

	rapid.Check(t, func(t *rapid.T) {
		stems := []string{"", "unknownword"}
		for _, p := range rapid.SliceOfN(rapid.SampledFrom(c.phraseTable), 0, 6).Draw(t, "phrases") {
			stems = append(stems, p.stems...)
		}
		stems = rapid.Permutation(stems).Draw(t, "stems")[1:]

		var want []int
		for index, p := range c.phraseTable {
			if p.hasOnlyStems(stems) {
				want = append(want, index)
			}
		}
		if got := c.findPhrases(stems); !slices.Equal(got, want) {
			t.Fatalf("findPhrases(%q) = %v, want %v", stems, got, want)
		}
	})
}

func TestCanBeginStatementAgreesWithPostgreSQL(t *testing.T) {
	t.Parallel()
	others := []string{"orders", "whoami", "selected", "select_p", "SELECT", "Begin", "1", "1st", "_", "e", "x1"}

	for _, word := range slices.Concat(sqltree.Keywords(), others, strings.Fields("abort delete end import with")) {
		if got, want := canBeginStatement(word), sqltree.AcceptedPrefix(word) == word; got != want {
			t.Errorf("canBeginStatement(%q) = %v, want %v", word, got, want)
		}
	}
	if canBeginStatement("") {
		t.Error("a statement can begin with an empty word, want false")
	}
}

func BenchmarkParseLine(b *testing.B) {
	c := newCatalogSet()
	for _, line := range []string{
		"help whoami",
		"migrate up orders -- the release needs it",
		"why is the chekout page so slow since this morning",
		"ERROR: deadlock detected",
	} {
		b.Run(line, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, err := c.ParseLine(line); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
