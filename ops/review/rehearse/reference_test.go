package rehearse

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/review/lint"
	"github.com/dbbot/dbbot/ops/review/lint/schema"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

var sqlBlockPattern = regexp.MustCompile("(?s)```sql\n(.*?)```")

func TestRehearsalReportsExamplesOfReferenceButNotSaferForms(t *testing.T) {
	testkit.SkipIfShort(t)
	page, err := os.ReadFile("../../../cmd/dbbot/docs/lint-rules.md")
	testkit.FailOnError(t, err)

	_, chapter, _ := strings.Cut(string(page), "\n## Found by a rehearsal\n")
	chapter, _, _ = strings.Cut(chapter, "\n## ")
	entries := strings.Split(chapter, "\n### ")
	setup := sqlBlockPattern.FindStringSubmatch(entries[0])
	if setup == nil || len(entries) < 2 {
		t.Fatal("want a chapter with a schema and rules")
	}

	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, setup[1])
	options := sameServerOptions(t, url)

	for _, entry := range entries[1:] {
		rule, _, _ := strings.Cut(entry, "\n")
		var reported []bool
		for _, block := range sqlBlockPattern.FindAllStringSubmatch(entry, -1) {
			reported = append(reported, isReportedAfterRehearsal(t, options, rule, block[1]))
		}

		if !slices.Equal(reported, []bool{true, false}) {
			t.Errorf("%s: reported = %v, want only the first of two forms", rule, reported)
		}
	}
}

func isReportedAfterRehearsal(t *testing.T, options Options, rule, sql string) bool {
	t.Helper()
	trace := rehearseFiles(t, options, sql)
	if trace.Comparison == nil {
		t.Fatalf("%s: got %+v, want a complete rehearsal", sql, trace)
	}

	steps := parseSteps(sql)
	trace.AddToSteps(steps)

	return slices.ContainsFunc(lint.Check(steps, schema.Facts{}), func(f lint.Finding) bool { return f.Rule == rule })
}
