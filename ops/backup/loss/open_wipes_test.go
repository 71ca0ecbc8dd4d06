package loss

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

// formatWipes returns a text like "table1 table2, history".
func formatWipes(contents Contents) string {
	return strings.Join(ops.Map(contents.ListWipes(), func(wipe Wipe) string {
		names := ops.Map(wipe.Tables, func(table Table) string { return table.SQLName })
		if wipe.HasLostHistory {
			names = append(names, "history")
		}
		return strings.Join(names, " ")
	}), ", ")
}

func (r Reading) withoutHistory() Reading {
	r.History = &planner.History{Tool: planner.Supabase, TableMissing: true}
	return r
}

func TestEachLossBeginsAndEndsByItsOwnTables(t *testing.T) {
	const n = 40_000
	full := newReading(n, n, n, n)
	first := newReading(0, 0, n, n)
	both := newReading(0, 0, 0, 0)
	noHistory := first.withoutHistory()
	anHourLater := slices.Repeat([]Reading{first}, 60)
	const twoLosses = "table1 table2, table3 table4"

	for name, tt := range map[string]struct {
		readings []Reading
		want     string
	}{
		"the next minute":      {[]Reading{first, both}, twoLosses},
		"an hour later":        {append(anHourLater, both, both), twoLosses},
		"the first is back":    {[]Reading{first, both, newReading(n, n, 0, 0)}, "table3 table4"},
		"the second is back":   {[]Reading{first, both, first}, "table1 table2"},
		"both are back":        {[]Reading{first, both, full}, ""},
		"back as another goes": {[]Reading{first, newReading(n, n, 0, 0)}, "table3 table4"},
		"one more at once":     {[]Reading{first, newReading(0, 0, 0, n)}, "table1 table2, table3"},
		"a queue much later":   {append(anHourLater, newReading(0, 0, 0, n)), "table1 table2"},
		"approved":             {[]Reading{first, both.withApproved(Approved{Rows: true}), both}, "table1 table2"},
		"lost statistics":      {[]Reading{first, both.withCounts(first.Counts)}, "table1 table2"},
		"the last rows go":     {[]Reading{newReading(1500, 1500, n, n), first}, "table1 table2"},
		"then the history":     {[]Reading{first, noHistory, noHistory}, "table1 table2, history"},
		"after the history":    {[]Reading{full.withoutHistory(), noHistory}, "history, table1 table2"},
		"new rows go too":      {[]Reading{first, newReading(9000, 9000, n, n), first}, "table1 table2, table1 table2"},
	} {
		t.Run(name, func(t *testing.T) {
			contents := compareEachMinute(append([]Reading{full}, tt.readings...)...)
			if got := formatWipes(contents); got != tt.want {
				t.Errorf("losses = %q, want %q", got, tt.want)
			}
		})
	}
}

func TestAcceptanceEndsOnlyOneLoss(t *testing.T) {
	full := newReading(4000, 4000, 4000, 4000)
	last := newReading(0, 0, 0, 0).withoutHistory()
	contents := compareEachMinute(full, newReading(0, 0, 4000, 4000), last)
	last.At = firstCheck.Add(3 * time.Minute)

	for i, want := range []string{"table3 table4 history", "table1 table2"} {
		t.Run(want, func(t *testing.T) {
			accepted := contents.forgetWipe(contents.ListWipes()[i].FoundAt)
			if got := formatWipes(accepted.Compare(last)); got != want {
				t.Errorf("losses = %q, want %q", got, want)
			}
		})
	}
}

// Version 0.17 kept the lost tables among the watched ones, and updated none of them during the loss.
func TestLossOfAnOlderVersionStaysOneLossAndHidesNoOther(t *testing.T) {
	const lost = `{"oid":1,"name":"table1","rows":4000,"good_at":"2026-11-22T11:00:00Z"},
		{"oid":2,"name":"table2","rows":4000,"good_at":"2026-11-22T11:00:00Z"}`
	const stored = `{"tables":[` + lost + `,
		{"oid":3,"name":"table3","rows":4000,"good_at":"2026-11-22T11:00:00Z"},
		{"oid":4,"name":"table4","rows":4000,"good_at":"2026-11-22T11:00:00Z"}],
		"wipe":{"last_good_at":"2026-11-22T10:59:45Z","tables":[` + lost + `]}}`

	var contents Contents
	if err := json.Unmarshal([]byte(stored), &contents); err != nil {
		t.Fatal(err)
	}

	for want, now := range map[string]Reading{
		"table1 table2":                newReading(0, 0, 4000, 4000),
		"table1 table2, table3 table4": newReading(0, 0, 0, 0),
	} {
		t.Run(want, func(t *testing.T) {
			now.At = firstCheck
			if got := formatWipes(contents.Compare(now)); got != want {
				t.Errorf("losses = %q, want %q", got, want)
			}
		})
	}
}
