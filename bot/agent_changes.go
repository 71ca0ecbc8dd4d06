package bot

import (
	"context"
	"fmt"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/audit"
)

// seriesStatementTimeout is how long RequestChange waits for the outcome of a statement. With the time for the request, it is less
// than the minute after which clients give up.
const seriesStatementTimeout = 30 * time.Second

// RequestChange requests a change as the agent's owner. It needs an approval or Break glass, even if the policy lets
// the owner make it alone.
//
// If the same change is requested already, RequestChange returns that request. If series is not 0, the approvals of
// that series count, and RequestChange waits for the outcome. If the change belongs in a migration, it returns only
// that. Errors are *ops.Error.
func (a *Agent) RequestChange(
	ctx context.Context, in parse.ExactCommand, reason string, series approval.RequestID,
) (_ approval.Request, migration *answer.View, _ error) {
	c, migration, err := a.handleChange(ctx, in, series, func(c *changeRequest) error {
		c.invocation.parsed.Call.Reason = reason
		_, err := c.createRequest()
		return err
	})
	if err != nil || c.request.SeriesID() == 0 {
		return c.request, migration, err
	}

	return waitIfPossible(ctx, c.stateDB, c.request, seriesStatementTimeout), nil, nil
}

// PreviewChange returns the plan of a change without a request. A plan counts rows, so it needs the same permission as the request, and an
// audit entry. Errors are *ops.Error.
func (a *Agent) PreviewChange(ctx context.Context, in parse.ExactCommand, series approval.RequestID) (plan answer.View, _ error) {
	_, migration, err := a.handleChange(ctx, in, series, func(c *changeRequest) (err error) {
		plan, err = c.previewChange()
		return err
	})
	if migration != nil {
		plan = *migration
	}
	return plan, err
}

func (c *changeRequest) previewChange() (answer.View, error) {
	if err := c.checkRateLimit(); err != nil {
		return answer.View{}, err
	}
	if _, err := c.authoriseChange(); err != nil {
		return answer.View{}, err
	}
	planned, err := c.planChange()
	if err != nil {
		return answer.View{}, err
	}

	target := c.call.Targets[0]
	err = c.stateDB.RecordAuditEntry(c.ctx, audit.Entry{
		Team: c.who.Team, User: c.who.User, Name: c.requesterName(), Event: audit.ChangePreviewed,
		Command: c.call.Path, Risk: string(c.call.Risk), IdempotencyKey: c.invocation.IdempotencyKey,
		Database: target.Database, Environment: target.Environment,
	})
	if err != nil {
		return answer.View{}, err
	}
	return planned.View.WithNotes(answer.PlainText("This is a preview. Nothing was requested.")), nil
}

// handleChange binds a command, calls handle and records a refusal. For a statement that belongs in a migration, it returns the migration
// instead.
func (a *Agent) handleChange(
	ctx context.Context, in parse.ExactCommand, series approval.RequestID, handle func(*changeRequest) error,
) (_ *changeRequest, migration *answer.View, _ error) {
	r := a.newInteraction(ctx)
	defer r.finishAndLog()
	c := &changeRequest{interaction: r, isFromAgent: true}
	c.invocation = Invocation{IdempotencyKey: approval.NewAgentKey(a.token.ID), Who: r.who, Location: r.location, ReceivedAt: r.receivedAt}

	err := CatchPanic(r.log, func() (err error) {
		if r.stateDB, err = a.bot.StateDB(); err != nil {
			return &outcomeError{outcomeBusy, err}
		}

		call, err := a.bindChange(in, series)
		c.invocation.parsed = &parseResult{call, err} // only people who may use dbbot get this error
		switch {
		case err != nil || call.Change != nil:
			return handle(c)
		case call.Path == command.QueryInfo.Path:
			return errAgentAsksForRows
		case call.Path != command.RunInfo.Path:
			return errAgentAsksToRead
		}

		view, err := a.AnswerQuestion(ctx, in)
		if err == nil {
			migration = &view
		}
		return err
	})

	err = r.explainStateError(err)
	if err != nil && r.stateDB != nil {
		r.err = err
		c.recordRefusal()
	}
	return c, migration, r.explainToProgram(err)
}

func (a *Agent) bindChange(in parse.ExactCommand, series approval.RequestID) (command.BoundCall, error) {
	call, err := a.commands.BindExact(in)
	switch {
	case err != nil || series == 0 || call.Path == command.QueryInfo.Path:
		return call, err
	case call.Path != command.RunInfo.Path:
		return call, errNotForSeries
	}

	call.Call.Args[approval.SeriesArg] = fmt.Sprint(int64(series))
	return a.bot.Commands.Bind(call.Call)
}
