package edit

import (
	"context"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
)

// rowGroup is rows of one table that are deleted, or in which the same columns change.
type rowGroup struct {
	table   *table
	keys    []string
	columns []string // that change; nil if the rows are deleted
}

func (r rowGroup) isDeleted() bool { return r.columns == nil }

// referringRows is the rows that refer to a group by one foreign key.
type referringRows struct {
	foreignKey foreignKey
	parent     rowGroup
	table      *table
	keys       []string // nil if the role cannot read the table
}

func (r referringRows) link() link { return linkToChildren(r.foreignKey, r.parent.table, r.table) }

// action returns what PostgreSQL does with the rows.
func (r referringRows) action() keyAction {
	if r.parent.isDeleted() {
		return r.foreignKey.OnDelete
	}
	return r.foreignKey.OnUpdate
}

// followReferences calls visit for the rows that refer to a group, and then for those that refer to the group that
// visit returns, until nothing new appears. visit must not return a row twice. So the search also ends in tables that
// refer to themselves or to each other.
func (c *catalog) followReferences(
	ctx context.Context, group rowGroup, visit func(referringRows) (rowGroup, error),
) error {
	for queue := []rowGroup{group}; len(queue) > 0; queue = queue[1:] {
		parent := queue[0]
		if len(parent.keys) == 0 {
			continue
		}

		for _, f := range parent.table.ReferredBy {
			rows, isFound, err := c.findReferringRows(ctx, parent, f)
			if err != nil {
				return err
			}
			if !isFound {
				continue
			}

			next, err := visit(rows)
			if err != nil {
				return err
			}
			queue = append(queue, next)
		}
	}
	return nil
}

// findReferringRows returns the rows that a change of their parents concerns. For a table that the role cannot read, isFound
// is true although it returns no keys.
func (c *catalog) findReferringRows(ctx context.Context, parent rowGroup, f foreignKey) (rows referringRows, isFound bool, err error) {
	// Only PostgreSQL can tell whether an UPDATE gives a referenced column another value, which it would refuse.
	followsUpdate := ops.ContainsAny(parent.columns, f.ParentColumns) && !f.OnUpdate.refuses()
	if !parent.isDeleted() && !followsUpdate {
		return rows, false, nil
	}

	rows = referringRows{foreignKey: f, parent: parent}
	rows.table, err = c.readTable(ctx, f.Child)
	if err != nil || !rows.table.CanRead {
		return rows, true, err
	}

	rows.keys, err = c.readReferringKeys(ctx, rows)
	if err == nil && len(rows.keys) > c.maxRows {
		err = tooManyRowsError(c.maxRows)
	}
	for _, changes := range c.earlier {
		rows.keys = changes.selectStillReferring(rows)
	}
	return rows, len(rows.keys) > 0, err
}

// readReferringKeys may stop once it has more than the most rows that a search may find.
func (c *catalog) readReferringKeys(ctx context.Context, rows referringRows) ([]string, error) {
	lockSQL := ""
	if !rows.action().refuses() {
		lockSQL = c.lockSQL(rows.table, rows.changedColumns())
	}

	if c.plan != nil {
		if own := c.plan.findPlanOfExistingRows(rows.table); own != nil {
			return c.readKeysOfOtherRows(ctx, rows, own, lockSQL)
		}
	}

	sql, method := rows.link().buildQuery(rows.parent.table.rowsWithKeysSQL(), rows.table.keySQL()+"::text", lockSQL)
	sql += fmt.Sprint(" LIMIT ", c.maxRows+1)
	return pgx.CollectRows(method.query(ctx, c.conn, sql, rows.parent.keys), pgx.RowTo[string])
}

// readKeysOfOtherRows omits the referring rows that dbbot writes itself, which may be many more.
func (c *catalog) readKeysOfOtherRows(
	ctx context.Context, rows referringRows, own *tablePlan, lockSQL string,
) (others []string, _ error) {
	var referring addressSet
	parentsSQL := rows.parent.table.rowsWithKeysSQL()
	err := rows.link().addAddresses(ctx, c.conn, &referring, parentsSQL, lockSQL, rows.parent.keys)
	if err != nil {
		return nil, err
	}

	for page := range splitIntoPages(referring.all(), pageRows) {
		keys, err := rows.table.asSource(c.conn).readKeys(ctx, page, rows.table.KeyColumns)
		if err != nil {
			return nil, err
		}
		keys, err = own.omitOwnRows(ctx, rows, keys)
		if err != nil {
			return nil, err
		}

		others = append(others, keys...)
		if len(others) > c.maxRows {
			break
		}
	}
	return others, nil
}

// lockSQL returns the end of a query that finds rows t, in which these columns change. With nil, they may be deleted.
// Like an UPDATE, it lets others add referring rows unless a referenced column changes.
func (c *catalog) lockSQL(t *table, columns []string) string {
	switch {
	case !c.locksRows:
		return ""
	case columns == nil || ops.ContainsAny(columns, t.referencedColumns()):
		return "FOR UPDATE OF t"
	}
	return "FOR NO KEY UPDATE OF t"
}

// ErrTooManyRows is the cause if dbbot cannot save all rows of a change.
var ErrTooManyRows = errors.New("too many rows")

const tooManyRowsHint = "Change fewer rows at a time. One UPDATE or DELETE on its own can change more, in batches."

func tooManyRowsError(limit int) error {
	return &ops.Error{
		Message: fmt.Sprintf("This affects more than %s, the most that dbbot can undo.", ops.FormatCount(limit, "row")),
		Hint:    tooManyRowsHint,
		Cause:   ErrTooManyRows,
	}
}
