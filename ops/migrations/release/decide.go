// Package release decides whether a commit may go live. Vercel's check, staged promotion and GitHub's status only carry
// out that decision. Begin with decide.go. read.go reads the facts, and record.go has what dbbot remembers about the
// releases that wait.
package release

import (
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// Decision says whether a commit may go live, and if not: why, since when, and who must do what. It is stored as JSON.
type Decision struct {
	Hold     Hold         // empty if the commit may go live
	Names    []string     `json:",omitempty"` // of the files, the missing objects or the live release
	OldNames []string     `json:",omitempty"` // of applied files that the commit lacks
	Detail   string       `json:",omitempty"` // the sentences of an error
	Effect   string       `json:",omitempty"` // of reverted files on the code, as a sentence
	Base     string       `json:",omitempty"` // the commit since which the objects or files are missing
	Tool     planner.Tool `json:",omitempty"` // it ignores the files
	Request  Request      `json:",omitzero"`  // the last one for the migration in Names
	Since    time.Time    `json:",omitzero"`
	Next     Step         `json:",omitempty"`

	// HistoryNames is how the history lists the files of RevertedMigration. Some tools store only a number.
	HistoryNames []string `json:",omitempty"`

	// Undone has those files of PendingMigration that somebody has undone.
	Undone []planner.UndoneMigration `json:",omitempty"`

	// Following is the hold of a harmful revert, if the commit would wait for that next.
	Following *Decision `json:",omitempty"`

	AreFilesRestored bool `json:",omitempty"` // of RevertedMigration: the code may still be reverted
	MayBeUnfinished  bool `json:",omitempty"` // only for this reason, UnreadDatabase holds a commit without new SQL
}

// Hold is the reason why a commit must not go live.
type Hold string

// These holds follow from the commit's files and the database.
const (
	FaultyFolder      Hold = "faulty_folder"
	MissingFolder     Hold = "missing_folder"
	UnreadDatabase    Hold = "unread_database"
	RunningMigration  Hold = "running_migration"
	FailedMigration   Hold = "failed_migration"
	OvertakenFile     Hold = "overtaken_file" // its number is too low, so the tool never runs it
	ReusedVersion     Hold = "reused_version" // another file has run under its number
	IgnoredFile       Hold = "ignored_file"
	EditedFile        Hold = "edited_file"
	RevertedMigration Hold = "reverted_migration" // it has run, and may break the code from before it
	PendingMigration  Hold = "pending_migration"
	ToolMigration     Hold = "tool_migration"     // only the tool or the application can run it
	MissingFile       Hold = "missing_file"       // the tool runs nothing without the file of an applied migration
	RepeatedMigration Hold = "repeated_migration" // it may have run already, before a squash or under another name
	MissingMigration  Hold = "missing_migration"  // the models need something that no migration creates
)

// These holds concern a single build or application.
const (
	NoCommit          Hold = "no_commit"
	Unchecked         Hold = "unchecked"
	UnmergedMigration Hold = "unmerged_migration"
	ReplacedMigration Hold = "replaced_migration" // a later commit has corrected the files
	RolledBack        Hold = "rolled_back"
	ChosenRelease     Hold = "chosen_release" // a person put the live release there after this build
	UncheckedAncestry Hold = "unchecked_ancestry"
	UnrelatedCommit   Hold = "unrelated_commit"
)

// Step says who must do what to end a hold.
type Step string

// The steps.
const (
	Wait             Step = "wait"    // nobody: the hold ends by itself
	Approve          Step = "approve" // an approver decides on the request
	RequestOrRevert  Step = "request" // a developer requests the migrations, or reverts them
	ReplaceUndone    Step = "undone"  // a developer reverts, edits or names the undone migrations
	Repair           Step = "repair"  // a developer continues or resolves the failed migration
	MergeFix         Step = "merge"   // a developer corrects the files
	MarkAsApplied    Step = "resolve" // a developer corrects the history
	MergeFixOrAccept Step = "accept"  // the same, or people accept the files as they are
	RestoreAccess    Step = "access"  // somebody lets dbbot read the database again
	Promote          Step = "promote" // people decide whether the build goes live anyway
)

// Decide lets a commit go live if all of its SQL has run or was deferred, and if it may replace the live release.
func Decide(f Facts) Decision {
	rules := []func(Facts) Decision{
		findReasonToKeepLiveRelease,
		findUnknownFact,
		findUnfinishedMigration,
		findReplacedFile,
		findSQLThatNeverRuns,
		findHarmfulRevert,
		findPendingMigration,
		findMissingMigration,
	}
	if f.Outage != nil {
		rules = []func(Facts) Decision{findReasonToKeepLiveRelease, decideDuringOutage}
	}

	for _, findHold := range rules {
		if decision := findHold(f); decision.IsHeld() {
			decision.Since = f.ReadyAt
			decision.Following = findFollowingRevert(f, decision)
			return decision
		}
	}
	return Decision{}
}

func findReasonToKeepLiveRelease(f Facts) Decision {
	switch {
	case f.Live.IsRolledBack:
		return Decision{Hold: RolledBack, Names: []string{f.Live.Name}, Next: Promote}
	case f.Live.WasChosenLater:
		return Decision{Hold: ChosenRelease, Names: []string{f.Live.Name}, Next: Promote}
	case f.Live.AncestryError != "":
		return Decision{Hold: UncheckedAncestry, Detail: f.Live.AncestryError, Next: Promote}
	case f.Live.IsUnrelated:
		return Decision{Hold: UnrelatedCommit, Next: Promote}
	}
	return Decision{}
}

func findUnknownFact(f Facts) Decision {
	switch {
	case f.Commit == "":
		return Decision{Hold: NoCommit, Next: Promote}
	case f.MissingDir != "":
		return Decision{Hold: MissingFolder, Names: []string{f.MissingDir}, Next: MergeFix}
	case f.ReadError != "":
		return Decision{Hold: Unchecked, Detail: f.ReadError, Next: Promote}
	case len(f.Files.Faults) > 0:
		return Decision{Hold: FaultyFolder, Names: f.Files.Faults, Next: MergeFix}
	}
	return Decision{}
}

// findUnfinishedMigration also holds commits without that migration, because the schema is between two versions.
func findUnfinishedMigration(f Facts) Decision {
	if f.Status.Running != nil {
		return Decision{Hold: RunningMigration, Next: Wait}
	}
	if len(f.Status.Failed) > 0 {
		return Decision{Hold: FailedMigration, Names: f.Status.Failed, Request: f.findFailedRequest(), Next: Repair}
	}
	return Decision{}
}

// findReplacedFile holds a commit whose migrations were run or deferred only in the form of a later commit.
func findReplacedFile(f Facts) Decision {
	names := slices.Concat(f.listCorrectedFiles(), f.listLaterFilesBeforeDeferral())
	if len(names) > 0 {
		return Decision{Hold: ReplacedMigration, Names: names, Next: Wait}
	}
	return Decision{}
}

// holdForUnmergedFiles asks for a merge only if no later commit can have reverted the files.
func holdForUnmergedFiles(f Facts, names []string) Decision {
	if f.HasLaterCommit {
		return Decision{Hold: ReplacedMigration, Names: names, Next: Wait}
	}
	return Decision{Hold: UnmergedMigration, Names: names, Next: MergeFix}
}

// findSQLThatNeverRuns counts only what is new since the last release.
func findSQLThatNeverRuns(f Facts) Decision {
	if f.Released == nil {
		return Decision{}
	}

	if decision := findReusedVersion(f); decision.IsHeld() {
		return decision
	}
	if names := f.listNewOvertakenFiles(); len(names) > 0 {
		return Decision{Hold: OvertakenFile, Names: names, Next: MergeFixOrAccept}
	}
	if names := f.listNewIgnoredFiles(); len(names) > 0 {
		return Decision{Hold: IgnoredFile, Names: names, Tool: f.Files.Tool, Next: MergeFixOrAccept}
	}
	if names := f.listNewEdits(); len(names) > 0 {
		return Decision{Hold: EditedFile, Names: names, Next: MergeFixOrAccept}
	}
	if names := f.listReplacedFiles(); len(names) > 0 {
		return holdForUnmergedFiles(f, names)
	}
	return Decision{}
}

func findPendingMigration(f Facts) Decision {
	due := f.listDueMigrations()
	if len(due) == 0 {
		return Decision{}
	}
	if names := f.listUnmerged(due); len(names) > 0 {
		return holdForUnmergedFiles(f, names)
	}

	decision := Decision{Hold: PendingMigration, Names: planner.Names(due), Request: f.findRequest(due[0])}
	if obstacle := findObstacle(f, due); obstacle.IsHeld() && !decision.Request.State.IsOpen() {
		return obstacle
	}

	decision.Undone = f.Status.ListUndone(due)
	switch decision.Request.State {
	case approval.Pending:
		decision.Next = Approve
	case approval.Approved, approval.Running:
		decision.Next = Wait
	default:
		decision.Next = RequestOrRevert
		if len(f.Status.OmitHeld(due)) == 0 {
			decision.Next = ReplaceUndone
		}
	}
	return decision
}

// findMissingMigration ignores an acceptance where people can promote a build instead.
func findMissingMigration(f Facts) Decision {
	if f.IsBuild && len(f.MissingObjects) > 0 {
		return Decision{Hold: MissingMigration, Names: f.MissingObjects, Next: Promote}
	}

	names := ops.Filter(f.MissingObjects, func(name string) bool {
		return !f.Status.IsAccepted(nameAcceptedObject(name, f.ModelBase))
	})
	if len(names) > 0 {
		return Decision{Hold: MissingMigration, Names: names, Base: f.ModelBase, Next: MergeFixOrAccept}
	}
	return Decision{}
}

// IsHeld reports whether the commit must not go live.
func (d Decision) IsHeld() bool { return d.Hold != "" }

// ListAcceptableNames returns what the migration history must have as accepted, so that the hold ends.
func (d Decision) ListAcceptableNames() []string {
	switch {
	case d.Next != MergeFixOrAccept && d.Hold != ReusedVersion:
		return nil
	case d.Hold == MissingMigration:
		return ops.Map(d.Names, func(name string) string { return nameAcceptedObject(name, d.Base) })
	case d.Hold == RevertedMigration:
		return ops.Map(d.Names, func(name string) string { return nameAcceptedRevert(name, d.Base) })
	}
	return d.Names
}

// nameAcceptedObject includes the base, so that an acceptance ends with the next release.
func nameAcceptedObject(name, base string) string {
	return name + " (new since " + planner.Commit{ID: base}.ShortID() + ")"
}

// nameAcceptedRevert differs from the file's name, which is already accepted if the file was deferred.
func nameAcceptedRevert(name, base string) string {
	return name + " (reverted since " + planner.Commit{ID: base}.ShortID() + ")"
}

// ConcernsDatabase reports whether the hold is the same for all applications of the database.
func (h Hold) ConcernsDatabase() bool {
	switch h {
	case FaultyFolder, RunningMigration, FailedMigration, OvertakenFile, IgnoredFile, EditedFile, PendingMigration,
		MissingMigration, RevertedMigration, UnreadDatabase, ReusedVersion, MissingFile, RepeatedMigration,
		MissingFolder, ToolMigration:
		return true
	default:
		return false
	}
}
