package rehearse

import (
	"errors"
	"slices"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/reverse"
	"github.com/dbbot/dbbot/ops/migrations/review/compare"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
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
