package lint

import (
	"slices"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

// factsInWhichEveryObjectExists answers each question of the plan about the catalogue with yes.
func factsInWhichEveryObjectExists(sql string) schema.Facts {
	facts := sampleFacts()
	facts.CountedRows = map[string]int64{}
	for _, query := range ListFactQueries([]ParsedStep{parseStep(sql)}, facts).RowCounts {
		facts.CountedRows[query] = 1
	}
	facts.Objects["type public.state"] = schema.Access{
		Owner:      facts.Role,
		Dependents: []schema.Dependent{{Kind: "index", Description: "index big_open", BelongsTo: "big_open"}},
	}
	return facts
}

func TestLintPredictsNoConflictWithPartsThatPlanMayHaveRemoved(t *testing.T) {
	const policy = "CREATE POLICY p ON tenants USING (true)"
	for sql, want := range map[string]bool{
		policy:            true,
		"DROP TYPE state": true,
		"DROP TABLE tenants; CREATE TABLE tenants (id int); " + policy:                                       false,
		"ALTER TABLE tenants RENAME TO old; CREATE TABLE tenants (id int); " + policy:                        false,
		"ALTER POLICY p ON tenants USING (true); DROP TABLE tenants; CREATE TABLE tenants (); " + policy:     false,
		"DROP FUNCTION secret() CASCADE; " + policy:                                                          false,
		"DROP FUNCTION secret() CASCADE; CREATE TRIGGER t AFTER INSERT ON big EXECUTE FUNCTION notify_all()": false,
		"ALTER TABLE big DROP total; DROP TYPE state":                                                        false,
	} {
		findings := checkFiles(factsInWhichEveryObjectExists(sql), sql)
		if got := slices.ContainsFunc(findings, Finding.PredictsRefusal); got != want {
			t.Errorf("%s: predicts an error = %v, want %v\n%s", sql, got, want, formatFindings(findings))
		}
	}
}

func TestLintFindsNarrowSequenceWithoutDatabase(t *testing.T) {
	for column, want := range map[string]int{"serial": 1, "smallserial": 1, "bigserial": 0, "int": 0} {
		earlier := []ParsedStep{parseStep("CREATE TABLE visits (id " + column + " PRIMARY KEY)")}
		plan := []ParsedStep{parseStep("ALTER TABLE visits ALTER id TYPE bigint")}

		findings := findingsOfRule("sequence-ends-early", CheckHistory(earlier, [][]ParsedStep{plan}, schema.FolderFacts(false)))
		if len(findings) != want {
			t.Errorf("%s: got %d findings, want %d", column, len(findings), want)
		}
	}
}
