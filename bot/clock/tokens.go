package clock

import (
	"context"
	"fmt"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/token"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/status/problem"
)

var tokensTask = problem.Task{
	Name:        "tokens",
	Activity:    "Announcing the expiry of tokens",
	Consequence: "Tokens may expire without a warning",
}

func (t *tick) listTokenTasks() []Task {
	if t.ReadTokens == nil {
		return nil
	}
	return []Task{{Task: tokensTask, Interval: time.Hour, Timeout: tickTimeout, Run: t.announceExpiringTokens}}
}

// announceExpiringTokens ignores the errors of services. The tasks that need a token report those.
func (t *tick) announceExpiringTokens(ctx context.Context) error {
	for _, state := range t.ReadTokens(ctx) {
		if !state.ExpiresSoon(t.Now()) {
			continue
		}
		if err := t.announceExpiryOnce(ctx, state); err != nil {
			return err
		}
	}
	return nil
}

// announceExpiryOnce relies on the stored message, which dbbot keeps for longer than token.WarningPeriod.
func (t *tick) announceExpiryOnce(ctx context.Context, state token.State) error {
	var target ops.Target // the channel for messages about dbbot itself
	if t.ChannelOf("") == "" {
		target.Database = state.Database
	}
	if t.ChannelOf(target.Database) == "" {
		return nil
	}

	key := fmt.Sprintf("token %s %s %d", state.Service, state.Variable, state.ExpiresAt.Unix())
	if announced, err := t.state.FindLastNoticeKey(ctx, key); err != nil || announced != "" {
		return err
	}

	view := answer.NewShort(ops.Warning, state.WarnOfExpiry())
	view.Lead = answer.PlainText(state.AdviseReplacement())
	return t.postOrUpdateNotice(ctx, t.state, target, key, *view, audit.TokenExpiryAnnounced)
}
