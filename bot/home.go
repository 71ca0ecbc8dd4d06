package bot

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/policy"
	"github.com/dbbot/dbbot/ops/statedb"
)

// HomeStore stores who has the home tab open and what each tab shows.
type HomeStore interface {
	ListHomeTabs(ctx context.Context) ([]statedb.HomeTab, error)
	RecordHomeOpened(ctx context.Context, who ops.PersonID) error
	RecordHomeShown(ctx context.Context, who ops.PersonID, digest string) error
	EnsureHomeButtonTokens(ctx context.Context, who ops.PersonID, ids []approval.RequestID) (map[approval.RequestID]string, error)
}

// statusCall is the question whose answer a home tab shows.
var statusCall = ops.CommandCall{Path: command.StatusInfo.Path}

func (b *Bot) HandleHomeVisit(ctx context.Context, in HomeVisit) {
	r := b.newInteraction(ctx, "home", in.Who, Location{Team: in.Who.Team}, in.ReceivedAt)
	r.completion = &completion{build: (*interaction).buildCompleteHomeTab, send: b.sendHomeTab}
	defer r.completeAnswer()
	defer r.finishAndLog()

	var requests homeRequests
	r.buildAndSend(func() (Post, error) {
		if err := r.checkDuplicateAgeAndRate(in.IdempotencyKey); err != nil {
			return Post{}, err
		}
		authorised, err := r.authoriseQuestion(r.bot.Commands.Bind(statusCall))
		if err != nil {
			return Post{}, err
		}
		var view answer.View
		view, requests, err = r.readHomeView(authorised, r.recordHomeOpenedAndReadRequests)
		return Post{View: view}, err
	}, b.sendHomeTab, b.sendHomeTab)
	if r.err == nil && requests.stateDB != nil {
		r.recordHomeTabAndRedrawIfChanged(requests)
	}
}

// readHomeView reads the requests and the databases at the same time. If only one of them can be read, the view shows that one.
func (i *interaction) readHomeView(authorised authorisedCall, readRequests func() homeRequests) (answer.View, homeRequests, error) {
	var wg sync.WaitGroup
	var requests homeRequests
	wg.Go(func() {
		requests, _ = catchPanicWithResult(i.log, func() (homeRequests, error) { return readRequests(), nil })
	})
	response, err := i.answerAuthorisedQuestion(authorised)
	wg.Wait()
	if err != nil && requests.stateDB == nil {
		return answer.View{}, requests, err
	}
	status := response.view
	if err != nil {
		status.Lead = errorView(err, i.reference).Lead
	}
	return layOutHomeView(status, requests), requests, nil
}

// layOutHomeView puts the open requests first, then the databases, the ended requests and the most useful commands.
func layOutHomeView(status answer.View, requests homeRequests) answer.View {
	const databasesTitle = "Your databases"
	status = status.FirstAnswer()
	view := answer.View{Title: databasesTitle, Severity: status.Severity, Lead: status.Lead}
	summary := &answer.Section{Summary: status.Lead}
	if status.TitleIsSentence {
		view.Title, view.TitleIsSentence = status.Title, true
		summary = answer.Paragraph(status.Severity, answer.Text{answer.StrongSpan(status.Title)}, status.Lead)
		status.Notes = append(slices.Clip(status.Notes), answer.Textf("Checked %v.", answer.MomentSpan(time.Now())))
	}

	var ended []answer.Part
	refreshNote := "To check the databases again, open this tab again."
	if requests.stateDB != nil {
		view = answer.View{Title: requests.title(), Parts: append(requests.parts(requests.groups[:endedGroup]),
			// The title has a section of its own, because Slack then shows some space above it.
			answer.Part{Section: &answer.Section{Title: databasesTitle}},
			answer.Part{Section: summary},
		)}
		ended = requests.parts(requests.groups[endedGroup:])
		refreshNote = "Requests update automatically. To check the databases again, open this tab again."
	}
	usefulCommands := answer.Section{Title: "Commands for any channel", Lines: []answer.Text{
		{{Kind: answer.Literal, Text: "/db status"}, {Text: " this overview"}},
		{{Kind: answer.Literal, Text: "/db help"}, {Text: " all commands"}},
		{{Kind: answer.Literal, Text: "/db whoami"}, {Text: " your permissions"}},
		{{Kind: answer.Literal, Text: "@dbbot status"}, {Text: " the same command in a thread"}},
	}}
	// The buttons of an answer need its token, which a home tab does not have.
	view.Parts = slices.Concat(view.Parts, command.WithoutButtons(status).Parts, ended, []answer.Part{{Section: &usefulCommands}})
	view.Notes = slices.Concat(view.Notes, status.Notes, []answer.Text{answer.PlainText(refreshNote)})
	if requests.errorNote != nil {
		view.Notes = append(view.Notes, requests.errorNote)
	}
	return view
}

// recordHomeOpenedAndReadRequests reads the requests for a home tab and records that the tab is open. From then on, RedrawChangedHomeTabs keeps it up to date.
func (i *interaction) recordHomeOpenedAndReadRequests() homeRequests {
	if i.bot.StateDB == nil {
		return homeRequests{}
	}
	state, err := i.bot.StateDB()
	if err == nil {
		err = state.RecordHomeOpened(i.ctx, i.who)
	}
	var lists requestLists
	if err == nil {
		lists, err = readRequestLists(i.ctx, state)
	}
	if err != nil {
		i.log.Warn("the home tab could not show requests", "error", errorForLog(err))
		return homeRequests{errorNote: answer.PlainText("dbbot cannot show requests now. " + ops.ExplainError(err, i.reference).Message)}
	}
	requests := i.bot.selectHomeRequests(lists, i.who, i.bot.people.readRosters(i.ctx))
	requests.addButtonTokens(i.ctx, i, state)
	return requests
}

func (i *interaction) recordHomeTabAndRedrawIfChanged(shown homeRequests) {
	ctx, cancel := i.sendContext()
	defer cancel()
	err := shown.stateDB.RecordHomeShown(ctx, i.who, shown.digest())
	var lists requestLists
	if err == nil {
		lists, err = readRequestLists(ctx, shown.stateDB)
	}
	if err == nil {
		_, err = i.bot.redrawHomeTabIfChanged(ctx, shown.stateDB, statedb.HomeTab{Who: i.who, Digest: shown.digest()}, lists)
	}
	if err != nil {
		i.log.Warn("the home tab may not be updated", "error", errorForLog(err))
	}
}

const refreshRetryDelay = 5 * time.Second

var errUnknownPerson = errors.New("the directory of Slack did not return the person")

// RedrawChangedHomeTabs redraws the open home tabs whose requests have changed. If retryAfter is positive, the caller must call RedrawChangedHomeTabs again
// after that time. Only the state database causes an error.
func (b *Bot) RedrawChangedHomeTabs(ctx context.Context) (retryAfter time.Duration, err error) {
	state, err := b.StateDB()
	if err != nil {
		return 0, err
	}
	homes, err := state.ListHomeTabs(ctx)
	if err != nil || len(homes) == 0 {
		return 0, err
	}
	lists, err := readRequestLists(ctx, state)
	if err != nil {
		return 0, err
	}
	for _, home := range homes {
		wait, err := b.redrawHomeTabIfChanged(ctx, state, home, lists)
		if err != nil || ctx.Err() != nil {
			return 0, err
		}
		retryAfter = max(retryAfter, wait)
	}
	return retryAfter, nil
}

// redrawHomeTabIfChanged redraws one home tab if its requests have changed. Most changes affect few people, so it reads the person from Slack only
// then.
func (b *Bot) redrawHomeTabIfChanged(ctx context.Context, state StateDB, home statedb.HomeTab, lists requestLists) (retryAfter time.Duration, err error) {
	requests := b.selectHomeRequests(lists, home.Who, b.people.readRosters(ctx))
	if requests.digest() == home.Digest {
		return 0, nil
	}
	if wait := b.messageLimiter.tryReserveMessage(time.Now()); wait > 0 {
		return wait, nil
	}
	r := b.newInteraction(ctx, "redraw", home.Who, Location{Team: home.Who.Team}, time.Now())
	defer r.finishAndLog()
	r.err = r.drawHomeTab(requests, state)
	if r.err != nil {
		return refreshRetryDelay, nil
	}
	ops.MarkCrashPoint(ctx, "redrawn")
	return 0, state.RecordHomeShown(ctx, home.Who, requests.digest())
}

// drawHomeTab draws the tab with a new reading of the databases. People who may not use dbbot any more see the reason instead. If Slack
// does not say who the person is, the tab stays as it is.
func (i *interaction) drawHomeTab(requests homeRequests, state StateDB) error {
	if _, fresh := i.bot.people.personCache.getOrFetch(i.ctx, i.who); !fresh {
		return errUnknownPerson
	}
	post, err := catchPanicWithResult(i.log, func() (Post, error) {
		authorised, err := i.authoriseQuestion(i.bot.Commands.Bind(statusCall))
		if err != nil {
			return Post{View: errorView(err, i.reference)}, nil
		}
		view, _, err := i.readHomeView(authorised, func() homeRequests {
			requests.addButtonTokens(i.ctx, i, state)
			return requests
		})
		return Post{View: view}, err
	})
	if err != nil {
		return err
	}
	return i.sendPost(i.bot.sendHomeTab, post)
}

const (
	maxOpenRequests     = 200 // the newest ones that dbbot reads for all home tabs
	maxEndedRequests    = 50
	recentPeriod        = 24 * time.Hour // how long home tabs show an ended request
	maxRequestsPerGroup = 8              // each request takes two blocks, and Slack limits the blocks of a home tab
)

// requestLists are the requests of all people, from which each home tab shows some.
type requestLists struct{ open, ended []approval.Request }

func readRequestLists(ctx context.Context, state approval.Store) (lists requestLists, err error) {
	lists.open, err = state.ListRequests(ctx, approval.Filter{States: approval.OpenStates(), Limit: maxOpenRequests})
	if err != nil {
		return lists, err
	}
	endStates := []approval.State{
		approval.Succeeded, approval.Failed, approval.Cancelled, approval.Interrupted,
		approval.Rejected, approval.Expired, approval.Withdrawn, approval.Invalidated,
	}
	lists.ended, err = state.ListRequests(ctx, approval.Filter{
		States: endStates, Since: time.Now().Add(-recentPeriod), Limit: maxEndedRequests,
	})
	return lists, err
}

type homeRequests struct {
	stateDB   StateDB     // nil if the requests could not be read
	errorNote answer.Text // tells the person what is missing
	groups    []requestGroup
	tokens    map[approval.RequestID]string // tokens of the buttons
}

// endedGroup is the index of the ended requests, which follow the groups of open ones.
const endedGroup = 3

type requestGroup struct {
	title string
	rows  []requestRow
}

type requestRow struct {
	request     approval.Request
	buttonNames []string
}

// selectHomeRequests chooses and groups the requests for one person. It only decides what is worth showing: dbbot checks permissions when
// the person presses a button.
func (b *Bot) selectHomeRequests(lists requestLists, who ops.PersonID, rosters policy.Rosters) homeRequests {
	groups := []requestGroup{{title: "To approve"}, {title: "Your requests"}, {title: "Running or next"}, {title: "Recent"}}
	toDecide, requested, running, recent := &groups[0], &groups[1], &groups[2], &groups[endedGroup]
	groupNames := b.people.groupsOf(who.User, rosters)
	isAllowed := func(risk ops.Risk, target ops.Target) bool {
		return b.Policy.Decide(ops.Person{ID: who, AccountKind: ops.FullMember}, who.Team, rosters, risk, target).Allowed
	}
	for _, r := range lists.open {
		isRequester := r.Requester == who
		canDecide := slices.ContainsFunc(r.RequiredApprovals.Groups, func(group string) bool {
			return group == policy.Everyone || slices.Contains(groupNames, group)
		})
		if r.Requester.IsDbbot() {
			canDecide = isAllowed(r.Risk, r.Target)
		}
		if !isRequester && !isAllowed(ops.RiskRead, r.Target) {
			continue
		}
		buttonNames := usableButtonNames(r, who, canDecide)
		switch {
		case r.State != approval.Pending:
			running.add(r, buttonNames)
		case isRequester:
			requested.add(r, buttonNames)
		case canDecide:
			toDecide.add(r, buttonNames)
		}
	}
	for _, r := range lists.ended {
		if r.Requester == who || isAllowed(ops.RiskRead, r.Target) {
			recent.add(r, nil)
		}
	}
	return homeRequests{groups: groups}
}

func (r *requestGroup) add(request approval.Request, buttonNames []string) {
	r.rows = append(r.rows, requestRow{request, buttonNames})
}

// title says how many requests the person can decide.
func (h homeRequests) title() string {
	if n := len(h.groups[0].rows); n > 0 {
		return ops.FormatCount(n, "request") + " to approve"
	}
	return "Nothing to approve"
}

// parts shows the newest requests of each group and leaves out empty groups.
func (h homeRequests) parts(groups []requestGroup) (parts []answer.Part) {
	for _, g := range groups {
		if len(g.rows) == 0 {
			continue
		}
		parts = append(parts, answer.Part{Section: &answer.Section{Title: g.title}})
		for _, row := range g.rows[:min(len(g.rows), maxRequestsPerGroup)] {
			section := requests.RequestSection(row.request, "")
			section.Title = requests.NumberedTitle(row.request)
			section.Buttons = h.buttons(row)
			parts = append(parts, answer.Part{Section: &section})
		}
		if more := len(g.rows) - maxRequestsPerGroup; more > 0 {
			older := answer.Textf("%v lists %s.", answer.LiteralSpan("/db requests"), ops.FormatCount(more, "older request"))
			parts = append(parts, answer.Part{Section: &answer.Section{Summary: older}})
		}
	}
	return parts
}

func (h homeRequests) buttons(row requestRow) (buttons []answer.Button) {
	token := h.tokens[row.request.ID]
	if token == "" {
		return nil
	}
	for _, button := range cardButtons(row.request) {
		if slices.Contains(row.buttonNames, button.Name) {
			button.Token = token
			buttons = append(buttons, button)
		}
	}
	return buttons
}

// addButtonTokens adds tokens that work only for this person. If they cannot be stored, the home tab has no buttons.
func (h *homeRequests) addButtonTokens(ctx context.Context, r *interaction, state StateDB) {
	h.stateDB = state
	var ids []approval.RequestID
	for _, g := range h.groups {
		for _, row := range g.rows[:min(len(g.rows), maxRequestsPerGroup)] {
			if len(row.buttonNames) > 0 {
				ids = append(ids, row.request.ID)
			}
		}
	}
	if len(ids) == 0 {
		return
	}
	tokens, err := state.EnsureHomeButtonTokens(ctx, r.who, ids)
	if err != nil {
		r.log.Warn("a home tab has no buttons", "error", errorForLog(err))
		h.errorNote = answer.PlainText("dbbot cannot show the buttons here now. Use the buttons on the cards.")
	}
	h.tokens = tokens
}

// digest identifies what the tab shows of the requests. It ignores the progress of a run, so that only the card follows it.
func (h homeRequests) digest() string {
	h.tokens = nil
	content := struct {
		Parts   []answer.Part
		Buttons []string
	}{Parts: h.parts(h.groups)}
	for _, g := range h.groups {
		for _, row := range g.rows {
			content.Buttons = append(content.Buttons, row.buttonNames...)
		}
	}
	data, _ := json.Marshal(content) // fails only for a year above 9999; then all digests are equal
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:8])
}
