package services

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"golang.org/x/sync/errgroup"
)

// restoreGuard refuses to restore a server that also has dbbot's own tables, because the running request and the record
// since then would be lost. Addresses do not show whether two databases are on the same server, so restoreGuard asks
// both servers for their identity.
type restoreGuard struct {
	restorepoint.Service
	liveURL  ops.Secret        // the address of the database
	stateURL func() ops.Secret // the address of dbbot's own tables; returns "" if there are none
	// by address; kept because the live server may be down or suspended when its data must be restored
	serverIDs *sync.Map
}

// identityTimeout is long enough for a suspended server, which needs a few seconds to wake up.
const identityTimeout = 10 * time.Second

// Unwrap returns the service itself, for callers that need more than the interface restorepoint.Service.
func (r restoreGuard) Unwrap() restorepoint.Service { return r.Service }

// ReadHistory adds the reason why a restore is refused, so that people know before they approve it.
func (r restoreGuard) ReadHistory(ctx context.Context) (restorepoint.History, error) {
	past, err := r.Service.ReadHistory(ctx)
	if err == nil && past.NoRestoreReason == "" && r.stateURL() != "" {
		past.NoRestoreReason = r.explainStateLoss(ctx, past)
	}
	return past, err
}

// RestoreInPlace checks again, because the configuration may have changed since the approval.
func (r restoreGuard) RestoreInPlace(
	ctx context.Context, to restorepoint.Point, keptName string, progress restorepoint.ProgressFunc,
) error {
	past, err := r.ReadHistory(ctx)
	if err == nil && past.NoRestoreReason != "" {
		err = &ops.Error{
			Message: past.NoRestoreReason,
			Hint:    "dbbot's operator must set state.url to a database on another server.",
		}
	}
	if err != nil {
		return err
	}
	return r.Service.RestoreInPlace(ctx, to, keptName, progress)
}

// explainStateLoss returns why a restore would also affect dbbot's own tables, or that it cannot find out. It returns
// "" if the tables are safe.
func (r restoreGuard) explainStateLoss(ctx context.Context, past restorepoint.History) string {
	stateAddress, fault := connect.ParseAddress(r.stateURL())
	if fault != nil || !past.IsWholeServer && !slices.Contains(past.Databases, stateAddress.Database) {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, identityTimeout)
	defer cancel()
	var liveID, stateID string
	group, groupCtx := errgroup.WithContext(ctx)
	group.Go(func() (err error) {
		liveID, err = r.readServerID(groupCtx, r.liveURL, "the live database")
		return err
	})
	group.Go(func() (err error) {
		stateID, err = r.readServerID(groupCtx, r.stateURL(), "the database of dbbot's own tables")
		return err
	})
	err := group.Wait()
	switch {
	case err != nil:
		return "dbbot could not check whether this restore also changes its own tables on " + past.Scope + ": " +
			ops.ErrorMessage(err, "a server did not return its identity.")
	case liveID == stateID:
		return "dbbot's own tables are in " + ops.PrintableName(stateAddress.Database) + ", on " + past.Scope +
			". The restore would delete this request and the newest entries of the audit log."
	}
	return ""
}

func (r restoreGuard) readServerID(ctx context.Context, url ops.Secret, name string) (string, error) {
	if id, isCached := r.serverIDs.Load(url); isCached {
		return id.(string), nil
	}
	id, err := connect.ReadServerIdentity(ctx, url, name)
	if err == nil {
		r.serverIDs.Store(url, id)
	}
	return id, err
}
