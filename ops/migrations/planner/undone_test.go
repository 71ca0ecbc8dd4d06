package planner

import (
	"slices"
	"testing"
)

// undoLastFiles changes the results of applyThreeFiles as migrate down does.
func undoLastFiles(set MigrationSet, history History, count int) History {
	kept := len(set.Migrations) - count
	for _, m := range slices.Backward(set.Migrations[kept:]) {
		sum := Step{Migration: m, Down: true}.RecordedSum()
		step := RecordedStep{Request: 7, Name: m.Name, Sum: sum, Down: true}
		history.RecordedSteps = append(history.RecordedSteps, step)
	}

	if set.Tool == GolangMigrate {
		history.Rows = []HistoryRow{{Version: set.Tool.Definition().RecordedVersion(set.Migrations[kept-1])}}
	} else {
		history.Rows = history.Rows[:kept]
	}
	return history
}

type undoneFolder struct {
	files []Migration
	steps []RecordedStep
}

func (u *undoneFolder) editFile(index int) { u.files[index].Up = newFile("edited.sql", "SELECT 2") }

func (u *undoneFolder) addFile(sql string) {
	last := u.files[len(u.files)-1]
	later := Migration{Name: "20270101000000_later", Version: last.Version + 1e10, Up: newFile("later.sql", sql)}
	u.files = append(u.files, later)
}

func (u *undoneFolder) forgetUpSteps() {
	u.steps = slices.DeleteFunc(u.steps, func(step RecordedStep) bool { return !step.Down })
}

var undoneCases = map[string]struct {
	undoneCount         int
	change              func(*undoneFolder)
	wantUndone, wantDue int
}{
	"unchanged":            {1, func(*undoneFolder) {}, 1, 0},
	"two":                  {2, func(*undoneFolder) {}, 2, 0},
	"reverted":             {1, func(u *undoneFolder) { u.files = u.files[:2] }, 0, 0},
	"edited":               {1, func(u *undoneFolder) { u.editFile(2) }, 0, 1},
	"first of two edited":  {2, func(u *undoneFolder) { u.editFile(1) }, 1, 1},
	"second of two edited": {2, func(u *undoneFolder) { u.editFile(2) }, 1, 0},
	"followed by another":  {1, func(u *undoneFolder) { u.addFile("SELECT 3") }, 1, 0},
	"other down file":      {1, func(u *undoneFolder) { u.files[2].Down = newFile("down.sql", "SELECT 4") }, 1, 0},
	"applied by the tool":  {1, (*undoneFolder).forgetUpSteps, 1, 0},
	"applied by the tool, and edited": {
		1,
		func(u *undoneFolder) {
			u.forgetUpSteps()
			u.editFile(2)
		},
		0,
		1,
	},
	"applied by the tool, and undone by 0.18": {
		1,
		func(u *undoneFolder) {
			u.forgetUpSteps()
			u.steps[0].Sum = u.files[2].Down.Sum
		},
		1,
		0,
	},
	"undone by 0.18": {1, func(u *undoneFolder) { u.steps[3].Sum = u.files[2].Down.Sum }, 1, 0},
	"renamed": {
		1,
		func(u *undoneFolder) {
			u.addFile(string(u.files[2].Up.SQL))
			u.files = slices.Delete(u.files, 2, 3)
		},
		1,
		0,
	},
	"run again, and lost in a restore": {1, func(u *undoneFolder) { u.steps = append(u.steps, u.steps[2]) }, 0, 1},
}

func TestUndoneFileIsHeldUntilItChanges(t *testing.T) {
	for _, tool := range ListToolNames() {
		for name, tt := range undoneCases {
			set, history := applyThreeFiles(Tool(tool))
			history = undoLastFiles(set, history, tt.undoneCount)
			folder := undoneFolder{files: set.Migrations, steps: history.RecordedSteps}
			tt.change(&folder)
			set.Migrations = folder.files
			history.RecordedSteps = folder.steps

			status := set.CompareWith(history)
			undone := status.ListUndone(status.Pending)
			due := status.OmitHeld(status.Pending)
			if len(undone) != tt.wantUndone || len(due) != tt.wantDue {
				t.Errorf("%s, %s: undone = %v, due = %v, want %d and %d",
					tool, name, undone, Names(due), tt.wantUndone, tt.wantDue)
			}
		}
	}
}

func TestUndoneFileThatAnotherToolAppliesIsReportedUntilAccepted(t *testing.T) {
	for _, tool := range ListToolNames() {
		set, applied := applyThreeFiles(Tool(tool))
		history := undoLastFiles(set, applied, 1)
		expectCount := func(situation string, want int) {
			t.Helper()
			if got := set.CompareWith(history).ListReapplied(); len(got) != want {
				t.Errorf("%s, %s: got %v, want %d", tool, situation, got, want)
			}
		}
		expectCount("pending", 0)

		history.Rows = applied.Rows
		history.Accepted = []AcceptedDifference{{Name: set.Migrations[2].Name, Sum: set.Migrations[2].Up.Sum}}
		expectCount("once deferred, and applied again", 1)

		differences, err := set.CompareWith(history).PlanAcceptDifferences()
		if err != nil || len(differences) != 1 {
			t.Fatalf("%s: differences = %v, %v, want one", tool, Names(differences), err)
		}
		history.Accepted = []AcceptedDifference{{Name: differences[0].Name}}
		expectCount("accepted", 0)

		history.Accepted = nil
		history.RecordedSteps = append(history.RecordedSteps, history.RecordedSteps[2])
		expectCount("applied again by dbbot", 0)

		history.RecordedSteps = history.RecordedSteps[:4]
		set.Migrations[2].Up = newFile("edited.sql", "SELECT 2")
		expectCount("edited, and then applied", 0)
	}
}
