package postgres

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/postgres/privateserver"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// The hints of refused reads, /db diagnose and /db setup show the same statements. Once these have run, the role can see
// everything except the hashes of passwords.
func TestSetupGrantsAllMissingReadRights(t *testing.T) {
	forEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		super := createShop(t, c)
		conn := clustertest.Connect(t, super)
		execSQL(t, conn, "CREATE TABLE bills (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY)",
			"DROP EXTENSION pg_stat_statements",
			`CREATE SCHEMA "Ex tensions"`, `CREATE EXTENSION pg_stat_statements SCHEMA "Ex tensions"`)
		r := newTestReader(t, Database{URL: ops.Secret(createRole(t, super, "new one")), MigrationTool: migrate.GolangMigrate})
		before := readAllReports(t.Context(), r)
		printed := before.Setup.Missing.Value
		rights := before.Diagnosis.findStep(t, "Rights")
		for _, statement := range strings.Split(rights.Fix, "\n") {
			if !strings.Contains(printed.Script(), statement) {
				t.Errorf("the diagnosis has %s, want it in the setup script too", statement)
			}
		}
		if n := strings.Count(rights.Fix, ";"); n != 4 {
			t.Errorf("fix = %s, want 4 statements: monitor, sequences, history, schema", rights.Fix)
		}
		// a step of the setup creates this role
		t.Cleanup(func() { execInNewSession(super, "DROP OWNED BY dbbot_migrate", "DROP ROLE dbbot_migrate") })
		for _, step := range append(printed.Steps, printed.OptionalSteps...) {
			execSQL(t, conn, step.SQL)
		}
		after := readAllReports(t.Context(), r)
		got := faultsByPath(after)
		if delete(got, "Readiness.Passwords"); len(got) > 0 {
			t.Errorf("faults after the setup = %v, want none", got)
		}
		if rights := after.Diagnosis.findStep(t, "Rights"); rights.Severity != ops.OK ||
			rights.Summary != "sufficient to read everything" || rights.Fix != "" {
			t.Errorf("step = %+v, want OK without a fix", rights)
		}
		if m := after.Setup.Missing.Value; len(m.Steps)+len(m.OptionalSteps) > 0 {
			t.Errorf("missing setup = %v, want nothing", m)
		}
	})
}

func (d Diagnosis) findStep(t *testing.T, title string) DiagnosisStep {
	t.Helper()
	for _, s := range d.Steps {
		if s.Title == title {
			return s
		}
	}
	t.Fatalf("want a step %s, got %+v", title, d)
	return DiagnosisStep{}
}
