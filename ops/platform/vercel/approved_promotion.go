package vercel

import (
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// No source says whether Vercel's API promotes a build whose check is pending: Force Promote is documented only as a
// button (https://vercel.com/docs/deployment-checks). So dbbot completes its own check before an approved promotion.

const (
	approvedText = "Its promotion was approved in Slack."
	// statusApproved marks a successful commit status that a pending one must not replace during the promotion.
	statusApproved = "approved"
)

// checkPassage is the result of passOwnCheck.
type checkPassage struct {
	wasOpen    bool  // Vercel waited for dbbot's check
	err        error // why dbbot could not answer it
	isReleased bool  // Vercel has then begun to put the build live by itself
}

// passOwnCheck returns no error, because the promotion may work without it.
func (p *Project) passOwnCheck(ctx context.Context, deployment string, report func(phase string)) checkPassage {
	status, err := p.readCheckStatus(ctx, deployment)
	if err != nil || !status.isWaitingForDbbot() {
		return checkPassage{}
	}

	report("completing dbbot's check")
	if err := p.approveOwnCheck(ctx, status, deployment); err != nil {
		return checkPassage{wasOpen: true, err: err}
	}
	p.waitForOwnCheck(ctx, deployment)

	builds, err := p.ListDeployments(ctx)
	isRolling := slices.ContainsFunc(builds, func(d Deployment) bool { return d.ID == deployment && d.IsRolling })
	_, live, liveErr := p.findLiveDeployment(ctx)
	return checkPassage{wasOpen: true, isReleased: err == nil && isRolling || liveErr == nil && live == deployment}
}

func (p *Project) approveOwnCheck(ctx context.Context, status checkStatus, deployment string) error {
	source := status.ownCheck.Source
	if source.Kind != commitStatusKind {
		return p.completeCheck(ctx, deployment, status.own, statusSucceeded, approvedText)
	}

	builds, err := p.ListDeployments(ctx)
	build, _ := ops.Find(builds, func(d Deployment) bool { return d.ID == deployment })
	if err != nil || build.Commit.SHA == "" {
		return &ops.Error{Message: "dbbot could not find the commit of the build.", Cause: err}
	}

	p.statuses.record(deployment, statusApproved)
	return p.writeStatus(ctx, build.Commit.SHA, string(source.StatusName), statusSuccess, approvedText)
}

// waitForOwnCheck gives Vercel some time to read the commit status.
func (p *Project) waitForOwnCheck(ctx context.Context, deployment string) {
	for startedAt := time.Now(); time.Since(startedAt) < p.waitTimes.appearTimeout; {
		status, err := p.readCheckStatus(ctx, deployment)
		if err == nil && !status.isWaitingForDbbot() || !ops.Sleep(ctx, p.waitTimes.checkInterval) {
			return
		}
	}
}

// isBeingPromoted reports whether this process has just passed the check of a build.
func (p *Project) isBeingPromoted(deployment string) bool {
	return time.Since(p.statuses.find(deployment, statusApproved).lastAt) < p.waitTimes.finishTimeout
}

// explainRefusal adds what has become of dbbot's check to Vercel's refusal of the promotion.
func (c checkPassage) explainRefusal(refusal error) error {
	if !c.wasOpen {
		return refusal
	}

	state := "dbbot has passed its own check, so Vercel may still put the build live."
	if c.err != nil {
		state = "dbbot could not complete its own check. " + ops.ErrorMessage(c.err, "See dbbot's log.")
	}
	return &ops.Error{
		Message: ops.ErrorMessageWithHint(refusal, "Vercel has refused the promotion."),
		Hint:    state + " If the build keeps waiting, press Force Promote in Vercel's dashboard.",
		Cause:   refusal,
	}
}
