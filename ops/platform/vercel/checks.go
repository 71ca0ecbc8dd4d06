package vercel

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/rest"
)

const (
	// checkName is the name that Vercel shows.
	checkName = "Migrations (dbbot)"
	// usualCheckTimeout is the longest time for which Vercel is known to wait for the result of a check. After its timeout, a
	// build does not go live until somebody promotes it.
	usualCheckTimeout = 40 * time.Minute
	// migrationTime is how long the check waits in addition to the approval, for the card and the migration.
	migrationTime = 10 * time.Minute

	statusCompleted     = "completed"
	conclusionCancelled = "canceled"
	migratedText        = "No migration needs to run first."
)

// check is a condition that production builds must meet before they go live.
type check struct {
	ID, Name rest.LenientText
	Blocks   rest.LenientText // "none" if the check is optional
	Timeout  any              // in seconds
	Source   struct {
		Kind       rest.LenientText
		StatusName rest.LenientText `json:"externalCheckName"`
	}
}

func (p *Project) listChecks(ctx context.Context) ([]check, error) {
	var answer struct{ Checks []check }
	err := p.service.Get(ctx, p.checksPath(), nil, &answer)
	return answer.Checks, p.explainNotFound(err)
}

func (p *Project) checksPath() string { return "/v2/projects/" + url.PathEscape(p.name) + "/checks" }

// findOwnCheck returns the check that dbbot has created, or the zero value.
func findOwnCheck(checks []check) check {
	own, _ := ops.Find(checks, func(c check) bool { return c.Name == checkName })
	return own
}

// WaitsForMigrations reports whether production builds wait for dbbot before they go live.
func (p *Project) WaitsForMigrations(ctx context.Context) (bool, error) {
	if p.isStaged {
		production, err := p.readProject(ctx)
		return err == nil && !production.assignsDomains, err
	}

	checks, err := p.listChecks(ctx)
	return findOwnCheck(checks).ID != "", err
}

// FindShortCheckTimeout returns the timeout of dbbot's check if an approval can take longer, and otherwise 0
// (https://vercel.com/docs/rest-api/checks-v2/list-all-checks-for-a-project).
func (p *Project) FindShortCheckTimeout(ctx context.Context) (time.Duration, error) {
	if p.isStaged {
		return 0, nil
	}

	checks, err := p.listChecks(ctx)
	seconds, isNumber := findOwnCheck(checks).Timeout.(float64)
	if !isNumber || seconds >= p.approvalTimeout.Seconds() {
		return 0, err
	}
	return time.Duration(seconds) * time.Second, err
}

// SetWaitForMigrations creates or deletes dbbot's check. Staged builds wait without a check.
func (p *Project) SetWaitForMigrations(ctx context.Context, shouldWait bool) error {
	if p.isStaged && shouldWait {
		return p.turnOffDomainAssignment(ctx)
	}

	checks, err := p.listChecks(ctx)
	id := string(findOwnCheck(checks).ID)
	switch {
	case err != nil || shouldWait == (id != ""):
		return err
	case !shouldWait:
		return p.service.SendChange(ctx, http.MethodDelete, p.checksPath()+"/"+url.PathEscape(id), nil, nil)
	}

	source, err := p.chooseCheckSource(ctx)
	if err != nil {
		return err
	}

	// Vercel documents no maximum for the timeout (https://vercel.com/docs/rest-api/checks-v2/create-a-check).
	timeout := max(p.approvalTimeout+migrationTime, usualCheckTimeout)
	err = p.createCheck(ctx, source, timeout)
	if rest.RefusalStatus(err) == http.StatusBadRequest && timeout > usualCheckTimeout {
		return p.createCheck(ctx, source, usualCheckTimeout)
	}
	return err
}

func (p *Project) createCheck(ctx context.Context, source map[string]string, timeout time.Duration) error {
	return p.service.SendChange(ctx, http.MethodPost, p.checksPath(), nil, map[string]any{
		"name": checkName, "requires": "build-ready", "blocks": "deployment-alias",
		"targets": []string{"production"}, "timeout": int(timeout.Seconds()), "source": source,
	})
}

// checkRun is the result of a check for one build.
type checkRun struct{ ID, CheckID, Status, Conclusion rest.LenientText }

// isOpen returns true if the build cannot go live because of the run.
func (c checkRun) isOpen() bool {
	return c.Status != statusCompleted || !slices.Contains([]rest.LenientText{statusSucceeded, "neutral", "skipped"}, c.Conclusion)
}

func (p *Project) listCheckRuns(ctx context.Context, deployment string) ([]checkRun, error) {
	var answer struct{ Runs []checkRun }
	err := p.service.Get(ctx, checkRunsPath(deployment), nil, &answer)
	return answer.Runs, err
}

func checkRunsPath(deployment string) string {
	return "/v2/deployments/" + url.PathEscape(deployment) + "/check-runs"
}

// checkStatus says what holds a build back.
type checkStatus struct {
	ownCheck   check    // empty if dbbot has created no check
	own        checkRun // empty if the build is older than dbbot's check
	openChecks []string // names of the other checks that still run or have failed
}

func (p *Project) readCheckStatus(ctx context.Context, deployment string) (status checkStatus, _ error) {
	checks, err := p.listChecks(ctx)
	if err != nil {
		return status, err
	}
	runs, err := p.listCheckRuns(ctx, deployment)
	status.ownCheck = findOwnCheck(checks)
	for _, run := range runs {
		i := slices.IndexFunc(checks, func(c check) bool { return c.ID == run.CheckID })
		switch {
		case run.CheckID == status.ownCheck.ID:
			status.own = run
		case i >= 0 && checks[i].Blocks != "none" && run.isOpen():
			status.openChecks = append(status.openChecks, rest.PrintableFirstLine(string(checks[i].Name), maxNameLength))
		}
	}
	return status, err
}

func (c checkStatus) isWaitingForDbbot() bool {
	return c.own.ID != "" && c.own.Status != statusCompleted
}

// IsHeldOnlyByDbbot reports whether dbbot's check is the only one that a build has not passed.
func (p *Project) IsHeldOnlyByDbbot(ctx context.Context, deployment string) (bool, error) {
	status, err := p.readCheckStatus(ctx, deployment)
	return err == nil && status.own.ID != "" && status.own.isOpen() && len(status.openChecks) == 0, err
}

// cancelChecks completes the check of builds that must not go live any more.
func (p *Project) cancelChecks(ctx context.Context, checkID string, deployments []string) error {
	for _, deployment := range deployments {
		runs, err := p.listCheckRuns(ctx, deployment)
		if err != nil {
			return err
		}
		for _, run := range runs {
			if string(run.CheckID) != checkID || run.Status == statusCompleted {
				continue
			}
			if err := p.completeCheck(ctx, deployment, run, conclusionCancelled, "A newer build has gone live."); err != nil {
				return err
			}
		}
	}
	return nil
}

func (p *Project) completeCheck(ctx context.Context, deployment string, run checkRun, conclusion, reason string) error {
	err := p.service.SendChange(ctx, http.MethodPatch, checkRunsPath(deployment)+"/"+url.PathEscape(string(run.ID)), nil,
		map[string]string{"status": statusCompleted, "conclusion": conclusion, "conclusionText": reason})
	if err != nil {
		return &ops.Error{
			Message: "Vercel did not accept dbbot's answer for a waiting build.",
			Hint:    "dbbot keeps trying.",
			Cause:   err,
		}
	}
	return nil
}
