package emulator

import (
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// Neon emulates Neon's API with one project and its branch main. Set the exported fields before the first request.
type Neon struct {
	Token              string // the only valid API key
	Project            string // id and name of the project
	Plan               string // free_v2, launch_v3, …
	HistoryRetention   time.Duration
	MaxManualSnapshots int      // limit for snapshots that are not automatic
	MaxBranches        int      // limit for branches (https://neon.com/docs/introduction/plans); 0 means no limit
	Databases          []string // on every branch
	SchemaDiff         string   // the answer to every comparison of schemas
	// CopyPassword is the password of all roles on copies. If it is set, the branch main is protected, so that copies get new passwords
	// (https://neon.com/docs/guides/protected-branches).
	CopyPassword string
	// OnRestored is called with the moment when the branch main is restored, so that the emulated database can follow.
	OnRestored func(at time.Time)
	// StartCompute starts a server with a copy of the present data, for a new branch. Computes on this machine differ in their port, so
	// host includes it. If StartCompute is nil, the host of each branch is 127.0.0.1.
	StartCompute func() (host string, stop func(), err error)

	apiServer
	branches        []*neonBranch // the oldest first
	snapshots       []*neonSnapshot
	operations      []*neonOperation // the newest first
	usage           NeonUsage
	lastID          int
	failsNextChange bool
	startingServers sync.WaitGroup
}

type neonBranch struct {
	ID         string    `json:"id"`
	Name       string    `json:"name"`
	Parent     string    `json:"parent_id,omitempty"`
	Created    time.Time `json:"created_at"`
	Reset      time.Time `json:"last_reset_at,omitzero"`
	Expires    time.Time `json:"expires_at,omitzero"`
	Size       int64     `json:"logical_size"`
	host       string    // of the server from StartCompute
	stopServer func()
	dataMoment time.Time // zero if the branch has the present data
	lastUsedAt time.Time
	replacedID string // the branch that this one can replace
}

// resolveMoment returns the moment whose data the branch had at a given time. A restored branch has older data than its history says.
func (n *neonBranch) resolveMoment(moment time.Time) time.Time {
	if !n.dataMoment.IsZero() && moment.After(n.dataMoment) {
		return n.dataMoment
	}
	return moment
}

type neonSnapshot struct {
	ID      string    `json:"id"`
	Name    string    `json:"name"`
	Source  string    `json:"source_branch_id"`
	Created time.Time `json:"created_at"`
	Expires time.Time `json:"expires_at,omitzero"`
	Manual  bool      `json:"manual"`
}

type neonOperation struct {
	ID     string `json:"id"`
	Action string `json:"action"`
	Status string `json:"status"`

	isWaiting bool // the status does not change until a server has started
}

// nextOperationStatus says how the status of an operation changes with each request for the list of operations. Neon repeats failed
// operations. The statuses finished, skipped and cancelled are final (https://neon.com/docs/manage/operations).
var nextOperationStatus = map[string]string{"scheduling": "running", "running": "finished", "failed": "scheduling"}

func (n *Neon) AddAutomaticSnapshot(name string, at time.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.initialize()
	n.snapshots = append(n.snapshots, &neonSnapshot{ID: n.newID("snap"), Name: name, Source: "br-main", Created: at})
}

// BranchNames returns the names of all branches, the oldest first.
func (n *Neon) BranchNames() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.initialize()
	n.deleteExpiredBranches()
	return ops.Map(n.branches, func(b *neonBranch) string { return b.Name })
}

// DataMoment returns the moment whose data a branch has, or zero for the present.
func (n *Neon) DataMoment(name string) time.Time { return n.copyBranchByName(name).dataMoment }

func (n *Neon) copyBranchByName(name string) neonBranch {
	n.mu.Lock()
	defer n.mu.Unlock()
	if b, isFound := ops.Find(n.branches, func(b *neonBranch) bool { return b.Name == name }); isFound {
		return *b
	}
	return neonBranch{}
}

// StartForeignOperation starts an operation in the project that does not belong to dbbot. It ends by itself.
func (n *Neon) StartForeignOperation() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.startOperation("apply_config")
}

func (n *Neon) initialize() {
	if len(n.branches) == 0 {
		n.branches = []*neonBranch{{ID: "br-main", Name: "main", Created: time.Now().Add(-1000 * time.Hour)}}
	}
}

func (n *Neon) newID(kind string) string { n.lastID++; return fmt.Sprintf("%s-%d", kind, n.lastID) }

// FailNextChange makes the first attempt of the next change fail. At the same time, an operation that does not belong to the change is
// cancelled.
func (n *Neon) FailNextChange() { n.mu.Lock(); defer n.mu.Unlock(); n.failsNextChange = true }

func (n *Neon) startOperation(action string) {
	started := []*neonOperation{{ID: n.newID("op"), Action: action, Status: "scheduling"}}
	if n.failsNextChange {
		n.failsNextChange, started[0].Status = false, "failed"
		started = append(started, &neonOperation{ID: n.newID("op"), Action: "check_availability", Status: "cancelled"})
	}
	n.operations = append(started, n.operations...)
}

// ServeHTTP answers the emulated part of Neon's API. The comments name the operations in https://neon.com/docs/reference/api.
func (n *Neon) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	n.serveRoutes(w, r, neonFault, n.checkRequest, map[string]operation{
		"GET /projects/{project}":                                     n.getProject,      // `getProject`
		"GET /projects/{project}/branches":                            n.listBranches,    // `listProjectBranches`
		"GET /projects/{project}/branches/{branch}/databases":         n.listDatabases,   // `listProjectBranchDatabases`
		"GET /projects/{project}/branches/{branch}/compare_schema":    n.compareSchema,   // `getProjectBranchSchemaComparison`
		"GET /projects/{project}/endpoints":                           n.listEndpoints,   // `listProjectEndpoints`
		"GET /projects/{project}/connection_uri":                      n.getConnection,   // `getConnectionURI`
		"GET /projects/{project}/snapshots":                           n.listSnapshots,   // `listSnapshots`
		"GET /projects/{project}/operations":                          n.listOperations,  // `listProjectOperations`
		"POST /projects/{project}/branches":                           n.makeBranch,      // `createProjectBranch`
		"DELETE /projects/{project}/branches/{branch}":                n.deleteBranch,    // `deleteProjectBranch`
		"POST /projects/{project}/branches/{branch}/snapshot":         n.makeSnapshot,    // `createSnapshot`
		"POST /projects/{project}/branches/{branch}/restore":          n.restoreBranch,   // `restoreProjectBranch`
		"POST /projects/{project}/snapshots/{snapshot}/restore":       n.restoreSnapshot, // `restoreSnapshot`
		"POST /projects/{project}/branches/{branch}/finalize_restore": n.finalizeRestore, // `finalizeRestoreBranch`
	})
}

func (n *Neon) checkRequest(r *http.Request) (int, any) {
	n.initialize()
	n.deleteExpiredBranches()
	switch {
	case r.Header.Get("Authorization") != "Bearer "+n.Token:
		return http.StatusUnauthorized, neonFault("", "supplied credentials do not pass authentication")
	case r.PathValue("project") != n.Project:
		return http.StatusNotFound, neonFault("", "project not found")
	case r.PathValue("branch") != "" && n.findBranch(r.PathValue("branch")) == nil:
		return http.StatusNotFound, neonFault("", "branch not found")
	case r.Method != http.MethodGet && n.hasRunningOperations():
		return http.StatusLocked, neonFault("", "project already has running conflicting operations, scheduling of new ones is prohibited")
	}
	return 0, nil
}

func (n *Neon) hasRunningOperations() bool {
	return slices.ContainsFunc(n.operations, func(o *neonOperation) bool { return nextOperationStatus[o.Status] != "" })
}

// neonFault has the form of GeneralError, and checkRequest its status codes (npm @neondatabase/api-client 2.7.3, public-v2-for-users.gen.yaml).
func neonFault(code, message string) any {
	return map[string]any{"request_id": "6f3a", "code": code, "message": message}
}

func (n *Neon) findBranch(id string) *neonBranch {
	b, _ := ops.Find(n.branches, func(b *neonBranch) bool { return b.ID == id })
	return b
}
