package requests

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// Approvers must be able to read all SQL of a plan, to the last character. A card shows it if Slack has room.
// Otherwise Approve opens a form with the plan, and the card's thread has all of it.

// PlanIfTruncatedOnCard returns the details of a pending request's plan if the card leaves out SQL or a part of the
// short form, because nobody should approve those unread.
func PlanIfTruncatedOnCard(r approval.Request) (plan answer.View, isTruncated bool) {
	if r.State != approval.Pending {
		return answer.View{}, false
	}

	views := parseStoredViews(r)
	if views.cardShowsAllSQL() {
		return answer.View{}, false
	}
	plan, _ = truncateDetails(views.plan)
	return plan, true
}

// PlanToApprove returns the plan as the card has it, or the details if the card leaves something out.
func PlanToApprove(r approval.Request) answer.View {
	if details, isTruncated := PlanIfTruncatedOnCard(r); isTruncated {
		return details
	}
	return command.WithoutButtons(parseStoredViews(r).shortPlan())
}

// NeedsPlanFile reports whether approvers can read all SQL of a pending request only in a file, because neither the
// card nor a form has room for it.
func NeedsPlanFile(r approval.Request) bool {
	if r.State != approval.Pending {
		return false
	}

	views := parseStoredViews(r)
	_, fullText := truncateDetails(views.plan)
	return fullText != "" && !views.cardShowsAllSQL()
}

// ThreadReply is a message below a card, for what the card has no room for.
type ThreadReply struct {
	View     answer.View
	FileText string // empty if the message needs no file
}

// PlanForThread returns the plan for the card's thread. isNeeded is false if the card has all SQL and the button Show
// plan has all details.
func PlanForThread(r approval.Request) (reply ThreadReply, isNeeded bool) {
	views := parseStoredViews(r)
	if reply, needsFile := buildFileReply("The full plan is in this file.", views.plan, views.shortPlan()); needsFile {
		return reply, true
	}

	details, _ := truncateDetails(views.plan)
	return ThreadReply{View: details}, !views.cardShowsAllSQL()
}

// OutcomeForThread returns the outcome for the card's thread. isNeeded is false if the thread would repeat the card.
func OutcomeForThread(r approval.Request) (reply ThreadReply, isNeeded bool) {
	views := parseStoredViews(r)
	if reply, needsFile := buildFileReply("The full outcome is in this file.", views.outcome, views.shortOutcome()); needsFile {
		return reply, true
	}
	if views.outcome.Short != nil {
		return ThreadReply{}, false
	}

	parts := slices.DeleteFunc(views.outcome.Parts, hasButtons) // the card has these, and the lead
	return ThreadReply{View: answer.View{Parts: parts, Notes: views.outcome.Notes}}, len(parts) > 0
}

// buildFileReply puts the details into a file if they or their short form are too long for a message.
func buildFileReply(lead string, details, short answer.View) (reply ThreadReply, needsFile bool) {
	if FitsMessage(details) && FitsMessage(short) {
		return ThreadReply{}, false
	}
	return ThreadReply{View: answer.View{Lead: answer.PlainText(lead)}, FileText: details.FormatText()}, true
}

// cardShowsAllSQL compares the card with the details, so that a short form cannot hide a statement.
func (s storedViews) cardShowsAllSQL() bool {
	short := s.shortPlan()
	if !FitsMessage(short) {
		return false
	}

	var shown strings.Builder
	for _, part := range short.Parts {
		if part.Code != nil {
			shown.WriteString(part.Code.Text + "\n")
		}
	}

	unmatched := shown.String()
	for _, part := range s.plan.Parts {
		if part.Code == nil || part.Code.IsAdvice {
			continue
		}
		_, rest, isShown := strings.Cut(unmatched, strings.TrimSpace(part.Code.Text))
		if !isShown {
			return false
		}
		unmatched = rest
	}
	return true
}

// FitsMessage reports whether a message has room for all of a view.
func FitsMessage(v answer.View) bool {
	_, fullText := answer.TruncateForMessage(v)
	return fullText == ""
}

// truncateDetails fits the details of a view into a message. fullText is empty if nothing was left out.
func truncateDetails(v answer.View) (details answer.View, fullText string) {
	v.Short = nil
	return answer.TruncateForMessage(command.WithoutButtons(v))
}

func hasButtons(p answer.Part) bool { return p.Section != nil && len(p.Section.Buttons) > 0 }
