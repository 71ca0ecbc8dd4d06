package losses

import (
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/backup"
)

type RequestLister interface {
	ListRequests(ctx context.Context, f approval.Filter) ([]approval.Request, error)
}

// ReadDeletions returns what the requests since a time have done to the numbers of rows, the oldest first.
func ReadDeletions(
	ctx context.Context, store RequestLister, database string, since time.Time,
) (deletions []backup.Deletion, _ error) {
	recent, err := store.ListRequests(ctx, approval.Filter{
		Databases: []string{database},
		States:    []approval.State{approval.Succeeded, approval.Interrupted},
		Since:     since,
		Limit:     maxListedRequests,
	})
	if err != nil {
		return nil, err
	}

	for _, r := range recent {
		if balance := requests.ReadResult(r).Rows; balance != nil || mayReturnRows(r) {
			deletions = append(deletions, backup.Deletion{At: r.EndedAt, Rows: balance})
		}
	}
	slices.SortFunc(deletions, func(a, b backup.Deletion) int { return a.At.Compare(b.At) })
	return deletions, nil
}

func mayReturnRows(r approval.Request) bool {
	switch r.Command {
	case command.RestoreOverInfo.Path, command.RestoreUndoInfo.Path, command.RewindLiveInfo.Path,
		command.RestoreRowsInfo.Path, command.UndoInfo.Path, command.MigrateDownInfo.Path:
		return true
	}
	return false
}
