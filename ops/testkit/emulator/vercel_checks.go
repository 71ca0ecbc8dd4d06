package emulator

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// check is a deployment check for which builds wait. The fields are from "Create a check" and "Update a check run" in Vercel's reference
// (vercel.com/docs/rest-api/checks-v2). According to the acceptance tests of vercel/terraform-provider-vercel (project_deployment_check),
// the real service only blocks deployment-alias, and ordinary tokens can create webhook checks.
type check struct {
	ID     string      `json:"id"`
	Name   string      `json:"name"`
	Source checkSource `json:"source"`
}

type checkSource struct {
	Kind              string `json:"kind"`
	Provider          string `json:"provider,omitempty"`
	ExternalCheckName string `json:"externalCheckName,omitempty"`
}

type checkRun struct {
	ID         string `json:"id"`
	CheckID    string `json:"checkId"`
	Status     string `json:"status"`
	Conclusion string `json:"conclusion,omitempty"`
}

// listChecks emulates `GET /v2/projects/{projectIdOrName}/checks`.
func (v *Vercel) listChecks(*http.Request) (int, any) {
	return http.StatusOK, map[string]any{"checks": append([]check{}, v.checks...)}
}

// createCheck emulates `POST /v2/projects/{projectIdOrName}/checks`.
func (v *Vercel) createCheck(r *http.Request) (int, any) {
	var request struct {
		Name, Requires, Blocks string
		Targets                []string
		Timeout                int
		Source                 checkSource
	}
	err := decodeBody(r, &request)
	hasRequiredFields := request.Name != "" && request.Requires == "build-ready" && request.Timeout > 0
	source := request.Source
	hasSource := source == checkSource{Kind: "webhook"} ||
		source.Kind == "git-provider" && source.Provider == "github" && source.ExternalCheckName != ""
	isForProduction := slices.Equal(request.Targets, []string{"production"})
	switch {
	case err != nil || !hasRequiredFields || !hasSource || !isForProduction:
		return http.StatusBadRequest, vercelFault("bad_request", "Invalid request body.")
	case request.Blocks != "deployment-alias":
		return http.StatusBadRequest, vercelFault("not_implemented", "`blocks` must be deployment-alias or none.")
	}
	v.checks = append(v.checks, check{ID: fmt.Sprintf("chk_%d", len(v.checks)+1), Name: request.Name, Source: source})
	return http.StatusOK, v.checks[len(v.checks)-1]
}

// deleteCheck emulates `DELETE /v2/projects/{projectIdOrName}/checks/{checkId}`.
func (v *Vercel) deleteCheck(r *http.Request) (int, any) {
	v.checks = slices.DeleteFunc(v.checks, func(c check) bool { return c.ID == r.PathValue("check") })
	return http.StatusOK, map[string]any{"success": true}
}

// listRuns emulates `GET /v2/deployments/{deploymentId}/check-runs`.
func (v *Vercel) listRuns(r *http.Request) (int, any) {
	return http.StatusOK, map[string]any{"runs": append([]*checkRun{}, v.checkRuns[r.PathValue("deployment")]...)}
}

// updateRun emulates `PATCH /v2/deployments/{deploymentId}/check-runs/{checkRunId}`. A completed run cannot change. After the last successful
// run, the build goes live if new builds do so (see Vercel's guide "Deployment Checks").
func (v *Vercel) updateRun(r *http.Request) (int, any) {
	var request struct{ Status, Conclusion, ConclusionText string }
	deployment := r.PathValue("deployment")
	run, isFound := ops.Find(v.checkRuns[deployment], func(run *checkRun) bool { return run.ID == r.PathValue("run") })
	err := json.NewDecoder(r.Body).Decode(&request)
	switch {
	case !isFound:
		return http.StatusNotFound, vercelFault("not_found", "The check run could not be found.")
	case err != nil || !slices.Contains(strings.Fields("queued running completed"), request.Status) || run.Status == "completed":
		return http.StatusBadRequest, vercelFault("bad_request", "The check run cannot be updated.")
	}
	run.Status, run.Conclusion = request.Status, request.Conclusion
	v.releaseCheckedBuild(deployment)
	return http.StatusOK, run
}

// checksState returns the state of all runs for a build, which Vercel sends as checks["deployment-alias"].state of the deployment
// (`getDeployments` in github.com/vercel/sdk). It is empty if the build has no checks.
func checksState(runs []*checkRun) string {
	switch {
	case len(runs) == 0:
		return ""
	case slices.ContainsFunc(runs, func(r *checkRun) bool { return r.Status != "completed" }):
		return "pending"
	case slices.ContainsFunc(runs, func(r *checkRun) bool { return r.Conclusion != "succeeded" }):
		return "failed"
	}
	return "succeeded"
}

func (v *Vercel) releaseCheckedBuild(deployment string) {
	b := slices.IndexFunc(v.builds, func(b Build) bool { return b.ID == deployment })
	if b < 0 || checksState(v.checkRuns[deployment]) != "succeeded" {
		return
	}

	v.builds[b].checksPassedAt = time.Now()
	if v.deploysAutomatically {
		v.builds[b].Staged, v.liveID = false, deployment
	}
}

// AddCheck creates a check of the team, for example for its end-to-end tests. New builds wait for it.
func (v *Vercel) AddCheck(name string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.checks = append(v.checks, check{ID: fmt.Sprintf("chk_%d", len(v.checks)+1), Name: name})
}

// CompleteCheck sets the result of a check for a build.
func (v *Vercel) CompleteCheck(deployment, name, conclusion string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, run := range v.checkRuns[deployment] {
		if slices.ContainsFunc(v.checks, func(c check) bool { return c.ID == run.CheckID && c.Name == name }) {
			run.Status, run.Conclusion = "completed", conclusion
		}
	}
	v.releaseCheckedBuild(deployment)
}

// ReceiveSuccessStatus completes the runs that wait for a commit status at GitHub
// (https://vercel.com/docs/deployment-checks).
func (v *Vercel) ReceiveSuccessStatus(commit, name string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, b := range v.builds {
		for _, run := range v.checkRuns[b.ID] {
			waitsForStatus := func(c check) bool { return c.ID == run.CheckID && c.Source.ExternalCheckName == name }
			if b.SHA == commit && run.Status != "completed" && slices.ContainsFunc(v.checks, waitsForStatus) {
				run.Status, run.Conclusion = "completed", "succeeded"
				v.releaseCheckedBuild(b.ID)
			}
		}
	}
}

// IgnoreChecks lets new builds go live without a run of any check. No source says that Vercel holds a build for a
// check of the kind webhook, so dbbot must be safe in both cases.
func (v *Vercel) IgnoreChecks() { v.mu.Lock(); defer v.mu.Unlock(); v.ignoresChecks = true }

func (v *Vercel) TimeOutChecks() {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, runs := range v.checkRuns {
		for _, run := range runs {
			if run.Status != "completed" {
				run.Status, run.Conclusion = "completed", "timeout"
			}
		}
	}
}

// FinishBuild sets the end of a build that was added without one.
func (v *Vercel) FinishBuild(id string, at time.Time) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for i := range v.builds {
		if v.builds[i].ID == id {
			v.builds[i].ReadyAt = at
		}
	}
}

// FailBuild ends a build that was added without an end.
func (v *Vercel) FailBuild(id, reason string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for i := range v.builds {
		if v.builds[i].ID == id {
			v.builds[i].FailureReason = reason
		}
	}
}

// addCheckRuns makes a build wait for all checks.
func (v *Vercel) addCheckRuns(b *Build) {
	if v.ignoresChecks {
		return
	}
	for _, c := range v.checks {
		if v.checkRuns == nil {
			v.checkRuns = map[string][]*checkRun{}
		}
		v.checkRuns[b.ID] = append(v.checkRuns[b.ID], &checkRun{ID: "ckr_" + b.ID + c.ID, CheckID: c.ID, Status: "queued"})
		b.Staged = true
	}
}
