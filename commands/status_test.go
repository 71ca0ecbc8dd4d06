package commands

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/overview"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/postgres"
)

type fakeStatus map[string]postgres.Status

func (f fakeStatus) Status(_ context.Context, database string) postgres.Status { return f[database] }

type fakeProcess struct{}

func (fakeProcess) ReadProcessState() overview.ProcessState {
	return overview.ProcessState{StartedAt: time.Now().Add(-25 * time.Hour), ActiveCommands: 1, AnsweredCommands: 4711}
}

const (
	seconds = ops.Duration(time.Second)
	minutes = ops.Duration(time.Minute)
	days    = ops.Duration(24 * time.Hour)
)

// healthyStatus is a database without any problem.
func healthyStatus(target ops.Target) postgres.Status {
	s := postgres.Status{ReportHeader: postgres.ReportHeader{Target: target, Thresholds: postgres.DefaultThresholds(), At: noon, Took: 12 * time.Millisecond}}
	s.Server.Value = postgres.Server{Version: "17.6 (Debian 17.6-1.pgdg12+1)", Uptime: 12 * days, User: "dbbot", SeesAllSessions: true}
	s.Connections.Value = postgres.Connections{
		Used: 23, InThisDatabase: 20, Active: 2, Idle: 21, Max: 100, Reserved: 3,
		TopClients: []postgres.ClientSessions{{User: "shop", Application: "web", Sessions: 18}},
	}
	s.Counters.Value = postgres.Counters{
		CounterValues: postgres.CounterValues{Commits: 9_000_000, Rollbacks: 1200, BlocksRead: 20_000, BlocksHit: 80_000_000}, SinceReset: 30 * days,
		Recent: &postgres.CounterValues{Commits: 6000, Rollbacks: 3, BlocksRead: 5, BlocksHit: 400_000}, RecentPeriod: 30 * seconds,
	}
	s.Wraparound.Value = postgres.Wraparound{XIDAge: 150_000_000}
	s.Checkpoints.Value = postgres.Checkpoints{Timed: 8000, Requested: 12, SinceReset: 30 * days}
	s.Statements.Value = postgres.Statements{SinceReset: 2 * days, TotalTime: 90 * minutes, Top: []postgres.Statement{
		{Calls: 120_000, TotalTime: 60 * minutes, Query: "SELECT * FROM orders WHERE customer = $1"},
		{Calls: 1, TotalTime: 2 * minutes, Query: "VACUUM orders"},
	}}
	s.Tables.Value = postgres.TableEstimates{TotalBytes: 12 << 30, Largest: []postgres.TableEstimate{{Name: "public.orders", Bytes: 9 << 30}, {Name: "public.items", Bytes: 2 << 30}}}
	s.Size.Value = postgres.Size{Bytes: 13 << 30, Growth: &postgres.Growth{Bytes: 40 << 20, Period: 60 * minutes}}
	s.MigrationHistory.Value = postgres.MigrationHistory{Rows: []postgres.MigrationRow{{Version: "2"}}}
	s.LatentRisks = goodReadiness(target).LatentRisks
	return s
}

// incidentStatus is the same database with several problems.
func incidentStatus(target ops.Target) postgres.Status {
	s := healthyStatus(target)
	s.Connections.Value.Used, s.Connections.Value.Idle, s.Connections.Value.IdleInTransaction = 95, 90, 3
	forgotten := postgres.Session{
		PID: 4242, User: "ana", Application: "psql", State: "idle in transaction",
		TransactionAge: 14 * minutes, StateAge: 12 * minutes, Query: "UPDATE orders SET total = ? WHERE id = ?",
	}
	stuck := postgres.Session{
		PID: 4243, User: "shop", Application: "web", State: "active", WaitEventType: "Lock",
		TransactionAge: 4 * minutes, QueryAge: 4 * minutes, Query: "ALTER TABLE orders ADD COLUMN note text",
	}
	behind := postgres.Session{
		PID: 4244, User: "shop", Application: "web", State: "active", WaitEventType: "Lock",
		TransactionAge: 95 * seconds, QueryAge: 95 * seconds, Query: "SELECT * FROM orders",
	}
	s.Activity.Value = postgres.Activity{
		Active: 2, IdleInTransaction: 1,
		LongestTransactions: []postgres.Session{forgotten, stuck, behind}, LongestQueries: []postgres.Session{stuck, behind}, LongestIdle: []postgres.Session{forgotten},
	}
	s.Locks.Value = postgres.Locks{WaitingSessions: 2, Sessions: []postgres.Session{forgotten, stuck, behind}, Waits: []postgres.LockWait{
		{PID: 4243, LockType: "relation", Mode: "AccessExclusiveLock", Relation: "public.orders", Waited: 4 * minutes, BlockerPIDs: []int{4242}},
		{PID: 4244, LockType: "relation", Mode: "AccessShareLock", Relation: "public.orders", Waited: 95 * seconds, BlockerPIDs: []int{4243}},
	}}
	s.Replication.Value = postgres.Replication{
		ReplicaCount: 1, SlotCount: 1,
		Replicas: []postgres.Replica{{Name: "replica_b", State: "streaming", Sync: "async", UnreplayedBytes: 70 << 20, ReplayLag: 9 * seconds}},
		Slots:    []postgres.Slot{{Name: "old_warehouse", Kind: "logical", WALStatus: "extended", KeptWAL: 40 << 30}},
	}
	s.Size = postgres.Reading[postgres.Size]{Fault: &ops.Error{Message: "took longer than 1.0 s"}}
	s.Statements = postgres.Reading[postgres.Statements]{Fault: &ops.Error{
		Message: "pg_stat_statements is not installed in this database", Hint: "CREATE EXTENSION pg_stat_statements;", Cause: postgres.ErrNoStatStatements,
	}}
	return s
}

func downStatus(target ops.Target) postgres.Status {
	return postgres.Status{ReportHeader: postgres.ReportHeader{
		Target: target, Thresholds: postgres.DefaultThresholds(), At: noon, Took: 2 * time.Second,
		Down: &ops.Error{Message: "archive has no free connections.", Hint: "End sessions that are idle.", Cause: errors.New("secret")},
	}}
}

var archive = ops.Target{Database: "archive", Environment: "production"}

// statusTools has three databases: one without problems, one with problems, and one that is down.
func statusTools(t *testing.T) Tools {
	t.Helper()
	dir := t.TempDir()
	for _, file := range []string{"1_customers.up.sql", "2_orders.up.sql", "3_add_total.up.sql", "4_index_customer.up.sql", "5-typo.up.sql"} {
		if err := os.WriteFile(filepath.Join(dir, file), []byte("SELECT 1;"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return Tools{
		Targets: []ops.Target{reporting, archive, orders}, Version: "1.2.3", RedisPinger: fakePinger{}, RedisReader: healthyRedis, Chat: connectedChat, Self: fakeProcess{},
		Reader:    fakeReader(fakeStatus{"orders": incidentStatus(orders), "reporting": healthyStatus(reporting), "archive": downStatus(archive)}),
		Databases: map[string]command.Database{"orders": {Migrations: migrate.Folder{Tool: migrate.GolangMigrate, Dir: dir}}},
	}
}

// withoutVolatileValues removes what differs between runs.
func withoutVolatileValues(text string) string {
	return regexp.MustCompile(`(moment, )[0-9.]+ [a-zA-Z]+ of memory`).ReplaceAllString(withoutMachineDetails(text), "${1}SOME memory")
}

func TestStatusAnswersMatchGoldenFiles(t *testing.T) {
	all := All(statusTools(t))
	expectGolden(t, "status_all.golden", withoutVolatileValues(askAsText(t, all, "status")))
	expectGolden(t, "status_incident.golden", withoutVolatileValues(askAsText(t, all, "status orders")))
	expectGolden(t, "status_well.golden", withoutVolatileValues(askAsText(t, all, "status reporting")))
	expectGolden(t, "status_down.golden", withoutVolatileValues(askAsText(t, all, "status archive")))
}

func TestStatusListsWorstDatabaseFirst(t *testing.T) {
	call, err := All(statusTools(t)).ParseLine("status")
	if err != nil {
		t.Fatal(err)
	}
	view, err := call.Answer(t.Context(), ana, call.Targets)
	if err != nil {
		t.Fatal(err)
	}
	var titles []string
	for _, part := range view.Parts {
		titles = append(titles, part.Section.Title)
	}
	if got := strings.Join(titles, "; "); got != "archive, production; orders, production; reporting, staging" {
		t.Errorf("order = %s, want archive, orders, reporting", got)
	}
	if view.Severity != ops.Critical {
		t.Errorf("severity = %s, want critical", view.Severity)
	}
}

// With two hundred databases, those with problems come first, and one table has the others.
func TestStatusOfManyDatabasesPutsHealthyOnesInTable(t *testing.T) {
	tools := statusTools(t)
	tools.Databases, tools.Targets = nil, nil
	status := fakeStatus{}
	for i := range 200 {
		target := ops.Target{Database: fmt.Sprintf("shop%03d", i), Environment: "production"}
		status[target.Database] = healthyStatus(target)
		if i%20 == 7 {
			status[target.Database] = incidentStatus(target)
		}
		tools.Targets = append(tools.Targets, target)
	}
	tools.Reader = fakeReader(status)
	view := tools.SplitBySubject().Overview.StatusOverview(t.Context(), ana, tools.Targets)
	if n := len(view.Parts); n != 11 || view.Parts[9].Section.Title != "shop187, production" || view.Severity != ops.Critical {
		t.Fatalf("got %d parts, want 10 critical sections and a table: %s", n, view.FormatText())
	}
	if others := view.Parts[10].Table; len(others.Rows) != 190 || others.Rows[0][0].String() != "shop000" || others.Title != "Other databases" {
		t.Errorf("table has %d rows, beginning with %v, want 190 from shop000", len(others.Rows), others.Rows[0])
	}
	for name := range status {
		status[name] = incidentStatus(ops.Target{Database: name})
	}
	if view := tools.SplitBySubject().Overview.StatusOverview(t.Context(), ana, tools.Targets); len(view.Parts) != command.MaxOverviewSections+1 || len(view.Parts[command.MaxOverviewSections].Table.Rows) != 200-command.MaxOverviewSections {
		t.Errorf("all databases critical: got %d parts, want the maximum and a table of the rest", len(view.Parts))
	}
}

// dbbot reads only the databases that the asker may read.
func TestStatusShowsOnlyReadableDatabases(t *testing.T) {
	call, err := All(statusTools(t)).ParseLine("status")
	if err != nil {
		t.Fatal(err)
	}
	view, err := call.Answer(t.Context(), ana, []ops.Target{reporting})
	if err != nil {
		t.Fatal(err)
	}
	if text := view.FormatText(); strings.Contains(text, "orders, production") || !strings.Contains(text, "reporting, staging") {
		t.Errorf("got %s\nwant only reporting", text)
	}
}

func TestUnreadableLocksMakeStatusUnknown(t *testing.T) {
	s := healthyStatus(orders)
	s.Server.Value.Provider = "Amazon RDS"
	s.Locks = postgres.Reading[postgres.Locks]{Fault: &ops.Error{Message: "no permission to read", Hint: `GRANT pg_monitor TO "dbbot";`}}
	tools := statusTools(t)
	tools.Targets, tools.Reader, tools.Databases = []ops.Target{orders}, fakeReader(fakeStatus{"orders": s}), nil
	expectGolden(t, "status_unseen.golden", withoutVolatileValues(askAsText(t, All(tools), "status orders")))
	if text := askAsText(t, All(tools), "status"); !strings.Contains(text, "orders, production: unknown") || !strings.Contains(text, "unknown: blocked sessions, locks") {
		t.Errorf("got %s\nwant the locks of orders as unknown", text)
	}
}

// Only the first section that shows a session describes it. A section without a problem shows no sessions.
func TestStatusDescribesEachSessionOnce(t *testing.T) {
	s := incidentStatus(orders)
	s.Locks.Value.Waits[0].Waited, s.Locks.Value.Waits[1].Waited = 0, 0 // waiting for a moment is good
	tools := statusTools(t)
	tools.Reader = fakeReader(fakeStatus{"orders": s})
	text := askAsText(t, All(tools), "status orders")
	if got := strings.Count(text, "UPDATE orders SET total"); got != 1 {
		t.Errorf("statement appears %d times, want once in %s", got, text)
	}
	if !strings.Contains(text, "Blocked sessions: OK, 2 sessions blocked, only briefly") || strings.Count(text, "pid 4243 (above)") != 0 {
		t.Errorf("got %s\nwant briefly blocked sessions as OK, without details", text)
	}
}

// External names and statements stay on their line, within the limits, and are always plain text.
func TestStatusEscapesAndTruncatesHostileNames(t *testing.T) {
	const hostile = "<!channel> <@U1> `x` \u202e\n<https://evil|x>"
	long := strings.Repeat(hostile, 300)
	s := incidentStatus(ops.Target{Database: long, Environment: hostile})
	one := postgres.Session{PID: 1, User: long, Application: long, State: "active", QueryAge: 9 * minutes, TransactionAge: 9 * minutes, Query: postgres.NormalizedSQL(long)}
	s.Activity.Value = postgres.Activity{Hidden: 1, Active: 1, LongestQueries: []postgres.Session{one}, PreparedTransactions: []postgres.PreparedTransaction{{Name: long, User: long, Age: 9 * minutes}}}
	s.Locks.Value = postgres.Locks{
		WaitingSessions: 1, Sessions: []postgres.Session{one}, ExclusiveLocks: []postgres.ExclusiveLock{{PID: 1, Relation: long, TransactionAge: 9 * minutes}},
		Waits: []postgres.LockWait{{PID: 2, LockType: long, Mode: long, Relation: long, Waited: 9 * minutes, BlockerPIDs: []int{1}}},
	}
	s.Replication.Value = postgres.Replication{ReplicaCount: 1, SlotCount: 1, Replicas: []postgres.Replica{{Name: long, State: hostile, UnreplayedBytes: 1 << 40}}, Slots: []postgres.Slot{{Name: long, Kind: "logical", InvalidationReason: long}}}
	s.Connections.Value.TopClients = []postgres.ClientSessions{{User: long, Application: long, Sessions: 3}}
	s.Wraparound.Value = postgres.Wraparound{XIDAge: 2_000_000_000, FreezeBlocker: &postgres.VacuumBlocker{Kind: "slot", Name: long}}
	s.Tables.Value.Largest = []postgres.TableEstimate{{Name: long}}
	s.Statements = postgres.Reading[postgres.Statements]{Value: postgres.Statements{TotalTime: 1, Top: []postgres.Statement{{Query: postgres.NormalizedSQL(long)}}}}
	s.MigrationHistory.Value.Rows = []postgres.MigrationRow{{Version: long, Dirty: true}}
	s.Server.Value.Version, s.Server.Value.Provider = long, postgres.Provider(long)
	tools := statusTools(t)
	tools.Targets, tools.Reader = []ops.Target{s.Target}, fakeReader(fakeStatus{long: s})
	tools.Databases = map[string]command.Database{long: tools.Databases["orders"]}
	for _, view := range []answer.View{tools.SplitBySubject().Overview.DatabaseStatusView(t.Context(), ana, s.Target), tools.SplitBySubject().Overview.StatusOverview(t.Context(), ana, tools.Targets)} {
		for line := range strings.Lines(view.FormatText()) {
			if strings.Contains(line, "\u202e") || len(line) > 1500 {
				t.Errorf("got a line of %d bytes, want at most 1500 and no direction override: %.300q", len(line), line)
			}
		}
		for _, part := range view.Parts {
			for _, text := range append(part.Section.Lines, part.Section.Summary) {
				for _, span := range text {
					if span.Kind == answer.Mention || span.Kind == answer.Channel || strings.ContainsAny(span.Text, "\n\u202e") {
						t.Errorf("got span %q of kind %q, want plain text on one line", span.Text, span.Kind)
					}
				}
			}
		}
	}
}

func TestMigrationFindingRatesHistoryAgainstFolder(t *testing.T) {
	rows := func(rows ...postgres.MigrationRow) postgres.Status {
		s := healthyStatus(orders)
		s.MigrationHistory.Value.Rows = rows
		return s
	}
	denied := healthyStatus(orders)
	denied.MigrationHistory.Fault = &ops.Error{Message: "no permission to read the migration table", Hint: "GRANT SELECT …"}
	files, err := statusTools(t).Databases["orders"].Migrations.Load()
	if err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		status   postgres.Status
		folder   migrations.FolderReading
		severity ops.Severity
		why      string
		short    string
	}{
		"never ran":     {rows(), migrations.FolderReading{Set: files}, ops.Warning, "4 migrations pending", "4 migrations pending"},
		"one to go":     {rows(postgres.MigrationRow{Version: "3"}), migrations.FolderReading{Set: files}, ops.Warning, "1 migration pending", "1 migration pending"},
		"up to date":    {rows(postgres.MigrationRow{Version: "4"}), migrations.FolderReading{Set: files}, ops.OK, "", "migrations up to date"},
		"failed":        {rows(postgres.MigrationRow{Version: "3", Dirty: true}), migrations.FolderReading{Set: files}, ops.Critical, "migration 3 failed", "a migration failed"},
		"unknown":       {rows(postgres.MigrationRow{Version: "9"}), migrations.FolderReading{Set: files}, ops.Warning, "the database has 9, which the folder lacks", "migrations up to date"},
		"not permitted": {denied, migrations.FolderReading{Set: files}, ops.Unknown, "no permission to read the migration table", "migrations unknown"},
		"no folder":     {rows(), migrations.FolderReading{Err: errors.New("pw")}, ops.Unknown, "The migrations folder could not be read", "migrations unknown"},
		"two of a kind": {
			rows(postgres.MigrationRow{Version: "4"}),
			migrations.FolderReading{Set: migrate.MigrationSet{Tool: migrate.GolangMigrate, Faults: []string{"Version 1 has two up files."}}},
			ops.Critical, "Version 1 has two up files", "migrations up to date",
		},
		"cannot run": {
			rows(),
			migrations.FolderReading{Set: migrate.MigrationSet{Tool: migrate.GolangMigrate, Migrations: []migrate.Migration{
				{Name: "1_a", Version: 1, Up: &migrate.File{Path: "1_a.up.sql", SQL: []byte("\xff\xfeS")}},
			}}},
			ops.Critical, "1 migration pending, and cannot run: 1_a", "1 migration pending",
		},
	} {
		t.Run(name, func(t *testing.T) {
			m := migrations.CompareMigrationsWithFolder(test.status, test.folder)
			if f := m.Finding(); f.Severity != test.severity || !strings.HasPrefix(f.Summary, test.why) || m.ShortStatus() != test.short {
				t.Errorf("got %+v, %q, want %s, %q, %q", f, m.ShortStatus(), test.severity, test.why, test.short)
			}
		})
	}
}

// The key figures of a database omit what its summary already says.
func TestOverviewLineDoesNotRepeatItsSummary(t *testing.T) {
	crowded, slow, old := healthyStatus(orders), healthyStatus(orders), healthyStatus(orders)
	crowded.Connections.Value.Used = 96
	slow.Activity.Value.LongestQueries = []postgres.Session{{PID: 1, State: "active", QueryAge: 40 * minutes, TransactionAge: 90 * minutes}}
	old.Activity.Value.LongestTransactions = []postgres.Session{{PID: 1, TransactionAge: 90 * minutes}}
	for name, test := range map[string]struct {
		seen        overview.DatabaseStatus
		once, still string
	}{
		"migrations":  {overview.DatabaseStatus{ServerStatus: databases.ServerStatus{Status: healthyStatus(orders)}, Findings: []ops.Finding{{Title: migrations.MigrationsTopic, Severity: ops.Warning, Summary: "2 migrations pending"}}, Migrations: migrations.MigrationState{Configured: true, Status: migrate.Status{Pending: make([]migrate.Migration, 2)}}}, "2 migrations pending", "none blocked"},
		"connections": {overview.DatabaseStatus{ServerStatus: databases.ServerStatus{Status: crowded}, Findings: postgres.StatusFindings(crowded, crowded.Thresholds)}, "96 of 97", "13 GB"},
		"transaction": {overview.DatabaseStatus{ServerStatus: databases.ServerStatus{Status: old}, Findings: postgres.StatusFindings(old, old.Thresholds)}, "1 h 30 min", "23 of 97 connections"},
		"query":       {overview.DatabaseStatus{ServerStatus: databases.ServerStatus{Status: slow}, Findings: postgres.StatusFindings(slow, slow.Thresholds)}, "40 min", "no open transaction"},
	} {
		line := fmt.Sprint(test.seen.BuildReport().OverviewSection("status").FormatLines())
		if strings.Count(line, test.once) != 1 || !strings.Contains(line, test.still) {
			t.Errorf("%s: got %s, want %q once, and %q", name, line, test.once, test.still)
		}
	}
}

// A recent restart comes after other problems of the same severity, because people wait for the locks. A warning has a button for
// the next step: the plan of the pending migrations, or a backup if there is no good one.
func TestStatusOffersButtonsForNextStep(t *testing.T) {
	tools := statusTools(t)
	tools.Reader = fakeReader(fakeStatus{"orders": incidentStatus(orders), "reporting": healthyStatus(reporting), "archive": healthyStatus(archive)})
	if got := listButtons(ask(t, tools, lee, "status orders")); !slices.Contains(got, "Migrate plan orders: migrate plan orders") {
		t.Errorf("buttons with pending migrations = %q, want migrate plan orders", got)
	}
	if got := listButtons(ask(t, tools, lee, "status")); !slices.Contains(got, "Status orders: status orders") {
		t.Errorf("buttons for all databases = %q, want status orders", got)
	}
}

func TestStatusListsRestartAfterOtherWarnings(t *testing.T) {
	s := healthyStatus(orders)
	s.Server.Value.Uptime = 3 * minutes
	s.Locks.Value = postgres.Locks{WaitingSessions: 1, Waits: []postgres.LockWait{{PID: 2, LockType: "advisory", Waited: 10 * seconds, BlockerPIDs: []int{1}}}}
	tools := statusTools(t)
	tools.Targets, tools.Reader, tools.Databases = []ops.Target{orders}, fakeReader(fakeStatus{"orders": s}), nil
	text := askAsText(t, All(tools), "status orders")
	blocked, server := strings.Index(text, "Blocked sessions: warning"), strings.Index(text, "Server: warning")
	if blocked < 0 || server < blocked || strings.Contains(text, "Locks:") { // who waits is told once
		t.Errorf("got %s\nwant blocked sessions once, before the server", text)
	}
	if !strings.HasPrefix(text, "orders, production: warning\n\n1 session is blocked for 10 s (by session 1).") {
		t.Errorf("got %s\nwant the blocked session in the lead", text)
	}
}

func TestLastMigrationInFolderIsNamedAsItsToolDoes(t *testing.T) {
	for tool, want := range map[migrate.Tool]string{migrate.GolangMigrate: ", latest in the folder: 0004", migrate.Prisma: ", latest in the folder: 0004_total"} {
		m := migrations.MigrationState{Set: migrate.MigrationSet{Tool: tool, Migrations: []migrate.Migration{{Name: "0003_orders"}, {Name: "0004_total"}}}}
		if got := m.DescribeLastMigrationInFolder(); got[0].Text+got[1].Text != want {
			t.Errorf("%s: got %s, want %s", tool, got, want)
		}
	}
	if got := (migrations.MigrationState{}).DescribeLastMigrationInFolder(); got[0].Text != ", and the folder is empty" {
		t.Errorf("got %s, want that the folder is empty", got)
	}
}
