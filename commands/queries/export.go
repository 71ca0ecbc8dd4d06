package queries

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/query"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

const (
	exportButtonName = "Send as CSV"
	exactValuesHint  = "For exact values, run dbbot ask --csv --exact in a terminal."
)

// maxConcurrentExports limits the space of temporary files, which stay until Slack has received them.
const maxConcurrentExports = 4

// exportSlots holds one element for each export of this process.
var exportSlots = make(chan struct{}, maxConcurrentExports)

var (
	errTooManyExports = &ops.Error{
		Message: "dbbot is busy with other CSV files.", Hint: "Try again in a minute.", Cause: ops.ErrUnavailable,
	}
	errCannotReceiveFiles = &ops.Error{
		Message: "Only a person can get rows as a file.",
		Hint:    "Press " + exportButtonName + " below the rows in Slack, or run dbbot ask --csv.",
	}
	errExactNeedsTerminal = &ops.Error{
		Message: "A file in Slack always has the protection against formulas.", Hint: exactValuesHint,
	}
)

// IsExport reports whether a call asks for the rows of a query as a file.
func IsExport(call ops.CommandCall) bool {
	_, hasFormat := call.Args[command.FormatArg]
	return call.Path == command.QueryInfo.Path && hasFormat
}

func (t Tools) checkExportPermission(asker command.Asker, target ops.Target) error {
	if asker.SendFile == nil {
		return errCannotReceiveFiles
	}
	if !t.allowsExports(target) {
		return &ops.Error{
			Message: "CSV files are off for " + ops.PrintableName(target.Database) + ".",
			Hint: t.Advisor.Advise(hostvar.Export,
				"dbbot's operator can turn them on with dbbot init --export, or a rule export in the policy."),
		}
	}
	if isAllowed, reason := asker.CheckPermission(policy.ExportRows, target); !isAllowed {
		return &ops.Error{Message: reason, Hint: "See your permissions with /db whoami."}
	}
	return nil
}

// offerExport adds the button for a file to the rows in Slack. If the asker cannot get one although the result is cut,
// it says why.
func (t Tools) offerExport(view *answer.View, asker command.Asker, args queryArgs, result query.Result) {
	if asker.SendFile == nil || len(result.Rows) == 0 {
		return
	}

	err := t.checkExportPermission(asker, args.target)
	switch {
	case err == nil:
		args.fileFormat = command.CSVFormat
		view.Buttons = append(view.Buttons, answer.Button{Name: exportButtonName, Call: args.toCall()})
	case result.HasMoreRows || result.HasCutValues:
		view.Notes = append(view.Notes, answer.PlainText(ops.ErrorMessageWithHint(err, "")))
	}
}

// exportRows sends the file only when it has all rows, and the audit log has their number.
func (t Tools) exportRows(
	ctx context.Context, asker command.Asker, args queryArgs, statement query.Statement,
) (answer.View, error) {
	select {
	case exportSlots <- struct{}{}:
		defer func() { <-exportSlots }()
	default:
		return answer.View{}, errTooManyExports
	}

	file, err := newExportFile(answer.CSVEncoder{IsExact: args.wantsExactValues()})
	if err != nil {
		return answer.View{}, err
	}
	defer file.discard()

	result, err := t.Service.Export(ctx, args.target.Database, statement, file)
	if err == nil {
		err = file.finish()
	}

	outcome := "CSV export failed"
	if err == nil {
		outcome = ops.FormatCount(result.ExportedRows, "row") + " as a CSV file"
	}
	if auditErr := t.recordQuery(ctx, asker, args, statement, outcome); auditErr != nil {
		return answer.View{}, auditErr
	}
	if err != nil {
		return answer.View{}, err
	}

	view := exportView(result, args, describeApostrophes(file.encoder.Apostrophes, asker))
	if err := asker.SendFile(ctx, describeFile(file, asker, view.Title, args.target)); err != nil {
		return answer.View{}, err
	}
	if !asker.AtTerminal {
		view.Lead = answer.Textf("The CSV file (%s) is in your direct messages with dbbot.", ops.Bytes(file.size))
	}
	return view, nil
}

func exportView(result query.Result, args queryArgs, apostropheNote string) answer.View {
	count := answer.FormatGroupedCount(int64(result.ExportedRows), "row")
	view := answer.NewShort(ops.NoSeverity, count+formatSource(result.Tables))
	addLimitNotes(view, result)
	if apostropheNote != "" {
		view.AddParagraph(ops.NoSeverity, answer.PlainText(apostropheNote)).ID = "apostrophes"
	}
	return completePrivateView(view, result, args.target, args.copyName)
}

// describeApostrophes returns nothing if the file has the exact values.
func describeApostrophes(count answer.ApostropheCount, asker command.Asker) string {
	description := count.Describe()
	switch {
	case description == "":
		return ""
	case asker.AtTerminal:
		return description + " For exact values, add --exact."
	}
	return description + " " + exactValuesHint
}

func describeFile(file *exportFile, asker command.Asker, title string, target ops.Target) command.File {
	open := file.openForSpreadsheets
	if asker.AtTerminal {
		open = file.openForPrograms
	}

	content, size := open()
	return command.File{
		Name:    answer.FileNameFromTitle(target.Database+" "+time.Now().UTC().Format("2006-01-02 150405")) + ".csv",
		Title:   title + " · " + answer.FormatTarget(target),
		Content: content, Size: size,

		Alternative: "In a terminal, you can run dbbot ask --csv with the same query.",
	}
}
