package rehearse

import (
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// TestLintPredictsExactlyTheFilesThatServerRefuses plans the files of each history one by one, on tables with rows, and then runs them.
func TestLintPredictsExactlyTheFilesThatServerRefuses(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	for _, h := range append(readHistories(t), readHistory(t, "testdata/refused_by_rows.sql"), readHistory(t, "testdata/refused_by_names.sql")) {
		t.Run(h.name, func(t *testing.T) {
			t.Parallel()
			url := clustertest.NewDatabase(t)
			clustertest.Exec(t, url, h.seed, "ANALYZE")
			if h.role != "" {
				url = clustertest.URLForRole(t, url, h.role, "k")
			}
			conn, planner := clustertest.Connect(t, url), openForPlans(t, withApplicationName(url))
			for _, text := range h.files {
				name, sql, _ := strings.Cut(text, "\n")
				plan := parseSteps(sql)
				predicted := ""
				for _, f := range lint.Check(plan, readPlanFacts(t, planner, plan)) {
					if f.PredictsRefusal() || f.Level != lint.Note && slices.Contains(failureRules, f.Rule) {
						predicted = f.Message
					}
				}
				if _, err := conn.PgConn().Exec(t.Context(), buildResetSQL(nil)).ReadAll(); err != nil {
					t.Fatal(err)
				}
				err := runAsPlanned(t, conn, plan[0].Script, sql)
				switch {
				case err == nil && predicted != "":
					t.Errorf("%s succeeds, want no predicted refusal, got: %s", name, predicted)
				case err != nil && predicted == "":
					t.Errorf("%s fails with %v, want a predicted refusal", name, err)
				}
				if _, want, hasWant := strings.Cut(name, ", "); hasWant && want == "refused" && err == nil {
					t.Errorf("%s succeeded, want a refusal", name)
				}
				if err != nil {
					if _, err := conn.PgConn().Exec(t.Context(), "ROLLBACK").ReadAll(); err != nil {
						t.Fatal(err)
					}
				}
			}
		})
	}
}

// runAsPlanned runs a file in one transaction or, if dbbot does, one statement after the other.
func runAsPlanned(t *testing.T, conn *pgx.Conn, s script.Script, sql string) error {
	t.Helper()
	parts := []string{sql}
	if s.Mode == script.OneByOne {
		parts = nil
		for _, statement := range s.Statements {
			parts = append(parts, statement.Text)
		}
	}
	for _, part := range parts {
		if _, err := conn.PgConn().Exec(t.Context(), part).ReadAll(); err != nil {
			return err
		}
	}
	return nil
}
