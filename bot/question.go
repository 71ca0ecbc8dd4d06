package bot

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/commands/queries"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/query"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

type questionAnswer struct {
	call    ops.CommandCall
	view    answer.View
	targets []ops.Target
}

// authoriseAndAnswer runs a question with the databases that the person may read. parseErr is the error of parsing or binding the call.
func (i *interaction) authoriseAndAnswer(call command.BoundCall, parseErr error) (questionAnswer, error) {
	authorised, err := i.authoriseQuestion(call, parseErr)
	err = i.addHelpIfNoCommand(err)
	guess, isGuess := errors.AsType[parse.RefusedGuess](err)
	switch {
	case guess.IsComplaint:
		return i.answerWithProblemsOrRefuse(guess.Status, err)
	case guess.IsAmbiguous:
		return i.refuseAmbiguousSentence(guess.Status, err)
	case isGuess, errors.Is(err, parse.ErrUnclearSentence), errors.Is(err, parse.ErrNoErrorInMessage):
		return i.refuseSentence(err)
	case err != nil:
		return questionAnswer{}, err
	}

	result, err := i.answerAuthorisedQuestion(authorised)
	if _, isRefusal := errors.AsType[*ops.Error](err); isRefusal && call.Call.IsGuessed {
		return i.refuseSentence(err)
	}
	return result, err
}

// answerAuthorisedQuestion runs a question and notes which databases it left out.
func (i *interaction) answerAuthorisedQuestion(authorised authorisedCall) (questionAnswer, error) {
	view, err := i.runQuestion(authorised.call, authorised.asker, authorised.targets)
	if err != nil {
		return questionAnswer{}, err
	}
	view = view.WithNotes(authorised.leftOutNotes...)
	targets := ops.AppendNew(slices.Clone(authorised.targets), view.OtherTargets...)
	return questionAnswer{authorised.call.Call, view, targets}, nil
}

// authorisedCall is a question with the databases that the person may read.
type authorisedCall struct {
	call         command.BoundCall
	asker        command.Asker
	targets      []ops.Target
	leftOutNotes []answer.Text // one for each database that the person may not read, with the reason
}

// authoriseQuestion checks the policy for every database of a question. It returns parseErr only to people who may use dbbot: a
// did-you-mean would tell others which commands and databases exist.
func (i *interaction) authoriseQuestion(call command.BoundCall, parseErr error) (authorisedCall, error) {
	identify := i.bot.people.identifyAsker
	if i.exportsTables || queries.IsExport(call.Call) || requests.IsAuditExport(call.Call) {
		identify = i.bot.people.identifyExporter
	}

	asker, admission := identify(i.ctx, i.who)
	if !admission.Allowed {
		return authorisedCall{}, newOutcomeError(outcomeRefused, admission.Why, "")
	}
	call, err := i.requireQuestion(call, parseErr)
	if err != nil {
		return authorisedCall{}, err
	}
	g := authorisedCall{call: call, asker: asker}
	firstReason := ""
	for _, target := range call.Targets {
		allowed, reason := asker.CheckPermission(call.Risk, target)
		if allowed {
			g.targets = append(g.targets, target)
			continue
		}
		if firstReason == "" {
			firstReason = reason
		}
		g.leftOutNotes = append(g.leftOutNotes, answer.PlainText("Not included: "+target.Database+". "+reason))
	}
	if len(g.targets) == 0 && len(call.Targets) > 0 {
		return authorisedCall{}, newOutcomeError(outcomeRefused, firstReason, "See your permissions with /db whoami.")
	}
	return g, nil
}

// limitToTargets limits the call to the databases of an answer that is shown already. So nobody adds a database to a shared answer by refreshing
// it. It refuses people who may not read all of these databases, so that nobody removes one, either.
func (a authorisedCall) limitToTargets(shown []ops.Target) (authorisedCall, error) {
	for _, target := range shown {
		if allowed, reason := a.asker.CheckPermission(a.call.Risk, target); !allowed {
			return a, newOutcomeError(outcomeRefused, "This answer contains data about "+target.Database+", which you cannot read.", reason)
		}
	}
	a.targets, a.leftOutNotes = shown, nil
	for _, target := range a.call.Targets {
		if !slices.Contains(shown, target) {
			a.leftOutNotes = append(a.leftOutNotes, answer.PlainText("Not included: "+target.Database+", as in the shared answer."))
		}
	}
	return a, nil
}

// reauthoriseAnswer checks that the person who pressed a button of an answer may read all of it. If the answer is shared, it also checks that
// only the own organisation reads the channel.
func (i *interaction) reauthoriseAnswer(answer storedAnswer) (authorisedCall, error) {
	authorised, err := i.authoriseQuestion(i.bot.Commands.Bind(answer.Call))
	if err != nil {
		return authorised, err
	}
	authorised, err = authorised.limitToTargets(answer.Targets)
	if err == nil && answer.SharedBy != "" {
		err = i.refuseExternallySharedChannel()
	}
	return authorised, err
}

// refuseExternallySharedChannel refuses a channel that people of another organisation read, because answers may contain statements and role names.
// It also refuses if Slack does not say who reads the channel.
func (i *interaction) refuseExternallySharedChannel() error {
	ctx, cancel := context.WithTimeout(i.ctx, lookupTimeout)
	defer cancel()
	isShared, err := i.bot.Directory.IsExternallyShared(ctx, i.location.Channel)
	if err != nil {
		return &outcomeError{outcomeRefused, err}
	}
	if isShared {
		return errExternallyShared
	}
	return nil
}

// requireQuestion refuses a Change. Only the terminal sends one here: in Slack, MustAcceptBeforeAck sorts them out.
func (i *interaction) requireQuestion(call command.BoundCall, parseErr error) (command.BoundCall, error) {
	if parseErr != nil {
		return call, &outcomeError{outcomeMisunderstood, parseErr}
	}
	i.commandPath = call.Path
	if call.Answer == nil {
		return call, errTerminalReadsOnly
	}
	return call, nil
}

func (i *interaction) runQuestion(call command.BoundCall, asker command.Asker, targets []ops.Target) (answer.View, error) {
	activity := "working on it"
	awaited := ops.PreferDatabases(targets, call.Call.ComplaintDatabases)
	if len(awaited) > 0 {
		activity = "reading " + command.NameDatabases(parse.DatabaseNames(awaited))
	}

	if i.canSendFiles {
		asker.SendFile = i.sendFileToAsker
	}
	asker.PartialAnswer = command.NewPartialAnswer(awaited)
	waitingText := answer.Textf("If you see no answer yet, %s %s.", WaitingText, activity)
	defer i.showProgress(asker.PartialAnswer, waitingText)()

	read := func() (answer.View, error) { return call.Answer(i.ctx, asker, targets) }
	view, err := runWithDeadline(i, fmt.Sprintf("“%s” did not answer in time.", call.Path), read)
	if errors.Is(err, query.ErrStatement) { // the log leaves out such errors, which can contain values
		return view, &outcomeError{outcomeMisunderstood, err}
	}
	return view, err
}

// handleStoredCallPress runs the stored call of a button as if the person who pressed had typed it.
func (i *interaction) handleStoredCallPress(in Click) (afterAck func(context.Context), _ error) {
	stored, found := i.bot.loadAnswer(i.ctx, in.Token)
	if !found {
		return i.handleEndedRequestPress(in)
	}
	if !stored.IsCommandCall {
		return nil, i.recordUnknownPress(in.toButtonPress(), errUnknownButton)
	}
	return i.runOrStoreCall(in, stored.Call)
}

// errCallsCommand ends the transaction of a click that decides nothing about the request, because the button calls a command.
var errCallsCommand = errors.New("it calls a command")

// handleEndedRequestPress handles a button on the card of an ended request: Retry, or a choice that depends on the outcome. The request
// contains the calls of these buttons, so they work as long as dbbot keeps the request.
func (i *interaction) handleEndedRequestPress(in Click) (afterAck func(context.Context), _ error) {
	var call ops.CommandCall
	var valueQueries []ops.CommandCall
	button := decisionButton{name: in.Button, action: "press " + strings.ToLower(in.Button)}
	err := i.decideRequest(in.toButtonPress(), button, func(q approval.Request, _ approval.Voter, _ time.Time) (approval.Transition, error) {
		call = requests.FindButtonCall(q, in.Button)
		if q.State == approval.Pending {
			valueQueries = q.ReadPlanFacts().ValueQueries
		}
		if call.IsZero() {
			return approval.Transition{}, &approval.Refusal{Action: button.action, Code: "no such choice", UserError: errButtonNotOffered}
		}
		return approval.Transition{}, errCallsCommand
	})
	i.commandPath = "" // decideRequest set it to the button's name, which can be any text
	switch {
	case errors.Is(err, errCallsCommand):
		showPlan, err := i.runOrStoreCall(in, call)
		if err != nil || !requests.IsPlanButton(in.Button) {
			return showPlan, err
		}

		i.bot.Coordinator.StoreValue(i.ctx, planOpenedKey(in), []byte("yes"))
		return func(ctx context.Context) {
			showPlan(ctx)
			i.bot.showChangedValues(ctx, in, valueQueries)
		}, nil
	case errors.Is(err, approval.ErrNotFound):
		return nil, errAnswerExpired
	}
	return nil, err
}

var errButtonNotOffered = &ops.Error{Message: "This button is no longer available here.", Hint: "Use the buttons on the card."}

const (
	// callTokenPrefix begins the token of a button that calls a command. The call itself follows as JSON, so that the button works as long
	// as its message exists and needs no other service. If the call is too long for a token, the key of a stored call follows.
	callTokenPrefix = "ask-"
	// maxCallTokenBytes is below Slack's limit of 2,000 characters.
	maxCallTokenBytes = 1900
)

// AddCallTokens puts the calls of buttons into their tokens.
func AddCallTokens(buttons []answer.Button) {
	for i, b := range buttons {
		if !b.Call.IsZero() {
			buttons[i].Token = callTokenPrefix + b.Call.String()
		}
	}
}

// hasCall reports whether the token itself contains the call.
func (c Click) hasCall() bool {
	return strings.HasPrefix(c.Token, callTokenPrefix+"{")
}

func (c Click) parseCall() ops.CommandCall {
	return ops.ParseCommandCall(strings.TrimPrefix(c.Token, callTokenPrefix))
}

// answerCallButton answers a button that calls a question, as if the person who pressed had typed the question there.
func (b *Bot) answerCallButton(ctx context.Context, in Click) {
	call, found := in.parseCall(), in.hasCall()
	if !found {
		stored, isStored := b.loadAnswer(ctx, in.Token)
		call, found = stored.Call, isStored && stored.IsCommandCall
	}
	if !found {
		r := b.newInteraction(ctx, "click", in.Who, in.Location, in.ReceivedAt)
		defer r.finishAndLog()
		r.buildAndSend(
			func() (chat.Post, error) { return chat.Post{}, errAnswerExpired },
			b.Responder.ReplyPrivately,
			b.Responder.ReplyPrivately,
		)
		return
	}
	b.AnswerQuestionPrivately(ctx, in.toInvocation(call))
}

func (c Click) toInvocation(call ops.CommandCall) Invocation {
	return Invocation{IdempotencyKey: c.IdempotencyKey, Who: c.Who, Call: call, Location: c.Location, ReceivedAt: c.ReceivedAt}
}

// runOrStoreCall runs a call as if the person who pressed had typed it. It stores a Change before the ack.
func (i *interaction) runOrStoreCall(in Click, call ops.CommandCall) (afterAck func(context.Context), err error) {
	invocation := in.toInvocation(call)
	invocation.ShowAll = requests.IsPlanButton(in.Button)
	if i.bot.MustAcceptBeforeAck(UserAction{Invocation: &invocation}) {
		return i.storeInvocation(invocation)
	}
	return func(ctx context.Context) { i.bot.AnswerQuestionPrivately(ctx, invocation) }, nil
}

func (i *interaction) withCallTokens(ctx context.Context, view answer.View) answer.View {
	view.Buttons = i.buttonsWithCallTokens(ctx, view.Buttons)
	return view.MapSections(func(s *answer.Section) { s.Buttons = i.buttonsWithCallTokens(ctx, s.Buttons) })
}

// addApproversToConfirmations adds to the question before a click who will have to approve, and that nothing runs before.
func (b *Bot) addApproversToConfirmations(ctx context.Context, who string, buttons []answer.Button) {
	for i, button := range buttons {
		if button.Confirm == nil || button.Call.IsZero() {
			continue
		}
		call, err := b.Commands.Bind(button.Call)
		if err != nil || call.Change == nil || len(call.Targets) != 1 {
			continue
		}
		target := call.Targets[0]
		required := b.Policy.Rule(b.Policy.CommandRisk(call.Path, call.Risk, target), target).Approve
		if required == nil {
			continue
		}
		approvers, _ := b.people.nameMembersOrGroups(ctx, required.By, who)
		approvals := ops.Plural(required.Count, "one approves", fmt.Sprintf("%d approve", required.Count))
		confirmation := *button.Confirm
		confirmation.Text += fmt.Sprintf(" %s will be asked. Nothing runs before %s.", approvers, approvals)
		buttons[i].Confirm = &confirmation
	}
}

// buttonsWithCallTokens returns the buttons with their calls in the tokens. If a call is too long for a token or contains a secret, it
// stores the call and the token is only its key.
func (i *interaction) buttonsWithCallTokens(ctx context.Context, buttons []answer.Button) []answer.Button {
	buttons = slices.Clone(buttons)
	i.bot.addApproversToConfirmations(ctx, i.who.User, buttons)
	AddCallTokens(buttons)
	for index, b := range buttons {
		fitsIntoToken := len(b.Token) <= maxCallTokenBytes && ops.Redact(b.Token) == b.Token
		if b.Call.IsZero() || fitsIntoToken {
			continue
		}
		value, _ := json.Marshal(storedAnswer{Call: b.Call, Who: i.who, IsCommandCall: true}) // plain data: cannot fail
		buttons[index].Token = newToken()
		if call, err := i.bot.Commands.Bind(b.Call); err == nil && call.Change == nil {
			buttons[index].Token = callTokenPrefix + buttons[index].Token
		}
		i.bot.Coordinator.StoreValue(ctx, buttons[index].Token, value)
	}
	return buttons
}
