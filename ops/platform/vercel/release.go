package vercel

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// BuildRelease is the state of a build that dbbot no longer holds back.
type BuildRelease struct {
	IsLive     bool     // visitors get the build
	IsQueued   bool     // its promotion waits for the end of a rolling release
	OpenChecks []string // names of the other checks that still run or have failed

	// UnreadStatusAt is when dbbot wrote a successful commit status that Vercel still waits for. It is zero otherwise.
	UnreadStatusAt time.Time
}

// ReleaseDeployment lets a waiting build go live, and returns what visitors get then. None of the older builds
// can go live afterwards. If Vercel does not wait for dbbot's check, ReleaseDeployment promotes the build, unless another check holds it back.
// beforeChange runs before the first change at Vercel, and not if there is nothing to change.
func (p *Project) ReleaseDeployment(
	ctx context.Context, deployment string, olderToCancel []string, beforeChange func() error,
) (release BuildRelease, _ error) {
	status, err := p.readCheckStatus(ctx, deployment)
	if err != nil {
		return release, err
	}

	if status.isWaitingForDbbot() {
		release.UnreadStatusAt = p.statuses.find(deployment, statusSuccess).since
	} else if p.needsPromotion(status) {
		// Vercel would queue each promotion, and start it at a time when dbbot checks nothing.
		builds, err := p.ListDeployments(ctx)
		if _, isRolling := FindRollingRelease(builds); isRolling || err != nil {
			return BuildRelease{IsQueued: isRolling}, err
		}
	}

	if status.isWaitingForDbbot() || p.needsPromotion(status) {
		err = beforeChange()
		if err == nil {
			status, err = p.readCheckStatus(ctx, deployment) // another instance may have acted meanwhile
		}
		if err == nil {
			err = p.answerOwnCheck(ctx, status, deployment, olderToCancel)
		}
		if err == nil && p.needsPromotion(status) {
			err = p.promoteNewestBuild(ctx, deployment)
		}
	}

	release.OpenChecks, release.IsQueued = status.openChecks, errors.Is(err, ErrPromotionQueued)
	if release.IsQueued {
		return release, nil
	}
	if err != nil {
		return release, err
	}

	_, live, err := p.findLiveDeployment(ctx)
	release.IsLive = live == deployment
	return release, err
}

// needsPromotion returns true if an answer to dbbot's check cannot make the build live, and nothing else holds it back.
func (p *Project) needsPromotion(status checkStatus) bool {
	if status.own.Conclusion == conclusionCancelled || len(status.openChecks) > 0 {
		return false
	}
	return p.isStaged || !status.isWaitingForDbbot() && status.own.isOpen()
}

// answerOwnCheck tells Vercel that the migrations of a build have run, in the way that the check expects.
func (p *Project) answerOwnCheck(ctx context.Context, status checkStatus, deployment string, olderToCancel []string) error {
	if source := status.ownCheck.Source; source.Kind == commitStatusKind {
		written := p.statuses.find(deployment, statusSuccess)
		mustRepeat := status.isWaitingForDbbot() && written.isRepetitionDue()
		if !written.since.IsZero() && !mustRepeat {
			return nil // an earlier attempt has written it
		}
		build, err := p.findUnreplacedBuild(ctx, deployment) // older builds get no status, so they keep waiting
		if err != nil {
			return err
		}
		return p.writeBuildStatus(ctx, build, string(source.StatusName), statusSuccess, migratedText)
	}

	err := p.cancelChecks(ctx, string(status.ownCheck.ID), olderToCancel)
	if err != nil || !status.isWaitingForDbbot() {
		return err
	}
	return p.completeCheck(ctx, deployment, status.own, statusSucceeded, migratedText)
}

// promoteNewestBuild promotes a build, unless a newer one has gone live or a person has rolled back meanwhile.
func (p *Project) promoteNewestBuild(ctx context.Context, deployment string) error {
	current, err := p.ReadProduction(ctx)
	if err != nil || current.LiveDeployment == deployment || current.HoldsPushesSinceRollback() {
		return err
	}

	if _, err := p.findUnreplacedBuild(ctx, deployment); err != nil {
		return err
	}

	promotion := ProductionChange{
		Kind: Promote, DeploymentID: deployment, PreviousChangeAt: current.LastChange.At, KeepsStaging: current.IsPromotedByHand(),
	}
	return p.ChangeProduction(ctx, promotion, func(string) {})
}

// findUnreplacedBuild returns an error if a newer build has gone live.
func (p *Project) findUnreplacedBuild(ctx context.Context, deployment string) (Deployment, error) {
	builds, err := p.ListDeployments(ctx)
	if err != nil {
		return Deployment{}, err
	}

	i := slices.IndexFunc(builds, func(d Deployment) bool { return d.ID == deployment })
	if i < 0 || slices.ContainsFunc(builds[:i], func(d Deployment) bool { return d.WasLive || d.IsRolling }) {
		return Deployment{}, &ops.Error{Message: "A newer build has gone live."}
	}
	return builds[i], nil
}
