package requests

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// maxShownRequests is how many requests an answer shows, the newest first.
const maxShownRequests = 20

func RequestsCommand(t Tools) command.Command {
	return command.QuestionCommand(command.Question[string]{
		CommandInfo: command.RequestsInfo,
		Parse: func(v command.Values) (string, []ops.Target, error) {
			scope, err := parseRequestScope(v.Word("open|mine|all"))
			if v.Word("database") != "" && v.Word("open|mine|all") == "" {
				scope = allRequests
			}
			return scope, v.Databases(), err
		},
		Answer: func(ctx context.Context, asker command.Asker, scope string, targets []ops.Target) (answer.View, error) {
			if t.Requests == nil {
				return answer.View{}, command.ErrNoRequests
			}
			list, err := t.Requests.ListRequests(ctx, newRequestFilter(scope, asker, targets))
			if err != nil {
				return answer.View{}, err
			}
			links, err := t.Requests.ReadCardLinks(ctx, RequestIDs(list))
			return requestListView(scope, list, maxShownRequests, links), err
		},
	})
}

const (
	openRequests = "open"
	allRequests  = "all"
)

func parseRequestScope(word string) (string, error) {
	switch word = strings.ToLower(word); word {
	case "":
		return openRequests, nil
	case openRequests, command.MyRequests, allRequests:
		return word, nil
	}
	return "", &ops.Error{
		Message: fmt.Sprintf("“%s” is not a list of requests.", ops.Printable(word, answer.MaxCommandRunes)),
		Hint:    "Use /db requests open, /db requests mine or /db requests all.",
	}
}

// newRequestFilter limits the requests to the databases that the asker may read.
func newRequestFilter(scope string, asker command.Asker, targets []ops.Target) approval.Filter {
	f := approval.Filter{Databases: parse.DatabaseNames(targets), Limit: command.MaxSearchedRequests}
	switch scope {
	case openRequests:
		f.States = approval.OpenStates()
	case command.MyRequests:
		f.Requester = asker.Person.ID
	}
	return f
}

// RequestsForTerminal shows all requests of the list. In Slack, only the newest are shown.
func RequestsForTerminal(scope string, list []approval.Request) answer.View {
	return requestListView(scope, list, len(list), nil)
}

func requestListView(scope string, list []approval.Request, limit int, links map[approval.RequestID]string) answer.View {
	view := answer.View{
		Title: "Requests: " + scope, Lead: answer.PlainText(describeRequestCounts(scope, list)),
		Buttons: answer.RefreshAndShareButtons(),
	}

	for _, r := range list[:min(len(list), limit)] {
		section := RequestSection(r, links[r.ID])
		section.Buttons = undoButtons(r, list)
		view.AddSection(section)
	}

	if len(list) > limit {
		view.Notes = append(view.Notes,
			answer.Textf("Only the newest %d are shown. dbbot counts at most %d.", limit, command.MaxSearchedRequests))
	}

	if len(list) > 0 {
		view.Notes = append(view.Notes, answer.Textf("Details: %v", answer.LiteralSpan("/db request <id>")))
	}

	view.Short = requestListShort(scope, list, links)
	return view
}

// maxShortRequests is how many requests a short answer shows.
const maxShortRequests = 6

// requestListShort shows the open requests first, because somebody may have to act on them.
func requestListShort(scope string, list []approval.Request, links map[approval.RequestID]string) *answer.View {
	short := answer.NewShort(ops.NoSeverity, requestListTitle(scope, list))
	open := ops.Filter(list, func(r approval.Request) bool { return r.State.IsOpen() })
	ended := ops.Filter(list, func(r approval.Request) bool { return !r.State.IsOpen() })

	for _, r := range append(open, ended...)[:min(len(list), maxShortRequests)] {
		paragraph := ListParagraph(r, links[r.ID])
		paragraph.Lines[0] = answer.Textf("%v · %v", DescribeTarget(r.Target), paragraph.Lines[0])
		paragraph.Lines = append(paragraph.Lines, listStatementLines(r)...)
		paragraph.Buttons = undoButtons(r, list)
		short.AddSections(paragraph)
	}

	if len(list) > maxShortRequests {
		short.Notes = answer.NonEmptyLines("The details have older requests.")
	}
	if len(list) == 0 && scope == openRequests {
		short.Buttons = []answer.Button{{Name: "List all requests", Call: command.RequestsInfo.Call(allRequests)}}
	}
	return short
}

func requestListTitle(scope string, list []approval.Request) string {
	pending := len(ops.Filter(list, func(r approval.Request) bool { return r.State == approval.Pending }))
	open := len(ops.Filter(list, func(r approval.Request) bool { return r.State.IsOpen() }))

	switch {
	case pending > 0:
		return ops.FormatCount(pending, "request") + ops.Plural(pending, " waits", " wait") + " for approval"
	case open > 0:
		return ops.FormatCount(open, "request") + ops.Plural(open, " is", " are") + " in progress"
	case scope == openRequests:
		return "No request is open"
	case scope == command.MyRequests && len(list) == 0:
		return "You have made no requests yet"
	case scope == command.MyRequests:
		return "All your requests have ended"
	case len(list) == 0:
		return "Nobody has made a request yet"
	}
	return "All requests have ended"
}

// describeRequestCounts counts the requests by their state.
func describeRequestCounts(scope string, list []approval.Request) string {
	countByState, ended := map[approval.State]int{}, len(list)
	for _, r := range list {
		countByState[r.State]++
	}
	switch {
	case len(list) == 0 && scope == openRequests:
		return "No open requests."
	case len(list) == 0 && scope == command.MyRequests:
		return "You have made no requests yet."
	case len(list) == 0:
		return "No requests yet."
	}
	var parts []string
	for _, state := range approval.OpenStates() {
		parts = append(parts, answer.CountIfAny(countByState[state], string(state)))
		ended -= countByState[state]
	}
	return fmt.Sprintf("%s: %s.", ops.FormatCount(len(list), "request"), answer.JoinNonEmpty(", ", append(parts, answer.CountIfAny(ended, "ended"))...))
}

// RequestSection summarizes a request in a list. link is the URL of its card, or empty.
func RequestSection(r approval.Request, link string) answer.Section {
	reason := ""
	if r.Reason != "" && !r.Requester.IsDbbot() {
		reason = ": " + answer.InCurlyQuotes(r.Reason)
	}

	section := answer.Section{
		ID: "request", Title: RequestTitle(r), Summary: answer.Textf("%s · on %v, %s · requested by %v%s",
			r.State, answer.StrongSpan(r.Target.Database), r.Target.Environment, command.RequesterText(r), reason),
	}
	if plan, ok := answer.ParseView(r.PlanView); ok && r.State == approval.Pending && len(plan.Lead) > 0 {
		section.Lines = append(section.Lines, plan.Lead)
	}

	var card answer.Text
	if link != "" {
		card = answer.Text{{Kind: answer.Link, Text: "Open card", URL: link}}
	}

	section.Lines = append(section.Lines, answer.JoinTexts(" ", requestStatus(r), card))
	return section
}

// FindNamedRequest is for a number that a person has typed. reader is nil if changes are not configured.
func FindNamedRequest(ctx context.Context, reader RequestReader, id approval.RequestID) (approval.Request, error) {
	if reader == nil {
		return approval.Request{}, command.ErrNoRequests
	}

	request, err := reader.FindRequest(ctx, id)
	if errors.Is(err, approval.ErrNotFound) {
		return request, &ops.Error{Message: fmt.Sprintf("There is no request %s.", id), Hint: "See /db requests all."}
	}
	return request, err
}

func RequestCommand(t Tools) command.Command {
	return command.QuestionCommand(command.Question[approval.RequestID]{
		CommandInfo: command.RequestInfo,
		Parse: func(v command.Values) (approval.RequestID, []ops.Target, error) {
			id, err := parseRequestID(v.Word("id"))
			return id, nil, err // the request's database is not known yet: Answer checks the permission
		},
		Answer: func(ctx context.Context, asker command.Asker, id approval.RequestID, _ []ops.Target) (answer.View, error) {
			request, err := FindNamedRequest(ctx, t.Requests, id)
			if err != nil {
				return answer.View{}, err
			}
			if allowed, reason := asker.CheckPermission(ops.RiskRead, request.Target); !allowed {
				return answer.View{}, &ops.Error{Message: reason, Hint: "See your permissions with /db whoami."}
			}
			links, err := t.Requests.ReadCardLinks(ctx, []approval.RequestID{id})
			view := requestDetailView(request, links[id], asker.AtTerminal)
			view.OtherTargets = []ops.Target{request.Target}
			return view, err
		},
	})
}

// parseRequestID accepts "42" and "#42".
func parseRequestID(word string) (approval.RequestID, error) {
	id, err := strconv.ParseInt(strings.TrimPrefix(word, "#"), 10, 64)
	if err != nil || id < 1 {
		return 0, &ops.Error{
			Message: fmt.Sprintf("“%s” is not a request number.", ops.Printable(word, answer.MaxCommandRunes)),
			Hint:    "The number is on the card, for example #42. See /db requests.",
		}
	}
	return approval.RequestID(id), nil
}

// requestDetailView shows everything about a request. At a terminal, the plan and the outcome are not truncated. The view has no
// buttons to approve or reject: Slack cannot update a message that only one person sees, so these buttons would remain after the
// decision.
func requestDetailView(r approval.Request, link string, atTerminal bool) answer.View {
	view := RequestUpdateView(r)
	view.Parts, view.Notes, view.Buttons = requestSummaryParts(r), requestOriginNotes(r), answer.RefreshAndShareButtons()
	for _, stored := range []struct {
		id, title string
		view      []byte
	}{
		{id: "plan", title: "Plan", view: r.PlanView},
		{id: "outcome", title: "Outcome", view: r.OutcomeView},
	} {
		if storedView, ok := answer.ParseView(stored.view); ok {
			if !atTerminal {
				storedView, _ = answer.TruncateForMessage(storedView)
			}
			view.Parts = append(view.Parts, embedView(stored.id, stored.title, storedView)...)
		}
	}

	view.Short = new(command.WithoutButtons(CardView(r, CardFacts{})))
	if link != "" {
		note := answer.Text{{Kind: answer.Link, Text: "Open card", URL: link}}
		if r.State.IsOpen() {
			note = append(note, answer.Span{Text: " for its buttons and thread."})
		}
		view = view.WithNotes(note)
	}

	return view
}

func RequestIDs(list []approval.Request) []approval.RequestID {
	return ops.Map(list, func(r approval.Request) approval.RequestID { return r.ID })
}
