package rehearse

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const guardedSchemaSQL = `
CREATE TABLE secrets (id int);
ALTER TABLE secrets ENABLE ROW LEVEL SECURITY;
ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO PUBLIC;
CREATE FUNCTION idle() RETURNS event_trigger LANGUAGE plpgsql AS 'BEGIN END';
CREATE EVENT TRIGGER a_watch ON ddl_command_end EXECUTE FUNCTION idle();
CREATE FUNCTION protect() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN
	EXECUTE (SELECT format('ALTER TABLE %s ENABLE ROW LEVEL SECURITY', object_identity)
		FROM pg_event_trigger_ddl_commands() WHERE object_type = 'table');
END $$;
CREATE EVENT TRIGGER guard ON ddl_command_end WHEN TAG IN ('CREATE TABLE', 'CREATE TABLE AS')
	EXECUTE FUNCTION protect()`

func TestWarningOfOpenTableMentionsEventTriggerThatMayProtectIt(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, guardedSchemaSQL)
	planner := openForPlans(t, url)

	const mention = "Only the event trigger guard may turn on row security for the new table a."
	for _, c := range []struct {
		state, sql, want string
		level            lint.Level
	}{
		{"ENABLE", "CREATE TABLE a ()", mention, lint.Warning},
		{"ENABLE ALWAYS", "CREATE TABLE a (id int) PARTITION BY LIST (id)", mention, lint.Warning},
		{"ENABLE", "CREATE TABLE a AS TABLE secrets", mention, lint.Severe},
		{"ENABLE", "CREATE MATERIALIZED VIEW a AS TABLE secrets", "can read the copied rows", lint.Severe},
		{"ENABLE", "CREATE TABLE a (); ALTER TABLE a DISABLE ROW LEVEL SECURITY", "has no row security", lint.Warning},
		{"DISABLE", "CREATE TABLE a ()", "has no row security", lint.Warning},
	} {
		clustertest.Exec(t, url, "ALTER EVENT TRIGGER guard "+c.state)
		steps := parseSteps(c.sql)
		facts := readPlanFacts(t, planner, steps)
		facts.ExposesNewTables = true

		got := ops.Filter(lint.Check(steps, facts), func(f lint.Finding) bool { return f.Rule == "no-row-security" })
		if len(got) != 1 || got[0].Level != c.level || !strings.Contains(got[0].Message, c.want) {
			t.Errorf("%s, %s: got %+v, want %s %q", c.state, c.sql, got, c.level, c.want)
		}
	}
}
