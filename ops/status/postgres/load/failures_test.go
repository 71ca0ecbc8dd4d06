package load

import (
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/status/postgres"
)

type appliedNames []string

func (a appliedNames) ListAppliedNames() []string { return a }

func TestNewestMigrationIsTheLastThatHasAppeared(t *testing.T) {
	var record failureRecord
	for _, tt := range []struct {
		name    string
		second  int64
		history any
		want    string
	}{
		{"the first reading", 1, appliedNames{"2"}, ""},
		{"two new files", 2, appliedNames{"2", "3", "4"}, "4"},
		{"an older status", 1, appliedNames{"2"}, "4"},
		{"an unread history", 3, nil, "4"},
		{"a file out of order", 4, appliedNames{"1", "2", "3", "4"}, "1"},
		{"an undone file", 5, appliedNames{"1", "2", "3"}, ""},
	} {
		var status postgres.Status
		status.At = time.Unix(tt.second, 0)
		status.MigrationHistory.Value = tt.history
		record.noteMigrations(status)
		if record.newest.Name != tt.want {
			t.Errorf("after %s: newest = %q, want %q", tt.name, record.newest.Name, tt.want)
		}
	}
}
