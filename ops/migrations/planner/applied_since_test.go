package planner

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

func TestAddedEntriesGetTheNamesOfTheirFiles(t *testing.T) {
	t.Parallel()
	migrations := []Migration{{Name: "8_a", Version: 8}, {Name: "9_b", Version: 9}, {Name: "10_c", Version: 10}}
	newState := func(tool Tool, entries string) toolhistory.State {
		table := toolhistory.Table{Tool: string(tool), Entries: strings.Fields(entries), IsConfigured: true}
		table.Rows = &toolhistory.Rows{Count: len(table.Entries)}
		return toolhistory.State{Tables: []toolhistory.Table{table}}
	}

	for name, tt := range map[string]struct {
		tool                 Tool
		earlier, later, want string
	}{
		"first versions":          {GolangMigrate, "", "10", "8_a 9_b 10_c"},
		"last version":            {GolangMigrate, "9", "10", "10_c"},
		"version without a file":  {GolangMigrate, "8", "11", "11"},
		"merged late":             {Prisma, "9_b 10_c", "9_b 10_c 8_a", "8_a"},
		"older number":            {Dbmate, "9 10", "8 9 10", "8_a"},
		"one file has been moved": {Goose, "8", "8 9 12", "9_b 12"},
	} {
		t.Run(name, func(t *testing.T) {
			change := newState(tt.tool, tt.later).CompareWith(newState(tt.tool, tt.earlier)).Changes[0]
			named := MigrationSet{Tool: tt.tool, Migrations: migrations}.NameAddedMigrations(change)
			if got := strings.Join(named.Added.Names, " "); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

func TestMigrationsAfterATimeComeFromBothRecords(t *testing.T) {
	t.Parallel()
	point := time.Date(2026, 12, 1, 3, 0, 0, 0, time.UTC)
	late := point.Add(time.Hour)
	early := point.Add(-time.Hour)
	history := History{
		Rows: []HistoryRow{
			{Name: "before", Finished: &early},
			{Name: "by_the_tool", Finished: &late},
			{Name: "rolled_back", Finished: &late, RolledBack: &late},
		},
		RecordedSteps: []RecordedStep{
			{Name: "before", At: early},
			{Name: "by_dbbot", At: late},
			{Name: "undone", At: late},
			{Name: "undone", At: late, Down: true},
		},
	}

	want := []string{"by_dbbot", "by_the_tool"}
	if got := history.ListAppliedAfter(point); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestCountOfAddedEntriesMissesNoFile(t *testing.T) {
	t.Parallel()
	backupAt := time.Unix(1000, 0)
	status := Status{Tool: Dbmate, Applied: []Migration{{Name: "1_late"}, {Name: "2_a"}, {Name: "3_b"}}}
	status.history.RecordedSteps = []RecordedStep{
		{Name: "3_b", At: backupAt.Add(-time.Minute)},
		{Name: "1_late", At: backupAt.Add(time.Minute)},
	}

	for name, tt := range map[string]struct {
		count        int
		isConfigured bool
		want         []string
	}{
		"dbbot ran the new one": {1, true, []string{"1_late"}},
		"others ran one, too":   {2, true, []string{"1_late", "2_a", "3_b"}},
		"none was added":        {0, true, nil},
		"another tool":          {2, false, nil},
	} {
		change := toolhistory.Change{IsConfigured: tt.isConfigured, Added: toolhistory.Entries{Count: tt.count}}
		got := ops.Map(status.ListPossiblyAdded(change, backupAt), func(m Migration) string { return m.Name })
		if !slices.Equal(got, tt.want) {
			t.Errorf("%s: got %q, want %q", name, got, tt.want)
		}
	}
}
