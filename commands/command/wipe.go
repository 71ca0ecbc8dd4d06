package command

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// alarmsTimeout limits the wait for the state database, without which people must still find their data.
const alarmsTimeout = 3 * time.Second

// ListWipes returns all open losses of a database's data, the newest first. It finds none if the state database fails.
func ListWipes(ctx context.Context, reader AlarmReader, database string) []problem.Problem {
	if reader == nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, alarmsTimeout)
	defer cancel()

	alarms, err := reader.ReadAlarmState(ctx)
	if err != nil {
		return nil
	}

	return alarms.ListWipes(database)
}

type AlarmReader interface {
	ReadAlarmState(ctx context.Context) (alarm.State, error)
}
