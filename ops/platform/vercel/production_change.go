package vercel

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/rest"
)

// ChangeKind says how another deployment gets into production.
type ChangeKind string

// After a rollback, new pushes do not go live until somebody promotes a deployment.
const (
	Rollback ChangeKind = "rollback"
	Promote  ChangeKind = "promote"
)

// ProductionChange puts another deployment into production.
type ProductionChange struct {
	Kind             ChangeKind
	DeploymentID     string
	PreviousChangeAt time.Time // time of the change before this one; a later change to the same deployment is this one
	KeepsStaging     bool      // new pushes do not go live, because the team wants it so; a promotion must not change that
	Note             string    // Vercel shows it
	PassesOwnCheck   bool      // people have approved the promotion of a build that dbbot may hold
}

type ChangeStatus string

const (
	ChangeDone     ChangeStatus = "done"
	ChangeRunning  ChangeStatus = "going"    // Vercel is working on it
	ChangeFailed   ChangeStatus = "broken"   // Vercel gave up; some domains may have changed
	ChangeNotSeen  ChangeStatus = "never"    // Vercel has no record of it
	ChangeQueued   ChangeStatus = "queued"   // Vercel has no record of it, but may start it after a rolling release
	ChangeReplaced ChangeStatus = "replaced" // somebody else has changed production since
)

// ErrPromotionQueued is the cause of an error if Vercel starts a promotion only after the active rolling release.
var ErrPromotionQueued = errors.New("the promotion is queued")

const (
	statusSucceeded = "succeeded"
	maxNoteLength   = 250 // Vercel's limit, in characters
)

type waitTimes struct {
	checkInterval time.Duration // between two status checks
	appearTimeout time.Duration // for a change whose answer was lost to appear
	finishTimeout time.Duration // for the end of the change
}

// defaultWaitTimes are acceptable for people in a chat. Vercel's own command line also gives up after three minutes.
var defaultWaitTimes = waitTimes{checkInterval: time.Second, appearTimeout: 10 * time.Second, finishTimeout: 3 * time.Minute}

// ChangeProduction requests the change once and waits for its end. report receives progress messages.
func (p *Project) ChangeProduction(ctx context.Context, m ProductionChange, report func(phase string)) error {
	before, err := p.readProject(ctx)
	if err != nil {
		return err
	}

	var passage checkPassage
	if m.PassesOwnCheck {
		passage = p.passOwnCheck(ctx, m.DeploymentID, report)
	}

	var requestErr error
	if !passage.isReleased {
		report("sending the change to Vercel")
		requestErr = p.requestChange(ctx, before.ProjectID, m)
	}
	if errors.Is(requestErr, ErrPromotionQueued) {
		return requestErr
	}
	if requestErr != nil {
		if !errors.Is(requestErr, rest.ErrAnswerLost) {
			// Vercel also refuses to promote the live deployment (https://github.com/inkeep/agents/pull/2375).
			current, readErr := p.ReadProduction(ctx)
			if readErr == nil && current.LiveDeployment == m.DeploymentID {
				return nil
			}
			return passage.explainRefusal(explainRefusal(requestErr))
		}
		report("Vercel's answer was lost, so dbbot checks if the change has started")
	}
	status, readErr := p.WaitForChange(ctx, m, report)
	switch {
	case status == ChangeDone:
		if m.Kind == Promote && (m.KeepsStaging || p.isStaged) {
			// Every promotion turns the assignment on. The promotion itself has succeeded, and callers read the setting again.
			_ = p.turnOffDomainAssignment(ctx)
		}
		return nil
	case status == ChangeFailed:
		return p.explainFailedChange(ctx, before.ProjectID, m.Kind)
	case status == ChangeReplaced:
		return &ops.Error{
			Message: "Someone else has put another deployment live.",
			Hint:    "Check what is live now before you request it again.",
		}
	case status == ChangeQueued:
		return &ops.Error{
			Message: "Vercel has not started the promotion.",
			Hint:    "It may start when the rolling release has finished.",
			Cause:   errors.Join(ops.ErrOutcomeUnclear, ErrPromotionQueued),
		}
	case status == ChangeNotSeen && requestErr != nil:
		return &ops.Error{
			Message: fmt.Sprintf("Vercel's answer was lost, and the change had not started %s later.", ops.Duration(p.waitTimes.appearTimeout)),
			Hint:    "Check what is live before you request it again.",
			Cause:   errors.Join(ops.ErrOutcomeUnclear, requestErr),
		}
	case readErr != nil:
		return &ops.Error{
			Message: "Vercel received the change, but dbbot could not read its result.",
			Hint:    "Check what is live before you request it again.",
			Cause:   errors.Join(ops.ErrOutcomeUnclear, readErr),
		}
	}
	return &ops.Error{
		Message: "Vercel is still working on the change.",
		Hint:    "Vercel continues even if dbbot stops.",
		Cause:   ops.ErrOutcomeUnclear,
	}
}

func (p *Project) requestChange(ctx context.Context, project string, m ProductionChange) error {
	path := url.PathEscape(project) + "/" + string(m.Kind) + "/" + url.PathEscape(m.DeploymentID)
	body := struct{}{} // Vercel's command line sends an empty object, and calls it required
	if m.Kind == Promote {
		status, err := p.service.SendChangeForStatus(ctx, http.MethodPost, "/v10/projects/"+path, body)
		if status == http.StatusAccepted {
			return &ops.Error{
				Message: "Vercel has queued the promotion, and has not started it.",
				Hint:    "It starts when the rolling release has finished.",
				Cause:   errors.Join(ops.ErrOutcomeUnclear, ErrPromotionQueued),
			}
		}
		return err
	}

	note := []rune(strings.Join(strings.Fields(m.Note), " "))
	note = note[:min(len(note), maxNoteLength)]
	return p.service.SendChange(ctx, http.MethodPost, "/v1/projects/"+path, url.Values{"description": {string(note)}}, body)
}

// WaitForChange checks the project until the change has ended or the time is over. The error is that of the last check.
func (p *Project) WaitForChange(ctx context.Context, m ProductionChange, report func(phase string)) (status ChangeStatus, err error) {
	status = ChangeRunning
	for startedAt := time.Now(); ; {
		var current Production
		current, err = p.ReadProduction(ctx)
		if err == nil {
			status = m.findStatus(current)
		}
		elapsed := time.Since(startedAt)
		switch {
		case err == nil && status == ChangeNotSeen && elapsed < p.waitTimes.appearTimeout:
			report("waiting for Vercel to start")
		case err == nil && status == ChangeNotSeen && m.Kind == Promote:
			return p.findStatusOfUnseenPromotion(ctx, m.DeploymentID)
		case err == nil && status != ChangeRunning, elapsed > p.waitTimes.finishTimeout:
			return status, err
		case err == nil:
			report("Vercel is moving the domains")
		}
		if !ops.Sleep(ctx, p.waitTimes.checkInterval) {
			return status, err
		}
	}
}

// findStatusOfUnseenPromotion looks for a rolling release, because the project does not show the promotions behind one.
func (p *Project) findStatusOfUnseenPromotion(ctx context.Context, deployment string) (ChangeStatus, error) {
	builds, err := p.ListDeployments(ctx)
	switch rolling, isActive := FindRollingRelease(builds); {
	case !isActive:
		return ChangeNotSeen, err
	case rolling.ID == deployment:
		return ChangeRunning, nil
	}
	return ChangeQueued, nil
}

func (p ProductionChange) findStatus(current Production) ChangeStatus {
	last := current.LastChange
	isNewer := last.At.After(p.PreviousChangeAt)
	isLive := current.LiveDeployment == p.DeploymentID
	if isNewer && last.Kind == p.Kind && last.To == p.DeploymentID { // last is this change
		switch {
		case last.Status == statusSucceeded, last.Status == "skipped" && isLive:
			return ChangeDone
		case last.Status == "failed", last.Status == "skipped":
			return ChangeFailed
		}
		return ChangeRunning
	}
	switch {
	case isLive && (last.At.IsZero() || p.PassesOwnCheck && !isNewer): // a passed check leaves no change
		return ChangeDone
	case isNewer:
		return ChangeReplaced
	}
	return ChangeNotSeen
}

// refusalTexts explains refusals that have other causes than the token.
var refusalTexts = ops.ErrorTexts[int]{
	http.StatusPaymentRequired: {
		"Vercel's plan does not allow this.",
		"Hobby can only roll back to the previous deployment. Pro and Enterprise can roll back to any that was live.",
	},
	http.StatusConflict: {"Vercel is busy with another rollback or promotion of this project.", "Request it again after that."},
	http.StatusGone: {
		"Vercel has deleted this deployment.",
		"Choose a newer one. The project's settings say when old deployments are deleted.",
	},
}

func explainRefusal(err error) error {
	if explained := refusalTexts.Explain(rest.RefusalStatus(err), err); explained != nil {
		return explained
	}
	return err
}

// failedAliasesPath has the path for each kind of change, as Vercel's command line uses them (github.com/vercel/vercel,
// packages/cli/src/commands/rollback/status.ts and promote/status.ts).
var failedAliasesPath = map[ChangeKind]string{Rollback: "/v9/projects/%s/rollback/aliases", Promote: "/v1/projects/%s/promote/aliases"}

// explainFailedChange returns an error with the names of the domains that still lead to the old deployment.
func (p *Project) explainFailedChange(ctx context.Context, project string, kind ChangeKind) error {
	var answer struct{ Aliases []struct{ Alias failedAlias } }
	failure := &ops.Error{
		Message: "Vercel could not put this deployment live.",
		Hint:    "Check Vercel's status page, and what is live, before you request it again.",
	}
	path := fmt.Sprintf(failedAliasesPath[kind], url.PathEscape(project))
	if err := p.service.Get(ctx, path, url.Values{"failedOnly": {"true"}, "limit": {"20"}}, &answer); err != nil {
		return failure
	}
	var names []string
	for _, a := range answer.Aliases {
		if name := rest.PrintableFirstLine(string(a.Alias), maxNameLength); name != "" {
			names = append(names, name)
		}
	}
	if len(names) > 0 {
		failure.Message = "Vercel could not move " + ops.JoinNames(names, len(names)) + " to this deployment. Other domains may have moved."
	}
	return failure
}

// failedAlias is a domain. Vercel's API description has a text for it, and its command line expects an object with the text.
type failedAlias string

func (f *failedAlias) UnmarshalJSON(b []byte) error {
	var object struct{ Alias rest.LenientText }
	var text rest.LenientText
	_ = json.Unmarshal(b, &object) // one of the two forms fits
	_ = json.Unmarshal(b, &text)
	*f = failedAlias(cmp.Or(object.Alias, text))
	return nil
}
