package rehearse

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/reverse"
	"github.com/dbbot/dbbot/ops/migrations/review/compare"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

// Observation is what a rehearsal has found out. The zero value stands for no rehearsal.
type Observation struct {
	Copy    Copy
	Steps   []Step        // those that have begun, in the order of the plan
	Failure *Failure      // the statement that ended the rehearsal; nil if none failed
	Gaps    gap.List      // what it has not tried, except for the files that have a Step.Gap
	Took    time.Duration // includes the creation of the copy

	// These are only set if all files have passed.
	Schema     SchemaChanges
	Comparison *compare.Report // what the files change for the application; nil if a gap prevented that
	Effects    *lint.Effects   // on the rows of small tables; nil unless dbbot could compare them
	Reverses   reverse.Set     // empty unless Options.PreparesReverses is set

	// SchemaReverses are by step, like Reverses. They stay if a file loses its reverse because of its values.
	SchemaReverses []*reverse.SchemaReverse

	// WrittenRows has the counts of RehearseOnRows by table, with its partitions. It is nil if dbbot could not count.
	WrittenRows map[string]lint.WrittenRows
	// MeasuredWaits are those of the application's statements in RehearseOnRows, by table without its schema.
	MeasuredWaits map[string]time.Duration

	scannedTables []string // keys of the tables whose rows the files have read
}

// Copy describes the database in which the files ran.
type Copy struct {
	Place   Place
	Server  string // for people: "the same server"; empty if there was no copy
	Version int    // of that server, such as 150018
	Rows    Rows
	RowsAt  time.Time // when the real database had these rows; zero if unknown

	HadRealRights bool // the files ran as the real role, and all objects had their owners and privileges

	roundTrip time.Duration // the shortest time in which it has answered
}

// Place is the kind of server that has a copy.
type Place int

const (
	SeparateServer  Place = iota // that of rehearsal_url or restore_url, or a provider's branch
	TemporaryServer              // dbbot has started it for this rehearsal
	LiveServer
)

// Rows says which rows a copy has.
type Rows int

const (
	NoRows      Rows = iota
	SmallTables      // the present rows of all tables that the files use
	AllRows          // those of a backup, a branch or the database of rehearsal_url
)

func (c Copy) HasRows() bool { return c.Rows != NoRows }

// HasPassedOnLiveRows reports whether the files have succeeded on the present rows of all tables that they use. After
// any other result on these rows, the observation keeps the copy without rows.
func (o Observation) HasPassedOnLiveRows() bool { return o.Copy.Rows == SmallTables }

// SchemaChanges are those of all files together.
type SchemaChanges struct {
	Changes        []Change
	ChangedColumns map[string]bool // see snapshot.CompareColumns; nil if a file was not applied
	KeptColumns    map[string]bool // see snapshot.FindKeptColumns
}

type Change struct {
	Action Action
	Kind   string // "column"
	Name   string // "orders.note", with the schema unless that is public
}

// Action says how an object changed.
type Action string

const (
	Added   Action = "new"
	Removed Action = "dropped"
	Altered Action = "changed"
)

// Step is the trace of one file.
type Step struct {
	Gap        *gap.Gap // why the file did not run; later files were rehearsed anyway
	Statements []Statement
	WholeFile  *Statement // the trace of a file that could not be parsed
}

func (s Step) WasSkipped() bool { return s.Gap != nil }

// Statement is the trace of one statement.
type Statement struct {
	Traced bool // Trace is valid; otherwise the linter uses its rules
	Trace  lint.StatementTrace
	Took   time.Duration
}

type Failure struct {
	Step      int
	Statement int // index in the file; the number of statements if the COMMIT failed; -1 for the file as a whole
	Line      int // 0 if unknown
	Column    int
	Code      string // SQLSTATE
	Message   string // PostgreSQL's, without row values
	Hint      string
	Certain   bool     // the statement would fail in the real database, too
	Doubt     *gap.Gap // why it might not; nil if Certain

	IsOnLiveRows  bool // it failed on a copy of small tables
	DependsOnRows bool // such a copy may give another result in the next plan

	Rows *OffendingRows // the rows that the statement conflicts with, if RehearseOnRows has found them

	serverError    *pgconn.PgError // may have row values
	columnName     string          // of the column that PostgreSQL names; may be empty
	insideFunction bool            // it failed in a function or a DO block

	neededTables []string // names of the tables in which the statement may have missed a row
	isOfWrite    bool     // the statement may write rows
	absentData   string   // see findAbsentData
}

// StatementAt returns the trace of a statement. It returns false if the linter must use its rules instead.
func (o Observation) StatementAt(stepIndex, statementIndex int) (_ Statement, isTraced bool) {
	if stepIndex >= len(o.Steps) || statementIndex >= len(o.Steps[stepIndex].Statements) {
		return Statement{}, false
	}
	s := o.Steps[stepIndex].Statements[statementIndex]
	return s, s.Traced
}

func (o Observation) allStepsPassed() bool { return o.Failure == nil && !o.hasRefusedStep() }

func (o Observation) hasRefusedStep() bool { return slices.ContainsFunc(o.Steps, Step.WasSkipped) }

// newErrorGap omits the cause of the error, which may have row values.
func newErrorGap(kind gap.Kind, err error) *gap.Gap {
	if worded, hasWords := errors.AsType[*ops.Error](err); hasWords {
		return &gap.Gap{Kind: kind, Err: &ops.Error{Message: worded.Message, Hint: worded.Hint}}
	}
	return gap.New(kind)
}

// record is an observation with what later attempts need of it.
type record struct {
	Observation

	largeTableBytes int64 // of the tables that the files use, if they were too large for a fresh copy

	stoppedAt   *Failure  // like Failure, but also if its cause is in the copy
	usedTables  []string  // keys of the tables that the files have scanned or written
	rowVersions string    // of these tables, with HasPassedOnLiveRows
	timedOutAt  time.Time // when the files reached their time limit on small tables
	settingsSQL string    // of the session in which the files ran
	unreadViews []string  // names of the materialized views that need no refresh
}

// clone returns a copy in which the failure and the usage of the live statements can change.
func (r record) clone() record {
	if r.Failure != nil {
		r.Failure = new(*r.Failure)
	}
	if r.Comparison != nil {
		r.Comparison = new(*r.Comparison)
	}
	return r
}

// RemoveWaitingSteps leaves the trace of the steps after them. If a waiting step has not run, a failure says nothing
// about these.
func (o *Observation) RemoveWaitingSteps(waiting []lint.ParsedStep) {
	stopAt := func(step int, stop *gap.Gap) {
		stop.File = waiting[step].Step.Migration.Name
		o.Failure = nil
		o.Gaps.Set(gap.Stopped, stop)
	}

	begunCount := min(len(waiting), len(o.Steps))
	skipped := slices.IndexFunc(o.Steps[:begunCount], Step.WasSkipped)
	switch {
	case skipped >= 0:
		stopAt(skipped, &gap.Gap{Kind: gap.WaitingSkipped, Next: o.Steps[skipped].Gap})
	case o.Failure != nil && o.Failure.Step < len(waiting):
		stopAt(o.Failure.Step, &gap.Gap{Kind: gap.WaitingFailed, Message: o.Failure.Message})
	case o.Failure != nil:
		o.Failure = new(*o.Failure)
		o.Failure.Step -= len(waiting)
	}
	o.Steps = o.Steps[begunCount:]
}

// TableWait is how long a migration keeps other sessions from using a table.
type TableWait struct {
	Relation string // for example "public.orders"; only "orders" if the files have not written it
	Access   string // what waits: "writes", or "reads and writes"
	Duration time.Duration
}

// minRowLockWait is the shortest wait that counts for a table without a lock. A shorter one may come from a busy
// server, not from locked rows.
const minRowLockWait = time.Second

// TableWaits returns the longest wait for each table, the longest first. A transaction keeps its locks until it ends,
// so the statements after the one that took the lock count, too. Where the application's own statements ran at the same
// time, their waits count instead.
func (o *Observation) TableWaits() (waits []TableWait) {
	blockedReads := o.measureLocks(locking.AccessExclusive)
	rowLockWaits := maps.Clone(o.MeasuredWaits)
	for relation, duration := range o.measureLocks(locking.Share) {
		wait := TableWait{Relation: relation, Access: "writes", Duration: duration}
		// A moment without reads, such as after a long CREATE INDEX, does not make the whole wait one of reads.
		if blockedReads[relation] > min(duration/2, lint.MinWarningWait) {
			wait.Access = "reads and writes"
		}
		_, name := schema.SplitKey(relation)
		delete(rowLockWaits, name)
		if measured, isMeasured := o.MeasuredWaits[name]; isMeasured {
			wait.Duration = measured
		}
		waits = append(waits, wait)
	}
	for name, measured := range rowLockWaits {
		if measured >= minRowLockWait {
			waits = append(waits, TableWait{Relation: o.findWrittenTable(name), Access: "writes", Duration: measured})
		}
	}
	slices.SortFunc(waits, func(a, b TableWait) int {
		return cmp.Or(cmp.Compare(b.Duration, a.Duration), cmp.Compare(a.Relation, b.Relation))
	})
	return waits
}

// findWrittenTable returns the key of a table with this name, or else the name.
func (o *Observation) findWrittenTable(name string) string {
	hasName := func(key string) bool { return strings.HasSuffix(key, "."+name) }
	key, _ := ops.Find(slices.Sorted(maps.Keys(o.WrittenRows)), hasName)
	return cmp.Or(key, name)
}

// measureLocks returns the longest time for which a transaction holds each relation in minMode or a stronger one.
func (o *Observation) measureLocks(minMode string) map[string]time.Duration {
	longest := map[string]time.Duration{}
	for _, step := range o.Steps {
		held := map[string]time.Duration{} // by the open transaction
		for _, s := range step.Statements {
			maps.DeleteFunc(held, func(key string, _ time.Duration) bool { return s.Trace.HeldModes[key] == "" })
			for _, lock := range s.Trace.Locks {
				if _, isHeld := held[lock.Relation]; !isHeld && locking.StrongerMode(lock.Mode, minMode) == lock.Mode {
					held[lock.Relation] = 0
				}
			}
			for relation := range held {
				held[relation] += max(0, s.Took-o.Copy.roundTrip)
				longest[relation] = max(longest[relation], held[relation])
			}
		}
	}
	return longest
}

// StatementTime returns how long all statements took together, without the network.
func (o *Observation) StatementTime() (total time.Duration) {
	for _, step := range o.Steps {
		for _, s := range step.Statements {
			total += max(0, s.Took-o.Copy.roundTrip)
		}
		if step.WholeFile != nil {
			total += step.WholeFile.Took
		}
	}
	return total
}
