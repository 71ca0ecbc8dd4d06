package incidents

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/postgres/load"
)

// maxDelayAfterChange is how long after a change new failures are mentioned together with it.
const maxDelayAfterChange = 10 * time.Minute

// NewChangeFinder finds migrations, releases and statements that dbbot has run. It returns nil without a reader.
func NewChangeFinder(reader requests.RequestReader) load.ChangeFinder {
	if reader == nil {
		return nil
	}

	return func(ctx context.Context, database string, before time.Time) string {
		recent, err := reader.ListRequests(ctx, approval.Filter{
			States:    []approval.State{approval.Succeeded},
			Databases: []string{database},
			Since:     before.Add(-maxDelayAfterChange),
		})
		if err != nil { // the failures are worth showing without it
			return ""
		}
		return nameLastChange(recent, before)
	}
}

func nameLastChange(succeeded []approval.Request, before time.Time) (name string) {
	lastEnd := before.Add(-maxDelayAfterChange)
	for _, r := range succeeded {
		isChange := NeedsFollowUp(r) || r.Command == command.RunInfo.Path
		if isChange && r.StartedAt.Before(before) && r.EndedAt.After(lastEnd) {
			name, lastEnd = r.ID.String(), r.EndedAt
		}
	}
	return name
}
