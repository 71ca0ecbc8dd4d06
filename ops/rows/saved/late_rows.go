package saved

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rows/relation"
)

// LateRows are rows whose values an undo is about to drop, and that no backup has.
type LateRows struct {
	Table        TableName
	Column       string // quoted; empty if the table is dropped
	ConditionSQL string // for the rows t
}

// SaveLateRows creates the undo table with these rows. The transaction must have locked their tables.
func (u UndoTable) SaveLateRows(ctx context.Context, tx *pgx.Conn, late []LateRows) error {
	names := ops.SortedUnique(ops.Map(late, func(l LateRows) TableName { return l.Table }))
	c := relation.NewCatalog(tx, relation.MaxRows)
	if _, err := u.createForTables(ctx, c, names); err != nil {
		return err
	}

	inserts := ops.Map(late, func(l LateRows) string {
		t := c.Named[string(l.Table)]
		wasSQL := t.RowSQL()
		becameSQL := "NULL"
		if l.Column != "" {
			wasSQL = t.ObjectSQL("t", []string{ops.UnquoteName(l.Column)})
			becameSQL = "'{}'"
		}
		return fmt.Sprintf("INSERT /* dbbot */ INTO %s SELECT 0, %s, %s, %s, %s FROM %s t WHERE %s",
			u, l.Table.FormatLiteral(), t.ObjectSQL("t", t.KeyColumns), wasSQL, becameSQL, l.Table, l.ConditionSQL)
	})
	if err := connect.ExecScript(ctx, tx, inserts...); err != nil {
		return err
	}
	return u.CheckSize(ctx, tx, MaxUndoBytes)
}

// CountLateRows returns what SaveLateRows has saved, if it has run. The Rule of each count is the undo table.
func (u UndoTable) CountLateRows(ctx context.Context, tx *pgx.Conn) ([]Count, error) {
	if exists, err := u.Exists(ctx, tx); err != nil || !exists {
		return nil, err
	}

	const lateSQL = `SELECT relation,
		CASE WHEN became IS NULL THEN '' ELSE (SELECT min(name) FROM pg_catalog.jsonb_object_keys(was) name) END,
		count(*)
		FROM %s GROUP BY 1, 2 ORDER BY 1, 2`
	found, _ := tx.Query(ctx, connect.MarkOwnQuery(fmt.Sprintf(lateSQL, u))) // CollectRows has its error
	return pgx.CollectRows(found, func(row pgx.CollectableRow) (Count, error) {
		count := Count{Reason: WrittenLate, Rule: Schema + "." + u.BareName()}
		err := row.Scan(&count.Table, &count.Column, &count.Rows)
		count.Column = ops.PrintableName(count.Column)
		return count, err
	})
}
