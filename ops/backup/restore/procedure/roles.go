package procedure

import (
	"context"

	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/backup/restore/fetch"
	"github.com/dbbot/dbbot/ops/backup/roles"
)

// RestoreRoles calls roles.Restore with the roles of a backup. If isPreview is set, it changes nothing.
func RestoreRoles(ctx context.Context, source restore.Source, t restore.Target, isPreview bool) (roles.Result, error) {
	script, err := fetch.ReadGlobals(ctx, source)
	if err != nil {
		return roles.Result{}, new(restore.Report).RecordAndExplainDamage(err)
	}

	s, err := dbserver.Connect(ctx, t, dbserver.ApplicationName(t, source.Backup.ID))
	if err != nil {
		return roles.Result{}, restore.WithContextCause(ctx, err)
	}
	defer s.Close()

	result, err := roles.Restore(ctx, s.Conn, source.Backup.ID, script, isPreview)
	return result, restore.WithContextCause(ctx, dbserver.ExplainServerError(err))
}
