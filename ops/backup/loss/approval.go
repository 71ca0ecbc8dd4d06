package loss

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// Approved says what approved requests can have removed without counting it.
type Approved struct {
	Rows                bool // of any table, as by a restore
	Removals            []Removal
	History, Privileges bool
}

func (a Approved) Add(b Approved) Approved {
	return Approved{
		Rows:       a.Rows || b.Rows,
		Removals:   slices.Concat(a.Removals, b.Removals),
		History:    a.History || b.History,
		Privileges: a.Privileges || b.Privileges,
	}
}

// Removal names the tables that a statement can have emptied, dropped or replaced.
type Removal struct {
	Schema, Table string // an empty one stands for any

	// These say which foreign keys pass it on: those with ON DELETE CASCADE, or all.
	IsDelete, TruncatesCascade bool
}

func (r Removal) hasTable(name TableName) bool {
	schema, table, _ := strings.Cut(string(name), ".")
	return cmp.Or(r.Schema, schema) == schema && cmp.Or(r.Table, table) == table
}

// mayHaveEmptied takes a zero estimate for a dropped table.
func (a Approved) mayHaveEmptied(table TableName, estimate Estimate) bool {
	names := append(ops.Map(estimate.Relatives, ParseTableName), table)
	return a.Rows || slices.ContainsFunc(a.Removals, func(r Removal) bool {
		passesOn := func(key Reference) bool {
			return r.hasTable(ParseTableName(key.SQLName)) && (r.TruncatesCascade || (r.IsDelete && key.Cascades))
		}
		return slices.ContainsFunc(names, r.hasTable) || slices.ContainsFunc(estimate.Referenced, passesOn)
	})
}

// Change is what an approved request has done to the data.
type Change struct {
	At                time.Time // its end, or the present if it still runs
	Counted           ops.RowBalance
	MayRemove         Approved
	MayReturnRows     bool // it has not counted them
	HasRestoredBackup bool

	// BatchLimits has the most rows that it can have deleted in batches since StartedAt, by table.
	BatchLimits map[TableName]int64
	StartedAt   time.Time
}

// UnknownRows is the limit for a table whose deleted rows nobody has counted.
const UnknownRows = 1 << 40

// explainByBatches allows for a backup in the middle of a run, so a part of the deleted rows explains a loss too.
func (c Changes) explainByBatches(lost LostTable, from, to time.Time) bool {
	var limit int64
	for _, change := range c {
		if change.StartedAt.Before(to) && change.At.After(from) {
			limit += change.BatchLimits[lost.Name]
		}
	}
	return limit > 0 && !lost.IsDropped && lost.RowsBefore-lost.Rows-limit < minRowDifference
}

// Changes has the oldest first.
type Changes []Change

// SumApproved returns what any of the changes can have removed.
func (c Changes) SumApproved() (all Approved) {
	for _, change := range c {
		all = all.Add(change.MayRemove)
	}
	return all
}

// explain decides whether approved requests have deleted a table's missing rows. estimate is nil if they are counted.
//
// Of counted rows, only the few that an application deletes meanwhile may be unexplained. A far larger deletion
// explains nothing, because most of its rows were not among the counted ones. Of estimated rows, half are enough, and
// so is a request that has not counted its rows, if it can have removed those of this table.
func (c Changes) explain(lost LostTable, estimate *Estimate) bool {
	names := []TableName{lost.Name}
	if estimate != nil {
		names = append(names, ops.Map(estimate.Relatives, ParseTableName)...)
	}

	var deleted, maybeDeleted int64
	for _, change := range c {
		if change.MayReturnRows {
			deleted = 0
		}
		for _, name := range names {
			deleted += change.Counted.Deleted[string(name)]
		}
		maybeDeleted += change.Counted.MaybeDeleted
	}

	missing := lost.RowsBefore - lost.Rows
	switch {
	case estimate != nil && c.SumApproved().mayHaveEmptied(lost.Name, *estimate):
		return true
	case lost.IsDropped:
		return false
	case estimate != nil:
		return 2*(deleted+maybeDeleted) >= missing
	}
	return missing-deleted < min(minRowDifference, deleted) && deleted <= 2*missing
}

// ApplyChanges ends the losses that approved requests explain. It also notes if such rows may have returned since,
// because losing them again is new.
func (r *Record) ApplyChanges(changes Changes) {
	for b, table := range r.listTables() {
		if !b.IsCompared {
			continue
		}

		newer, _ := ops.Find(r.Backups, func(newer Backup) bool { return !newer.Started.After(table.FoundAt) })
		between := ops.Filter(changes, func(change Change) bool {
			return !change.At.Before(b.Started) && !change.At.After(newer.Started)
		})
		isInBatches := changes.explainByBatches(*table, b.Started, newer.Started)
		if table.IsOpen() && (isInBatches || Changes(between).explain(*table, nil)) {
			table.ApprovedAt = newer.Started
			b.End = End{By: "deletion", Why: "it is the last one before an approved deletion"}
		}

		if returned, isFound := ops.Find(changes, table.mayHaveReturnedBy); isFound && table.IsApproved() {
			table.RestoredAt = returned.At.UTC()
		}
	}
}

func (l LostTable) mayHaveReturnedBy(change Change) bool {
	return change.At.After(l.ApprovedAt) && (change.MayReturnRows || change.Counted.Deleted[string(l.Name)] < 0)
}
