package tablerows

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

// rowState is a planned row with the values that it will have.
type rowState struct {
	*plannedRow
	values rowValues
}

// referencedValue is the values of columns to which a foreign key refers.
type referencedValue struct{ columns, values string }

func newReferencedValue(columns []string, joinedValues string) referencedValue {
	return referencedValue{strings.Join(columns, "\x00"), joinedValues}
}

// inLowerCase finds the parent in columns that ignore case, such as citext. PostgreSQL refuses the write if they do not.
func (r referencedValue) inLowerCase() referencedValue {
	return referencedValue{r.columns, strings.ToLower(r.values)}
}

// obstacle is a reason why PostgreSQL would refuse a row, unless dbbot also writes another one.
type obstacle struct {
	row *plannedRow

	parent      *table // lacks the row with parentValue; nil if a unique value is taken
	parentValue referencedValue

	table         *tablePlan
	holderKey     string // of the row that has the unique value
	uniqueColumns []string
}

// dependent is a row that can only be written together with another one.
type dependent struct {
	row           *plannedRow
	missingParent string // see SkippedRows
}

// recordReferencedValues remembers the rows to which other planned rows may refer.
func (t *tablePlan) recordReferencedValues(batch []rowState) {
	for _, f := range t.table.ReferredBy {
		for _, state := range batch {
			joined, isComplete := state.values.joinValues(f.ParentColumns)
			if !isComplete || !containsAny(state.columns, f.ParentColumns) {
				continue
			}

			value := newReferencedValue(f.ParentColumns, joined)
			t.newRows[value] = state.plannedRow
			if t.newRows[value.inLowerCase()] == nil {
				t.newRows[value.inLowerCase()] = state.plannedRow
			}
		}
	}
}

// findObstacles leaves constraints to PostgreSQL that read generated columns, defaults or tables that the role cannot read.
func (t *tablePlan) findObstacles(ctx context.Context, c *catalog, batch []rowState) (obstacles []obstacle, err error) {
	for _, index := range t.table.UniqueIndexes {
		found, err := t.findTakenValues(ctx, c.conn, index, selectRowsThatSet(batch, index.Columns))
		if err != nil {
			return nil, err
		}
		obstacles = append(obstacles, found...)
	}

	for _, f := range t.table.References {
		parent, err := c.readTable(ctx, f.Parent)
		if err != nil {
			return nil, err
		}
		if !parent.CanRead || !containsAll(parent.writableColumns(), f.ParentColumns) {
			continue
		}

		found, err := t.findMissingParents(ctx, c.conn, f, parent, selectRowsThatSet(batch, f.Columns))
		if err != nil {
			return nil, err
		}
		obstacles = append(obstacles, found...)
	}
	return obstacles, nil
}

// selectRowsThatSet returns the rows in which some of the columns change, and all of them have known values.
func selectRowsThatSet(batch []rowState, columns []string) []rowState {
	return ops.Filter(batch, func(state rowState) bool {
		isUnknown := func(name string) bool {
			_, isKnown := state.values[name]
			return !isKnown
		}
		return containsAny(state.columns, columns) && !slices.ContainsFunc(columns, isUnknown)
	})
}

// encodeRows returns the parameters of givenRowsSQL.
func encodeRows(batch []rowState, columns []string) (keys, objects []string) {
	return ops.Map(batch, func(s rowState) string { return s.key }), ops.Map(batch, func(s rowState) string { return s.values.encode(columns) })
}

// findTakenValues asks PostgreSQL for other rows with the same values in an index, by the index's own expressions.
func (t *tablePlan) findTakenValues(ctx context.Context, tx *pgx.Conn, index uniqueIndex, batch []rowState) (obstacles []obstacle, err error) {
	if len(batch) == 0 {
		return nil, nil
	}

	var values, comparisons []string
	for i, part := range index.Parts {
		values = append(values, fmt.Sprintf("%s AS dbbot_%d", part.ValueSQL, i))
		comparison := fmt.Sprintf("(%s) %s wanted.dbbot_%d", part.ValueSQL, part.OperatorSQL, i)
		if index.NullsAreEqual {
			comparison += fmt.Sprintf(" OR (%s) IS NULL AND wanted.dbbot_%d IS NULL", part.ValueSQL, i)
		}
		comparisons = append(comparisons, "("+comparison+")")
	}
	columns := joinWithCommas(index.Columns, func(name string) string {
		return t.table.storedValueSQL("became", name) + " AS " + connect.QuoteIdent(name)
	})

	const holdersSQL = `SELECT k.place, holder.key FROM %s, LATERAL (SELECT %s FROM (SELECT %s) planned WHERE %s) wanted,
		LATERAL (SELECT %s::text AS key FROM %s t WHERE %[4]s AND %[7]s AND NOT (%s)) holder`
	sql := fmt.Sprintf(holdersSQL, givenRowsSQL, strings.Join(values, ", "), columns, index.PredicateSQL,
		t.table.keySQL(), t.table.Name, strings.Join(comparisons, " AND "), t.table.hasKeySQL())

	keys, objects := encodeRows(batch, index.Columns)
	found, _ := tx.Query(ctx, sql, keys, objects)
	var place int
	var holderKey string
	_, err = pgx.ForEachRow(found, []any{&place, &holderKey}, func() error {
		obstacles = append(obstacles, obstacle{row: batch[place-1].plannedRow, table: t, holderKey: holderKey, uniqueColumns: index.Columns})
		return nil
	})
	return obstacles, err
}

// findMissingParents returns the rows that refer to a row that does not exist now.
func (t *tablePlan) findMissingParents(
	ctx context.Context, tx *pgx.Conn, f foreignKey, parent *table, batch []rowState,
) (obstacles []obstacle, err error) {
	if len(batch) == 0 {
		return nil, nil
	}

	var isParent, isSet, parentValues []string
	for i, name := range f.Columns {
		value := t.table.storedValueSQL("became", name)
		isParent = append(isParent, rowColumnSQL(f.ParentColumns[i])+" = "+value)
		isSet = append(isSet, value+" IS NOT NULL")
		parentValues = append(parentValues, value+"::"+parent.findColumn(f.ParentColumns[i]).Type+"::text")
	}
	const orphansSQL = "SELECT k.place, ARRAY[%s] FROM %s WHERE %s AND NOT EXISTS (SELECT FROM %s t WHERE %s)"
	sql := fmt.Sprintf(orphansSQL, strings.Join(parentValues, ", "), givenRowsSQL, strings.Join(isSet, " AND "),
		parent.Name, strings.Join(isParent, " AND "))

	keys, objects := encodeRows(batch, f.Columns)
	found, _ := tx.Query(ctx, sql, keys, objects)
	var place int
	var values []string
	_, err = pgx.ForEachRow(found, []any{&place, &values}, func() error {
		value := newReferencedValue(f.ParentColumns, strings.Join(values, "\x00")+"\x00")
		obstacles = append(obstacles, obstacle{row: batch[place-1].plannedRow, parent: parent, parentValue: value})
		return nil
	})
	return obstacles, err
}

// skipBlockedRows skips the rows whose obstacle no planned row removes, and then all rows that depend on skipped ones.
func (w *writePlan) skipBlockedRows(obstacles []obstacle) {
	var blocked []dependent
	for _, o := range obstacles {
		needing, needed := dependent{row: o.row}, w.findRemovingRow(o)
		if o.parent != nil {
			needing.missingParent = o.parent.Name
		}
		if needed == nil {
			blocked = append(blocked, needing)
			continue
		}

		needed.dependents = append(needed.dependents, needing)
		if o.parent == nil {
			o.row.waitsFor = append(o.row.waitsFor, needed)
		}
	}

	for ; len(blocked) > 0; blocked = blocked[1:] {
		if row := blocked[0].row; !row.isSkipped {
			row.isSkipped, row.missingParent = true, blocked[0].missingParent
			blocked = append(blocked, row.dependents...)
		}
	}
}

// findRemovingRow returns the planned row that is the missing parent, or that gives up the unique value. It may return nil.
func (w *writePlan) findRemovingRow(o obstacle) *plannedRow {
	if o.parent == nil {
		holder := o.table.byKey[o.holderKey]
		if holder != nil && (holder.kind == deletes || containsAny(holder.columns, o.uniqueColumns)) {
			return holder
		}
		return nil
	}

	for _, value := range []referencedValue{o.parentValue, o.parentValue.inLowerCase()} {
		for _, t := range w.tables {
			if t.table.RootOID == o.parent.RootOID && t.newRows[value] != nil {
				return t.newRows[value]
			}
		}
	}
	return nil
}
