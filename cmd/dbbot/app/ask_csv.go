package app

import (
	"context"
	"fmt"
	"io"

	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
)

var (
	errCSVNeedsQuery = &ops.Error{
		Message: "--csv is only for the rows of a query.",
		Hint:    `For example: dbbot ask --csv query "SELECT id FROM users". For other answers, use --json.`,
	}
	errCSVWithJSON   = &ops.Error{Message: "--csv and --json cannot be combined.", Hint: "Remove one of them."}
	errExactNeedsCSV = &ops.Error{Message: "--exact is only for --csv.", Hint: "Add --csv, or remove --exact."}
)

func (a AskCommand) checkCSVFlags() error {
	switch {
	case a.CSV && a.JSON:
		return errCSVWithJSON
	case a.Exact && !a.CSV:
		return errExactNeedsCSV
	}
	return nil
}

func (a AskCommand) chooseCSVFormat() string {
	if a.Exact {
		return command.ExactCSVFormat
	}
	return command.CSVFormat
}

// printCSV prints only the file on standard output, and only if the query has succeeded. The numbers of rows and of
// changed values, and the hidden columns, go to standard error.
func (a *App) printCSV(ctx context.Context, p *terminal.Process, question, format string) error {
	bind := func() (command.BoundCall, error) { return a.bindExport(question, format, p.Stdout) }
	view, err := a.Bot.AnswerTerminalCall(ctx, terminal.User(), bind)
	if err != nil {
		terminal.PrintError(p.Stderr, terminal.AdaptError(ctx, err))
		return terminal.ExitUnknown
	}

	_, err = fmt.Fprintln(p.Stderr, view.FormatShortAndDetails())
	return err
}

// bindExport returns the typed query as a call that writes its file to output.
func (a *App) bindExport(question, format string, output io.Writer) (command.BoundCall, error) {
	typed, err := a.commands.ParseLine(question)
	if err != nil {
		return typed, err
	}
	if typed.Path != command.QueryInfo.Path {
		return typed, errCSVNeedsQuery
	}

	typed.Call.Args[command.FormatArg] = format
	export, err := a.commands.Bind(typed.Call)
	if err != nil {
		return export, err
	}

	answerQuery := export.Answer
	export.Answer = func(ctx context.Context, asker command.Asker, targets []ops.Target) (answer.View, error) {
		asker.SendFile = func(_ context.Context, file command.File) error { return printFile(output, file) }
		return answerQuery(ctx, asker, targets)
	}
	return export, nil
}

func printFile(output io.Writer, file command.File) error {
	if _, err := io.Copy(output, file.Content); err != nil {
		return &ops.Error{
			Message: "dbbot could not print all rows, so the output is incomplete.",
			Hint:    "Delete it, and check that the disk has space.", Cause: err,
		}
	}
	return nil
}
