package toolhistory

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// newState has one history. Entries after a # are only counted, and a single ? makes it unreadable.
func newState(tool, entries string) State {
	names := strings.Fields(strings.TrimPrefix(entries, "#"))
	table := Table{Tool: tool, Name: "history", Rows: &Rows{Count: len(names), Sum: entries}, Entries: names}
	if strings.HasPrefix(entries, "#") {
		table.Entries = nil
	}
	if entries == "?" {
		table.Rows = nil
	}
	return State{Tables: []Table{table}}
}

func formatComparison(c Comparison) string {
	if len(c.Unread) > 0 {
		return "unread"
	}
	if len(c.Changes) == 0 {
		return "same"
	}
	return fmt.Sprint(c.Changes[0].Direction, " +", c.Changes[0].Added, " -", c.Changes[0].Removed)
}

func TestComparisonNamesOrCountsTheEntriesThatHaveComeAndGone(t *testing.T) {
	for name, tt := range map[string]struct{ tool, earlier, later, want string }{
		"other order":         {"Knex", "a b", "b a", "same"},
		"new":                 {"Knex", "b", "b c a", "forwards +{2 [a c]} -{0 []}"},
		"undone":              {"Knex", "a b", "a", "backwards +{0 []} -{1 [b]}"},
		"another branch":      {"Knex", "a b", "a c", "backwards +{1 [c]} -{1 [b]}"},
		"repeated file":       {"Flyway", "a r", "a r r", "forwards +{1 [r]} -{0 []}"},
		"unknown names":       {"Knex", "#a", "a b c", "forwards +{2 []} -{0 []}"},
		"no right to read":    {"Knex", "a", "?", "unread"},
		"higher version":      {"golang-migrate", "9", "10", "forwards +{1 [10]} -{1 [9]}"},
		"lower version":       {"golang-migrate", "10", "9", "backwards +{1 [9]} -{1 [10]}"},
		"first version":       {"Alembic", "", "f7", "forwards +{1 [f7]} -{0 []}"},
		"no version any more": {"Alembic", "f7", "", "backwards +{0 []} -{1 [f7]}"},
		"random versions":     {"Alembic", "f7", "0c", "unordered +{1 [0c]} -{1 [f7]}"},
		"merged heads":        {"Alembic", "1 2", "3", "unordered +{1 [3]} -{2 [1 2]}"},
		"unknown version":     {"Alembic", "#f7", "0c", "unread"},
	} {
		t.Run(name, func(t *testing.T) {
			got := formatComparison(newState(tt.tool, tt.later).CompareWith(newState(tt.tool, tt.earlier)))
			if got != tt.want {
				t.Errorf("got %s, want %s", got, tt.want)
			}
		})
	}
}

func TestMissingHistoryIsEmptyUnlessTheReadingIsIncomplete(t *testing.T) {
	present := newState("Knex", "a")
	if got := formatComparison(present.CompareWith(State{})); got != "forwards +{1 [a]} -{0 []}" {
		t.Errorf("got %s, want one new entry", got)
	}

	incomplete := State{Tables: slices.Repeat([]Table{{Name: "other", Rows: &Rows{}}}, MaxTables+1)}
	if got := formatComparison(present.CompareWith(incomplete)); got != "unread" {
		t.Errorf("got %s, want unread", got)
	}
}

func TestNamesBeyondTheLimitAreOnlyCounted(t *testing.T) {
	state := State{Tables: []Table{{Entries: make([]string, MaxEntries)}, {Entries: []string{"a"}}}}
	state.OmitExcessNames()

	if got := len(state.Tables[0].Entries); got != MaxEntries {
		t.Errorf("the first history has %d names, want all", got)
	}
	if got := state.Tables[1].Entries; got != nil {
		t.Errorf("the second history has the names %q, want none", got)
	}
}
