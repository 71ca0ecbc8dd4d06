package postgres

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

// DDL waits for a forgotten transaction, and everybody else waits for the DDL.
func TestStatusShowsChainOfBlockedSessions(t *testing.T) {
	pgtest.ForEachVersion(t, func(t *testing.T, c *privateserver.Cluster) {
		url := pgtest.CreateShop(t, c)
		r := newTestReader(t, Database{URL: ops.Secret(url)})
		idleInTx, ddl, shopper := clustertest.Connect(t, url), clustertest.Connect(t,
			url+"&application_name=deploy"), clustertest.Connect(t, url)
		pgtest.ExecSQL(t, idleInTx, "BEGIN", "UPDATE orders SET note = 'the customer''s secret' WHERE id = 1")
		pgtest.ExecInBackground(t, ddl, "ALTER TABLE orders ADD COLUMN total int")
		waitForStatus(t, r, func(s Status) bool { return s.Locks.Value.WaitingSessions == 1 })
		pgtest.ExecInBackground(t, shopper, "SELECT count(*) FROM orders")
		s := waitForStatus(t, r, func(s Status) bool { // pg_stat_activity may show an older state than pg_locks
			l := s.Locks.Value
			return l.WaitingSessions == 2 && l.Waits[0].Waited > 0 && l.Waits[1].Waited > 0 && s.Connections.Value.Active >= 3
		})

		tree := s.Locks.Value.Tree()
		if len(tree) != 1 || tree[0].Session.PID != pgtest.BackendPID(idleInTx) || tree[0].CountWaiters() != 2 {
			t.Fatalf("tree = %+v, want one root with 2 waiters", tree)
		}
		if got := tree[0].Session; got.State != "idle in transaction" || got.Query != "UPDATE orders SET note = ? WHERE id = ?" {
			t.Errorf("root = %+v, want idle in transaction with its UPDATE", got)
		}
		second := tree[0].Waiters[0]
		if second.Session.PID != pgtest.BackendPID(ddl) || second.Session.Application != "deploy" ||
			second.Wait.Relation != "public.orders" || second.Wait.Mode != "AccessExclusiveLock" {
			t.Errorf("first waiter = %+v, %+v, want deploy, waiting for an exclusive lock on orders",
				second.Session, second.Wait)
		}
		if third := second.Waiters[0]; third.Session.PID != pgtest.BackendPID(shopper) || third.Wait.Waited <= 0 {
			t.Errorf("second waiter = %+v, want the SELECT with a waiting time", third)
		}
		if v := s.Activity.Value; v.IdleInTransaction != 1 || len(v.LongestIdle) != 1 ||
			v.LongestIdle[0].PID != pgtest.BackendPID(idleInTx) || v.LongestTransactions[0].PID != pgtest.BackendPID(idleInTx) {
			t.Errorf("activity = %+v, want the root as the only session idle in transaction", v)
		}
		if v := s.Connections.Value; v.IdleInTransaction != 1 || v.Active < 3 {
			t.Errorf("connections = %+v, want 1 idle in transaction and at least 3 active", v)
		}
	})
}

func TestStatusShowsLongestQueryAndPreparedTransaction(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := pgtest.CreateShop(t, clustertest.Start(t, pgtest.ServerSettings))
	r := newTestReader(t, Database{URL: ops.Secret(url)})
	slow := clustertest.Connect(t, url)
	pgtest.ExecSQL(t, clustertest.Connect(t, url), "BEGIN", "INSERT INTO orders VALUES (-1)", "PREPARE TRANSACTION 'left over'")
	pgtest.ExecInBackground(t, slow, "SELECT pg_sleep(600), 'swordfish'")
	s := waitForStatus(t, r, func(s Status) bool { return s.Activity.Value.Active == 1 })
	if q := s.Activity.Value.LongestQueries[0]; q.PID != pgtest.BackendPID(slow) || q.Query != "SELECT pg_sleep(?), ?" ||
		q.QueryAge <= 0 {
		t.Errorf("longest query = %+v, want the pg_sleep without values", q)
	}
	if p := s.Activity.Value.PreparedTransactions; len(p) != 1 || p[0].Name != "left over" || p[0].Age <= 0 {
		t.Errorf("prepared transactions = %+v, want one with name and age", p)
	}
	blocked := clustertest.Connect(t, url)
	pgtest.ExecInBackground(t, blocked, "INSERT INTO orders VALUES (-1)")
	s = waitForStatus(t, r, func(s Status) bool { return s.Locks.Value.WaitingSessions == 1 })
	if tree := s.Locks.Value.Tree(); len(tree) != 1 || tree[0].Session.PID != 0 ||
		tree[0].Waiters[0].Session.PID != pgtest.BackendPID(blocked) {
		t.Errorf("tree = %+v, want the INSERT behind a root without a pid", tree)
	}
	if h := s.Wraparound.Value.FreezeBlocker; h == nil {
		t.Error("freeze blocker = nil, want one")
	}
	pgtest.ExecSQL(t, clustertest.Connect(t, url), "ROLLBACK PREPARED 'left over'")
}

// A program that wanted the same advisory lock may have given up. Then nobody waits, but the next program will.
func TestStatusListsIdleAdvisoryLockHolders(t *testing.T) {
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	left := clustertest.Connect(t, url+"&application_name=prisma")
	pgtest.ExecSQL(t, left, "SELECT pg_advisory_lock(72707369)")
	pgtest.ExecSQL(t, clustertest.Connect(t, url+"&application_name=dbbot%20migrate"), "SELECT pg_advisory_lock(7)")
	s := waitForStatus(t, newTestReader(t, Database{URL: ops.Secret(url)}), func(s Status) bool {
		return len(s.Locks.Value.IdleAdvisoryHolders) > 0
	})
	if kept := s.Locks.Value.IdleAdvisoryHolders; len(kept) != 1 || kept[0].PID != pgtest.BackendPID(left) ||
		kept[0].SessionStart == nil {
		t.Errorf("idle advisory holders = %+v, want only prisma's session", kept)
	}
}

// A backup takes long, and its first session only holds the snapshot. That is no forgotten transaction.
func TestBackupSessionsDoNotCountAsIdleInTransaction(t *testing.T) {
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	for _, application := range []string{"pg_dump", "dbbot%20backup%20orders-20261222"} {
		pgtest.ExecSQL(t, clustertest.Connect(t, url+"&application_name="+application), "BEGIN", "SELECT 1")
	}
	s := waitForStatus(t, newTestReader(t, Database{URL: ops.Secret(url)}), func(s Status) bool {
		return len(s.Activity.Value.LongestTransactions) == 1
	})
	if a := s.Activity.Value; a.IdleInTransaction != 0 || len(a.LongestIdle) != 0 || !a.LongestTransactions[0].IsBackup {
		t.Errorf("activity = %+v, want only pg_dump, and no session idle in transaction", a)
	}
}

func TestActivityListsApprovedChangesButNoOtherSessionOfDbbot(t *testing.T) {
	url := clustertest.NewDatabase(t)
	for _, application := range []string{"dbbot", "dbbot%20backup%201", "dbbot%20query", "dbbot%20migration%201/a", "dbbotics"} {
		pgtest.ExecSQL(t, clustertest.Connect(t, url+"&application_name="+application), "BEGIN", "SELECT 1")
	}

	sessions := newTestReader(t, Database{URL: ops.Secret(url)}).Activity(t.Context(), "orders").Sessions.Value
	clients := ops.Map(ops.Filter(sessions.Longest, BusySession.IsClient), func(s BusySession) string { return s.Application })
	if want := []string{"dbbot migration 1/a", "dbbotics"}; !slices.Equal(clients, want) || sessions.CountByState["idle in transaction"] != 2 {
		t.Errorf("sessions = %+v, want only %q", sessions, want)
	}
}

func TestOwnSessionsAreReportedOnlyIfTheyBlockOthers(t *testing.T) {
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	clustertest.Exec(t, url, "CREATE TABLE a (); CREATE TABLE b ()")
	lock := func(application, table string) {
		conn := clustertest.Connect(t, url+"&application_name="+application).PgConn()
		conn.Exec(context.Background(), "BEGIN; LOCK "+table) // it does not wait for the answer
	}
	pgtest.ExecSQL(t, clustertest.Connect(t, url+"&application_name=web"), "BEGIN", "LOCK a")
	backup := clustertest.Connect(t, url+"&application_name=dbbot%20backup%201")
	pgtest.ExecSQL(t, backup, "BEGIN", "LOCK b IN ACCESS SHARE MODE")

	lock("dbbot%20backup%202", "a")
	lock("dbbot%20migration%201/a", "b")
	pgtest.ExecSQL(t, backup, "SET statement_timeout = '1min'",
		"DO $$ BEGIN WHILE count(*) < 2 FROM pg_locks WHERE NOT granted LOOP PERFORM pg_sleep(0.01); END LOOP; END $$")

	s := waitForStatus(t, newTestReader(t, Database{URL: ops.Secret(url)}), func(s Status) bool { return s.Locks.Value.WaitingSessions > 0 })
	if locks := s.Locks.Value; locks.WaitingSessions != 1 || !locks.IsBlocker(int(backup.PgConn().PID())) {
		t.Errorf("locks = %+v, want only the migration, which waits for the backup", locks)
	}
}

// An error or a delay in one section affects no other section, and the connection survives it.
func TestFailingStatusSectionDoesNotAffectOthers(t *testing.T) {
	testkit.SkipIfShort(t)
	r := newTestReader(t, Database{URL: ops.Secret(pgtest.CreateShop(t, pgtest.TakeServer(t)))})
	injectPreludes(r, map[string]string{"connections": "SELECT 1/0", "locks": "nonsense", "counters": "SELECT pg_sleep(60)"})
	first := readStatus(t, r)
	if got := failedSections(first); !slices.Equal(got, []string{"connections", "counters", "locks"}) {
		t.Errorf("faults = %v, want connections, counters and locks", statusFaults(first))
	}
	if f := first.Counters.Fault; f.Message != "took longer than 1 s" {
		t.Errorf("fault of the slow section = %s, want a timeout", f.Message)
	}
	if second := readStatus(t, r); second.Server.Value.BackendPID != first.Server.Value.BackendPID {
		t.Error("the backend pid changed, want the connection kept")
	}
}

// Without the transaction there would be no timeouts, so no query runs.
func TestStatusQueriesDoNotRunOutsideTransaction(t *testing.T) {
	r := newTestReader(t, Database{URL: ops.Secret(pgtest.CreateShop(t, pgtest.TakeServer(t)))})
	injectPreludes(r, map[string]string{"counters": "COMMIT"})
	s := readStatus(t, r)
	if got := failedSections(s); !slices.Equal(got, []string{"checkpoints", "freeze", "size", "statements", "tables"}) {
		t.Errorf("faults = %v, want all sections after the COMMIT", statusFaults(s))
	}
	if code := connect.SQLState(s.Size.Fault.Cause); code != "25P01" {
		t.Errorf("SQLSTATE = %s, want 25P01: no active transaction", code)
	}
}

// injectPreludes runs a statement before some sections.
func injectPreludes(r *Reader, statements map[string]string) {
	d := r.databases["orders"]
	for i, s := range d.statusQueries {
		if sql, ok := statements[s.fileName]; ok {
			d.statusQueries[i] = s.WithPreludes(sql)
		}
	}
}

// failedSections names the sections that could not be read.
func failedSections(s Status) (names []string) {
	for _, fault := range statusFaults(s) {
		name, _, _ := strings.Cut(fault, ":")
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

func TestStatusReadsMigrationHistoryOverMigrateURL(t *testing.T) {
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	plain := pgtest.CreateRole(t, url, "reads_little")
	r := newTestReader(t, withHistory(planner.GolangMigrate, Database{URL: ops.Secret(plain), MigrateURL: ops.Secret(url)}))
	for _, time := range []string{"the first time, after a refusal", "the second time, at once"} {
		if s := readStatus(t, r); s.MigrationHistory.Fault != nil || len(historyOf(s).Rows) != 1 ||
			s.Server.Value.User != "reads_little" {
			t.Errorf("%s: history = %+v, want 1 row", time, s.MigrationHistory)
		}
	}
	wrong := newTestReader(t, withHistory(planner.GolangMigrate, Database{URL: ops.Secret(plain), MigrateURL: ops.Secret(clustertest.URLForRole(t, url, "nobody_here", "swordfish"))}))
	s := readStatus(t, wrong)
	if f := s.MigrationHistory.Fault; f == nil || !strings.Contains(f.Message, "refused dbbot's password") || strings.Contains(fmt.Sprint(f), "swordfish") {
		t.Errorf("wrong migrate_url: fault = %+v, want a refused password, without the password", f)
	}
}

// If the reading role may not enter the schema of the migration history, the owner reads the history. Without an owner, the
// history is unknown, and not missing.
func TestMigrationHistoryInForbiddenSchemaIsUnknownNotMissing(t *testing.T) {
	testkit.SkipIfShort(t)
	url := pgtest.CreateShop(t, pgtest.TakeServer(t))
	pgtest.ExecSQL(t, clustertest.Connect(t, url), "CREATE SCHEMA supabase_migrations",
		"CREATE TABLE supabase_migrations.schema_migrations (version text PRIMARY KEY)",
		"INSERT INTO supabase_migrations.schema_migrations VALUES ('9')",
		"CREATE SCHEMA closed", "CREATE TABLE closed._prisma_migrations (migration_name text, finished_at timestamptz, rolled_back_at timestamptz, started_at timestamptz, checksum text, logs text)",
		"REVOKE CREATE ON SCHEMA public FROM PUBLIC", "INSERT INTO closed._prisma_migrations VALUES ('9')")
	plain := ops.Secret(pgtest.CreateRole(t, url, "stays_outside"))
	for _, tool := range []planner.Tool{planner.Supabase, planner.Prisma} {
		d := withHistory(tool, Database{URL: plain})
		if s := readStatus(t, newTestReader(t, d)); historyOf(s).TableMissing ||
			s.MigrationHistory.Fault == nil || !strings.Contains(s.MigrationHistory.Fault.Message, "no permission to read") {
			t.Errorf("%s without migrate_url: history = %+v, want a permission fault",
				tool, s.MigrationHistory)
		}
		d.MigrateURL = ops.Secret(url)
		s := readStatus(t, newTestReader(t, withHistory(tool, d)))
		if read := historyOf(s); s.MigrationHistory.Fault != nil || len(read.Rows)+len(read.OtherHistoryTables) != 1 {
			t.Errorf("%s with migrate_url: history = %+v, want its row or its table in the other schema", tool, read)
		}
	}
}
