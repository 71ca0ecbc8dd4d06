package app

import (
	"context"
	"errors"
	"net"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/cmd/dbbot/version"
	"github.com/dbbot/dbbot/ops"

	"golang.org/x/sync/errgroup"
)

// ServeCommand runs the bot with the configuration as it is.
type ServeCommand struct{ terminal.ConfigFlag }

func (ServeCommand) Help() string {
	return "Set SLACK_BOT_TOKEN and SLACK_APP_TOKEN, or name files with the tokens in SLACK_BOT_TOKEN_FILE and " +
		"SLACK_APP_TOKEN_FILE. Without a configuration file, dbbot uses the database in DATABASE_URL. " +
		"To find problems, run `dbbot check`. After SIGTERM or Ctrl-C, dbbot first finishes its work. A second signal stops it at once. " +
		"After SIGHUP, dbbot checks its configuration and credentials, and restarts with them if they are valid."
}

// shutdownTimeout is the time after which the program ends in any case, just before the service manager would kill it.
// The next start inspects a run whose result is not recorded by then.
const shutdownTimeout = 58 * time.Second

// Run answers until the program is asked to stop, or until Slack returns an error that a retry cannot solve.
func (s ServeCommand) Run(ctx context.Context, p *terminal.Process) error {
	cfg, err := s.LoadConfig(p)
	if err != nil {
		return err
	}
	return s.RunService(ctx, p, cfg)
}

// RunService runs the bot with a configuration until ctx ends. After SIGHUP, it restarts the bot with new settings.
func (s ServeCommand) RunService(ctx context.Context, p *terminal.Process, cfg config.Config) error {
	reloads := make(chan os.Signal, 1)
	signal.Notify(reloads, syscall.SIGHUP)
	defer signal.Stop(reloads)

	for {
		a, err := NewForSlack(cfg, terminal.NewLog(p.Stderr, cfg.Log))
		if err != nil {
			return err
		}

		serveCtx, stop := context.WithCancel(ctx)
		served := make(chan error, 1)
		go func() {
			defer stop()
			served <- a.listenAndServe(serveCtx)
		}()

		next, mustRestart := a.waitForValidSettings(serveCtx, reloads, func() (config.Config, error) { return s.reloadConfig(p) })
		stop()
		if err := <-served; err != nil || !mustRestart || ctx.Err() != nil {
			return err
		}
		cfg = next
	}
}

// reloadConfig also reads the file of --env-file again.
func (s ServeCommand) reloadConfig(p *terminal.Process) (config.Config, error) {
	env, err := s.AddEnvFile(p.EnvWithoutFile)
	if err != nil {
		return config.Config{}, err
	}
	return config.Load(s.Config, env, config.Need{Slack: true})
}

func (a *App) listenAndServe(ctx context.Context) error {
	cfg := a.config
	listener, err := Listen(cfg.HTTP.Listen)
	if err != nil {
		return err
	}
	a.log.Info("starting", "version", version.String(), "databases", len(cfg.Databases), "http", listener.Addr().String())
	for _, warning := range cfg.Warnings() {
		a.log.Warn(warning.Summary, "fix", warning.Fix.Verbatim())
	}
	a.warnOfUnencryptedBackups()
	if unset := cfg.EffectivePolicy().FindUnsetStatements(cfg.Targets()); len(unset) > 0 {
		a.log.Warn("/db run is off, because the policy does not mention it", "databases", ops.JoinNames(unset, len(unset)),
			"fix", "To turn it on, add run: [rows, upkeep] to the policy entry. To keep it off, add run: off.")
	}
	err = a.Serve(ctx, listener)
	a.log.Info("stopped")
	return err
}

// warnOfUnencryptedBackups is for teams that cannot run dbbot check.
func (a *App) warnOfUnencryptedBackups() {
	for _, d := range a.config.Databases {
		if a.config.Advisor.UsesVariables && d.Backup != nil && len(d.Backup.EncryptTo) == 0 {
			a.log.Warn("backups are not encrypted", "database", d.Name, "fix", a.config.AdviseEncryption())
		}
	}
}

func (s ServeCommand) LoadConfig(p *terminal.Process) (config.Config, error) {
	return config.Load(s.Config, p.Env, config.Need{Slack: true})
}

var errShutdownTimeout = errors.New("dbbot stopped before all of its work had ended")

// Serve runs all parts until ctx ends or one of them cannot go on.
func (a *App) Serve(ctx context.Context, listener net.Listener) error {
	handler := newHTTPHandler(a.Health, a.Metrics)
	if a.agents != nil {
		handler.Handle("/mcp", a.agents)
	}
	group, running := errgroup.WithContext(ctx)
	group.Go(func() error { a.State.WaitForFirstOpenAttempt(running); return a.Slack.Run(running, a.Bot) })
	group.Go(func() error { return a.State.OpenAndRunQueue(running) })
	group.Go(func() error { return serveHTTP(running, listener, handler) })
	group.Go(func() error { a.Health.MonitorDatabases(running); return nil })
	group.Go(func() error { a.Health.WaitUntilReady(running); return nil })
	group.Go(func() error { a.reportUnreachableDatabases(running); return nil })
	group.Go(func() error { a.reportVariables(running); return nil })
	group.Go(func() error { a.tokenUse.Run(running); return nil })
	group.Go(func() error { a.Scheduler.RunRowRehearsals(running); return nil })
	group.Go(func() error { a.State.WaitForFirstOpenAttempt(running); a.Scheduler.RunTimers(running); return nil })

	ended := make(chan error, 1)
	go func() {
		err := group.Wait()
		a.Scheduler.Close()
		a.Close()
		ended <- err
	}()
	<-running.Done()
	a.log.Info("stopping", "within", shutdownTimeout)
	select {
	case err := <-ended:
		return err
	case <-time.After(shutdownTimeout):
		return errShutdownTimeout
	}
}
