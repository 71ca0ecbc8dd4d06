package fromcopy

import (
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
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
func matchColumnsByNumber(layout saved.TableLayout, t *relation.Table, savedNames []string) (match columnMatch) {
	var remaining []string
	for _, c := range t.Columns {
		savedName := layout.FindName(c.Number)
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

// describeColumnChanges must run after the plan, which removes the rows that cannot return.
func describeColumnChanges(
	ctx context.Context, u saved.UndoTable, tx *pgx.Conn, saved savedRows,
) (ColumnChanges, error) {
	changes := ColumnChanges{Table: saved.table.Name}
	if saved.kinds()&relation.Inserts != 0 {
		changes.Added = saved.match.added
	}

	changes.Renamed = ops.Filter(saved.match.renamed, func(r relation.Rename) bool {
		return slices.ContainsFunc(saved.groups, func(g *writeGroup) bool {
			return g.rows.Count > 0 && slices.Contains(g.columns, r.New)
		})
	})

	for _, name := range saved.match.dropped {
		rows, values, err := countOmittedValues(ctx, u, tx, saved, name)
		if err != nil {
			return changes, err
		}
		if rows > 0 {
			changes.Omitted = append(changes.Omitted, OmittedColumn{saved.table.Name, name, values})
		}
	}
	return changes, nil
}

// countOmittedValues counts the updated and the returning rows that need a dropped column, and their values in it.
func countOmittedValues(
	ctx context.Context, u saved.UndoTable, tx *pgx.Conn, saved savedRows, column string,
) (rows, values int64, err error) {
	const omittedSQL = "SELECT %s, became IS NOT NULL, was ->> $2::text IS NOT NULL FROM %s t WHERE %s"
	found := relation.ByLookups.Query(ctx, tx,
		fmt.Sprintf(omittedSQL, relation.AddressSQL, u, needsColumnSQL), saved.table.Name, column)

	var address relation.RowAddress
	var isUpdated, hasValue bool
	_, err = pgx.ForEachRow(found, address.ScanTargets(&isUpdated, &hasValue), func() error {
		if !isUpdated && saved.findGroupOf(address) == nil {
			return nil
		}

		rows++
		if hasValue {
			values++
		}
		return nil
	})
	return rows, values, err
}

// checkRequiredColumns returns an *ops.Error if PostgreSQL would refuse the returning rows for lack of a value.
func (s savedRows) checkRequiredColumns() error {
	mayGetValuesFromTrigger := !s.table.IsOwned && len(s.table.Triggers) > 0
	if s.kinds()&relation.Inserts == 0 || mayGetValuesFromTrigger {
		return nil
	}

	for _, name := range ops.Subtract(s.table.WritableColumns(), s.columns) {
		if s.table.FindColumn(name).IsRequired() {
			return &ops.Error{
				Message: fmt.Sprintf("The rows cannot return, because the column %s of %s is new and required.",
					ops.PrintableName(name), ops.PrintableName(s.table.Name)),
				Hint: "Give that column a default, or allow NULL in it. Then request the undo again.",
			}
		}
	}
	return nil
}
