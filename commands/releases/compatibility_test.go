package releases

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/migrations/planner"
)

// golang-migrate stores no times. The time of a migration that dbbot ran also limits the times of its neighbours.
func TestUnknownMigrationTimesAreBoundedByNeighbours(t *testing.T) {
	t.Parallel()
	noon := time.Date(2026, 11, 22, 12, 0, 0, 0, time.UTC)
	ran := func(name, sql string, hours int) appliedFile {
		r := appliedFile{Name: name, File: &planner.File{SQL: []byte(sql)}}
		if hours != 0 {
			r.EndedAt = noon.Add(time.Duration(hours) * time.Hour)
		}
		return r
	}
	s := SchemaHistory{Applied: []appliedFile{
		ran("1", "ALTER TABLE a DROP x", 0), ran("2", "ALTER TABLE a DROP y", 1), ran("3", "ALTER TABLE a DROP z", 0),
		ran("4", "ALTER TABLE b DROP x", 5), ran("5", "ALTER TABLE b DROP y", 0), ran("20261224120000_late", "DROP TABLE c", 0),
	}}
	for hours, want := range map[int][2]string{ // certain breaks, and possible ones
		0: {"2 3 4 5 20261224120000_late", "1"}, 3: {"4 5 20261224120000_late", "3"}, 6: {"20261224120000_late", "5"}, 24 * 40: {"", "20261224120000_late 5"},
	} {
		found := s.migrationsSince(noon.Add(time.Duration(hours) * time.Hour))
		var maybe []string
		for _, b := range found.PossibleBreaks {
			maybe = append(maybe, b.Migration)
		}
		if got := [2]string{strings.Join(found.Names, " "), strings.Join(maybe, " ")}; got != want {
			t.Errorf("after %d hours: %q, want %q", hours, got, want)
		}
	}
}
