package overview

import (
	"context"
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

func (t Tools) readStatuses(ctx context.Context, targets []ops.Target) []postgres.Status {
	return ops.MapParallel(targets, func(target ops.Target) postgres.Status { return t.ReadStatus(ctx, target.Database) })
}

// limitToComplaint leaves out the databases that a complaint is not about. Whoever may read only others gets those.
func limitToComplaint(asker command.Asker, targets []ops.Target) (chosen []ops.Target, notes []answer.Text) {
	chosen = ops.PreferDatabases(targets, asker.ComplaintDatabases)
	others := ops.Subtract(targets, chosen)
	if len(others) == 0 {
		return chosen, nil
	}

	names := command.NameDatabases(parse.DatabaseNames(others))
	return chosen, answer.NonEmptyLines("Not included: " + names + ". For another database, add its name.")
}

// answerComplaint is never green: the problem exists, even if dbbot does not find it.
func answerComplaint(view answer.View, statuses []postgres.Status) answer.View {
	short := view
	if view.Short != nil {
		short = *view.Short
	}

	rollbacks := databases.SummarizeRollbacks(statuses)
	short.Parts = slices.Clone(short.Parts)
	short.AddParagraph(ops.NoSeverity, rollbacks.Lines...)
	hasNoCause := view.Verdict() == ops.OK
	if hasNoCause {
		short.Severity = ops.Unknown
		short.TitleIsSentence = true
		if !short.IsInconclusive {
			short.Title = "dbbot found no cause"
		}
		if rollbacks.Worst.Database != "" {
			short.Severity = ops.Warning
			short.Title = fmt.Sprintf("%.0f%% of the transactions on %s are rolled back", rollbacks.WorstPercent, answer.ShortName(rollbacks.Worst.Database))
		}
		view.Severity, view.Lead = short.Severity, command.TitleSentence(&short)
	}
	if hasNoCause && !short.IsInconclusive { // a caveat has its own advice
		const advice = "Paste the error from your application's log, or see what has changed."
		timeline := command.CallButton(command.TimelineInfo.Call())
		short.AddParagraph(ops.NoSeverity, answer.PlainText(advice)).Buttons = []answer.Button{timeline}
	}

	view.Short = &short
	return view
}
