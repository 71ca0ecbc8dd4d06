package edit

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/publication"
)

const (
	// UndoTTL is how long dbbot keeps saved rows.
	UndoTTL = 7 * 24 * time.Hour
	// MaxUndoBytes limits the saved rows of one request, and those of one table in a migration. A restore of very many
	// rows may use maxUndoBytesPerRow for each instead.
	MaxUndoBytes       = 256 << 20
	maxUndoBytesPerRow = 1 << 10

	undoSchema, undoTablePrefix = ownership.RecordSchema, ownership.UndoTablePrefix
)

// UndoTable is the table with the saved rows of one request: before the change (was) and after it (became). was is null for a new row, and
// became for a deleted one. If the request has only updated rows of a table, both have only the columns that differ in some row.
type UndoTable struct {
	Request     int64
	RequestedAt time.Time `json:"Asked"` // the number may repeat in another installation, so the table's name contains the time too

	keepsWholeRows bool
	report         ops.Progress // may be nil
}

func (u UndoTable) tableName() string {
	return fmt.Sprintf("%s%d_%x", undoTablePrefix, u.Request, u.RequestedAt.UnixMicro())
}

func (u UndoTable) String() string { return pgx.Identifier{undoSchema, u.tableName()}.Sanitize() }

// nameFinalTable returns the name that the table which stays has during the change.
func (u UndoTable) nameFinalTable() string {
	return pgx.Identifier{undoSchema, "final_" + u.tableName()}.Sanitize()
}

type ChangeResult struct {
	Rows           int64           // without those that triggers have changed
	Tables         []ChangedTable  // the rows that the statement or dbbot has written itself, without foreign keys
	Cascaded       []ChangedTable  // the rows that foreign keys have deleted with those of a statement
	RemovedRows    int64           // among them, those that an undo has deleted
	Inserted       []InsertedRows  // among them, those that an undo or a restore has brought back
	TriggerChanges []TriggerChange // of other rows
	AlteredRows    int64           // restored rows that have other values than dbbot gave them
	Skipped        []SkippedRows   // rows that dbbot could not restore
	StillChanged   []ChangedTable  // rows that have other values than in the copy

	Incomplete  []TableDifference // the tables whose restored rows lack the values of columns that may have been renamed
	Unprotected []string          // the restored tables that have row security only in the copy

	Differences []TableDifference // before a restore from a copy, of the tables with returning or reassigned rows

	Unreferenced []string // the selected tables whose rows have returned, and to which no foreign key refers
}

type InsertedRows struct {
	Table string // with its schema, without quotes
	Rows  int64
}

const undoColumnsSQL = "relation text NOT NULL, key jsonb NOT NULL, was jsonb, became jsonb"

// createWorkTableSQL creates the undo table for the time of the change. If dbbot writes a row itself, kind says how.
const createWorkTableSQL = "CREATE UNLOGGED TABLE %[1]s " +
	"(n bigint GENERATED ALWAYS AS IDENTITY, " + undoColumnsSQL + ", kind int);" +
	"CREATE INDEX ON %[1]s (relation, n)"

// createUndoTableSQL creates the undo table that stays. undo_readers.go explains why it has no identity.
const createUndoTableSQL = "CREATE TABLE %s (n bigint NOT NULL, " + undoColumnsSQL + ")"

// addKeySQL returns a statement that adds the primary key. That is faster for a table that has its rows already.
func (u UndoTable) addKeySQL() string {
	return "ALTER TABLE " + u.String() + " ADD PRIMARY KEY (relation, key)"
}

// recordChange returns a TxFunc that creates the undo table and calls change, which saves whole rows and changes them. Then it
// keeps what differs.
func (u UndoTable) recordChange(result *ChangeResult, change func(context.Context, *catalog) error) TxFunc {
	return func(ctx context.Context, tx *pgx.Conn) error {
		*result = ChangeResult{} // the caller repeats the transaction after a lock timeout

		err := connect.ExecScript(ctx, tx,
			fmt.Sprintf(createWorkTableSQL, u), fmt.Sprintf(createUndoTableSQL, u.nameFinalTable()), exactTextSQL)
		if err != nil {
			return err
		}
		if _, err := publication.ExcludeTable(ctx, tx, u.nameFinalTable()); err != nil {
			return err
		}

		c := newCatalog(tx, MaxRows)
		c.locksRows = true
		c.progress.report = u.report
		c.progress.beginPhase(comparingPhase, 0)
		if err := change(ctx, c); err != nil {
			return err
		}
		return u.keepDifferences(ctx, c, max(MaxUndoBytes, result.Rows*maxUndoBytesPerRow))
	}
}

func checkApprovedRows(rows, maxRows int64) error {
	if rows <= maxRows {
		return nil
	}
	return &ops.Error{
		Message: fmt.Sprintf("This now affects %s, but at most %d were approved. Nothing was changed.",
			ops.FormatCount(int(rows), "row"), maxRows),
		Hint: "Request it again to see the new number.",
	}
}

func (u UndoTable) exists(ctx context.Context, tx *pgx.Conn) (bool, error) {
	return hasTable(ctx, tx, u.String())
}

func hasTable(ctx context.Context, tx *pgx.Conn, quotedName string) (exists bool, err error) {
	err = tx.QueryRow(ctx, "SELECT pg_catalog.to_regclass($1) IS NOT NULL", quotedName).Scan(&exists)
	return exists, err
}

// saveCurrentRows saves rows as they are before the change. A row that an earlier statement of the request has saved keeps that state.
func (u UndoTable) saveCurrentRows(ctx context.Context, c *catalog, t *table, keys []string) error {
	const saveSQL = "INSERT INTO %s (relation, key, was) SELECT $2, %s, %s FROM %s ON CONFLICT DO NOTHING"
	sql := fmt.Sprintf(saveSQL, u, t.keySQL(), t.rowSQL(), t.rowsWithKeysSQL())

	for page := range slices.Chunk(keys, pageRows) {
		if _, err := byLookups.exec(ctx, c.conn, sql, page, t.Name); err != nil {
			return err
		}
		c.progress.addRows(len(page))
	}
	return nil
}

// saveRelatedRows saves the rows that foreign keys will change, and tells the watch of all changes.
func (u UndoTable) saveRelatedRows(ctx context.Context, watch *triggerWatch, changes *changeSet) error {
	for _, changed := range changes.tables {
		watch.expectWrites(changed.table, changed.writes)
		if err := u.saveCurrentRows(ctx, watch.catalog, changed.table, changed.relatedKeys); err != nil {
			return err
		}
	}
	return nil
}

// keepDifferences replaces the undo table by one with what the change has changed. An UPDATE would not free the space of the rest.
func (u UndoTable) keepDifferences(ctx context.Context, c *catalog, maxBytes int64) error {
	c.progress.beginPhase(keepingPhase, 0)
	tables, err := u.listTables(ctx, c)
	if err != nil {
		return err
	}

	wholeRowsName := "whole_" + u.tableName()
	wholeRows := pgx.Identifier{undoSchema, wholeRowsName}.Sanitize()
	err = connect.ExecScript(ctx, c.conn,
		fmt.Sprintf("ALTER TABLE %s RENAME TO %s", u, wholeRowsName),
		fmt.Sprintf("ALTER TABLE %s RENAME TO %s", u.nameFinalTable(), u.tableName()))
	if err != nil {
		return err
	}

	for _, t := range tables {
		if err := u.keepDifferencesOfTable(ctx, c.conn, t, wholeRows); err != nil {
			return err
		}
	}

	if err := connect.ExecScript(ctx, c.conn, "DROP TABLE "+wholeRows, u.addKeySQL()); err != nil {
		return err
	}
	if err := u.checkSize(ctx, c.conn, maxBytes); err != nil {
		return err
	}
	if err := u.recordLayout(ctx, c.conn, tables); err != nil {
		return err
	}
	return setReaders(ctx, c.conn, u.String(), listTableNames(tables))
}

func (u UndoTable) listTableNames(ctx context.Context, tx *pgx.Conn) ([]string, error) {
	return queryTexts(ctx, tx, "SELECT relation FROM "+u.String()+" GROUP BY relation ORDER BY min(n)")
}

// listTables returns the tables that have saved rows.
func (u UndoTable) listTables(ctx context.Context, c *catalog) (tables []*table, _ error) {
	names, err := u.listTableNames(ctx, c.conn)
	if err != nil {
		return nil, err
	}

	for _, name := range names {
		t, err := c.findExistingTable(ctx, name)
		if err != nil {
			return nil, err
		}
		tables = append(tables, t)
	}
	return tables, nil
}

// keepDifferencesOfTable copies the saved rows of a table, with what they have become.
func (u UndoTable) keepDifferencesOfTable(ctx context.Context, tx *pgx.Conn, t *table, wholeRows string) error {
	const foundSQL = "(SELECT n, key, was, %s AS became FROM %s k WHERE relation = $1 OFFSET 0) found"
	rowsSQL := fmt.Sprintf(foundSQL, t.currentRowSQL(t.savedColumns()), wholeRows)

	omitted, err := u.findUnchangedColumns(ctx, tx, t, rowsSQL)
	if err != nil {
		return err
	}

	const keepSQL = "INSERT INTO %s SELECT n, $1, key, was - $2::text[], became - $2::text[] FROM %s"
	_, err = byLookups.exec(ctx, tx, fmt.Sprintf(keepSQL, u, rowsSQL), t.Name, append([]string{}, omitted...))
	return err
}

// unchangedColumnsSQL selects those of the columns $2 that are the same in all rows. A new or deleted row differs in
// every column, so the first of them ends the search.
const unchangedColumnsSQL = `SELECT CASE
	WHEN EXISTS (SELECT FROM %[1]s WHERE (was IS NULL) <> (became IS NULL)) THEN '{}'
	ELSE ARRAY(
		SELECT pg_catalog.unnest($2::text[])
		EXCEPT
		SELECT c.key FROM %[1]s, pg_catalog.jsonb_each(was) c WHERE c.value IS DISTINCT FROM became -> c.key)
	END`

func (u UndoTable) findUnchangedColumns(ctx context.Context, tx *pgx.Conn, t *table, rowsSQL string) ([]string, error) {
	if u.keepsWholeRows {
		return nil, nil
	}
	return lookUpValue[[]string](ctx, tx, fmt.Sprintf(unchangedColumnsSQL, rowsSQL), t.Name, t.writableColumns())
}

// sharedRowSQL finds out whether two saved keys of the table $1 lead to the same row.
const sharedRowSQL = `SELECT EXISTS (
	SELECT FROM %s k, LATERAL (SELECT t.tableoid, t.ctid FROM %s t WHERE %s OFFSET 0) t
	WHERE k.relation = $1
	GROUP BY t.tableoid, t.ctid
	HAVING pg_catalog.count(*) > 1)`

// checkOneKeyPerRow returns an *ops.Error if two keys in an undo table find the same row, such as Bob and bob in a
// citext column. An undo would delete that row and restore nothing.
func (u UndoTable) checkOneKeyPerRow(ctx context.Context, c *catalog) error {
	tables, err := u.listTables(ctx, c)
	if err != nil {
		return err
	}

	for _, t := range tables {
		isShared, err := lookUpValue[bool](ctx, c.conn, fmt.Sprintf(sharedRowSQL, u, t.Name, t.hasKeySQL()), t.Name)
		if err != nil {
			return err
		}

		if isShared {
			return &ops.Error{
				Message: "This gives a key of " + ops.PrintableName(t.Name) + " another spelling, " +
					"which dbbot could not undo. Nothing was changed.",
				Hint: "Keep the key's spelling, or request each statement on its own.",
			}
		}
	}
	return nil
}

// checkSize returns an *ops.Error if the saved rows are too large.
func (u UndoTable) checkSize(ctx context.Context, tx *pgx.Conn, maxBytes int64) error {
	var bytes int64
	err := tx.QueryRow(ctx, "SELECT pg_catalog.pg_total_relation_size($1::regclass)", u.String()).Scan(&bytes)
	if err != nil || bytes <= maxBytes {
		return err
	}

	const message = "The rows are larger than %s, the most that dbbot can undo. Nothing was changed."
	return &ops.Error{Message: fmt.Sprintf(message, ops.Bytes(maxBytes)), Hint: "Change fewer rows at a time."}
}

// TxFunc runs in a transaction that its caller begins and ends.
type TxFunc func(ctx context.Context, tx *pgx.Conn) error

func StoreResult[T any](result *T, read func(context.Context, *pgx.Conn) (T, error)) TxFunc {
	return func(ctx context.Context, tx *pgx.Conn) (err error) {
		*result, err = read(ctx, tx)
		return err
	}
}

// undoTablesSQL selects the tables of the schema $1 that look like undo tables, and that the role may alter.
const undoTablesSQL = `SELECT c.relname::text
	FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
	WHERE n.nspname = $1 AND c.relname ~ '^kept_\d+_[0-9a-f]+$' AND pg_catalog.pg_has_role(c.relowner, 'USAGE')`

// listUndoTables returns the undo tables that meet a condition on c, their row in pg_class.
func listUndoTables(ctx context.Context, tx *pgx.Conn, conditionSQL string) (tables []UndoTable, _ error) {
	names, err := queryTexts(ctx, tx, undoTablesSQL+" AND "+conditionSQL, undoSchema)
	if err != nil {
		return nil, err
	}

	for _, name := range names {
		var request, requestedAt int64
		_, err := fmt.Sscanf(name, undoTablePrefix+"%d_%x", &request, &requestedAt)
		u := UndoTable{Request: request, RequestedAt: time.UnixMicro(requestedAt)}
		if err == nil && u.tableName() == name {
			tables = append(tables, u)
		}
	}
	return tables, nil
}

// DropExpiredUndoTables drops the undo tables that are older than UndoTTL.
func DropExpiredUndoTables(ctx context.Context, tx *pgx.Conn, now time.Time) error {
	tables, err := listUndoTables(ctx, tx, "true")
	if err != nil {
		return err
	}

	for _, u := range tables {
		if now.Sub(u.RequestedAt) < UndoTTL {
			continue
		}
		if _, err := tx.Exec(ctx, "DROP TABLE "+u.String()+" CASCADE"); err != nil {
			return err
		}
	}
	return nil
}
