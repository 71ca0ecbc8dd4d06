package apply

import (
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// jobQueuesSQL has a history that dbbot can both run and watch.
const jobQueuesSQL = migratedByToolSQL + `;
CREATE SCHEMA graphile_worker CREATE TABLE migrations (id int) CREATE TABLE jobs (id serial PRIMARY KEY, task text);
CREATE FUNCTION graphile_worker.add_job(task text) RETURNS int RETURN 1;
CREATE FUNCTION graphile_worker.add_as_owner() RETURNS int SECURITY DEFINER RETURN 1;
ALTER TABLE graphile_worker.jobs ENABLE ROW LEVEL SECURITY;
CREATE POLICY mails ON graphile_worker.jobs USING (task = 'mail');
GRANT SELECT ON graphile_worker.jobs TO PUBLIC;
CREATE SCHEMA pgboss CREATE TABLE version (version int) CREATE TABLE job (id int, name text);
CREATE VIEW pgboss.names WITH (security_invoker) AS SELECT name FROM pgboss.job;
CREATE TYPE pgboss.job_state AS ENUM ('created');
CREATE SCHEMA cron CREATE TABLE plans (at date);
CREATE SCHEMA pgboss_reports CREATE TABLE totals (n int);
CREATE TABLE pgboss (n int)`

var changesBesideJobQueues = map[string]struct{ sql, want string }{
	"renamed table with a grant and a policy": {
		sql: `ALTER TABLE graphile_worker.jobs RENAME TO _private_jobs;
			CREATE VIEW graphile_worker.jobs AS SELECT id FROM graphile_worker._private_jobs`,
	},
	"replaced function": {
		sql: `DROP FUNCTION graphile_worker.add_job, graphile_worker.add_as_owner;
			CREATE FUNCTION graphile_worker.add_job(task text, priority int) RETURNS int RETURN 2`,
	},
	"columns, indexes and types": {
		sql: `ALTER TABLE pgboss.job DROP id, ADD retries int NOT NULL, ENABLE ROW LEVEL SECURITY;
			CREATE UNIQUE INDEX ON pgboss.job (name); ALTER TYPE pgboss.job_state ADD VALUE 'failed'`,
	},
	"dropped table with a grant": {sql: "DROP TABLE graphile_worker.jobs"},

	"grant on a table": {
		sql:  "GRANT INSERT ON pgboss.job TO PUBLIC",
		want: "+grants on table pgboss.job (PUBLIC: INSERT)",
	},
	"grant on a new table": {
		sql:  "CREATE TABLE pgboss.archive (); GRANT SELECT ON pgboss.archive TO PUBLIC",
		want: "+grants on table pgboss.archive (PUBLIC: SELECT)",
	},
	"wider grant on a renamed table": {
		sql:  "ALTER TABLE graphile_worker.jobs RENAME TO tasks; GRANT DELETE ON graphile_worker.tasks TO PUBLIC",
		want: "+grants on table graphile_worker.tasks (PUBLIC: DELETE + SELECT)",
	},
	"grant like that of another queue's dropped table": {
		sql:  "DROP TABLE graphile_worker.jobs; CREATE TABLE pgboss.jobs (); GRANT SELECT ON pgboss.jobs TO PUBLIC",
		want: "+grants on table pgboss.jobs (PUBLIC: SELECT)",
	},
	"grant on the schema": {
		sql:  "GRANT USAGE ON SCHEMA pgboss TO PUBLIC",
		want: "+grants on schema pgboss (PUBLIC: USAGE)",
	},
	"revoked grant": {
		sql:  "REVOKE ALL ON graphile_worker.jobs FROM PUBLIC",
		want: "-grants on table graphile_worker.jobs",
	},
	"policy": {
		sql:  "CREATE POLICY everyone ON graphile_worker.jobs USING (true)",
		want: "+policy graphile_worker.jobs.everyone",
	},
	"row security": {
		sql:  "ALTER TABLE graphile_worker.jobs DISABLE ROW LEVEL SECURITY",
		want: "table graphile_worker.jobs (row security: on → off)",
	},
	"view with the rights of its owner": {
		sql:  "ALTER VIEW pgboss.names RESET (security_invoker)",
		want: "view pgboss.names (security_invoker: on → off)",
	},
	"new function with the rights of its owner": {
		sql:  "CREATE FUNCTION pgboss.peek() RETURNS int SECURITY DEFINER RETURN 1",
		want: "+function pgboss.peek() (security definer)",
	},
	"changed function with the rights of its owner": {
		sql:  "CREATE OR REPLACE FUNCTION graphile_worker.add_as_owner() RETURNS int SECURITY DEFINER RETURN 2",
		want: "function graphile_worker.add_as_owner()",
	},
	"dropped queue": {
		sql:  "DROP SCHEMA pgboss CASCADE",
		want: "-table pgboss.job; -table pgboss.version; -type pgboss.job_state; -view pgboss.names",
	},
	"objects with similar names": {
		sql:  "ALTER TABLE cron.plans DROP at; ALTER TABLE pgboss_reports.totals DROP n; ALTER TABLE pgboss DROP n",
		want: "-column cron.plans.at; -column pgboss_reports.totals.n; -column public.pgboss.n",
	},
}

// settleDrift runs enough background checks to confirm a change, and returns the last result.
func settleDrift(t *testing.T, url string, tool planner.Tool) (result string) {
	t.Helper()
	for range requiredQuietChecks {
		result = formatDrift(checkDrift(t, url, tool, trackDrift))
	}
	return result
}

func TestJobQueueMayChangeItsDefinitionsButNotTheAccessToThem(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()

	for way, tool := range map[string]planner.Tool{"run": planner.GolangMigrate, "watched": planner.NoTool} {
		for name, change := range changesBesideJobQueues {
			t.Run(way+"/"+name, func(t *testing.T) {
				t.Parallel()
				url := clustertest.NewDatabase(t)
				clustertest.Exec(t, url, jobQueuesSQL)
				checkDrift(t, url, tool, trackDrift)
				clustertest.Exec(t, url, change.sql)

				if got := formatDrift(checkDrift(t, url, tool, (*Conn).ReadDrift)); got != change.want {
					t.Errorf("question: got %q, want %q", got, change.want)
				}
				if got := settleDrift(t, url, tool); got != change.want {
					t.Errorf("background check: got %q, want %q", got, change.want)
				}
			})
		}
	}
}

func TestBaselineFollowsTheUpgradeOfAJobQueue(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := clustertest.NewDatabase(t)
	expectAroundCheck(t, url, jobQueuesSQL, "?", "")
	expectAroundCheck(t, url, "ALTER TABLE graphile_worker.jobs RENAME TO tasks", "", "")

	const opened = "table graphile_worker.tasks (row security: on → off)"
	expectAroundCheck(t, url, "ALTER TABLE graphile_worker.tasks DISABLE ROW LEVEL SECURITY", opened, opened)
	expectAroundCheck(t, url, "ALTER TABLE graphile_worker.tasks ENABLE ROW LEVEL SECURITY", "", "")

	const added = "+function pgboss.peek() (security definer)"
	expectAroundCheck(t, url, "CREATE FUNCTION pgboss.peek() RETURNS int SECURITY DEFINER RETURN 1", added, added)
	expectAroundCheck(t, url, "DROP FUNCTION pgboss.peek", "", "")
}

func TestNewOwnerOfAJobQueuesTableIsDrift(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := clustertest.NewDatabase(t)
	expectAroundCheck(t, url, jobQueuesSQL, "?", "")

	role, _ := clustertest.NewRole(t, url, "worker", "")
	clustertest.Exec(t, url, "ALTER TABLE pgboss.job OWNER TO "+role)
	drift := checkDrift(t, url, planner.GolangMigrate, (*Conn).ReadDrift)
	if len(drift.Changed) != 1 || drift.Changed[0].Name != "owner of table pgboss.job" {
		t.Errorf("got %q, want the new owner", formatDrift(drift))
	}
}
