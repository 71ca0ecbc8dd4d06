package edit

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// TriggerChange says how many rows of a table triggers have changed.
type TriggerChange struct {
	ChangedTable
	IsSaved bool // an undo restores them
}

// triggerWatch finds out what triggers change in a transaction. PostgreSQL counts the written rows of each table, but does not
// say which they are. So the watch compares the tables that it must save with a copy from before.
type triggerWatch struct {
	catalog                      *catalog
	undoTable                    UndoTable
	approved                     TriggerEffect
	savedTables                  []*table
	writesBefore, expectedWrites map[int64]int64 // by RootOID
}

func (u UndoTable) newTriggerWatch(c *catalog, approved TriggerEffect) *triggerWatch {
	return &triggerWatch{catalog: c, undoTable: u, approved: approved, expectedWrites: map[int64]int64{}}
}

// start locks and copies the tables that the watch must save. No schema may change between start and finish, because the writes of
// an event trigger would count too.
func (t *triggerWatch) start(ctx context.Context) (err error) {
	for _, name := range t.approved.Saved {
		saved, err := t.catalog.findExistingTable(ctx, name)
		if err != nil {
			return err
		}

		const copySQL = "CREATE UNLOGGED TABLE %s AS SELECT t.tableoid AS part, t.ctid AS place, t.*::%s AS old FROM %[2]s t"
		if err := connect.ExecScript(ctx, t.catalog.conn, blockWritersSQL(saved), fmt.Sprintf(copySQL, t.copyName(saved), saved.Name)); err != nil {
			return err
		}
		t.savedTables = append(t.savedTables, saved)
	}

	t.writesBefore, err = countTransactionWrites(ctx, t.catalog.conn)
	return err
}

func blockWritersSQL(t *table) string { return "LOCK TABLE " + t.Name + " IN SHARE ROW EXCLUSIVE MODE" }

// copyName names a table that exists only until finish drops it.
func (t *triggerWatch) copyName(of *table) string {
	return pgx.Identifier{undoSchema, fmt.Sprintf("before_%d_%d", t.undoTable.Request, of.OID)}.Sanitize()
}

func (t *triggerWatch) expectWrites(of *table, writes int64) { t.expectedWrites[of.RootOID] += writes }

// finish saves the rows that triggers have changed, and returns all their changes. It returns an *ops.Error if they have changed a
// table that nobody has approved.
func (t *triggerWatch) finish(ctx context.Context) (changes []TriggerChange, err error) {
	tx := t.catalog.conn
	if err := connect.ExecScript(ctx, tx, runDeferredTriggersSQL); err != nil {
		return nil, err
	}
	writes, err := countTransactionWrites(ctx, tx)
	if err != nil {
		return nil, err
	}

	for _, saved := range t.savedTables {
		rows, err := t.saveChangedRows(ctx, saved)
		if err != nil {
			return nil, err
		}
		if rows > 0 {
			changes = append(changes, TriggerChange{ChangedTable{saved.Name, rows}, true})
		}
		delete(writes, saved.RootOID)
	}

	for _, oid := range slices.Sorted(maps.Keys(writes)) {
		unexpected := writes[oid] - t.writesBefore[oid] - t.expectedWrites[oid]
		if unexpected <= 0 {
			continue
		}

		changed, err := t.catalog.readTable(ctx, oid)
		if err != nil {
			return nil, err
		}
		if !t.approved.mayChange(changed.Name) {
			return nil, &ops.Error{
				Message: "A trigger also changes rows of " + ops.PrintableName(changed.Name) + ", which the card did not name. Nothing was changed.",
				Hint:    "Request it again. If it fails again, write a migration.",
			}
		}
		changes = append(changes, TriggerChange{ChangedTable{changed.Name, unexpected}, false})
	}
	return changes, nil
}

// saveChangedRows adds the rows to the undo table that it does not have yet. A row has changed if its address has.
func (t *triggerWatch) saveChangedRows(ctx context.Context, saved *table) (rows int64, err error) {
	const oldRowsSQL = `INSERT INTO %[1]s (relation, key, was) SELECT $1, %[2]s, %[5]s FROM (SELECT (b.old).* FROM %[3]s b
		WHERE NOT EXISTS (SELECT FROM %[4]s t WHERE t.tableoid = b.part AND t.ctid = b.place)) t ON CONFLICT DO NOTHING`
	const newRowsSQL = `INSERT INTO %[1]s (relation, key, became) SELECT $1, %[2]s, %[5]s FROM %[4]s t
		WHERE NOT EXISTS (SELECT FROM %[3]s b WHERE t.tableoid = b.part AND t.ctid = b.place) ON CONFLICT DO NOTHING`

	for _, sql := range []string{oldRowsSQL, newRowsSQL} {
		sql = fmt.Sprintf(sql, t.undoTable, saved.keySQL(), t.copyName(saved), saved.Name, saved.rowSQL())
		savedRows, err := byOneScan.exec(ctx, t.catalog.conn, sql, saved.Name)
		if err != nil {
			return 0, err
		}
		rows += savedRows
	}
	return rows, connect.ExecScript(ctx, t.catalog.conn, "DROP TABLE "+t.copyName(saved))
}

// runDeferredTriggersSQL runs the triggers and checks that would otherwise wait for the commit.
const runDeferredTriggersSQL = "SET CONSTRAINTS ALL IMMEDIATE"

// transactionWritesSQL counts the written rows of each table, with its partitions. The counts may include earlier transactions.
const transactionWritesSQL = `SELECT coalesce(pg_catalog.pg_partition_root(relid)::oid, relid)::bigint,
		sum(n_tup_ins + n_tup_upd + n_tup_del)::bigint
	FROM pg_catalog.pg_stat_xact_user_tables WHERE n_tup_ins + n_tup_upd + n_tup_del > 0 AND schemaname <> $1 AND schemaname !~ '^pg_'
	GROUP BY 1`

func countTransactionWrites(ctx context.Context, tx *pgx.Conn) (map[int64]int64, error) {
	found, _ := tx.Query(ctx, transactionWritesSQL, undoSchema)
	return connect.CollectMap[int64, int64](found)
}
