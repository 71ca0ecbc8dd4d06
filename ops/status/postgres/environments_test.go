package postgres

import (
	"cmp"
	"context"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// reportSet has all reports of a Reader on one database.
type reportSet struct {
	Status      Status
	Locks       Status
	Activity    ActivityReport
	Connections ConnectionReport
	Vacuum      VacuumReport
	Replication ReplicationReport
	Settings    SettingsReport
	Indexes     IndexReport
	Sizes       SizeReport
	Tables      TableListReport
	Table       TableReport
	Slow        SlowStatementReport
	Readiness   ReadinessReport
	Setup       SetupReport
}

func readAllReports(ctx context.Context, r *Reader) (a reportSet) {
	const name = "orders"
	a.Status, a.Locks = r.Status(ctx, name), r.Locks(ctx, name)
	a.Activity, a.Connections, a.Vacuum = r.Activity(ctx, name), r.Connections(ctx, name), r.VacuumState(ctx, name)
	a.Replication, a.Settings, a.Indexes = r.Replication(ctx, name), r.Settings(ctx, name), r.FindIndexProblems(ctx, name)
	a.Sizes, a.Tables, a.Table = r.Sizes(ctx, name), r.TableList(ctx, name), r.Table(ctx, name, "orders")
	a.Slow, a.Readiness = r.SlowStatements(ctx, name, ByTotalTime), r.Readiness(ctx, name)
	a.Setup = r.CheckSetup(ctx, name, []Duty{{Name: "read", Role: a.Status.Server.Value.User}, {Name: "migrate"}})
	return a
}

// faultsByPath lists the places in the answers that could not be read, such as "Settings.Files", with the reason and the fix.
func faultsByPath(answer any) map[string]string {
	all := map[string]string{}
	var walk func(string, reflect.Value)
	walk = func(path string, v reflect.Value) {
		if v.Kind() != reflect.Struct {
			return
		}
		for i := range v.NumField() {
			field, place := v.Type().Field(i), path
			if !field.Anonymous && field.Name != "Fault" {
				place = strings.TrimPrefix(path+"."+field.Name, ".")
			}
			if fault, is := v.Field(i), v.Field(i).Type() == reflect.TypeFor[*ops.Error]() && !v.Field(i).IsNil(); is {
				fault := fault.Interface().(*ops.Error)
				all[place] = fault.Message + " / " + fault.Hint
			}
			walk(place, v.Field(i))
		}
	}
	walk("", reflect.ValueOf(answer))
	return all
}

// missingFacts lists the answers that miss what is true in all environments: one session has locked the table orders, and another
// one waits for it.
func (r reportSet) missingFacts(holder, waiter int) (all []string) {
	for what, is := range map[string]bool{
		"who waits":         r.Status.Locks.Value.WaitingSessions == 1 && r.Locks.Locks.Value.WaitingSessions == 1 && r.Activity.Locks.Value.WaitingSessions == 1,
		"for whom":          len(r.Locks.Locks.Value.Waits) == 1 && slices.Equal(r.Locks.Locks.Value.Waits[0].BlockerPIDs, []int{holder}) && r.Locks.Locks.Value.Waits[0].PID == waiter,
		"for what":          len(r.Locks.Locks.Value.Waits) == 1 && r.Locks.Locks.Value.Waits[0].Relation == "public.orders",
		"what runs":         slices.ContainsFunc(r.Activity.Sessions.Value.Longest, func(s BusySession) bool { return s.PID == waiter }),
		"connections":       r.Connections.Connections.Value.InThisDatabase >= 3,
		"dead rows":         r.Vacuum.Tables.Value.TableCount == 2,
		"settings":          r.Settings.Settings.Value.Find("shared_buffers").FormatValue() == "16MB",
		"own settings":      !slices.ContainsFunc(r.Settings.Settings.Value.RoleSettings, func(s RoleSetting) bool { return s.Secret || s.Value == "" }),
		"redundant indexes": r.Indexes.Redundant.Value.Count == 2,
		"size":              r.Sizes.Size.Value.Bytes > 1<<20 && len(r.Sizes.Tables.Value.Largest) == 2 && r.Sizes.Tables.Value.Largest[0].Name == "public.orders",
		"the table":         r.Table.Lookup.Value.Table != nil && len(r.Table.Lookup.Value.Columns) == 2 && len(r.Table.Lookup.Value.Indexes) == 5,
		"tables":            len(r.Tables.Tables.Value.Tables) == 2 && r.Tables.Tables.Value.Tables[0].Name == "public.orders",
		"keys":              r.Readiness.Tables.Value.WithoutPrimaryKey.Count == 0,
		"throughput":        r.Status.Counters.Value.Rollbacks == 0,
	} {
		if !is {
			all = append(all, what)
		}
	}
	slices.Sort(all)
	return all
}

// The rights that pg_monitor does not include.
var faultsWithMonitor = map[string]string{
	"Settings.Files": "GRANT SELECT ON pg_file_settings", "Readiness.Passwords": "only superusers", "Status.MigrationHistory": "GRANT SELECT ON ",
}

type environment struct {
	database  string // options of CREATE DATABASE
	make      func(t *testing.T, c *privateserver.Cluster, super string) string
	statement string            // a statement that runs there
	unread    map[string]string // by place, with the reason
	hidden    []string          // facts that are reported as hidden
}

// environments are the different setups in which teams run PostgreSQL. Each creates one around a database and returns
// the URL for dbbot. What dbbot cannot see there is reported with the fix, and everything else must be read correctly.
var environments = map[string]environment{
	"a role with pg_monitor": {make: createMonitorRole, unread: faultsWithMonitor},
	"a role without rights": {
		make: func(t *testing.T, _ *privateserver.Cluster, super string) string {
			return pgtest.CreateRole(t, super, "plain")
		},
		unread: withEntries(faultsWithMonitor, "Replication.Unarchived", `GRANT pg_monitor TO "plain"`,
			"Settings.Unarchived", "GRANT pg_monitor", "Readiness.Unarchived", "GRANT pg_monitor", "Indexes.Promoted",
			"GRANT pg_monitor",
			"Status.LatentRisks.Unarchived", "GRANT pg_monitor", "Sizes.TemporaryFiles", "GRANT pg_monitor",
			"Sizes.WAL", "GRANT pg_monitor", "Sizes.Unarchived", "GRANT pg_monitor"), hidden: []string{"what runs"},
	},
	"a managed service, where the owner is no superuser": {
		make: func(t *testing.T, c *privateserver.Cluster, super string) string {
			url := pgtest.CreateRole(t, super, "owner")
			pgtest.ExecSQL(t, clustertest.Connect(t, super),
				"CREATE ROLE cloudsuperuser CREATEROLE CREATEDB IN ROLE pg_monitor, pg_signal_backend",
				"GRANT cloudsuperuser TO owner",
				"DROP EXTENSION pg_stat_statements", "CREATE SCHEMA extensions", "CREATE EXTENSION pg_stat_statements SCHEMA extensions",
				"ALTER TABLE orders OWNER TO owner", "ALTER TABLE schema_migrations OWNER TO owner",
				"REVOKE EXECUTE ON FUNCTION pg_ls_archive_statusdir() FROM pg_monitor", "REVOKE SELECT ON pg_stat_archiver, pg_replication_slots FROM PUBLIC")
			t.Cleanup(func() { pgtest.ExecInNewSession(super, "DROP ROLE cloudsuperuser") })
			return url
		},
		unread: map[string]string{
			"Settings.Files": "GRANT SELECT ON pg_file_settings", "Readiness.Passwords": "only superusers",
			"Status.Statements": `GRANT USAGE ON SCHEMA extensions TO "owner";`, "Slow.Stats": `GRANT USAGE ON SCHEMA extensions TO "owner";`,
			"Replication.Unarchived": `GRANT EXECUTE ON FUNCTION pg_ls_archive_statusdir TO "owner";`, "Replication.Archiver": `GRANT SELECT ON pg_stat_archiver TO "owner";`,
			"Status.Replication": `GRANT SELECT ON pg_replication_slots TO "owner";`, "Status.Wraparound": "pg_replication_slots", "Vacuum.Wraparound": "pg_replication_slots", "Readiness.Wraparound": "pg_replication_slots",
			"Replication.Replication": "pg_replication_slots", "Settings.Archiver": "pg_stat_archiver", "Readiness.Archiver": "pg_stat_archiver",
			"Settings.Unarchived": "pg_ls_archive_statusdir", "Readiness.Unarchived": "pg_ls_archive_statusdir",
			"Status.LatentRisks.Archiver": "pg_stat_archiver", "Status.LatentRisks.Unarchived": "pg_ls_archive_statusdir",
			"Sizes.Replication": "pg_replication_slots", "Sizes.Archiver": "pg_stat_archiver", "Sizes.Unarchived": "pg_ls_archive_statusdir",
		},
	},
	"pg_stat_statements loaded but not created": {
		make: func(t *testing.T, c *privateserver.Cluster, super string) string {
			pgtest.ExecSQL(t, clustertest.Connect(t, super), "DROP EXTENSION pg_stat_statements")
			return createMonitorRole(t, c, super)
		},
		unread: withEntries(faultsWithMonitor, "Status.Statements", "CREATE EXTENSION", "Slow.Stats", "CREATE EXTENSION"),
	},
	"role settings that change syntax and output": {
		make: func(t *testing.T, c *privateserver.Cluster, super string) string {
			url := createMonitorRole(t, c, super)
			createShadowObjects(t, super)
			settings := []string{
				"search_path = shadow, pg_catalog, public", "default_transaction_read_only = on", "work_mem = '64kB'", "statement_timeout = '100ms'", "lock_timeout = '1ms'",
				"backslash_quote = off", "quote_all_identifiers = on", "DateStyle = 'German, DMY'", "IntervalStyle = sql_standard",
				"TimeZone = 'Asia/Kathmandu'", "extra_float_digits = -10", "array_nulls = off", "default_transaction_isolation = serializable",
				"default_transaction_deferrable = on", "row_security = off", "client_min_messages = debug1",
			}
			if c.Binaries.Major < 19 { // PostgreSQL 19 has removed the old string syntax
				settings = append(settings, "standard_conforming_strings = off")
			}
			for _, setting := range settings {
				pgtest.ExecSQL(t, clustertest.Connect(t, super), "ALTER ROLE monitor SET "+setting)
			}
			return url
		}, unread: faultsWithMonitor,
	},
	"SQL_ASCII, with bytes that are no text": {
		database: "TEMPLATE template0 ENCODING 'SQL_ASCII' LC_COLLATE 'C' LC_CTYPE 'C'",
		make:     createMonitorRole, statement: "SELECT 'caf\xe9', 'caf\xc3'", unread: faultsWithMonitor,
	},
	"a neighbour in another encoding": {
		make: func(t *testing.T, c *privateserver.Cluster, super string) string {
			neighbour := pgtest.CreateShop(t, c, "TEMPLATE template0 ENCODING 'SQL_ASCII' LC_COLLATE 'C' LC_CTYPE 'C'")
			t.Cleanup(func() { pgtest.ExecInNewSession(super, "SELECT pg_stat_statements_reset()") })
			pgtest.ExecSQL(t, clustertest.Connect(t, neighbour), "SET client_encoding = SQL_ASCII",
				"SELECT 1 AS \"caf\xe9\" -- \xf0")
			return createMonitorRole(t, c, super)
		},
		unread: withEntries(faultsWithMonitor, "Status.Statements", "this database's encoding lacks", "Slow.TextFault",
			"pg_stat_statements_reset"),
	},
	"LATIN1": {
		database: "TEMPLATE template0 ENCODING 'LATIN1' LC_COLLATE 'C' LC_CTYPE 'C'",
		make: func(t *testing.T, c *privateserver.Cluster, super string) string {
			// the database's encoding cannot represent the texts of other tests
			pgtest.ExecSQL(t, clustertest.Connect(t, super), "SELECT pg_stat_statements_reset()")
			return createMonitorRole(t, c, super)
		}, unread: faultsWithMonitor,
	},
}

func withEntries(some map[string]string, more ...string) map[string]string {
	all := maps.Clone(some)
	for pair := range slices.Chunk(more, 2) {
		all[pair[0]] = pair[1]
	}
	return all
}

// createMonitorRole creates the recommended role for dbbot.
func createMonitorRole(t *testing.T, _ *privateserver.Cluster, super string) string {
	url := pgtest.CreateRole(t, super, "monitor")
	pgtest.ExecSQL(t, clustertest.Connect(t, super), "GRANT pg_monitor TO monitor")
	return url
}

// createShadowObjects creates objects with the names of system objects.
func createShadowObjects(t *testing.T, super string) {
	pgtest.ExecSQL(t, clustertest.Connect(t, super), "CREATE SCHEMA shadow", "GRANT USAGE ON SCHEMA shadow TO PUBLIC",
		"CREATE VIEW shadow.pg_locks AS SELECT 1 AS pid",
		"CREATE VIEW shadow.pg_class AS SELECT 'none' AS relname", "CREATE FUNCTION shadow.pg_database_size(name) RETURNS bigint LANGUAGE sql AS 'SELECT 1::bigint'",
		"CREATE FUNCTION shadow.never(text, text) RETURNS boolean LANGUAGE plpgsql AS 'BEGIN RAISE EXCEPTION ''shadow''; END'",
		"CREATE OPERATOR shadow.= (LEFTARG = text, RIGHTARG = text, FUNCTION = shadow.never)",
		"CREATE FUNCTION shadow.set_config(text, text, boolean) RETURNS text LANGUAGE plpgsql AS 'BEGIN RAISE EXCEPTION ''shadow''; END'")
}

// EnvironmentRun is a database in one environment, in which one session has locked the table orders and another one waits.
type EnvironmentRun struct {
	environment
	Reader               *Reader
	holderPID, waiterPID int
}

// ForEachEnvironment runs a check in each environment. It is exported for the tests in package postgres_test.
func ForEachEnvironment(t *testing.T, check func(*testing.T, EnvironmentRun)) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		for _, name := range slices.Sorted(maps.Keys(environments)) {
			t.Run(name, func(t *testing.T) {
				environment := environments[name]
				super := pgtest.CreateShop(t, c, environment.database)
				holder, waiter := clustertest.Connect(t, super), clustertest.Connect(t, super)
				pgtest.ExecSQL(t, holder, "SET client_encoding = SQL_ASCII", "CREATE INDEX one ON orders (note)",
					"CREATE INDEX two ON orders (note)",
					"CREATE INDEX three ON orders ((id + 1)) WHERE note IS NOT NULL", "CREATE INDEX four ON orders ((id + 1)) WHERE note IS NOT NULL")
				url := environment.make(t, c, super)
				pgtest.ExecSQL(t, holder, "BEGIN", "LOCK TABLE orders IN ACCESS EXCLUSIVE MODE",
					cmp.Or(environment.statement, "SELECT 1"))
				t.Cleanup(func() { _ = holder.Close(context.Background()) }) // before the roles are dropped with everything that belongs to them
				pgtest.ExecInBackground(t, waiter, "SELECT * FROM orders")
				r := newTestReader(t, withHistory(planner.GolangMigrate, Database{URL: ops.Secret(url)}))
				waitForStatus(t, r, func(s Status) bool { return s.Locks.Value.WaitingSessions == 1 || s.Locks.Fault != nil })
				check(t, EnvironmentRun{environment, r, pgtest.BackendPID(holder), pgtest.BackendPID(waiter)})
			})
		}
	})
}

func TestReportsAreCorrectWithUnusualRolesSettingsAndEncodings(t *testing.T) {
	ForEachEnvironment(t, func(t *testing.T, run EnvironmentRun) {
		a := readAllReports(t.Context(), run.Reader)
		if wrong := a.missingFacts(run.holderPID, run.waiterPID); !slices.Equal(wrong, run.hidden) {
			t.Errorf("missing facts = %q, want %q", wrong, run.hidden)
		}
		got := faultsByPath(a)
		for place, why := range got {
			if want, known := run.unread[place]; !known || !strings.Contains(why, want) {
				t.Errorf("%s has the fault %s, want %q", place, why, want)
			}
		}
		for place := range run.unread {
			if got[place] == "" {
				t.Errorf("%s has no fault, want one", place)
			}
		}
	})
}

func TestAllReportsAreReadableOnReplica(t *testing.T) {
	testkit.SkipIfShort(t)
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		// A replica refuses settings that many databases have as their default.
		_, url := pgtest.StartPrimaryAndReplica(t, c, "ALTER DATABASE postgres SET default_transaction_isolation = serializable")
		replica := newTestReader(t, withHistory(planner.GolangMigrate, Database{URL: ops.Secret(url)}))
		waitForStatus(t, replica, func(s Status) bool { return s.Replication.Value.Receiver.Streaming })
		if got := faultsByPath(readAllReports(t.Context(), replica)); len(got) > 0 {
			t.Errorf("faults on a replica = %v, want none", got)
		}
	})
}
