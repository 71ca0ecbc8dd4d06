package overview_test

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	. "github.com/dbbot/dbbot/commands/commandtest"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// serverState is a state that some question calls critical, with the statements that bring a real server into this state.
type serverState struct {
	limits      func(*postgres.Thresholds) // lower than usual, so that the test need not wait
	setup       []string                   // statements in a session that ends
	openSession []string                   // statements in a session that stays open
	role        string                     // role of that session
	waitingSQL  string                     // statement in another session
	sleepingSQL string                     // calls pg_sleep before waitingSQL begins
	cleanup     []string
}

const (
	reloadSQL            = "SELECT pg_reload_conf()"
	switchWALSQL         = "SELECT pg_switch_wal()"
	writeWALSQL          = "SELECT pg_logical_emit_message(false, 'test', 'x')"
	shellCommandSQL      = "COPY (SELECT) TO PROGRAM 'cat > /dev/null; " // PostgreSQL reports an error if the program closes its pipe
	setArchiveCommandSQL = "ALTER SYSTEM SET archive_command = "
)

// repairArchivingSQL repairs the archiving of WAL, and waits until it works.
var repairArchivingSQL = []string{setArchiveCommandSQL + "'true'", reloadSQL, writeWALSQL, switchWALSQL, `DO $$ BEGIN
	WHILE EXISTS (SELECT FROM pg_stat_archiver WHERE last_archived_time IS NULL OR last_failed_time > last_archived_time)
		OR EXISTS (SELECT FROM pg_ls_archive_statusdir() WHERE name LIKE '%.ready') LOOP
		PERFORM pg_sleep(0.02), pg_stat_clear_snapshot();
	END LOOP;
END $$`}

var serverStates = map[string]serverState{
	"blocked": {
		limits:      func(t *postgres.Thresholds) { t.BlockedCritical = 1 },
		openSession: []string{"BEGIN", "UPDATE parcels SET note = 'a'"}, waitingSQL: "UPDATE parcels SET note = 'b'",
	},
	"a table that nobody can read": {
		limits: func(t *postgres.Thresholds) { t.TransactionCritical = 1 }, openSession: []string{"BEGIN", "LOCK TABLE parcels IN ACCESS EXCLUSIVE MODE"},
	},
	"no room for locks":     {openSession: []string{"SELECT count(pg_advisory_lock(n)) FROM generate_series(1, 330) n"}},
	"idle in a transaction": {limits: func(t *postgres.Thresholds) { t.IdleCritical = 1 }, openSession: []string{"BEGIN", "SELECT 1"}},
	"a long query": {
		limits:      func(t *postgres.Thresholds) { t.QueryCritical = 1 },
		sleepingSQL: "SELECT pg_sleep(60), (SELECT count(*) FROM parcels)",
		waitingSQL:  "DO $$ BEGIN LOCK TABLE parcels; END $$",
	},
	"a long transaction": {limits: func(t *postgres.Thresholds) { t.TransactionCritical = 1 }, openSession: []string{"BEGIN", "SELECT 1"}},
	"a sequence behind its table": {
		setup: []string{
			"CREATE TABLE customers (id serial PRIMARY KEY)", "INSERT INTO customers VALUES (1), (2)",
			"INSERT INTO customers DEFAULT VALUES ON CONFLICT DO NOTHING", // an unused sequence is only a warning
		},
		cleanup: []string{"DROP TABLE customers"},
	},
	"a month without a partition": {
		setup: []string{
			"CREATE TABLE visits (at date DEFAULT now()) PARTITION BY RANGE (at)",
			"CREATE TABLE visits_old PARTITION OF visits FOR VALUES FROM ('2020-01-01') TO ('2020-02-01')",
		},
		cleanup: []string{"DROP TABLE visits"},
	},
	"a forgotten prepared transaction": {
		limits: func(t *postgres.Thresholds) { t.TransactionCritical = 1 }, setup: []string{"BEGIN", "SELECT 1", "PREPARE TRANSACTION 'left over'"},
		cleanup: []string{"ROLLBACK PREPARED 'left over'"},
	},
	"no connection left": {limits: func(t *postgres.Thresholds) { t.ConnectionsCritical = 1 }},
	"no connection left of the database": {
		setup: []string{"ALTER DATABASE postgres CONNECTION LIMIT 1"}, cleanup: []string{"ALTER DATABASE postgres CONNECTION LIMIT -1"},
	},
	"no connection left of a role": {
		setup: []string{"CREATE ROLE crowd LOGIN PASSWORD '" + clustertest.SCRAMVerifier("swordfish") + "' CONNECTION LIMIT 1"}, role: "crowd", cleanup: []string{"DROP ROLE crowd"},
	},
	"a synchronous replica is gone": {
		setup: []string{"ALTER SYSTEM SET synchronous_standby_names = 'gone'", reloadSQL}, cleanup: []string{"ALTER SYSTEM RESET synchronous_standby_names", reloadSQL},
	},
	"a slot keeps WAL": {
		limits: func(t *postgres.Thresholds) { t.SlotCritical = 1 },
		setup:  []string{"SELECT pg_create_physical_replication_slot('left', true)", switchWALSQL}, cleanup: []string{"SELECT pg_drop_replication_slot('left')"},
	},
	"a slot is about to lose WAL": {
		setup:   []string{"SELECT pg_create_physical_replication_slot('left', true)", "ALTER SYSTEM SET max_slot_wal_keep_size = '1MB'", reloadSQL, writeWALSQL, switchWALSQL, writeWALSQL, switchWALSQL},
		cleanup: []string{"SELECT pg_drop_replication_slot('left')", "ALTER SYSTEM RESET max_slot_wal_keep_size", reloadSQL},
	},
	"a slot has lost WAL": {
		setup:   []string{"SELECT pg_create_physical_replication_slot('left', true)", "ALTER SYSTEM SET max_slot_wal_keep_size = '1MB'", reloadSQL, writeWALSQL, switchWALSQL, writeWALSQL, switchWALSQL, "CHECKPOINT"},
		cleanup: []string{"SELECT pg_drop_replication_slot('left')", "ALTER SYSTEM RESET max_slot_wal_keep_size", reloadSQL},
	},
	"transaction ids": {
		setup:   []string{"UPDATE pg_database SET datfrozenxid = (txid_current() + 2594967296)::text::xid WHERE datname = 'postgres'"},
		cleanup: []string{"UPDATE pg_database SET datfrozenxid = (SELECT datfrozenxid FROM pg_database WHERE datname = 'template1') WHERE datname = 'postgres'"},
	},
	"too large": {limits: func(t *postgres.Thresholds) { t.SizeCritical = 1 }},
	"as large as Neon allows": {
		setup: []string{"ALTER DATABASE postgres SET neon.max_cluster_size = '1MB'"}, cleanup: []string{"ALTER DATABASE postgres RESET neon.max_cluster_size"},
	},
	"no autovacuum": {setup: []string{"ALTER SYSTEM SET autovacuum = off", reloadSQL}, cleanup: []string{"ALTER SYSTEM RESET autovacuum", reloadSQL}},
	"no archive":    {setup: []string{setArchiveCommandSQL + "''", reloadSQL}, cleanup: repairArchivingSQL},
	"never archived": {
		setup: []string{setArchiveCommandSQL + "'false'", reloadSQL, resetArchiverSQL, awaitArchiveFailureSQL, resetArchiverSQL, writeWALSQL, switchWALSQL}, cleanup: repairArchivingSQL,
	},
	"no longer archived": {
		setup: []string{setArchiveCommandSQL + "'mkdir once'", reloadSQL, writeWALSQL, switchWALSQL, writeWALSQL, switchWALSQL}, cleanup: append(repairArchivingSQL, shellCommandSQL+"rmdir once'"),
	},
	"WAL waits for the archive": {
		limits: func(t *postgres.Thresholds) { t.SlotCritical = 1 }, setup: []string{setArchiveCommandSQL + blockingArchiveCommand, reloadSQL, writeWALSQL, switchWALSQL}, cleanup: unblockArchivingSQL,
	},
	"WAL has waited for long": {
		setup:   []string{setArchiveCommandSQL + blockingArchiveCommand, reloadSQL, writeWALSQL, switchWALSQL, shellCommandSQL + `touch -d "2 hours ago" pg_wal/archive_status/*.ready'`},
		cleanup: unblockArchivingSQL,
	},
	"a key at its end": {
		setup: []string{"CREATE TABLE small (id smallserial PRIMARY KEY)", "SELECT setval('small_id_seq', 32000)"}, cleanup: []string{"DROP TABLE small"},
	},
	"read-only": {
		setup: []string{"ALTER DATABASE postgres SET default_transaction_read_only = on"}, cleanup: []string{"SET default_transaction_read_only = off", "ALTER DATABASE postgres RESET default_transaction_read_only"},
	},
	"a published table without a key": {
		setup: []string{"CREATE TABLE loose (n int)", "CREATE PUBLICATION all_of_it FOR TABLE loose"}, cleanup: []string{"DROP PUBLICATION all_of_it", "DROP TABLE loose"},
	},
	"a table that the API can change": {
		setup: []string{"CREATE ROLE anon", "GRANT ALL ON parcels TO anon"}, cleanup: []string{"DROP OWNED BY anon", "DROP ROLE anon"},
	},
	"policies that do nothing": {setup: []string{"CREATE POLICY own ON parcels USING (false)"}, cleanup: []string{"DROP POLICY own ON parcels"}},
	"a broken configuration file": {
		setup:   []string{"COPY (SELECT 'nonsense = 1') TO PROGRAM 'cat >> postgresql.conf'"},
		cleanup: []string{shellCommandSQL + "sed -i.old /nonsense/d postgresql.conf'"},
	},
	"a subscription that is not running": {
		setup: []string{
			"CREATE SUBSCRIPTION news CONNECTION 'dbname=gone' PUBLICATION news WITH (connect = false, slot_name = 'news')", "ALTER SUBSCRIPTION news ENABLE",
		},
		cleanup: []string{"ALTER SUBSCRIPTION news DISABLE", "ALTER SUBSCRIPTION news SET (slot_name = NONE)", "DROP SUBSCRIPTION news"},
	},
}

// blockingArchiveCommand is an archive command that waits for unblockArchivingSQL, so that the test does not
// depend on the speed of the machine.
const blockingArchiveCommand = "'until [ -e told ]; do sleep 0.1; done'"

var unblockArchivingSQL = slices.Concat([]string{shellCommandSQL + "touch told'"}, repairArchivingSQL, []string{shellCommandSQL + "rm told'"})

// A status must begin with everything that any question calls critical. The test finds all such texts in the sources, and each of
// them needs a state here in which it appears.
func TestStatusBeginsWithEveryKindOfCriticalFinding(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	uncovered := criticalSentences(t)
	observed := func(t *testing.T, view answer.View) {
		t.Helper()
		first := view.Parts[0].Section
		if first.Severity != ops.Critical || view.FirstAnswer().Severity != ops.Critical {
			t.Errorf("status = %s\nwant it to begin with a critical finding", view.FormatText())
			return
		}
		if first.ID == "app_failure" { // it summarises the finding that follows
			first = view.Parts[1].Section
		}
		text := strings.Join(first.FormatLines(), "\n")
		maps.DeleteFunc(uncovered, func(_ string, s criticalText) bool { return s.appearsIn(text) })
	}
	url := clustertest.Start(t, map[string]string{
		"fsync": "on", "synchronous_commit": "on", "full_page_writes": "on", "archive_mode": "on", "wal_level": "logical", "max_prepared_transactions": "2", "max_connections": "20",
		"max_locks_per_transaction": "10", "superuser_reserved_connections": "1", "max_worker_processes": "4", "autovacuum_max_workers": "1", "max_wal_senders": "2",
	}).URL("postgres")
	clustertest.Exec(t, url, setArchiveCommandSQL+"'true'", reloadSQL, "CREATE TABLE parcels (id int PRIMARY KEY, note text)", "INSERT INTO parcels VALUES (1)")
	for name, state := range serverStates {
		t.Run(name, func(t *testing.T) {
			limits := postgres.DefaultThresholds()
			if state.limits != nil {
				state.limits(&limits)
			}
			clustertest.Exec(t, url, state.setup...)
			defer clustertest.Exec(t, url, state.cleanup...)
			own := url
			if state.role != "" {
				own = clustertest.URLForRole(t, url, state.role, "swordfish")
			}
			held := clustertest.Connect(t, own)
			for _, sql := range state.openSession {
				if _, err := held.Exec(t.Context(), sql); err != nil {
					t.Fatal(err)
				}
			}
			for _, sql := range ops.Filter([]string{state.sleepingSQL, state.waitingSQL}, func(sql string) bool { return sql != "" }) {
				waits := clustertest.Connect(t, url)
				done := make(chan struct{})
				go func() { defer close(done); _, _ = waits.Exec(t.Context(), sql) }()
				defer func() { _ = waits.PgConn().CancelRequest(t.Context()); <-done }()
				clustertest.WaitUntil(t, "the session waits", func() bool {
					const countSQL = "SELECT count(*)::text FROM pg_stat_activity WHERE wait_event_type IN ('Lock', 'Timeout') AND pid = "
					return clustertest.QueryText(t, url, countSQL+fmt.Sprint(waits.PgConn().PID())) == "1"
				})
			}
			r, err := postgres.NewReader([]postgres.Database{{Target: Orders, URL: ops.Secret(url), Thresholds: limits}}, slog.New(slog.DiscardHandler))
			if err != nil {
				t.Fatal(err)
			}
			defer r.Close()
			tools := Tools{Targets: []ops.Target{Orders}}
			tools.ReadStatus = r.Status

			var view answer.View
			for deadline := time.Now().Add(time.Minute); view.Severity != ops.Critical && time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
				view = Ask(t, tools, Ana, "status orders")
			}
			observed(t, view)
			_ = held.Close(t.Context())
		})
	}
	for name, tools := range simulatedStates(t) {
		t.Run(name, func(t *testing.T) {
			tools.Targets = []ops.Target{Orders}
			if tools.ReadStatus == nil {
				tools.SetStatus(FakeStatus{"orders": HealthyStatus(Orders)})
			}
			observed(t, Ask(t, tools, Ana, "status orders"))
		})
	}
	for _, at := range slices.Sorted(maps.Keys(uncovered)) {
		t.Errorf("%s: got no test state whose status begins with %q, want one", at, uncovered[at].pieces)
	}
}

const (
	resetArchiverSQL = "SELECT pg_stat_reset_shared('archiver')"
	// The archiver may use its old command once more after a reload.
	awaitArchiveFailureSQL = `DO $$ BEGIN
		WHILE (SELECT failed_count = 0 FROM pg_stat_archiver) LOOP
			PERFORM pg_logical_emit_message(false, 'test', ''), pg_switch_wal(), pg_sleep(0.1), pg_stat_clear_snapshot();
		END LOOP; END $$`
)
