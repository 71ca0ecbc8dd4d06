package vercel

import (
	"context"
	"errors"
	"net/http"
	"net/url"

	"github.com/dbbot/dbbot/ops"
)

// KeepBuildsStaged turns off the automatic assignment of domains if dbbot promotes the project's builds. Without that
// assignment, Vercel holds every build (https://vercel.com/docs/deployments/promoting-a-deployment). Each promotion turns
// it on again, also one by a person (https://github.com/vercel/vercel/issues/15095). beforeChange runs only if there is
// something to change.
func (p *Project) KeepBuildsStaged(ctx context.Context, beforeChange func() error) error {
	if !p.isStaged {
		return nil
	}

	production, err := p.readProject(ctx)
	if err != nil || !production.assignsDomains {
		return err
	}

	if err := beforeChange(); err != nil {
		return err
	}

	if err := p.turnOffDomainAssignment(ctx); err != nil {
		reason := ops.ExplainError(err, "Vercel")
		return &ops.Error{Message: reason.Message, Hint: reason.Hint, Cause: errors.Join(ErrNotStaged, err)}
	}
	return nil
}

// ErrNotStaged is the cause of an error if Vercel assigns domains by itself, and dbbot could not turn that off.
var ErrNotStaged = errors.New("new builds are not staged")

func (p *Project) turnOffDomainAssignment(ctx context.Context) error {
	path := "/v9/projects/" + url.PathEscape(p.name)
	return p.service.SendChange(ctx, http.MethodPatch, path, nil, map[string]bool{"autoAssignCustomDomains": false})
}

// hasHeldStagedBuild reports whether the newest ready build waits for a promotion, or has needed one.
func (p *Project) hasHeldStagedBuild(ctx context.Context) (bool, error) {
	production, builds, err := p.readProjectAndReadyBuilds(ctx)
	if err != nil || len(builds) == 0 || production.assignsDomains {
		return false, err
	}

	newest, last := builds[0], production.LastChange
	return !newest.WasLive && !newest.IsRolling || last.Kind == Promote && last.To == newest.ID, nil
}
