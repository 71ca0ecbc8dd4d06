package tablerows

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

// After a reset, a sequence issues its numbers again, and an equal key no longer means the same row. Values alone cannot show that,
// because an UPDATE may change all of them. A restarted sequence alone cannot either, because a table may have been rebuilt with
// its rows. So dbbot requires both.

const (
	// maxComparedNumbers is how many of the last issued numbers dbbot looks up in the copy.
	maxComparedNumbers = 100
	// minReissuedNumbers is how many of the last numbers must have other rows, if only the age of the sequence indicates a restart.
	minReissuedNumbers = 3
)

// ErrReissuedKeys is the cause of a refusal: rows of a live table have the ids of other rows of the copy.
var ErrReissuedKeys = errors.New("ids were issued twice")

// checkKeysNotReissued refuses to restore rows in a table whose ids were issued twice, and rows that refer to such a table.
func (c *comparison) checkKeysNotReissued(ctx context.Context) error {
	compared, isChecked := c.pairs, map[*tablePair]bool{}
	defer func() { c.pairs = compared }() // the card does not list the tables to which rows only refer

	for _, pair := range compared {
		var written []string
		switch {
		case pair.missing.count+pair.cleared.count > 0:
			written = pair.columns
		case pair.changed.count > 0, pair.nextPage != "":
			written = pair.changedColumns
		case pair.ChangedRows == 0: // otherwise the answer would offer to overwrite those rows
			continue
		}

		if err := c.checkTableAndParents(ctx, pair, written, isChecked); err != nil {
			return err
		}
	}
	return nil
}

// checkTableAndParents also checks the tables to which the written columns or the key refer.
func (c *comparison) checkTableAndParents(ctx context.Context, pair *tablePair, written []string, isChecked map[*tablePair]bool) error {
	wasChecked := isChecked[pair]
	isChecked[pair] = true
	if pair.SkipReason != "" || wasChecked && written == nil {
		return nil
	}

	for _, f := range pair.copied.References {
		if !containsAny(f.Columns, slices.Concat(written, pair.copied.KeyColumns)) {
			continue
		}
		parent, err := c.pairTable(ctx, f.Parent)
		if err != nil {
			return err
		}
		if err := c.checkTableAndParents(ctx, parent, nil, isChecked); err != nil {
			return err
		}
	}

	if wasChecked {
		return nil
	}
	return c.checkSequences(ctx, pair)
}

func (c *comparison) checkSequences(ctx context.Context, pair *tablePair) error {
	columns, err := listNumberedColumns(ctx, c.live.conn, pair.Table)
	if err != nil {
		return err
	}

	for _, column := range columns {
		isID := slices.Contains(slices.Concat(pair.live.KeyColumns, pair.live.referencedColumns()), column.Name)
		if !isID || column.LastNumber == nil || !slices.Contains(pair.columns, column.Name) {
			continue
		}

		sample, err := c.readNumberSample(ctx, pair, column)
		if err != nil {
			return err
		}
		if sample.hasReissuedNumbers() {
			return &ops.Error{
				Message: "New rows of " + ops.PrintableName(pair.live.BareName) + " have the ids of other rows in the copy, as after a reset. " +
					"Restoring rows would mix old and new data. Nothing was changed.",
				Hint:  "To go back to the copy's data, choose “Replace data” on the card of the copy. That removes the new rows.",
				Cause: ErrReissuedKeys,
			}
		}
	}
	return nil
}

// numberSample has the rows with the last numbers that a live sequence has issued.
type numberSample struct {
	numbers      []string             // that both tables have, the last issued one first
	live, copied map[string]rowValues // by number; copied also has its own last rows, which show how common a value is

	columns        []string
	creationColumn string // has the time at which a row was created; empty if there is none

	isBehind bool // the sequence has not reached numbers that it had issued at the time of the copy
	isNew    bool // the sequence was created or restarted since
}

var creationColumnName = lazyregexp.New(`(?i)creat|insert`)

func (c *comparison) readNumberSample(ctx context.Context, pair *tablePair, column numberedColumn) (sample numberSample, err error) {
	extreme, order, notAfter := "max", "DESC", "<="
	if !column.IsAscending {
		extreme, order, notAfter = "min", "ASC", ">="
	}
	number := rowColumnSQL(column.Name)

	// Rows may have numbers that no sequence has issued, and the sequence of a provider's copy is ahead of the original.
	const copyStateSQL = `SELECT pg_catalog.%s(%s)::bigint,
		(SELECT last_value FROM pg_catalog.pg_sequences WHERE pg_catalog.format('%%I.%%I', schemaname, sequencename) = $1) FROM %s t`
	var lastInTable, lastInSequence *int64
	found := c.copied.conn.QueryRow(ctx, fmt.Sprintf(copyStateSQL, extreme, number, pair.copied.Name), column.Sequence)
	if err := found.Scan(&lastInTable, &lastInSequence); err != nil || lastInTable == nil {
		return sample, err
	}
	lastFileNode, err := c.readLastFileNode(ctx)
	if err != nil {
		return sample, err
	}
	sample.isNew = column.FileNode > lastFileNode
	sample.isBehind = column.hasYetToIssue(lastInTable) && column.hasYetToIssue(lastInSequence)

	lastRowsSQL := func(t *table, conditionSQL string) string {
		return fmt.Sprintf("(SELECT %s::text, %s::text FROM %s t WHERE %s ORDER BY %[1]s %[5]s LIMIT %d)",
			number, t.objectSQL("t", pair.columns), t.Name, conditionSQL, order, maxComparedNumbers)
	}
	isIssuedSQL := fmt.Sprintf("%s %s %d AND %[1]s %[2]s %[4]d", number, notAfter, *column.LastNumber, *lastInTable)
	var numbers []string
	liveRows, _ := c.live.conn.Query(ctx, connect.MarkOwnQuery(lastRowsSQL(pair.live, isIssuedSQL)))
	numbers, sample.live, err = collectRowValues(liveRows)
	if err != nil {
		return sample, err
	}

	sql := lastRowsSQL(pair.copied, number+" = ANY ($1::text[]::bigint[])") + " UNION ALL " + lastRowsSQL(pair.copied, "true")
	copiedRows, _ := c.copied.conn.Query(ctx, sql, numbers)
	_, sample.copied, err = collectRowValues(copiedRows)

	sample.numbers = ops.Filter(numbers, func(n string) bool { return sample.copied[n] != nil })
	sample.columns = withoutNames(pair.columns, pair.live.KeyColumns)
	sample.creationColumn, _ = ops.Find(sample.columns, func(name string) bool {
		isKnownToDiffer := len(c.selection.Columns) > 0 && slices.Contains(pair.changedColumns, name)
		return creationColumnName.MatchString(name) && strings.HasPrefix(pair.live.findColumn(name).Type, "timestamp") && !isKnownToDiffer
	})
	return sample, err
}

// readLastFileNode returns the highest `relfilenode` that the live database had at the time of the copy.
func (c *comparison) readLastFileNode(ctx context.Context) (_ int64, err error) {
	if c.source.LastFileNode == 0 {
		const lastSQL = "SELECT pg_catalog.max(relfilenode)::bigint FROM pg_catalog.pg_class"
		err = c.copied.conn.QueryRow(ctx, lastSQL).Scan(&c.source.LastFileNode)
	}
	return c.source.LastFileNode, err
}

func (n numberSample) hasReissuedNumbers() bool {
	others := ops.Filter(n.numbers, n.isOtherRow)
	if len(others) == 0 {
		return false
	}
	areMostOthers := 2*len(others) > len(n.numbers)
	areLastOthers := func(count int) bool { return len(others) >= count && others[count-1] == n.numbers[count-1] }

	// setval leaves no trace in the catalog, so a later creation time counts as a restart too.
	wasCreatedAgain := n.live[others[0]].differingColumns(n.copied[others[0]], []string{n.creationColumn}) != nil
	if n.isBehind || wasCreatedAgain {
		return areMostOthers || areLastOthers(1)
	}
	return n.isNew && (areMostOthers || areLastOthers(minReissuedNumbers))
}

// isOtherRow reports whether the two rows with a number differ, and share no value that identifies a row.
func (n numberSample) isOtherRow(number string) bool {
	differing := n.live[number].differingColumns(n.copied[number], n.columns)
	sharesIdentity := slices.ContainsFunc(withoutNames(n.columns, differing), func(name string) bool { return n.identifiesRow(number, name) })
	return !sharesIdentity && len(withoutNames(differing, []string{n.creationColumn})) > 0
}

// identifiesRow reports whether a value of the copy is a creation time, or a text that no other row has. Numbers agree by chance.
func (n numberSample) identifiesRow(number, column string) bool {
	value := n.copied[number][column]
	if value == nil || column == n.creationColumn {
		return value != nil
	}

	for otherNumber, other := range n.copied {
		if otherNumber != number && other[column] != nil && *other[column] == *value {
			return false
		}
	}
	_, err := strconv.ParseFloat(*value, 64)
	return err != nil
}
