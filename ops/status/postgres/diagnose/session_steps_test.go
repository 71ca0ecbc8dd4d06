package diagnose

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/history"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

func findStep(t *testing.T, d Diagnosis, title string) Step {
	t.Helper()
	for _, s := range d.Steps {
		if s.Title == title {
			return s
		}
	}
	t.Fatalf("want a step %s, got %+v", title, d)
	return Step{}
}

// /db diagnose and /db setup show the same statements, and these are enough.
func TestDiagnoseSuggestsSameGrantsAsSetup(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		super := pgtest.CreateShop(t, c)
		conn := clustertest.Connect(t, super)
		pgtest.ExecSQL(t, conn, "CREATE TABLE bills (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY)",
			"DROP EXTENSION pg_stat_statements",
			`CREATE SCHEMA "Ex tensions"`, `CREATE EXTENSION pg_stat_statements SCHEMA "Ex tensions"`)
		r := newTestDiagnoser(t,
			postgres.Database{URL: ops.Secret(pgtest.CreateRole(t, super, "new one")), History: history.Source{Tool: planner.GolangMigrate, IsBrief: true}})
		duties := []postgres.Duty{{Name: "read", Role: "new one"}, {Name: "migrate"}}
		setup := r.reader.CheckSetup(t.Context(), "orders", duties).Missing.Value

		rights := findStep(t, r.Diagnose(t.Context(), "orders"), "Rights")
		for statement := range strings.SplitSeq(rights.Fix.Verbatim(), "\n") {
			if !strings.Contains(setup.Script(), statement) {
				t.Errorf("the diagnosis has %s, want it in the setup script too", statement)
			}
		}
		if n := strings.Count(rights.Fix.Verbatim(), ";"); n != 4 {
			t.Errorf("fix = %s, want 4 statements: monitor, sequences, history, schema", rights.Fix.Verbatim())
		}

		// a step of the setup creates this role
		t.Cleanup(func() { pgtest.ExecInNewSession(super, "DROP OWNED BY dbbot_migrate", "DROP ROLE dbbot_migrate") })
		for _, step := range append(setup.Steps, setup.OptionalSteps...) {
			pgtest.ExecSQL(t, conn, step.SQL)
		}
		diagnosis := r.Diagnose(t.Context(), "orders")
		rights = findStep(t, diagnosis, "Rights")
		if diagnosis.Cause != nil || rights.Severity != ops.OK || rights.Summary != "sufficient to read everything" ||
			rights.Fix.Verbatim() != "" {
			t.Errorf("cause = %v, step = %+v, want OK without a fix", diagnosis.Cause, rights)
		}
	})
}

func TestDiagnoseWarnsThatReplicaIsReadOnly(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		// A replica refuses settings that many databases have as their default.
		_, url := pgtest.StartPrimaryAndReplica(t, c, "ALTER DATABASE postgres SET default_transaction_isolation = serializable")
		r := newTestDiagnoser(t, postgres.Database{URL: ops.Secret(url), History: history.Source{Tool: planner.GolangMigrate, IsBrief: true}})

		diagnosis := r.Diagnose(t.Context(), "orders")
		step := findStep(t, diagnosis, "Writing")
		if diagnosis.Cause != nil || step.Severity != ops.Warning || !strings.Contains(step.Summary, "a replica") {
			t.Errorf("cause = %v, step = %+v, want only a warning about a replica", diagnosis.Cause, step)
		}
	})
}

func TestDiagnoseWarnsIfFewConnectionsAreFree(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		super := pgtest.CreateShop(t, c)
		url := pgtest.CreateRole(t, super, "crowd")
		pgtest.ExecInNewSession(super, "GRANT pg_monitor TO crowd")
		r := newTestDiagnoser(t, postgres.Database{URL: ops.Secret(url)})
		for range 23 { // of 27 usable slots
			clustertest.Connect(t, url)
		}

		read := func() string { return formatDiagnosis(r.Diagnose(t.Context(), "orders")) }
		pgtest.PollUntil(t, read, func(steps string) bool { return strings.HasSuffix(steps, "Connections warning") })
	})
}

func TestDiagnoseAndSetupGrantTheConfiguredHistory(t *testing.T) {
	t.Parallel()
	super := clustertest.NewDatabase(t)
	clustertest.Exec(t, super, "CREATE TABLE applied (version bigint, dirty boolean)")
	role, url := clustertest.NewRole(t, super, "reader", "")
	source := history.Source{Tool: planner.GolangMigrate, Table: planner.HistoryTable{Name: "applied"}}
	r := newTestDiagnoser(t, postgres.Database{URL: ops.Secret(url), History: source, HistoryTable: source.Table})
	duties := []postgres.Duty{{Name: "read", Role: role}, {Name: "migrate"}}

	for _, report := range []any{
		r.reader.CheckSetup(t.Context(), "orders", duties).Missing,
		findStep(t, r.Diagnose(t.Context(), "orders"), "Rights"),
	} {
		if got := fmt.Sprintf("%+v", report); !strings.Contains(got, "GRANT SELECT ON public.applied") {
			t.Errorf("got %s, want a grant on the history", got)
		}
	}
}
