package releases

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops/rules/task"
)

// ownReleases has a record for each deployment that dbbot itself, and not a person, has let go live.
var ownReleases = task.Kind[ownRelease]{Name: "own_release", Version: 1, TTL: 365 * 24 * time.Hour}

type ownRelease struct{ App string }

// recordOwnRelease comes before the release, so that a crash cannot make it look like that of a person.
func (t Tools) recordOwnRelease(ctx context.Context, app command.App, deployment string) error {
	return ownReleases.Write(ctx, t.TaskRecords, deployment, ownRelease{App: app.Name})
}

func (t Tools) hasReleased(ctx context.Context, deployment string) (bool, error) {
	record, err := ownReleases.Read(ctx, t.TaskRecords, deployment)
	return record.IsStored, err
}
