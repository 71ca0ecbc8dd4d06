package load

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops/pg/archive"
)

// findExtensionData returns the data entries whose tables an extension creates. pg_dump does not dump such a table, but
// its configuration rows.
func (r *restoreRun) findExtensionData() (dataEntryIDs map[int]bool) {
	isDumped := map[[2]string]bool{}
	extensionData := map[int]bool{}
	for _, e := range r.archive.Entries { // the archive has tables before their data
		name := [2]string{e.Schema, e.Name}
		isDumped[name] = isDumped[name] || e.Kind == "TABLE"
		if e.Kind == archive.KindTableData && !isDumped[name] && !r.shouldOmit(e) {
			extensionData[e.ID] = true
		}
	}
	return extensionData
}

// deleteExtensionRowsSQL builds statements that delete exactly the rows that pg_dump dumps, with the extension's own
// conditions. Without superuser rights it skips tables whose deletions would cascade to other tables, since no dump
// would restore those rows.
const deleteExtensionRowsSQL = `SELECT format('DELETE FROM %s %s', c.oid::regclass, condition)
	FROM pg_extension, unnest(extconfig, extcondition) u (rel, condition)
		JOIN pg_class c ON c.oid = rel JOIN pg_namespace n ON n.oid = relnamespace
	WHERE relkind = 'r' AND concat(nspname, ' ', relname) = ANY ($1)
		AND ($2 OR NOT EXISTS (SELECT FROM pg_constraint WHERE confrelid = rel AND conrelid <> rel AND confdeltype IN ('c', 'n', 'd')))`

// deleteExtensionRows deletes the rows that an extension has just inserted and the backup contains, too. If some of
// them cannot be deleted, the conflicting rows of the backup will be rejected and reported.
func (r *restoreRun) deleteExtensionRows(ctx context.Context, dataEntryIDs map[int]bool) error {
	var names []string
	for id := range dataEntryIDs {
		names = append(names, r.archive.Tables[id].Schema+" "+r.archive.Tables[id].Name)
	}
	rows, _ := r.mainSession.Query(ctx, deleteExtensionRowsSQL, names, r.IsSuperuser) // CollectRows has its error
	statements, err := pgx.CollectRows(rows, pgx.RowTo[string])
	prefix := ""
	if r.IsSuperuser { // disables the extension's triggers and foreign keys
		prefix = "SET LOCAL session_replication_role = replica; "
	}
	// Repeat while statements succeed, because rows of one table may refer to rows of another.
	for previous := 0; err == nil && len(statements) != previous; {
		previous = len(statements)
		statements = slices.DeleteFunc(statements, func(sql string) bool {
			if err != nil {
				return false
			}
			deleteErr := r.execWithSearchPath(ctx, prefix+sql, "")
			if IsServerFailure(deleteErr) {
				err = deleteErr
				return false
			}
			return deleteErr == nil
		})
	}
	return err
}
