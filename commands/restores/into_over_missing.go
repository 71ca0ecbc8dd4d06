package restores

import (
	"context"
	"errors"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/service"
)

// offerToCreateMissingDatabase leads from the refusal to replace a dropped database to a restore under its name. It
// returns err unchanged unless that restore is possible, and on the server of the backup.
func (t Tools) offerToCreateMissingDatabase(ctx context.Context, database string, b backup.Backup, err error) error {
	missing, isMissing := errors.AsType[*service.MissingDatabaseError](err)
	if !isMissing || !newDatabaseNamePattern.MatchString(missing.Name) {
		return err
	}

	destination := service.Destination{Name: missing.Name}
	preview, previewErr := t.Restores.PreviewRestore(ctx, database, b.ID, destination)
	if previewErr != nil || len(preview.Faults) > 0 || preview.SystemID != b.Server.SystemID {
		return err
	}

	into := command.RestoreIntoInfo.Call(string(b.ID), missing.Name, database)
	return &ops.Error{
		Message:     ops.ErrorMessage(err, ""),
		Hint:        "To create it again from the backup, type /db " + command.FormatCall(into),
		Suggestions: []ops.Suggestion{{Name: "Restore the database", Call: into}},
	}
}
