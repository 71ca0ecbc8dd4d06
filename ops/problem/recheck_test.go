package problem

import (
	"cmp"
	"strings"
	"testing"
	"time"
)

func TestNewerResultUpdatesOrClosesOnlyItsOwnProblem(t *testing.T) {
	known := Problem{
		Database: "shop", Kind: SessionsBlocked, Summary: "old", Since: time.Unix(1, 0), Topic: "locks", Culprit: "7",
	}

	for name, test := range map[string]struct {
		result Problem
		want   string // empty if the problem is closed
	}{
		"absent":           {Problem{}, ""},
		"continues":        {Problem{Summary: "new"}, "new"},
		"same culprit":     {Problem{Summary: "new", Culprit: "7", RaiseDelay: time.Minute}, "new"},
		"new culprit":      {Problem{Summary: "new", Culprit: "8", RaiseDelay: time.Minute}, ""},
		"topic not read":   {Problem{UnreadTopics: []string{"locks"}}, "old"},
		"another database": {Problem{Database: "staging"}, "old"},
		"another kind":     {Problem{Kind: Overloaded, Summary: "new"}, "old"},
	} {
		test.result.Database = cmp.Or(test.result.Database, known.Database)
		test.result.Kind = cmp.Or(test.result.Kind, known.Kind)

		got := ""
		for _, p := range Recheck([]Problem{known}, []Problem{test.result}) {
			got += p.Summary
			if !p.Since.Equal(known.Since) {
				t.Errorf("%s: since = %v, want %v", name, p.Since, known.Since)
			}
		}
		if got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}

func TestEachRuleIsCompleteAndDeclaredOnce(t *testing.T) {
	isDeclared := map[Kind]bool{}
	for _, d := range ListRules() {
		hasWords := d.Name != "" && d.Past != "" && strings.Count(d.Headline, "%s") == 1
		if isDeclared[d.Kind] || !hasWords || d.Question == "" || d.Urgency == 0 || d.Rank == 0 {
			t.Errorf("incomplete or repeated: %+v", d)
		}
		isDeclared[d.Kind] = true
	}
}
