// Package oldercode judges whether code still works after migrations that it does not know, for reverts and rollbacks.
// Read judge.go first. Package breaking follows the names, and tracker.go the keys, defaults and views. record.go
// adds what the reviews of the files have found.
//
// Its tests are in ops/migrations/release.
package oldercode

import (
	"cmp"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/breaking"
)

// Step is a file that has run, up or down.
type Step struct {
	Name string
	File *planner.File // nil if dbbot does not have it

	// IsRepair means that the file came with the older code. What it defines again therefore fits that code.
	IsRepair bool
}

// NewStep returns the step that applies a migration.
func NewStep(m planner.Migration) Step { return Step{Name: m.Name, File: m.Up} }

// Break is one reason why older code may fail.
type Break struct {
	Migration string
	Sentence  string
	IsCertain bool // code that uses the object fails

	BreaksAllCode bool // see Harm

	part         part // what has changed; without a name, the whole relation
	isComparable bool // a complete review shows whether it is a harm
}

// Compatibility says what migrations do to code that was written without them.
type Compatibility struct {
	Breaks      []Break  // the certain ones first
	UnreadFiles []string // they are missing, or dbbot could not parse them
}

// Judge returns the net effect of steps, in the order in which they ran. earlier has the migrations before them, which
// tell what a dropped index or constraint was. It may be empty, and the record may lack any step.
func Judge(earlier []planner.Migration, steps []Step, record Record) Compatibility {
	tracker := newTracker(earlier)
	c := judgeText(tracker, steps)
	fromText := c.Breaks
	for _, step := range steps {
		if review, isStored := record.findReview(step); isStored {
			c.Breaks = applyReview(c.Breaks, review, tracker.listLastingHarms(step, review, fromText))
		}
	}

	c.Breaks = sortBreaks(c.Breaks)
	return c
}

// judgeText reads only the SQL. It takes a new tracker.
func judgeText(tracker *tracker, steps []Step) (c Compatibility) {
	for _, step := range steps {
		if step.File == nil || !tracker.trackStep(step) {
			c.UnreadFiles = append(c.UnreadFiles, step.Name)
		}
	}
	c.UnreadFiles = slices.Compact(c.UnreadFiles)

	changes := slices.DeleteFunc(tracker.names.CollectChanges(), tracker.isRepaired)
	c.Breaks = slices.Concat(ops.Map(changes, newBreak), tracker.listBreaks())
	return c
}

func newBreak(change breaking.Change) Break {
	return Break{
		Migration: change.Migration, Sentence: change.String(), IsCertain: change.BreaksOlderCode(),
		part: part{relation: change.Table, name: cmp.Or(change.Name, change.Column)},
	}
}

// sortBreaks puts the certain breaks first, and removes repeats.
func sortBreaks(all []Break) (sorted []Break) {
	certain := ops.Filter(all, func(b Break) bool { return b.IsCertain })
	for _, found := range slices.Concat(certain, all) {
		if !slices.ContainsFunc(sorted, func(b Break) bool { return b.Sentence == found.Sentence }) {
			sorted = append(sorted, found)
		}
	}
	return sorted
}

// HasCertainBreak reports whether code fails that uses a changed object.
func (c Compatibility) HasCertainBreak() bool { return len(c.Breaks) > 0 && c.Breaks[0].IsCertain }

// MayBreak reports whether people must decide. It is false only if dbbot has read all files, and found nothing.
func (c Compatibility) MayBreak() bool { return len(c.Breaks)+len(c.UnreadFiles) > 0 }
