// Command dbbot operates a team's PostgreSQL databases from Slack. Read main.go first: it lists all sub-commands. The small
// ones are in this folder, and the others have their own packages below it. Package config declares all settings, and package
// app creates and connects the parts of the bot.
package main

import (
	"cmp"
	"context"
	"errors"
	"os"
	_ "time/tzdata" // Debian 13 lacks names such as US/Eastern, unless tzdata-legacy is installed

	"github.com/dbbot/dbbot/cmd/dbbot/app"
	"github.com/dbbot/dbbot/cmd/dbbot/backupcmd"
	"github.com/dbbot/dbbot/cmd/dbbot/check"
	"github.com/dbbot/dbbot/cmd/dbbot/cli"
	"github.com/dbbot/dbbot/cmd/dbbot/demo"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd"
	"github.com/dbbot/dbbot/cmd/dbbot/statecmd"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/cmd/dbbot/version"
)

// release replaces the version in the source, with go build -ldflags "-X main.release=1.2.3".
var release string

func main() {
	version.Release = release
	ctx, out, errs := terminal.CancelOnBrokenPipe()
	os.Exit(terminal.Program(runCommand).Run(ctx, os.Args[1:], os.LookupEnv, out, errs))
}

// commandLine declares all sub-commands. Package cli reads its tags.
type commandLine struct {
	Init     initcmd.Command          `cmd:"" help:"Set up or extend dbbot. This asks questions, configures, checks everything and starts dbbot."`
	Serve    serveCommand             `cmd:"" help:"Connect to Slack and answer people until you stop it."`
	Demo     demo.Command             `cmd:"" help:"Try dbbot on this machine, with sample databases and a practice Slack in the browser."`
	Check    check.Command            `cmd:"" help:"Check the configuration and everything it refers to. Show problems and how to fix them."`
	Ask      app.AskCommand           `cmd:"" help:"Answer one question in the terminal, for example in cron or while Slack is down."`
	MCP      app.MCPCommand           `cmd:"" name:"mcp" help:"Let a coding agent read the databases, over standard input and output."`
	Example  exampleCommand           `cmd:"" help:"Print a configuration file that explains every setting."`
	Lint     lintNewMigrationsCommand `cmd:"" help:"Check the new migrations of a branch. This needs no configuration and no database."`
	Requests statecmd.RequestsCommand `cmd:"" help:"List requests and their results."`
	Audit    statecmd.AuditCommand    `cmd:"" help:"Check that the audit log is unchanged and complete, or export it."`
	Backup   backupcmd.BackupCommand  `cmd:"" help:"Take a backup, or list the backups in a store. This needs no Slack and no configuration."`
	Verify   backupcmd.VerifyCommand  `cmd:"" help:"Check a backup: read it completely, or restore it into a scratch database."`
	Restore  backupcmd.RestoreCommand `cmd:"" help:"Restore a backup. Its --help explains how to do this when all else is lost."`
	State    statecmd.StateCommand    `cmd:"" help:"Move dbbot's own tables to another server, or restore them on a new machine."`
	Ready    fetchReadinessCommand    `cmd:"" help:"Show whether the dbbot on this machine is ready, for a container's health check."`
	Version  versionCommand           `cmd:"" help:"Print the version of dbbot."`

	Completion completionCommand `cmd:"" help:"Print a script that completes dbbot's commands in bash, zsh or fish."`
}

// runCommand is the whole program.
func runCommand(ctx context.Context, args []string, p *terminal.Process) error {
	isVersionFlag := len(args) == 1 && (args[0] == "--version" || args[0] == "-v")
	if isVersionFlag {
		args = []string{"version"}
	}

	err := terminal.RunCommandLine[commandLine](ctx, args, p)
	usageError, isUsageError := errors.AsType[*cli.UsageError](err)
	if isUsageError && (usageError.Path == "dbbot" || isAuditQuestion(usageError.Path, args)) {
		return cmp.Or(suggestCommand(args), err)
	}
	return err
}
