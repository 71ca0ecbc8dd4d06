package services

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/ops/migrations/git"
	"github.com/dbbot/dbbot/ops/platform/rest"
	"github.com/dbbot/dbbot/ops/platform/token"
	"github.com/dbbot/dbbot/ops/platform/vercel"
)

// tokenTimeout applies to all tokens together.
const tokenTimeout = 20 * time.Second

// tokenUse is a token, together with one repository or project for which dbbot needs it.
type tokenUse struct {
	token.State
	try func(context.Context) (expiresAt time.Time, _ error)
}

// ReadTokens asks the hosts of the repositories and Vercel about their tokens. It returns one state for each service
// and variable, and changes nothing.
func ReadTokens(ctx context.Context, c config.Config) []token.State {
	ctx, cancel := context.WithTimeout(ctx, tokenTimeout)
	defer cancel()

	uses := slices.Concat(listGitTokenUses(c), listVercelTokenUses(c))
	var trials sync.WaitGroup
	for i := range uses {
		trials.Go(func() {
			use := &uses[i]
			use.ExpiresAt, use.Err = use.try(ctx)
			use.IsRefused = errors.Is(use.Err, rest.ErrTokenRefused)
		})
	}
	trials.Wait()

	var states []token.State
	for _, use := range uses {
		states = token.AddState(states, use.State)
	}
	return states
}

// HasTokens reports whether ReadTokens has anything to ask.
func HasTokens(c config.Config) bool { return len(c.Apps)+len(listGitTokenUses(c)) > 0 }

func listGitTokenUses(c config.Config) (uses []tokenUse) {
	folders := MigrationFolders(c)
	for _, d := range c.Databases {
		repository, isInGit := folders[d.Name].Repository.(*git.Repository)
		if !isInGit || (!repository.FetchesWithToken() && repository.GitHubName() == "") {
			continue
		}

		hasWaitingApp := slices.ContainsFunc(c.Apps, func(a config.App) bool {
			return a.Database == d.Name && a.Release == config.ReleaseAfterMigrations
		})
		state := token.State{
			Service:     repository.HostName(),
			TokenSource: repository.TokenSource(),
			Database:    d.Name,
			Loss:        token.LosesGitHubAPI,
		}
		switch {
		case hasWaitingApp || d.WritesCommitStatuses():
			state.Loss = token.LosesReleases
		case repository.FetchesWithToken():
			state.Loss = token.LosesMigrations
		}
		uses = append(uses, tokenUse{state, repository.TryToken})
	}
	return uses
}

func listVercelTokenUses(c config.Config) (uses []tokenUse) {
	for _, a := range c.Apps {
		settings := VercelConfig(c, a)
		state := token.State{
			Service:     "Vercel",
			TokenSource: settings.TokenSource(),
			Database:    a.Database,
			Loss:        token.LosesDeployments,
		}
		if a.Release == config.ReleaseAfterMigrations {
			state.Loss = token.LosesReleases
		}
		uses = append(uses, tokenUse{state, vercel.New(settings).TryToken})
	}
	return uses
}
