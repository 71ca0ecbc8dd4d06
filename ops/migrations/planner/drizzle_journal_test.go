package planner

import (
	"strings"
	"testing"
)

func TestInvalidDrizzleJournalFaultNamesLine(t *testing.T) {
	t.Parallel()
	for journal, want := range map[string]string{
		"":                                     "is not valid JSON (line 1)",
		"{\n\"entries\": [\n{},\n]}":           "is not valid JSON (line 4)",
		"{\r\n\"entries\": [\r\n":              "is not valid JSON (line 2)",
		"{\n\"dialect\": \"a\nb\"}":            "is not valid JSON (line 2)",
		"{\"entries\": [\n{\"when\": \"1\"}]}": "has a value of the wrong type (line 2)",
		"{\n\n<<<<<<< HEAD\n":                  "has an unresolved merge conflict (line 3)",
	} {
		faults := loadDrizzleFiles(t, map[string]string{"meta/_journal.json": journal}).Faults
		if len(faults) != 1 || !strings.Contains(faults[0], want) {
			t.Errorf("%q: faults = %q, want one with %q", journal, faults, want)
		}
	}
}
