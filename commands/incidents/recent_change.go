package incidents

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/migrate/watched"
	"github.com/dbbot/dbbot/ops/postgres/load"
	"github.com/dbbot/dbbot/ops/problem"
	"github.com/dbbot/dbbot/ops/task"
)

// maxDelayAfterChange is how long after a change new failures are mentioned together with it.
const maxDelayAfterChange = 10 * time.Minute

// NewChangeFinder finds migrations, releases and statements that dbbot has run, or else a migration of a watched
// tool. It returns nil without a reader.
func NewChangeFinder(reader requests.RequestReader, records task.Store) load.ChangeFinder {
	if reader == nil {
		return nil
	}

	return func(ctx context.Context, database string, before time.Time) (string, *ops.Suggestion) {
		recent, err := reader.ListRequests(ctx, approval.Filter{
			States:    []approval.State{approval.Succeeded},
			Databases: []string{database},
			Since:     before.Add(-maxDelayAfterChange),
		})
		if err != nil { // the failures are worth showing without it
			return "", nil
		}
		if last := findLastChange(recent, before); last.ID != 0 {
			return "request " + last.ID.String(), requests.SuggestUndo(last)
		}

		record, err := watched.ReadRecord(ctx, records, database)
		change, isFound := record.FindLastChange(before.Add(-maxDelayAfterChange), before)
		if err != nil || !isFound {
			return "", nil
		}
		return change.DescribeWithTime(), nil
	}
}

func findLastChange(succeeded []approval.Request, before time.Time) (last approval.Request) {
	lastEnd := before.Add(-maxDelayAfterChange)
	for _, r := range succeeded {
		isChange := NeedsFollowUp(r) || r.Command == command.RunInfo.Path
		if isChange && r.StartedAt.Before(before) && r.EndedAt.After(lastEnd) {
			last = r
			lastEnd = r.EndedAt
		}
	}
	return last
}

// findWatchedChangeBeforeFailure is for a failing endpoint without known errors. It returns the zero value if no change
// fits, or if a problem of the database is the better explanation.
func (t timelineData) findWatchedChangeBeforeFailure() watched.Change {
	beganAt := t.Now
	for _, open := range t.Alarms.OpenAlarms(t.Target.Database) {
		if open.Kind == problem.EndpointFailing {
			beganAt = open.FirstSeenAt
		} else if open.Kind.CanFailRequests() {
			return watched.Change{}
		}
	}

	change, _ := t.Releases.Schema.Watched.FindLastChange(beganAt.Add(-maxDelayAfterChange), beganAt)
	return change
}
