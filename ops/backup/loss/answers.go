package loss

import (
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// Answer is an approver's word that a loss, or an unusual backup, was intended.
type Answer struct {
	Scope
	IsWipe       bool   // the alarm is that of the live check
	NewestBackup string // at the time of the alarm
	By           string // a person's id in Slack

	IsRegular  bool // the same tables will shrink again
	MayRelease bool // the person alone may decide that the backups from before the loss expire
}

// Accept ends the loss of the tables that an answer's message has shown, for both detectors. Other losses stay open.
func (r *Record) Accept(answer Answer) {
	newest, _ := ops.Find(r.Backups, func(b Backup) bool { return b.ID == answer.NewestBackup })
	isCovered := func(b Backup, table LostTable) bool {
		if answer.IsWipe {
			return slices.Contains(answer.Tables, table.Name) && r.belongsToWipe(b, table, answer.FoundAt)
		}
		return answer.includes(table) && b.Started.Before(newest.Started)
	}

	covered := ops.Map(answer.Tables, func(name TableName) LostTable { return LostTable{Name: name} })
	end := End{By: answer.By, Why: "it is the last one before an intended deletion", NeedsRelease: !answer.MayRelease}
	for b, table := range r.listTables() {
		if table.IsOpen() && isCovered(*b, *table) {
			table.ApprovedAt = r.Now.UTC()
			b.End = end
			covered = append(covered, *table)
		}
	}
	if answer.IsRegular {
		r.Answers.addShrinking(covered, answer.By, r.Now)
	}

	if answer.IsWipe {
		r.Live = r.Live.forgetWipe(answer.FoundAt)
	} else {
		r.Answers.AcceptBackup(newest.Started, r.Now)
	}
}

// Release precedes the removal of a backup's protection, and keeps its losses from being found again.
func (r *Record) Release(id string) {
	released, _ := ops.Find(r.Backups, func(b Backup) bool { return b.ID == id })
	if slices.ContainsFunc(released.Lost, func(table LostTable) bool { return table.RestoredAt.IsZero() }) {
		r.Answers.AcceptBackup(r.Backups[0].Started, r.Now)
	}
}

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

// addShrinking records that these losses happen regularly.
func (a *Answers) addShrinking(tables []LostTable, by string, now time.Time) {
	for _, table := range tables {
		if !a.Covers(table) {
			a.RemoveShrinking(table.Name)
			added := ShrinkingTable{Name: table.Name, IsDropped: table.IsDropped, At: now.UTC(), By: by}
			a.Shrinking = append(a.Shrinking, added)
		}
	}
}

func (a *Answers) RemoveShrinking(name TableName) {
	a.Shrinking = slices.DeleteFunc(slices.Clone(a.Shrinking), func(t ShrinkingTable) bool { return t.Name == name })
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
