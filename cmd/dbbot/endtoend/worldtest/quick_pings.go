package worldtest

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/app"
	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
)

const quickPingInterval = 3 * time.Second

// quickPingsCommand is `dbbot serve` for a test that waits for the beginning and the end of outages.
type quickPingsCommand struct{ terminal.ConfigFlag }

func (q quickPingsCommand) Run(ctx context.Context, p *terminal.Process) error {
	cfg, err := config.Load(q.Config, p.Env, config.Need{Slack: true})
	if err != nil {
		return err
	}

	a, err := app.NewForSlack(cfg, terminal.NewLog(p.Stderr, cfg.Log))
	if err != nil {
		return err
	}
	a.Health.PingInterval = quickPingInterval

	listener, err := app.Listen(cfg.HTTP.Listen)
	if err != nil {
		return err
	}
	return a.Serve(ctx, listener)
}
