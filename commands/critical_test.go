package commands

import (
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// serverState is a state that some question calls critical, with the statements that bring a real server into this state.
type serverState struct {
	limits func(*postgres.Thresholds) // lower than usual, so that the test need not wait
	do     []string                   // statements in a session that ends
	held   []string                   // statements in a session that stays open
	as     string                     // role of that session
	waits  string                     // statement in another session
	undo   []string
}

const (
	reload    = "SELECT pg_reload_conf()"
	newWAL    = "SELECT pg_switch_wal()"
	someWAL   = "SELECT pg_logical_emit_message(false, 'test', 'x')"
	onServer  = "COPY (SELECT) TO PROGRAM 'cat > /dev/null; " // PostgreSQL reports an error if the program closes its pipe
	archiveBy = "ALTER SYSTEM SET archive_command = "
)

// archives repairs the archiving of WAL, and waits until it works.
var archives = []string{archiveBy + "'true'", reload, someWAL, newWAL, `DO $$ BEGIN
	WHILE EXISTS (SELECT FROM pg_stat_archiver WHERE last_archived_time IS NULL OR last_failed_time > last_archived_time)
		OR EXISTS (SELECT FROM pg_ls_archive_statusdir() WHERE name LIKE '%.ready') LOOP
		PERFORM pg_sleep(0.02), pg_stat_clear_snapshot();
	END LOOP;
END $$`}

var serverStates = map[string]serverState{
	"blocked": {
		limits: func(t *postgres.Thresholds) { t.BlockedCritical = 1 },
		held:   []string{"BEGIN", "UPDATE parcels SET note = 'a'"}, waits: "UPDATE parcels SET note = 'b'",
	},
	"a table that nobody can read": {
		limits: func(t *postgres.Thresholds) { t.TransactionCritical = 1 }, held: []string{"BEGIN", "LOCK TABLE parcels IN ACCESS EXCLUSIVE MODE"},
	},
	"no room for locks":     {held: []string{"SELECT count(pg_advisory_lock(n)) FROM generate_series(1, 330) n"}},
	"idle in a transaction": {limits: func(t *postgres.Thresholds) { t.IdleCritical = 1 }, held: []string{"BEGIN", "SELECT 1"}},
	"a long query":          {limits: func(t *postgres.Thresholds) { t.QueryCritical = 1 }, waits: "SELECT pg_sleep(60)"},
	"a long transaction":    {limits: func(t *postgres.Thresholds) { t.TransactionCritical = 1 }, held: []string{"BEGIN", "SELECT 1"}},
	"a sequence behind its table": {
		do:   []string{"CREATE TABLE customers (id serial PRIMARY KEY)", "INSERT INTO customers VALUES (1)"},
		undo: []string{"DROP TABLE customers"},
	},
	"a month without a partition": {
		do: []string{
			"CREATE TABLE visits (at date DEFAULT now()) PARTITION BY RANGE (at)",
			"CREATE TABLE visits_old PARTITION OF visits FOR VALUES FROM ('2020-01-01') TO ('2020-02-01')",
		},
		undo: []string{"DROP TABLE visits"},
	},
	"a forgotten prepared transaction": {
		limits: func(t *postgres.Thresholds) { t.TransactionCritical = 1 }, do: []string{"BEGIN", "SELECT 1", "PREPARE TRANSACTION 'left over'"},
		undo: []string{"ROLLBACK PREPARED 'left over'"},
	},
	"no connection left": {limits: func(t *postgres.Thresholds) { t.ConnectionsCritical = 1 }},
	"no connection left of the database": {
		do: []string{"ALTER DATABASE postgres CONNECTION LIMIT 1"}, undo: []string{"ALTER DATABASE postgres CONNECTION LIMIT -1"},
	},
	"no connection left of a role": {
		do: []string{"CREATE ROLE crowd LOGIN PASSWORD '" + clustertest.SCRAMVerifier("swordfish") + "' CONNECTION LIMIT 1"}, as: "crowd", undo: []string{"DROP ROLE crowd"},
	},
	"a synchronous replica is gone": {
		do: []string{"ALTER SYSTEM SET synchronous_standby_names = 'gone'", reload}, undo: []string{"ALTER SYSTEM RESET synchronous_standby_names", reload},
	},
	"a slot keeps WAL": {
		limits: func(t *postgres.Thresholds) { t.SlotCritical = 1 },
		do:     []string{"SELECT pg_create_physical_replication_slot('left', true)", newWAL}, undo: []string{"SELECT pg_drop_replication_slot('left')"},
	},
	"a slot is about to lose WAL": {
		do:   []string{"SELECT pg_create_physical_replication_slot('left', true)", "ALTER SYSTEM SET max_slot_wal_keep_size = '1MB'", reload, someWAL, newWAL, someWAL, newWAL},
		undo: []string{"SELECT pg_drop_replication_slot('left')", "ALTER SYSTEM RESET max_slot_wal_keep_size", reload},
	},
	"a slot has lost WAL": {
		do:   []string{"SELECT pg_create_physical_replication_slot('left', true)", "ALTER SYSTEM SET max_slot_wal_keep_size = '1MB'", reload, someWAL, newWAL, someWAL, newWAL, "CHECKPOINT"},
		undo: []string{"SELECT pg_drop_replication_slot('left')", "ALTER SYSTEM RESET max_slot_wal_keep_size", reload},
	},
	"transaction ids": {
		do:   []string{"UPDATE pg_database SET datfrozenxid = (txid_current() + 2594967296)::text::xid WHERE datname = 'postgres'"},
		undo: []string{"UPDATE pg_database SET datfrozenxid = (SELECT datfrozenxid FROM pg_database WHERE datname = 'template1') WHERE datname = 'postgres'"},
	},
	"too large": {limits: func(t *postgres.Thresholds) { t.SizeCritical = 1 }},
	"as large as Neon allows": {
		do: []string{"ALTER DATABASE postgres SET neon.max_cluster_size = '1MB'"}, undo: []string{"ALTER DATABASE postgres RESET neon.max_cluster_size"},
	},
	"no autovacuum": {do: []string{"ALTER SYSTEM SET autovacuum = off", reload}, undo: []string{"ALTER SYSTEM RESET autovacuum", reload}},
	"no archive":    {do: []string{archiveBy + "''", reload}, undo: archives},
	"never archived": {
		do: []string{archiveBy + "'false'", reload, resetArchiver, untilArchivingFails, resetArchiver, someWAL, newWAL}, undo: archives,
	},
	"no longer archived": {
		do: []string{archiveBy + "'mkdir once'", reload, someWAL, newWAL, someWAL, newWAL}, undo: append(archives, onServer+"rmdir once'"),
	},
	"WAL waits for the archive": {
		limits: func(t *postgres.Thresholds) { t.SlotCritical = 1 }, do: []string{archiveBy + untilTold, reload, someWAL, newWAL}, undo: toldThenArchives,
	},
	"WAL has waited for long": {
		do:   []string{archiveBy + untilTold, reload, someWAL, newWAL, onServer + `touch -d "2 hours ago" pg_wal/archive_status/*.ready'`},
		undo: toldThenArchives,
	},
	"a key at its end": {
		do: []string{"CREATE TABLE small (id smallserial PRIMARY KEY)", "SELECT setval('small_id_seq', 32000)"}, undo: []string{"DROP TABLE small"},
	},
	"read-only": {
		do: []string{"ALTER DATABASE postgres SET default_transaction_read_only = on"}, undo: []string{"SET default_transaction_read_only = off", "ALTER DATABASE postgres RESET default_transaction_read_only"},
	},
	"a published table without a key": {
		do: []string{"CREATE TABLE loose (n int)", "CREATE PUBLICATION all_of_it FOR TABLE loose"}, undo: []string{"DROP PUBLICATION all_of_it", "DROP TABLE loose"},
	},
	"policies that do nothing": {do: []string{"CREATE POLICY own ON parcels USING (false)"}, undo: []string{"DROP POLICY own ON parcels"}},
	"a broken configuration file": {
		do:   []string{"COPY (SELECT 'nonsense = 1') TO PROGRAM 'cat >> postgresql.conf'"},
		undo: []string{onServer + "sed -i /nonsense/d postgresql.conf'"},
	},
	"a subscription that is not running": {
		do: []string{
			"CREATE SUBSCRIPTION news CONNECTION 'dbname=gone' PUBLICATION news WITH (connect = false, slot_name = 'news')", "ALTER SUBSCRIPTION news ENABLE",
		},
		undo: []string{"ALTER SUBSCRIPTION news DISABLE", "ALTER SUBSCRIPTION news SET (slot_name = NONE)", "DROP SUBSCRIPTION news"},
	},
}

// untilTold is an archive command that waits for toldThenArchives, so that the test does not depend on the speed of the machine.
const untilTold = "'until [ -e told ]; do sleep 0.1; done'"

var toldThenArchives = slices.Concat([]string{onServer + "touch told'"}, archives, []string{onServer + "rm told'"})

// A status must begin with everything that any question calls critical. The test finds all such texts in the sources, and each of
// them needs a state here in which it appears.
func TestAStatusBeginsWithWhatIsCritical(t *testing.T) {
	clustertest.SkipIfShort(t)
	t.Parallel()
	unsaid := criticalSentences(t)
	saw := func(t *testing.T, view answer.View) {
		t.Helper()
		i := slices.IndexFunc(view.Parts, func(p answer.Part) bool {
			return p.Section != nil && p.Section.Severity == ops.Critical && strings.HasPrefix(view.Lead.String(), answer.Capitalize(p.Section.Headline()))
		})
		if i < 0 {
			t.Errorf("it does not begin with what is critical: %s", view.FormatText())
			return
		}
		text := strings.Join(view.Parts[i].Section.FormatLines(), "\n")
		maps.DeleteFunc(unsaid, func(_ string, s saidOf) bool { return s.in(text) })
	}
	url := clustertest.Start(t, map[string]string{
		"fsync": "on", "synchronous_commit": "on", "full_page_writes": "on", "archive_mode": "on", "wal_level": "logical", "max_prepared_transactions": "2", "max_connections": "20",
		"max_locks_per_transaction": "10", "superuser_reserved_connections": "1", "max_worker_processes": "4", "autovacuum_max_workers": "1", "max_wal_senders": "2",
	}).URL("postgres")
	clustertest.Exec(t, url, archiveBy+"'true'", reload, "CREATE TABLE parcels (id int PRIMARY KEY, note text)", "INSERT INTO parcels VALUES (1)")
	for name, state := range serverStates {
		t.Run(name, func(t *testing.T) {
			limits := postgres.DefaultThresholds()
			if state.limits != nil {
				state.limits(&limits)
			}
			clustertest.Exec(t, url, state.do...)
			defer clustertest.Exec(t, url, state.undo...)
			own := url
			if state.as != "" {
				own = clustertest.URLForRole(t, url, state.as, "swordfish")
			}
			held := clustertest.Connect(t, own)
			for _, sql := range state.held {
				if _, err := held.Exec(t.Context(), sql); err != nil {
					t.Fatal(err)
				}
			}
			if state.waits != "" {
				waits := clustertest.Connect(t, url)
				done := make(chan struct{})
				go func() { defer close(done); _, _ = waits.Exec(t.Context(), state.waits) }()
				defer func() { _ = waits.PgConn().CancelRequest(t.Context()); <-done }()
			}
			r, err := postgres.NewReader([]postgres.Database{{Target: orders, URL: ops.Secret(url), Thresholds: limits}}, slog.New(slog.DiscardHandler))
			if err != nil {
				t.Fatal(err)
			}
			defer r.Close()
			var view answer.View
			for deadline := time.Now().Add(time.Minute); view.Severity != ops.Critical && time.Now().Before(deadline); time.Sleep(10 * time.Millisecond) {
				view = asks(t, Tools{Targets: []ops.Target{orders}, Reader: r}, ana, "status orders")
			}
			saw(t, view)
			_ = held.Close(t.Context())
		})
	}
	for name, box := range givenStates(t) {
		t.Run(name, func(t *testing.T) {
			box.Targets = []ops.Target{orders}
			if box.Reader == nil {
				box.Reader = reading(fakeStatus{"orders": well(orders)})
			}
			saw(t, asks(t, box, ana, "status orders"))
		})
	}
	for _, at := range slices.Sorted(maps.Keys(unsaid)) {
		t.Errorf("%s: no state in which a status begins with %q", at, unsaid[at].pieces)
	}
}

const (
	resetArchiver = "SELECT pg_stat_reset_shared('archiver')"
	// The archiver may use its old command once more after a reload.
	untilArchivingFails = `DO $$ BEGIN
		WHILE (SELECT failed_count = 0 FROM pg_stat_archiver) LOOP
			PERFORM pg_logical_emit_message(false, 'test', ''), pg_switch_wal(), pg_sleep(0.1), pg_stat_clear_snapshot();
		END LOOP; END $$`
)
