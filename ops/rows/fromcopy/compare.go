package fromcopy

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
	"github.com/dbbot/dbbot/ops/rows/fix"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// compareSelection finds the selected rows that differ. Of the only selected table, it may compare just the first page.
func (c *comparison) compareSelection(ctx context.Context) error {
	var pairs []*tablePair
	for _, pair := range c.listComparablePairs() {
		if err := c.applySelection(ctx, pair); err != nil {
			return err
		}
		if len(pair.changedColumns) > 0 {
			pairs = append(pairs, pair)
		}
	}

	isNarrowed := len(c.selection.Columns) > 0 || c.selection.Condition != ""
	if isNarrowed && len(c.pairs) == 1 && len(pairs) == 1 {
		return c.compareSelectedRows(ctx, pairs[0])
	}
	return c.compareAllRows(ctx, pairs...)
}

func (c *comparison) listComparablePairs() []*tablePair {
	return ops.Filter(c.pairs, func(pair *tablePair) bool { return pair.SkipReason == "" })
}

// applySelection chooses the columns and rows of a table that dbbot compares.
func (c *comparison) applySelection(ctx context.Context, pair *tablePair) (err error) {
	pair.changedColumns, err = pair.chooseColumns(c.selection.Columns)
	if err != nil || len(pair.changedColumns) == 0 {
		return err
	}

	if c.selection.IncludeChanged || len(c.selection.Columns) > 0 {
		pair.exactColumns = pair.changedColumns
	}
	pair.countedColumns = ops.Subtract(pair.listValueColumns(), pair.exactColumns)
	if len(c.selection.Columns) == 0 {
		pair.contentColumns = pair.listContentColumns()
	}

	pair.liveConditionSQL, pair.copyConditionSQL, err = c.buildConditions(ctx, pair)
	return err
}

// maxTablesInScript keeps a script at about a megabyte, also if the tables have dozens of columns.
const maxTablesInScript = 200

// compareAllRows needs one round trip to each database for many tables.
func (c *comparison) compareAllRows(ctx context.Context, pairs ...*tablePair) error {
	for chunk := range slices.Chunk(pairs, maxTablesInScript) {
		var copiedQueries, liveQueries []string
		for _, pair := range chunk {
			copiedQueries = append(copiedQueries, pair.allDigestsSQL(pair.copied, pair.copyConditionSQL))
			liveQueries = append(liveQueries, pair.allDigestsSQL(pair.live, pair.liveConditionSQL))
		}

		copied := relation.SendScript(ctx, c.copied.Conn, copiedQueries)
		live := relation.SendScript(ctx, c.live.Conn, liveQueries)
		err := c.compareResults(chunk, copied, live)
		if err := cmp.Or(err, copied.Close(), live.Close()); err != nil {
			return err
		}
	}
	return nil
}

func (c *comparison) compareResults(pairs []*tablePair, copied, live relation.ScriptResults) error {
	for _, pair := range pairs {
		copiedRows, err := copied.ReadNextRows()
		if err != nil {
			return err
		}
		liveRows, err := live.ReadNextRows()
		if err != nil {
			return err
		}

		if err := c.compareDigests(pair, copiedRows, liveRows); err != nil {
			return err
		}
	}
	return nil
}

// compareKeys compares the rows with some keys.
func (c *comparison) compareKeys(ctx context.Context, pair *tablePair, keys []string) error {
	if len(keys) == 0 {
		return nil
	}

	copied := relation.ByLookups.Query(ctx, c.copied.Conn, pair.keyDigestsSQL(pair.copied, pair.copyConditionSQL), keys)
	live := relation.ByLookups.Query(ctx, c.live.Conn, pair.keyDigestsSQL(pair.live, pair.liveConditionSQL), keys)
	return c.compareDigests(pair, copied, live)
}

// compareDigests reads both tables in the order of their keys, and sorts the rows that differ into the pair's sets.
func (c *comparison) compareDigests(pair *tablePair, copiedRows, liveRows pgx.Rows) (err error) {
	defer copiedRows.Close()
	defer liveRows.Close()

	copied := digestReader{rows: copiedRows}
	live := digestReader{rows: liveRows}
	if err := live.advance(); err != nil {
		return err
	}

	pair.ChangedRows = 0
	pair.NewRows = 0
	pair.changesByColumn = map[string]int64{}
	contents := pair.newContentMatcher()
	addNewRow := func(row rowDigest) {
		pair.NewRows++
		contents.addNewRow(row)
	}

	for err = copied.advance(); err == nil && copied.hasRow; err = copied.advance() {
		pair.copiedRows++
		now, err := live.seek(copied.row.key, addNewRow)
		if err != nil {
			return err
		}

		pair.addRow(copied.row, now, c.selection)
		contents.addCopiedRow(copied.row, now == nil && copied.row.isSelected)
		if pair.missing.Count+int(pair.ChangedRows) > c.maxRows {
			return tooManyDifferencesError(pair.Table)
		}
		if now == nil {
			continue
		}
		if err := live.advance(); err != nil {
			return err
		}
	}
	if err != nil {
		return err
	}

	err = live.passRemainingRows(addNewRow)
	pair.RecreatedRows = contents.countRecreatedRows()
	return err
}

// addRow takes nil for now if the row is missing.
func (t *tablePair) addRow(was rowDigest, now *rowDigest, selection Selection) {
	if now == nil {
		if was.isSelected {
			t.missing.Add(was.address)
		}
		return
	}

	differsInExact := now.exact != was.exact
	countedBytes := len(t.countedColumns) * shortHashBytes
	differsInCounted := !bytes.Equal(now.counted[:countedBytes], was.counted[:countedBytes])
	returns := differsInExact && now.isSelected && selection.IncludeChanged
	if returns {
		t.changed.Add(was.address)
	}

	staysChanged := (differsInExact && !returns) || differsInCounted
	if staysChanged && t.stillChanged.Count < maxCopiedRows {
		t.stillChanged.Add(was.address)
	}

	switch {
	case !now.isSelected:
	case differsInExact:
		t.ChangedRows++
	case differsInCounted && len(t.exactColumns) == 0:
		t.ChangedRows++
		t.countChangedColumns(was, *now)
	}
}

func tooManyDifferencesError(table string) error {
	return &ops.Error{
		Message: fmt.Sprintf("%s differs in more than %s.", ops.PrintableName(table), ops.FormatCount(maxCopiedRows, "row")),
		Hint: "Restore a part at a time, with a condition such as where id <= 1000000. " +
			"pg_dump --data-only --table='" + table + "' <URL of the copy> | " +
			"psql <URL of the live database> copies all rows into an empty table.",
	}
}

// chooseColumns finds typed columns, whatever their capitals. It leaves out those that only the copy has, which TableDifference
// names. Without typed columns it returns all.
func (t *tablePair) chooseColumns(typedNames []string) (chosen []string, err error) {
	if len(typedNames) == 0 {
		return t.columns, nil
	}

	dropped := ops.Map(t.DroppedColumns, func(c relation.DroppedColumn) string { return c.Name })
	for _, typed := range typedNames {
		isTyped := func(name string) bool { return strings.EqualFold(name, typed) }
		name, exists := findTypedName(t.columns, t.toLiveName(typed))

		switch {
		case exists:
			chosen = append(chosen, name)
		case !slices.ContainsFunc(dropped, isTyped):
			return nil, &ops.Error{
				Message: "The copy has no column " + ops.PrintableName(typed) + " in " + ops.PrintableName(t.Table) + " that dbbot can restore.",
				Hint:    "Choose from " + ops.JoinNames(t.columns, len(t.columns)) + ".",
			}
		}
	}
	return ops.SortedUnique(chosen), nil
}

// buildConditions returns the SQL that selects changed rows in the live table, and missing rows in the copy.
func (c *comparison) buildConditions(ctx context.Context, pair *tablePair) (liveSQL, copySQL string, err error) {
	selection := c.selection
	liveSQL = "true"
	if selection.Condition != "" {
		condition, err := parseRowCondition(selection.Condition)
		if err != nil {
			return "", "", err
		}
		liveSQL = sqltree.ExpressionSQL(condition)
		for conn, table := range map[*pgx.Conn]string{c.live.Conn: pair.live.Name, c.copied.Conn: pair.copied.Name} {
			if err := fix.CheckNoSideEffects(ctx, conn, "SELECT FROM "+table+" WHERE "+liveSQL, condition); err != nil {
				return "", "", err
			}
		}
	}
	if selection.SkipsRows {
		liveSQL = "false AND (" + liveSQL + ")"
	}

	if len(selection.Columns) > 0 {
		return liveSQL, "false", nil
	}
	return liveSQL, liveSQL, nil
}

// parseRowCondition reads a typed condition on the columns of one table.
func parseRowCondition(text string) (*pg.Node, error) {
	const hint = "Write it as after WHERE, with the table's own columns: where credits = 0"
	condition := sqltree.ParseExpression(text)

	// More text after the expression, such as FROM or ORDER BY, is not valid in brackets.
	if condition == nil || sqltree.ParseExpression("("+text+"\n)") == nil {
		return nil, &ops.Error{Message: "The condition is not valid SQL.", Hint: hint}
	}

	hasSubquery := false
	sqltree.Walk(condition, func(n *pg.Node) { hasSubquery = hasSubquery || n.GetSubLink() != nil })
	if hasSubquery {
		return nil, &ops.Error{Message: "The condition cannot read other tables.", Hint: hint}
	}
	return condition, nil
}
