package app

import (
	"context"
	"fmt"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

type AskCommand struct {
	terminal.ConfigFlag
	Words []string `arg:"" help:"The words that you type after /db in Slack, such as: status orders"`
	JSON  bool     `name:"json" help:"Print one JSON object for scripts, with exact numbers and all rows of every table."`
}

// Run prints the answer. The exit code follows the answer's severity: 0 if it is good, 1 for a warning or worse, 2 if dbbot
// could not find out or did not understand the question.
func (a AskCommand) Run(ctx context.Context, p *terminal.Process) error {
	question := command.ShellArgsToTypedLine(a.Words)
	terminalApp, err := newTerminalAppForAnswers(a.Config, p, terminalUse{mayRehearse: true, question: question})
	if err != nil {
		return err
	}
	defer terminalApp.Close()
	view, err := terminalApp.Bot.AnswerTerminalQuestion(ctx, terminal.User(), question)
	if err != nil {
		terminal.PrintError(p.Stderr, terminal.AdaptError(ctx, err))
		return terminal.ExitUnknown
	}
	text := view.FormatShortAndDetails()
	if a.JSON {
		document, err := answer.MarshalDocument(view)
		if err != nil {
			return err
		}
		text = string(document)
	}
	fmt.Fprintln(p.Stdout, text)
	return severityExitCode(view.Verdict())
}

// terminalUse says what the questions at a terminal may need.
type terminalUse struct {
	mayRehearse bool   // a rehearsal runs SQL that nobody has approved, so an agent gets none
	question    string // without a configuration file, it may need the migrations of the current folder
}

// newTerminalAppForAnswers creates the program for questions at a terminal.
func newTerminalAppForAnswers(configPath string, p *terminal.Process, use terminalUse) (*App, error) {
	cfg, err := config.Load(configPath, p.Env, config.Need{})
	if err != nil {
		return nil, err
	}
	if cfg.Log.Level != "debug" { // the answer itself says everything that a warning would, also in mails from cron
		cfg.Log.Level = "error"
	}
	for _, d := range cfg.Databases {
		if d.Migrations != nil && !use.mayRehearse {
			d.Migrations.Rehearse, d.Migrations.RehearsalURL = config.RehearseNever, ""
		}
	}

	log := terminal.NewLog(p.Stderr, cfg.Log)
	a, err := NewForTerminal(cfg, log)
	if err != nil || cfg.Path != "" || !a.isAboutMigrations(use.question) {
		return a, err
	}

	a.Close()
	if err := addLocalMigrations(&cfg.Databases[0], p); err != nil {
		return nil, err
	}
	return NewForTerminal(cfg, log)
}

func (AskCommand) Help() string {
	return "For example: dbbot ask status orders. This needs no Slack tokens. " +
		"In an application's folder, it needs no configuration either: dbbot ask --env-file .env migrate plan. " +
		"Exit codes: 0 OK, 1 warning or critical, 2 unknown or not understood."
}

func severityExitCode(severity ops.Severity) error {
	if severity == ops.Unknown {
		return terminal.ExitUnknown
	}
	return terminal.ExitFailureUnless(nil, severity == ops.OK || severity == ops.NoSeverity)
}
