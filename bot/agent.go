package bot

import (
	"context"
	"errors"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

// Agent is a coding agent. It can read what its owner can read at that moment, and requests changes as its owner. It never approves.
type Agent struct {
	bot      *Bot
	token    ops.AgentToken
	commands ExactBinder
}

// ExactBinder binds the commands of programs; parse.CommandSet implements it.
type ExactBinder interface {
	BindExact(in parse.ExactCommand) (command.BoundCall, error)
}

func (b *Bot) NewAgent(token ops.AgentToken, commands ExactBinder) *Agent {
	return &Agent{b, token, commands}
}

func (a *Agent) newInteraction(ctx context.Context) *interaction {
	owner := a.token.Owner
	r := a.bot.newInteraction(ctx, "agent", owner, chat.Location{Team: owner.Team}, time.Now())
	// The agents of a person have the same limit as people, but a separate one, so that they cannot lock out their owner.
	r.rateLimitID.User = "agent of " + owner.User
	return r
}

// AnswerQuestion answers a question. Errors are *ops.Error.
func (a *Agent) AnswerQuestion(ctx context.Context, in parse.ExactCommand) (answer.View, error) {
	r := a.newInteraction(ctx)
	defer r.finishAndLog()

	result, err := catchPanicWithResult(r.log, func() (questionAnswer, error) {
		if err := r.checkRateLimit(); err != nil {
			return questionAnswer{}, err
		}
		a.refreshOwner(r.ctx)
		authorised, err := r.authoriseQuestion(a.commands.BindExact(in))
		switch {
		case errors.Is(err, errTerminalReadsOnly):
			err = errAgentReadsOnly
		case err == nil && authorised.call.OnlyInSlack:
			err = errOnlyInSlack
		}
		if err != nil {
			return questionAnswer{}, err
		}

		if authorised.call.Path == command.QueryInfo.Path { // for the audit record
			authorised.asker.Person.Name += approval.AgentNameSuffix
		}
		return r.answerAuthorisedQuestion(authorised)
	})
	return result.view, r.explainToProgram(err)
}

// refreshOwner reads the owner from Slack past the cache. Slack itself stops people whose account was deactivated, but not their agents.
func (a *Agent) refreshOwner(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	_, _ = a.bot.people.personCache.fetchShared(ctx, a.token.Owner) // without an answer, identifyAsker decides as for people
}

// WaitForRequest waits until a request has ended, a series has begun, or until the timeout. It returns the request as it
// is then, if the agent's owner can read its database. Errors are *ops.Error.
func (a *Agent) WaitForRequest(ctx context.Context, id approval.RequestID, timeout time.Duration) (approval.Request, error) {
	return a.handleRequest(ctx, id, func(r *interaction) (approval.Request, error) {
		q, err := pollRequest(r.ctx, r.stateDB, id, timeout)
		return q, errors.Join(err, a.checkOwnerCanRead(ctx, q.Target))
	})
}

// seriesEndTimeout is how long WithdrawRequest waits for the summary of a series.
const seriesEndTimeout = 15 * time.Second

// WithdrawRequest withdraws a request of the owner's agents, or ends a series of the owner. Errors are *ops.Error.
func (a *Agent) WithdrawRequest(ctx context.Context, id approval.RequestID) (approval.Request, error) {
	return a.handleRequest(ctx, id, func(r *interaction) (approval.Request, error) {
		r.commandPath = "withdraw"
		owner := a.bot.people.fetchPeople(r.ctx, r.who).persons[r.who]
		if admission := policy.AdmitPerson(owner, a.bot.Team()); !admission.Allowed {
			return approval.Request{}, newOutcomeError(outcomeRefused, admission.Why, "")
		}

		voter := approval.Voter{ID: r.who, Name: owner.Name + approval.AgentNameSuffix}
		q, err := r.stateDB.UpdateRequest(r.ctx, id, func(q approval.Request, now time.Time) (approval.Transition, error) {
			isSeries := q.Command == approval.SeriesCommand
			switch {
			case q.Requester != r.who || !isSeries && !approval.IsAgentKey(q.IdempotencyKey):
				return approval.Transition{}, newOutcomeError(outcomeRefused, "An agent can only withdraw its own requests.", "Ask your user.")
			case isSeries && q.State == approval.Running:
				return q.RequestCancellation(voter, "", now)
			}
			return q.Withdraw(voter, now)
		})
		if err != nil {
			return q, err
		}
		return waitIfPossible(r.ctx, r.stateDB, q, seriesEndTimeout), nil
	})
}

// handleRequest calls handle within the rate limit, and explains its error.
func (a *Agent) handleRequest(
	ctx context.Context, id approval.RequestID, handle func(*interaction) (approval.Request, error),
) (approval.Request, error) {
	r := a.newInteraction(ctx)
	defer r.finishAndLog()

	q, err := catchPanicWithResult(r.log, func() (_ approval.Request, err error) {
		if err := r.checkRateLimit(); err != nil {
			return approval.Request{}, err
		}
		if r.stateDB, err = a.bot.StateDB(); err != nil {
			return approval.Request{}, &outcomeError{outcomeBusy, err}
		}
		return handle(r)
	})
	if errors.Is(err, approval.ErrNotFound) {
		err = newOutcomeError(outcomeRefused, "There is no request "+id.String()+".", "List them with the command requests.")
	}
	if err != nil {
		q = approval.Request{}
	}
	return q, r.explainToProgram(r.explainStateError(err))
}

// The first checks follow each other quickly, because a statement of a series usually takes a moment.
const firstRequestPollInterval, maxRequestPollInterval = 50 * time.Millisecond, time.Second

// pollRequest returns a request when it has ended, when it is an open series, or after the timeout.
func pollRequest(ctx context.Context, state StateDB, id approval.RequestID, timeout time.Duration) (approval.Request, error) {
	deadline := time.Now().Add(timeout)
	for retry := 0; ; retry++ {
		q, err := state.FindRequest(ctx, id)
		if err != nil || !q.State.IsOpen() || q.IsOpenSeries() || !time.Now().Before(deadline) {
			return q, err
		}
		if !ops.Sleep(ctx, ops.Backoff(firstRequestPollInterval, maxRequestPollInterval, retry)) {
			return q, nil
		}
	}
}

// waitIfPossible returns q itself if waiting fails. An error would make the agent repeat what it has just done.
func waitIfPossible(ctx context.Context, state StateDB, q approval.Request, timeout time.Duration) approval.Request {
	if newer, err := pollRequest(ctx, state, q.ID, timeout); err == nil {
		return newer
	}
	return q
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
