package restore

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
)

// MaxListed limits the number of tables or sessions in a preview.
const MaxListed = 20

func TruncateList[T any](items []T) []T { return items[:min(len(items), MaxListed)] }

// FormatReason formats the reason of a failure, in PostgreSQL's own words if possible.
func FormatReason(failure error) string {
	object := NewIncompleteObject("", "", "", failure)
	if object.SQLState != "" {
		return object.Why + " (" + object.SQLState + ")"
	}
	return ops.RedactedExcerpt(failure.Error())
}

func NewIncompleteObject(name, state, repairSQL string, failure error) backup.IncompleteObject {
	object := backup.IncompleteObject{Object: ops.Printable(name, MaxMessageLength), State: state, RepairSQL: repairSQL}
	if serverError, ok := errors.AsType[*pgconn.PgError](failure); ok {
		object.Why = ops.RedactedExcerpt(serverError.Message)
		object.SQLState = serverError.Code
	}
	return object
}

// ErrCommitUnconfirmed means that a restore in place has replaced either everything or nothing.
var ErrCommitUnconfirmed = fmt.Errorf("the commit has no reply: %w", ops.ErrOutcomeUnclear)

type OrphanedRunOutcome struct {
	IsFinished      bool     // the restore was completed, so the database Name exists
	Name            string   // the restored database, or the live one that it replaced
	RetainedName    string   // the former live database; empty if the restore made a new one
	IncompleteCount int      // number of incomplete objects and tables
	Repairs         []string // what CleanUpAndFindRestoreOutcome has repaired, one sentence each
}

// MaxMessageLength limits a quoted message of a server or program, in characters.
const MaxMessageLength = 400

// Report describes what a restore did, even if it failed.
type Report struct {
	Name         string   // the restored database; empty if there is none
	RetainedName string   `json:"Kept"`  // the former live database, closed for connections; empty if there was none
	CreatedRoles []string `json:"Roles"` // roles that the restore has created and that still exist
	Problems     []string `json:"Found"` // damage of the backup, one sentence each; then there is no restored database
	// IncompleteTables describes tables without all their rows, one sentence each. It is the most important part of a
	// report.
	IncompleteTables  []string                  `json:"Missing,omitempty"`
	IncompleteObjects []backup.IncompleteObject `json:"LeftOut,omitempty"`
	Notes             []string                  // one sentence each
	// what a failed restore could not remove, one sentence each
	Leftovers []string `json:"Left"`
	Took      time.Duration
	IsInPlace bool `json:"RowsOnly,omitempty"` // the application was replaced inside the live database
	// RemovedUsers is how many accounts at Supabase the users of the backup have replaced.
	RemovedUsers int64 `json:",omitempty"`
	// CopiedTables has the only tables with rows in a partial copy.
	CopiedTables []string `json:",omitempty"`
	// WithoutRows are the tables that are empty, because the backup leaves out their rows.
	WithoutRows backup.OmittedTables `json:",omitempty"`

	// RetainedIsUndone means that the database RetainedName has the restored data, as after an undo.
	RetainedIsUndone bool `json:"-"`

	ExcludedRows string `json:"-"` // the sentence in IncompleteTables about rows that no dump contains

	ExcludedTables []string `json:"-"` // the tables of ExcludedRows, with their schemas
}

// AddLeftover reports that something could not be removed, if err is not nil. It returns err.
func (r *Report) AddLeftover(subject string, err error) error {
	if err != nil {
		r.Leftovers = append(r.Leftovers, subject+" could not be deleted. dbbot tries again at its next start.")
	}
	return err
}

// RecordAndExplainDamage adds the damage of the backup to the report and returns an error that explains it. It returns
// any other error unchanged.
func (r *Report) RecordAndExplainDamage(err error) error {
	problems, other := SplitDamage(err)
	if other != nil {
		return other
	}
	r.Problems = append(r.Problems, problems...)
	return &ops.Error{
		Message: "The backup cannot be restored. " + strings.Join(problems, " "),
		Hint:    "Try another backup. /db backup list shows the verified ones.", Cause: err,
	}
}

func JoinNames(names []string) string {
	return strings.Join(ops.Map(slices.Sorted(slices.Values(names)), ops.PrintableName), ", ")
}
