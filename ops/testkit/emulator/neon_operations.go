package emulator

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
)

func (n *Neon) getProject(*http.Request) (int, any) {
	return http.StatusOK, map[string]any{"project": n.usage.addToProject(map[string]any{
		"id": n.Project, "name": n.Project, "region_id": "aws-eu-central-1", "history_retention_seconds": int(n.HistoryRetention.Seconds()),
		"owner": map[string]any{"subscription_type": n.Plan, "email": UnrequestedSecret},
	})}
}

func (n *Neon) listBranches(*http.Request) (int, any) {
	list := []any{}
	for _, b := range n.branches {
		list = append(list, struct {
			*neonBranch
			Default   bool `json:"default"`
			Protected bool `json:"protected"`
		}{b, b.Name == "main", b.Name == "main" && n.CopyPassword != ""})
	}
	return http.StatusOK, map[string]any{"branches": list, "annotations": map[string]any{}, "pagination": map[string]any{}}
}

func (n *Neon) getConnection(r *http.Request) (int, any) {
	query := r.URL.Query()
	if n.findBranch(query.Get("branch_id")) == nil || !slices.Contains(n.Databases, query.Get("database_name")) || query.Get("role_name") == "" {
		return http.StatusNotFound, neonFault("", "branch, database or role not found")
	}
	uri := url.URL{Scheme: "postgresql", User: url.UserPassword(query.Get("role_name"), n.CopyPassword), Host: "127.0.0.1", Path: query.Get("database_name")}
	return http.StatusOK, map[string]any{"uri": uri.String()}
}

func (n *Neon) listDatabases(*http.Request) (int, any) {
	list := []any{}
	for i, name := range n.Databases {
		list = append(list, map[string]any{"id": i, "branch_id": "br-main", "name": name, "owner_name": "owner"})
	}
	return http.StatusOK, map[string]any{"databases": list}
}

// compareSchema emulates https://neon.com/docs/reference/api/branches/get-project-branch-schema-comparison
func (n *Neon) compareSchema(r *http.Request) (int, any) {
	query := r.URL.Query()
	moment, err := time.Parse(time.RFC3339, cmp.Or(query.Get("timestamp"), time.Now().Format(time.RFC3339)))
	switch {
	case err != nil || n.explainMomentOutside(moment) != "":
		return http.StatusBadRequest, neonFault("", "timestamp is not within the restore window")
	case n.findBranch(query.Get("base_branch_id")) == nil || !slices.Contains(n.Databases, query.Get("db_name")):
		return http.StatusNotFound, neonFault("", "branch or database not found")
	}
	return http.StatusOK, map[string]any{"diff": n.SchemaDiff}
}

func (n *Neon) listSnapshots(*http.Request) (int, any) {
	return http.StatusOK, map[string]any{"snapshots": append([]*neonSnapshot{}, n.snapshots...)}
}

// listOperations also advances the status of all operations.
func (n *Neon) listOperations(*http.Request) (int, any) {
	list := []any{}
	for _, o := range n.operations {
		list = append(list, *o)
		if next := nextOperationStatus[o.Status]; next != "" && !o.isWaiting {
			o.Status = next
		}
	}
	return http.StatusOK, map[string]any{"operations": list, "pagination": map[string]any{}}
}

func (n *Neon) addNewOperations(answer map[string]any) (int, any) {
	answer["operations"] = n.operations[:1]
	return http.StatusOK, answer
}

func (n *Neon) makeSnapshot(r *http.Request) (int, any) {
	query, source := r.URL.Query(), n.findBranch(r.PathValue("branch"))
	expires, err := time.Parse(time.RFC3339, query.Get("expires_at"))
	manualCount := len(ops.Filter(n.snapshots, func(s *neonSnapshot) bool { return s.Manual }))
	switch {
	case r.ContentLength > 0:
		return http.StatusBadRequest, neonFault("", "a snapshot takes parameters and no body")
	case source.Parent != "":
		return http.StatusUnprocessableEntity, neonFault("", "snapshots can be created of root branches only")
	case query.Get("expires_at") != "" && err != nil:
		return http.StatusBadRequest, neonFault("", "expires_at is not a time")
	case manualCount >= n.MaxManualSnapshots:
		return http.StatusUnprocessableEntity, neonFault("SNAPSHOTS_LIMIT_EXCEEDED", "snapshots limit exceeded")
	}
	created := &neonSnapshot{
		ID: n.newID("snap"), Name: query.Get("name"), Source: source.ID, Created: time.Now(), Expires: expires,
		Manual: true,
	}
	n.snapshots = append(n.snapshots, created)
	n.startOperation("create_timeline")
	return n.addNewOperations(map[string]any{"snapshot": created})
}

// explainMomentOutside says why a moment cannot be restored. It returns an empty string if the moment is in the history.
func (n *Neon) explainMomentOutside(moment time.Time) string {
	now := time.Now()
	switch {
	case moment.After(now):
		return "timestamp is in the future"
	case now.Sub(moment) > n.HistoryRetention:
		return "timestamp is before the restore window"
	}
	return ""
}

func (n *Neon) makeBranch(r *http.Request) (int, any) {
	var request struct {
		Branch struct {
			Name     string
			ParentID string    `json:"parent_id"`
			At       time.Time `json:"parent_timestamp"` // zero: the present data
			Expires  time.Time `json:"expires_at"`
		}
		Endpoints []struct{ Type string }
	}
	if err := decodeBody(r, &request); err != nil {
		return http.StatusBadRequest, neonFault("", "request body has an error: "+err.Error())
	}
	b := request.Branch
	reason := explainInvalidExpiry(b.Expires)
	if !b.At.IsZero() {
		reason += n.explainMomentOutside(b.At)
	}
	if n.findBranch(b.ParentID) == nil || reason != "" {
		return http.StatusBadRequest, neonFault("", "the branch cannot be created: "+reason)
	}
	created := &neonBranch{Name: b.Name, Parent: b.ParentID, Expires: b.Expires, dataMoment: n.findBranch(b.ParentID).resolveMoment(b.At)}
	status, answer := n.addBranch(created, "create_branch")
	if status == http.StatusOK && b.At.IsZero() && len(request.Endpoints) > 0 {
		n.startServerOfBranch(created, n.operations[0])
	}
	if fields, ok := answer.(map[string]any); ok && status == http.StatusOK { // Neon also sends a password, which dbbot does not need
		status = http.StatusCreated
		fields["connection_uris"] = []any{map[string]any{"connection_uri": "postgres://owner:" + UnrequestedSecret + "@ep.neon.tech/shop"}}
	}
	return status, answer
}

func (n *Neon) addBranch(b *neonBranch, action string) (int, any) {
	if slices.ContainsFunc(n.branches, func(other *neonBranch) bool { return other.Name == b.Name }) {
		return http.StatusConflict, neonFault("", "branch name already exists")
	}
	if n.MaxBranches > 0 && len(n.branches) >= n.MaxBranches {
		return http.StatusUnprocessableEntity, neonFault("BRANCHES_LIMIT_EXCEEDED", "branches limit exceeded")
	}
	b.ID, b.Created = n.newID("br"), time.Now()
	n.branches = append(n.branches, b)
	n.startOperation(action)
	return n.addNewOperations(map[string]any{"branch": map[string]any{"id": b.ID, "name": b.Name}})
}

func (n *Neon) deleteBranch(r *http.Request) (int, any) {
	b := n.findBranch(r.PathValue("branch"))
	if b.Name == "main" || slices.ContainsFunc(n.branches, func(other *neonBranch) bool { return other.Parent == b.ID }) {
		return http.StatusUnprocessableEntity, neonFault("", "cannot delete a root branch or one that has children")
	}
	n.removeBranches(func(other *neonBranch) bool { return other == b })
	n.startOperation("delete_timeline")
	return n.addNewOperations(map[string]any{})
}

// restoreBranch restores a branch and retains its old data in a new branch, which gets its children. The restored branch becomes a child of
// the source, if that is another branch, or of the retained branch, if it was no root branch before
// (https://neon.com/docs/introduction/branch-restore).
func (n *Neon) restoreBranch(r *http.Request) (int, any) {
	var request struct {
		Source string    `json:"source_branch_id"`
		At     time.Time `json:"source_timestamp"`
		Kept   string    `json:"preserve_under_name"`
	}
	b := n.findBranch(r.PathValue("branch"))
	err := decodeBody(r, &request)
	switch {
	case err != nil:
		return http.StatusBadRequest, neonFault("", "request body has an error: "+err.Error())
	case request.Source == "":
		return http.StatusUnprocessableEntity, neonFault("", "source_branch_id is required")
	case request.Source == b.ID && request.Kept == "":
		return http.StatusUnprocessableEntity, neonFault("", "preserve_under_name is required")
	case n.findBranch(request.Source) == nil:
		return http.StatusNotFound, neonFault("", "source branch not found")
	case request.Source != b.ID && request.At.IsZero():
		request.At = n.findBranch(request.Source).dataMoment
	case n.explainMomentOutside(request.At) != "":
		return http.StatusBadRequest, neonFault("", n.explainMomentOutside(request.At))
	default:
		request.At = n.findBranch(request.Source).resolveMoment(request.At)
	}
	status, answer := n.addBranch(&neonBranch{Name: request.Kept, dataMoment: b.dataMoment, Parent: b.Parent}, "create_branch")
	if status != http.StatusOK {
		return status, answer
	}
	retainedID := n.branches[len(n.branches)-1].ID
	n.setBranchData(b, request.At, retainedID)
	switch {
	case request.Source != b.ID:
		b.Parent = request.Source
	case b.Parent != "":
		b.Parent = retainedID
	}
	b.Reset = time.Now()
	return status, answer
}

// setBranchData replaces the data of a branch and moves its children to the branch that retains the old data.
func (n *Neon) setBranchData(b *neonBranch, moment time.Time, retainedID string) {
	b.dataMoment = moment
	for _, other := range n.branches {
		if other.Parent == b.ID {
			other.Parent = retainedID
		}
	}
	if n.OnRestored != nil && b.Name == "main" {
		n.OnRestored(moment)
	}
}

func (n *Neon) restoreSnapshot(r *http.Request) (int, any) {
	var request struct {
		Name     string
		Target   string `json:"target_branch_id"`
		Finalize bool   `json:"finalize_restore"`
	}
	i := slices.IndexFunc(n.snapshots, func(s *neonSnapshot) bool { return s.ID == r.PathValue("snapshot") })
	err := decodeBody(r, &request)
	switch {
	case err != nil:
		return http.StatusBadRequest, neonFault("", "request body has an error: "+err.Error())
	case i < 0:
		return http.StatusNotFound, neonFault("", "snapshot not found")
	case request.Target == "" || request.Finalize:
		return http.StatusNotImplemented, neonFault("", "the emulator wants a target, and a look before the end")
	}
	return n.addBranch(&neonBranch{Name: request.Name, dataMoment: n.snapshots[i].Created, replacedID: request.Target}, "create_branch")
}

// finalizeRestore makes a branch from a snapshot replace the branch for which it was created. It gets that branch's name and computes.
func (n *Neon) finalizeRestore(r *http.Request) (int, any) {
	var request struct{ Name string }
	b := n.findBranch(r.PathValue("branch"))
	old := n.findBranch(b.replacedID)
	err := decodeBody(r, &request)
	switch {
	case err != nil:
		return http.StatusBadRequest, neonFault("", "request body has an error: "+err.Error())
	case old == nil:
		return http.StatusUnprocessableEntity, neonFault("", "the branch was not restored from a snapshot")
	}
	old.Name, b.Name, b.replacedID = request.Name, old.Name, ""
	n.setBranchData(b, b.dataMoment, old.ID)
	n.startOperation("apply_config")
	return n.addNewOperations(map[string]any{})
}

// AddPreviewBranch adds a branch that a preview deployment has left. used is the time of its last connection.
func (n *Neon) AddPreviewBranch(name string, lastUsedAt time.Time, size int64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.initialize()
	n.branches = append(n.branches, &neonBranch{
		ID: n.newID("br"), Name: name, Parent: "br-main", Created: lastUsedAt.Add(-time.Hour), lastUsedAt: lastUsedAt, Size: size,
	})
}

// listEndpoints lists the computes of all branches.
func (n *Neon) listEndpoints(*http.Request) (int, any) {
	list := []any{}
	for _, b := range n.branches {
		endpoint := map[string]any{
			"id": "ep-" + b.ID, "host": "ep-" + b.ID + ".eu-central-1.aws.neon.tech", "project_id": n.Project, "branch_id": b.ID,
			"type": "read_write", "current_state": b.computeState(), "created_at": b.Created.UTC(),
		}
		if strings.HasPrefix(b.Name, "dbbot-") {
			endpoint["host"] = cmp.Or(b.host, "127.0.0.1") // dbbot connects to its copies, and the emulator must not lead to other hosts
		}
		if !b.lastUsedAt.IsZero() {
			endpoint["last_active"] = b.lastUsedAt.UTC()
		}
		list = append(list, endpoint)
	}
	return http.StatusOK, map[string]any{"endpoints": list}
}
