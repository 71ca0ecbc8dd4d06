package tablerows

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/catalog/ownership"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

const (
	// UndoTTL is how long dbbot keeps saved rows.
	UndoTTL = 7 * 24 * time.Hour
	// maxUndoBytes limits the saved rows of one request. A restore of very many rows may use maxUndoBytesPerRow for each instead.
	maxUndoBytes       = 256 << 20
	maxUndoBytesPerRow = 1 << 10

	undoSchema, undoTablePrefix = ownership.RecordSchema, ownership.UndoTablePrefix
)

// UndoTable is the table with the saved rows of one request: before the change (was) and after it (became). was is null for a new row, and
// became for a deleted one. If the request has only updated rows of a table, both have only the columns that differ in some row.
type UndoTable struct {
	Request     int64
	RequestedAt time.Time `json:"Asked"` // the number may repeat in another installation, so the table's name contains the time too

	keepsWholeRows bool
}

func (u UndoTable) tableName() string {
	return fmt.Sprintf("%s%d_%x", undoTablePrefix, u.Request, u.RequestedAt.UnixMicro())
}

func (u UndoTable) String() string { return pgx.Identifier{undoSchema, u.tableName()}.Sanitize() }

type ChangeResult struct {
	Rows           int64           // without those that triggers have changed
	Tables         []ChangedTable  // the rows that the statement or dbbot has written itself, without foreign keys
	RemovedRows    int64           // among them, those that an undo has deleted
	TriggerChanges []TriggerChange // of other rows
	AlteredRows    int64           // restored rows that have other values than dbbot gave them
	Skipped        []SkippedRows   // rows that dbbot could not restore
	StillChanged   []ChangedTable  // rows that have other values than in the copy

	Incomplete  []TableDifference // the tables whose restored rows lack the values of columns that may have been renamed
	Unprotected []string          // the restored tables that have row security only in the copy
}

const createUndoTableSQL = `CREATE %s TABLE %s (n bigint GENERATED ALWAYS AS IDENTITY, relation text NOT NULL,
	key jsonb NOT NULL, was jsonb, became jsonb, PRIMARY KEY (relation, key))`

// recordChange returns a TxFunc that creates the undo table and calls change, which saves whole rows and changes them. Then it
// keeps what differs.
func (u UndoTable) recordChange(result *ChangeResult, change func(context.Context, *catalog) error) TxFunc {
	return func(ctx context.Context, tx *pgx.Conn) error {
		*result = ChangeResult{} // the caller repeats the transaction after a lock timeout

		if err := connect.ExecScript(ctx, tx, fmt.Sprintf(createUndoTableSQL, "UNLOGGED", u), exactTextSQL); err != nil {
			return err
		}

		c := newCatalog(tx, MaxRows)
		c.locksRows = true
		if err := change(ctx, c); err != nil {
			return err
		}
		return u.keepDifferences(ctx, c, max(maxUndoBytes, result.Rows*maxUndoBytesPerRow))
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

func (u UndoTable) exists(ctx context.Context, tx *pgx.Conn) (exists bool, err error) {
	err = tx.QueryRow(ctx, "SELECT pg_catalog.to_regclass($1) IS NOT NULL", u.String()).Scan(&exists)
	return exists, err
}

// saveCurrentRows saves rows as they are before the change. A row that an earlier statement of the request has saved keeps that state.
func (u UndoTable) saveCurrentRows(ctx context.Context, tx *pgx.Conn, t *table, keys []string) error {
	const saveSQL = "INSERT INTO %s (relation, key, was) SELECT $2, %s, %s FROM %s JOIN %s t ON %s ON CONFLICT DO NOTHING"
	sql := fmt.Sprintf(saveSQL, u, t.keySQL(), t.rowSQL(), givenKeysSQL, t.Name, t.hasKeySQL())
	for batch := range slices.Chunk(keys, batchRows) {
		if _, err := tx.Exec(ctx, sql, batch, t.Name); err != nil {
			return err
		}
	}
	return nil
}

// saveRelatedRows saves the rows that foreign keys will change, and tells the watch of all changes.
func (u UndoTable) saveRelatedRows(ctx context.Context, watch *triggerWatch, changes *changeSet) error {
	for _, changed := range changes.tables {
		watch.expectWrites(changed.table, changed.writes)
		if err := u.saveCurrentRows(ctx, watch.catalog.conn, changed.table, changed.relatedKeys); err != nil {
			return err
		}
	}
	return nil
}

// keepDifferencesSQL copies the saved rows of the table $1, with what they have become. It leaves out those of the columns $2 that
// are the same in all rows. A new or deleted row differs in every column.
const keepDifferencesSQL = `WITH found AS MATERIALIZED (SELECT n, key, was, %s AS became FROM %s k WHERE relation = $1),
	same AS MATERIALIZED (SELECT ARRAY(SELECT pg_catalog.unnest($2::text[]) EXCEPT
		SELECT c.key FROM found, pg_catalog.jsonb_each(coalesce(was, became)) c WHERE was IS NULL OR c.value IS DISTINCT FROM became -> c.key
	) AS columns)
	INSERT INTO %s OVERRIDING SYSTEM VALUE SELECT n, $1, key, was - columns, became - columns FROM found, same`

// keepDifferences replaces the undo table by one with what the change has changed. An UPDATE would not free the space of the rest.
func (u UndoTable) keepDifferences(ctx context.Context, c *catalog, maxBytes int64) error {
	names, err := queryTexts(ctx, c.conn, "SELECT DISTINCT relation FROM "+u.String())
	if err != nil {
		return err
	}

	wholeRowsName := "whole_" + u.tableName()
	wholeRows := pgx.Identifier{undoSchema, wholeRowsName}.Sanitize()
	err = connect.ExecScript(ctx, c.conn, fmt.Sprintf("ALTER TABLE %s RENAME TO %s", u, wholeRowsName), fmt.Sprintf(createUndoTableSQL, "", u))
	if err != nil {
		return err
	}

	for _, name := range names {
		t, err := c.findExistingTable(ctx, name)
		if err != nil {
			return err
		}

		removable := t.writableColumns()
		if u.keepsWholeRows {
			removable = []string{}
		}
		sql := fmt.Sprintf(keepDifferencesSQL, t.currentRowSQL(t.savedColumns()), wholeRows, u)
		if _, err := c.conn.Exec(ctx, sql, name, removable); err != nil {
			return err
		}
	}

	if err := connect.ExecScript(ctx, c.conn, "DROP TABLE "+wholeRows); err != nil {
		return err
	}
	return u.checkAndGrantReading(ctx, c, names, maxBytes)
}

// checkOneKeyPerRow returns an *ops.Error if two keys in an undo table find the same row, such as Bob and bob in a citext column.
// An undo would delete that row and restore nothing.
func (u UndoTable) checkOneKeyPerRow(ctx context.Context, c *catalog, tableName string) error {
	t, err := c.findExistingTable(ctx, tableName)
	if err != nil {
		return err
	}

	const sharedRowSQL = `SELECT EXISTS (SELECT FROM %s k JOIN %s t ON %s WHERE k.relation = $1
		GROUP BY t.tableoid, t.ctid HAVING pg_catalog.count(*) > 1)`
	var isShared bool
	err = c.conn.QueryRow(ctx, fmt.Sprintf(sharedRowSQL, u, t.Name, t.hasKeySQL()), t.Name).Scan(&isShared)
	if err != nil || !isShared {
		return err
	}
	return &ops.Error{
		Message: "This gives a key of " + ops.PrintableName(t.Name) + " another spelling, which dbbot could not undo. Nothing was changed.",
		Hint:    "Keep the key's spelling, or request each statement on its own.",
	}
}

// checkAndGrantReading returns an error if dbbot could not undo the saved rows. Roles that may read all of the tables may then read the
// saved rows too, because otherwise their backups would fail.
func (u UndoTable) checkAndGrantReading(ctx context.Context, c *catalog, tables []string, maxBytes int64) error {
	for _, name := range tables {
		if err := u.checkOneKeyPerRow(ctx, c, name); err != nil {
			return err
		}
	}

	var bytes int64
	var readers *string
	const sizeAndReadersSQL = `SELECT pg_catalog.pg_total_relation_size($1::regclass),
		(SELECT string_agg(CASE grantee WHEN 0 THEN 'PUBLIC' ELSE quote_ident(pg_get_userbyid(grantee)) END, ', ')
		FROM (SELECT a.grantee FROM pg_class c, aclexplode(c.relacl) a WHERE c.oid = ANY ($2::regclass[]) AND a.privilege_type = 'SELECT'
			AND (NOT c.relrowsecurity OR a.grantee IN (SELECT oid FROM pg_roles WHERE rolbypassrls))
			GROUP BY a.grantee HAVING count(DISTINCT c.oid) = cardinality($2)) may)`
	err := c.conn.QueryRow(ctx, sizeAndReadersSQL, u.String(), tables).Scan(&bytes, &readers)
	if err == nil && bytes > maxBytes {
		err = &ops.Error{
			Message: fmt.Sprintf("The rows are larger than %s, the most that dbbot can undo. Nothing was changed.", ops.Bytes(maxBytes)),
			Hint:    "Change fewer rows at a time.",
		}
	}
	if err == nil && readers != nil {
		_, err = c.conn.Exec(ctx, "GRANT SELECT ON "+u.String()+" TO "+*readers)
	}
	return err
}

// TxFunc runs in a transaction that its caller begins and ends.
type TxFunc func(ctx context.Context, tx *pgx.Conn) error

func StoreResult[T any](result *T, read func(context.Context, *pgx.Conn) (T, error)) TxFunc {
	return func(ctx context.Context, tx *pgx.Conn) (err error) {
		*result, err = read(ctx, tx)
		return err
	}
}

// DropExpiredUndoTables drops the undo tables that are older than UndoTTL.
func DropExpiredUndoTables(ctx context.Context, tx *pgx.Conn, now time.Time) error {
	names, err := queryTexts(ctx, tx, `SELECT c.relname::text FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
		WHERE n.nspname = $1 AND c.relname ~ '^kept_\d+_[0-9a-f]+$' AND pg_catalog.pg_has_role(c.relowner, 'USAGE')`, undoSchema)
	for _, name := range names {
		var k UndoTable
		var requestedAt int64
		_, err := fmt.Sscanf(name, undoTablePrefix+"%d_%x", &k.Request, &requestedAt)
		if err != nil || now.Sub(time.UnixMicro(requestedAt)) < UndoTTL {
			continue
		}
		if _, err := tx.Exec(ctx, "DROP TABLE "+pgx.Identifier{undoSchema, name}.Sanitize()); err != nil {
			return err
		}
	}
	return err
}
