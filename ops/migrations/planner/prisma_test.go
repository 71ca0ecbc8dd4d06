package planner

import (
	"strings"
	"testing"
)

func TestNoPendingMigrationsHintShortensAndEscapesIgnoredFileName(t *testing.T) {
	set := MigrationSet{Tool: GolangMigrate, IgnoredFiles: []string{"a\nb" + strings.Repeat("x", 200)}}
	if why := set.CompareWith(History{}).nothingPendingHint(); strings.Contains(why, "\n") || len(why) > 200 {
		t.Errorf("got %q, want one line of at most 200 bytes", why)
	}
}
