package app

import (
	"context"
	"net"
	"os"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/amazon"
)

// waitForValidSettings loads and checks the settings after each signal, and returns the first valid ones as soon as no
// request runs. ok is false if ctx ends first.
func (a *App) waitForValidSettings(
	ctx context.Context, signals <-chan os.Signal, load func() (config.Config, error),
) (next config.Config, ok bool) {
	for {
		select {
		case <-ctx.Done():
			return next, false
		case <-signals:
		}

		next, err := load()
		if err == nil {
			err = a.checkChangedSettings(ctx, next)
		}
		if err == nil {
			a.log.Info("the new settings are valid, so dbbot restarts as soon as no request runs")
			a.State.WaitForRuns(ctx)
			return next, ctx.Err() == nil
		}

		amazon.SetDatabaseLogin(a.config.CloudVariables) // loading has set the refused one
		a.reportInvalidSettings(ctx, err)
	}
}

// reportInvalidSettings also posts in Slack, because the sender of a signal gets no answer. Only the log has the reason,
// which may name private databases.
func (a *App) reportInvalidSettings(ctx context.Context, reason error) {
	a.log.Error("the new settings are not valid, so dbbot keeps the old ones", "error", ops.ErrorMessageWithHint(reason, reason.Error()))

	ctx, cancel := context.WithTimeout(ctx, ResponseTimeout)
	defer cancel()
	view := answer.NewShort(ops.Warning, "dbbot keeps its old settings")
	view.Lead = answer.PlainText("The new settings are not valid, and dbbot's log says why. Correct them before dbbot restarts.")
	if err := a.State.PostOnce(ctx, "invalid settings "+ops.NewReference(), *view); err != nil {
		a.log.Warn("could not post that the settings are not valid", "error", err)
	}
}

func (a *App) checkChangedSettings(ctx context.Context, next config.Config) error {
	current := a.config
	if current.Audit.Key != "" && next.Audit.Key != current.Audit.Key {
		return &ops.Error{Message: "The audit key has changed.", Hint: "Set the key again with which the audit log is signed."}
	}

	if next.HTTP.Listen != current.HTTP.Listen && !hasSamePort(current.HTTP.Listen, next.HTTP.Listen) {
		listener, err := Listen(next.HTTP.Listen)
		if err != nil {
			return err
		}
		listener.Close()
	}

	return a.tryChangedCredentials(ctx, next)
}

// hasSamePort reports whether dbbot itself may be in the way of a trial of the new address.
func hasSamePort(current, next string) bool {
	_, currentPort, _ := net.SplitHostPort(current)
	_, nextPort, _ := net.SplitHostPort(next)
	return currentPort == nextPort
}
