package app

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/bot/agent"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/approval"

	"github.com/modelcontextprotocol/go-sdk/auth"
	"github.com/modelcontextprotocol/go-sdk/mcp"
)

const (
	// maxAgentRequestBytes is much more than the longest command with its reason.
	maxAgentRequestBytes = 256 << 10
	// agentResponseTimeout is longer than the longest plan, followed by the longest wait for its request.
	agentResponseTimeout = bot.AnswerTimeout + agent.MaxWait + ResponseTimeout
)

// newAgentHandler answers coding agents at agentURL. Each HTTP request stands by itself, so any instance can answer it.
func (a *App) newAgentHandler(agentURL string) (http.Handler, error) {
	u, err := url.Parse(agentURL)
	if err != nil {
		return nil, err
	}
	options := newAgentOptions()
	handler := http.Handler(mcp.NewStreamableHTTPHandler(func(r *http.Request) *mcp.Server {
		token, _ := auth.TokenInfoFromContext(r.Context()).Extra[agentTokenKey].(ops.AgentToken)
		return agent.NewServer(options, a.Bot.NewAgent(token, a.commands))
	}, &mcp.StreamableHTTPOptions{
		Stateless: true, JSONResponse: true, PropagateRequestCancellation: true, MaxRequestBodyBytes: maxAgentRequestBytes, Logger: a.log,
		DisableLocalhostProtection: u.Scheme == "https", // a proxy on this machine passes on its own host name
	}))
	handler = auth.RequireBearerToken(a.verifyAgentToken, nil)(handler)
	fromBrowsers := http.NewCrossOriginProtection()
	if err := fromBrowsers.AddTrustedOrigin(u.Scheme + "://" + u.Host); err != nil {
		return nil, err
	}
	handler = fromBrowsers.Handler(handler)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(agentResponseTimeout)) // tests may use another kind of writer
		handler.ServeHTTP(w, r)
	}), nil
}

const agentTokenKey = "token"

func (a *App) verifyAgentToken(ctx context.Context, text string, _ *http.Request) (*auth.TokenInfo, error) {
	token, err := a.State.DeferredStore().FindAgentToken(ctx, ops.Secret(text))
	if errors.Is(err, approval.ErrNotFound) {
		return nil, fmt.Errorf("%w: it has expired or was revoked. Type /db agent in Slack for a new one", auth.ErrInvalidToken)
	}
	if err != nil {
		return nil, errors.New(ops.ErrorMessageWithHint(err, "dbbot's own database did not answer"))
	}
	return &auth.TokenInfo{UserID: token.Owner.Team + "/" + token.Owner.User, Expiration: token.ExpiresAt, Extra: map[string]any{agentTokenKey: token}}, nil
}
