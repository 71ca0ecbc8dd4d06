package neon

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/rest"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
)

// defaultWaitTimes are about those of Neon's own client.
var defaultWaitTimes = restorepoint.WaitTimes{
	CheckInterval: time.Second, AppearTimeout: 10 * time.Second, BusyTimeout: 2 * time.Minute, FinishTimeout: 5 * time.Minute,
}

// snapshotTTL is how long Neon keeps the snapshots of EnsureCanRestoreNow, which it charges by size and month.
const snapshotTTL = 7 * 24 * time.Hour

// EnsureCanRestoreNow creates a snapshot. Neon refuses that for branches with a parent, and if the plan allows no more snapshots. Then the result
// is a moment in the history, which can be restored until the history no longer contains it.
func (b *Branch) EnsureCanRestoreNow(
	ctx context.Context, snapshotName string, now time.Time, report restorepoint.ProgressFunc,
) (restorepoint.Point, error) {
	s, err := b.readProject(ctx)
	if err != nil {
		return restorepoint.Point{}, b.explainNotFound(err)
	}
	past := s.buildHistory(time.Now())
	if point, exists := past.FindPoint(snapshotName); exists { // from an earlier attempt whose answer was lost
		return point, nil
	}
	moment := restorepoint.Point{At: now}
	if !strings.HasPrefix(string(s.project.Owner.Plan), "free") { // on the free plan, the history also ends after 1 GB of changes
		moment.ExpiresAt = now.Add(time.Duration(s.project.HistorySeconds) * time.Second)
	}
	if past.NewPointKind == restorepoint.TimePoint {
		return moment, nil
	}
	var snapshotPoint restorepoint.Point
	err = b.runChange(ctx, report, projectChange{
		resultName: "snapshot", phase: "creating a snapshot at Neon", method: http.MethodPost, path: b.branchPath(s.liveBranch) + "/snapshot",
		query: url.Values{"name": {snapshotName}, "expires_at": {now.Add(snapshotTTL).UTC().Format(time.RFC3339)}},
		isDone: func(s projectState) bool {
			var exists bool
			snapshotPoint, exists = s.buildHistory(time.Now()).FindPoint(snapshotName)
			return exists
		},
	})
	noSnapshotStatuses := []int{http.StatusUnprocessableEntity, http.StatusBadRequest, http.StatusPaymentRequired}
	if !past.EarliestMoment.IsZero() && slices.Contains(noSnapshotStatuses, rest.RefusalStatus(err)) {
		return moment, nil
	}
	return snapshotPoint, err
}

// CreateCopy creates a branch with earlier data, and a compute for connections to it.
func (b *Branch) CreateCopy(ctx context.Context, point restorepoint.Point, name string, report restorepoint.ProgressFunc) error {
	s, err := b.readProject(ctx)
	if err != nil {
		return b.explainNotFound(err)
	}
	past := s.buildHistory(time.Now())
	if past.HasCopy(name) {
		return nil
	}
	c := projectChange{
		resultName: "branch", phase: "creating a branch at Neon", isDone: hasBranch(name),
		method: http.MethodPost, path: b.projectPath + "/branches",
		body: newBranchBody(map[string]any{"name": name, "parent_id": s.findBranchWithMoment(point.At).ID, "parent_timestamp": formatTime(point.At)}),
	}
	if !past.CanRestoreMoment(point.At) {
		c, err = b.newSnapshotBranchChange(s, point, name)
		if err != nil {
			return err
		}
	}
	return b.runChange(ctx, report, c)
}

// newBranchBody asks for a branch and its compute.
func newBranchBody(fields map[string]any) map[string]any {
	return map[string]any{"branch": fields, "endpoints": []any{map[string]string{"type": "read_write"}}}
}

// RestoreInPlace replaces the data of the branch, with all its databases. Connections break for some seconds, and the address stays the
// same.
func (b *Branch) RestoreInPlace(
	ctx context.Context, point restorepoint.Point, retainedName string, report restorepoint.ProgressFunc,
) error {
	s, err := b.readProject(ctx)
	if err != nil {
		return b.explainNotFound(err)
	}
	past := s.buildHistory(time.Now())
	if past.HasCopy(retainedName) {
		return nil
	}
	body := map[string]any{
		"source_branch_id": s.findBranchWithMoment(point.At).ID, "source_timestamp": formatTime(point.At),
		"preserve_under_name": retainedName,
	}
	if i := branchIndex(s.branches, point.Name); i >= 0 && restorepoint.IsCopyName(point.Name) {
		body = map[string]any{"source_branch_id": s.branches[i].ID, "preserve_under_name": retainedName} // the present data of that copy
	} else if !past.CanRestoreMoment(point.At) {
		return b.restoreSnapshotInPlace(ctx, s, point, retainedName, report)
	}
	return b.runChange(ctx, report, projectChange{
		resultName: "branch", phase: "restoring the branch at Neon", method: http.MethodPost,
		path: b.branchPath(s.liveBranch) + "/restore", body: body, isDone: hasBranch(retainedName),
	})
}

// restoreSnapshotInPlace restores a snapshot that is older than the history. It creates a branch from the snapshot, which then replaces the
// live branch.
func (b *Branch) restoreSnapshotInPlace(
	ctx context.Context, s projectState, point restorepoint.Point, retainedName string, report restorepoint.ProgressFunc,
) error {
	newName, newBranch := retainedName+"-new", branch{}
	c, err := b.newSnapshotBranchChange(s, point, newName)
	if err != nil {
		return err
	}
	c.isDone = func(s projectState) bool {
		var exists bool
		newBranch, exists = ops.Find(s.branches, func(br branch) bool { return string(br.Name) == newName })
		return exists
	}
	if err := b.runChange(ctx, report, c); err != nil {
		return err
	}
	return b.runChange(ctx, report, projectChange{
		resultName: "branch", phase: "replacing the live branch", method: http.MethodPost,
		path: b.branchPath(newBranch) + "/finalize_restore", body: map[string]any{"name": retainedName}, isDone: hasBranch(retainedName),
	})
}

// ReadCopyPassword returns the password of a role on a copy, or an empty one if the copy has the passwords of the live branch. Neon generates
// new passwords for copies of a protected branch (https://neon.com/docs/guides/protected-branches).
func (b *Branch) ReadCopyPassword(ctx context.Context, copyName, database, role string) (ops.Secret, error) {
	branches, err := b.listBranches(ctx)
	i := branchIndex(branches, copyName)
	if err != nil || i < 0 {
		return "", b.explainNotFound(err)
	}
	isProtected := slices.ContainsFunc(branches, func(br branch) bool { return br.ID == branches[i].ParentID && br.Protected })
	if !isProtected {
		return "", nil
	}
	var answer struct{ URI ops.Secret }
	query := url.Values{"branch_id": {string(branches[i].ID)}, "database_name": {database}, "role_name": {role}}
	if err := b.service.Get(ctx, b.projectPath+"/connection_uri", query, &answer); err != nil {
		return "", err
	}
	connection, err := url.Parse(answer.URI.Reveal())
	if err != nil {
		return "", &ops.Error{Message: "Neon returned an invalid address for the copy."} // err contains the password
	}
	password, _ := connection.User.Password()
	return ops.Secret(password), nil
}

// DeleteCopy deletes a branch that dbbot created. Neon can restore the branch for seven days.
func (b *Branch) DeleteCopy(ctx context.Context, name string) error {
	branches, err := b.listBranches(ctx)
	if err != nil {
		return b.explainNotFound(err)
	}
	i := branchIndex(branches, name)
	if i < 0 {
		return nil
	}
	if !restorepoint.IsCopyName(name) || branches[i].Default {
		return &ops.Error{
			Message: "“" + ops.PrintableName(name) + "” is not a copy from dbbot, so dbbot does not delete it.",
			Hint:    "You can delete it in Neon's console.",
		}
	}
	return b.deleteBranch(ctx, branches[i])
}

func (b *Branch) deleteBranch(ctx context.Context, br branch) error {
	return b.runChange(ctx, func(string) {}, projectChange{
		resultName: "deletion", method: http.MethodDelete, path: b.branchPath(br),
		isDone: func(s projectState) bool {
			return !slices.ContainsFunc(s.branches, func(other branch) bool { return other.ID == br.ID })
		},
	})
}

func (b *Branch) branchPath(br branch) string {
	return b.projectPath + "/branches/" + url.PathEscape(string(br.ID))
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

// newSnapshotBranchChange returns the change that creates a branch from the snapshot with the point's name.
func (b *Branch) newSnapshotBranchChange(s projectState, point restorepoint.Point, name string) (c projectChange, _ error) {
	i := slices.IndexFunc(s.snapshots, func(snap snapshot) bool { return point.Name != "" && string(snap.Name) == point.Name })
	if i < 0 {
		return c, ops.NewError(ops.Textf("Neon keeps no history of this project from %v.", ops.Time(point.At)),
			ops.Words("The project's owner can set a longer restore window at Neon for next time."), nil)
	}
	return projectChange{
		resultName: "branch", phase: "creating a branch from the snapshot at Neon", method: http.MethodPost, isDone: hasBranch(name),
		path: b.projectPath + "/snapshots/" + url.PathEscape(string(s.snapshots[i].ID)) + "/restore",
		body: map[string]any{"name": name, "target_branch_id": s.liveBranch.ID, "finalize_restore": false},
	}, nil
}

// projectChange is a request that changes the project, and a condition for its end.
type projectChange struct {
	resultName, phase, method, path string
	query                           url.Values
	body                            any
	isDone                          func(projectState) bool
}

func hasBranch(name string) func(projectState) bool {
	return func(s projectState) bool { return branchIndex(s.branches, name) >= 0 }
}

// runChange sends a request once and waits until Neon has finished all operations for it.
func (b *Branch) runChange(ctx context.Context, report restorepoint.ProgressFunc, c projectChange) error {
	run := projectChangeRun{branch: b, change: c}
	return b.waitTimes.RunChange(ctx, report, restorepoint.Change{
		Service: "Neon", ConsoleHint: "To see the progress, open the project's operations in Neon's console.", ResultName: c.resultName, Phase: c.phase,
		RequestChange: run.request, CheckProgress: run.checkProgress,
	})
}

type projectChangeRun struct {
	branch            *Branch
	change            projectChange
	earlierOperations []operation // before the request
	answer            struct{ Operations []operation }
	isRequested       bool
	hasLostAnswer     bool
}

func (p *projectChangeRun) request(ctx context.Context) (err error) {
	p.earlierOperations, err = p.branch.listOperations(ctx)
	if err != nil {
		return p.branch.explainNotFound(err)
	}
	err = p.branch.service.SendChangeAndDecode(ctx, p.change.method, p.change.path, p.change.query, p.change.body, &p.answer)
	refusal, isRefused := errors.AsType[*rest.Refusal](err)
	if isRefused && strings.HasSuffix(refusal.Code, "BRANCHES_LIMIT_EXCEEDED") {
		const hint = "Find and delete unused branches with /db branches."
		return &ops.Error{Message: "The Neon plan does not allow more branches.", Hint: hint, Cause: err}
	}
	p.hasLostAnswer = errors.Is(err, rest.ErrAnswerLost)
	p.isRequested = err == nil || p.hasLostAnswer
	return err
}

func (p *projectChangeRun) checkProgress(ctx context.Context) (restorepoint.ChangeStatus, error) {
	if !p.isRequested {
		return restorepoint.ChangeNotSeen, nil
	}
	operations, err := p.branch.listOperations(ctx)
	status := restorepoint.ChangeNotSeen
	for _, o := range operations {
		if !p.hasStarted(o) {
			continue
		}
		switch o.Status {
		case "cancelled":
			return restorepoint.ChangeFailed, nil
		case "finished", "skipped":
		default: // also "failed", because Neon repeats failed operations by itself
			status = restorepoint.ChangeRunning
		}
	}
	if err != nil || status == restorepoint.ChangeRunning {
		return status, err
	}
	state, err := p.branch.readProject(ctx)
	if err != nil || !p.change.isDone(state) {
		return status, err
	}
	return restorepoint.ChangeDone, nil
}

// hasStarted reports whether the request started this operation. If Neon's answer was lost, every new operation may belong to the request.
func (p *projectChangeRun) hasStarted(o operation) bool {
	isSame := func(other operation) bool { return other.ID == o.ID }
	return slices.ContainsFunc(p.answer.Operations, isSame) || p.hasLostAnswer && !slices.ContainsFunc(p.earlierOperations, isSame)
}

// operation is one step of a change at Neon.
type operation struct {
	ID     rest.LenientText
	Status rest.LenientText
}

func (b *Branch) listOperations(ctx context.Context) ([]operation, error) {
	var answer struct{ Operations []operation }
	err := b.service.Get(ctx, b.projectPath+"/operations", url.Values{"limit": {"50"}}, &answer)
	return answer.Operations, err
}
