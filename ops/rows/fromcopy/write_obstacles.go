package fromcopy

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// PostgreSQL would refuse a row whose unique value is taken, or whose parent is missing. This file asks it for such
// rows. It leaves constraints to PostgreSQL that read generated columns, defaults or tables that the role cannot read.

// rowState is a planned row with the values that its key and its constrained columns will have.
type rowState struct {
	wantedRow
	values relation.RowValues
}

// selectConstrainedGroups returns the rows that another row can prevent, or that another row may need as its parent.
func (t *tablePlan) selectConstrainedGroups() []*writeGroup {
	constrained := t.table.ConstrainedColumns()
	return ops.Filter(t.groups, func(group *writeGroup) bool {
		return group.kind == relation.Inserts || ops.ContainsAny(group.columns, constrained)
	})
}

// checkConstraints skips the rows of a table that PostgreSQL would refuse, and records those that depend on others.
func (w *writePlan) checkConstraints(ctx context.Context, t *tablePlan) error {
	groups := t.selectConstrainedGroups()
	if len(groups) == 0 {
		return nil
	}

	indexes, err := t.listIndexesWithRows(ctx, w.catalog.Conn)
	if err != nil {
		return err
	}
	parentChecks, err := w.listParentChecks(ctx, t)
	if err != nil {
		return err
	}

	referenced := w.listReferencedColumns(t)
	t.newValues = make([]hashedRow, 0, int64(len(referenced))*countRowsOfGroups(groups))

	for page := range relation.SplitIntoPages(rowsOfGroups(groups), relation.PageRows) {
		states, err := t.readStates(ctx, w.catalog.Conn, page)
		if err != nil {
			return err
		}
		t.recordNewValues(referenced, states)

		for _, index := range indexes {
			if err := t.checkUniqueValues(ctx, w.catalog.Conn, index, states); err != nil {
				return err
			}
		}

		for _, check := range parentChecks {
			orphans, err := check.findOrphans(ctx, w.catalog.Conn, states)
			if err != nil {
				return err
			}
			w.addMissingParents(check.openReferences, orphans)
		}
		w.catalog.Progress.AddRows(len(page))
	}
	return nil
}

// readStates takes the columns that change from the source, and the others from the live rows.
func (t *tablePlan) readStates(ctx context.Context, live *pgx.Conn, page []wantedRow) ([]rowState, error) {
	constrained := t.table.ConstrainedColumns()
	written := ops.Filter(constrained, func(name string) bool { return slices.Contains(t.columns, name) })
	keyAndWritten := ops.SortedUnique(slices.Concat(t.table.KeyColumns, written))
	wanted, err := t.source.ReadValues(ctx, listAddresses(page), keyAndWritten)
	if err != nil {
		return nil, err
	}

	states := make([]rowState, len(page))
	var updated []rowState
	var updatedKeys []string
	for i, row := range page {
		states[i] = rowState{row, wanted[i]}
		if row.kind == relation.Updates {
			updated = append(updated, states[i])
			updatedKeys = append(updatedKeys, wanted[i].Encode(t.table.KeyColumns))
		}
	}
	if len(updated) == 0 {
		return states, nil
	}

	current, err := t.table.ReadRows(ctx, live, constrained, updatedKeys)
	if err != nil {
		return nil, err
	}
	for i, state := range updated {
		kept := current[updatedKeys[i]]
		maps.DeleteFunc(kept, func(name string, _ *string) bool { return slices.Contains(state.columns, name) })
		maps.Copy(state.values, kept)
	}
	return states, nil
}

// listReferencedColumns returns the columns of each foreign key by which a planned row may refer to the table.
func (w *writePlan) listReferencedColumns(t *tablePlan) (referenced [][]string) {
	for _, child := range w.tables {
		for _, f := range child.table.References {
			parent := w.catalog.Tables[f.Parent] // orderParentsFirst has read it
			isKnown := slices.ContainsFunc(referenced, func(known []string) bool {
				return slices.Equal(known, f.ParentColumns)
			})
			if parent.RootOID == t.table.RootOID && !isKnown {
				referenced = append(referenced, f.ParentColumns)
			}
		}
	}
	return referenced
}

// recordNewValues remembers the rows to which other planned rows may refer.
func (t *tablePlan) recordNewValues(referenced [][]string, states []rowState) {
	for _, columns := range referenced {
		for _, state := range selectRowsThatSet(states, columns) {
			if values, isComplete := state.values.List(columns); isComplete {
				hash := hashReferencedValues(t.table, columns, values)
				t.newValues = append(t.newValues, hashedRow{hash, state.address})
			}
		}
	}
}

// selectRowsThatSet returns the rows in which some of the columns change, and all of them have known values.
func selectRowsThatSet(states []rowState, columns []string) []rowState {
	return ops.Filter(states, func(state rowState) bool {
		isUnknown := func(name string) bool {
			_, isKnown := state.values[name]
			return !isKnown
		}
		return ops.ContainsAny(state.columns, columns) && !slices.ContainsFunc(columns, isUnknown)
	})
}

// givenValuesSQL returns a FROM clause for the parameters of encodeColumns. Its rows have the columns with their types,
// and their position as dbbot_place.
func givenValuesSQL(t *relation.Table, columns []string) string {
	var arrays, names, values []string
	for i, name := range columns {
		arrays = append(arrays, fmt.Sprintf("pg_catalog.unnest($%d::text[])", i+1))
		names = append(names, fmt.Sprint("text_", i))
		values = append(values, fmt.Sprintf("text_%d::%s AS %s", i, t.FindColumn(name).Type, connect.QuoteIdent(name)))
	}

	const valuesSQL = "(SELECT dbbot_place, %s FROM ROWS FROM (%s) WITH ORDINALITY texts (%s, dbbot_place)) given"
	return fmt.Sprintf(valuesSQL, strings.Join(values, ", "), strings.Join(arrays, ", "), strings.Join(names, ", "))
}

// encodeColumns returns an array for each column, with its value in each row.
func encodeColumns(states []rowState, columns []string) []any {
	return ops.Map(columns, func(name string) any {
		return ops.Map(states, func(state rowState) *string { return state.values[name] })
	})
}

// listIndexesWithRows returns the unique indexes with the key, or none for an empty table. The key of a missing row can
// be taken under another spelling.
func (t *tablePlan) listIndexesWithRows(ctx context.Context, live *pgx.Conn) ([]relation.UniqueIndex, error) {
	rows, err := t.table.CountFirstRows(ctx, live)
	if err != nil || rows == 0 {
		return nil, err
	}
	t.isNearlyEmpty = rows < relation.MinSearchedRows

	key := relation.UniqueIndex{Columns: t.table.KeyColumns, PredicateSQL: "true"}
	for _, name := range key.Columns {
		equals := t.table.FindColumn(name).QualifyOperator("=")
		key.Parts = append(key.Parts, relation.IndexPart{ValueSQL: connect.QuoteIdent(name), OperatorSQL: equals})
	}
	return append([]relation.UniqueIndex{key}, t.table.UniqueIndexes...), nil
}

// checkUniqueValues skips the rows whose value is taken, unless the row that has it will give it up.
func (t *tablePlan) checkUniqueValues(
	ctx context.Context, live *pgx.Conn, index relation.UniqueIndex, states []rowState,
) error {
	taken, err := t.findTakenValues(ctx, live, index, selectRowsThatSet(states, index.Columns))
	if err != nil || len(taken) == 0 {
		return err
	}

	var holders map[string]relation.RowAddress
	if t.kinds()&relation.Updates != 0 {
		holders, err = t.source.FindAddresses(ctx, ops.Map(taken, func(v takenValue) string { return v.holderKey }))
		if err != nil {
			return err
		}
	}

	for _, value := range taken {
		holder := holders[value.holderKey]
		group := t.findGroupOf(holder)
		isUpdated := group != nil && group.kind == relation.Updates

		switch {
		case isUpdated && holder == value.row:
		case isUpdated && ops.ContainsAny(group.columns, index.Columns):
			t.waits = append(t.waits, dependency{row: value.row, needed: holder})
		default:
			t.skipRow(value.row, "")
			t.recordConflict(index, value.holderKey)
		}
	}
	return nil
}

func (t *tablePlan) recordConflict(index relation.UniqueIndex, holderKey string) {
	if t.conflict.UniqueColumns != "" {
		return
	}

	t.conflict.UniqueColumns = strings.Join(index.Columns, ", ")
	for _, values := range t.table.FormatSampleKeys([]string{holderKey}, false) {
		t.conflict.Holder = t.table.FormatKey(func(name string) string { return name }) + " = " + values
	}
}

// takenValue is a planned row whose value in a unique index a live row has.
type takenValue struct {
	row       relation.RowAddress
	holderKey string
}

// holdersSQL finds the rows that have the planned values, by the expressions and the condition of the index.
const holdersSQL = `SELECT wanted.dbbot_place, holder.key
	FROM (SELECT dbbot_place, %[1]s FROM %[2]s WHERE %[3]s OFFSET 0) wanted,
		LATERAL (SELECT %[4]s::text AS key FROM %[5]s t WHERE %[3]s AND %[6]s OFFSET 0) holder`

// scannedHoldersSQL is holdersSQL for relation.ByOneScan.
const scannedHoldersSQL = `WITH live AS MATERIALIZED (SELECT %[4]s::text AS key, %[1]s FROM %[5]s t WHERE %[3]s)
	SELECT wanted.dbbot_place, live.key
	FROM (SELECT dbbot_place, %[1]s FROM %[2]s WHERE %[3]s OFFSET 0) wanted JOIN live ON %[6]s`

func (t *tablePlan) findTakenValues(
	ctx context.Context, live *pgx.Conn, index relation.UniqueIndex, states []rowState,
) ([]takenValue, error) {
	if len(states) == 0 {
		return nil, nil
	}

	format := holdersSQL
	method := relation.ByLookups
	if t.isNearlyEmpty {
		format = scannedHoldersSQL
		method = relation.ByOneScan
	}

	var values, comparisons []string
	for i, part := range index.Parts {
		values = append(values, fmt.Sprintf("%s AS dbbot_%d", part.ValueSQL, i))
		if t.isNearlyEmpty {
			part.ValueSQL = fmt.Sprint("live.dbbot_", i)
		}
		comparison := fmt.Sprintf("(%s) %s wanted.dbbot_%d", part.ValueSQL, part.OperatorSQL, i)
		if index.NullsAreEqual {
			comparison += fmt.Sprintf(" OR (%s) IS NULL AND wanted.dbbot_%d IS NULL", part.ValueSQL, i)
		}
		comparisons = append(comparisons, "("+comparison+")")
	}
	sql := fmt.Sprintf(format, strings.Join(values, ", "), givenValuesSQL(t.table, index.Columns),
		index.PredicateSQL, t.table.KeySQL(), t.table.Name, strings.Join(comparisons, " AND "))

	var taken []takenValue
	var place int
	var holderKey string
	found := method.Query(ctx, live, sql, encodeColumns(states, index.Columns)...)
	_, err := pgx.ForEachRow(found, []any{&place, &holderKey}, func() error {
		taken = append(taken, takenValue{states[place-1].address, holderKey})
		return nil
	})
	return taken, err
}

// parentCheck finds the rows that refer by one foreign key to a row that does not exist now.
type parentCheck struct {
	*openReferences
	foreignKey    relation.ForeignKey
	hasParentRows bool
}

func (w *writePlan) listParentChecks(ctx context.Context, t *tablePlan) (checks []parentCheck, _ error) {
	for _, f := range t.table.References {
		parent := w.catalog.Tables[f.Parent] // orderParentsFirst has read it
		if !parent.CanRead || !relation.ContainsAll(parent.WritableColumns(), f.ParentColumns) {
			continue
		}

		hasRows, err := parent.HasRows(ctx, w.catalog.Conn)
		if err != nil {
			return nil, err
		}
		checks = append(checks, parentCheck{&openReferences{child: t, parent: parent}, f, hasRows})
	}
	return checks, nil
}

// findOrphans asks PostgreSQL once for each parent.
func (p parentCheck) findOrphans(ctx context.Context, live *pgx.Conn, states []rowState) ([]hashedRow, error) {
	var firstChildren []rowState
	var children [][]relation.RowAddress
	positions := map[string]int{}
	for _, state := range selectRowsThatSet(states, p.foreignKey.Columns) {
		values, isComplete := state.values.List(p.foreignKey.Columns)
		if !isComplete {
			continue
		}

		reference := strings.Join(values, "\x00")
		if _, isKnown := positions[reference]; !isKnown {
			positions[reference] = len(children)
			firstChildren = append(firstChildren, state)
			children = append(children, nil)
		}
		children[positions[reference]] = append(children[positions[reference]], state.address)
	}
	if len(children) == 0 {
		return nil, nil
	}

	var orphans []hashedRow
	var place int
	var values []string
	found := relation.ByLookups.Query(ctx, live, p.missingParentsSQL(),
		encodeColumns(firstChildren, p.foreignKey.Columns)...)
	_, err := pgx.ForEachRow(found, []any{&place, &values}, func() error {
		hash := hashReferencedValues(p.parent, p.foreignKey.ParentColumns, values)
		for _, address := range children[place-1] {
			orphans = append(orphans, hashedRow{hash, address})
		}
		return nil
	})
	return orphans, err
}

// missingParentsSQL selects the given values that no parent has, with their text in the types of the parent.
func (p parentCheck) missingParentsSQL() string {
	var comparisons, texts []string
	for i, name := range p.foreignKey.Columns {
		value := "given." + connect.QuoteIdent(name)
		parentColumn := p.parent.FindColumn(p.foreignKey.ParentColumns[i])
		equals := relation.QualifyEquality(parentColumn, p.child.table.FindColumn(name))
		comparisons = append(comparisons, relation.RowColumnSQL(parentColumn.Name)+" "+equals+" "+value)
		texts = append(texts, value+"::"+parentColumn.Type+"::text")
	}

	const valuesSQL = "SELECT dbbot_place, ARRAY[%s] FROM %s"
	sql := fmt.Sprintf(valuesSQL, strings.Join(texts, ", "), givenValuesSQL(p.child.table, p.foreignKey.Columns))
	if !p.hasParentRows {
		return sql
	}

	const isMissingSQL = " WHERE NOT EXISTS (SELECT FROM %s t WHERE %s OFFSET 0)"
	return sql + fmt.Sprintf(isMissingSQL, p.parent.Name, strings.Join(comparisons, " AND "))
}
