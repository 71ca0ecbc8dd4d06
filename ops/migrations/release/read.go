package release

import (
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/models"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/release/oldercode"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/task"
)

// Source reads one database, its repository and its requests.
type Source interface {
	// ReadFiles reads the branch if commit is empty.
	ReadFiles(ctx context.Context, commit string) (planner.MigrationSet, error)
	ReadHistory(ctx context.Context) (planner.History, error)
	CheckModels(ctx context.Context, set planner.MigrationSet, base string) (ModelCheck, error)
	// ReadModelChange reads only the repository.
	ReadModelChange(ctx context.Context, set planner.MigrationSet, base string) (ModelCheck, error)
	// FindLastRun returns the value for Outage.LastRun.
	FindLastRun(ctx context.Context) (Request, error)
	// ListRequests returns the last requests to run migrations, the newest first.
	ListRequests(ctx context.Context) ([]Request, error)
}

// StatementReader returns the rows of Supabase's history, with the statements of some versions.
type StatementReader interface {
	ReadStatements(ctx context.Context, database string, versions []string) ([]planner.HistoryRow, error)
}

// RequestLister lists requests of all commands.
type RequestLister interface {
	ListRequests(ctx context.Context, filter approval.Filter) ([]approval.Request, error)
}

// ModelCheck compares what a change adds to Prisma's models with the schema after the pending migrations.
type ModelCheck struct {
	models.Change
	Missing         []string // such as "column User.phone"
	UncheckedReason string   // sentences, with no facts about the database

	IsDuringMigration bool
}

// Candidate is a commit, with the commits from which dbbot tells what it newly brings. Those may be empty.
type Candidate struct {
	Commit    string
	Released  string   // for the files
	ModelBase string   // for the models
	Earlier   []string // between Released and Commit, the newest first

	IsBuild        bool
	HasLaterCommit bool
	ReadyAt        time.Time

	ReleasedAt       time.Time // zero if unknown
	IsReleaseAssumed bool      // Released is only the first commit that dbbot has seen
}

// Reading is what the repository and the database say about a commit.
type Reading struct {
	Facts   Facts
	HasRun  bool                      // the tool has no work left for the commit
	Missing []string                  // names of the migrations that a live build lacks
	Undone  []planner.UndoneMigration // those of Missing that somebody has undone
	Models  ModelCheck
	Err     error

	lacksHistory bool      // Err is about the migration history, and Facts has the files
	lastRunAt    time.Time // end of the last request that ran on the database before the reading
	expiresAt    time.Time
}

// Reader reads the facts for Decide during one check, whose commits share its readings. It is not safe for concurrent
// use.
type Reader struct {
	Database   string
	Folder     planner.Folder
	Source     Source
	Statements StatementReader
	Records    task.Store      // nil without a state database
	Waiting    []WaitingCommit // the last decisions of the gate

	SuspendsWhenIdle bool // only then it needs the next two
	Cache            *Cache
	Requests         RequestLister

	branch   sharedResult[planner.MigrationSet]
	history  sharedResult[planner.History]
	requests sharedResult[[]Request]

	seenFiles sharedResult[planner.SeenFiles]
}

type sharedResult[T any] struct {
	isRead bool
	value  T
	err    error
}

func (s *sharedResult[T]) readOnce(read func() (T, error)) (T, error) {
	if !s.isRead {
		s.value, s.err = read()
		s.isRead = true
	}
	return s.value, s.err
}

// ReadBranch returns the files that dbbot migrates now.
func (r *Reader) ReadBranch(ctx context.Context) (planner.MigrationSet, error) {
	return r.branch.readOnce(func() (planner.MigrationSet, error) { return r.Source.ReadFiles(ctx, "") })
}

// historyTimeout leaves a check the time to release a hotfix if the database hangs.
const historyTimeout = 25 * time.Second

func (r *Reader) readHistory(ctx context.Context) (planner.History, error) {
	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	return r.history.readOnce(func() (planner.History, error) { return r.Source.ReadHistory(ctx) })
}

// ReadFacts also describes its error in the facts, so that Decide can judge it.
func (r *Reader) ReadFacts(ctx context.Context, candidate Candidate) (Facts, error) {
	reading := r.ReadSparingly(ctx, r.newKey(candidate), time.Since(candidate.ReadyAt), func() Reading {
		return r.ReadCommit(ctx, candidate)
	})

	facts, err := reading.Facts, reading.Err
	facts.Commit = candidate.Commit
	facts.IsBuild = candidate.IsBuild
	facts.ReadyAt = candidate.ReadyAt
	facts.HasLaterCommit = candidate.HasLaterCommit

	if planner.IsFolderMissing(err) {
		facts.MissingDir = r.Folder.Dir
		return facts, nil
	}
	if reading.lacksHistory {
		facts.Outage = r.readOutage(ctx, candidate, facts.Files)
	}
	if err == nil && facts.LacksMigrations() {
		facts.Requests, err = r.requests.readOnce(func() ([]Request, error) { return r.Source.ListRequests(ctx) })
	}
	if err == nil && facts.NeedsBranch() {
		if branch, err := r.ReadBranch(ctx); err == nil && branch.UnreachableReason() == "" {
			facts.Branch = &branch
		}
	}
	if err != nil {
		facts.ReadError = ops.ErrorMessageWithHint(err, "See dbbot's log.")
	}
	return facts, err
}

func (r *Reader) newKey(c Candidate) CacheKey {
	return CacheKey{Database: r.Database, Commit: c.Commit, ModelBase: c.ModelBase, Released: c.Released}
}

// ConfirmRelease reads a database that suspends when idle again, so that no commit goes live because of an old answer.
func (r *Reader) ConfirmRelease(ctx context.Context, candidate Candidate, facts Facts) error {
	if !r.SuspendsWhenIdle || facts.Outage != nil {
		return nil
	}

	r.history = sharedResult[planner.History]{}
	reading := r.ReadCommit(ctx, candidate)
	if reading.Err != nil || !Decide(reading.Facts).IsHeld() {
		return reading.Err
	}

	r.Cache.store(r.newKey(candidate), Reading{}) // the zero value has expired
	name := planner.Commit{ID: candidate.Commit}.ShortID()
	return &ops.Error{Message: "The migrations of " + name + " are no longer applied."}
}

// ReadLiveCommit finds the migrations that live code lacks.
func (r *Reader) ReadLiveCommit(ctx context.Context, commit string) Reading {
	reading := r.ReadCommit(ctx, Candidate{Commit: commit})
	if reading.Err != nil {
		return Reading{Err: reading.Err}
	}

	missing := reading.Facts.listMissingMigrations()
	undone := reading.Facts.Status.ListUndone(reading.Facts.listDueMigrations())
	missing, undone, err := r.omitDataUndos(ctx, missing, undone)
	if err != nil {
		return Reading{Err: err}
	}
	return Reading{HasRun: len(missing) == 0, Missing: missing, Undone: undone}
}

// ReadCommit uses no cache, and reads neither the branch nor the requests. It compares the models only when the
// migrations have run.
func (r *Reader) ReadCommit(ctx context.Context, candidate Candidate) (reading Reading) {
	facts := &reading.Facts
	facts.Commit = candidate.Commit
	facts.IsBuild = candidate.IsBuild
	if candidate.Commit == "" {
		return reading
	}

	facts.Files, reading.Err = r.Source.ReadFiles(ctx, candidate.Commit)
	if reading.Err != nil {
		return reading
	}
	history, err := r.readHistory(ctx)
	if err != nil {
		return Reading{Facts: *facts, Err: err, lacksHistory: true}
	}

	reading.Err = r.compareWithHistory(ctx, candidate, history, facts)
	if reading.Err != nil || facts.LacksMigrations() {
		return reading
	}

	reading.Models, reading.Err = r.Source.CheckModels(ctx, facts.Files, candidate.ModelBase)
	reading.HasRun = reading.Err == nil
	facts.ModelBase = candidate.ModelBase
	facts.MissingObjects = reading.Models.Missing
	return reading
}

func (r *Reader) compareWithHistory(
	ctx context.Context, candidate Candidate, history planner.History, facts *Facts,
) (err error) {
	if candidate.Released != "" { // only new files are judged by the seen ones
		history.Seen, err = r.seenFiles.readOnce(func() (planner.SeenFiles, error) {
			return r.Folder.Tool.ReadSeenFiles(ctx, r.Records, r.Database)
		})
		if err != nil {
			return err
		}
	}

	facts.Status = facts.Files.CompareWith(history)
	if facts.Status.UnknownReason != nil {
		return facts.Status.UnknownReason
	}

	facts.Released, err = r.readReleasedFiles(ctx, candidate)
	if err != nil || facts.Released == nil {
		return err
	}

	facts.RestoredAlone, err = r.listRestoredAlone(ctx, facts.Files, facts.getReleasedID())
	if err == nil && facts.NeedsEarlierCommits() {
		facts.Earlier, err = r.compareOlderFiles(ctx, candidate.Earlier, history)
	}
	if reverted, _ := facts.listRevertedFiles(); err == nil && len(reverted) > 0 {
		facts.Harms, err = r.ReadHarms(ctx)
	}
	if err == nil && facts.Files.Tool.Definition().StoresStatements {
		facts.AppliedRows, err = r.readStatementsOfEdits(ctx, *facts)
	}
	return err
}

// ReadHarms returns what the reviews of the database's files have found about older code.
func (r *Reader) ReadHarms(ctx context.Context) (oldercode.Record, error) {
	if r.Records == nil {
		return oldercode.Record{}, nil
	}

	record, err := oldercode.Records.Read(ctx, r.Records, r.Database)
	return record.Value, err
}

// readStatementsOfEdits returns the value for Facts.AppliedRows. It reads nothing unless an edit would hold the commit.
func (r *Reader) readStatementsOfEdits(ctx context.Context, facts Facts) ([]planner.HistoryRow, error) {
	names := facts.listNewEdits()
	if len(names) == 0 {
		return nil, nil
	}

	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	edited := ops.Filter(facts.Status.Applied, func(m planner.Migration) bool { return slices.Contains(names, m.Name) })
	return r.Statements.ReadStatements(ctx, r.Database, ops.Map(edited, facts.Status.RecordedVersion))
}

// readReleasedFiles returns the files with which a commit is compared. If the folder has moved since the last release,
// the oldest waiting commit with the new folder stands in for that release.
func (r *Reader) readReleasedFiles(ctx context.Context, candidate Candidate) (*planner.MigrationSet, error) {
	for _, commit := range slices.Backward(slices.Concat(candidate.Earlier, []string{candidate.Released})) {
		if commit == "" {
			break
		}
		if files, err := r.Source.ReadFiles(ctx, commit); !planner.IsFolderMissing(err) {
			return keepReadableFiles(ctx, files, err)
		}
	}
	return nil, ctx.Err()
}

// listRestoredAlone returns the value for Facts.RestoredAlone.
func (r *Reader) listRestoredAlone(
	ctx context.Context, files planner.MigrationSet, releasedID string,
) ([]planner.Migration, error) {
	if r.Folder.Repository == nil {
		return nil, nil
	}

	paths, err := r.Folder.Repository.ListFilesRestoredAlone(ctx, r.Folder.Dir, releasedID, files.Commit.ID)
	return ops.Filter(files.Migrations, func(m planner.Migration) bool {
		return m.Up != nil && slices.Contains(paths, m.Up.Path)
	}), err
}

// readOlderFiles returns nil for a commit that is gone or lacks the folder, and an error if another attempt may help.
func (r *Reader) readOlderFiles(ctx context.Context, commit string) (set *planner.MigrationSet, _ error) {
	if commit == "" {
		return set, nil
	}

	files, err := r.Source.ReadFiles(ctx, commit)
	return keepReadableFiles(ctx, files, err)
}

func keepReadableFiles(
	ctx context.Context, files planner.MigrationSet, err error,
) (set *planner.MigrationSet, _ error) {
	if isServiceAway(err) {
		return nil, err
	}
	if err == nil {
		set = &files
	}
	return set, ctx.Err()
}

func (r *Reader) compareOlderFiles(
	ctx context.Context, commits []string, history planner.History,
) (statuses []planner.Status, _ error) {
	for _, commit := range commits {
		set, err := r.readOlderFiles(ctx, commit)
		if err != nil {
			return nil, err
		}
		if set != nil {
			statuses = append(statuses, set.CompareWith(history))
		}
	}
	return statuses, nil
}
