package loss

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/testkit"
)

func (r Reading) withWatched(tool string, oid int64, entries ...string) Reading {
	rows := toolhistory.Rows{Count: len(entries), Sum: strings.Join(entries, " ")}
	table := toolhistory.Table{Tool: tool, OID: oid, Rows: &rows}
	if table.StoresOnlyVersion() {
		table.Entries = entries
	}

	r.History = nil
	r.Watched = &toolhistory.State{Tables: []toolhistory.Table{table}}
	return r
}

func (r Reading) withOnlyVersion(version string) Reading {
	r.History = &planner.History{Tool: planner.GolangMigrate, Rows: []planner.HistoryRow{{Version: version}}}
	return r
}

func formatOutcome(c Contents) string {
	switch {
	case c.Wipe != nil && c.Wipe.UnorderedTool != "":
		return "alarm with a doubt"
	case c.Wipe != nil:
		return "alarm"
	case len(c.Dropped.Tables) > 0:
		return "notice"
	}
	return "nothing"
}

func TestOnlyAMigrationForwardsExplainsDroppedTables(t *testing.T) {
	full := newReading(40_000, 15_000)
	gone := newReading()
	django := full.withWatched("Django", 1, "a", "b")
	alembic := full.withWatched("Alembic", 1, "f7")

	for name, tt := range map[string]struct {
		earlier, later Reading
		want           string
	}{
		"forwards":             {django, gone.withWatched("Django", 1, "a", "b", "c"), "notice"},
		"one table":            {django, newReading(40_000).withWatched("Django", 1, "a", "b", "c"), "notice"},
		"no table":             {django, full.withWatched("Django", 1, "a", "b", "c"), "nothing"},
		"by hand":              {django, gone.withWatched("Django", 1, "a", "b"), "alarm"},
		"backwards":            {django, gone.withWatched("Django", 1, "a"), "alarm"},
		"all backwards":        {django, gone.withWatched("Django", 1), "alarm"},
		"reset":                {django, gone.withWatched("Django", 2, "a", "b", "c"), "alarm"},
		"emptied":              {django, newReading(0, 0).withWatched("Django", 1, "a", "b", "c"), "alarm"},
		"unknown direction":    {alembic, gone.withWatched("Alembic", 1, "0c"), "alarm with a doubt"},
		"unknown, and emptied": {alembic, newReading(0, 0).withWatched("Alembic", 1, "0c"), "alarm"},
		"run tool forwards":    {full.withOnlyVersion("9"), gone.withOnlyVersion("10"), "nothing"},
		"run tool backwards":   {full.withOnlyVersion("10"), gone.withOnlyVersion("9"), "alarm"},
	} {
		t.Run(name, func(t *testing.T) {
			if got := formatOutcome(compareEachMinute(tt.earlier, tt.later)); got != tt.want {
				t.Errorf("got %s, want %s", got, tt.want)
			}
		})
	}
}

func TestLaterMigrationDoesNotExplainATableThatWasGoneBefore(t *testing.T) {
	contents := compareEachMinute(
		newReading(40_000, 15_000).withWatched("Django", 1, "a"),
		newReading(40_000).withWatched("Django", 1, "a"),
		newReading(40_000).withWatched("Django", 1, "a", "b"))

	if got := formatOutcome(contents); got != "nothing" {
		t.Errorf("got %s, want nothing", got)
	}
}

func TestFirstCheckAfterAnUpgradeTakesNoHistoryForANewMigration(t *testing.T) {
	const olderRecord = `{"tables": [{"oid": 1, "name": "a", "rows": 4000, "good_at": "2026-11-22T12:00:00Z"},
		{"oid": 2, "name": "b", "rows": 4000, "good_at": "2026-11-22T12:00:00Z"}]}`
	var contents Contents
	testkit.FailOnError(t, json.Unmarshal([]byte(olderRecord), &contents))

	now := newReading().withWatched("Django", 1, "a")
	now.At = firstCheck.Add(time.Minute)
	if got := formatOutcome(contents.Compare(now)); got != "alarm" {
		t.Errorf("got %s, want an alarm", got)
	}
}
