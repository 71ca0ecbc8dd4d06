package restore

import (
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
)

// UnsavedTable is a table whose rows the restored backup lacks, so that they stay behind in the replaced database.
// It is stored in marks, so the keys must stay.
type UnsavedTable struct {
	Name     string `json:"name"`            // with its schema, and without quotes
	WasEmpty bool   `json:"empty,omitempty"` // when the database was replaced

	// Partitions have its rows after a restore in place, which saves no partitioned table. Their names are quoted.
	Partitions []string `json:"partitions,omitempty"`
}

// UnsavedRows says which rows of a replaced database the restore has not brought back.
type UnsavedRows struct {
	Tables backup.OmittedTables // only their names are set
	// CopyCommands are lines for a shell that copy the rows into the live database. They are empty if it cannot be
	// read, and omit the tables that it no longer has.
	CopyCommands []string

	Fault error // why dbbot could not find out the tables
}

// NewUnsavedTables takes names with their schemas.
func NewUnsavedTables(names []string) []UnsavedTable {
	return ops.Map(names, func(name string) UnsavedTable { return UnsavedTable{Name: name} })
}

// ListUnsavedTables returns the tables of Preview.WithoutRows.
func (d DataLoss) ListUnsavedTables() []UnsavedTable {
	return ops.Map(d.EmptiedTables, func(table TableChange) UnsavedTable {
		return UnsavedTable{Name: table.Name, WasEmpty: table.LiveRows == 0 && !table.IsEstimate}
	})
}

// ListUnsavedAfterUndo returns the tables for the mark that an undo writes. The replaced database is live again then,
// so its empty tables can get rows before the restore is redone.
func (m Mark) ListUnsavedAfterUndo() []UnsavedTable {
	return ops.Map(m.Unsaved, func(table UnsavedTable) UnsavedTable { return UnsavedTable{Name: table.Name} })
}

// ListUnsavedTables returns the tables with rows that the restore has not brought back. Marks of 0.18 do not record
// them, so readBackup is then asked for the restored backup.
func (r RetainedDatabase) ListUnsavedTables(readBackup func(backup.ID) (backup.Backup, error)) ([]UnsavedTable, error) {
	switch {
	case r.IsUndone:
		return nil, nil
	case r.Mark.HasUnsavedList || len(r.Mark.Unsaved) > 0:
		return ops.Filter(r.Mark.Unsaved, func(table UnsavedTable) bool { return !table.WasEmpty }), nil
	}

	restored, err := readBackup(r.BackupID)
	return NewUnsavedTables(restored.WithoutRows.ListNames()), err
}
