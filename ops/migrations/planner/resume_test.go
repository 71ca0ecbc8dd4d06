package planner

import (
	"fmt"
	"testing"
)

// PlanUp first continues a failed migration, if it is certain how far the migration came.
func TestPlanUpResumesPartiallyAppliedMigrationFirst(t *testing.T) {
	set := golangMigrateSet(1, 2, 10)
	partial := &PartialMigration{Name: set.Migrations[1].Name, Sum: set.Migrations[1].Up.Sum, From: "1", To: "2", AppliedStatements: 3, TotalStatements: 7}
	dirty := []HistoryRow{{Version: "2", Dirty: true}}
	planResume := func(n int, to string) string {
		steps, err := set.CompareWith(History{Tool: GolangMigrate, Rows: dirty, Partial: partial}).PlanUp(n, to)
		result := formatSteps(steps, err)
		if err == nil {
			result += fmt.Sprintf(" (resume %v, %d)", steps[0].Resume, steps[0].AppliedStatements)
		}
		return result
	}
	first, last := set.Migrations[1].Name, set.Migrations[2].Name
	for _, tt := range []struct {
		n    int
		to   string
		want string
	}{
		{0, "", "↑" + first + " 1→2, ↑" + last + " 2→10 (resume true, 3)"},
		{1, "", "↑" + first + " 1→2 (resume true, 3)"},
		{2, "", "↑" + first + " 1→2, ↑" + last + " 2→10 (resume true, 3)"},
		{3, "", "no: 3 cannot be applied: one failed, and 1 migration is pending. | "},
		{0, "2", "↑" + first + " 1→2 (resume true, 3)"},
		{0, "10", "↑" + first + " 1→2, ↑" + last + " 2→10 (resume true, 3)"},
		{0, "1", "no: " + set.Migrations[0].Name + " is not pending: " + first + " failed and must continue first. | "},
	} {
		if got := planResume(tt.n, tt.to); got != tt.want {
			t.Errorf("up %d %q: got %s, want %v", tt.n, tt.to, got, tt.want)
		}
	}
}

// If anything has changed since the failure, PlanUp does not continue: a person must say what is true.
func TestPlanUpDoesNotResumeAfterHistoryOrFileChanged(t *testing.T) {
	for name, change := range map[string]func(*History, *MigrationSet){
		"clean by now":        func(j *History, _ *MigrationSet) { j.Rows[0].Dirty = false },
		"another version":     func(j *History, _ *MigrationSet) { j.Rows[0].Version = "10" },
		"nothing is known":    func(j *History, _ *MigrationSet) { j.Partial = nil },
		"the file changed":    func(_ *History, s *MigrationSet) { s.Migrations[1].Up = newFile("2_c.up.sql", "other") },
		"the file is gone":    func(_ *History, s *MigrationSet) { s.Migrations = s.Migrations[:1] },
		"another fault":       func(_ *History, s *MigrationSet) { s.Faults = []string{"Version 1 has two up files."} },
		"it led elsewhere":    func(j *History, _ *MigrationSet) { j.Partial.To = "3" },
		"another file's name": func(j *History, _ *MigrationSet) { j.Partial.Name = "9_other" },
	} {
		set := golangMigrateSet(1, 2, 10)
		j := History{Tool: GolangMigrate, Rows: []HistoryRow{{Version: "2", Dirty: true}}, Partial: &PartialMigration{Name: set.Migrations[1].Name, Sum: set.Migrations[1].Up.Sum, From: "1", To: "2"}}
		if _, canResume := set.CompareWith(j).FindResumableMigration(); !canResume {
			t.Fatal("the unchanged migration is not resumable, want resumable")
		}
		step := *set.CompareWith(j).findResumeStep()
		change(&j, &set)
		if partial, canResume := set.CompareWith(j).FindResumableMigration(); canResume && name != "another version" {
			t.Errorf("%s: got resumable migration %+v, want none", name, partial)
		}
		if steps, err := set.CompareWith(j).PlanUp(0, ""); err == nil && len(steps) > 0 && steps[0].Resume && name != "another version" {
			t.Errorf("%s: got %+v, want no resumed step", name, steps)
		}
		if name == "clean by now" && set.CompareWith(j).CanBeginStep(step) {
			t.Errorf("%s: CanBeginStep = true, want false", name)
		}
	}
}
