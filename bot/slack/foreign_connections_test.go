package slack

import (
	"context"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot/workspace"
	"github.com/dbbot/dbbot/ops/testkit"
)

// Slack does not announce a second program. It only counts the connections again when a new one replaces an old one.
func TestSecondSlackClientIsCountedAsForeignConnectionsWhileItRuns(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	w := newFakeSlack(t, func(slack *workspace.Config, _ *Config, _ *limits) {
		slack.Periods.Refresh, slack.Periods.Warning = 400*time.Millisecond, 300*time.Millisecond // instead of hours
	})
	config := w.client.config
	config.Registry, config.Sockets = nil, 5
	other := mustNewClient(t, config, defaultLimits)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- other.Run(ctx, newFakeHandler()) }()
	waitUntil(t, "the second program is counted", func() bool { return w.client.ConnectionState().ForeignConnections > 0 })
	cancel()
	if err := receiveOrFail(t, ended, "the second program's end"); err != nil {
		t.Error(err)
	}
	other.http.client.CloseIdleConnections()
	waitUntil(t, "it is gone", func() bool { return w.countLiveSockets() <= 4 && w.client.ConnectionState().ForeignConnections == 0 })
}

func TestRecountOpensAnotherSocketWithoutFault(t *testing.T) {
	t.Parallel()
	w := newFakeSlack(t, func(*workspace.Config, *Config, *limits) {})
	before := w.client.ConnectionState().LastHelloAt

	w.client.RecountConnections()

	waitUntil(t, "Slack counts again", func() bool { return w.client.ConnectionState().LastHelloAt.After(before) })
	if state := w.client.ConnectionState(); state.Fault != "" || state.ForeignConnections != 0 {
		t.Errorf("state = %+v, want no fault and no foreign connection", state)
	}
}
