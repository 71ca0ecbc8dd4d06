package rehearse

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

var expectedHarm = regexp.MustCompile(`(?m)^-- says: (.*)$`)

func TestCopyShowsEachLossAndLaggingSequenceOnce(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	text, err := os.ReadFile("testdata/lost_values.sql")
	testkit.FailOnError(t, err)
	parts := strings.Split(string(text), "-- file: ")

	superuserURL := clustertest.NewDatabase(t)
	owner, url := clustertest.NewRole(t, superuserURL, "owner", "CREATEDB")
	clustertest.Exec(t, superuserURL, "GRANT ALL ON SCHEMA public TO "+owner)
	clustertest.Exec(t, url, parts[0])
	rehearser, planner := newTestRehearser(t), openForPlans(t, url)

	for _, file := range parts[1:] {
		name, sql, _ := strings.Cut(file, "\n")
		t.Run(name, func(t *testing.T) {
			steps := parseSteps(expectedHarm.ReplaceAllString(sql, ""))
			trace := rehearseSteps(t, rehearser, newOptionsWithRows(url), steps)
			if trace.Effects == nil {
				t.Fatalf("the rows were not compared: %+v %s", trace.Failure, trace.noRowsText())
			}
			trace.AddToSteps(steps)

			got := listHarmsToRows(lint.Check(steps, readPlanFacts(t, planner, steps)))
			want := ops.Map(expectedHarm.FindAllStringSubmatch(sql, -1), func(m []string) string { return m[1] })
			if !slices.Equal(got, want) {
				t.Errorf("\n got %q\nwant %q", got, want)
			}
		})
	}
}

func listHarmsToRows(findings []lint.Finding) (harms []string) {
	for _, f := range findings {
		switch {
		case f.AllowReason != "":
			harms = append(harms, "allowed: "+f.Message)
		case f.LosesData:
			harms = append(harms, f.Message)
		case f.Level != lint.Note && (f.Rule == lint.SideEffectsRule || f.Rule == "numbers-begin-anew"):
			harms = append(harms, string(f.Level)+": "+f.Message)
		}
	}
	return harms
}
