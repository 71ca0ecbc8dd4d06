// Package terminal has what all sub-commands share: the process with its environment and output, exit codes, common flags,
// the log and the progress line. Read program.go first.
//
// Its tests are in cmd/dbbot.
package terminal

import (
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/dbbot/dbbot/cmd/dbbot/cli"
	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/amazon"

	"golang.org/x/term"
)

// Process holds what a sub-command gets from the operating system. Tests replace it.
type Process struct {
	Env            config.Environment
	EnvWithoutFile config.Environment // Env without the variables of --env-file
	Stdin          io.Reader
	Stdout, Stderr io.Writer
	IsInteractive  bool // Stdin is a terminal
	BecomesService bool // true if `dbbot init` is a container's main process, which continues as the service after the setup
}

// Program runs the sub-command that the arguments name.
type Program func(ctx context.Context, args []string, p *Process) error

// Run runs the program until it ends or gets a signal, prints its error, and returns its exit code.
func (program Program) Run(ctx context.Context, args []string, env config.Environment, out, errs io.Writer) int {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // after the first signal, a second one ends the program at once

	isInteractive := term.IsTerminal(int(os.Stdin.Fd()))
	err := program(ctx, args, &Process{Env: env, Stdin: os.Stdin, Stdout: out, Stderr: errs, IsInteractive: isInteractive})
	PrintError(errs, err)
	return int(ExitCodeOf(err))
}

// RunCommandLine is a Program with the sub-commands that the struct Commands declares, as package cli describes it.
// If the arguments are wrong, the error contains a *cli.UsageError.
func RunCommandLine[Commands any](ctx context.Context, args []string, p *Process) error {
	const summary = "dbbot operates a team's PostgreSQL databases from Slack. To try it: dbbot demo"
	parsed, help, err := cli.Parse(new(Commands), "dbbot", summary, args)
	if usageError, ok := errors.AsType[*cli.UsageError](err); ok {
		hint := "See `" + usageError.Path + " --help`."
		return &ops.Error{Message: usageError.Message, Hint: hint, Cause: errors.Join(ExitUnknown, usageError)}
	}

	type envFileReader interface {
		AddEnvFile(env config.Environment) (config.Environment, error)
	}
	p.EnvWithoutFile = p.Env
	if command, ok := parsed.(envFileReader); ok {
		p.Env, err = command.AddEnvFile(p.Env)
		if err != nil {
			return err
		}
	}

	// Some commands connect to a database without a configuration. For the others, config.Load reports the faults.
	if variables, faults := p.Env.ReadCloudVariables(config.Amazon); len(faults) == 0 {
		amazon.SetDatabaseLogin(variables)
	}

	type runner interface {
		Run(ctx context.Context, p *Process) error
	}
	if command, ok := parsed.(runner); ok {
		return command.Run(ctx, p)
	}
	_, err = io.WriteString(p.Stdout, help) // a command that only has sub-commands
	return err
}
