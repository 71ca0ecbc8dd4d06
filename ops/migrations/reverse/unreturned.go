package reverse

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// An undo deletes the saved rows whose table has their old values again. The others stay until the undo table expires,
// and people learn which they are.

const (
	maxNamedKeys = 10
	maxShownRows = 100 // before the undo; afterwards a query selects all that are left
)

// listCleanups compares each saved row with its table, unless nothing can have kept it from returning.
func (r *Reverse) listCleanups(t SavedTable, choices Choices) (statements []string) {
	deleteSQL := "DELETE FROM " + r.UndoTable + " k"
	hasActions := choices.AppliesDeletions && len(t.listReturningKeys()) > 0
	if (t.isDropped() || !t.IsWritten) && !hasActions {
		return []string{deleteSQL + " WHERE " + t.buildIsSavedSQL()}
	}

	// A row that has lost only columns needs nothing after its deletion.
	if !t.isDropped() && t.Inserted+int64(len(t.listDroppedColumns())) > 0 {
		const goneSQL = `%s WHERE %s AND (k.was IS NULL OR k.became = '{}')
  AND NOT EXISTS (SELECT FROM ONLY %s t WHERE %s)`
		statements = append(statements,
			fmt.Sprintf(goneSQL, deleteSQL, t.buildIsSavedSQL(), t.Name, t.buildHasKeySQL()))
	}

	columns := t.Columns
	if t.Deleted == 0 {
		columns = slices.Concat(t.listUpdatedColumns(), t.listDroppedColumns())
	}
	const returnedSQL = "%s USING ONLY %s t\nWHERE %s AND k.was IS NOT NULL AND %s\n  AND %s"
	return append(statements, fmt.Sprintf(returnedSQL,
		deleteSQL, t.Name, t.buildIsSavedSQL(), t.buildHasKeySQL(), t.buildMatchesSQL(columns, getNameBefore, "was")))
}

// ReadUnreturnedRows returns a function for a read-only transaction after the undo of these reverses.
func ReadUnreturnedRows(reverses []*Reverse) func(context.Context, *pgx.Conn) ([]Count, error) {
	return func(ctx context.Context, tx *pgx.Conn) (counts []Count, _ error) {
		c := &counter{tx: tx, reverses: reverses, isAfterUndo: true}
		c.err = c.begin(ctx)
		for _, r := range reverses {
			for _, t := range ops.Filter(r.Tables, SavedTable.hasSavedRows) {
				c.nameRows(ctx, &counts, Count{}, r, t, r.UndoTable+" k WHERE "+t.buildIsSavedSQL())
			}
		}
		return counts, c.err
	}
}

// nameRows is count for saved rows k, with their keys and a query for their values.
func (c *counter) nameRows(
	ctx context.Context, counts *[]Count, found Count, r *Reverse, t SavedTable, fromSQL string,
) {
	const rowsSQL = `SELECT count(*), (array_agg(k.key ORDER BY length(k.key::text), k.key))[:%d],
		(array_agg(k.ctid ORDER BY length(k.key::text), k.key))[:%d]::text FROM %s`

	var keys []map[string]string
	var addresses *string
	found.Table = describeName(t.Name)
	found.IsUnknown = !c.tryQuery(ctx, fmt.Sprintf(rowsSQL, maxNamedKeys, maxShownRows, fromSQL),
		&found.Rows, &keys, &addresses)

	found.Keys = t.formatKeys(keys)
	switch {
	case r.StartedAt == "": // its undo table has no view
	case c.isAfterUndo:
		found.ValuesSQL = r.buildValuesSQL(t, t.Name, getNameBefore, t.buildIsSavedSQL())
	case addresses != nil:
		found.ValuesSQL = r.buildValuesSQL(t, t.NameAfter, getNameAfter, "k.place = ANY ('"+*addresses+"')")
	}
	appendCount(counts, found)
}

// formatKeys returns nothing unless the keys say nothing about people, because a channel reads them.
func (s SavedTable) formatKeys(keys []map[string]string) (texts []string) {
	columns := s.listKey()
	for _, key := range keys {
		getValue := func(c SavedColumn) string { return key[ops.UnquoteName(c.Name)] }
		isTelling := func(c SavedColumn) bool { return !relation.IsOpaqueKey(c.Type, getValue(c)) }
		if !s.HasPrimaryKey || slices.ContainsFunc(columns, isTelling) {
			return nil
		}

		text := joinMapped(columns, ", ", getValue)
		if len(columns) > 1 {
			text = "(" + text + ")"
		}
		texts = append(texts, text)
	}
	return texts
}

// valuesSQL has a line for each column that the migration has changed in a row.
const valuesSQL = `SELECT %s AS "table", concat_ws(', ', %s) AS key, name AS "column", old, migrated, %s AS present
FROM %s k WHERE %s`

// buildValuesSQL gets the present name of the table, which is empty if it does not exist. In a query of a person, the
// asterisk stands for the visible columns.
func (r *Reverse) buildValuesSQL(t SavedTable, table string, name naming, conditionSQL string) string {
	presentSQL := "NULL"
	if table != "" && len(t.listKey()) > 0 {
		renamed := ops.Filter(t.Columns, func(c SavedColumn) bool { return name(c) != c.Name })
		namesSQL := buildObjectSQL(renamed, func(c SavedColumn) string {
			return ops.QuoteLiteral(ops.UnquoteName(name(c)))
		})
		presentSQL = fmt.Sprintf("(SELECT to_json(found) ->> coalesce(%s ->> k.name, k.name)\n"+
			"  FROM (SELECT * FROM ONLY %s t WHERE %s) found)", namesSQL, table, t.buildKeyMatchSQL("t", name))
	}

	keySQL := joinMapped(t.listKey(), "", func(c SavedColumn) string { return "k.key ->> " + c.buildFieldSQL() + ", " })
	return fmt.Sprintf(valuesSQL, ops.QuoteLiteral(describeName(t.Name)), keySQL+"NULL", presentSQL,
		saved.NameValuesView(r.UndoTable), conditionSQL)
}

// JoinValueQueries returns one query for the values of all these rows, or "" if there is none.
func JoinValueQueries(counts []Count) string {
	queries := ops.Map(counts, func(c Count) string { return c.ValuesSQL })
	return strings.Join(ops.Filter(queries, func(sql string) bool { return sql != "" }), "\nUNION ALL\n")
}
