package requests

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
)

// approvalEvents are the events with which people approve requests.
var approvalEvents = []string{
	string(approval.EventVoted), string(approval.EventApproved), string(approval.EventGlassBroken),
}

const approvalPeriod = 31 * 24 * time.Hour

// ApprovalsCommand lists who approved which requests, by default in the last month.
func ApprovalsCommand(t Tools) command.Command {
	return command.QuestionCommand(command.Question[auditArgs]{
		CommandInfo: command.AuditApprovalsInfo,
		Parse: func(v command.Values) (auditArgs, []ops.Target, error) {
			call := ops.CommandCall{Path: command.AuditApprovalsInfo.Path, Args: v.Args}
			return auditArgs{call: call, typedPeriod: v.Word("period")}, v.Databases(), nil
		},
		Answer: t.listApprovals,
	})
}

// maxListedApprovals is the most that the audit log returns at once.
const maxListedApprovals = 200

func (t Tools) listApprovals(
	ctx context.Context, asker command.Asker, args auditArgs, targets []ops.Target,
) (answer.View, error) {
	if t.Audit == nil {
		return answer.View{}, errNoAudit
	}

	now := time.Now().In(parse.FindTimeZone(asker.Person))
	period, hasPeriod := parse.ReadPeriod(args.typedPeriod, now)
	periodText := "since " + period.Start.Format("2006-01-02 15:04 MST")
	switch {
	case !hasPeriod:
		period.Start = now.Add(-approvalPeriod)
		periodText = "in the last 31 days"
	case period.IsDay():
		periodText = "on " + period.FormatDay()
	}

	args.period = period
	entries, err := t.listEntries(ctx, args, audit.Filter{
		Databases: parse.DatabaseNames(targets),
		Events:    approvalEvents,
		FromState: string(approval.Pending), // other requests needed no approval
		Since:     period.Start,
		Until:     period.End,
		Limit:     maxListedApprovals,
	})
	if err != nil {
		return answer.View{}, err
	}
	args.titles = t.readRequestTitles(ctx, entries)
	return args.approvalsView(asker, entries, periodText), nil
}

func (a auditArgs) approvalsView(asker command.Asker, entries []audit.Entry, period string) answer.View {
	summary := ops.FormatCount(len(entries), "approval") + " " + period
	if len(entries) == maxListedApprovals {
		summary = "At least " + summary
	}

	view := answer.View{Title: "Approvals", Buttons: answer.RefreshAndShareButtons()}
	view.Lead = answer.Textf("%s.", summary)
	for _, e := range entries[:min(len(entries), maxAuditEntries)] {
		view.AddSection(a.entrySection(e, asker))
	}
	if len(entries) > maxAuditEntries {
		view.Notes = []answer.Text{answer.Textf("Only the newest %d are shown.", maxAuditEntries)}
	}

	view.Short = answer.NewShort(ops.NoSeverity, summary)
	if len(entries) == 0 {
		view.Short.Title = "Nobody approved a request " + period
	}
	a.addNewestEntries(view.Short, entries, asker)
	return view.WithNotes(describeExport())
}
