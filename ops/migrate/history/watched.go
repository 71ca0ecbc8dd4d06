package history

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/catalog/ownership"
	"github.com/dbbot/dbbot/ops/toolhistory"
)

// WatchedSource reads the histories of all known tools, in a database without a folder of migrations. It looks in all
// schemas of the application, because a migration in any of them explains a change.
type WatchedSource struct{}

// Statements is like Source.Statements.
func (WatchedSource) Statements() []string {
	// The values of the rows stay unread. `format` calls only output functions, whereas a cast can be a user's code.
	const rowsSQL = `(SELECT json_build_object('Count', count(*), 'Sum', sum(hashtextextended(xmin::text, 0))::text)
		FROM {table})`
	const isLockedSQL = `(SELECT to_json(bool_or(format('%s', {column}) IN ('1', 't'))) FROM {table})`
	const accessSQL = `format('%I.%I', nspname, c.relname) AS name,
		CASE WHEN NOT (has_schema_privilege(c.relnamespace, 'USAGE') AND has_table_privilege(c.oid, 'SELECT'))
			OR row_security_active(c.oid) THEN 'denied' END AS obstacle`

	return []string{safeSettingsSQL, `WITH found AS MATERIALIZED (
		SELECT DISTINCT ON (c.oid) c.oid, relnamespace, nspname, tool, lock_table, lock_column, ` + accessSQL + `
		FROM ` + toolTablesSQL(toolhistory.ToolTables) + `
			AND (nspname = own_schema OR NOT is_only_in_own_schema AND n.oid IN (` + ownership.SchemasSQL + `))
		ORDER BY c.oid, place LIMIT ` + strconv.Itoa(toolhistory.MaxTables+1) + `
	), locks AS MATERIALIZED (
		SELECT found.oid, lock_column, ` + accessSQL + `
		FROM found JOIN pg_class c ON c.relname = lock_table::name AND c.relnamespace = found.relnamespace
			JOIN pg_attribute ON attrelid = c.oid AND attname = lock_column::name
		WHERE relkind = 'r'
	)
	SELECT json_build_object('Tables', json_agg(json_build_object(
		'Tool', tool, 'Name', name, 'OID', oid::bigint, 'Rows', ` + readSQL(rowsSQL, "NULL") + `,
		'HasLockTable', oid IN (SELECT oid FROM locks WHERE obstacle IS NULL),
		'IsLocked', (SELECT ` + readSQL(isLockedSQL, "lock_column") + ` FROM locks WHERE locks.oid = found.oid)
	) ORDER BY name))::text FROM found`}
}

// Read needs one round trip.
func (w WatchedSource) Read(ctx context.Context, session Session) (toolhistory.State, error) {
	var answer []byte
	var batch pgx.Batch
	queueValue(&batch, w.Statements(), &answer)
	if err := session.SendBatch(ctx, &batch).Close(); err != nil {
		return toolhistory.State{}, err
	}
	return decodeWatched(answer)
}

// IsOwnerBetter reports whether the role may not read a history.
func (WatchedSource) IsOwnerBetter(answer []byte) bool {
	history, err := decodeWatched(answer)
	return err == nil && slices.ContainsFunc(history.Tables, toolhistory.Table.IsUnread)
}

// DecodeForStatus returns a toolhistory.State.
func (WatchedSource) DecodeForStatus(answer []byte, _ func(schema, table string) ops.Text) (any, error) {
	return decodeWatched(answer)
}

func decodeWatched(answer []byte) (history toolhistory.State, _ error) {
	if err := json.Unmarshal(answer, &history); err != nil {
		return history, fmt.Errorf("the migration histories: %w", err)
	}
	return history, nil
}
