package migrations

import (
	"context"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// SeenDeferral lets dbbot notice a deferral and its release without waking the database. It is stored as JSON.
type SeenDeferral struct {
	LastRequest   approval.RequestID `json:",omitempty"` // the last successful one for migrate defer
	Names         []string           `json:",omitempty"` // of the deferred migrations
	ReleaseIsLive bool               `json:",omitempty"`
}

func (t Tools) findLastDeferRequest(ctx context.Context, target ops.Target) (approval.RequestID, error) {
	if t.Requests == nil {
		return 0, nil
	}

	found, err := t.Requests.ListRequests(ctx, approval.Filter{
		Databases: []string{target.Database}, Command: command.MigrateDeferInfo.Path,
		States: []approval.State{approval.Succeeded}, Limit: 1,
	})
	if err != nil || len(found) == 0 {
		return 0, err
	}
	return found[0].ID, nil
}

// hasReleaseChanged is true if the release of the deferred migrations has since gone live, or was rolled back.
func (t Tools) hasReleaseChanged(ctx context.Context, target ops.Target, seen SeenDeferral) bool {
	if len(seen.Names) == 0 {
		return false
	}

	isLive := len(t.readLiveApps(ctx, target).ListAppsOlderThan(seen.Names...)) == 0
	return isLive != seen.ReleaseIsLive
}
