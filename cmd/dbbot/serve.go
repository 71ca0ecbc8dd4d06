package main

import (
	"context"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/app"
	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
)

// serveCommand can also wait for the configuration, or create it.
type serveCommand struct {
	app.ServeCommand
	Wait bool `help:"Wait until dbbot init has written the configuration. In a terminal, start dbbot init. With DBBOT_LEADS, set up from variables."`
}

// heapReserveBytes are never written, and only let the heap grow that much further between two collections. The service
// keeps so little that it would otherwise collect after a few hundred commands.
const heapReserveBytes = 32 << 20

func (s serveCommand) Run(ctx context.Context, p *terminal.Process) error {
	defer runtime.KeepAlive(make([]byte, heapReserveBytes))

	cfg, err := s.loadCreateOrAwaitConfig(ctx, p)
	if err != nil {
		return err
	}
	if s.Wait && filepath.Base(cfg.Path) == config.DefaultFile {
		problems := initcmd.ApplyVariables(ctx, p, filepath.Dir(cfg.Path))
		if cfg, err = s.LoadConfig(p); err != nil {
			return err
		}
		cfg.VariableProblems = problems
	}
	return s.RunService(ctx, p, cfg)
}

// loadCreateOrAwaitConfig reads the configuration. With --wait, it waits until there is a valid one: if the program ended, its
// container would stop, and with it the shell in which somebody writes the configuration.
func (s serveCommand) loadCreateOrAwaitConfig(ctx context.Context, p *terminal.Process) (cfg config.Config, err error) {
	if !s.Wait {
		return s.LoadConfig(p)
	}
	if file := config.FindFile(s.Config); filepath.Base(file) == config.DefaultFile {
		if err := initcmd.SetUpFromVariables(ctx, p, filepath.Dir(file)); err != nil {
			return cfg, err
		}
	}

	lastMessage := ""
	if _, isSet := p.Env("DATABASE_URL"); isSet { // then dbbot needs no configuration file
		cfg, err = s.LoadConfig(p)
		if err == nil {
			return cfg, nil
		}
		lastMessage = err.Error()
		terminal.PrintError(p.Stderr, err)
	}
	if p.IsInteractive && s.isConfigMissing() {
		initProcess := *p
		initProcess.BecomesService = true
		err = initcmd.Command{App: "dbbot", EnvFlag: s.EnvFlag}.Run(ctx, &initProcess)
		if err == nil {
			err = terminal.ExitSuccess // init has run the service already
		}
		return cfg, err
	}
	return s.awaitConfig(ctx, p, lastMessage)
}

// configRetryDelay is the time between two attempts to read the configuration.
const configRetryDelay = 2 * time.Second

// awaitConfig tries to read the configuration every few seconds. It prints an error only if it differs from the last one.
func (s serveCommand) awaitConfig(ctx context.Context, p *terminal.Process, lastMessage string) (cfg config.Config, err error) {
	for {
		unlock, isLocked := terminal.LockConfigFolder(filepath.Dir(config.FindFile(s.Config)))
		if isLocked {
			err = terminal.NewUsageError("dbbot is not set up yet.", "On this machine, run: dbbot init")
			if !s.isConfigMissing() {
				cfg, err = s.LoadConfig(p)
			}
			unlock()
			if err == nil {
				return cfg, nil
			}
			if err.Error() != lastMessage {
				lastMessage = err.Error()
				terminal.PrintError(p.Stderr, err)
			}
		}
		if !ops.Sleep(ctx, configRetryDelay) {
			return cfg, terminal.ExitSuccess
		}
	}
}

func (s serveCommand) isConfigMissing() bool {
	content, err := os.ReadFile(config.FindFile(s.Config))
	return err != nil || config.IsBlank(content)
}
