package databases

import (
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/explain"
)

func TestWaitEventsAreDescribedInPlainWords(t *testing.T) {
	for want, s := range map[string]postgres.BusySession{
		"runs":                                     {Session: postgres.Session{State: "active"}},
		"waits for the disk (DataFileRead)":        {Session: postgres.Session{State: "active", WaitEventType: "IO"}, WaitEvent: "DataFileRead"},
		"waits for its client (ClientWrite)":       {Session: postgres.Session{State: "active", WaitEventType: "Client"}, WaitEvent: "ClientWrite"},
		"waits for a lock":                         {Session: postgres.Session{State: "active", WaitEventType: "Lock"}, WaitEvent: "relation"},
		"waits (Newer)":                            {Session: postgres.Session{State: "active", WaitEventType: "InjectionPoint"}, WaitEvent: "Newer"},
		"idle in a failed transaction":             {Session: postgres.Session{State: "idle in transaction (aborted)", WaitEventType: "Client"}, WaitEvent: "ClientRead"},
		"idle, holds an advisory lock":             {Session: postgres.Session{State: "idle", WaitEventType: "Client"}, HoldsAdvisoryLock: true},
		"pauses (VacuumDelay), with 1 worker":      {Session: postgres.Session{State: "active", WaitEventType: "Timeout"}, WaitEvent: "VacuumDelay", ParallelWorkers: 1},
		"waits for table public.orders, held by 7": {Session: postgres.Session{PID: 8, State: "active", WaitEventType: "Lock"}},
	} {
		waits := map[int]postgres.LockWait{8: {PID: 8, LockType: "relation", Relation: "public.orders", BlockerPIDs: []int{7}}}
		if got := describeCurrentWork(s, waits).String(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestOnlyIdentifiableBlockingSessionsGetButtonsUpToLimit(t *testing.T) {
	lead := command.Asker{CheckPermission: func(ops.Risk, ops.Target) (bool, string) { return true, "" }}
	orders := ops.Target{Database: "orders", Environment: "production"}
	start := time.Date(2026, 11, 22, 8, 0, 0, 0, time.UTC)
	wait := func(pid int, blockers ...int) postgres.LockWait {
		return postgres.LockWait{PID: pid, Waited: ops.Duration(time.Minute), LockType: "relation", BlockerPIDs: blockers}
	}
	session := func(pid int) postgres.Session {
		return postgres.Session{PID: pid, State: "active", SessionStart: &start, QueryStart: &start}
	}
	tests := map[string]struct {
		locks postgres.Locks
		want  int
	}{
		"a circle":               {postgres.Locks{Waits: []postgres.LockWait{wait(1, 2), wait(2, 1)}, Sessions: []postgres.Session{session(1), session(2)}}, 0},
		"a prepared transaction": {postgres.Locks{Waits: []postgres.LockWait{wait(1, 0)}, Sessions: []postgres.Session{session(1)}}, 0},
		"since when is hidden":   {postgres.Locks{Waits: []postgres.LockWait{wait(1, 2)}, Sessions: []postgres.Session{{PID: 2, State: "active", SessionStart: &start}}}, 1},
		"hidden":                 {postgres.Locks{Waits: []postgres.LockWait{wait(1, 2)}, Sessions: []postgres.Session{{PID: 2}}}, 0},
		"five at once": {postgres.Locks{
			Waits:    []postgres.LockWait{wait(1, 11), wait(2, 12), wait(3, 13), wait(4, 14), wait(5, 15)},
			Sessions: []postgres.Session{session(11), session(12), session(13), session(14), session(15)},
		}, 2 * MaxEndableSessions},
	}
	for name, test := range tests {
		if got := endBlockerButtons(lead, orders, test.locks.Tree()); len(got) != test.want {
			t.Errorf("%s: buttons = %+v, want %d", name, got, test.want)
		}
	}
}

// A plan with hundreds of partitions is shortened, and says so.
func TestLongQueryPlanIsTruncated(t *testing.T) {
	plan := &explain.PlanNode{NodeType: "Append"}
	for range 300 {
		plan.Children = append(plan.Children, &explain.PlanNode{NodeType: "Seq Scan", Table: "part", Rows: 1})
	}
	if lines := formatQueryPlan(plan); len(lines) != maxPlanLines+1 || lines[maxPlanLines] != "… and 241 lines" {
		t.Errorf("got %d lines that end with %q, want %d and a count of the rest", len(lines), lines[len(lines)-1], maxPlanLines)
	}
}

func TestStatusOmitsSmallStatementsAndZeroGrowth(t *testing.T) {
	const minutes = ops.Duration(time.Minute)
	s := postgres.Statements{TotalTime: 100 * minutes, Top: []postgres.Statement{{Calls: 3, TotalTime: 6 * minutes}, {Calls: 1681, TotalTime: 4 * minutes}}}
	if lines := statementFacts(s).AlwaysLines; len(lines) != 1 || lines[0][0].Text != "6%, 3 calls of 2 min: " {
		t.Errorf("lines = %s, want one, for the statement with 6%%", lines)
	}
	if got := describeGrowthAndLimit(postgres.Size{Growth: &postgres.Growth{Period: minutes}}); got != "" {
		t.Errorf("without growth: got %q, want nothing", got)
	}
	if got := describeGrowthAndLimit(postgres.Size{BranchBytes: 400 << 20, BranchLimit: 512 << 20}); got != ", and its branch uses 400 MB of Neon's limit of 512 MB" {
		t.Errorf("at Neon: got %q, want the limit of the branch", got)
	}
}
