package saved

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// OmittedColumn is a dropped column whose saved values an undo does not restore.
type OmittedColumn struct {
	Table  string `json:"table"`
	Name   string `json:"column"`
	Values int64  `json:"values"` // that are not NULL
}

// ColumnChanges has the changes of a table since its rows were saved, as far as they concern an undo.
type ColumnChanges struct {
	Table   string
	Renamed []relation.Rename
	Omitted []OmittedColumn
	Added   []string // returning rows get the default there
}

// columnMatch says what has become of the saved columns of a table. Those that it does not name are unchanged.
type columnMatch struct {
	renamed []relation.Rename
	dropped []string // by their saved names, which other columns may have now
	added   []string
}

// matchColumnsByNumber needs a layout that was recorded for this very table.
func matchColumnsByNumber(layout tableLayout, t *relation.Table, savedNames []string) (match columnMatch) {
	var remaining []string
	for _, c := range t.Columns {
		savedName := layout.findName(c.Number)
		switch {
		case savedName == "" && !c.IsGenerated:
			match.added = append(match.added, c.Name)
		case slices.Contains(savedNames, savedName):
			remaining = append(remaining, savedName)
			if savedName != c.Name {
				match.renamed = append(match.renamed, relation.Rename{Old: savedName, New: c.Name})
			}
		}
	}

	match.dropped = ops.Subtract(savedNames, remaining)
	return match
}

// toLiveNames omits the dropped columns.
func (c columnMatch) toLiveNames(savedNames []string) []string {
	return ops.Map(ops.Subtract(savedNames, c.dropped), func(name string) string {
		if rename, isRenamed := ops.Find(c.renamed, func(r relation.Rename) bool { return r.Old == name }); isRenamed {
			return rename.New
		}
		return name
	})
}

func (c columnMatch) toSavedName(liveName string) string {
	if rename, isRenamed := ops.Find(c.renamed, func(r relation.Rename) bool { return r.New == liveName }); isRenamed {
		return rename.Old
	}
	return liveName
}

// liveObjectSQL returns SQL for a saved key or row with the present names. savedNames are the columns in it.
func (c columnMatch) liveObjectSQL(field string, savedNames []string) string {
	if len(c.renamed)+len(c.dropped) == 0 {
		return field
	}

	objectSQL := relation.BuildObjectSQL(c.toLiveNames(savedNames), func(name string) string {
		return field + " ->> " + ops.QuoteLiteral(c.toSavedName(name))
	})
	return fmt.Sprintf("CASE WHEN %s IS NOT NULL THEN %s END", field, objectSQL)
}

// needsColumnSQL is a condition: the row of an undo table belongs to the table $1, and has lost its value of the column
// $2 through the request.
const needsColumnSQL = "relation = $1 AND was IS NOT NULL AND was -> $2::text IS DISTINCT FROM became -> $2::text"

// describeColumnChanges returns an *ops.Error if the rows lack a value that they need.
func (s source) describeColumnChanges(
	ctx context.Context, tx *pgx.Conn, u UndoTable, t Table, forecast Outcome,
) (ColumnChanges, error) {
	changes := ColumnChanges{Table: s.live.Name}
	returnsWholeRows := forecast.countReturnedOf(t, Deleted) > 0
	if returnsWholeRows {
		changes.Added = s.match.added
		if err := s.checkRequiredColumns(); err != nil {
			return changes, err
		}
	}

	changes.Renamed = ops.Filter(s.match.renamed, func(r relation.Rename) bool {
		return returnsWholeRows || slices.Contains(t.UpdatedColumns, r.New)
	})

	for _, name := range s.match.dropped {
		const omittedSQL = `SELECT count(*), count(was ->> $2::text) FROM %s
			WHERE %s AND (became IS NOT NULL OR ctid IN (SELECT k.ctid FROM %s k WHERE NOT EXISTS (%s)))`
		sql := fmt.Sprintf(omittedSQL, u, needsColumnSQL, t.sourceSQL, t.buildLookupSQL(""))

		found := relation.ByOneScan.Query(ctx, tx, sql, s.live.Name, name)
		omitted, err := pgx.CollectOneRow(found, pgx.RowToStructByPos[struct{ Rows, Values int64 }])
		if err != nil {
			return changes, err
		}
		if omitted.Rows > 0 {
			changes.Omitted = append(changes.Omitted, OmittedColumn{s.live.Name, name, omitted.Values})
		}
	}
	return changes, nil
}

// checkRequiredColumns returns an *ops.Error if PostgreSQL would refuse the returning rows for lack of a value.
func (s source) checkRequiredColumns() error {
	mayGetValuesFromTrigger := !s.live.IsOwned && len(s.live.Triggers) > 0
	if mayGetValuesFromTrigger {
		return nil
	}

	for _, name := range ops.Subtract(s.live.WritableColumns(), s.listColumns()) {
		if s.live.FindColumn(name).IsRequired() {
			return &ops.Error{
				Message: fmt.Sprintf("The rows cannot return, because the column %s of %s is new and required.",
					ops.PrintableName(name), ops.PrintableName(s.live.Name)),
				Hint: "Give that column a default, or allow NULL in it. Then request the undo again.",
			}
		}
	}
	return nil
}
