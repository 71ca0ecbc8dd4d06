package app

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/testkit"
)

const (
	withFolder     = `migrations: {tool: golang-migrate, dir: "${REPOSITORY}/db", rehearse: false}`
	withRepository = `migrations: {tool: golang-migrate, dir: db, ` +
		`git: {url: "${REPOSITORY}", quiet: true}, rehearse: false}`
	withModels = `migrations: {tool: prisma, dir: prisma/migrations, ` +
		`git: {url: "${REPOSITORY}", quiet: true}, rehearse: false}`
	withBackups = `backup: {store: "file://${STORE}", verify: never, limit: 24h}`
	withNeon    = "provider: neon://shop/main"
)

var problemRows = map[problem.Kind]problemRow{
	problem.Unreachable: {
		pattern: "accept",
		cause: onServer("ALTER DATABASE {shop} ALLOW_CONNECTIONS false",
			"SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = '{shop}'"),
		repair: onServer("ALTER DATABASE {shop} ALLOW_CONNECTIONS true"),
	},
	problem.RollbacksUnusual: {
		pattern: "(are|were) rolled back|rollbacks rose",
		cause:   rollBackUntilNoticed,
		repair:  commitTransactions,
	},
	problem.LimitReached: {
		pattern:  "storage limit",
		settings: []string{withNeon},
		prepare:  startNeon,
		cause:    useStoragePercent(100),
		repair:   useStoragePercent(1),
	},
	problem.LimitNear: {
		pattern:  "storage limit",
		settings: []string{withNeon},
		prepare:  startNeon,
		cause:    useStoragePercent(97),
		repair:   useStoragePercent(1),
	},
	problem.EndpointFailing: {
		pattern:  "customers cannot use",
		settings: []string{`health: ["${HEALTH_URL}"]`},
		prepare:  startHealthEndpoint,
		cause:    func(w *world) { w.isServiceDown.Store(true) },
		repair:   func(w *world) { w.isServiceDown.Store(false) },
	},
	problem.StatementsFailing: {
		pattern: "read-only",
		cause:   onServer("ALTER DATABASE {shop} SET default_transaction_read_only = on"),
		repair:  onServer("ALTER DATABASE {shop} RESET ALL"),
	},
	problem.ReleaseUnmigrated: {
		pattern:  "is live",
		settings: []string{withRepository},
		prepare:  inOrder(createRepository, startVercel),
		cause: inOrder(writeMigration("SELECT 1;"), func(w *world) {
			w.shop.Commit(w.t, "Add prices")
			w.vercel.Deploy(w.shop.NewestBuild(w.t))
		}),
		repair: asOwner("UPDATE schema_migrations SET version = 2"),
	},
	problem.ServerCrashed: {
		pattern: "PostgreSQL crashed and recovered",
		prepare: asSuperuser(simulateCrashSQL),
		cause:   asOwner("CREATE TABLE crashed ()"),
		repair:  asOwner("DROP TABLE crashed"),
	},
	problem.CriticalFinding: {
		pattern: "off for tables that have policies",
		cause:   asOwner("CREATE POLICY own_goods ON goods USING (id > 0)"),
		repair:  asOwner("DROP POLICY own_goods ON goods"),
	},
	problem.UnsafeSetup: {
		pattern: "13.23 has had no support",
		prepare: asSuperuser(simulateOldVersionSQL),
		cause:   asOwner("CREATE TABLE outdated ()"),
		repair:  asOwner("DROP TABLE outdated"),
	},
	problem.ConnectionsFull: {
		pattern:  "usable connections are in use",
		settings: []string{"status: {connections_watch: 40, connections_bad: 40}"},
		cause:    inOrder(slices.Repeat([]problemStep{openSession("SELECT 1")}, 40)...),
		repair:   endSessions,
	},
	problem.SessionsBlocked: {
		pattern:  "is blocked|keeps blocking|blocks 1",
		settings: []string{"status: {blocked_watch: 1s, blocked_bad: 1s}"},
		cause: inOrder(openSession("BEGIN; INSERT INTO goods VALUES (1)"),
			startQuery("INSERT INTO goods VALUES (1)")),
		repair: endSessions,
	},
	problem.Overloaded: {
		pattern:  "busy on average",
		settings: []string{"status: {load_watch: 0.5, load_bad: 0.5}"},
		cause: inOrder( // a session that waits for a cursor's page counts as busy, but needs no processor
			asOwner("INSERT INTO goods VALUES (1), (2)"),
			openSession("BEGIN; DECLARE c CURSOR FOR TABLE goods; FETCH c"),
			startQuery("VACUUM (FREEZE) goods")),
		repair: endSessions,
	},
	problem.IdleInTransaction: {
		pattern:  "idle in a transaction|left a transaction open",
		settings: []string{"status: {idle_in_transaction_watch: 1s, idle_in_transaction_bad: 1s}"},
		cause:    openSession("BEGIN; INSERT INTO goods VALUES (1)"),
		repair:   endSessions,
	},
	problem.ReplicationBehind: {
		pattern:  "slot forgotten",
		settings: []string{"status: {slot_bytes_bad: 1000000}"},
		cause:    inOrder(onServer("SELECT pg_create_physical_replication_slot('forgotten', true)"), addTenMegabytes),
		repair:   onServer("SELECT pg_drop_replication_slot('forgotten')"),
	},
	problem.DatabaseTooLarge: {
		pattern:  "its limit is",
		settings: []string{"status: {size_bad: 15000000}"},
		cause:    addTenMegabytes,
		repair:   asOwner("TRUNCATE goods"),
	},
	problem.TransactionIDsLow: {
		pattern: "79% of the transaction ids",
		cause:   setTransactionAge(1_700_000_000),
		repair:  setTransactionAge(0),
	},
	problem.MigrationUnfinished: {
		pattern:  "migration 1\\S* (is unfinished|failed)|dirty",
		settings: []string{withFolder},
		cause:    asOwner("UPDATE schema_migrations SET dirty = true"),
		repair:   asOwner("UPDATE schema_migrations SET dirty = false"),
	},
	problem.MigrationFailed: {
		pattern:  "The last migration on shop failed",
		settings: []string{withFolder},
		cause:    inOrder(writeMigration("SELECT 1 / count(*) FROM goods;"), requestMigration("approve")),
		repair:   writeMigration("SELECT 1;"),
	},
	problem.MigrationRejected: {
		pattern:  "A pending migration on shop was rejected",
		settings: []string{withFolder},
		cause:    inOrder(writeMigration("SELECT 1;"), rejectMigration),
		repair:   requestMigration("approve"),
	},
	problem.MigrationMissing: {
		pattern:  `needs \W?column goods.price`,
		settings: []string{withModels},
		pasted:   "The column `goods.price` does not exist in the current database.",
		prepare:  inOrder(writeModels("id BigInt @id"), createRepository),
		cause:    inOrder((*world).runChecks, mergeModels("id BigInt @id\nprice Int")),
		repair:   mergeModels("id BigInt @id"),
	},
	problem.ReleaseHeld: {
		pattern:  "1 release waits for shop",
		settings: []string{withRepository},
		prepare: inOrder(createRepository, startVercel, func(w *world) {
			const staged = "release: after migrations, vercel: {project: web, staged: true}"
			w.config = strings.Replace(w.config, "vercel: {project: web}", staged, 1)
		}),
		cause: func(w *world) {
			deployments := w.app.Scheduler.Apps[0].Deployments
			testkit.FailOnError(w.t, deployments.SetWaitForMigrations(w.t.Context(), true))

			w.shop.WriteFile(w.t, "prices.sql", "SELECT 1;")
			w.shop.Commit(w.t, "Add prices")
			w.vercel.Deploy(w.shop.NewestBuild(w.t))
			w.runChecks()
		},
		repair: func(w *world) {
			w.request("migrate accept shop")
			w.runChecks()
		},
	},
	problem.SchemaChanged: {
		pattern:  `Dropped: \W?column public.goods.name`,
		settings: []string{withFolder},
		pasted:   `ERROR: column "name" does not exist`,
		cause:    asOwner("ALTER TABLE goods RENAME name TO title"),
		repair:   asOwner("ALTER TABLE goods ADD name text"), // the added title is only a note
	},
	problem.PrivilegeLost: {
		pattern: "has lost UPDATE on public.goods",
		pasted:  "ERROR: permission denied for table goods",
		cause:   asOwner("REVOKE UPDATE ON goods FROM CURRENT_USER"),
		repair:  asOwner("GRANT UPDATE ON goods TO CURRENT_USER"),
	},
	problem.DataWiped: {
		pattern:  "rows are gone from",
		settings: []string{withFolder, withBackups},
		pasted:   `ERROR: relation "stock" does not exist`,
		prepare:  createLargeTables,
		cause:    asSuperuser("DROP TABLE stock, prices; ALTER SCHEMA public RENAME TO gone"),
		repair:   inOrder(asSuperuser("ALTER SCHEMA gone RENAME TO public"), createLargeTables),
	},
	problem.LoginRefused: {
		pattern:  "The login for migrations fails",
		settings: []string{withRepository},
		prepare:  inOrder(createRepository, startVercel),
		cause:    inOrder(changePassword, endSessions, (*world).runChecks),
		repair:   restorePassword,
	},
	problem.TaskFailing: {
		pattern:  "Vercel does not allow",
		settings: []string{withRepository},
		prepare:  inOrder(createRepository, startVercel),
		cause:    func(w *world) { w.isServiceDown.Store(true) },
		repair:   func(w *world) { w.isServiceDown.Store(false) },
	},
	problem.BackupFailed: {
		pattern:  "The last backup of shop failed",
		settings: []string{withBackups},
		cause:    inOrder(asSuperuser("REVOKE SELECT ON pg_transform FROM PUBLIC"), takeBackup), // pg_dump reads it
		repair:   inOrder(asSuperuser("GRANT SELECT ON pg_transform TO PUBLIC"), takeBackup),
	},
	problem.BackupNotStarted: {
		pattern:  "has not started",
		settings: []string{`backup: {store: "file://${STORE}", verify: never, schedule: "${SCHEDULE}"}`},
		prepare: func(w *world) {
			w.vars["SCHEDULE"] = fmt.Sprintf("0 %d * * *", time.Now().UTC().Add(-time.Hour).Hour())
		},
		cause: inOrder(takeBackup, changePassword, func(w *world) {
			w.execOnState("UPDATE dbbot.schedules SET since = since - interval '1 day' WHERE key = 'backup shop'")
		}),
		repair: restorePassword,
	},
	problem.BackupTooOld: {
		pattern:  "2 days",
		settings: []string{withBackups},
		cause: inOrder(takeBackup, editManifest(func(m *backup.Manifest) {
			m.Started = m.Started.AddDate(0, 0, -2)
		})),
		repair: takeBackup,

		isOnlyWarningInStatus: true,
	},
	problem.BackupKeyLost: {
		pattern: "no longer has the key",
		settings: []string{
			`backup: {store: "file://${STORE}", verify: never, notify: failures, encrypt_to: ["${PUBLIC_KEY}"]}`,
		},
		prepare: createBackupKey,
		cause:   inOrder(takeBackup, func(w *world) { delete(w.vars, "DBBOT_AGE_IDENTITY") }, restart),
		repair:  inOrder(func(w *world) { w.vars["DBBOT_AGE_IDENTITY"] = w.vars["PRIVATE_KEY"] }, restart),
	},
	problem.BackupUnusual: {
		pattern:  "notes disappeared",
		settings: []string{withBackups},
		cause: inOrder(asOwner("CREATE TABLE notes AS SELECT 1 AS id"), takeBackup,
			asOwner("DROP TABLE notes"), takeBackup),
		repair: releaseKeptBackup,
	},
	problem.BackupSpaceLow: {
		pattern:  "The disk of the backup store has",
		settings: []string{withBackups},
		cause:    inOrder(takeBackup, editManifest(func(m *backup.Manifest) { m.Archive.Size += 1 << 42 })),
		repair:   editManifest(func(m *backup.Manifest) { m.Archive.Size -= 1 << 42 }),

		isOnlyWarningInStatus: true,
	},
	problem.BackupStoreUnreadable: {
		pattern:  "cannot be read",
		settings: []string{withBackups},
		cause: func(w *world) {
			testkit.FailOnError(w.t, os.RemoveAll(w.shop.Store))
			testkit.FailOnError(w.t, os.Symlink(w.shop.Store, w.shop.Store))
		},
		repair: func(w *world) {
			testkit.FailOnError(w.t, os.Remove(w.shop.Store))
			testkit.FailOnError(w.t, os.Mkdir(w.shop.Store, 0o700))
		},
	},
}
