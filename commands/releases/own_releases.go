package releases

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops/audit"
	"github.com/dbbot/dbbot/ops/task"
)

// ownReleases has a record for each deployment that dbbot itself, and not a person, has let go live.
var ownReleases = task.Kind[ownRelease]{Name: "own_release", Version: 1, TTL: 365 * 24 * time.Hour}

type ownRelease struct{ App string }

// recordOwnRelease comes before the release, so that a crash cannot make it look like that of a person.
func (t Tools) recordOwnRelease(ctx context.Context, app command.App, deployment string) error {
	return ownReleases.Write(ctx, t.TaskRecords, deployment, ownRelease{App: app.Name})
}

func (t Tools) hasReleased(ctx context.Context, app command.App, deployment string) (bool, error) {
	record, err := ownReleases.Read(ctx, t.TaskRecords, deployment)
	if err != nil || record.IsStored {
		return record.IsStored, err
	}
	return t.hasOlderVersionReleased(ctx, app, deployment)
}

const maxSearchedAuditEntries = 200

// hasOlderVersionReleased reads the only trace that versions without task records leave: an audit entry that lists the
// application, the deployment and the commit.
func (t Tools) hasOlderVersionReleased(ctx context.Context, app command.App, deployment string) (bool, error) {
	entries, err := t.Audit.ListAuditEntries(ctx, audit.Filter{
		Databases: []string{app.Target.Database}, Events: []string{audit.DeploymentReleased},
		Limit: maxSearchedAuditEntries,
	})
	return slices.ContainsFunc(entries, func(e audit.Entry) bool {
		return slices.Contains(strings.Split(e.Detail, ", "), deployment)
	}), err
}
