package main

import (
	"context"
	"fmt"
	"os/user"
	"strings"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

type askCommand struct {
	configFlag
	Words []string `arg:"" help:"The words that you type after /db in Slack, such as: status orders"`
	JSON  bool     `name:"json" help:"Print one JSON object for scripts, with exact numbers and all rows of every table."`
}

// Run prints the answer. The exit code follows the answer's severity: 0 if it is good, 1 for a warning or worse, 2 if dbbot
// could not find out or did not understand the question.
func (a askCommand) Run(ctx context.Context, p *process) error {
	isMigration := strings.HasPrefix(strings.Join(a.Words, " "), "migrate ")
	app, err := newTerminalAppForAnswers(a.Config, p, isMigration)
	if err != nil {
		return err
	}
	defer app.close()
	view, err := app.bot.AnswerTerminalQuestion(ctx, terminalUser(), command.ShellArgsToTypedLine(a.Words))
	if err != nil {
		printError(p.stderr, errorForTerminal(ctx, err))
		return exitUnknown
	}
	text := view.FormatText()
	if a.JSON {
		document, err := answer.MarshalDocument(view)
		if err != nil {
			return err
		}
		text = string(document)
	}
	fmt.Fprintln(p.stdout, text)
	return severityExitCode(view.Severity)
}

// newTerminalAppForAnswers creates the program for questions at a terminal. mayPlan gives it more time, for the plans of migrations.
func newTerminalAppForAnswers(configPath string, p *process, mayPlan bool) (*app, error) {
	cfg, err := config.Load(configPath, p.env, config.Need{})
	if err != nil {
		return nil, err
	}
	if cfg.Log.Level != "debug" { // the answer itself says everything that a warning would, also in mails from cron
		cfg.Log.Level = "error"
	}
	if mayPlan {
		cfg.MinAnswerTimeout = max(cfg.MinAnswerTimeout, terminalPlanTimeout)
		cfg.GitAnswerTimeout = max(cfg.GitAnswerTimeout, terminalPlanTimeout/2)
	}
	return newTerminalApp(cfg, newLog(p.stderr, cfg.Log))
}

// terminalPlanTimeout is the maximum time for a plan at a terminal. A slow machine needs some seconds for a plan of 32 MB,
// and so does a distant repository.
const terminalPlanTimeout = 30 * time.Second

func (askCommand) Help() string {
	return "For example: dbbot ask status orders. This needs no Slack tokens. " +
		"Exit codes: 0 OK, 1 warning or critical, 2 unknown or not understood."
}

func severityExitCode(severity ops.Severity) error {
	if severity == ops.Unknown {
		return exitUnknown
	}
	return exitFailureUnless(nil, severity == ops.OK || severity == ops.NoSeverity)
}

// terminalUser returns the person at this terminal, with full rights: whoever can start dbbot already has its passwords.
func terminalUser() ops.Person {
	name := "the operator"
	if current, err := user.Current(); err == nil {
		name = current.Username
	}
	return ops.Person{ID: ops.PersonID{Team: "terminal", User: name}, Name: name, AccountKind: ops.FullMember}
}
