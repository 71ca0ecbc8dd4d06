package release

import (
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/release/oldercode"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// Facts is all that Decide knows about a commit.
type Facts struct {
	Commit    string    // empty for a build from a local folder
	IsBuild   bool      // it waits at Vercel, where people can promote it
	ReadyAt   time.Time // since when it could be live
	ReadError string    // why dbbot could not read the files or the database, as sentences
	Outage    *Outage   // nil if dbbot has read the migration history

	MissingDir     string // the configured folder, if the commit lacks it
	Files          planner.MigrationSet
	Status         planner.Status        // Files, compared with the migration history
	Released       *planner.MigrationSet // the files of the last release; nil if they are unknown
	Earlier        []planner.Status      // of the commits since the last release, the newest first
	RestoredAlone  []planner.Migration   // of Files: reverted since the last release, and their code may still be
	AppliedRows    []planner.HistoryRow  // only at Supabase: with the statements that ran for edited files
	Harms          oldercode.Record      // only for a revert
	MissingObjects []string              // what the models newly need, and the database lacks
	ModelBase      string                // the commit with which the models were compared

	Branch   *planner.MigrationSet // the files that dbbot migrates now; nil if they are unknown
	Requests []Request             // the newest first
	Live     LiveRelease

	HasLaterCommit bool // at the same gate, also if its build is not ready
}

// Request is a request to run migrations.
type Request struct {
	ID     approval.RequestID
	State  approval.State
	Reason string            `json:",omitempty"` // of a rejection
	Sums   map[string]string `json:"-"`          // of its files, by the names of their migrations

	EndedAt time.Time `json:"-"`
}

// LiveRelease is what a build would replace. It is zero if dbbot does not know what is live.
type LiveRelease struct {
	Name           string
	IsRolledBack   bool   // a person went back to it
	WasChosenLater bool   // a person put it live after the build began
	IsUnrelated    bool   // the commit does not contain it
	AncestryError  string // why IsUnrelated is unknown, as sentences
}

// HasEnded is false if there is no request.
func (r Request) HasEnded() bool { return r.ID != 0 && !r.State.IsOpen() }

// LacksMigrations reports whether the tool has work left for the commit. Not even a person may promote it then.
func (f Facts) LacksMigrations() bool {
	return len(f.Files.Faults) > 0 || findUnfinishedMigration(f).IsHeld() || findPendingMigration(f).IsHeld()
}

// IsByBot knows the suffix that GitHub gives to the names of apps.
func (f Facts) IsByBot() bool {
	return f.Files.Commit != nil && strings.HasSuffix(f.Files.Commit.Author, "[bot]")
}

// NeedsBranch reports whether the decision can depend on Branch, which costs a fetch.
func (f Facts) NeedsBranch() bool {
	mayBeCorrected := f.HasLaterCommit && len(f.Status.Edited) > 0
	return len(f.Status.Pending) > 0 || len(f.listUnprovenMigrations()) > 0 || mayBeCorrected
}

// NeedsEarlierCommits reports whether only Earlier may have the applied text of an edited or removed file.
func (f Facts) NeedsEarlierCommits() bool {
	if f.Released == nil {
		return false
	}
	if len(f.Status.MissingFromFolder)+len(f.RestoredAlone) > 0 {
		return true
	}

	released := planner.Names(f.Released.Migrations)
	return slices.ContainsFunc(f.listNewEdits(), func(name string) bool { return !slices.Contains(released, name) })
}

// listDueMigrations omits the deferred migrations, which are the last of the pending ones.
func (f Facts) listDueMigrations() []planner.Migration {
	return f.Status.Pending[:len(f.Status.Pending)-len(f.Status.DeferredMigrations())]
}

// listMissingMigrations ignores later migrations that run or have failed, because the commit does not need them.
func (f Facts) listMissingMigrations() []string {
	failed, due := f.Status.Failed, planner.Names(f.listDueMigrations())
	return planner.Names(ops.Filter(f.Files.Migrations, func(m planner.Migration) bool {
		hasFailed := slices.Contains(failed, m.Name) || slices.Contains(failed, f.Status.RecordedVersion(m))
		return hasFailed || slices.Contains(due, m.Name)
	}))
}

func (f Facts) listUnmerged(migrations []planner.Migration) []string {
	if f.Branch == nil {
		return nil
	}

	merged := planner.Names(f.Branch.Migrations)
	return ops.Subtract(planner.Names(migrations), merged)
}

// findRequest returns an open request for a pending file, or else its last one, unless that has succeeded.
func (f Facts) findRequest(m planner.Migration) Request {
	requests := ops.Filter(f.Requests, func(r Request) bool { return m.Up != nil && r.Sums[m.Name] == m.Up.Sum })
	if open, isFound := ops.Find(requests, func(r Request) bool { return r.State.IsOpen() }); isFound {
		return open
	}

	if len(requests) == 0 || requests[0].State == approval.Succeeded {
		return Request{}
	}
	return requests[0]
}

// findFailedRequest returns the last request that ran, unless it has succeeded.
func (f Facts) findFailedRequest() Request {
	last, _ := ops.Find(f.Requests, func(r Request) bool { return r.State.IsRunResult() })
	if last.State == approval.Succeeded {
		return Request{}
	}
	return last
}
