package demo

import (
	"context"
	"errors"
	"os/exec"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/privateserver"
)

func (c Command) ensurePostgresInstalled(ctx context.Context, d *Demo) error {
	_, err := privateserver.FindNewestBinaries(ctx)
	if errors.Is(err, exec.ErrNotFound) && c.Install {
		d.printProgress("installing PostgreSQL: %s", privateserver.InstallCommand())
		if err := privateserver.SystemInstaller().Run(ctx, d.process.Stderr); err != nil {
			return err
		}
		_, err = privateserver.FindNewestBinaries(ctx)
	}
	return addInstallHint(err, privateserver.SystemInstaller())
}

// addInstallHint adds to the error of a missing PostgreSQL that dbbot can install it, on systems where this was tested.
func addInstallHint(err error, installer privateserver.Installer) error {
	marked, ok := errors.AsType[*ops.Error](err)
	if !ok || !installer.Tested || !errors.Is(err, exec.ErrNotFound) {
		return err
	}
	return &ops.Error{Message: marked.Message, Hint: marked.Hint + ", or use: dbbot demo --install", Cause: err}
}
