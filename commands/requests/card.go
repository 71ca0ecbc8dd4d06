package requests

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
)

// RequestView describes a request for everybody: what will happen, where, who asks and why, who approved, and what the outcome was.
// approvers are the ids of people who may approve, if dbbot knows them. The text does not depend on the current time, because Slack
// formats each Moment for its reader. The view has no buttons, because they depend on the place where it is shown.
func RequestView(r approval.Request, approvers []string) answer.View {
	plan, hasPlan := answer.ParseView(r.PlanView)
	return requestViewWithPlan(r, approvers, plan, hasPlan)
}

func requestViewWithPlan(r approval.Request, approvers []string, plan answer.View, hasPlan bool) answer.View {
	view := RequestUpdateView(r)
	if r.State == approval.Pending {
		view.Lead = describeMissingApprovals(r, approvers)
	}

	view.Parts = requestSummaryParts(r)
	if hasPlan {
		view.Parts = append(view.Parts, planParts(r, plan)...)
	}
	view.Notes = requestOriginNotes(r)
	return view
}

// MaxCardLines is how many lines of a plan a card shows on a phone, without the SQL.
const MaxCardLines = 9

// CardView describes a request for its card, which must fit the screen of a phone. It shows what will happen, where, who asks and
// why, the risk, who may approve, and the first lines of the SQL. While the request runs, its progress replaces the plan.
// isTruncated is true if the plan has more than the card shows.
func CardView(r approval.Request, approvers []string) (card answer.View, isTruncated bool) {
	plan, hasPlan := answer.ParseView(r.PlanView)
	card = requestViewWithPlan(r, approvers, plan, hasPlan)
	if !hasPlan || !r.State.IsOpen() {
		return card, false
	}

	excerpt := fitPlanOnCard(r, plan)
	_, fullText := OutcomeForThread(plan)
	isTruncated = excerpt.IsTruncated() || fullText != ""
	switch {
	case r.State != approval.Pending:
		excerpt.Parts = nil
	case !isTruncated:
		return card, false
	}
	// The card has no room for the explanation of the risk.
	target := answer.SectionPart(cmp.Or(plan.Title, "Plan"), describeTarget(r, string(r.Risk))).WithID("target")
	card.Parts = summaryPartsWithTarget(r, target)
	if excerpt.Lead != nil {
		card.Parts = append(card.Parts, answer.SectionPart("", excerpt.Lead).WithID("plan"))
	}
	card.Parts = append(card.Parts, command.WithoutButtons(excerpt.View).Parts...)
	card.Notes = nil
	return card, isTruncated
}

// PlanIfTruncatedOnCard returns the plan of a request if the request's card leaves out SQL or a risk, because nobody should approve those
// unread. Evidence and small print do not count.
func PlanIfTruncatedOnCard(r approval.Request) (plan answer.View, isTruncated bool) {
	if r.State != approval.Pending {
		return answer.View{}, false
	}

	plan, ok := answer.ParseView(r.PlanView)
	if !ok || !fitPlanOnCard(r, plan).HidesDetails {
		return answer.View{}, false
	}
	short, _ := answer.TruncateForMessage(command.WithoutButtons(plan))
	return short, true
}

// NeedsPlanFile reports whether approvers can read the complete plan of a pending request only in a file, because neither the card nor a
// form has room for it.
func NeedsPlanFile(r approval.Request) bool {
	if r.State != approval.Pending {
		return false
	}

	plan, ok := answer.ParseView(r.PlanView)
	if !ok {
		return false
	}
	_, fullText := OutcomeForThread(plan)
	return fullText != ""
}

// fitPlanOnCard selects the parts of a plan that fit on a card. Sessions that block the request have their own section with buttons,
// which takes space from the SQL.
func fitPlanOnCard(r approval.Request, fullPlan answer.View) command.ScreenBuilder {
	plan := withoutDeferParts(fullPlan).WithoutLines(func(line answer.Text) bool {
		reason := strings.TrimSuffix(line.String(), ".")
		return reason != "" && slices.ContainsFunc(fullPlan.Buttons, func(b answer.Button) bool { return b.Reason == reason })
	})
	height, _ := plan.Height()
	if height <= MaxCardLines+command.MaxSQLLines && !slices.ContainsFunc(plan.Parts, answer.IsOnlyInFull) {
		return command.ScreenBuilder{View: plan, FullView: plan}
	}
	sqlLimit, sqlHeight := command.MaxSQLLines, 0
	for _, part := range openPartsWithButtons(r, fullPlan) {
		sqlLimit -= part.Height()
	}
	for _, part := range plan.Parts {
		if part.Code != nil {
			sqlHeight += part.Code.Height()
		}
	}
	sqlLimit = max(sqlLimit, command.MinSQLLines)
	unusedLines := max(0, sqlLimit-sqlHeight)
	return command.FitViewToLines(plan, MaxCardLines+unusedLines/2, min(sqlLimit, sqlHeight))
}

func requestSummaryParts(r approval.Request) []answer.Part {
	return summaryPartsWithTarget(r, answer.SectionPart("On", describeTarget(r, string(r.Risk)+": "+command.RiskTexts[r.Risk])).WithID("target"))
}

func summaryPartsWithTarget(r approval.Request, target answer.Part) (parts []answer.Part) {
	if r.State == approval.Running {
		parts = append(parts, answer.SectionPart("Now", describeProgress(r.Progress)).WithID("progress"))
	}
	parts = append(parts, answer.SectionPart("Requester", describeRequester(r)).WithID("requester"), target)
	if text := DescribeApprovals(r); text != nil {
		parts = append(parts, answer.SectionPart("Approved", text).WithID("approved"))
	}
	return parts
}

// RequestUpdateView is the notice about a decision or an outcome: a title and one sentence.
func RequestUpdateView(r approval.Request) answer.View {
	return answer.View{Title: fmt.Sprintf("%s: %s", RequestTitle(r), r.State), Lead: requestStatus(r)}
}

func RequestTitle(r approval.Request) string {
	return fmt.Sprintf("%s %s %s", StateEmoji[r.State], r.ID, ops.Printable(command.FormatRequestCall(r), answer.MaxCommandRunes))
}

// StateEmoji makes states easy to recognize. The name of the state always follows.
var StateEmoji = map[approval.State]string{
	approval.Pending: "✋", approval.Approved: "👍", approval.Running: "⏳",
	approval.Succeeded: "✅", approval.Failed: "❌", approval.Cancelled: "🛑", approval.Interrupted: "❓",
	approval.Rejected: "⛔", approval.Expired: "⌛", approval.Withdrawn: "↩️", approval.Invalidated: "🚫",
}

func describeRequester(r approval.Request) answer.Text {
	switch {
	case r.Reason == "":
		return command.RequesterText(r)
	case r.Requester.IsDbbot():
		return answer.Textf("%v, %s", command.RequesterText(r), r.Reason)
	}
	return answer.Textf("%v, because %s", command.RequesterText(r), answer.InCurlyQuotes(r.Reason))
}

func describeTarget(r approval.Request, risk string) answer.Text {
	environment := ""
	if r.Target.Environment != "" {
		environment = ", " + r.Target.Environment
	}

	return answer.Textf("%v%s · %s", answer.StrongSpan(r.Target.Database), environment, risk)
}

// DescribeApprovals says who has approved, and how many approvals are required. It returns nil if the card says this elsewhere.
func DescribeApprovals(r approval.Request) answer.Text {
	var text answer.Text
	for _, vote := range r.Votes {
		if !vote.Approves {
			continue
		}

		alone, reason := "", ""
		if vote.Why != "" {
			reason = " because " + answer.InCurlyQuotes(vote.Why)
			if r.BrokeGlass {
				alone = " alone (break glass)" // remains visible after the run
			}
		}

		voter := answer.Textf("%v%s (%v)%s", answer.MentionSpan(vote.By), alone, answer.MomentSpan(vote.At), reason)
		text = answer.JoinTexts(", ", text, voter)
	}

	switch {
	case r.State == approval.Pending && len(text) == 0:
		return nil // the lead names the approvers
	case r.State == approval.Pending:
		return answer.Textf("%d of %d: %v", r.CountApprovals(), r.RequiredApprovals.Count, text)
	case len(text) > 0:
		return text
	case r.SeriesID() != 0:
		return answer.PlainText("with the series " + r.SeriesID().String())
	case r.RequiredApprovals.RequesterSuffices:
		return answer.Text{answer.MentionSpan(r.Requester), {Text: " needs no approval under the policy"}}
	case r.Requester.IsDbbot():
		return answer.PlainText("not needed (scheduled by the configuration)")
	case r.RequiredApprovals.Count == 0:
		return answer.PlainText("not needed under the policy")
	}

	return nil
}

// planParts shows the plan of an open request. After the end, only the plan's title and lead remain.
func planParts(r approval.Request, plan answer.View) []answer.Part {
	if !r.State.IsOpen() {
		plan.Parts, plan.Notes = nil, nil
	}
	short, _ := answer.TruncateForMessage(withoutDeferParts(plan))
	return embedView("plan", "Plan", short)
}

// withoutDeferParts removes the sections that PartsWithButtons adds to the card.
func withoutDeferParts(plan answer.View) answer.View {
	plan.Parts = slices.DeleteFunc(slices.Clone(plan.Parts), hasDeferButton)
	return plan
}

// embedView converts a view to parts of another one, without its buttons.
func embedView(id, title string, v answer.View) []answer.Part {
	parts := []answer.Part{answer.SectionPart(cmp.Or(v.Title, title), v.Lead).WithID(id)}
	parts = append(parts, command.WithoutButtons(v).Parts...)
	for _, note := range v.Notes {
		parts = append(parts, answer.SectionPart("", note).WithID("note"))
	}
	return parts
}

// requestOriginNotes connects the card with the audit record.
func requestOriginNotes(r approval.Request) []answer.Text {
	note := answer.Textf("Requested %v", answer.MomentSpan(r.RequestedAt))

	channel := r.Conversation.Channel
	isChannel := channel != "" && !strings.HasPrefix(channel, "D") // not a direct message
	if isChannel {
		note = answer.Textf("%v in %v", note, answer.Span{Kind: answer.Channel, Text: channel})
	}
	if r.Digest != "" {
		note = answer.Textf("%v, plan %v", note, answer.LiteralSpan(answer.ShortDigest(r.Digest)))
	}

	return []answer.Text{note}
}

func requestStatus(r approval.Request) answer.Text {
	reason := answer.Textf("%s", strings.TrimSpace(answer.EndSentenceWithSpace(r.StateReason)))
	switch r.State {
	case approval.Pending:
		return describeMissingApprovals(r, nil)
	case approval.Approved:
		return answer.JoinTexts(" ", describeDecision(r), describeStart(r))
	case approval.Running:
		if r.Command == approval.SeriesCommand {
			return answer.JoinTexts(" ", answer.Textf("Open until %v.", answer.MomentSpan(r.SeriesEnd())), describeCancelRequest(r))
		}
		return answer.JoinTexts(" ", answer.Textf("Running since %v.", answer.MomentSpan(r.StartedAt)), describeCancelRequest(r))
	case approval.Succeeded:
		return answer.JoinTexts(" ", answer.PlainText("Done"+describeRunDuration(" in ", r)+"."), outcomeLead(r))
	case approval.Failed:
		return answer.JoinTexts(" ", answer.PlainText("Failed"+describeRunDuration(" after ", r)+"."), reason, outcomeLead(r))
	case approval.Cancelled:
		return answer.JoinTexts(" ", describeCancellation(r), reason, outcomeLead(r))
	case approval.Interrupted:
		advice := answer.Textf("Check %s before you request it again.", r.Target.Database)
		return answer.JoinTexts(" ", answer.PlainText("It is not known whether this ran."), reason, advice, outcomeLead(r))
	}
	return answer.JoinTexts(" ", describeNotRun(r, reason), answer.PlainText("Nothing ran."))
}

func describeNotRun(r approval.Request, reason answer.Text) answer.Text {
	switch {
	case r.State == approval.Rejected:
		return answer.Textf("%v rejected this%s", answer.MentionSpan(r.DecidedBy), answer.ReasonSuffix(r.StateReason))
	case r.State == approval.Withdrawn && r.DecidedBy.User == "":
		return reason
	case r.State == approval.Withdrawn:
		return answer.Textf("%v withdrew this.", answer.MentionSpan(r.DecidedBy))
	case r.State == approval.Expired:
		return answer.Textf("Expired with %d of %d approvals.", r.CountApprovals(), r.RequiredApprovals.Count)
	}
	return answer.JoinTexts(" ", answer.PlainText("No longer valid."), reason)
}

// describeMissingApprovals says who must approve. approvers are the ids of the people who may, if dbbot knows them.
func describeMissingApprovals(r approval.Request, approvers []string) answer.Text {
	missing := r.RequiredApprovals.Count - r.CountApprovals()
	approvers = slices.DeleteFunc(slices.Clone(approvers), func(id string) bool {
		return slices.ContainsFunc(r.Votes, func(v approval.Vote) bool { return v.Approves && v.By.User == id })
	})
	var people answer.Text
	switch {
	case len(approvers) == 0:
		groups := strings.Join(r.RequiredApprovals.Groups, " or ")
		return answer.Textf("Needs %s from %s by %v.", ops.FormatCount(missing, "approval"), groups, answer.MomentSpan(r.ExpiresAt))
	case len(approvers) > answer.MaxNamedApprovers:
		people = answer.Textf("%d of %v", missing, answer.Mentions(approvers))
	case missing == 1:
		people = answer.JoinMentions(approvers, " or ")
	case missing >= len(approvers):
		people = answer.JoinMentions(approvers, " and ")
	default:
		people = answer.Textf("%d of %v", missing, answer.JoinMentions(approvers, " and "))
	}
	return answer.Textf("%v must approve by %v.", people, answer.MomentSpan(r.ExpiresAt))
}

// describeDecision says why an approved request may run.
func describeDecision(r approval.Request) answer.Text {
	switch {
	case r.BrokeGlass:
		return answer.Textf("%v approved alone (break glass)%s", answer.MentionSpan(r.DecidedBy), answer.ReasonSuffix(r.StateReason))
	case r.SeriesID() != 0:
		return answer.PlainText("Approved with the series " + r.SeriesID().String() + ".")
	case r.RequiredApprovals.RequesterSuffices || r.RequiredApprovals.Count == 0:
		return answer.PlainText("No approval needed.")
	}
	return answer.PlainText("Fully approved.")
}

func describeStart(r approval.Request) answer.Text {
	if r.WaitsFor != 0 {
		return answer.Textf("Waiting for %s, which is running on the same database.", r.WaitsFor)
	}
	return answer.PlainText("It starts soon.")
}

func describeCancelRequest(r approval.Request) answer.Text {
	switch {
	case r.Cancellation == nil:
		return nil
	case r.Cancellation.By.User == "":
		return answer.PlainText(strings.TrimSpace("It is stopping. " + answer.EndSentenceWithSpace(r.Cancellation.Why)))
	}
	return answer.Textf("%v cancelled this. It is stopping.", answer.MentionSpan(r.Cancellation.By))
}

func describeCancellation(r approval.Request) answer.Text {
	if r.Cancellation == nil || r.Cancellation.By.User == "" {
		return answer.PlainText("Stopped" + describeRunDuration(" after ", r) + ".")
	}
	person, reason := answer.MentionSpan(r.Cancellation.By), answer.ReasonSuffix(r.Cancellation.Why)
	return answer.Textf("%v cancelled this%s%s", person, describeRunDuration(" after ", r), reason)
}

func outcomeLead(r approval.Request) answer.Text {
	outcome, _ := answer.ParseView(r.OutcomeView)
	return outcome.Lead
}

// describeRunDuration returns the duration of a run after the given words, or "" if the request never ran.
func describeRunDuration(prefix string, r approval.Request) string {
	if r.StartedAt.IsZero() || r.EndedAt.Before(r.StartedAt) {
		return ""
	}
	return prefix + ops.Duration(r.EndedAt.Sub(r.StartedAt)).String()
}

// describeProgress shows a percentage if the total is known. A run that has not ended shows at most 99 %.
func describeProgress(p approval.Progress) answer.Text {
	phase := cmp.Or(p.Phase, "starting")
	switch {
	case p.Total > 0:
		percent := float64(max(p.Done, 0)) / float64(p.Total) * 100
		return answer.Textf("%d%% · %s", int(min(percent, 99)), phase)
	case p.Done > 0:
		return answer.Textf("%s · %d so far", phase, p.Done)
	}
	return answer.PlainText(phase)
}
