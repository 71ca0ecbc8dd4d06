// Package token says when a token for a repository or for Vercel expires, and what stops without it. Start with State
// in token.go.
//
// Its tests are in cmd/dbbot/services.
package token

import (
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// WarningPeriod is how long before its expiry people are asked to replace a token.
const WarningPeriod = 7 * 24 * time.Hour

// State is what a service has just said about a token.
type State struct {
	ops.TokenSource

	Service  string // GitHub, Vercel, or the host of another repository
	Database string // the first one for which dbbot needs the token; may be empty
	Loss     Loss

	ExpiresAt time.Time // zero if the token does not expire, or if the service does not tell
	IsRefused bool
	Err       error // the refusal, or why the token could not be tried
}

// ExpiresSoon reports whether the token expires within WarningPeriod.
func (s State) ExpiresSoon(now time.Time) bool {
	return !s.ExpiresAt.IsZero() && s.ExpiresAt.Sub(now) <= WarningPeriod
}

// DescribeExpiry is for a token with ExpiresAt.
func (s State) DescribeExpiry() string {
	return s.Variable + " expires at " + s.Service + " on " + s.ExpiresAt.UTC().Format("2006-01-02 15:04 UTC")
}

// WarnOfExpiry returns one sentence without a full stop: which token expires, when, and what stops then.
func (s State) WarnOfExpiry() string { return s.DescribeExpiry() + ", and then " + s.Loss.String() }

// AddState adds the state of one use of a token. Uses of the same token share a state, which has the worst of each.
func AddState(states []State, use State) []State {
	i := slices.IndexFunc(states, func(s State) bool { return s.Service == use.Service && s.Variable == use.Variable })
	if i < 0 {
		return append(states, use)
	}

	known := &states[i]
	if known.ExpiresAt.IsZero() {
		known.ExpiresAt = use.ExpiresAt
	}
	if known.Err == nil || (use.IsRefused && !known.IsRefused) {
		known.Err = use.Err
		known.IsRefused = use.IsRefused
	}
	known.Loss = max(known.Loss, use.Loss)
	return states
}

// Loss is what stops without a token. A higher value is worse.
type Loss int

const (
	LosesGitHubAPI Loss = iota
	LosesDeployments
	LosesMigrations
	LosesReleases
)

// String returns the end of a sentence.
func (l Loss) String() string {
	return [...]string{
		LosesGitHubAPI:   "dbbot cannot read pull requests or see who merged",
		LosesDeployments: "dbbot cannot show or roll back deployments",
		LosesMigrations:  "dbbot cannot read new migrations",
		LosesReleases:    "releases stop",
	}[l]
}
