package demo

import (
	"context"
	"errors"
	"io"
	"os"
	"os/exec"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/privateserver"
)

func (c Command) ensurePostgresInstalled(ctx context.Context, d *Demo) error {
	_, err := privateserver.FindNewestBinaries(ctx)
	if errors.Is(err, exec.ErrNotFound) && c.Install {
		d.printProgress("installing PostgreSQL: %s", privateserver.InstallCommand())
		if err := installPostgres(ctx, privateserver.SystemInstaller(), d.process.Stderr); err != nil {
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

// installPostgres runs the system's own commands, with sudo unless the user is root.
func installPostgres(ctx context.Context, installer privateserver.Installer, errs io.Writer) error {
	if !installer.Tested {
		return &ops.Error{
			Message: "dbbot can install PostgreSQL only on Debian and Ubuntu.",
			Hint:    "On this system, run: " + privateserver.InstallCommand(),
		}
	}
	for _, words := range installer.Commands {
		if os.Geteuid() != 0 {
			words = append([]string{"sudo"}, words...)
		}
		command := exec.CommandContext(ctx, words[0], words[1:]...)
		command.Stdin, command.Stdout, command.Stderr = os.Stdin, errs, errs
		if err := command.Run(); err != nil {
			return &ops.Error{
				Message: "The installation failed: " + err.Error() + ".",
				Hint:    "Run it yourself: " + privateserver.InstallCommand(), Cause: err,
			}
		}
	}
	return nil
}
