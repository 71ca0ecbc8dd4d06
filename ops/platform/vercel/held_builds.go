package vercel

import (
	"context"
	"slices"

	"github.com/dbbot/dbbot/ops"
)

// maxInspectedBuilds limits the requests of HasHeldBuild.
const maxInspectedBuilds = 5

// HasHeldBuild reports whether Vercel holds one of the newest builds for dbbot's check, or did so. A successful run
// proves that, because dbbot answers only for builds that are ready and not live.
func (p *Project) HasHeldBuild(ctx context.Context) (bool, error) {
	if p.isStaged {
		return p.hasHeldStagedBuild(ctx)
	}

	checks, err := p.listChecks(ctx)
	own := findOwnCheck(checks)
	if own.ID == "" {
		return false, err
	}

	production, builds, err := p.readProjectAndReadyBuilds(ctx)
	if err != nil || production.IsPromotedByHand() { // then builds would wait without the check too
		return false, err
	}

	for _, d := range builds[:min(len(builds), maxInspectedBuilds)] {
		runs, err := p.listCheckRuns(ctx, d.ID)
		if err != nil {
			return false, err
		}

		isWaiting := !d.WasLive && !d.IsRolling && !production.HoldsPushesSinceRollback()
		provesHold := func(run checkRun) bool {
			return run.CheckID == own.ID && (isWaiting || run.Conclusion == statusSucceeded)
		}
		if slices.ContainsFunc(runs, provesHold) {
			return true, nil
		}
	}
	return false, nil
}

func (p *Project) readProjectAndReadyBuilds(ctx context.Context) (Production, []Deployment, error) {
	production, err := p.readProject(ctx)
	if err != nil {
		return production, nil, err
	}

	builds, err := p.ListDeployments(ctx)
	return production, ops.Filter(builds, func(d Deployment) bool { return d.State == Ready }), err
}
