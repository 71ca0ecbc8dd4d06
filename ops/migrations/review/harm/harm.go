// Package harm describes what migration files would do to a database and its application. Several detectors can find
// the same harm, so Merge keeps one of each. Package review makes the list, and has the tests.
package harm

import (
	"fmt"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/compare"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
)

// Kind says what goes wrong. The linter defines the kinds, because each of its rules declares one.
type Kind = lint.HarmKind

const (
	Fails           = lint.Fails
	LosesData       = lint.LosesData
	BreaksQueries   = lint.BreaksQueries
	BreaksOlderCode = lint.BreaksOlderCode
	ChangesAccess   = lint.ChangesAccess
	Other           = lint.OtherHarm
	Blocks          = lint.Blocks
)

// Evidence says how dbbot knows of a harm. A greater value is better.
type Evidence int

const (
	Predicted Evidence = iota + 1 // from the SQL and the catalogue, or from a copy that may mislead
	Compared                      // the catalogues before and after a rehearsal differ
	Observed                      // PostgreSQL has refused a statement, or has counted the rows
)

// Detector is the part of the review that has found a harm.
type Detector int

const (
	Linter       Detector = iota + 1 // with the findings that the rehearsal hands to it
	Rehearsal                        // runs the files
	Probes                           // use made-up rows as each role
	Statements                       // plans the recorded statements of the application
	Catalogue                        // compares keys and columns
	Restrictions                     // finds values that PostgreSQL refuses afterwards
	Names                            // follows dropped and renamed objects through the SQL
	Comments                         // reads Prisma's warnings
)

// Harm is one thing that goes wrong if the files run.
type Harm struct {
	Kind     Kind
	Object   compare.Object // a function has no table; zero if only the statement identifies the harm
	File     string         // the migration's name; empty if it may be any of several
	Evidence Evidence
	Detector Detector

	// Level is the harm's share of the verdict. It is zero if the file allows the harm, or if nothing shows that it
	// affects the live release. It may still affect a revert.
	Level ops.Severity
	// DependsOnRows keeps a failure from requiring more approvals. Otherwise a new row could invalidate an approval.
	DependsOnRows bool

	Subject Subject // zero if no rehearsal can measure the harm
	Amount  Amount

	// Finding has the position, the rule and the sentences. Other detectors have their own field for the latter.
	Finding        lint.Finding
	Failure        *rehearse.Failure // of the detector Rehearsal, with its offending rows
	AccessFailures []compare.AccessFailure
	Statements     []compare.LiveStatement // with the same cause, the most frequent first

	Repeats List // the same harm, as other detectors have found it
}

// IsWarning reports whether people must read the harm before they decide.
func (h Harm) IsWarning() bool { return h.Level >= ops.Warning }

// identity is equal for harms that may be the same.
type identity struct {
	kind            Kind
	object          compare.Object
	step, statement int
}

func (h Harm) identify() identity {
	if h.Object == (compare.Object{}) || h.Kind == Fails {
		return identity{kind: h.Kind, step: h.Finding.Step, statement: h.Finding.Statement}
	}
	return identity{kind: h.Kind, object: h.Object}
}

// Merge returns each harm once, with its best evidence and its worst level. Of equal evidence, it keeps the first.
// One detector never repeats itself, and only a warning can stand for another harm.
func Merge(found List) (merged List) {
	bestIndexes := map[identity]int{}
	for i, h := range found {
		best, exists := bestIndexes[h.identify()]
		if h.IsWarning() && (!exists || h.Evidence > found[best].Evidence) {
			bestIndexes[h.identify()] = i
		}
	}

	found = slices.Clone(found)
	var keptIndexes []int
	for i, h := range found {
		best, exists := bestIndexes[h.identify()]
		if !exists || h.Detector == found[best].Detector {
			keptIndexes = append(keptIndexes, i)
			continue
		}
		found[best].Level = max(found[best].Level, h.Level)
		found[best].Repeats = append(found[best].Repeats, h)
	}
	return ops.Map(keptIndexes, func(i int) Harm { return found[i] })
}

// List has the harms of one review.
type List []Harm

// WithRepeats undoes Merge, for readers that need all evidence. The levels stay raised.
func (l List) WithRepeats() List { return l.searchWithRepeats(func(Harm) bool { return true }) }

func (l List) searchWithRepeats(matches func(Harm) bool) (found List) {
	for _, h := range l {
		repeats := ops.Filter(h.Repeats, matches)
		if h.Repeats = nil; matches(h) {
			found = append(found, h)
		}
		found = append(found, repeats...)
	}
	return found
}

func (l List) OfKind(kind Kind) List {
	return ops.Filter(l, func(h Harm) bool { return h.Kind == kind })
}

// OfDetector returns what one detector has found, including the repeats.
func (l List) OfDetector(detector Detector) List {
	return l.searchWithRepeats(func(h Harm) bool { return h.Detector == detector })
}

func (l List) OfFile(name string) List {
	return l.searchWithRepeats(func(h Harm) bool { return h.File == name })
}

func (l List) ListWarnings() List { return ops.Filter(l, Harm.IsWarning) }

func (l List) WorstLevel() (worst ops.Severity) {
	for _, h := range l {
		worst = max(worst, h.Level)
	}
	return worst
}

// NeedsMoreApprovals reports whether the policy's count for severe changes applies.
func (l List) NeedsMoreApprovals() bool {
	isSevere := func(h Harm) bool { return h.Level == ops.Critical && !h.DependsOnRows }
	return slices.ContainsFunc(l.WithRepeats(), isSevere)
}

// NeedsBackup reports whether data is lost, also if the file allows that.
func (l List) NeedsBackup() bool { return len(l.OfKind(LosesData)) > 0 }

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
