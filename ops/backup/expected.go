package backup

import (
	"slices"
	"strings"
	"time"
	"unicode"
)

// ExpectedChangesFile lies beside the folders of a database's backups, because it must outlast them.
const ExpectedChangesFile = "expected.json"

// ExpectedChangesFormat is the version of that file.
const ExpectedChangesFormat = 1

// ExpectedChanges has the answers that people gave to the alarms about a database's backups.
type ExpectedChanges struct {
	Format int
	// AcceptedAt is the start of the last backup whose differences were intended. Earlier ones no longer say what is
	// usual.
	AcceptedAt time.Time        `json:",omitzero"`
	Shrinking  []ShrinkingTable `json:",omitempty"`
	// KeyOfflineAt is when an approver said that dbbot lacks the private key on purpose.
	KeyOfflineAt time.Time `json:",omitzero"`
}

// ShrinkingTable regularly loses rows, so that is no loss.
type ShrinkingTable struct {
	Name string // as in LostTable
	// IsDropped means that tables with this name, or with other digits in it, are dropped regularly.
	IsDropped bool `json:"Dropped,omitempty"`
	At        time.Time
	By        string // a person's id in Slack
}

// Accept makes a backup the first one with which newer ones are compared.
func (e *ExpectedChanges) Accept(b Backup, now time.Time) {
	started := b.Started
	if started.After(now) { // a wrong clock must not turn off the comparison
		started = now
	}
	if started.After(e.AcceptedAt) {
		e.AcceptedAt = started.UTC()
	}
}

// AddShrinking records that these losses happen regularly.
func (e *ExpectedChanges) AddShrinking(tables []LostTable, by string, now time.Time) {
	for _, table := range tables {
		if e.covers(table) {
			continue
		}

		e.RemoveShrinking(table.Name)
		added := ShrinkingTable{Name: table.Name, IsDropped: table.IsDropped, At: now.UTC(), By: by}
		e.Shrinking = append(e.Shrinking, added)
	}
}

func (e *ExpectedChanges) RemoveShrinking(name string) {
	e.Shrinking = slices.DeleteFunc(slices.Clone(e.Shrinking), func(t ShrinkingTable) bool { return t.Name == name })
}

func (e *ExpectedChanges) IsShrinking(name string) bool {
	return slices.ContainsFunc(e.Shrinking, func(t ShrinkingTable) bool { return t.Name == name })
}

// covers is false if a table that only shrinks regularly is dropped.
func (e *ExpectedChanges) covers(lost LostTable) bool {
	return slices.ContainsFunc(e.Shrinking, func(t ShrinkingTable) bool {
		if lost.IsDropped {
			return t.IsDropped && removeDigits(t.Name) == removeDigits(lost.Name)
		}
		return t.Name == lost.Name
	})
}

// removeDigits returns a table's name without its digits. Tables for different periods usually differ only in digits.
func removeDigits(name string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsDigit(r) {
			return -1
		}
		return r
	}, name)
}
