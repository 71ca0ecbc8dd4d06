package vercel

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// StatusWriter is a repository that may be at GitHub. Vercel can hold a build until its commit has a successful status
// there (https://vercel.com/docs/deployment-checks).
type StatusWriter interface {
	// GitHubName returns "acme/shop", or "" if dbbot cannot write statuses at github.com.
	GitHubName() string
	WriteSuccessStatus(ctx context.Context, commit, name, description string) error
}

// ErrStatusNotWritten is the cause of an error if a build waits for a commit status that dbbot could not write.
var ErrStatusNotWritten = errors.New("the commit status was not written")

const commitStatusKind = "git-provider"

// chooseCheckSource prefers a commit status, which Vercel documents, to a check that dbbot answers at Vercel. Vercel
// reads statuses only in the repository from which it builds.
func (p *Project) chooseCheckSource(ctx context.Context) (map[string]string, error) {
	webhook := map[string]string{"kind": "webhook"}
	if p.repository == nil || p.repository.GitHubName() == "" {
		return webhook, nil
	}

	production, err := p.readProject(ctx)
	if err != nil || !strings.EqualFold(production.gitHubName, p.repository.GitHubName()) {
		return webhook, err
	}

	name := "dbbot/" + production.ProjectName
	source := map[string]string{"kind": commitStatusKind, "provider": "github", "externalCheckName": name}
	return source, p.writeTrialStatus(ctx, name+"/setup")
}

// writeTrialStatus tries the token before any build depends on it. No check waits for this status.
func (p *Project) writeTrialStatus(ctx context.Context, name string) error {
	builds, err := p.ListDeployments(ctx)
	i := slices.IndexFunc(builds, func(d Deployment) bool { return d.Commit.SHA != "" })
	if i < 0 {
		return err
	}
	return p.writeStatus(ctx, builds[i].Commit.SHA, name, "dbbot can write commit statuses.")
}

// writeReleaseStatus lets a build go live, unless a newer one is live by now. Older builds get no status, so they keep
// waiting.
func (p *Project) writeReleaseStatus(ctx context.Context, deployment, name string) error {
	builds, err := p.ListDeployments(ctx)
	if err != nil {
		return err
	}

	i := slices.IndexFunc(builds, func(d Deployment) bool { return d.ID == deployment })
	if i < 0 || slices.ContainsFunc(builds[:i], func(d Deployment) bool { return d.WasLive }) {
		return &ops.Error{Message: "A newer build has gone live."}
	}
	return p.writeStatus(ctx, builds[i].Commit.SHA, name, migratedText)
}

func (p *Project) writeStatus(ctx context.Context, commit, name, description string) error {
	var err error = &ops.Error{Message: "The migrations no longer come from GitHub.", Hint: "Turn /db deploy wait off and on again."}
	if p.repository != nil {
		err = p.repository.WriteSuccessStatus(ctx, commit, name, description)
	}
	if err == nil {
		return nil
	}

	reason := ops.ExplainError(err, "GitHub")
	return &ops.Error{
		Message: "dbbot could not write a commit status. " + reason.Message, Hint: reason.Hint,
		Cause: errors.Join(ErrStatusNotWritten, err),
	}
}
