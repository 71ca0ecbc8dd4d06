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
	Words   []string `arg:"" help:"The words that you type after /db in Slack, such as: status shop"`
	JSON    bool     `name:"json" help:"Print one JSON object for scripts, with exact numbers and all rows of tables."`
	CSV     bool     `name:"csv" help:"Print all rows of a query as CSV, if the policy allows exports."`
	Exact   bool     `name:"exact" help:"With --csv: add no apostrophe before formulas. Not for spreadsheets."`
	Details bool     `help:"Without a configuration: also print the details of the status or a plan."`
}

// Run prints the answer. The exit code follows the answer's severity: 0 if it is good, 1 for a warning or worse, 2 if dbbot
// could not find out or did not understand the question.
func (a AskCommand) Run(ctx context.Context, p *terminal.Process) error {
	if err := a.checkCSVFlags(); err != nil {
		terminal.PrintError(p.Stderr, err)
		return terminal.ExitUnknown
	}

	question := command.ShellArgsToTypedLine(a.Words)
	var t *trial // nil with a configuration
	if !config.UsesFile(a.Config, p.Env) {
		t = newTrial(a, p, question)
	}

	terminalApp, err := a.newApp(ctx, p, t)
	if err != nil {
		return a.reportError(ctx, p, t, err, terminal.ExitCodeOf(err))
	}
	defer terminalApp.Close()
	if a.CSV {
		return terminalApp.printCSV(ctx, p, question, a.chooseCSVFormat())
	}

	view, err := terminalApp.Bot.AnswerTerminalQuestion(ctx, terminal.User(), question)
	if err != nil {
		return a.reportError(ctx, p, t, terminal.AdaptError(ctx, err), terminal.ExitUnknown)
	}
	text, err := a.formatAnswer(view, t)
	if err != nil {
		return err
	}
	fmt.Fprintln(p.Stdout, text)
	return severityExitCode(view.Verdict())
}

func (a AskCommand) formatAnswer(view answer.View, t *trial) (string, error) {
	switch {
	case a.JSON:
		document, err := answer.MarshalDocument(view)
		return string(document), err
	case t != nil && t.commandPath == command.MigratePlanInfo.Path:
		return formatPlan(view, a.Details), nil
	case t != nil && t.commandPath == command.StatusInfo.Path && !a.Details:
		return formatStatus(view), nil
	}
	return view.FormatShortAndDetails(), nil
}

func (a AskCommand) newApp(ctx context.Context, p *terminal.Process, t *trial) (*App, error) {
	if t != nil {
		return t.newApp(ctx)
	}

	cfg, err := config.Load(a.Config, p.Env, config.Need{})
	if err != nil {
		return nil, err
	}
	return newQuietTerminalApp(cfg, p)
}

// reportError prints the error and, in a trial, what dbbot can say without a plan. It returns the exit code.
func (a AskCommand) reportError(
	ctx context.Context, p *terminal.Process, t *trial, err error, code terminal.ExitCode,
) error {
	terminal.PrintError(p.Stderr, err)
	if t != nil && !a.JSON {
		t.printAfterError(ctx, err)
	}
	return code
}

// newQuietTerminalApp logs only errors. The answer itself says everything that a warning would, also in mails from
// cron.
func newQuietTerminalApp(cfg config.Config, p *terminal.Process) (*App, error) {
	if cfg.Log.Level != "debug" {
		cfg.Log.Level = "error"
	}
	return NewForTerminal(cfg, terminal.NewLog(p.Stderr, cfg.Log))
}

func (AskCommand) Help() string {
	return "For example: dbbot ask status shop. This needs no Slack tokens. " +
		"In an application's repository, it needs no configuration either: dbbot ask migrate plan. " +
		"Exit codes: 0 OK, 1 warning or critical, 2 unknown or not understood."
}

func severityExitCode(severity ops.Severity) error {
	if severity == ops.Unknown {
		return terminal.ExitUnknown
	}
	return terminal.ExitFailureUnless(nil, severity == ops.OK || severity == ops.NoSeverity)
}
