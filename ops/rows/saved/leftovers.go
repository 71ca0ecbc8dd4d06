package saved

import (
	"context"
	"errors"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// The saving and the return of large tables need objects outside the transaction of their file. Each of them has a name
// from NameTemporaryObject, so that DropLeftovers finds it after a success, a failure or a crash.

const (
	workLockSQL = "pg_catalog.hashtext('" + ownership.TemporaryPrefix + "')"

	// ProtectTemporaryObjectsSQL keeps DropLeftovers away until the session releases its advisory locks.
	ProtectTemporaryObjectsSQL = "SELECT /* dbbot */ pg_catalog.pg_advisory_lock_shared(" + workLockSQL + ")"
)

// NameTemporaryObject returns a name that needs no quotes. It takes that of an undo table, and a short last word.
func NameTemporaryObject(undoTable, word string) string {
	_, id, _ := strings.Cut(strings.TrimSuffix(undoTable, `"`), `"`+undoTablePrefix)
	return ownership.TemporaryPrefix + id + "_" + word
}

// leftoversSQL takes the prefix of the names, dbbot's schema, and the prefix of its undo tables. It selects statements.
// An undo table is unfinished while it has a temporary index. A column and its type stay as long as their saved rows,
// because the next undo continues with them. Of those that begin with $4, only the names $5 stay.
const leftoversSQL = `WITH /* dbbot */ leftovers (place, name, owner, is_kept, sql) AS (
	SELECT 1, proname, proowner, false, format('DROP FUNCTION IF EXISTS %s CASCADE', oid::regprocedure)
	FROM pg_proc WHERE pronamespace = to_regnamespace($2)
	UNION ALL SELECT 2, conname, relowner, false,
		format('ALTER TABLE %s DROP CONSTRAINT IF EXISTS %I', c.oid::regclass, conname)
	FROM pg_constraint JOIN pg_class c ON c.oid = conrelid
	UNION ALL SELECT 3, relname, relowner, false, CASE relnamespace
		WHEN to_regnamespace($2) THEN format('DROP TABLE IF EXISTS %s CASCADE', indrelid::regclass)
		ELSE format('DROP INDEX IF EXISTS %s', c.oid::regclass) END
	FROM pg_index JOIN pg_class c ON c.oid = indexrelid WHERE relpersistence <> 't'
	UNION ALL SELECT 4, attname, relowner, true,
		format('ALTER TABLE %s DROP COLUMN IF EXISTS %I', c.oid::regclass, attname)
	FROM pg_attribute JOIN pg_class c ON c.oid = attrelid WHERE relkind = 'r' AND relpersistence <> 't'
	UNION ALL SELECT 5, typname, typowner, true, format('DROP TYPE IF EXISTS %s', oid::regtype)
	FROM pg_type WHERE typtype = 'e' AND typnamespace = to_regnamespace($2))
	SELECT sql FROM leftovers
	WHERE starts_with(name, $1) AND pg_has_role(owner, 'USAGE') AND NOT (is_kept AND CASE
		WHEN starts_with(name, $4) THEN name = ANY ($5::text[])
		ELSE EXISTS (
			SELECT FROM pg_class
			WHERE relnamespace = to_regnamespace($2) AND relkind = 'r' AND starts_with(relname, $3)
				AND starts_with(name, $1 || substr(relname, length($3) + 1) || '_')) END)
	ORDER BY place`

// ListLeftovers returns a statement for each temporary object that nothing needs after the present runs. An undo
// gives its undo table, and the names of the columns and types with which it continues.
func ListLeftovers(
	ctx context.Context, conn *pgx.Conn, undoTable string, continued []string,
) (statements []string, _ error) {
	ownPrefix := NameTemporaryObject(undoTable, "")
	var batch pgx.Batch
	batch.Queue(leftoversSQL, ownership.TemporaryPrefix, Schema, undoTablePrefix, ownPrefix,
		append([]string{}, continued...)).
		Query(connect.CollectInto(&statements, pgx.RowTo[string]))

	reader := connect.Reader{Conn: conn, Settings: map[string]string{"search_path": "pg_catalog, pg_temp"}}
	return statements, reader.SendBatch(ctx, &batch).Close()
}

// DropLeftovers does nothing while a run needs such objects. An object whose table is in use stays for the next call,
// and does not stop the others.
func DropLeftovers(ctx context.Context, conn *pgx.Conn) error {
	statements, err := ListLeftovers(ctx, conn, "", nil)
	if err != nil || len(statements) == 0 {
		return err
	}

	var isFree bool
	const lockSQL = "SELECT /* dbbot */ pg_catalog.pg_try_advisory_lock(" + workLockSQL + ")"
	if err := conn.QueryRow(ctx, lockSQL).Scan(&isFree); err != nil || !isFree {
		return err
	}

	statements, err = ListLeftovers(ctx, conn, "", nil) // a run may have finished its table before the lock
	for _, sql := range statements {
		err = errors.Join(err, connect.ExecScript(ctx, conn, BuildBlockSQL(buildPatientSQL(sql))))
	}
	return errors.Join(err, connect.ExecScript(ctx, conn, "SELECT pg_catalog.pg_advisory_unlock("+workLockSQL+")"))
}

// buildPatientSQL tries a statement for about a second. Others queue behind each attempt for at most 50 ms.
func buildPatientSQL(sql string) string {
	return `BEGIN
		SET LOCAL lock_timeout = '50ms';
		FOR attempt IN 1..8 LOOP
			BEGIN
				` + sql + `;
				RETURN;
			EXCEPTION WHEN lock_not_available THEN
				PERFORM pg_catalog.pg_sleep(0.1);
			END;
		END LOOP;
	END`
}
