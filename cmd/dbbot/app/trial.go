package app

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/project"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/commands"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

// trial answers a question without a configuration file, from the address and the migrations of the project in whose
// folder dbbot runs. It rehearses only on a temporary server, and without rows.
type trial struct {
	flags    AskCommand
	process  *terminal.Process
	question string

	findFolders func() ([]planner.Folder, error) // searches only once
	commandPath string                           // set by newApp; empty if dbbot does not understand the question
	folder      planner.Folder                   // set by newApp for a question about migrations
}

func newTrial(flags AskCommand, p *terminal.Process, question string) *trial {
	return &trial{
		flags: flags, process: p, question: question, findFolders: sync.OnceValues(project.FindNearestMigrations),
	}
}

var migrationQuestions = []string{
	command.MigrateStatusInfo.Path, command.MigratePlanInfo.Path, command.MigrateHistoryInfo.Path,
}

func (t *trial) isAboutMigrations() bool { return slices.Contains(migrationQuestions, t.commandPath) }

// newApp connects to the database only if it needs its help to choose the migrations.
func (t *trial) newApp(ctx context.Context) (*App, error) {
	address, err := t.chooseAddress()
	t.commandPath = t.findCommandPath(config.SuggestDatabaseName(address.URL))
	isAboutMigrations := t.isAboutMigrations()
	if isAboutMigrations && t.usesOtherTool() && (err != nil || t.usesNamedOtherTool()) { // then no address helps
		_, err = t.findOnlyFolder()
	}
	if err != nil {
		return nil, err
	}

	if isAboutMigrations || address.Source != config.DatabaseVariable {
		fmt.Fprintf(t.process.Stderr, "dbbot uses the database %s.\n", address.Describe())
	}

	cfg, err := t.loadConfig(address)
	if err != nil {
		return nil, err
	}
	if isAboutMigrations {
		return t.newAppWithMigrations(ctx, cfg)
	}

	// The verdicts of other questions do not depend on the current folder, because scripts rely on their exit codes.
	a, err := newQuietTerminalApp(cfg, t.process)
	mayBeInProject := address.File != "" || project.IsInCheckout()
	if err == nil && t.commandPath == command.StatusInfo.Path && mayBeInProject {
		a.trial = t
	}
	return a, err
}

// localEnvironment replaces the assumed environment, production, if the address leads to this machine.
const localEnvironment = "local"

func (t *trial) loadConfig(address project.Address) (config.Config, error) {
	env := t.process.Env.ForTrial(address.URL, t.commandPath == command.RedisInfo.Path)
	cfg, err := config.Load("", env, config.Need{})
	if err == nil && address.IsLocal() {
		cfg.Databases[0].Environment = localEnvironment
	}
	return cfg, err
}

func (t *trial) usesOtherTool() bool {
	_, err := t.findFolders()
	_, isOtherTool := errors.AsType[planner.OtherToolError](err)
	return isOtherTool
}

func (t *trial) usesNamedOtherTool() bool {
	_, err := t.findFolders()
	otherTool, _ := errors.AsType[planner.OtherToolError](err)
	return otherTool.IsNamed
}

func (t *trial) newAppWithMigrations(ctx context.Context, cfg config.Config) (*App, error) {
	folder, explanation, err := t.chooseFolder(ctx, cfg)
	if err != nil {
		return nil, err
	}

	t.folder = folder
	fmt.Fprintf(t.process.Stderr, "It reads the migrations in %s, and writes nothing to the server.\n%s\n",
		ops.PrintableName(folder.Dir), explanation)
	return newQuietTerminalApp(t.withMigrations(cfg, folder), t.process)
}

// findCommandPath returns "" if dbbot does not understand the question.
func (t *trial) findCommandPath(database string) string {
	targets := []ops.Target{{Database: database, Environment: "production"}}
	call, err := commands.All(commands.Tools{Targets: targets}).ParseLine(t.question)
	if err != nil {
		return ""
	}
	return call.Path
}

func (t *trial) withMigrations(cfg config.Config, folder planner.Folder) config.Config {
	d := cfg.Databases[0]
	d.Migrations = &config.Migrations{Tool: folder.Tool, Dir: folder.Dir, Table: folder.Table}
	d.MigrateURL = findDirectURL(d.URL, t.process.Env)

	cfg.Databases = []config.Database{d}
	return cfg
}

func (t *trial) findOnlyFolder() (none planner.Folder, _ error) {
	folders, err := t.findFolders()
	explained, _ := errors.AsType[*ops.Error](err)

	switch {
	case t.usesOtherTool():
		cause := errors.Join(terminal.ExitUnknown, err)
		return none, &ops.Error{Message: explained.Message, Hint: explained.Hint, Cause: cause}
	case err != nil:
		return none, terminal.NewUsageError(ops.ErrorMessageWithHint(err, "dbbot could not search this folder."), "")
	case len(folders) == 0:
		return none, terminal.NewUsageError("This project has no migrations, and no "+config.DefaultFile+".",
			"Run the command in your application's folder.")
	}
	return selectOnlyFolder(folders)
}

// describeLocalMigrations returns "" except in the status of a trial.
func (a *App) describeLocalMigrations(ctx context.Context) (state string, cannotRun bool) {
	if a.trial == nil {
		return "", false
	}
	if folders, _ := a.trial.findFolders(); len(folders) == 0 { // only questions about migrations report the error
		return "", false
	}
	folder, _, err := a.trial.chooseFolder(ctx, a.config)
	if err != nil {
		return "", false
	}

	cfg := a.trial.withMigrations(a.config, folder)
	tools := migrations.Tools{
		Databases: newDatabases(cfg),
		Migrator:  services.NewMigrations(cfg, a.rehearser, a.Backups, a.State),
	}
	d := cfg.Databases[0]
	state, cannotRun = tools.DescribeState(ctx, d.Target())
	state += " (" + ops.PrintableName(d.Migrations.Dir) + ")"
	if cannotRun {
		state += ". To see why, run: dbbot ask migrate status"
	}
	return state, cannotRun
}
