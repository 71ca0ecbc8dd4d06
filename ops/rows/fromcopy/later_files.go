package fromcopy

import (
	"cmp"
	"context"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// findMissedFiles also gives each restored table its laterEffects.
func (c *comparison) findMissedFiles(ctx context.Context, plan *writePlan) ([]relation.MissedFile, error) {
	var pairs []*tablePair
	for _, written := range plan.tables {
		pair := c.findPairOfLiveTable(written.table)
		if written.kinds() != 0 && (pair.missing.Count+pair.changed.Count > 0 || pair.nextPage != "") {
			pairs = append(pairs, pair)
		}
	}

	tables := ops.Map(pairs, c.describeReturningTable)
	missed, err := relation.FindMissedFiles(ctx, c.live.Conn, c.source.LaterFiles, tables)
	for i, pair := range pairs {
		pair.laterEffects = append(pair.laterEffects, tables[i].LaterEffects...)
	}
	return missed, err
}

func (c *comparison) describeReturningTable(pair *tablePair) *relation.ReturningTable {
	t := &relation.ReturningTable{Table: pair.live, Earlier: pair.copied, IsRenamed: pair.RenamedFrom != ""}
	if len(c.selection.Columns) > 0 {
		t.Columns = append([]string{}, pair.changedColumns...)
	}
	for name, sql := range pair.newValuesSQL {
		if sql != "" {
			t.ComputedColumns = append(t.ComputedColumns, name)
		}
	}
	return t
}

// columnHistory is what the later files have done to a column of the copy.
type columnHistory struct {
	name      string // after the last file
	isCast    bool
	writtenBy string // the last file that assigns to it; may be empty
	hasGaps   bool   // a file may have written it
}

// traceColumn follows a column of the copy through the later files.
func (t *tablePair) traceColumn(copiedName string) columnHistory {
	var columns effects.Tracker
	copied := columns.FindOrAdd(copiedName)

	var history columnHistory
	for _, e := range t.laterEffects {
		history.hasGaps = history.hasGaps || e.Is(effects.Unknown)
		if e.Object == effects.Column {
			columns.TrackColumn(e)
		}
	}

	history.name = copied.Name
	history.isCast = slices.ContainsFunc(copied.Effects, func(e effects.Effect) bool {
		return e.Is(effects.Retype) && e.KeepsValues
	})
	for _, e := range cmp.Or(columns.Find(copied.Name), copied).Effects { // another column may have taken the name
		if e.AssignsValues() {
			history.writtenBy = e.File
		}
	}
	return history
}
