package loss

import (
	"slices"
	"time"
)

// Answers has what approvers have said about a database for the future.
type Answers struct {
	// AcceptedAt is the start of the last backup whose differences were intended. Earlier ones no longer say what is
	// usual.
	AcceptedAt time.Time        `json:",omitzero"`
	Shrinking  []ShrinkingTable `json:",omitempty"`
}

// ShrinkingTable regularly loses rows, so that is no loss.
type ShrinkingTable struct {
	Name TableName
	// IsDropped means that tables with this name, or with other digits in it, are dropped regularly.
	IsDropped bool `json:"Dropped,omitempty"`
	At        time.Time
	By        string // a person's id in Slack
}

// AcceptBackup makes the backup with this start the first one with which newer ones are compared.
func (a *Answers) AcceptBackup(started, now time.Time) {
	if started.After(now) { // a wrong clock must not turn off the comparison
		started = now
	}
	if started.After(a.AcceptedAt) {
		a.AcceptedAt = started.UTC()
	}
}

// AddShrinking records that these losses happen regularly.
func (a *Answers) AddShrinking(tables []LostTable, by string, now time.Time) {
	for _, table := range tables {
		if a.Covers(table) {
			continue
		}

		a.RemoveShrinking(table.Name)
		added := ShrinkingTable{Name: table.Name, IsDropped: table.IsDropped, At: now.UTC(), By: by}
		a.Shrinking = append(a.Shrinking, added)
	}
}

func (a *Answers) RemoveShrinking(name TableName) {
	a.Shrinking = slices.DeleteFunc(slices.Clone(a.Shrinking), func(t ShrinkingTable) bool { return t.Name == name })
}

func (a *Answers) IsShrinking(name TableName) bool {
	return slices.ContainsFunc(a.Shrinking, func(t ShrinkingTable) bool { return t.Name == name })
}

// Covers reports whether a loss is regular. Dropping a table that only shrinks regularly is not.
func (a *Answers) Covers(lost LostTable) bool {
	return slices.ContainsFunc(a.Shrinking, func(t ShrinkingTable) bool {
		if lost.IsDropped {
			return t.IsDropped && t.Name.WithoutDigits() == lost.Name.WithoutDigits()
		}
		return t.Name == lost.Name
	})
}
