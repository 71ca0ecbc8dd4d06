package app

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/audit"
)

// reportVariables records the applied variables and posts those that do not hold, as soon as the state database is open.
func (a *App) reportVariables(ctx context.Context) {
	for _, problem := range a.config.VariableProblems {
		a.log.Warn(problem.Summary, "reason", problem.Reason, "fix", problem.Fix)
	}

	a.State.WaitForFirstOpenAttempt(ctx)
	for _, report := range []func(context.Context) error{a.postVariableProblems, a.recordVariableChanges} {
		for attempt := 0; ctx.Err() == nil; attempt++ {
			attemptCtx, cancel := context.WithTimeout(ctx, credentialTimeout)
			err := report(attemptCtx)
			cancel()
			if err == nil {
				break
			}
			ops.Sleep(ctx, ops.Backoff(time.Second, time.Minute, attempt))
		}
	}
}

func (a *App) recordVariableChanges(ctx context.Context) error {
	changes := a.config.ReadVariableChanges()
	if len(changes) == 0 {
		return nil
	}
	store, err := a.State.CurrentStore()
	if err != nil {
		return err
	}

	for _, change := range changes {
		if err := store.RecordAuditEntry(ctx, audit.Entry{Event: audit.Reconfigured, Detail: change}); err != nil {
			return err
		}
	}
	a.log.Info("applied changed variables", "changes", strings.Join(changes, ". "))
	if err := os.Remove(a.config.VariableChangesFile()); err != nil {
		a.log.Warn("the next start records these changes again", "error", err)
	}
	return nil
}

// postVariableProblems posts the same problems at most once a day, however often dbbot starts.
func (a *App) postVariableProblems(ctx context.Context) error {
	problems := a.config.VariableProblems
	if len(problems) == 0 {
		return nil
	}

	view := answer.NewShort(ops.Warning, "Check dbbot's variables")
	for _, problem := range problems {
		view.AddParagraph(ops.Warning, answer.PlainText(problem.Summary+"."), answer.PlainText(problem.Fix))
	}
	key := fmt.Sprintf("variables %s %.8x", a.startedAt.UTC().Format(time.DateOnly), sha256.Sum256(fmt.Append(nil, problems)))
	return a.State.PostOnce(ctx, key, *view)
}
