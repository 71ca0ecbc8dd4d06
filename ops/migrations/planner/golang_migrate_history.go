package planner

import (
	"cmp"
	"net/url"
	"strconv"

	"github.com/golang-migrate/migrate/v4/database"
)

// chooseTable also knows the URL parameters `x-migrations-table` and `x-migrations-table-quoted`.
func (g golangMigrate) chooseTable(usual HistoryTable, setting string, params url.Values) (HistoryTable, error) {
	if setting != "" || !params.Has("x-migrations-table") {
		return g.folderDefaults.chooseTable(usual, setting, params)
	}

	table := params.Get("x-migrations-table")
	if isQuoted, _ := strconv.ParseBool(params.Get("x-migrations-table-quoted")); isQuoted {
		return parseTableName(table)
	}
	return HistoryTable{Name: cmp.Or(table, usual.Name)}, nil
}

// DescribeTable expects one row, unless somebody has added more.
func (golangMigrate) DescribeTable(ReadOptions) TableFormat {
	return TableFormat{
		Columns: []string{"version", "dirty"},
		RowsSQL: `(SELECT json_agg(json_build_object('Version', version::text, 'Dirty', dirty, 'WrittenIn', xmin::text,
			'FailedIn', CASE WHEN dirty THEN xmin::text::bigint END))
			FROM (SELECT version, dirty, xmin FROM {table} LIMIT 100) few)`,
	}
}

// LockKeys returns the keys of the library and of the command line. They differ because the command line hashes the
// database's name with the slash of the URL. Without a schema the tool itself cannot run.
func (golangMigrate) LockKeys(databaseName string, table HistoryTable) (keys []int64) {
	if table.Schema == "" {
		return nil
	}
	for _, name := range []string{databaseName, "/" + databaseName} {
		text, _ := database.GenerateAdvisoryLockId(name, table.Schema, table.Name) // gives no error, in any version
		key, _ := strconv.ParseInt(text, 10, 64)
		keys = append(keys, key)
	}
	return keys
}

func (golangMigrate) CreateTableSQL(_, table string) string {
	return "CREATE TABLE " + table + " (version bigint not null primary key, dirty boolean not null);\n"
}

func (golangMigrate) StartCheck(s HistoryStep) HistoryStatement {
	if s.From == "" {
		return HistoryStatement{SQL: "SELECT FROM " + s.Table, Rows: NoRow}
	}
	return HistoryStatement{
		SQL:  "SELECT FROM " + s.Table + " WHERE version::text = $1 AND NOT dirty FOR UPDATE",
		Args: []any{s.From}, Rows: OneRow,
	}
}

func (golangMigrate) VisibleStart(s HistoryStep) []HistoryStatement {
	return SetGolangMigrateVersion(s.Table, s.To, true)
}

func (golangMigrate) StartRemoval(s HistoryStep) []HistoryStatement {
	return SetGolangMigrateVersion(s.Table, s.From, false)
}

func (golangMigrate) UnfinishedRow(s HistoryStep) HistoryStatement {
	return HistoryStatement{
		SQL:  "SELECT FROM " + s.Table + " WHERE version::text = $1 AND dirty FOR UPDATE",
		Args: []any{cmp.Or(s.To, golangNilVersion)}, Rows: OneRow,
	}
}

func (golangMigrate) End(s HistoryStep) []HistoryStatement {
	return SetGolangMigrateVersion(s.Table, s.To, false)
}

// MarkApplied also marks all older migrations as applied.
func (g golangMigrate) MarkApplied(table string, m Migration) []HistoryStatement {
	return SetGolangMigrateVersion(table, g.RecordedVersion(m), false)
}

// SetGolangMigrateVersion returns what sets golang-migrate's version. The tool itself uses TRUNCATE, which waits for
// every running backup and shows others an empty table. DELETE does neither, with the same result. Before the first
// version there is no row, unless the state is dirty.
func SetGolangMigrateVersion(table, version string, isDirty bool) []HistoryStatement {
	statements := buildChange("DELETE FROM " + table)
	number, err := strconv.ParseInt(version, 10, 64)
	if err != nil {
		number = -1
	}
	if err == nil || isDirty {
		sql := "INSERT INTO " + table + " (version, dirty) VALUES ($1, $2)"
		statements = append(statements, buildChange(sql, number, isDirty)...)
	}
	return statements
}
