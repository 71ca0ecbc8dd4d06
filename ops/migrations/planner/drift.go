package planner

import (
	"cmp"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

// Drift is how the application's objects differ from the schema that dbbot has recorded.
type Drift struct {
	Since                     time.Time
	SinceRequest              int64 // 0 if a background check has recorded the schema
	Created, Dropped, Changed []DriftedObject
	UncomparedReason          string // sentences that say why changes may be missing; empty if all was compared
}

type DriftedObject struct {
	Name   string // for example "table public.orders"
	Sum    string // of its present definition; empty if it was dropped
	Detail string // for example "row security: on → off"; may be empty

	IsHarmless bool // it was created, and changes neither who may do what, nor what a write does
}

// AcceptedObjectPrefix begins the name of an AcceptedDifference that is a DriftedObject.
const AcceptedObjectPrefix = "object: "

func (d Drift) Objects() []DriftedObject { return slices.Concat(d.Dropped, d.Changed, d.Created) }

func (d Drift) IsEmpty() bool { return len(d.Objects()) == 0 }

// IsProblem is false if the drift is only worth a note.
func (d Drift) IsProblem() bool {
	return slices.ContainsFunc(d.Objects(), func(o DriftedObject) bool { return !o.IsHarmless })
}

func DescribeObjects(objects []DriftedObject) []string {
	return ops.Map(objects, func(o DriftedObject) string {
		if o.Detail == "" {
			return ops.PrintableName(o.Name)
		}
		return ops.PrintableName(o.Name) + " (" + o.Detail + ")"
	})
}

// Position changes with each migration. One that runs out of order changes only the count.
type Position struct {
	Version string `json:"version"`
	Count   int    `json:"count"`
}

func (h History) Position() Position {
	rows := ops.Filter(h.Rows, func(row HistoryRow) bool { return row.RolledBack == nil })
	return Position{Version: MigrationSet{Tool: h.Tool}.CompareWith(h).CurrentVersion, Count: len(rows) + len(h.Prisma8.Ledger)}
}

// ListAppliedNames has the order of the rows. It gives the version of a migration whose name the tool does not store.
func (h History) ListAppliedNames() (names []string) {
	for _, row := range h.Rows {
		if row.RolledBack == nil && !row.IsUndone {
			names = append(names, cmp.Or(row.Name, row.Version))
		}
	}
	return append(names, ops.Map(h.Prisma8.Ledger, func(row Prisma8LedgerRow) string { return row.Name })...)
}

// ToState returns the position as a history whose entries are only counted.
func (p Position) ToState(tool Tool) toolhistory.State {
	table := toolhistory.Table{Tool: string(tool), Rows: &toolhistory.Rows{Count: p.Count, Sum: p.Version}}
	if tool.Definition().StoresOnlyVersion && p.Count > 0 {
		table.Entries = []string{p.Version}
	}
	return toolhistory.State{Tables: []toolhistory.Table{table}}
}
