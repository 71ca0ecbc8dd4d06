// Package definition says how a migration changes existing functions, policies, views and triggers, line by line. It
// judges nothing. The old definitions come from the real database, so each line has passed a Mask. Read definition.go
// first, then difference.go and mask.go.
package definition

import (
	"cmp"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/catalog"
)

type Kind string

const (
	Function Kind = "function" // also a procedure
	Policy   Kind = "policy"
	View     Kind = "view"
	Trigger  Kind = "trigger"
)

type Action string

const (
	Replaced Action = "replaced"
	Dropped  Action = "dropped"
	Created  Action = "new" // only a policy on a table that loses another one
)

// Change is what a migration does to one definition.
type Change struct {
	Kind    Kind
	Action  Action
	Name    string // without the schema public; with the argument types if several functions have this name
	NewName string // empty unless an object with another name replaces it
	Key     string // of the function or the view, or of the table of a policy or a trigger: "public.orders"

	// Lines is empty for a dropped function or view, and if only comments, layout or hidden strings differ.
	Lines []Line
	// IsUnreadable says that the code is in a language in which dbbot cannot find secrets, so there are no lines.
	IsUnreadable bool
}

// maxPairedObjects limits the work to find the most similar successor. Each attempt compares two definitions.
const maxPairedObjects = 20

// Compare returns the changes between two readings of catalog.CopySQL. migrationSQL has the statements that ran between
// them. It omits new objects, whose SQL is in the files, and the policies and triggers of dropped tables.
func Compare(before, after *catalog.Database, migrationSQL []string) (changes []Change) {
	pairs, dropped, created := pairObjects(listObjects(before, after), listObjects(after, after))
	pairs = ops.Filter(pairs, objectPair.hasChanged)
	if len(pairs)+len(dropped) == 0 {
		return nil
	}

	mask := NewMask(migrationSQL).allowNames(before)
	for _, pair := range pairs {
		changes = append(changes, pair.describe(mask))
	}

	for _, old := range dropped {
		var pair objectPair
		pair, created = takeSuccessor(old, created, mask)
		changes = append(changes, pair.describe(mask))
	}

	for _, o := range created {
		isPolicyOfSameTable := func(old *object) bool { return old.kind == Policy && old.key == o.key }
		if o.kind == Policy && slices.ContainsFunc(dropped, isPolicyOfSameTable) {
			changes = append(changes, objectPair{after: o}.describe(mask))
		}
	}

	slices.SortStableFunc(changes, func(a, b Change) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Key, b.Key))
	})
	return changes
}

// objectPair is a definition before and after the migration. One of them is nil if it is new or dropped.
type objectPair struct{ before, after *object }

// pairObjects pairs by OID, which outlasts a rename, and then by name, which outlasts DROP and CREATE.
func pairObjects(before, after []*object) (pairs []objectPair, dropped, created []*object) {
	byOID := func(o *object) string { return o.identity }
	byName := func(o *object) string { return string(o.kind) + " " + o.key + " " + o.signature }

	for _, identify := range []func(*object) string{byOID, byName} {
		unpaired := ops.IndexBy(after, identify)

		dropped = nil
		for _, old := range before {
			present, exists := unpaired[identify(old)]
			if !exists {
				dropped = append(dropped, old)
				continue
			}
			pairs = append(pairs, objectPair{old, present})
			delete(unpaired, identify(old))
		}

		before = dropped
		after = ops.Filter(after, func(o *object) bool { return unpaired[identify(o)] != nil })
	}
	return pairs, before, after
}

// takeSuccessor pairs a dropped object with the most similar new one of its family, and returns the other new ones.
func takeSuccessor(old *object, created []*object, mask Mask) (pair objectPair, others []*object) {
	candidates := ops.Filter(created, func(o *object) bool { return o.kind == old.kind && o.family == old.family })
	pair.before = old

	fewestLines := 0
	for _, candidate := range candidates[:min(len(candidates), maxPairedObjects)] {
		lineCount := len(compareLines(old.splitLines(mask), candidate.splitLines(mask)))
		if pair.after == nil || lineCount < fewestLines {
			pair.after = candidate
			fewestLines = lineCount
		}
	}
	return pair, slices.DeleteFunc(created, func(o *object) bool { return o == pair.after })
}

// hasChanged is false if an object has only got another name.
func (pair objectPair) hasChanged() bool {
	return pair.before.sql != pair.after.sql && pair.before.fingerprint != pair.after.fingerprint
}

func (pair objectPair) describe(mask Mask) Change {
	o := cmp.Or(pair.before, pair.after)
	change := Change{Kind: o.kind, Action: Replaced, Name: o.name, Key: o.key}
	switch {
	case pair.before == nil:
		change.Action = Created
	case pair.after == nil:
		change.Action = Dropped
	case o.kind != Function && pair.after.name != o.name:
		change.NewName = pair.after.name
	}

	if change.Action == Dropped && (o.kind == Function || o.kind == View) {
		return change
	}

	change.IsUnreadable = o.isUnreadable || (pair.after != nil && pair.after.isUnreadable)
	if !change.IsUnreadable {
		change.Lines = compareLines(pair.before.splitLines(mask), pair.after.splitLines(mask))
	}
	return change
}
