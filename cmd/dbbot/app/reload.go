package app

import (
	"context"
	"net"
	"os"
	"slices"
	"time"

	"github.com/dbbot/dbbot/bot/slack"
	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/vercel"
	"github.com/dbbot/dbbot/ops/postgres/connect"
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
			err = checkChangedSettings(ctx, a.config, next)
		}
		if err == nil {
			a.log.Info("the new settings are valid, so dbbot restarts as soon as no request runs")
			a.State.WaitForRuns(ctx)
			return next, ctx.Err() == nil
		}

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

// checkChangedSettings tries only what has changed, so that an outage of one service does not prevent all other changes.
func checkChangedSettings(ctx context.Context, current, next config.Config) error {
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

	known := listCredentials(current)
	for _, c := range listCredentials(next) {
		if slices.ContainsFunc(known, func(k credential) bool { return k.value == c.value }) {
			continue
		}

		tryCtx, cancel := context.WithTimeout(ctx, credentialTimeout)
		err := c.try(tryCtx)
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}

// hasSamePort reports whether dbbot itself may be in the way of a trial of the new address.
func hasSamePort(current, next string) bool {
	_, currentPort, _ := net.SplitHostPort(current)
	_, nextPort, _ := net.SplitHostPort(next)
	return currentPort == nextPort
}

// credentialTimeout leaves a suspended database the time to wake up.
const credentialTimeout = 30 * time.Second

// credential is a secret, together with the address at which it must work.
type credential struct {
	value ops.Secret
	try   func(context.Context) error
}

func listCredentials(cfg config.Config) []credential {
	slackValue := cfg.Slack.BotToken + cfg.Slack.AppToken + ops.Secret(cfg.Slack.API+cfg.Slack.Team)
	all := []credential{{slackValue, func(ctx context.Context) error { return trySlackTokens(ctx, cfg.Slack) }}}

	addLogins := func(name string, urls ...ops.Secret) {
		for _, url := range ops.Filter(urls, func(url ops.Secret) bool { return url != "" }) {
			login := connect.Options{URL: url, DisplayName: name}
			all = append(all, credential{url, func(ctx context.Context) error { return connect.TryLogin(ctx, login) }})
		}
	}
	addLogins("The state database", cfg.State.URL)
	for _, d := range cfg.Databases {
		addLogins(d.Name, d.URL, d.MigrateURL, d.BackupURL, d.RestoreURL, d.QueryURL)
	}

	for _, app := range cfg.Apps {
		project := cfg.VercelConfig(app)
		all = append(all, credential{project.Token + ops.Secret(project.Team+"/"+project.Project), func(ctx context.Context) error {
			_, err := vercel.New(project).ReadProduction(ctx)
			return err
		}})
	}
	return all
}

func trySlackTokens(ctx context.Context, s config.Slack) error {
	client, err := slack.New(slack.Config{APIURL: s.API, BotToken: s.BotToken, AppToken: s.AppToken, Team: s.Team})
	if err == nil {
		_, err = client.FetchIdentity(ctx)
	}
	if err == nil {
		_, err = client.TestConnection(ctx)
	}
	return err
}
