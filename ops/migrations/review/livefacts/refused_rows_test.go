package livefacts

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// PostgreSQL then runs each file, to confirm the expected result.
func TestCastsAndWritesAreRefusedAcceptedOrCalledUnchecked(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()

	text, err := os.ReadFile("testdata/casts_and_writes.sql")
	testkit.FailOnError(t, err)
	parts := strings.Split(string(text), "\n-- want: ")

	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, parts[0])
	session := clustertest.Connect(t, url)
	conn, err := apply.Open(t.Context(), apply.Options{URL: ops.Secret(url), Tool: planner.GolangMigrate})
	testkit.FailOnError(t, err)
	defer conn.Close()

	for _, part := range parts[1:] {
		want, sql, _ := strings.Cut(part, "\n")
		if got := judgeRows(t, conn, sql); !strings.HasPrefix(got, want) {
			t.Errorf("%s\ngot  %s\nwant %s", sql, got, want)
		}

		_, err := session.Exec(t.Context(), "BEGIN;"+sql)
		hasFailed := err != nil
		if want != "unchecked" && hasFailed != strings.HasPrefix(want, "severe") {
			t.Errorf("%s\nPostgreSQL's error is %v, which contradicts %q", sql, err, want)
		}

		_, err = session.Exec(t.Context(), "ROLLBACK")
		testkit.FailOnError(t, err)
	}
}

// judgeRows returns the only finding about conflicting rows, "unchecked" or "OK".
func judgeRows(t *testing.T, conn *apply.Conn, sql string) string {
	t.Helper()

	file := &planner.File{SQL: []byte(sql)}
	steps := lint.ParseSteps([]planner.Step{{Migration: planner.Migration{Up: file}}})
	reader := NewReader(conn)
	reader.useSample = &useSample{} // so that it does not watch the test's own session
	facts, err := reader.ReadPlanFacts(t.Context(), lint.MentionedRelations(steps), steps)
	testkit.FailOnError(t, err)

	findings, work := lint.CheckAndEstimate(steps, facts)
	findings = ops.Filter(findings, func(f lint.Finding) bool { return f.Rule == "rows-in-the-way" })
	if len(findings) > 1 {
		t.Errorf("%s\ngot %+v, want at most one finding", sql, findings)
	}

	switch {
	case len(findings) > 0 && strings.Contains(findings[0].OffendingRowsSQL, "hunter2"):
		return "a query with a password"
	case len(findings) > 0:
		return string(findings[0].Level) + " " + findings[0].Message
	case slices.ContainsFunc(work[0], func(w lint.StatementWork) bool { return w.HasUncheckedRows }):
		return "unchecked"
	}
	return "OK"
}
