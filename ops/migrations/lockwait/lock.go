// Package lockwait decides when a change may ask for the locks of its tables. While it waits in PostgreSQL's queue,
// all statements on these tables wait behind it. So it first looks who holds them. Read turn.go first.
//
// The package opens no connection. Its queries are tested in ops/migrations/apply.
package lockwait

import "slices"

// Lock is a lock that a statement needs on a table, view, index or sequence.
type Lock struct {
	Relation  string // as in SQL, with or without a schema; empty if OID is set
	OID       uint32
	Mode      string // PostgreSQL's name without the word Lock, for example "AccessExclusive"
	Statement int    // the index of the statement in its file
}

// conflictingModes has, for each lock mode, the modes for which it must wait (table 13.2 in PostgreSQL's manual).
var conflictingModes = map[string][]string{
	"AccessShare":  {"AccessExclusive"},
	"RowShare":     {"Exclusive", "AccessExclusive"},
	"RowExclusive": {"Share", "ShareRowExclusive", "Exclusive", "AccessExclusive"},
	"ShareUpdateExclusive": {
		"ShareUpdateExclusive", "Share", "ShareRowExclusive", "Exclusive", "AccessExclusive",
	},
	"Share": {
		"RowExclusive", "ShareUpdateExclusive", "ShareRowExclusive", "Exclusive", "AccessExclusive",
	},
	"ShareRowExclusive": {
		"RowExclusive", "ShareUpdateExclusive", "Share", "ShareRowExclusive", "Exclusive", "AccessExclusive",
	},
	"Exclusive": {
		"RowShare", "RowExclusive", "ShareUpdateExclusive", "Share", "ShareRowExclusive", "Exclusive",
		"AccessExclusive",
	},
	"AccessExclusive": {
		"AccessShare", "RowShare", "RowExclusive", "ShareUpdateExclusive", "Share", "ShareRowExclusive", "Exclusive",
		"AccessExclusive",
	},
}

// MustWait reports whether a lock in the wanted mode has to wait for a session that holds these modes.
func MustWait(wanted string, held []string) bool {
	return slices.ContainsFunc(held, func(mode string) bool { return slices.Contains(conflictingModes[wanted], mode) })
}
