package commandtest

import (
	"context"

	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/status/alarm"
)

// FakeRecords is what the state database knows about problems.
type FakeRecords struct {
	Alarms   alarm.State
	Failures []approval.Request
	Err      error
}

func (f FakeRecords) ReadAlarmState(context.Context) (alarm.State, error) { return f.Alarms, f.Err }

func (f FakeRecords) ListLastFailures(context.Context, []string, []string) ([]approval.Request, error) {
	return f.Failures, f.Err
}
