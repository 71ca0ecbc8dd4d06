package harm

import (
	"fmt"
	"time"

	"github.com/dbbot/dbbot/ops/migrations/review/compare"
)

// Measure is something that a rehearsal on all rows measures. Cards store these values.
type Measure string

const (
	Failure      Measure = "failure"
	Wait         Measure = "wait"
	DeletedRows  Measure = "deleted"
	UpdatedRows  Measure = "updated"
	InsertedRows Measure = "inserted"
)

// Subject is equal for an estimate and for its measurement. A measurement replaces the estimate's number. It cannot
// show that an UPDATE keeps the old values, so an estimate of the kind LosesData still counts.
type Subject struct {
	Measure         Measure
	Table           compare.TableKey // for rows, the root of a partition; empty for a Failure
	Step, Statement int              // of a Failure
}

// String returns a key that a card can store, or "" for the zero Subject.
func (s Subject) String() string {
	switch s.Measure {
	case "":
		return ""
	case Failure:
		return fmt.Sprintf("fails %d/%d;", s.Step, s.Statement)
	}
	return string(s.Measure) + " " + string(s.Table)
}

// Amount has the numbers of a Subject.
type Amount struct {
	Rows       int64         // 0 if an estimate has no number
	Duration   time.Duration // of a measured Wait
	Access     string        // that waits: "writes", or "reads and writes"
	IsMeasured bool
}
