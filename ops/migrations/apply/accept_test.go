package apply

import (
	"maps"
	"slices"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// An accepted difference is not reported again until the file changes once more. The tools' own tables do not change.
func TestAcceptedMigrationEditIsNotReportedUntilFileChangesAgain(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for tool, was := range map[planner.Tool]struct {
		files       fileContents
		first, rows string
	}{
		planner.GolangMigrate: {threeMigrations, "0001_orders.up.sql", "SELECT json_agg(t)::text FROM schema_migrations t"},
		planner.Prisma:        {prismaFiles, "20260101000000_orders/migration.sql", "SELECT json_agg(t)::text FROM _prisma_migrations t"},
		planner.Supabase:      {fileContents{"1_a.sql": "CREATE TABLE a ();", "2_b.sql": "CREATE TABLE b ();"}, "1_a.sql", supabaseHistorySQL},
	} {
		t.Run(string(tool), func(t *testing.T) {
			t.Parallel()
			url := clustertest.NewDatabase(t)
			if _, err := runMigrations(t, url, 1, writeFolder(t, tool, was.files), planAllUp); err != nil {
				t.Fatal(formatErrorChain(err))
			}
			rows := clustertest.QueryText(t, url, was.rows)
			with := func(sql string) planner.Status {
				squashed := maps.Clone(was.files)
				squashed[was.first] = sql
				return readStatus(t, url, writeFolder(t, tool, squashed))
			}
			differs := with("CREATE TABLE squashed ();\n")
			known, err := differs.PlanAcceptDifferences()
			if err != nil || len(differs.Edited) != 1 || len(known) != 1 {
				t.Fatalf("got %+v, %v, want one edited migration to accept", differs, err)
			}
			if err := openConn(t, url, tool, 2).AcceptDifferences(t.Context(), known); err != nil {
				t.Fatal(formatErrorChain(err))
			}
			for _, same := range []string{"CREATE TABLE squashed ();\n", "CREATE TABLE squashed ();\r\n"} {
				v := with(same)
				if _, err := v.PlanAcceptDifferences(); err == nil || len(v.Edited)+len(v.Pending)+len(v.Faults) > 0 {
					t.Errorf("accepted: %+v, want no differences", v)
				}
			}
			if v := with("CREATE TABLE squashed_again ();\n"); !slices.Equal(v.Edited, differs.Edited) {
				t.Errorf("changed again: %+v, want edited %v", v, differs.Edited)
			}
			if now := clustertest.QueryText(t, url, was.rows); now != rows {
				t.Errorf("history table changed from %s to %s, want it unchanged", rows, now)
			}
		})
	}
}
