package verify

import (
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/backup/restore/load"
	"github.com/dbbot/dbbot/ops/backup/restore/preflight"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

// ErrTemporaryServer is the cause of an error that says nothing about the backup, so that another server may succeed.
var ErrTemporaryServer = errors.New("the temporary server cannot restore the backup")

// blameTemporaryServer returns an error if the server has crashed or has failed, for example for lack of memory.
// After a crash, its unlogged tables are empty, so all differences are void. Otherwise it returns restoreErr.
func blameTemporaryServer(ctx context.Context, hasCrashed bool, restoreErr error) error {
	switch {
	case ctx.Err() != nil:
		return errors.Join(context.Cause(ctx), restoreErr)
	case hasCrashed:
		return &ops.Error{Message: "It has crashed.", Cause: errors.Join(ErrTemporaryServer, restoreErr)}
	case connect.SQLState(restoreErr) != "":
		reason := restore.FormatReason(restoreErr) + "."
		return &ops.Error{Message: reason, Cause: errors.Join(ErrTemporaryServer, restoreErr)}
	}
	return restoreErr
}

// isCausedByTemporaryServer reports whether a statement may have failed only because the server has no superuser, or
// lacks an extension.
func isCausedByTemporaryServer(sqlState string, omitted preflight.Omissions) bool {
	lacksName := slices.Contains(load.UndefinedNameCodes, sqlState) && omitted.OmitsUsableExtension()
	return lacksName || sqlState == pgerrcode.InsufficientPrivilege
}

// checkUncreatedTables returns an error if a table is missing that another server might create.
func checkUncreatedTables(outcome load.Outcome, omitted preflight.Omissions) error {
	for _, table := range outcome.UncreatedTables {
		if isCausedByTemporaryServer(table.SQLState, omitted) {
			return &ops.Error{Message: "The " + table.String(), Cause: ErrTemporaryServer}
		}
	}
	return nil
}

// moveUntestedObjectsToNotes keeps the objects that a real restore would lack, too. It asks the server of restoreURL
// only if the temporary one has denied a permission.
func moveUntestedObjectsToNotes(
	ctx context.Context, outcome *load.Outcome, omitted preflight.Omissions, restoreURL ops.Secret,
) {
	isDenied := func(o backup.IncompleteObject) bool { return o.SQLState == pgerrcode.InsufficientPrivilege }
	hasDenied := slices.ContainsFunc(outcome.IncompleteObjects, isDenied)
	isDeniedInRestores := hasDenied && isKnownToLackSuperuser(ctx, restoreURL)

	isUntested := func(o backup.IncompleteObject) bool {
		hasOtherCause := o.CauseFixSQL != "" || isDenied(o) && isDeniedInRestores
		return isCausedByTemporaryServer(o.SQLState, omitted) && !hasOtherCause
	}
	for _, object := range ops.Filter(outcome.IncompleteObjects, isUntested) {
		outcome.Notes = append(outcome.Notes,
			"Not tested, because the temporary server lacks a superuser or an extension: "+object.String())
	}
	outcome.IncompleteObjects = slices.DeleteFunc(outcome.IncompleteObjects, isUntested)
}

func isKnownToLackSuperuser(ctx context.Context, url ops.Secret) bool {
	if url == "" {
		return false
	}
	server, err := dbserver.Connect(ctx, restore.Target{URL: url}, "dbbot")
	if err != nil {
		return false
	}
	defer server.Close()
	return !server.IsSuperuser
}
