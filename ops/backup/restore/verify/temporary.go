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
	"github.com/dbbot/dbbot/ops/pg/connect"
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

// checkTemporaryResult returns an error if a table or its rows are missing, and another server might restore them.
func checkTemporaryResult(outcome load.Outcome, omitted preflight.Omissions, scratch *dbserver.Scratch) error {
	for _, table := range outcome.UncreatedTables {
		if isCausedByTemporaryServer(table.SQLState, omitted) {
			return &ops.Error{Message: "The " + table.String(), Cause: ErrTemporaryServer}
		}
	}

	problems := slices.Concat(outcome.IncompleteTables, outcome.Differences)
	if extension, isMissing := ops.Find(outcome.IncompleteObjects, isExtension); isMissing && len(problems) > 0 {
		return &ops.Error{Message: "The " + extension.String(), Cause: ErrTemporaryServer}
	}
	if scratch.LocaleNote != "" && len(outcome.IncompleteTables) > 0 { // the bounds of partitions depend on the locale
		return &ops.Error{Message: problems[0] + " " + scratch.LocaleNote, Cause: ErrTemporaryServer}
	}
	return nil
}

func isExtension(o backup.IncompleteObject) bool { return o.IsExtension }

// moveUntestedObjectsToNotes keeps the objects that a real restore would lack, too. It asks the server of restoreURL
// only if the temporary one has denied a permission. It returns the names of the untested objects.
func moveUntestedObjectsToNotes(
	ctx context.Context, outcome *load.Outcome, omitted preflight.Omissions, restoreURL ops.Secret,
) (names []string) {
	isDenied := func(o backup.IncompleteObject) bool { return o.SQLState == pgerrcode.InsufficientPrivilege }
	hasDenied := slices.ContainsFunc(outcome.IncompleteObjects, isDenied)
	isDeniedInRestores := hasDenied && isKnownToLackSuperuser(ctx, restoreURL)

	isUntested := func(o backup.IncompleteObject) bool {
		hasOtherCause := o.CauseFixSQL != "" || isDenied(o) && isDeniedInRestores
		return o.IsExtension || o.LacksLocale || isCausedByTemporaryServer(o.SQLState, omitted) && !hasOtherCause
	}
	for _, object := range ops.Filter(outcome.IncompleteObjects, isUntested) {
		names = append(names, object.Object)
		outcome.Notes = append(outcome.Notes,
			"Not tested, because the temporary server lacks a superuser, an extension or a locale: "+object.String())
	}
	outcome.IncompleteObjects = slices.DeleteFunc(outcome.IncompleteObjects, isUntested)
	return names
}

// addRestoreWarning asks the server of real restores for the extensions that the temporary server's superuser has
// created. The verification also works while that server is down.
func addRestoreWarning(
	ctx context.Context, v *backup.Verification, b backup.Backup, omitted preflight.Omissions, restoreURL ops.Secret,
) {
	if restoreURL == "" {
		return
	}

	warning, err := omitted.DescribeUnrestorableExtensions(ctx, restoreURL, b)
	switch {
	case err != nil:
		v.Notes = append(v.Notes, "dbbot could not check whether a real restore may create the backup's extensions.")
	case warning != "":
		v.RestoreWarning = warning
		v.Notes = append(v.Notes, warning)
	}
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
