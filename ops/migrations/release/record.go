package release

import (
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/task"
)

// Records has the last decisions about the releases of each database.
var Records = task.Kind[Record]{Name: "held_releases", Version: 1}

// StatusGate is the name of the gate that writes a database's commit statuses. Other gates have their app's name.
const StatusGate = ""

// Record is written by several tasks, so change it only with Update.
type Record struct {
	Gates map[string]Gate `json:",omitempty"`

	IsProblem bool   `json:",omitempty"` // releases wait, and no open card explains it
	Link      string `json:",omitempty"` // of the card or notice that explains the hold
}

// Gate is one place at which releases wait.
type Gate struct {
	Waiting []WaitingCommit `json:",omitempty"` // the newest first

	// Only StatusGate has these commits, because it cannot ask what is live.
	Released  string `json:",omitempty"` // the newest one with a successful status
	FirstSeen string `json:",omitempty"` // replaces Released until there is one

	ReleasedAt time.Time `json:",omitzero"` // of Released; zero in the records of older versions
}

// WaitingCommit is a commit that must not go live.
type WaitingCommit struct {
	ID, Subject string
	App, Build  string `json:",omitempty"` // empty at StatusGate

	// IsSkipped means that StatusGate has never seen it as the head. It may be half of a change, so it gets no status.
	IsSkipped bool `json:",omitempty"`
	IsByBot   bool `json:",omitempty"` // such as Dependabot, which reads no reply
	Decision
}

// SetGate replaces what is known about a gate.
func (r *Record) SetGate(name string, gate Gate) {
	if r.Gates == nil {
		r.Gates = map[string]Gate{}
	}
	r.Gates[name] = gate
}

// Queue has the releases that wait for a database.
type Queue struct {
	Commits []WaitingCommit // each only once, the newest first
	Cause   WaitingCommit   // the newest commit of a gate; its release also releases the older ones
	Since   time.Time
}

// BuildQueue takes the configured gates, because nothing updates the record of a removed one.
func (r *Record) BuildQueue(gates []string) (queue Queue) {
	for _, name := range gates {
		waiting := r.Gates[name].Waiting
		if len(waiting) > 0 && !queue.Cause.Hold.ConcernsDatabase() {
			queue.Cause = waiting[0]
		}
		queue.addCommits(waiting)
	}
	return queue
}

// addCommits keeps the order of a gate. Times cannot give it, because a newer build may be ready first.
func (q *Queue) addCommits(newestFirst []WaitingCommit) {
	position := 0
	for _, commit := range newestFirst {
		if i := slices.Index(q.ListIDs(), commit.ID); i >= 0 {
			position = i
		} else {
			q.Commits = slices.Insert(q.Commits, position, commit)
		}
		position++

		if q.Since.IsZero() || commit.Since.Before(q.Since) {
			q.Since = commit.Since
		}
	}
}

// ListNewestHolds returns the newest waiting commit of each gate, once for each of its known holds.
func (r *Record) ListNewestHolds(gates []string) (commits []WaitingCommit) {
	for _, name := range gates {
		waiting := r.Gates[name].Waiting
		if len(waiting) == 0 {
			continue
		}

		commit := waiting[0]
		commits = append(commits, commit)
		if commit.Following != nil {
			commit.Decision = *commit.Following
			commits = append(commits, commit)
		}
	}
	return commits
}

// ListFilesThatNeverRun returns the files for which commits wait although their versions are applied.
func (r *Record) ListFilesThatNeverRun(gates []string) (names []string) {
	for _, commit := range r.ListNewestHolds(gates) {
		if slices.Contains([]Hold{ReusedVersion, OvertakenFile, EditedFile}, commit.Hold) {
			names = append(names, commit.Names...)
		}
	}
	return names
}

// ListLastMigrations returns the last due migration of each commit that waits for nothing else, the newest first. Such
// a commit must wait at every gate that holds any.
func (r *Record) ListLastMigrations(gates []string) (names []string) {
	isFirstGate := true
	for _, gate := range gates {
		waiting := r.Gates[gate].Waiting
		if len(waiting) == 0 {
			continue
		}

		commits := ops.Filter(waiting, func(c WaitingCommit) bool { return c.Hold == PendingMigration && !c.IsSkipped })
		own := ops.Map(commits, func(c WaitingCommit) string { return c.Names[len(c.Names)-1] })
		names = ops.Filter(own, func(name string) bool { return isFirstGate || slices.Contains(names, name) })
		isFirstGate = false
	}
	return slices.Compact(names)
}

// ListIDs returns the ids of the commits.
func (q *Queue) ListIDs() []string {
	return ops.Map(q.Commits, func(c WaitingCommit) string { return c.ID })
}
