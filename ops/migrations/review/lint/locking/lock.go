// Package locking predicts which locks a statement takes, and whether it rewrites or reads all rows. Read lock.go first,
// then predict.go.
//
// Its tests are in ops/migrations/review/lint.
package locking

import "slices"

// Lock is the lock of a statement on one relation, and its work there.
type Lock struct {
	Mode     string // PostgreSQL's name without the word Lock, for example "AccessExclusive"
	Relation string // key, for example "public.orders"
	Rewrite  bool   // the statement rewrites every row
	Scan     bool   // the statement reads every row
	New      bool   // the relation does not exist yet, so nobody waits for the lock
}

// The lock modes, in ascending order of strength.
const (
	AccessShare          = "AccessShare"
	RowShare             = "RowShare"
	RowExclusive         = "RowExclusive"
	ShareUpdateExclusive = "ShareUpdateExclusive"
	Share                = "Share"
	ShareRowExclusive    = "ShareRowExclusive"
	Exclusive            = "Exclusive"
	AccessExclusive      = "AccessExclusive"
)

// Modes has the order of the parser's numbers, which begin with 1.
var Modes = []string{AccessShare, RowShare, RowExclusive, ShareUpdateExclusive, Share, ShareRowExclusive, Exclusive, AccessExclusive}

func StrongerMode(a, b string) string { return StrongestMode([]string{a, b}) }

// StrongestMode returns the strongest of the lock modes, or "" if there are none.
func StrongestMode(modes []string) string {
	compareStrength := func(a, b string) int { return slices.Index(Modes, a) - slices.Index(Modes, b) }
	return slices.MaxFunc(append([]string{""}, modes...), compareStrength)
}

func (l Lock) BlocksReads() bool { return l.Mode == AccessExclusive }

func (l Lock) BlocksWrites() bool { return StrongerMode(l.Mode, Share) == l.Mode }

// BlockedAccess returns which access the lock blocks, in words. It returns "" if others can still read and write rows.
func (l Lock) BlockedAccess() string {
	switch {
	case l.BlocksReads():
		return "reads and writes"
	case l.BlocksWrites():
		return "writes"
	}
	return ""
}

// IsCoveredBy reports whether the other lock is on the same relation, and at least as strong.
func (l Lock) IsCoveredBy(other Lock) bool {
	return other.Relation == l.Relation && StrongerMode(other.Mode, l.Mode) == other.Mode
}
