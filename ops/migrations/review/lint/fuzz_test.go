package lint

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

// FuzzFindingsAreCompleteAndPointIntoFile runs the rules on everything that the parser accepts, with and without facts. Every finding must point to a place
// in the file.
func FuzzFindingsAreCompleteAndPointIntoFile(f *testing.F) {
	for _, e := range examples {
		for _, sql := range append(e.reported, e.accepted...) {
			f.Add(sql)
		}
	}
	for _, sql := range measuredStatements {
		f.Add(sql)
	}
	f.Fuzz(func(t *testing.T, sql string) {
		p := parseStep(sql)
		MentionedNames([]ParsedStep{p})
		for _, facts := range []schema.Facts{sampleFacts(), {}} {
			for _, found := range Check([]ParsedStep{p}, facts) {
				if found.Statement >= len(p.Script.Statements) || found.Statement < wholeFile || found.Message == "" || found.Why == "" || found.Level == "" {
					t.Errorf("%s: got %+v, want a complete finding with a place in the file", sql, found)
				}
				if strings.ContainsAny(found.Message, "\n\x00") {
					t.Errorf("got %q, want a message of one line", found.Message)
				}
			}
		}
	})
}
