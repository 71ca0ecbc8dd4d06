package fromcopy

import (
	"context"
	"fmt"
	"slices"
	"strings"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
	"github.com/dbbot/dbbot/ops/rows/fix"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// A migration gives values to the rows that exist. Rows that return later get theirs from the copy, from the column's
// default, or from a typed assignment. They never get the value of another row.

const (
	maxSampledRows  = 500 // at each end of a table
	minMatchingRows = 3
)

// assignment is a typed value for a column of returning rows.
type assignment struct {
	table, column string
	value         *pg.Node
}

// parseAssignments reads what follows SET. A column without a table belongs to the selected table.
func parseAssignments(selection Selection) (assignments []assignment, _ error) {
	if selection.Assignments == "" {
		return nil, nil
	}
	const hint = "Write them as after SET, with the columns of the copy: set plan = 'free', orders.total = net + tax"
	invalid := &ops.Error{Message: "The values after “set” are not valid SQL.", Hint: hint}

	// More text after the assignments, such as FROM or a second statement, would show in the tree.
	tree, err := pg.Parse("UPDATE t SET " + selection.Assignments + "\nWHERE true")
	if err != nil || len(tree.GetStmts()) != 1 {
		return nil, invalid
	}
	update := tree.GetStmts()[0].GetStmt().GetUpdateStmt()
	if len(update.GetFromClause()) > 0 {
		return nil, invalid
	}

	for _, set := range update.GetTargetList() {
		target := set.GetResTarget()
		names := append([]string{target.GetName()}, sqltree.StringValues(target.GetIndirection())...)
		last := len(names) - 1
		next := assignment{table: strings.Join(names[:last], "."), column: names[last], value: target.GetVal()}
		if last == 0 {
			next.table = strings.ReplaceAll(selection.Table, `"`, "")
		}

		isPlain := last == len(target.GetIndirection())
		sqltree.Walk(set, func(n *pg.Node) {
			isPlain = isPlain && n.GetSubLink() == nil && n.GetSetToDefault() == nil && n.GetMultiAssignRef() == nil
		})
		if !isPlain {
			return nil, &ops.Error{Message: "A value after “set” can only read the row's own columns.", Hint: hint}
		}
		assignments = append(assignments, next)
	}
	return assignments, nil
}

func hasTypedName(t *relation.Table, name string) bool {
	return strings.EqualFold(name, t.BareName) || strings.EqualFold(name, t.Schema+"."+t.BareName)
}

// chooseNewValues finds the values that the copy lacks for the returning rows.
func (c *comparison) chooseNewValues(ctx context.Context) error {
	assignments, err := parseAssignments(c.selection)
	if err != nil {
		return err
	}
	for _, typed := range assignments {
		if err := c.assignTypedValue(ctx, typed); err != nil {
			return err
		}
	}

	for _, pair := range c.pairs {
		if pair.missing.Count == 0 || len(pair.AddedColumns) == 0 {
			continue
		}
		if err := c.findMovedColumns(ctx, pair); err != nil {
			return err
		}
	}
	return nil
}

func (c *comparison) assignTypedValue(ctx context.Context, typed assignment) error {
	pair, isCompared := ops.Find(c.pairs, func(p *tablePair) bool {
		return p.SkipReason == "" && (hasTypedName(p.copied, typed.table) || hasTypedName(p.live, typed.table))
	})
	if !isCompared {
		return &ops.Error{
			Message: "“set” names " + ops.PrintableName(typed.column) + ", but no table whose rows return.",
			Hint:    "Write the table before the column: set orders.currency = 'EUR'",
		}
	}

	choices := ops.Subtract(pair.live.WritableColumns(), pair.live.KeyColumns)
	name, exists := findTypedName(choices, typed.column)
	if !exists {
		return &ops.Error{
			Message: "dbbot cannot set " + ops.PrintableName(typed.column) + " in that table.",
			Hint:    "Choose from " + ops.JoinNames(choices, len(choices)) + ".",
		}
	}

	valueSQL := sqltree.ExpressionSQL(typed.value)
	query := "SELECT " + valueSQL + " FROM " + pair.copied.Name
	if err := fix.CheckNoSideEffects(ctx, c.copied.Conn, query, typed.value); err != nil {
		return &ops.Error{
			Message: "dbbot cannot use the value for " + ops.PrintableName(name) + ".",
			Hint:    "Use constants, columns of the copy, and functions that give the same result each time.",
			Cause:   err,
		}
	}

	alias := connect.QuoteIdent(pair.copied.BareName)
	pair.setNewValue(name, fmt.Sprintf("(SELECT (%s)::text FROM (SELECT t.*) %s)", valueSQL, alias))
	for _, column := range sqltree.ReferencedColumns(typed.value) {
		pair.markColumnUsed(column)
	}
	return nil
}

// findTypedName prefers the name with the same capitals.
func findTypedName(names []string, typed string) (string, bool) {
	if slices.Contains(names, typed) {
		return typed, true
	}
	return ops.Find(names, func(name string) bool { return strings.EqualFold(name, typed) })
}

// setNewValue takes SQL for the text of a value, in which t is the row of the copy.
func (t *tablePair) setNewValue(name, textSQL string) {
	t.newValuesSQL[name] = textSQL
	t.AddedColumns = ops.Subtract(t.AddedColumns, []string{name})
}

// markColumnUsed records that the values of a dropped column return under another name.
func (t *tablePair) markColumnUsed(name string) {
	t.DroppedColumns = ops.Filter(t.DroppedColumns, func(c relation.DroppedColumn) bool { return c.Name != name })
}

// rowExample has the hashes of the values of a row that both tables have.
type rowExample struct {
	copied, live columnHashes
}

// findMovedColumns finds the new columns that a migration has filled from a dropped one.
func (c *comparison) findMovedColumns(ctx context.Context, pair *tablePair) error {
	sources := pair.copied.WritableColumns()
	added := pair.AddedColumns
	examples, err := c.readExamples(ctx, pair, sources, added)
	if err != nil {
		return err
	}

	pair.similarColumns = map[string]string{}
	for position, name := range added {
		source, matchingRows := findSourceColumn(examples, sources, position)
		isDropped := source != "" && pair.live.FindColumn(source) == nil
		if !isDropped || matchingRows < max(len(examples), minMatchingRows) {
			pair.similarColumns[name] = source
			continue
		}

		pair.setNewValue(name, pair.copied.RowTextSQL(source))
		pair.markColumnUsed(source)
		pair.MovedColumns = append(pair.MovedColumns,
			relation.MovedColumn{Name: name, Source: source, ComparedRows: len(examples)})
	}
	return nil
}

// readSampleKeys returns the first keys of the live table and the last ones of the copy, because a migration may treat
// old and new rows differently.
func (c *comparison) readSampleKeys(ctx context.Context, pair *tablePair) ([]string, error) {
	buildQuery := func(of *relation.Table, direction string) string {
		const keysSQL = "SELECT %s::text FROM (SELECT * FROM %s ORDER BY %s LIMIT %d) t"
		order := relation.JoinWithCommas(of.KeyColumns, func(name string) string {
			return connect.QuoteIdent(name) + direction
		})
		return fmt.Sprintf(keysSQL, of.KeySQL(), of.Name, order, maxSampledRows)
	}

	first, err := relation.QueryTexts(ctx, c.live.Conn, buildQuery(pair.live, " ASC"))
	if err != nil {
		return nil, err
	}
	last, err := relation.QueryTexts(ctx, c.copied.Conn, buildQuery(pair.copied, " DESC"))
	return ops.SortedUnique(append(first, last...)), err
}

func (c *comparison) readExamples(
	ctx context.Context, pair *tablePair, copiedColumns, liveColumns []string,
) (examples []rowExample, _ error) {
	keys, err := c.readSampleKeys(ctx, pair)
	if err != nil {
		return nil, err
	}

	copied, err := readHashes(ctx, pair.copied, c.copied.Conn, keys, copiedColumns)
	if err != nil {
		return nil, err
	}
	live, err := readHashes(ctx, pair.live, c.live.Conn, keys, liveColumns)

	for _, key := range keys {
		if copied[key] != "" && live[key] != "" {
			examples = append(examples, rowExample{copied: copied[key], live: live[key]})
		}
	}
	return examples, err
}

// findSourceColumn returns the column of the copy that equals a live column in most rows. The most common live value
// must not explain the matches, because two columns that are nearly always NULL or false agree by chance.
func findSourceColumn(examples []rowExample, sources []string, position int) (source string, matchingRows int) {
	commonRows := countRowsWithCommonValue(examples, position)
	for i, name := range sources {
		matching := len(ops.Filter(examples, func(e rowExample) bool { return e.copied.at(i) == e.live.at(position) }))
		if matching > max(matchingRows, commonRows) {
			source, matchingRows = name, matching
		}
	}
	return source, matchingRows
}

// countRowsWithCommonValue counts the rows with the most frequent value of a live column.
func countRowsWithCommonValue(examples []rowExample, position int) (most int) {
	counts := map[string]int{}
	for _, example := range examples {
		value := example.live.at(position)
		counts[value]++
		most = max(most, counts[value])
	}
	return most
}
