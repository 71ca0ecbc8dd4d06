package vercel

import (
	"cmp"
	"context"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/rest"
)

// defaultTokenVariable has the token, unless the configuration names another variable.
const defaultTokenVariable = "VERCEL_TOKEN"

// TokenSource says how people replace the token.
func (c Config) TokenSource() ops.TokenSource {
	return ops.TokenSource{
		Variable:      cmp.Or(c.TokenVariable, defaultTokenVariable),
		IsAskedByInit: !c.Advisor.UsesVariables,
	}
}

// TryToken reads the project. expiresAt is zero if the token does not expire, or if Vercel does not tell.
func (p *Project) TryToken(ctx context.Context) (expiresAt time.Time, _ error) {
	if _, err := p.readProject(ctx); err != nil {
		return time.Time{}, err
	}

	// The request (`getAuthToken` in github.com/vercel/sdk) belongs to no team.
	account := p.service
	account.CommonQuery = nil
	account.FlakyStatus = 0

	var answer struct {
		Token struct{ ExpiresAt rest.UnixMillisTime }
	}
	_ = account.Get(ctx, "/v5/user/tokens/current", nil, &answer) // a token for one project may not be allowed to ask
	return answer.Token.ExpiresAt.Time, nil
}
