package history

import (
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/catalog/ownership"
	"github.com/dbbot/dbbot/ops/migrate"
)

// format says how to recognize and read one kind of table. In its SQL, {table} stands for that table, and {chosen} for a
// string with the quoted name of the tool's table.
type format struct {
	columns         []string
	optionalColumns []string // that only some versions have. In rowsSQL, a missing one means the NULL of the outer query
	rowsSQL         string   // an expression with all rows as a JSON array; NULL if there are none
}

func (s Source) toolFormat() format {
	switch s.Tool {
	case migrate.Prisma:
		return prismaFormat(s.ReadsFailureLog)
	case migrate.Supabase:
		return supabaseFormat(s.IsBrief, s.StatementsOf)
	case migrate.Drizzle:
		return drizzleFormat
	}
	return golangMigrateFormat
}

// golangMigrateFormat has one row, unless somebody has added more.
var golangMigrateFormat = format{
	columns: []string{"version", "dirty"},
	rowsSQL: `(SELECT json_agg(json_build_object('Version', version::text, 'Dirty', dirty, 'FailedIn', CASE WHEN dirty THEN xmin::text::bigint END))
		FROM (SELECT version, dirty, xmin FROM {table} LIMIT 100) few)`,
}

// prismaFormat has a row for each attempt.
func prismaFormat(readsLog bool) format {
	const hasFailedSQL = "finished_at IS NULL AND rolled_back_at IS NULL"
	logSQL := "NULL"
	if readsLog {
		logSQL = "CASE WHEN " + hasFailedSQL + " THEN left(logs, 4000) END"
	}
	return format{
		columns: []string{"migration_name", "checksum", "logs", "started_at", "finished_at", "rolled_back_at"},
		rowsSQL: `(SELECT json_agg(json_build_object('Name', migration_name, 'Checksum', checksum, 'Finished', finished_at,
			'RolledBack', rolled_back_at, 'FailedIn', CASE WHEN ` + hasFailedSQL + ` THEN xmin::text::bigint END, 'Log', ` + logSQL + `)
			ORDER BY started_at, finished_at, migration_name) FROM {table})`,
	}
}

// supabaseFormat has a row for each applied migration, with its statements instead of a checksum.
func supabaseFormat(isBrief bool, statementsOf []string) format {
	checksumSQL := "NULL"
	if !isBrief {
		checksumSQL = "encode(sha256(convert_to(translate(array_to_string(t.statements, ''), " +
			ops.QuoteLiteral(migrate.SupabaseIgnoredCharacters) + ", ''), 'UTF8')), 'hex')"
	}
	return format{
		columns: []string{"version"}, optionalColumns: []string{"name", "statements"},
		rowsSQL: `(SELECT json_agg(json_build_object('Version', t.version::text, 'Name', t.name,
			'Statements', CASE WHEN t.version::text = ANY (` + namesSQL(statementsOf...) + `) THEN t.statements END,
			'Checksum', ` + checksumSQL + `) ORDER BY t.version)
			FROM (SELECT NULL::text AS name, NULL::text[] AS statements) missing, LATERAL (SELECT version, name, statements FROM {table}) t)`,
	}
}

// drizzleFormat has a row for each applied migration. Only Drizzle 1.0 creates the column name.
var drizzleFormat = format{
	columns: []string{"id", "hash", "created_at"}, optionalColumns: []string{"name"},
	rowsSQL: `(SELECT json_agg(json_build_object('Version', ` + migrate.DrizzleVersionSQL + `, 'Checksum', t.hash, 'Name', t.name,
		'LacksName', t.name IS NULL AND EXISTS (SELECT FROM pg_attribute a WHERE a.attrelid = t.tableoid AND a.attname = 'name')) ORDER BY t.created_at, t.id)
		FROM (SELECT NULL::text AS name) missing, LATERAL (SELECT id, hash, created_at, name, tableoid FROM {table}) t)`,
}

// stepsFormat is dbbot's record of the steps that it ran, in both of its places.
func (s Source) stepsFormat() format {
	wantedSQL := "true"
	if s.IsBrief && !s.Tool.Definition().StoresOnlyVersion {
		wantedSQL = "finished IS NULL"
	}
	return format{
		columns: []string{
			"request", "step", "name", "sum", "down", "from_version", "to_version", "statements", "done", "whole", "started", "finished",
		},
		optionalColumns: []string{"mark", "alias", "history"},
		rowsSQL: `(SELECT json_agg(json_build_object('Request', request, 'Name', name, 'Sum', sum, 'From', from_version, 'Down', down,
			'At', started, 'Took', (1e9 * extract(epoch FROM finished - started))::bigint, 'Unfinished', CASE WHEN finished IS NULL
				THEN json_build_object('To', to_version, 'Applied', done, 'Of', statements, 'IsWhole', whole, 'Mark', t.mark) END)
			ORDER BY started, step)
			FROM (SELECT NULL::bigint AS mark, NULL::text AS history) missing, LATERAL (
				SELECT request, step, name, sum, down, from_version, to_version, statements, done, whole, started, finished, mark
				FROM {table} WHERE (history IS NULL OR history = {chosen}) AND ` + wantedSQL + `) t)`,
	}
}

// lastUsedTableSQL is an expression with the quoted name of the table of dbbot's last migration. It skips statements
// that dbbot ran outside of migrations.
func (s Source) lastUsedTableSQL() string {
	return `(SELECT to_json(history) FROM {table} WHERE alias = ` + ops.QuoteLiteral(s.Alias) + `
		AND history NOT LIKE '"` + ownership.RecordSchema + `"%' ORDER BY started DESC, step DESC LIMIT 1)`
}

// acceptedFormat has the differences between folder and history that somebody has accepted.
var acceptedFormat = format{
	columns: []string{"history", "name", "sum"},
	rowsSQL: `(SELECT json_agg(json_build_object('Name', name, 'Sum', sum)) FROM {table} WHERE history = {chosen})`,
}
