package relation

import (
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/effects"
)

// selectEffectsOnRows returns the effects of a file that can concern restored rows. Read remains only if its statement
// stores values in another table. Unknown gets the tables that it may write; without a table, that may be any.
func selectEffectsOnRows(found []effects.Effect) (selected []effects.Effect) {
	type insertion struct {
		statement int
		table     string
	}
	storesValues := map[int]bool{}
	isInserted := map[insertion]bool{}
	for _, e := range found {
		if e.Is(effects.Insert, effects.Update) || (e.IsFromQuery && e.Object == effects.Table) {
			storesValues[e.Statement] = true
		}
		if e.Is(effects.Insert) {
			isInserted[insertion{e.Statement, e.TableKey()}] = true
		}
	}

	for _, e := range found {
		fillsOtherTable := storesValues[e.Statement] && !isInserted[insertion{e.Statement, e.TableKey()}]
		switch {
		case e.Is(effects.Unknown):
			selected = append(selected, listHiddenWrites(e)...)
		case e.Table != nil && (fillsOtherTable || !e.Is(effects.Read)):
			selected = append(selected, e)
		}
	}
	return selected
}

// writeInText matches a statement that writes rows, also in a string. One of its groups has the table.
var writeInText = lazyregexp.New(`(?i)\b(?:insert\s+into|delete\s+from|merge\s+into)\s+([^\s(;]+)` +
	`|\bupdate\s+([^;]+?)\sset\b[^;]*=|\balter\s+table\s+([^;]+?)\salter\s[^;]*\susing\b`)

// listHiddenWrites is for code that builds its statements when it runs. If it writes rows, each word may be a table.
func listHiddenWrites(unknown effects.Effect) []effects.Effect {
	writes := writeInText.FindAllStringSubmatch(unknown.Code, -1)
	buildsTableName := slices.ContainsFunc(writes, func(match []string) bool {
		return strings.ContainsAny(strings.Join(match[1:], ""), "%'$")
	})
	if buildsTableName || unknown.Code == "" {
		return []effects.Effect{unknown}
	}
	if len(writes) == 0 {
		return nil
	}

	return ops.Map(unknown.ListWords(), func(word string) effects.Effect {
		unknown.Table = &pg.RangeVar{Relname: word}
		return unknown
	})
}
