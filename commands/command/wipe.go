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

// FindWipe returns the oldest open loss of a database's data. It finds none if the state database fails.
func FindWipe(ctx context.Context, reader AlarmReader, target ops.Target) (_ problem.Problem, isWiped bool) {
	wipes := ListWipes(ctx, reader, target)
	if len(wipes) == 0 {
		return problem.Problem{}, false
	}

	return wipes[len(wipes)-1], true
}

// ListWipes returns all open losses of a database's data, the newest first. It finds none if the state database fails.
func ListWipes(ctx context.Context, reader AlarmReader, target ops.Target) []problem.Problem {
	if reader == nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, alarmsTimeout)
	defer cancel()

	alarms, err := reader.ReadAlarmState(ctx)
	if err != nil {
		return nil
	}

	return alarms.ListWipes(target.Database)
}

type AlarmReader interface {
	ReadAlarmState(ctx context.Context) (alarm.State, error)
}
