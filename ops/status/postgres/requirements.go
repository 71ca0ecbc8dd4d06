package postgres

import (
	"fmt"
	"strings"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops/status/postgres/ask"
)

// conditionsByFile has the requirements of the query files that an ordinary role, or an ordinary database, may not meet.
var conditionsByFile = map[string][]ask.Condition{
	"promoted":        {mayExecute("pg_ls_waldir()")},
	"wal":             {mayExecute("pg_ls_waldir()")},
	"temporary":       {mayExecute("pg_ls_tmpdir(oid)")},
	"unarchived":      {mayExecute("pg_ls_archive_statusdir()")},
	"ready_passwords": {maySelect("pg_authid")},
	"setting_files":   {maySelect("pg_file_settings"), mayExecute("pg_show_all_file_settings()")},
	"server_log": {
		requireObject("to_regnamespace('dbbot_log') IS NOT NULL", pgerrcode.InvalidSchemaName, "schema dbbot_log"),
		requirePrivilege("has_schema_privilege('dbbot_log', 'USAGE')", "schema dbbot_log"),
		requireObject("to_regprocedure('dbbot_log.recent()') IS NOT NULL", pgerrcode.UndefinedFunction, "function recent"),
		mayExecute("dbbot_log.recent()"),
	},
	nextIDsQueryFile: {{
		SQL: `NOT EXISTS (SELECT FROM pg_depend d JOIN pg_sequence s ON s.seqrelid = d.objid
    JOIN pg_class t ON t.oid = d.refobjid JOIN pg_namespace n ON n.oid = t.relnamespace
    WHERE d.classid = 'pg_class'::regclass AND d.refclassid = 'pg_class'::regclass
      AND ` + expandPlaceholders("{{people's schemas}}", OldestVersion) + ` AND NOT (has_schema_privilege(n.oid, 'USAGE')
      AND has_table_privilege(t.oid, 'SELECT') AND has_sequence_privilege(s.seqrelid, 'SELECT')))`,
		Refusal: permissionDenied("a table with a sequence"), OnlyIfOwnerHelps: true,
	}},
}

// requirements returns what a server must offer so that it does not refuse the query, and log that.
func (q Query) requirements() []ask.Condition {
	if q.usesStatStatements() {
		return statStatementsConditions(q.fileText())
	}
	return conditionsByFile[q.fileName]
}

// permissionDenied returns PostgreSQL's error for a missing privilege. explainDeniedRead reads the name of the object.
func permissionDenied(object string) *pgconn.PgError {
	return predictedError(pgerrcode.InsufficientPrivilege, "permission denied for "+object)
}

func predictedError(code, message string) *pgconn.PgError {
	return &pgconn.PgError{Severity: "NOT SENT", Code: code, Message: message}
}

func requirePrivilege(sql, object string) ask.Condition {
	return ask.Condition{SQL: sql, Refusal: permissionDenied(object)}
}

func requireObject(sql, code, object string) ask.Condition {
	return ask.Condition{SQL: sql, Refusal: predictedError(code, object+" does not exist")}
}

func mayExecute(function string) ask.Condition {
	return requirePrivilege("has_function_privilege('"+function+"', 'EXECUTE')", "function "+function)
}

func maySelect(systemTable string) ask.Condition {
	return requirePrivilege("has_table_privilege('"+systemTable+"', 'SELECT')", "table "+systemTable)
}

// statStatementsConditions returns the conditions for a query of pg_stat_statements. After pg_upgrade, the extension can
// be older than the server, and lack a view or a column.
func statStatementsConditions(querySQL string) []ask.Condition {
	const schema = "(SELECT extnamespace FROM pg_extension WHERE extname = 'pg_stat_statements')"
	hasColumn := func(view, column string) string {
		return fmt.Sprintf("EXISTS (SELECT FROM pg_class c JOIN pg_attribute a ON a.attrelid = c.oid "+
			"WHERE c.relnamespace = %s AND c.relname = '%s' AND a.attname = '%s')", schema, view, column)
	}
	requireColumnSince := func(version int, column string) ask.Condition {
		isOlder := fmt.Sprintf("current_setting('server_version_num')::int < %d0000", version)
		return requireObject(isOlder+" OR "+hasColumn("pg_stat_statements", column), pgerrcode.UndefinedColumn, column)
	}

	conditions := []ask.Condition{
		requireObject(schema+" IS NOT NULL", pgerrcode.UndefinedTable, "pg_stat_statements"),
		requirePrivilege("has_schema_privilege("+schema+", 'USAGE')", "the schema of the extension"),
	}
	if strings.Contains(querySQL, "pg_stat_statements_info") {
		hasView := hasColumn("pg_stat_statements_info", "stats_reset")
		conditions = append(conditions, requireObject(hasView, pgerrcode.UndefinedTable, "pg_stat_statements_info"))
	}
	if strings.Contains(querySQL, "{{statement jit time}}") {
		conditions = append(conditions, requireColumnSince(15, "jit_generation_time"))
	}
	if strings.Contains(querySQL, "{{statement io time}}") {
		conditions = append(conditions, requireColumnSince(17, "shared_blk_read_time"))
	}

	// pg_settings has the settings of a library only if the server has loaded it.
	return append(conditions, ask.Condition{
		SQL:     "EXISTS (SELECT FROM pg_settings WHERE name = 'pg_stat_statements.max')",
		Refusal: predictedError(pgerrcode.ObjectNotInPrerequisiteState, "pg_stat_statements is not loaded"),
	})
}
