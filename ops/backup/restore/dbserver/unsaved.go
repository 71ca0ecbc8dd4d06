package dbserver

import (
	"context"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/text/shell"
)

// liveTable is a table of the live database that can take unsaved rows.
type liveTable struct {
	Name          string // with its schema, and without quotes
	QuotedName    string
	Columns       string // quoted, without generated ones
	IsPartitioned bool
	Partitions    []string // quoted; only those that can have rows
	Referenced    []string // the other tables to which its foreign keys refer, like QuotedName
}

const liveTablesSQL = `SELECT nspname || '.' || relname, c.oid::regclass::text, columns, relkind = 'p',
		ARRAY(SELECT relid::text FROM pg_partition_tree(c.oid) WHERE isleaf ORDER BY 1),
		ARRAY(SELECT confrelid::regclass::text
			FROM pg_constraint
			WHERE conrelid = c.oid AND contype = 'f' AND confrelid <> c.oid)
	FROM pg_class c
	JOIN pg_namespace n ON n.oid = relnamespace
	JOIN LATERAL (SELECT string_agg(quote_ident(attname), ', ' ORDER BY attnum) AS columns
		FROM pg_attribute
		WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped AND attgenerated = '') a ON columns IS NOT NULL
	WHERE relkind IN ('r', 'p') AND nspname || '.' || relname = ANY ($1)
	ORDER BY 1`

// FindUnsavedRows says which rows of a replaced database the restore has not brought back, and how to copy them.
// For readBackup, see RetainedDatabase.ListUnsavedTables.
func FindUnsavedRows(
	ctx context.Context, url ops.Secret, retained restore.RetainedDatabase,
	readBackup func(backup.ID) (backup.Backup, error),
) (rows restore.UnsavedRows) {
	unsaved, err := retained.ListUnsavedTables(readBackup)
	if err != nil || len(unsaved) == 0 {
		return restore.UnsavedRows{Fault: err}
	}
	for _, table := range unsaved {
		rows.Tables = append(rows.Tables, backup.OmittedTable{Name: table.Name})
	}

	tables, err := readLiveTables(ctx, url, retained.LiveName, rows.Tables.ListNames())
	if err != nil || len(tables) == 0 { // the names are a warning even without the commands
		return rows
	}

	openSQL := "ALTER DATABASE " + connect.QuoteIdent(retained.Name) + " ALLOW_CONNECTIONS true"
	rows.CopyCommands = []string{formatPsql(retained.LiveName, openSQL)}
	for _, table := range sortReferencedFirst(tables) {
		recorded, _ := ops.Find(unsaved, func(t restore.UnsavedTable) bool { return t.Name == table.Name })
		if len(recorded.Partitions) > 0 { // the backup may lack the newest ones
			table.Partitions = recorded.Partitions
		}
		rows.CopyCommands = append(rows.CopyCommands, table.formatCopyCommand(retained))
	}
	return rows
}

func readLiveTables(ctx context.Context, url ops.Secret, database string, names []string) ([]liveTable, error) {
	ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
	defer cancel()

	conn, err := connect.Open(ctx, connect.Options{URL: url, Database: database, Settings: SessionSettings})
	if err != nil {
		return nil, err
	}
	defer connect.Close(conn)

	rows, _ := conn.Query(ctx, liveTablesSQL, names) // CollectRows has its error
	return pgx.CollectRows(rows, pgx.RowToStructByPos[liveTable])
}

// sortReferencedFirst orders tables so that their foreign keys accept the rows. Tables in a cycle keep their order.
func sortReferencedFirst(tables []liveTable) (sorted []liveTable) {
	remaining := slices.Clone(tables)
	isReady := func(table liveTable) bool {
		return !slices.ContainsFunc(remaining, func(other liveTable) bool {
			return slices.Contains(table.Referenced, other.QuotedName)
		})
	}
	for len(remaining) > 0 {
		next := max(slices.IndexFunc(remaining, isReady), 0)
		sorted = append(sorted, remaining[next])
		remaining = slices.Delete(remaining, next, next+1)
	}
	return sorted
}

// formatCopyCommand names the columns on both sides, because their order can differ.
func (l liveTable) formatCopyCommand(retained restore.RetainedDatabase) string {
	source := l.QuotedName + " (" + l.Columns + ")"
	if l.IsPartitioned {
		parts := []string{l.QuotedName}
		if retained.IsInPlace {
			parts = l.Partitions
		}
		queries := ops.Map(parts, func(part string) string { return "SELECT " + l.Columns + " FROM " + part })
		source = "(" + strings.Join(queries, " UNION ALL ") + ")"
	}

	read := formatPsql(retained.Name, "COPY "+source+" TO STDOUT")
	write := formatPsql(retained.LiveName, "COPY "+l.QuotedName+" ("+l.Columns+") FROM STDIN")
	return read + " | " + write
}

// formatPsql skips the user's startup file, whose output would mix with the rows.
func formatPsql(database, sql string) string {
	return "psql -X -d " + shell.Quote(database) + " -c " + shell.Quote(sql)
}
