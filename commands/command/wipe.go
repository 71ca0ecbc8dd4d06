package command

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/alarm"
	"github.com/dbbot/dbbot/ops/problem"
)

// alarmsTimeout limits the wait for the state database, without which people must still find their data.
const alarmsTimeout = 3 * time.Second

// FindWipe returns the open problem of a database that has lost its data. It finds none if the state database fails.
func FindWipe(ctx context.Context, reader AlarmReader, target ops.Target) (_ problem.Problem, isWiped bool) {
	if reader == nil {
		return problem.Problem{}, false
	}

	ctx, cancel := context.WithTimeout(ctx, alarmsTimeout)
	defer cancel()

	alarms, err := reader.ReadAlarmState(ctx)
	if err != nil {
		return problem.Problem{}, false
	}

	return alarms.FindProblem(target.Database, problem.DataWiped)
}

type AlarmReader interface {
	ReadAlarmState(ctx context.Context) (alarm.State, error)
}
