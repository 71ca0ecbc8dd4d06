package planner

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// applyThreeFiles returns a folder of reversible migrations, and the history after dbbot has run them.
func applyThreeFiles(tool Tool) (MigrationSet, History) {
	set := MigrationSet{Tool: tool}
	history := History{Tool: tool}
	from := ""
	for day := 1; day <= 3; day++ {
		at := time.Date(2026, 1, day, 0, 0, 0, 0, time.UTC)
		m := Migration{Name: fmt.Sprintf("%s_step%d", at.Format(migrationTimeFormat), day)}
		m.Version, _ = leadingNumber(m.Name)
		if tool == Drizzle {
			m.Version = uint64(at.UnixMilli())
		}
		m.Up = newFile(m.Name+".sql", "up "+m.Name)
		m.Down = newFile(m.Name+".down.sql", "down "+m.Name)
		set.Migrations = append(set.Migrations, m)

		version := tool.Definition().RecordedVersion(m)
		history.Rows = append(history.Rows, HistoryRow{Version: version, Name: m.Name, Finished: &at})
		history.RecordedSteps = append(history.RecordedSteps, RecordedStep{Name: m.Name, Sum: m.Up.Sum, From: from})
		from = version
	}
	if tool == GolangMigrate {
		history.Rows = history.Rows[2:]
	}
	return set, history
}

func TestDownNeverSkipsMigrationWithoutFile(t *testing.T) {
	for _, tool := range ListToolNames() {
		for _, tt := range []struct {
			name       string
			removed    int
			isAccepted bool
		}{
			{"newest", 2, false},
			{"newest, accepted", 2, true},
			{"middle", 1, false},
		} {
			t.Run(tool+"/"+tt.name, func(t *testing.T) {
				set, history := applyThreeFiles(Tool(tool))
				oldest := set.Migrations[0]
				missing := set.Migrations[tt.removed]
				set.Migrations = slices.Delete(set.Migrations, tt.removed, tt.removed+1)
				if tt.isAccepted {
					history.Accepted = []AcceptedDifference{{Name: set.CompareWith(history).MissingFromFolder[0]}}
				}

				status := set.CompareWith(history)
				version, _, _ := strings.Cut(missing.Name, "_")
				for _, got := range []string{planDown(3 - tt.removed)(status), planGoto(oldest.Name)(status)} {
					if !strings.HasPrefix(got, "no: ") || !strings.Contains(got, version) {
						t.Errorf("got %s, want a refusal that names %s", got, version)
					}
				}
			})
		}
	}
}

func TestDownStopsAtOlderMigrationWithoutFile(t *testing.T) {
	for _, tool := range []Tool{GolangMigrate, Prisma, Drizzle, Goose, Dbmate} {
		set, history := applyThreeFiles(tool)
		want := tool.Definition().RecordedVersion(set.Migrations[1])
		set.Migrations = slices.Delete(set.Migrations, 1, 2)

		steps, err := set.CompareWith(history).PlanDown(1)
		if err != nil || steps[0].To != want {
			t.Errorf("%s: got %s, want one step to %s", tool, formatSteps(steps, err), want)
		}
	}
}
