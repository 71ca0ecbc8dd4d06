package tablerows

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

const (
	// UndoTTL is how long dbbot keeps saved rows.
	UndoTTL = 7 * 24 * time.Hour
	// maxUndoBytes limits the saved rows of one request.
	maxUndoBytes = 256 << 20

	undoSchema, undoTablePrefix = "dbbot_migrations", "kept_"
)

// UndoTable is the table with the saved rows of one request: before the change (was) and after it (became). was is null for a new row, and
// became for a deleted one.
type UndoTable struct {
	Request     int64
	RequestedAt time.Time `json:"Asked"` // the number may repeat in another installation, so the table's name contains the time too
}

func (u UndoTable) tableName() string {
	return fmt.Sprintf("%s%d_%x", undoTablePrefix, u.Request, u.RequestedAt.UnixMicro())
}

func (u UndoTable) String() string { return pgx.Identifier{undoSchema, u.tableName()}.Sanitize() }

// createTable creates the table. It makes the session write times in ISO form, but read them in the role's own form, because a statement may
// contain some.
func (u UndoTable) createTable(ctx context.Context, tx *pgx.Conn) error {
	sql := "CREATE TABLE " + u.String() + ` (n bigint GENERATED ALWAYS AS IDENTITY, relation text NOT NULL,
		key jsonb NOT NULL, was jsonb, became jsonb, PRIMARY KEY (relation, key));
		SET LOCAL datestyle = 'ISO'; SET LOCAL intervalstyle = 'postgres'; SET LOCAL row_security = off`
	_, err := tx.Exec(ctx, sql, pgx.QueryExecModeSimpleProtocol)
	return err
}

// readSavedTables returns the tables that have saved rows. Each one comes after the tables to which it refers.
func (u UndoTable) readSavedTables(ctx context.Context, tx *pgx.Conn) (tables []table, err error) {
	found, _ := tx.Query(ctx, "SELECT pg_catalog.to_regclass(relation)::oid::bigint, relation FROM "+u.String()+" GROUP BY relation ORDER BY min(n)")
	type savedTable struct {
		OID  *int64
		Name string
	}
	names, err := pgx.CollectRows(found, pgx.RowToStructByPos[savedTable])
	for _, saved := range names {
		if saved.OID == nil {
			return nil, &ops.Error{Message: "The table " + ops.PrintableName(saved.Name) + " no longer exists."}
		}
		t, err := readRestorableTable(ctx, tx, uint32(*saved.OID))
		if err != nil {
			return nil, err
		}
		var savedColumns []string
		const columnsSQL = "SELECT ARRAY(SELECT jsonb_object_keys(coalesce(was, became))) FROM %s WHERE relation = $1 LIMIT 1"
		err = tx.QueryRow(ctx, fmt.Sprintf(columnsSQL, u), saved.Name).Scan(&savedColumns)
		if err != nil {
			return nil, err
		}
		// Columns that were added since keep their values, and get their default in new rows.
		t.Columns = slices.DeleteFunc(t.Columns, func(c column) bool { return !slices.Contains(savedColumns, c.Name) })
		if len(t.Columns) != len(savedColumns) {
			return nil, &ops.Error{
				Message: ops.PrintableName(saved.Name) + " no longer has all columns of the saved rows.",
				Hint:    "The saved rows are in " + u.String() + ", as JSON.",
			}
		}
		tables = append(tables, t)
	}
	return sortParentsFirst(tables, func(t table) table { return t }), err
}

// saveResultingRows saves the rows as they are after the change, and returns how many differ from what the undo table expected.
func (u UndoTable) saveResultingRows(ctx context.Context, tx *pgx.Conn) (unexpectedRows int64, err error) {
	tables, err := u.readSavedTables(ctx, tx)
	if err != nil {
		return 0, err
	}
	var names []string
	for _, t := range tables {
		const updateSQL = `WITH found AS MATERIALIZED (
				SELECT n, (SELECT %s FROM %s t WHERE %s) AS now FROM %s k WHERE relation = %s)
			UPDATE %[4]s k SET became = now FROM found WHERE k.n = found.n AND became IS DISTINCT FROM now`
		sql := fmt.Sprintf(updateSQL, t.rowJSONSQL(), t.Name, t.matchesStoredRowSQL(), u, ops.QuoteLiteral(t.Name))
		tag, err := tx.Exec(ctx, sql)
		if err != nil {
			return 0, err
		}
		unexpectedRows += tag.RowsAffected()
		names = append(names, t.Name)
	}
	return unexpectedRows, u.checkSizeAndGrantReading(ctx, tx, names)
}

// checkSizeAndGrantReading returns an error if the saved rows are too large. Roles that may read all of the tables may then read the saved rows
// too, because otherwise their backups would fail.
func (u UndoTable) checkSizeAndGrantReading(ctx context.Context, tx *pgx.Conn, tables []string) error {
	var bytes int64
	var readers *string
	const sizeAndReadersSQL = `SELECT pg_catalog.pg_total_relation_size($1::regclass),
		(SELECT string_agg(CASE grantee WHEN 0 THEN 'PUBLIC' ELSE quote_ident(pg_get_userbyid(grantee)) END, ', ')
		FROM (SELECT a.grantee FROM pg_class c, aclexplode(c.relacl) a WHERE c.oid = ANY ($2::regclass[]) AND a.privilege_type = 'SELECT'
			AND (NOT c.relrowsecurity OR a.grantee IN (SELECT oid FROM pg_roles WHERE rolbypassrls))
			GROUP BY a.grantee HAVING count(DISTINCT c.oid) = cardinality($2)) may)`
	err := tx.QueryRow(ctx, sizeAndReadersSQL, u.String(), tables).Scan(&bytes, &readers)
	if err == nil && bytes > maxUndoBytes {
		err = &ops.Error{
			Message: fmt.Sprintf("The rows are larger than %s, the most that dbbot can undo. Nothing was changed.", ops.Bytes(maxUndoBytes)),
			Hint:    "Change fewer rows at a time.",
		}
	}
	if err == nil && readers != nil {
		_, err = tx.Exec(ctx, "GRANT SELECT ON "+u.String()+" TO "+*readers)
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

type ChangeResult struct {
	Rows              int64
	AlteredByTriggers int64    // rows among them to which a trigger gave other values
	Conflicts         []string // rows that were not copied, because others have taken their unique values: "public.users (3 rows)"
}

// saveRowsThenChange returns a TxFunc that creates the undo table, fills it with saveRows and then calls change. It returns an error before
// the change if more than maxRows are affected. change returns the number of rows that a trigger altered.
func (u UndoTable) saveRowsThenChange(
	maxRows int64, result *ChangeResult, saveRows, change func(context.Context, *pgx.Conn) (int64, error),
) TxFunc {
	return func(ctx context.Context, tx *pgx.Conn) (err error) {
		if err = u.createTable(ctx, tx); err != nil {
			return err
		}
		result.Rows, err = saveRows(ctx, tx)
		if err != nil {
			return err
		}
		if result.Rows > maxRows {
			affected := ops.FormatCount(int(result.Rows), "row")
			return &ops.Error{
				Message: fmt.Sprintf("This now affects %s, but at most %d were approved. Nothing was changed.", affected, maxRows),
				Hint:    "Request it again to see the new number.",
			}
		}
		result.AlteredByTriggers, err = change(ctx, tx)
		return err
	}
}

type UndoPreview struct {
	Rows         int64 // rows that are unchanged since the request, and would be restored
	ChangedSince int64 // rows that somebody has changed since the request
	Tables       []string
}

// savedAndCurrentRowsSQL returns a subquery with the saved rows of a table and, in the column now, the current row.
func (u UndoTable) savedAndCurrentRowsSQL(t table) string {
	return fmt.Sprintf("(SELECT k.*, (SELECT %s FROM %s t WHERE %s) AS now FROM %s k WHERE relation = %s)",
		t.rowJSONSQL(), t.Name, t.matchesStoredRowSQL(), u, ops.QuoteLiteral(t.Name))
}

func (u UndoTable) PreviewUndo(ctx context.Context, tx *pgx.Conn) (b UndoPreview, err error) {
	var exists bool
	if err := tx.QueryRow(ctx, "SELECT pg_catalog.to_regclass($1) IS NOT NULL", u.String()).Scan(&exists); err != nil {
		return b, err
	}
	if !exists {
		return b, &ops.Error{
			Message: fmt.Sprintf("No rows of #%d are kept. dbbot keeps them for a week.", u.Request),
			Hint:    "A backup may have them: /db backup list.",
		}
	}
	tables, err := u.readSavedTables(ctx, tx)
	for _, t := range tables {
		var restorable, changedSince int64
		const countSQL = `SELECT count(*) FILTER (WHERE now IS DISTINCT FROM was AND now IS NOT DISTINCT FROM became),
			count(*) FILTER (WHERE now IS DISTINCT FROM was AND now IS DISTINCT FROM became) FROM %s kept`
		err := tx.QueryRow(ctx, fmt.Sprintf(countSQL, u.savedAndCurrentRowsSQL(t))).Scan(&restorable, &changedSince)
		if err != nil {
			return b, err
		}
		b.Rows += restorable
		b.ChangedSince += changedSince
		b.Tables = append(b.Tables, t.Name)
	}
	return b, err
}

// UndoChanges restores the rows of an earlier request. It skips rows that somebody has changed since, unless includeChangedSince is set. It
// saves the rows first, so it can be undone too.
func (u UndoTable) UndoChanges(earlier UndoTable, includeChangedSince bool, maxRows int64, result *ChangeResult) TxFunc {
	saveRows := func(ctx context.Context, tx *pgx.Conn) (rows int64, err error) {
		tables, err := earlier.readSavedTables(ctx, tx)
		for _, t := range tables {
			if _, err := tx.Exec(ctx, fmt.Sprintf("SELECT FROM %s t, %s k WHERE %s FOR UPDATE OF t", t.Name, earlier, t.matchesStoredRowSQL())); err != nil {
				return rows, err
			}
			const saveSQL = `INSERT INTO %s (relation, key, was, became) SELECT relation, key, now, was FROM %s kept
				WHERE now IS DISTINCT FROM was AND ($1 OR now IS NOT DISTINCT FROM became) ORDER BY n`
			tag, err := tx.Exec(ctx, fmt.Sprintf(saveSQL, u, earlier.savedAndCurrentRowsSQL(t)), includeChangedSince)
			if err != nil {
				return rows, err
			}
			rows += tag.RowsAffected()
		}
		return rows, err
	}
	return u.saveRowsThenChange(maxRows, result, saveRows, u.applyStoredRowStates)
}

// applyStoredRowStates gives the tables the rows that the undo table has in became. It inserts parents before the rows that refer to them, and
// deletes in the opposite order.
func (u UndoTable) applyStoredRowStates(ctx context.Context, tx *pgx.Conn) (unexpectedRows int64, err error) {
	tables, err := u.readSavedTables(ctx, tx)
	if err != nil {
		return 0, err
	}
	var statements []string
	for _, t := range tables {
		newValueSQL := func(name string) string { return t.storedValueSQL("became", name) }
		if update := u.updateRowsSQL(t); update != "" {
			statements = append(statements, update)
		}
		names := t.columnNames(func(column) bool { return true })
		const insertSQL = "INSERT INTO %s (%s) OVERRIDING SYSTEM VALUE SELECT %s FROM %s k " +
			"WHERE relation = %s AND was IS NULL ORDER BY n"
		columns, values := joinWithCommas(names, connect.QuoteIdent), joinWithCommas(names, newValueSQL)
		statements = append(statements, fmt.Sprintf(insertSQL, t.Name, columns, values, u, ops.QuoteLiteral(t.Name)))
	}
	for _, t := range slices.Backward(tables) {
		statements = append(statements, fmt.Sprintf("DELETE FROM %s t USING %s k WHERE %s AND became IS NULL", t.Name, u, t.matchesStoredRowSQL()))
	}
	if _, err := tx.Exec(ctx, strings.Join(statements, ";\n"), pgx.QueryExecModeSimpleProtocol); err != nil {
		return 0, err
	}
	return u.saveResultingRows(ctx, tx)
}

// updateRowsSQL returns a statement that gives existing rows their stored state. It is empty if the table has no column to change.
func (u UndoTable) updateRowsSQL(t table) string {
	changeable := t.columnNames(func(c column) bool { return !c.AlwaysGenerated && !slices.Contains(t.KeyColumns, c.Name) })
	if len(changeable) == 0 {
		return ""
	}
	assignments := joinWithCommas(changeable, func(name string) string { return connect.QuoteIdent(name) + " = " + t.storedValueSQL("became", name) })
	return fmt.Sprintf("UPDATE %s t SET %s FROM %s k WHERE %s AND was IS NOT NULL AND became IS NOT NULL", t.Name, assignments, u, t.matchesStoredRowSQL())
}

// DropExpiredUndoTables drops the undo tables that are older than UndoTTL.
func DropExpiredUndoTables(ctx context.Context, tx *pgx.Conn, now time.Time) error {
	found, _ := tx.Query(ctx, `SELECT c.relname::text FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
		WHERE n.nspname = $1 AND c.relname ~ '^kept_\d+_[0-9a-f]+$' AND pg_catalog.pg_has_role(c.relowner, 'USAGE')`, undoSchema)
	names, err := pgx.CollectRows(found, pgx.RowTo[string])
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
