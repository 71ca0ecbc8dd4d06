package alarm

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/status/problem"
)

func TestNewerResultUpdatesOrClosesOnlyItsOwnProblem(t *testing.T) {
	known := problem.Problem{
		Database: "shop", Kind: problem.SessionsBlocked, Summary: "old", Since: time.Unix(1, 0),
		Topic: "locks", Culprit: "7",
	}

	for name, test := range map[string]struct {
		result problem.Problem
		want   string // empty if the problem is closed
	}{
		"absent":           {problem.Problem{}, ""},
		"continues":        {problem.Problem{Summary: "new"}, "new"},
		"same culprit":     {problem.Problem{Summary: "new", Culprit: "7", RaiseDelay: time.Minute}, "new"},
		"new culprit":      {problem.Problem{Summary: "new", Culprit: "8", RaiseDelay: time.Minute}, ""},
		"topic not read":   {problem.Problem{UnreadTopics: []string{"locks"}}, "old"},
		"another database": {problem.Problem{Database: "staging"}, "old"},
		"another kind":     {problem.Problem{Kind: problem.Overloaded, Summary: "new"}, "old"},
	} {
		test.result.Database = cmp.Or(test.result.Database, known.Database)
		test.result.Kind = cmp.Or(test.result.Kind, known.Kind)

		got := ""
		for _, p := range problem.Recheck([]problem.Problem{known}, []problem.Problem{test.result}) {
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
	isDeclared := map[problem.Kind]bool{}
	for _, d := range problem.ListRules() {
		hasWords := d.Name != "" && d.Past != "" && strings.Count(d.Headline, "%s") == 1
		if isDeclared[d.Kind] || !hasWords || d.Question == "" || d.Urgency == 0 || d.Rank == 0 {
			t.Errorf("incomplete or repeated: %+v", d)
		}
		isDeclared[d.Kind] = true
	}
}
