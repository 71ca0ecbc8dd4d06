package postgres

import (
	"slices"

	"github.com/dbbot/dbbot/ops"
)

// VacuumBlocker is a transaction, replica or slot for which PostgreSQL keeps old row versions. VACUUM removes no row that was
// deleted after the blocker began.
type VacuumBlocker struct {
	Kind         VacuumBlockerKind `json:"kind"`
	Name         string            `json:"name"`      // pid, or the name of the prepared transaction, replica or slot
	XIDAge       int64             `json:"age"`       // in transactions
	HeldFor      ops.Duration      `json:"held"`      // since the transaction began; 0 for replicas and slots, where it is unknown
	IsUnreadSlot bool              `json:"unread"`    // a slot without a reader
	CatalogOnly  bool              `json:"catalogue"` // a logical slot: it keeps only old rows of the system catalogues
	Session      Session           `json:"session"`   // set if Kind is VacuumBlockerSession
}

type VacuumBlockerKind string

// The kinds of VacuumBlocker. With hot_standby_feedback on, a replica tells its primary which old rows its queries still read.
// The primary keeps these rows through the replica's slot, or for the replica itself if it has no slot.
const (
	VacuumBlockerSession  VacuumBlockerKind = "session"
	VacuumBlockerPrepared VacuumBlockerKind = "prepared transaction"
	VacuumBlockerReplica  VacuumBlockerKind = "replica"
	VacuumBlockerSlot     VacuumBlockerKind = "slot"
)

// minOverdueXIDAge is the age in transactions from which a blocker without a start time counts as overdue. A healthy replica
// is only a few seconds behind. The value is dbbot's own choice.
const minOverdueXIDAge = 100_000

// isOverdue reports whether the blocker has lasted longer than a transaction should, or whether VACUUM has run since it began
// on a table of late and had to leave dead rows there. tablesWithDeadRows are tables with many dead rows.
func (v VacuumBlocker) isOverdue(t Thresholds, tablesWithDeadRows []VacuumTable) bool {
	if v.HeldFor == 0 {
		return v.XIDAge >= minOverdueXIDAge || v.IsUnreadSlot && len(tablesWithDeadRows) > 0
	}
	wasVacuumedSince := func(table VacuumTable) bool { return table.SinceVacuum > 0 && table.SinceVacuum < v.HeldFor }
	return v.HeldFor >= ops.Duration(t.TransactionWarning) || slices.ContainsFunc(tablesWithDeadRows, wasVacuumedSince)
}

// describe names the blocker in words that fit into a sentence.
func (v VacuumBlocker) describe() string {
	name := ops.Printable(v.Name, maxNameLength)
	switch {
	case v.Kind == VacuumBlockerReplica:
		return "a query on the replica " + name
	case v.Kind == VacuumBlockerSlot && v.IsUnreadSlot:
		return "the slot " + name + ", which is inactive,"
	case v.CatalogOnly:
		return "the slot " + name + ", whose consumer is behind,"
	case v.Kind == VacuumBlockerSlot:
		return "a query on the replica of the slot " + name
	case v.Kind == VacuumBlockerPrepared:
		return "the prepared transaction " + name
	}
	return "session " + name
}

func (v VacuumBlocker) releaseHint() ops.Text {
	switch {
	case v.Kind == VacuumBlockerPrepared:
		return ops.Textf("To roll it back: %v To commit it, use COMMIT PREPARED.",
			ops.SQL(PreparedTransaction{Name: v.Name}.RollbackSQL()))
	case v.Kind == VacuumBlockerSlot && v.IsUnreadSlot:
		return ops.Textf("Restart its consumer, or drop the slot: %v", ops.SQL(Slot{Name: v.Name}.DropSQL()))
	case v.CatalogOnly:
		return ops.Words("Let its consumer catch up.")
	case v.Kind == VacuumBlockerSlot, v.Kind == VacuumBlockerReplica:
		return ops.Words("End the longest query there. With hot_standby_feedback = off, the replica cancels such queries itself.")
	}
	return ops.Words("VACUUM can remove them after its transaction ends.")
}
