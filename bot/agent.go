package bot

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
)

// Agent is a coding agent. It can read what its owner can read at that moment, and requests changes as its owner. It never approves.
type Agent struct {
	bot   *Bot
	token ops.AgentToken
}

func (b *Bot) NewAgent(token ops.AgentToken) *Agent { return &Agent{b, token} }

func (a *Agent) newInteraction(ctx context.Context, timeout time.Duration) *interaction {
	owner := a.token.Owner
	r := a.bot.newInteractionWithTimeout(ctx, timeout, "agent", owner, Location{Team: owner.Team}, time.Now())
	// The agents of a person have the same limit as people, but a separate one, so that they cannot lock out their owner.
	r.rateLimitID.User = "agent of " + owner.User
	return r
}

// AnswerQuestion answers a question. Errors are *ops.Error.
func (a *Agent) AnswerQuestion(ctx context.Context, line string) (answer.View, error) {
	r := a.newInteraction(ctx, a.bot.timeouts.read)
	r.waitsForAll = true
	defer r.finishAndLog()

	result, err := catchPanicWithResult(r.log, func() (questionAnswer, error) {
		if err := r.checkRateLimit(); err != nil {
			return questionAnswer{}, err
		}
		a.refreshOwner(r.ctx)
		authorised, err := r.authoriseQuestion(a.bot.Commands.ParseLine(line))
		switch {
		case errors.Is(err, errTerminalReadsOnly):
			err = errAgentReadsOnly
		case err == nil && authorised.call.OnlyInSlack:
			err = errOnlyInSlack
		}
		if err != nil {
			return questionAnswer{}, err
		}
		return r.answerAuthorisedQuestion(authorised)
	})
	return result.view, r.explainToProgram(err)
}

// refreshOwner reads the owner from Slack past the cache. Slack itself stops people whose account was deactivated, but not their agents.
func (a *Agent) refreshOwner(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, questionLookupTimeout)
	defer cancel()
	_, _ = a.bot.people.personCache.fetchShared(ctx, a.token.Owner) // without an answer, identifyAsker decides as for people
}

// RequestChange requests a change as the agent's owner. Another person must approve it, even if the policy lets the owner make it alone. If
// the same change is requested already, RequestChange returns that request. If series is not 0, the approvals of that series count. Errors are
// *ops.Error.
func (a *Agent) RequestChange(ctx context.Context, line, reason string, series approval.RequestID) (approval.Request, error) {
	r := a.newInteraction(ctx, a.bot.timeouts.change)
	defer r.finishAndLog()
	w := &changeRequest{interaction: r, isFromAgent: true}
	w.invocation = Invocation{IdempotencyKey: approval.NewAgentKey(a.token.ID), Who: r.who, Text: line, Location: r.location, ReceivedAt: r.receivedAt}
	_, err := catchPanicWithResult(r.log, func() (_ answer.View, err error) {
		r.stateDB, err = a.bot.StateDB()
		if err != nil {
			return answer.View{}, &outcomeError{outcomeBusy, err}
		}
		call, err := a.bot.parseInvocation(&w.invocation)
		switch {
		case err != nil || series == 0:
		case call.Path != "run":
			return answer.View{}, errNotForSeries
		default:
			call.Call.Args[approval.SeriesArg] = fmt.Sprint(int64(series))
			w.invocation.Call, w.invocation.parsed = call.Call, nil
			call, err = a.bot.parseInvocation(&w.invocation)
		}
		if err == nil && call.Change == nil {
			return answer.View{}, errAgentAsksToRead
		}
		w.invocation.parsed.Call.Reason = reason
		return w.createRequest()
	})
	err = r.explainStateError(err)
	if err != nil && r.stateDB != nil {
		r.err = err
		w.recordRefusal()
	}
	return w.request, r.explainToProgram(err)
}

// requestPollInterval is short enough for an agent, and adds few queries.
const requestPollInterval = time.Second

// WaitForRequest waits until a request has ended, a series has begun, or until the timeout. It returns the request as it
// is then, if the agent's owner can read its database. Errors are *ops.Error.
func (a *Agent) WaitForRequest(ctx context.Context, id approval.RequestID, timeout time.Duration) (approval.Request, error) {
	r := a.newInteraction(ctx, timeout+a.bot.timeouts.read)
	defer r.finishAndLog()
	q, err := catchPanicWithResult(r.log, func() (approval.Request, error) {
		if err := r.checkRateLimit(); err != nil {
			return approval.Request{}, err
		}
		state, err := a.bot.StateDB()
		if err != nil {
			return approval.Request{}, &outcomeError{outcomeBusy, err}
		}
		for {
			q, err := state.FindRequest(r.ctx, id)
			isOver := time.Since(r.receivedAt) >= timeout
			if err != nil || !q.State.IsOpen() || q.IsOpenSeries() || isOver || !ops.Sleep(r.ctx, requestPollInterval) {
				return q, errors.Join(err, a.checkOwnerCanRead(ctx, q.Target))
			}
		}
	})
	if errors.Is(err, approval.ErrNotFound) {
		err = newOutcomeError(outcomeRefused, "There is no request "+id.String()+".", "List them with the command requests.")
	}
	if err != nil {
		q = approval.Request{}
	}
	return q, r.explainToProgram(r.explainStateError(err))
}

// checkOwnerCanRead checks the owner's account and permission at this moment.
func (a *Agent) checkOwnerCanRead(ctx context.Context, target ops.Target) error {
	a.refreshOwner(ctx)
	asker, admission := a.bot.people.identifyAsker(ctx, a.token.Owner)
	if !admission.Allowed {
		return newOutcomeError(outcomeRefused, admission.Why, "")
	}
	if allowed, reason := asker.CheckPermission(ops.RiskRead, target); !allowed {
		return newOutcomeError(outcomeRefused, reason, "See your permissions with /db whoami.")
	}
	return nil
}
