package planner

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// applyFirstFile returns the history after the tool has applied the first file of a folder.
func applyFirstFile(set MigrationSet) History {
	first := set.Migrations[0]
	status := Status{Tool: set.Tool}
	row := HistoryRow{Version: status.RecordedVersion(first)}
	if !set.Tool.Definition().StoresOnlyVersion && !set.Tool.Definition().ListsOnlyVersions {
		row.Name = first.Name
		row.Checksum = status.sumAsTool(first.Up)
		row.Finished = new(time.Time)
	}
	return History{Tool: set.Tool, Rows: []HistoryRow{row}}
}

func TestPendingFileWithAppliedSQLIsCopyButCanRun(t *testing.T) {
	const applied = "20260101000000_a"
	const pending = "20260102000000_b"

	for _, definition := range supportedTools {
		for _, tt := range []struct{ appliedSQL, pendingSQL, want string }{
			{"B", "B", applied},
			{"B", "B-note", applied},
			{"B-note", "B", applied},
			{"B", "C", ""},
			{"AB", "B", ""},
			{"blank", "blank", ""},
		} {
			set := at(applied+"="+tt.appliedSQL+" "+pending+"="+tt.pendingSQL, "").load(t, definition.tool)
			status := set.CompareWith(applyFirstFile(set))
			steps, err := status.PlanUp(0, "")
			if err != nil || len(steps) != 1 {
				t.Fatalf("%s, %+v: got %d steps and %v, want one step", definition.tool, tt, len(steps), err)
			}

			names := ops.Map(status.FindAppliedCopies(steps), func(c AppliedCopy) string { return c.AppliedName })
			if got := strings.Join(names, " "); got != tt.want {
				t.Errorf("%s, %+v: got %q", definition.tool, tt, got)
			}
		}
	}
}

func TestFileIsNoCopyOfSQLThatHasNotRun(t *testing.T) {
	set := at("1_a=A 2_b=A", "").load(t, Prisma)
	edited := applyFirstFile(set)
	edited.Rows[0].Checksum = hexSum([]byte("SELECT 1;"))
	rolledBack := applyFirstFile(set)
	rolledBack.Rows[0].Finished = nil
	rolledBack.Rows[0].RolledBack = new(time.Time)

	for name, history := range map[string]History{"edited": edited, "rolled back": rolledBack, "pending": {}} {
		steps := []Step{{Migration: set.Migrations[1]}}
		if got := set.CompareWith(history).FindAppliedCopies(steps); got != nil {
			t.Errorf("%s: got %+v, want no copy", name, got)
		}
	}
}

func TestCopyOfFileThatDbbotRanIsFoundAfterItsNumberWasTaken(t *testing.T) {
	ran := twoApplied.load(t, Goose).Migrations[1]
	history := History{Tool: Goose, Rows: []HistoryRow{{Version: "1"}, {Version: "2"}}}
	history.RecordedSteps = []RecordedStep{{Name: ran.Name, Sum: ran.Up.Sum}}

	status := at("1_a=A 2_c=C 3_b=B", "").load(t, Goose).CompareWith(history)
	const want = "edited 2_c, copy 3_b of 2_b"
	if got := describeRepeats(status); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
