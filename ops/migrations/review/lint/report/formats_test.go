package report

import (
	"io"
	"slices"
	"strings"
	"testing"
)

func TestGitLabFingerprintsAreDistinctAndIndependentOfWording(t *testing.T) {
	t.Parallel()
	fingerprints := func(wording string) (all []string) {
		r := Report{Findings: []Finding{
			{Rule: "drop-column", File: "1.sql", Line: 1, Table: "public.a"},
			{Rule: "drop-column", File: "1.sql", Line: 1, Table: "public.a"},
			{Rule: "drop-column", File: "1.sql", Line: 1, Table: "public.b"},
			{Rule: "drop-column", File: "1.sql", Line: 2, Table: "public.a"},
			{Rule: "drop-column", File: "2.sql", Line: 1, Table: "public.a"},
			{Rule: "folder"},
		}}
		for i := range r.Findings {
			r.Findings[i].What, r.Findings[i].Why, r.Findings[i].Safe = wording, wording, wording
		}
		for _, issue := range r.formatGitLab() {
			all = append(all, issue["fingerprint"].(string))
		}
		return all
	}

	before, after := fingerprints("Old words."), fingerprints("New words.")
	if !slices.Equal(before, after) {
		t.Errorf("fingerprints with new wording = %v, want %v", after, before)
	}
	if distinct := slices.Compact(slices.Sorted(slices.Values(before))); len(distinct) != len(before) {
		t.Errorf("got %d distinct fingerprints, want %d", len(distinct), len(before))
	}
}

func TestTextAndGitHubFormatsEscapeControlCharactersInSaferSQL(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{
		"a\x1b[2Jb":  `a\u001b[2Jb`,
		"a\rb":       `a\u000db`,
		"a\u009bb":   `a\u009bb`,
		"a\u202eb":   `a\u202eb`,
		"ä\t\u200db": "ä\t\u200db",
	} {
		for _, format := range []string{"text", "github"} {
			r := Report{Findings: []Finding{{Rule: "drop-table", Safe: `DROP TABLE "` + name + `";`}}}
			var output strings.Builder
			if err := r.Print(&output, io.Discard, format); err != nil {
				t.Fatal(err)
			}
			if !strings.Contains(output.String(), want) {
				t.Errorf("%s output = %q, want it to contain %q", format, output.String(), want)
			}
		}
	}
}
