package databases

import (
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
)

func TestQueueForOneRowNamesItsHolderUnlessSessionsTakeTurns(t *testing.T) {
	queue := []ops.Finding{{Topic: checks.BlockedTopic, Severity: ops.Warning, Summary: "a queue", Fix: ops.Words("Split the row.")}}
	for _, tt := range []struct {
		holder postgres.Session
		waited time.Duration
		want   string
	}{
		{postgres.Session{State: "prepared"}, 3 * time.Second, "A prepared transaction blocks 1 session"},
		{postgres.Session{PID: 7, State: "active"}, time.Minute, "A running query blocks 1 session"},
		{postgres.Session{PID: 7, State: "idle in transaction"}, 3 * time.Second, "An idle transaction blocks 1 session"},
		{postgres.Session{PID: 7, State: "active"}, 2 * time.Second, ""},
	} {
		wait := &postgres.LockWait{PID: 8, LockType: "transactionid", Waited: ops.Duration(tt.waited)}
		cause := &postgres.LockTreeNode{Session: tt.holder, Waiters: []*postgres.LockTreeNode{{Wait: wait}}}

		if got := (ServerStatus{Asker: command.UnrestrictedAsker}).describeCause(cause, queue).Title; got != tt.want {
			t.Errorf("%s, after %s: title = %q, want %q", tt.holder.State, tt.waited, got, tt.want)
		}
	}
}
