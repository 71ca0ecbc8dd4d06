package app

import (
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

// isAboutMigrations keeps other answers independent of the current folder, because scripts rely on their exit codes.
func (a *App) isAboutMigrations(question string) bool {
	call, err := a.commands.ParseLine(question)
	paths := []string{command.MigrateStatusInfo.Path, command.MigratePlanInfo.Path, command.MigrateHistoryInfo.Path}
	return err == nil && slices.Contains(paths, call.Path)
}

// addLocalMigrations gives a database without a configuration file the migrations below the current folder. It allows no
// rehearsal, which would create a database on the server.
func addLocalMigrations(d *config.Database, p *terminal.Process) error {
	folder, err := findOnlyMigrationFolder()
	if err != nil {
		return err
	}

	d.Migrations = &config.Migrations{Tool: folder.Tool, Dir: folder.Dir, Table: folder.Table}
	d.MigrateURL = findDirectURL(d.URL, p.Env)

	fmt.Fprintf(p.Stderr, "dbbot compares the migrations in %s with %s, and writes nothing to the server.\n"+
		"For a rehearsal in a scratch database, run dbbot init.\n\n", ops.PrintableName(folder.Dir), d.Name)
	return nil
}

func findOnlyMigrationFolder() (none migrate.Folder, _ error) {
	folders, err := migrate.FindFolders(".")
	dirs := ops.Map(folders, func(folder migrate.Folder) string { return folder.Dir })

	switch {
	case err != nil:
		return none, terminal.NewUsageError(ops.ErrorMessageWithHint(err, "dbbot could not search this folder."), "")
	case len(folders) == 0:
		return none, terminal.NewUsageError("This folder has no migrations, and no "+config.DefaultFile+".",
			"Run the command in your application's folder.")
	case len(folders) > 1:
		return none, terminal.NewUsageError("There are several folders with migrations: "+ops.JoinNames(dirs, len(dirs))+".",
			"Run the command in one of them.")
	}
	return folders[0], nil
}

// findDirectURL avoids the application's pooler. It takes a variable such as DIRECT_URL only if it has the same login and
// database, because an application's file can have addresses of several environments.
func findDirectURL(url ops.Secret, env config.Environment) ops.Secret {
	address, fault := connect.ParseAddress(url)
	if fault != nil {
		return ""
	}

	otherURL, _, _ := config.FindDatabaseAddress(env) // after an error, it is no address
	other, fault := connect.ParseAddress(otherURL)
	isSame := fault == nil && other.Database == address.Database && other.RoleName() == address.RoleName() &&
		other.Password() == address.Password() && other.WithoutPooler().Host == address.WithoutPooler().Host
	if isSame {
		return other.DirectURL()
	}
	return address.DirectURL()
}
