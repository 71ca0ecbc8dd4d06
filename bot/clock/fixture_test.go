package clock

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/limits"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/commands/problems"
	"github.com/dbbot/dbbot/commands/weekly"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/status/trend"
	"github.com/dbbot/dbbot/ops/testkit/approvaltest"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
	"github.com/dbbot/dbbot/ops/testkit/tasktest"
)

func TestMain(m *testing.M) { pgtest.Main(m) }

const (
	testTeam = "T0DEMO"
	minute   = time.Minute
)

var (
	testStart = time.Date(2026, 11, 23, 0, 30, 0, 0, time.UTC)
	orders    = ops.Target{Database: "orders", Environment: "production"}
	reporting = ops.Target{Database: "reporting", Environment: "staging"}
)

// schedulerFixture is a scheduler for which a backup of orders is due at three o'clock, Berlin time. The test begins at half past one.
type schedulerFixture struct {
	*Scheduler
	*fakeStateDB
	*toolFuncs
	registry       *prometheus.Registry
	storedBackups  []backup.Backup
	storeErr       error
	planErr        error         // error of every plan
	planGate       chan struct{} // every plan waits for it and ignores its context
	disabledAlarms []problem.Kind
	alertGroups    map[string][]string // database → groups to notify
}

func newSchedulerFixture(t testing.TB, edits ...func(*BackupSettings)) *schedulerFixture {
	t.Helper()
	n := &schedulerFixture{registry: prometheus.NewRegistry(), fakeStateDB: &fakeStateDB{
		now: testStart, registeredAt: map[string]time.Time{}, lastHandled: map[string]time.Time{}, messageKeys: map[string]bool{}, supplements: map[approval.RequestID][]byte{}, statementReadings: map[string][]trend.StatementReading{},
	}}
	n.MemoryStore = approvaltest.NewMemoryStore(func() time.Time { return n.now })
	n.Store = &tasktest.MemoryStore{Clock: func() time.Time { return n.now }}
	zone, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	nightly, err := backup.ParseSchedule("0 3 * * *", zone)
	if err != nil {
		t.Fatal(err)
	}
	d := BackupSettings{Target: orders, Schedule: &nightly, ReadStore: func(context.Context) (service.StoreContents, error) {
		return service.StoreContents{Backups: n.storedBackups}, n.storeErr
	}}
	for _, edit := range edits {
		edit(&d)
	}
	n.lastHandled[backups.FormatFirstBackupKey("orders", d.Rules)] = testStart.AddDate(1, 0, 0) // no first backup
	log, channels := slog.New(slog.DiscardHandler), func(database string) string { return "C0" + strings.ToUpper(database) }
	n.toolFuncs = newToolFuncs()
	tools := fakeTools{n.toolFuncs}
	n.Scheduler = New(Options{
		Databases: []Database{n.newWatchedDatabase(orders), n.newWatchedDatabase(reporting)}, Backups: []BackupSettings{d},
		Bot: bot.New(bot.Options{
			Commands: n, Team: func() string { return testTeam }, Log: log,
			Databases: []ops.Target{orders, reporting}, AlertGroups: func(database string) []string { return n.alertGroups[database] },
			Policy: policy.Policy{Groups: map[string]policy.Group{"keepers": {Users: []string{"U0ANA"}}, "reporters": {Users: []string{"U0BEN"}}}},
		}),
		StateDB: func() (StateDB, error) { return n.fakeStateDB, nil }, Messenger: &fakeMessenger{}, Coordinator: newFakeCoordinator(), ChannelOf: channels,
		Incidents: tools, Migrations: tools, Releases: tools, Copies: tools, UndoTables: tools, Losses: tools,
		Servers: fakeServer{},
		Weekly:  weekly.Tools{Limits: limits.Tools{}, Problems: problems.Tools{}},
		Now:     func() time.Time { return n.now }, Log: log, Registry: n.registry,
	})
	return n
}

// newWatchedDatabase returns a database that is checked and has no problems.
func (s *schedulerFixture) newWatchedDatabase(target ops.Target) Database {
	return Database{
		Name: target.Database,
		ReadStatus: func(context.Context) postgres.Status {
			return postgres.Status{ReportHeader: postgres.ReportHeader{Target: target, Down: &ops.Error{}}}
		},
		ObserveApp: func(context.Context) (problem.Problem, bool) { return problem.Problem{}, false },
		Watches:    func(what problem.Kind) bool { return !slices.Contains(s.disabledAlarms, what) },
	}
}

func (*schedulerFixture) BindErrorOfMessage(string, string) (command.BoundCall, error) {
	return command.BoundCall{}, parse.ErrNoErrorInMessage
}

// ParseLine knows "backup now orders".
func (s *schedulerFixture) ParseLine(words string) (command.BoundCall, error) {
	if words != "backup now orders" {
		return command.BoundCall{}, &ops.Error{Message: "There is no command like that."}
	}
	call := ops.CommandCall{Path: "backup now", Args: ops.Args{"database": "orders"}}
	return command.BoundCall{CommandInfo: command.CommandInfo{Path: "backup now", Risk: ops.RiskOperate}, Call: call, Targets: []ops.Target{orders}, Change: &command.BoundChange{
		Plan: func(context.Context) (command.PlannedChange[json.RawMessage], error) {
			if s.planGate != nil {
				<-s.planGate
			}
			return backupPlan, s.planErr
		},
	}}, nil
}

func (s *schedulerFixture) Bind(call ops.CommandCall) (command.BoundCall, error) {
	return s.ParseLine(command.FormatCall(call))
}

// backupPlan is the plan of a backup of orders.
var backupPlan = command.PlannedChange[json.RawMessage]{
	Plan: json.RawMessage(`"a backup of orders"`), DatabaseIdentity: approval.DatabaseIdentity{System: "7300000000000000001", Database: "shop"},
}

// advanceAndTick moves the clock by a duration, at least a minute, and returns the new messages.
func (s *schedulerFixture) advanceAndTick(t testing.TB, later time.Duration) string {
	t.Helper()
	s.now = s.now.Add(later)
	if err := s.Tick(t.Context()); err != nil {
		return fmt.Sprint(strings.TrimSpace(s.takeMessages()+" "), " [", err, "]")
	}
	return s.takeMessages()
}

// advanceAndTickDespiteErrors is advanceAndTick without the errors of the tasks, which go to the log.
func (s *schedulerFixture) advanceAndTickDespiteErrors(t testing.TB, later time.Duration) string {
	t.Helper()
	s.now = s.now.Add(later)
	_ = s.Tick(t.Context())
	return s.takeMessages()
}

// formatRequests returns all requests, shortened.
func (s *schedulerFixture) formatRequests(t testing.TB) string {
	t.Helper()
	all, err := s.ListRequests(t.Context(), approval.Filter{})
	if err != nil {
		t.Fatal(err)
	}
	var lines []string
	for _, q := range all {
		lines = append(lines, fmt.Sprintf("%s %s by %s in %q: %s (%s)", q.State, command.FormatRequestCall(q), q.Requester.User, q.Conversation.Channel, q.Reason, q.IdempotencyKey))
	}
	return strings.Join(lines, "\n")
}

// finishNewestRequest lets the newest request end with the given result.
func (s *schedulerFixture) finishNewestRequest(t testing.TB, state approval.State) {
	t.Helper()
	s.finishNewestRequestWithOutcome(t, state, func(approval.Request) approval.Outcome { return approval.Outcome{} })
}

func (s *schedulerFixture) finishNewestRequestWithOutcome(
	t testing.TB, state approval.State, outcome func(approval.Request) approval.Outcome,
) {
	t.Helper()
	all, err := s.ListRequests(t.Context(), approval.Filter{Limit: 1})
	if err != nil || len(all) == 0 {
		t.Fatalf("got no request (%v), want one", err)
	}
	for _, act := range []approval.TransitionFunc{
		func(q approval.Request, now time.Time) (approval.Transition, error) { return q.Claim(1, now) },
		func(q approval.Request, now time.Time) (approval.Transition, error) {
			return q.Start(q.Fence, q.Digest, now)
		},
		func(q approval.Request, now time.Time) (approval.Transition, error) {
			return q.Finish(q.Fence, state, "", outcome(q), now)
		},
	} {
		if _, err := s.UpdateRequest(t.Context(), all[0].ID, act); err != nil {
			t.Fatal(err)
		}
	}
}

// runTasksNamed is a tick with only some of its tasks.
func runTasksNamed(ctx context.Context, current *tick, names ...string) error {
	tasks := ops.Filter(current.listTasks(), func(t Task) bool { return slices.Contains(names, t.Name) })
	return current.runDueTasks(ctx, current.state, tasks)
}

// restart replaces the scheduler by that of a new process.
func (s *schedulerFixture) restart() {
	options := s.Options
	s.registry = prometheus.NewRegistry()
	options.Registry = s.registry
	s.Scheduler = New(options)
}
