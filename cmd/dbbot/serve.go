package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/audit"
	"github.com/dbbot/dbbot/ops/statedb"

	"golang.org/x/sync/errgroup"
	"golang.org/x/term"
)

type serveCommand struct {
	configFlag
	Wait bool `help:"Wait until dbbot init has written the configuration. In a terminal, start dbbot init."`
}

func (serveCommand) Help() string {
	return "Set SLACK_BOT_TOKEN and SLACK_APP_TOKEN, or name files with the tokens in SLACK_BOT_TOKEN_FILE and " +
		"SLACK_APP_TOKEN_FILE. Without a configuration file, dbbot uses the database in DATABASE_URL. " +
		"To find problems, run `dbbot check`. After SIGTERM or Ctrl-C, dbbot first finishes its work. A second signal stops it at once."
}

// shutdownTimeout is the time after which the program ends in any case. It is longer than the timeouts of all parts: running
// answers in Slack get ten seconds, running changes get shutdownGracePeriod, and recording their results may take twenty
// more seconds while the state database is down.
const shutdownTimeout = 40 * time.Second

// Run answers until the program is asked to stop, or until Slack returns an error that a retry cannot solve.
func (s serveCommand) Run(ctx context.Context, p *process) error {
	cfg, err := s.loadCreateOrAwaitConfig(ctx, p)
	if err != nil {
		return err
	}
	a, err := newSlackApp(cfg, newLog(p.stderr, cfg.Log))
	if err != nil {
		return err
	}
	listener, err := listen(cfg.HTTP.Listen)
	if err != nil {
		return err
	}
	a.log.Info("starting", "version", version(), "databases", len(cfg.Databases), "http", listener.Addr().String())
	for _, warning := range cfg.Warnings() {
		a.log.Warn(warning.Summary, "fix", warning.Fix)
	}
	if unset := cfg.EffectivePolicy().FindUnsetStatements(cfg.Targets()); len(unset) > 0 {
		a.log.Warn("/db run is off, because the policy does not mention it", "databases", ops.JoinNames(unset, len(unset)),
			"fix", "To turn it on, add run: [rows, upkeep] to the policy entry. To keep it off, add run: off.")
	}
	err = a.serve(ctx, listener)
	a.log.Info("stopped")
	return err
}

// loadCreateOrAwaitConfig reads the configuration. With --wait, it waits until there is a valid one: if the program ended, its
// container would stop, and with it the shell in which somebody writes the configuration.
func (s serveCommand) loadCreateOrAwaitConfig(ctx context.Context, p *process) (cfg config.Config, err error) {
	if !s.Wait {
		return s.loadConfig(p)
	}
	lastMessage := ""
	if _, isSet := p.env("DATABASE_URL"); isSet { // then dbbot needs no configuration file
		cfg, err = s.loadConfig(p)
		if err == nil {
			return cfg, nil
		}
		lastMessage = err.Error()
		printError(p.stderr, err)
	}
	terminal, isFile := p.stdin.(*os.File)
	isAtTerminal := isFile && term.IsTerminal(int(terminal.Fd()))
	if isAtTerminal && s.isConfigMissing() {
		initProcess := *p
		initProcess.becomesService = true
		err = initCommand{Environment: "production", App: "dbbot", envFlag: s.envFlag}.Run(ctx, &initProcess)
		if err == nil {
			err = exitSuccess // init has run the service already
		}
		return cfg, err
	}
	return s.awaitConfig(ctx, p, lastMessage)
}

func (s serveCommand) loadConfig(p *process) (config.Config, error) {
	return config.Load(s.Config, p.env, config.Need{Slack: true})
}

// awaitConfig tries to read the configuration every few seconds. It prints an error only if it differs from the last one.
func (s serveCommand) awaitConfig(ctx context.Context, p *process, lastMessage string) (cfg config.Config, err error) {
	for {
		unlock, isLocked := lockConfigFolder(filepath.Dir(config.FindFile(s.Config)))
		if isLocked {
			err = newUsageError("dbbot is not set up yet.", "On this machine, run: dbbot init")
			if !s.isConfigMissing() {
				cfg, err = s.loadConfig(p)
			}
			unlock()
			if err == nil {
				return cfg, nil
			}
			if err.Error() != lastMessage {
				lastMessage = err.Error()
				printError(p.stderr, err)
			}
		}
		if !ops.Sleep(ctx, retryDelay) {
			return cfg, exitSuccess
		}
	}
}

func (s serveCommand) isConfigMissing() bool {
	content, err := os.ReadFile(config.FindFile(s.Config))
	return err != nil || config.IsBlank(content)
}

// lockConfigFolder prevents that one process reads the configuration while another one writes it. isLocked is false if
// another process has the lock.
func lockConfigFolder(dir string) (unlock func(), isLocked bool) {
	file, err := ops.TryLockFile(dir)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return nil, false
	}
	return func() { _ = file.Close() }, true // after another error, such as a missing folder, there is nothing to protect
}

var errShutdownTimeout = errors.New("dbbot stopped before all of its work had ended")

// serve runs all parts until ctx ends or one of them cannot go on.
func (a *app) serve(ctx context.Context, listener net.Listener) error {
	handler := newHTTPHandler(a.health, a.metrics)
	if a.agents != nil {
		handler.Handle("/mcp", a.agents)
	}
	group, running := errgroup.WithContext(ctx)
	group.Go(func() error { a.state.waitForFirstOpenAttempt(running); return a.slack.Run(running, a.bot) })
	group.Go(func() error { return a.state.openAndRunQueue(running) })
	group.Go(func() error { return serveHTTP(running, listener, handler) })
	group.Go(func() error { a.health.MonitorDatabases(running); return nil })
	group.Go(func() error { a.health.WaitUntilReady(running); return nil })
	group.Go(func() error { a.reportUnreachableDatabases(running); return nil })
	group.Go(func() error { a.tokenUse.Run(running); return nil })
	group.Go(func() error { a.scheduler.RunRowRehearsals(running); return nil })
	for _, d := range a.state.config.Databases {
		if branches, isNeon := findBranchSource(a.state.config, d); isNeon {
			group.Go(func() error {
				branches.DeleteOrphanedBranchesRegularly(running, a.log.With("database", d.Name))
				return nil
			})
		}
	}
	group.Go(func() error { a.backups.RemoveAllOrphaned(running, a.log); return nil })

	ended := make(chan error, 1)
	go func() {
		err := group.Wait()
		a.close()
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

// recordTimeout limits how long a start or a stop waits for the audit record.
const recordTimeout = 5 * time.Second

// recordProcessStart records the start of this process, and whether the policy has changed since the last start.
func (s *storeWithQueue) recordProcessStart(ctx context.Context, cfg config.Config) error {
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	key, err := audit.NewKey(cfg.Audit.Key)
	if err != nil {
		return err
	}
	if err := statedb.CheckAuditKey(ctx, s.store.Pool(), key); err != nil {
		return err
	}
	last, err := s.store.FindLastStart(ctx)
	if err != nil {
		return err
	}
	digest := cfg.PolicyDigest()
	if last.Seq != 0 && last.PolicyDigest != digest {
		change := audit.Entry{Event: audit.Reconfigured, Detail: fmt.Sprintf("rules %s, before %s", digest, last.PolicyDigest)}
		if err := s.store.RecordAuditEntry(ctx, change); err != nil {
			return err
		}
	}
	start := audit.Entry{Event: audit.ProcessStarted, Detail: ops.FormatCount(len(cfg.Databases), "database") + " on " + hostname()}
	return s.store.RecordAuditEntry(ctx, start)
}

// recordProcessStop records an orderly stop. The program also stops if that fails.
func (s *storeWithQueue) recordProcessStop(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), recordTimeout)
	defer cancel()
	return s.store.RecordAuditEntry(ctx, audit.Entry{Event: audit.ProcessStopped, Detail: "on " + hostname()})
}
