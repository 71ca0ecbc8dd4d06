package emulator

import (
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

func unixMillis(t time.Time) any {
	if t.IsZero() {
		return nil
	}
	return t.UnixMilli()
}

// getProject also advances a running rollback or promotion. targets.production is the newest build, even if it has
// failed or waits. Vercel does not document this, but users of its API report it.
func (v *Vercel) getProject(*http.Request) (int, any) {
	answer := map[string]any{
		"id": v.projectID(), "name": v.Project, "accountId": v.Team, "autoAssignCustomDomains": v.deploysAutomatically, "paused": false,
		"env":              []any{map[string]any{"key": "DATABASE_URL", "value": UnrequestedSecret}},
		"protectionBypass": map[string]any{UnrequestedSecret: map[string]any{"scope": "automation-bypass"}},
		"targets":          map[string]any{}, "lastAliasRequest": nil,
	}
	if len(v.builds) > 0 {
		production := v.summarizeBuild(v.builds[0])
		production["id"], production["alias"] = v.builds[0].ID, v.productionDomains()
		answer["targets"] = map[string]any{"production": production}
	}
	if org, repo, isConnected := strings.Cut(v.GitHubName, "/"); isConnected {
		answer["link"] = map[string]any{"type": "github", "org": org, "repo": repo}
	}
	if last := v.lastMove; last != nil {
		answer["lastAliasRequest"] = map[string]any{
			"fromDeploymentId": last.fromID, "toDeploymentId": last.toID, "jobStatus": last.status,
			"requestedAt": unixMillis(last.requestedAt), "type": last.kind,
		}
		v.advanceMove()
	}
	if v.rollbackNote != "" {
		answer["rollbackDescription"] = map[string]any{
			"userId": "u1", "username": "dbbot", "description": v.rollbackNote, "createdAt": unixMillis(v.lastMove.requestedAt),
		}
	}
	return http.StatusOK, answer
}

// advanceMove changes the status of the last move from pending to in-progress, and then to succeeded or failed.
func (v *Vercel) advanceMove() {
	status := v.lastMove.status
	switch {
	case status == "pending":
		v.lastMove.status = "in-progress"
	case status == "in-progress" && v.failsNextMove:
		v.lastMove.status, v.failsNextMove = "failed", false
	case status == "in-progress":
		v.lastMove.status, v.deploysAutomatically = "succeeded", v.lastMove.kind == "promote"
		v.putLive(v.lastMove.toID)
	}
}

func (v *Vercel) patchProject(r *http.Request) (int, any) {
	var change map[string]any
	if err := json.NewDecoder(r.Body).Decode(&change); err != nil {
		return http.StatusBadRequest, vercelFault("bad_request", "Invalid JSON")
	}
	automatic, ok := change["autoAssignCustomDomains"].(bool)
	if !ok || len(change) != 1 {
		return http.StatusBadRequest, vercelFault("bad_request", "The emulator changes autoAssignCustomDomains alone.")
	}
	v.deploysAutomatically = automatic
	return v.getProject(r)
}

// summarizeBuild returns the fields that all answers about builds have in common.
func (v *Vercel) summarizeBuild(b Build) map[string]any {
	state, substate := "READY", "PROMOTED"
	switch {
	case b.FailureReason != "":
		state, substate = "ERROR", ""
	case b.IsBlocked: // `readyState` and `seatBlock` of `getDeployments`
		state = "BLOCKED"
		substate = ""
	case b.ReadyAt.IsZero():
		state, substate = "BUILDING", ""
	case b.ID == v.rollingID:
		substate = "ROLLING"
	case b.Staged:
		substate = "STAGED"
	}
	fields := map[string]any{
		"name": v.Project, "url": v.hostOf(b), "createdAt": unixMillis(b.Created), "readyState": state, "target": "production",
		"creator": map[string]any{"uid": "u1", "username": b.Author},
		"meta": map[string]any{
			"githubCommitSha": b.SHA, "githubCommitRef": b.Branch, "githubCommitMessage": b.Message,
			"githubCommitAuthorLogin": b.Author, "apiKey": UnrequestedSecret,
		},
	}
	if substate != "" {
		fields["readySubstate"] = substate
	}
	return fields
}

func (v *Vercel) describeBuild(b Build) map[string]any {
	fields := v.summarizeBuild(b)
	fields["inspectorUrl"] = "https://vercel.example/" + b.ID
	if !b.ReadyAt.IsZero() {
		fields["ready"] = unixMillis(b.ReadyAt)
	}
	if state := checksState(v.checkRuns[b.ID]); state != "" {
		checks := map[string]any{"state": state, "startedAt": unixMillis(b.Created)}
		if !b.checksPassedAt.IsZero() {
			checks["completedAt"] = unixMillis(b.checksPassedAt)
		}
		fields["checks"] = map[string]any{"deployment-alias": checks}
	}
	if b.FailureReason != "" {
		fields["errorCode"], fields["errorMessage"] = "BUILD_FAILED", b.FailureReason
	}
	return fields
}

// canRollBackTo reports whether a rollback to the build is possible: it was in production and is not live. On Hobby, only the previous one
// is possible.
func (v *Vercel) canRollBackTo(b Build) bool {
	wasLive := func(b Build) bool { return b.FailureReason == "" && !b.ReadyAt.IsZero() && !b.Staged }
	if !wasLive(b) || b.ID == v.liveID {
		return false
	}
	if !v.Hobby {
		return true
	}
	live := slices.IndexFunc(v.builds, func(b Build) bool { return b.ID == v.liveID })
	previous := slices.IndexFunc(v.builds[live+1:], wasLive)
	return previous >= 0 && v.builds[live+1+previous].ID == b.ID
}

func (v *Vercel) listBuilds(r *http.Request) (int, any) {
	query, limit := r.URL.Query(), 20
	if text := query.Get("limit"); text != "" {
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 || n > 100 {
			return http.StatusBadRequest, vercelFault("bad_request", "Invalid request: `limit` should be <= 100.")
		}
		limit = n
	}
	list := []any{}
	for _, b := range v.builds {
		fields := v.describeBuild(b)
		fields["uid"], fields["created"], fields["state"], fields["isRollbackCandidate"] = b.ID, fields["createdAt"], fields["readyState"], v.canRollBackTo(b)
		if len(list) < limit && query.Get("target") == "production" { // all builds are for production
			list = append(list, fields)
		}
	}
	return http.StatusOK, map[string]any{"deployments": list, "pagination": map[string]any{"count": len(list), "next": nil, "prev": nil}}
}

// getLog uses both formats in which Vercel returns lines.
func (v *Vercel) getLog(r *http.Request) (int, any) {
	b, ok := v.findBuild(r.PathValue("deployment"))
	if !ok {
		return http.StatusNotFound, vercelFault("not_found", "The deployment could not be found.")
	}
	list := []any{}
	for i, line := range b.LogLines {
		at := unixMillis(b.Created.Add(time.Duration(i) * time.Second))
		if i%2 == 0 {
			list = append(list, map[string]any{"type": "stdout", "created": at, "text": line})
		} else {
			list = append(list, map[string]any{"type": "stderr", "created": at, "payload": map[string]any{"text": line, "deploymentId": b.ID}})
		}
	}
	if r.URL.Query().Get("direction") == "backward" {
		slices.Reverse(list)
	}
	if n, err := strconv.Atoi(r.URL.Query().Get("limit")); err == nil && n >= 0 && n < len(list) {
		list = list[:n]
	}
	return http.StatusOK, list
}

// getVariables returns a value in every field that can have one.
func (v *Vercel) getVariables(*http.Request) (int, any) {
	return http.StatusOK, map[string]any{"envs": v.listVariables(false), "hiddenProductionEnvCount": 0}
}

// getSharedVariables returns the variables that several projects share. It accepts only the project's id, not its name
// (`listSharedEnvVariable` in github.com/vercel/sdk).
func (v *Vercel) getSharedVariables(r *http.Request) (int, any) {
	if r.URL.Query().Get("projectId") != v.projectID() {
		return http.StatusOK, map[string]any{"data": []any{}, "pagination": map[string]any{"count": 0, "next": nil, "prev": nil}}
	}
	return http.StatusOK, map[string]any{"data": v.listVariables(true), "pagination": map[string]any{"count": 0, "next": nil, "prev": nil}}
}

func (v *Vercel) listVariables(isShared bool) []any {
	list := []any{}
	for i, variable := range v.variables {
		if variable.Shared != isShared {
			continue
		}
		fields := map[string]any{
			"id": strconv.Itoa(i), "key": variable.Key, "type": "encrypted", "target": variable.Targets,
			"createdAt": unixMillis(variable.Updated), "updatedAt": unixMillis(variable.Updated),
			"value": UnrequestedSecret, "legacyValue": UnrequestedSecret, "vsmValue": UnrequestedSecret, "comment": UnrequestedSecret,
			"internalContentHint": map[string]any{"type": "postgres-url", "encryptedValue": UnrequestedSecret},
		}
		if len(variable.Targets) == 1 { // Vercel sometimes returns a single word instead of a list
			fields["target"] = variable.Targets[0]
		}
		if variable.Branch != "" {
			fields["gitBranch"] = variable.Branch
		}
		list = append(list, fields)
	}
	return list
}
