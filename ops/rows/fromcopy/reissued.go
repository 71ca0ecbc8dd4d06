package fromcopy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rows/relation"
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

// maxSamplesInScript limits the memory for samples, which have whole rows.
const maxSamplesInScript = 25

// checkKeysNotReissued refuses to restore rows in a table whose ids were issued twice, and rows that refer to such a table.
func (c *comparison) checkKeysNotReissued(ctx context.Context) error {
	compared := c.pairs
	defer func() { c.pairs = compared }() // the card does not list the tables to which rows only refer

	var checked []*tablePair
	for _, pair := range compared {
		var written []string
		switch {
		case pair.missing.Count+pair.cleared.Count > 0:
			written = pair.columns
		case pair.changed.Count > 0, pair.nextPage != "":
			written = pair.changedColumns
		case pair.ChangedRows == 0: // otherwise the answer would offer to overwrite those rows
			continue
		}

		if err := c.addTableAndParents(ctx, pair, written, &checked); err != nil {
			return err
		}
	}

	samples, err := c.listSamples(ctx, checked)
	if err != nil {
		return err
	}
	for chunk := range slices.Chunk(samples, maxSamplesInScript) {
		if err := c.checkSamples(ctx, chunk); err != nil {
			return err
		}
	}
	return nil
}

// addTableAndParents also adds the tables to which the written columns or the key refer.
func (c *comparison) addTableAndParents(
	ctx context.Context, pair *tablePair, written []string, checked *[]*tablePair,
) error {
	wasChecked := slices.Contains(*checked, pair)
	if pair.SkipReason != "" || wasChecked && written == nil {
		return nil
	}
	if !wasChecked {
		*checked = append(*checked, pair)
	}

	for _, f := range pair.copied.References {
		if !ops.ContainsAny(f.Columns, slices.Concat(written, pair.copied.KeyColumns)) {
			continue
		}
		parent, err := c.pairTable(ctx, f.Parent)
		if err != nil {
			return err
		}
		if err := c.addTableAndParents(ctx, parent, nil, checked); err != nil {
			return err
		}
	}
	return nil
}

// listSamples returns an empty sample for each id that a sequence fills.
func (c *comparison) listSamples(ctx context.Context, pairs []*tablePair) (samples []numberSample, _ error) {
	buildSQL := func(pair *tablePair) string { return relation.BuildSequencesSQL(pair.Table) }
	err := relation.QueryEach(ctx, c.live.Conn, pairs, buildSQL, func(pair *tablePair, rows pgx.Rows) error {
		columns, err := pgx.CollectRows(rows, pgx.RowToStructByPos[relation.NumberedColumn])
		ids := slices.Concat(pair.live.KeyColumns, pair.live.ReferencedColumns())

		for _, column := range columns {
			isComparedID := slices.Contains(ids, column.Name) && slices.Contains(pair.columns, column.Name)
			if isComparedID && column.LastNumber != nil {
				samples = append(samples, c.newSample(pair, column))
			}
		}
		return err
	})
	return samples, err
}

func (c *comparison) newSample(pair *tablePair, column relation.NumberedColumn) numberSample {
	sample := numberSample{pair: pair, id: column, columns: ops.Subtract(pair.columns, pair.live.KeyColumns)}
	sample.creationColumn, _ = ops.Find(sample.columns, func(name string) bool {
		isKnownToDiffer := len(c.selection.Columns) > 0 && slices.Contains(pair.changedColumns, name)
		return isCreationTime(pair.live.FindColumn(name)) && !isKnownToDiffer
	})
	return sample
}

// checkSamples fills copies of the samples in three round trips.
func (c *comparison) checkSamples(ctx context.Context, empty []numberSample) error {
	lastFileNode, err := c.readLastFileNode(ctx)
	if err != nil {
		return err
	}

	samples := ops.Map(empty, func(sample numberSample) *numberSample {
		sample.isNew = sample.id.FileNode > lastFileNode
		return &sample
	})
	err = relation.QueryEach(ctx, c.copied.Conn, samples, (*numberSample).copyStateSQL, (*numberSample).readCopyState)
	if err != nil {
		return err
	}

	samples = ops.Filter(samples, func(sample *numberSample) bool { return sample.lastInCopy != nil })
	err = relation.QueryEach(ctx, c.live.Conn, samples, (*numberSample).liveRowsSQL, (*numberSample).readLiveRows)
	if err != nil {
		return err
	}
	err = relation.QueryEach(ctx, c.copied.Conn, samples, (*numberSample).copiedRowsSQL, (*numberSample).readCopiedRows)
	if err != nil {
		return err
	}

	reissued, isFound := ops.Find(samples, (*numberSample).hasReissuedNumbers)
	if !isFound {
		return nil
	}
	return &ops.Error{
		Message: "New rows of " + ops.PrintableName(reissued.pair.live.BareName) + " have the ids of other rows " +
			"in the copy, as after a reset. Restoring rows would mix old and new data. Nothing was changed.",
		Hint: "To go back to the copy's data, choose “Replace data” among the copy's differences. " +
			"That removes the new rows.",
		Cause: ErrReissuedKeys,
	}
}

// numberSample has the rows with the last numbers that a live sequence has issued.
type numberSample struct {
	pair       *tablePair
	id         relation.NumberedColumn
	lastInCopy *int64 // nil if the table of the copy is empty

	numbers []string // that both tables have, the last issued one first
	// These are by number. copied also has its own last rows, which show how common a value is.
	live, copied map[string]relation.RowValues

	columns        []string
	creationColumn string // has the time at which a row was created; empty if there is none

	isBehind bool // the sequence has not reached numbers that it had issued at the time of the copy
	isNew    bool // the sequence was created or restarted since
}

var creationColumnName = lazyregexp.New(`(?i)creat|insert`)

// copyStateSQL selects the last number in the table of the copy, and that of its sequence. Rows may have numbers that
// no sequence has issued, and the sequence of a provider's copy is ahead of the original.
func (n *numberSample) copyStateSQL() string {
	extreme := "max"
	if !n.id.IsAscending {
		extreme = "min"
	}

	const stateSQL = `SELECT pg_catalog.%s(%s)::bigint,
			(SELECT last_value FROM pg_catalog.pg_sequences
			WHERE pg_catalog.format('%%I.%%I', schemaname, sequencename) = %s)
		FROM %s t`
	return fmt.Sprintf(stateSQL, extreme, relation.RowColumnSQL(n.id.Name),
		ops.QuoteLiteral(n.id.Sequence), n.pair.copied.Name)
}

func (n *numberSample) readCopyState(rows pgx.Rows) error {
	var lastInSequence *int64
	_, err := pgx.ForEachRow(rows, []any{&n.lastInCopy, &lastInSequence}, func() error { return nil })
	n.isBehind = n.id.HasYetToIssue(n.lastInCopy) && n.id.HasYetToIssue(lastInSequence)
	return err
}

func (n *numberSample) lastRowsSQL(of *relation.Table, conditionSQL string) string {
	order := "DESC"
	if !n.id.IsAscending {
		order = "ASC"
	}

	const rowsSQL = "(SELECT %s::text, %s::text FROM %s t WHERE %s ORDER BY %[1]s %[5]s LIMIT %d)"
	valuesSQL := of.ObjectSQL("t", n.pair.columns)
	return fmt.Sprintf(rowsSQL, relation.RowColumnSQL(n.id.Name),
		valuesSQL, of.Name, conditionSQL, order, maxComparedNumbers)
}

func (n *numberSample) liveRowsSQL() string {
	notAfter := "<="
	if !n.id.IsAscending {
		notAfter = ">="
	}

	const isIssuedSQL = "%s %s %d AND %[1]s %[2]s %[4]d"
	conditionSQL := fmt.Sprintf(isIssuedSQL, relation.RowColumnSQL(n.id.Name),
		notAfter, *n.id.LastNumber, *n.lastInCopy)
	return connect.MarkOwnQuery(n.lastRowsSQL(n.pair.live, conditionSQL))
}

func (n *numberSample) readLiveRows(rows pgx.Rows) (err error) {
	n.numbers, n.live, err = relation.CollectRowValues(rows)
	return err
}

func (n *numberSample) copiedRowsSQL() string {
	numbersSQL := ops.QuoteLiteral("{" + strings.Join(n.numbers, ",") + "}")
	isLiveSQL := relation.RowColumnSQL(n.id.Name) + " = ANY (" + numbersSQL + "::bigint[])"
	return n.lastRowsSQL(n.pair.copied, isLiveSQL) + " UNION ALL " + n.lastRowsSQL(n.pair.copied, "true")
}

func (n *numberSample) readCopiedRows(rows pgx.Rows) (err error) {
	_, n.copied, err = relation.CollectRowValues(rows)
	n.numbers = ops.Filter(n.numbers, func(number string) bool { return n.copied[number] != nil })
	return err
}

// readLastFileNode returns the highest `relfilenode` that the live database had at the time of the copy.
func (c *comparison) readLastFileNode(ctx context.Context) (_ int64, err error) {
	if c.source.LastFileNode == 0 {
		const lastSQL = "SELECT pg_catalog.max(relfilenode)::bigint FROM pg_catalog.pg_class"
		err = c.copied.Conn.QueryRow(ctx, lastSQL).Scan(&c.source.LastFileNode)
	}
	return c.source.LastFileNode, err
}

func (n *numberSample) hasReissuedNumbers() bool {
	others := ops.Filter(n.numbers, n.isOtherRow)
	if len(others) == 0 {
		return false
	}
	areMostOthers := 2*len(others) > len(n.numbers)
	areLastOthers := func(count int) bool { return len(others) >= count && others[count-1] == n.numbers[count-1] }

	// setval leaves no trace in the catalog, so a later creation time counts as a restart too.
	wasCreatedAgain := n.live[others[0]].DifferingColumns(n.copied[others[0]], []string{n.creationColumn}) != nil
	if n.isBehind || wasCreatedAgain {
		return areMostOthers || areLastOthers(1)
	}
	return n.isNew && (areMostOthers || areLastOthers(minReissuedNumbers))
}

// isOtherRow reports whether the two rows with a number differ, and share no value that identifies a row.
func (n *numberSample) isOtherRow(number string) bool {
	differing := n.live[number].DifferingColumns(n.copied[number], n.columns)
	sharesIdentity := slices.ContainsFunc(ops.Subtract(n.columns, differing), func(name string) bool {
		return n.identifiesRow(number, name)
	})
	return !sharesIdentity && len(ops.Subtract(differing, []string{n.creationColumn})) > 0
}

// identifiesRow reports whether a value of the copy is a creation time, or a text that no other row has. Numbers agree by chance.
func (n *numberSample) identifiesRow(number, column string) bool {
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
