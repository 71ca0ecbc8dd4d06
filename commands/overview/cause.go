package overview

import (
	"context"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres"
	"github.com/dbbot/dbbot/ops/postgres/errorcause"
)

// ErrorCauseCommand explains an error. People need not type the command: it is enough to paste the error.
func ErrorCauseCommand(t Tools) command.Command {
	return command.QuestionCommand(command.Question[string]{
		CommandInfo: command.CauseInfo,
		Parse: func(v command.Values) (string, []ops.Target, error) {
			return v.Word(command.PastedErrorArg.Name), v.Databases(), nil
		},
		Answer: func(ctx context.Context, asker command.Asker, text string, targets []ops.Target) (answer.View, error) {
			pasted, _ := errorcause.Find(text)
			if pasted.Kind == nil {
				return t.unknownErrorView(ctx, asker, targets), nil
			}
			return t.errorCauseView(ctx, asker, pasted, targets), nil
		},
	})
}

// statusView shows one database in full, or several as an overview.
func (t Tools) statusView(ctx context.Context, asker command.Asker, targets []ops.Target) answer.View {
	if len(targets) == 1 {
		return t.databaseStatusView(ctx, asker, targets[0])
	}
	return t.statusOverview(ctx, asker, targets)
}

func (t Tools) unknownErrorView(ctx context.Context, asker command.Asker, targets []ops.Target) answer.View {
	view := t.statusView(ctx, asker, targets)
	view.Lead = answer.Textf("dbbot does not know this error. The current status: %v", view.Lead)
	view.Severity = max(view.Severity, ops.Warning) // the error has happened
	return view
}

// errorCauseView explains the error with the facts of the database in which it happened, and shows current problems that may be the
// reason.
func (t Tools) errorCauseView(ctx context.Context, asker command.Asker, pasted errorcause.Error, targets []ops.Target) answer.View {
	reports := command.ReadDatabases(ctx, targets, command.DatabaseRead[postgres.ErrorReport]{
		Read: func(ctx context.Context, target ops.Target) postgres.ErrorReport {
			return t.ReadErrorFacts(ctx, target.Database, pasted)
		},
		Header: func(r *postgres.ErrorReport) *postgres.ReportHeader { return &r.ReportHeader },
	})
	ctx, cancel := command.RenewTimeout(ctx)
	defer cancel()

	if matching := ops.Filter(reports, postgres.ErrorReport.KnowsNames); len(matching) > 0 {
		reports = matching
	}
	if len(reports) == 0 { // no database is configured
		cause, fix := postgres.ErrorReport{}.Explain(pasted)
		return answer.View{Title: "Error", Severity: ops.Warning, Lead: answer.Textf("%s %v", cause, fix)}
	}
	report := reports[0]
	cause, fix := report.Explain(pasted)
	if len(reports) > 1 {
		view := t.statusView(ctx, asker, targets)
		view.Lead = answer.Textf("%s %v The current status: %v", cause, answer.TypedText(fix), view.Lead)
		view.Severity = max(view.Severity, ops.Warning)
		return view
	}
	view := command.NewDatabaseView("Error", report.ReportHeader)
	view.Lead, view.Severity = answer.PlainText(cause), ops.Warning
	view.AddSection(answer.Section{ID: "what_to_do", Title: "What to do", Lines: []answer.Text{answer.TypedText(fix)}})
	status := databases.ServerStatus{Target: report.Target, Asker: asker, Status: t.ReadStatus(ctx, report.Target.Database)}
	if down := status.Status.Down; down != nil {
		view.AddWithSeverity(&answer.Section{
			ID: "database", Title: command.DatabaseTitle(report.Target), Database: report.Target.Database,
			Severity: postgres.DownSeverity(down), Summary: answer.PlainText(down.MessageWithHint()),
		})
	}
	described := databases.DescribedPIDs{}
	for _, f := range postgres.StatusFindings(status.Status, status.Status.Thresholds) {
		if f.Severity >= ops.Warning && slices.Contains(pasted.Topics, f.ID) {
			section := status.FindingSection(f, described)
			view.AddWithSeverity(&section)
		}
	}
	if pasted.Question == "sizes" && status.Status.Down == nil { // the files of the server may fill the disk, and no table
		sizes := t.ReadSizes(ctx, report.Target.Database)
		for _, section := range databases.ServerFilesSections(sizes.ServerFiles, sizes.Thresholds) {
			view.AddWithSeverity(&section)
		}
	}
	for _, path := range slices.Compact([]string{pasted.Question, "status"}) {
		view.Buttons = append(view.Buttons, command.DatabaseCallButton(path, report.Target))
	}
	return view
}
