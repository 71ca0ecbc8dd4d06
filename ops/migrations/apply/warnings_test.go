package apply

import (
	"slices"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestReportHasWarningsOfServerWithoutRowValues(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	const asOtherRole = "CREATE TABLE t (); GRANT SELECT ON t TO pg_monitor; SET ROLE pg_monitor; "
	for name, test := range map[string]struct {
		sql  string
		want []string
	}{
		"a grant without effect":  {asOtherRole + "GRANT SELECT ON t TO PUBLIC; RESET ROLE;", []string{`no privileges were granted for "t"`}},
		"a notice":                {"DROP TABLE IF EXISTS missing;", nil},
		"an own transaction":      {"BEGIN; CREATE TABLE t (); COMMIT;", nil},
		"outside of transactions": {"CREATE TABLE t (id int); CREATE INDEX CONCURRENTLY ON t (id);", nil},
		"a warning for each row": {
			"DO $$ BEGIN FOR i IN 1..500 LOOP RAISE WARNING 'row % is odd', i; END LOOP; END $$;", []string{"row *** is odd"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			folder := writeFolder(t, planner.GolangMigrate, fileContents{"1_a.up.sql": test.sql})
			report, err := runMigrations(t, clustertest.NewDatabase(t), 1, folder, planAllUp)
			if err != nil || !slices.Equal(report.Warnings, test.want) {
				t.Errorf("warnings = %q, %v; want %q", report.Warnings, err, test.want)
			}
		})
	}
}
