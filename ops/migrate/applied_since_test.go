package migrate

import (
	"slices"
	"testing"
	"time"
)

func TestStepsSinceListsMigrationsAppliedAfterBackup(t *testing.T) {
	t.Parallel()
	backup := time.Date(2026, 12, 1, 3, 0, 0, 0, time.UTC)
	migrations := []Migration{{Name: "8_a", Version: 8}, {Name: "9_b", Version: 9}, {Name: "10_c", Version: 10}}
	numbered := Status{Tool: GolangMigrate, Applied: migrations}
	late, early := backup.Add(time.Hour), backup.Add(-time.Hour)
	named := Status{Tool: Prisma, Applied: migrations, history: History{Rows: []HistoryRow{ // 8_a was merged late
		{Name: "9_b", Finished: &early}, {Name: "8_a", Finished: &late}, {Name: "10_c", Finished: &late, RolledBack: &late}, {Name: "10_c", Finished: &early},
	}}}
	for _, tt := range []struct {
		status  Status
		version string
		want    []string
	}{
		{numbered, "", []string{"8_a", "9_b", "10_c"}},
		{numbered, "9", []string{"10_c"}},
		{numbered, "10", nil},
		{named, "10_c", []string{"8_a"}},
	} {
		steps, err := tt.status.StepsSince(tt.version, backup)
		var names []string
		for _, s := range steps {
			names = append(names, s.Migration.Name)
		}
		if err != nil || !slices.Equal(names, tt.want) {
			t.Errorf("%s since %q: got %q, %v, want %q", tt.status.Tool, tt.version, names, err, tt.want)
		}
	}
	if _, err := numbered.StepsSince("11", backup); err == nil {
		t.Error("got no error, want one for a migration that was undone since the backup")
	}
}
