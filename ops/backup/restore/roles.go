package restore

import (
	"context"
	"io"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/roles"
)

// maxGlobalsBytes limits the script with the roles of a server. It is enough for a hundred thousand roles.
const maxGlobalsBytes = 64 << 20

// RestoreRoles calls roles.Restore with the roles of a backup. If isPreview is set, it changes nothing.
func RestoreRoles(ctx context.Context, source Source, t Target, isPreview bool) (roles.Result, error) {
	script, err := source.readGlobals(ctx)
	if err != nil {
		return roles.Result{}, new(Report).recordAndExplainDamage(err)
	}

	s, err := connectServer(ctx, t, t.applicationName(source.Backup.ID))
	if err != nil {
		return roles.Result{}, withContextCause(ctx, err)
	}
	defer s.close()

	result, err := roles.Restore(ctx, s.conn, source.Backup.ID, script, isPreview)
	return result, withContextCause(ctx, explainServerError(err))
}

func (s Source) readGlobals(ctx context.Context) (string, error) {
	file := s.Backup.Globals
	if file == nil || file.UncompressedSize > maxGlobalsBytes {
		return "", &ops.Error{
			Message: "dbbot cannot read the roles of " + string(s.Backup.ID) + ", because they are missing or too many.",
			Hint:    "Give each role its login with ALTER ROLE … LOGIN PASSWORD.",
		}
	}

	in, err := s.openFile(ctx, *file, decodeFile, func(int64) {})
	if err != nil {
		return "", err
	}
	defer in.Close()

	script, err := io.ReadAll(io.LimitReader(in, maxGlobalsBytes))
	if err != nil {
		return "", err
	}
	return string(script), in.readToEnd()
}
