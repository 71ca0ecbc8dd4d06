package requests

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
)

// listEntries refuses a date or a weekday without entries if later days have some. Such a word is often meant as the
// start of a period, and a script would take the empty answer for the truth.
func (t Tools) listEntries(ctx context.Context, args auditArgs, filter audit.Filter) ([]audit.Entry, error) {
	entries, err := t.Audit.ListAuditEntries(ctx, filter)
	isRelativeDay := slices.Contains([]string{"today", "yesterday"}, strings.ToLower(args.typedPeriod))
	if err != nil || len(entries) > 0 || !args.period.IsDay() || isRelativeDay {
		return entries, err
	}

	filter.Until = time.Time{}
	later, err := t.Audit.ListAuditEntries(ctx, filter)
	if err != nil || len(later) == 0 {
		return nil, err
	}

	untilNow := ops.CommandCall{Path: args.call.Path, Args: maps.Clone(args.call.Args)}
	untilNow.Args["period"] = parse.SincePrefix + args.typedPeriod
	return nil, &ops.Error{
		Message:     "The audit log has such events only after " + args.period.FormatDay() + ".",
		Hint:        "A day means only that day. For the time until now, write “since " + args.typedPeriod + "”.",
		Suggestions: command.CallSuggestions(untilNow),
	}
}

// readRequestTitles returns the quoted titles of the requests in the entries that an answer shows. It leaves out a
// request that cannot be read, because its entry still has its command and its number.
func (t Tools) readRequestTitles(ctx context.Context, entries []audit.Entry) map[int64]string {
	titles := map[int64]string{}
	for _, e := range entries[:min(len(entries), maxAuditEntries)] {
		if e.RequestID == 0 || titles[e.RequestID] != "" || t.Requests == nil {
			continue
		}
		if r, err := t.Requests.FindRequest(ctx, approval.RequestID(e.RequestID)); err == nil && PlanTitle(r) != "" {
			titles[e.RequestID] = answer.InCurlyQuotes(PlanTitle(r))
		}
	}
	return titles
}
