// Command dbbot operates a team's PostgreSQL databases from Slack. This package is the composition root: it may import every
// other package, and no package imports it. Each sub-command has its own file, and the package config declares all settings.
// Read app.go first: it creates all parts of the program.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/dbbot/dbbot/cmd/dbbot/cli"
	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/commands"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

func main() {
	ctx, out, errs := cancelOnBrokenPipe()
	os.Exit(run(ctx, os.Args[1:], os.LookupEnv, out, errs))
}

// commandLine declares all sub-commands. Package cli reads its tags.
type commandLine struct {
	Init     initCommand              `cmd:"" help:"Set up or extend dbbot. This asks questions, configures, checks everything and starts dbbot."`
	Serve    serveCommand             `cmd:"" help:"Connect to Slack and answer people until you stop it."`
	Demo     demoCommand              `cmd:"" help:"Try dbbot on this machine, with sample databases and a practice Slack in the browser."`
	Check    checkInstallationCommand `cmd:"" help:"Check the configuration and everything it refers to. Show problems and how to fix them."`
	Ask      askCommand               `cmd:"" help:"Answer one question in the terminal, for example in cron or while Slack is down."`
	MCP      mcpCommand               `cmd:"" name:"mcp" help:"Let a coding agent read the databases, over standard input and output."`
	Example  exampleCommand           `cmd:"" help:"Print a configuration file that explains every setting."`
	Lint     lintNewMigrationsCommand `cmd:"" help:"Check the new migrations of a branch. This needs no configuration and no database."`
	Requests listRequestsCommand      `cmd:"" help:"List requests and their results."`
	Audit    auditCommand             `cmd:"" help:"Check that the audit log is unchanged and complete, or export it."`
	Backup   backupCommand            `cmd:"" help:"Take a backup, or list the backups in a store. This needs no Slack and no configuration."`
	Verify   verifyBackupCommand      `cmd:"" help:"Check a backup: read it completely, or restore it into a scratch database."`
	Restore  restoreCommand           `cmd:"" help:"Restore a backup. Its --help explains how to do this when all else is lost."`
	State    stateCommand             `cmd:"" help:"Move dbbot's own tables to another server, or restore them on a new machine."`
	Ready    fetchReadinessCommand    `cmd:"" help:"Show whether the dbbot on this machine is ready, for a container's health check."`
	Version  versionCommand           `cmd:"" help:"Print the version of dbbot."`

	Completion completionCommand `cmd:"" help:"Print a script that completes dbbot's commands in bash, zsh or fish."`
}

// process holds what a sub-command gets from the operating system. Tests replace it.
type process struct {
	env            config.Environment
	stdin          io.Reader
	stdout, stderr io.Writer
	becomesService bool // true if `dbbot init` is a container's main process, which continues as the service after the setup
}

const (
	exitSuccess exitCode = 0
	exitFailure exitCode = 1
	exitUnknown exitCode = 2 // also for wrong usage
)

// exitCode is an error that ends the program without another message: the sub-command has already printed everything.
type exitCode int

func (e exitCode) Error() string { return fmt.Sprintf("exit %d", int(e)) }

// run executes the command line and returns the exit code of the program.
func run(ctx context.Context, args []string, env config.Environment, out, errs io.Writer) int {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // after the first signal, a second one ends the program at once

	err := parseAndRunCommand(ctx, args, &process{env: env, stdin: os.Stdin, stdout: out, stderr: errs})
	printError(errs, err)
	return int(exitCodeOf(err))
}

func exitCodeOf(err error) exitCode {
	if err == nil {
		return exitSuccess
	}
	if code, ok := errors.AsType[exitCode](err); ok {
		return code
	}
	_, isInvalidConfig := errors.AsType[config.Faults](err)
	if isInvalidConfig || errors.Is(err, config.ErrUnreadable) {
		return exitUnknown
	}
	return exitFailure
}

// exitFailureUnless returns err, or exit code 1 if there is no error but the result that the command has printed is not good.
func exitFailureUnless(err error, isGood bool) error {
	if err == nil && !isGood {
		return exitFailure
	}
	return err
}

func parseAndRunCommand(ctx context.Context, args []string, p *process) error {
	isVersionFlag := len(args) == 1 && (args[0] == "--version" || args[0] == "-v")
	if isVersionFlag {
		args = []string{"version"}
	}
	var line commandLine
	const summary = "dbbot operates a team's PostgreSQL databases from Slack. To try it: dbbot demo"
	parsed, help, err := cli.Parse(&line, "dbbot", summary, args)
	if usageError, ok := errors.AsType[*cli.UsageError](err); ok {
		return explainUsageError(usageError, args)
	}
	type envFileReader interface {
		addEnvFile(env config.Environment) (config.Environment, error)
	}
	if command, ok := parsed.(envFileReader); ok {
		p.env, err = command.addEnvFile(p.env)
		if err != nil {
			return err
		}
	}
	switch command := parsed.(type) {
	case interface {
		Run(ctx context.Context, p *process) error
	}:
		return command.Run(ctx, p)
	case interface{ Run(p *process) error }:
		return command.Run(p)
	}
	_, err = io.WriteString(p.stdout, help) // a command that only has sub-commands
	return err
}

// explainUsageError returns an error that says what to type instead, if somebody typed a command as in Slack or as in other
// programs.
func explainUsageError(usageError *cli.UsageError, args []string) error {
	if usageError.Path == "dbbot" {
		if synonym := commandSynonyms[strings.Join(args, "")]; synonym != "" {
			return newUsageError("Unknown command: "+args[0]+".", "Use: dbbot "+synonym)
		}
		slackCommand, isChange := findSlackCommand(args)
		if isChange {
			return newUsageError("“"+slackCommand+"” changes something, so request it in Slack.", "Type there: /db "+slackCommand)
		}
		if slackCommand != "" {
			return newUsageError("“"+slackCommand+"” is a question for Slack.", "In a terminal, type: dbbot ask "+slackCommand)
		}
	}
	return newUsageError(usageError.Message, "See `"+usageError.Path+" --help`.")
}

// commandSynonyms maps the words that other programs use for a command to dbbot's own word.
var commandSynonyms = map[string]string{
	"start": "serve", "run": "serve", "up": "serve", "install": "init",
	"doctor": "check", "validate": "check", "config": "check",
}

// findSlackCommand returns the arguments as one line if they begin like a command in Slack, else "".
func findSlackCommand(args []string) (typed string, isChange bool) {
	line := command.ShellArgsToTypedLine(args)
	for _, command := range commands.All(commands.Tools{}).Commands() {
		firstWord, _, _ := strings.Cut(command.Path, " ")
		matchesPath := strings.HasPrefix(line+" ", command.Path+" ")
		matchesFirstWord := strings.HasPrefix(line+" ", firstWord+" ")
		if matchesPath || matchesFirstWord && typed == "" {
			typed = ops.Printable(line, 100)
			isChange = matchesPath && command.Risk != ops.RiskRead
		}
	}
	return typed, isChange
}

// newUsageError returns an error with exit code 2, which exitCodeOf finds in its cause.
func newUsageError(message, hint string) error {
	return &ops.Error{Message: message, Hint: hint, Cause: exitUnknown}
}

func printError(errs io.Writer, err error) {
	if err == nil || errors.Is(err, syscall.EPIPE) { // the reader, for example head, has closed the pipe
		return
	}
	if faults, ok := errors.AsType[config.Faults](err); ok {
		fmt.Fprint(errs, faults.Error())
		return
	}
	if marked, ok := errors.AsType[*ops.Error](err); ok {
		fmt.Fprintln(errs, "dbbot:", marked.Message)
		if marked.Hint != "" {
			fmt.Fprintln(errs, "      ", marked.Hint)
		}
		return
	}
	if _, isAlreadyPrinted := errors.AsType[exitCode](err); !isAlreadyPrinted {
		fmt.Fprintln(errs, "dbbot:", ops.Redact(err.Error()))
	}
}

// stopOnBrokenPipeWriter asks the program to stop when nobody reads its output any more. In `dbbot serve 2>&1 | tee log`, Ctrl-C ends
// tee first. Without stopOnBrokenPipeWriter, the Go runtime would then kill dbbot at its next line of output, possibly in the middle of
// a change.
type stopOnBrokenPipeWriter struct {
	file        *os.File
	stopProgram context.CancelFunc
}

func (s stopOnBrokenPipeWriter) Write(text []byte) (int, error) {
	n, err := s.file.Write(text)
	if errors.Is(err, syscall.EPIPE) {
		s.stopProgram()
	}
	return n, err
}

// Stat lets callers find out whether the output is a terminal.
func (s stopOnBrokenPipeWriter) Stat() (os.FileInfo, error) { return s.file.Stat() }

// cancelOnBrokenPipe returns the program's output and errors, and a context that ends when nobody reads one of them any more.
func cancelOnBrokenPipe() (ctx context.Context, out, errs io.Writer) {
	// SIGPIPE must be caught, not ignored: pg_dump and other child processes would inherit an ignored signal.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	ctx, stop := context.WithCancel(context.Background())
	return ctx, stopOnBrokenPipeWriter{os.Stdout, stop}, stopOnBrokenPipeWriter{os.Stderr, stop}
}
