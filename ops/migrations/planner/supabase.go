package planner

import (
	"bytes"
	"cmp"
	"io/fs"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

var (
	// supabaseFileName matches the files that the Supabase CLI accepts as migrations. The digits are the version.
	supabaseFileName = lazyregexp.New(`^([0-9]+)_(.*)\.sql$`)
	// misspelledSupabaseFile matches files that somebody probably meant as migrations.
	misspelledSupabaseFile = lazyregexp.New(`(?i)^v?([0-9]+)[-_. ]+(.+)\.sql$`)
	// supabaseInitFile matches the first file of old projects. The CLI skips such a file if its version is below
	// supabaseInitSkippedUntil, since every project already has what this file creates.
	supabaseInitFile         = lazyregexp.New(`([0-9]{14})_init\.sql`)
	supabaseInitSkippedUntil = uint64(20211209000000)
)

// supabaseDefinition describes the Supabase CLI, whose table has a row with the statements of each applied migration. The CLI takes no
// lock, and writes nothing about a failed migration.
var supabaseDefinition = ToolDefinition{
	tool: Supabase, productName: "Supabase",
	DisplayName:        "The Supabase CLI",
	HistoryTable:       toolhistory.SupabaseHistory,
	HasCommonFileNames: true,
	OmitsFailures:      true,
	AddedColumns:       []string{"name", "statements"},
	NeedsAppliedFiles:  true,
	missingDownReason:  "cannot be undone: the Supabase CLI has no down migrations",
	missingDownHint:    "Write a new migration that reverts it, or restore a backup.",
	ignoredCharacters:  SupabaseIgnoredCharacters,
	folderFormat:       supabase{},
	HistoryFormat:      supabase{},

	StoresStatements: true, RunsOlderFiles: true, LacksDownMigrations: true, ImpliesSupabase: true,
	Advice: Advice{
		OlderPendingFile: ", like supabase db push --include-all.",
		NewOlderFile: "supabase db push then fails without --include-all. Give the file a newer time. " +
			"dbbot runs it.",
	},
}

type supabase struct {
	noHistory
	folderDefaults
}

// readFolder reads the files that the Supabase CLI sees. The CLI compares versions as text.
func (s supabase) readFolder(r *folderReader, entries []fs.DirEntry) error {
	r.dropsByteOrderMark = true
	for i, e := range entries {
		name := e.Name()
		switch {
		case e.IsDir():
			continue
		case i == 0 && isSkippedSupabaseInitFile(name):
			r.set.IgnoredFiles = append(r.set.IgnoredFiles, name)
			r.addNote("The Supabase CLI skips " + ops.PrintableName(name) + ", because old projects used this name for their defaults. " +
				"To run it, rename it.")
			continue
		case !supabaseFileName.MatchString(name):
			r.noteMisnamedSupabaseFile(name)
			continue
		}
		file, err := r.readFileOrAddFault(name)
		if err != nil {
			return err
		}
		r.set.Migrations = append(r.set.Migrations, Migration{Name: strings.TrimSuffix(name, ".sql"), Up: file})
	}
	slices.SortStableFunc(r.set.Migrations, func(a, b Migration) int { return cmp.Compare(s.RecordedVersion(a), s.RecordedVersion(b)) })
	for i := 1; i < len(r.set.Migrations); i++ {
		previous, m := r.set.Migrations[i-1], r.set.Migrations[i]
		version := s.RecordedVersion(m)
		if version == s.RecordedVersion(previous) {
			r.addFault("Version " + version + " has two files: " + ops.PrintableName(previous.Up.Path) + " and " +
				ops.PrintableName(m.Up.Path) + ". The Supabase CLI fails at the second one.")
		}
	}
	return nil
}

func isSkippedSupabaseInitFile(name string) bool {
	match := supabaseInitFile.FindStringSubmatch(name)
	if match == nil {
		return false
	}
	version, err := strconv.ParseUint(match[1], 10, 64)
	return err == nil && version < supabaseInitSkippedUntil
}

func (f *folderReader) noteMisnamedSupabaseFile(name string) {
	if !strings.EqualFold(extension(name), ".sql") {
		return
	}
	f.set.IgnoredFiles = append(f.set.IgnoredFiles, name)
	if match := misspelledSupabaseFile.FindStringSubmatch(name); match != nil {
		corrected := match[1] + "_" + match[2] + ".sql"
		f.addNote("The Supabase CLI ignores " + ops.PrintableName(name) + ". Rename it to " + ops.PrintableName(corrected) + ".")
	}
}

// isSupabaseFolder reports whether dir, which is relative to the folder, is supabase/migrations. The Supabase CLI keeps its
// migrations there.
func (f *folderReader) isSupabaseFolder(dir string) bool {
	fullPath := path.Join(filepath.ToSlash(f.configuredDir), dir)
	return path.Base(fullPath) == "migrations" && path.Base(path.Dir(fullPath)) == "supabase"
}

// splitSupabaseName splits the name of a migration into version and name, as the tool's table has them.
func splitSupabaseName(m Migration) (version, name string) {
	version, name, _ = strings.Cut(m.Name, "_")
	return version, name
}

func (supabase) RecordedVersion(m Migration) string {
	version, _ := splitSupabaseName(m)
	return version
}

// compareFolderWithHistory compares the folder with the rows of the CLI's table. The CLI records nothing about a file that failed, but
// dbbot does.
func (supabase) compareFolderWithHistory(v *Status) {
	rows := map[string]HistoryRow{}
	for _, row := range v.history.Rows {
		rows[row.Version] = row
		if row.Dirty {
			v.Failed = append(v.Failed, row.Name)
		} else {
			v.CurrentVersion = max(v.CurrentVersion, row.Version)
		}
	}
	v.compareEachMigration(rows, v.CurrentVersion, func(sum string, sql []byte) bool { return sum == supabaseSum(sql) })
}

// supabaseSum returns a checksum that is equal for a file and for the statements that the CLI stores of it. The CLI splits the
// file at semicolons, and stores the statements without semicolons and surrounding white space. A query computes the same
// checksum in the database.
func supabaseSum(sql []byte) string { return hexSum(removeCharacters(sql, SupabaseIgnoredCharacters)) }

// HasStatementsOf reports whether a file differs from the row's statements only in comments and layout. It is false for
// a row without statements.
func (h HistoryRow) HasStatementsOf(file *File) bool {
	if len(h.Statements) == 0 {
		return false
	}

	// The CLI stores single statements, and Supabase's API the whole text.
	applied := slices.Concat(ops.Map(h.Statements, listStatementTexts)...)
	return slices.EqualFunc(applied, listStatementTexts(string(file.SQL)), script.HaveSameTokens)
}

// listStatementTexts splits SQL as the CLI does, but omits the parts that have only comments.
func listStatementTexts(sql string) []string {
	return ops.Filter(script.SplitAsSupabase(sql), func(text string) bool {
		return ops.FirstSQLTokenOffset([]byte(text)) < len(text)
	})
}

func removeCharacters(sql []byte, characters string) []byte {
	if characters == "" {
		return sql
	}
	return bytes.Map(func(r rune) rune {
		if strings.ContainsRune(characters, r) {
			return -1
		}
		return r
	}, sql)
}

// SupabaseIgnoredCharacters are the characters that supabaseSum ignores.
const SupabaseIgnoredCharacters = " \t\r\n\f\v;"

// missingFilesError returns the error for applied versions that have no file. The Supabase CLI refuses to continue then.
func (s Status) missingFilesError() *ops.Error {
	return &ops.Error{
		Message: "The folder lacks " + ops.JoinNames(s.MissingFromFolder, len(s.MissingFromFolder)) +
			", which the database has applied. The Supabase CLI refuses to continue.",
		Hint: "Check that the folder is right and up to date. If this is intended, use migrate accept. To correct the history, use migrate resolve " +
			ops.PrintableName(s.MissingFromFolder[0]) + " rolled-back.",
	}
}

func (supabase) newFilePath(_ []Migration, now time.Time, name string) string {
	return now.UTC().Format(migrationTimeFormat) + "_" + name + ".sql"
}

// appliedChecksumsForRenames omits the versions that the folder has, since the CLI does not compare names.
func (supabase) appliedChecksumsForRenames(v *Status) map[string]string {
	sums := map[string]string{}
	for _, row := range v.history.Rows {
		_, found := v.findMigration(row.Version)
		if !found && !row.Dirty {
			sums[strings.TrimSuffix(row.Version+"_"+row.Name, "_")] = row.Checksum
		}
	}
	return sums
}

// CreateTableSQL creates the table as the CLI does, and adds the columns that its first versions lack.
func (supabase) CreateTableSQL(schema, table string) string {
	return "CREATE SCHEMA IF NOT EXISTS " + schema + ";\n" +
		"CREATE TABLE IF NOT EXISTS " + table + " (version text NOT NULL PRIMARY KEY);\n" +
		"ALTER TABLE " + table + " ADD COLUMN IF NOT EXISTS statements text[];\n" +
		"ALTER TABLE " + table + " ADD COLUMN IF NOT EXISTS name text;\n"
}

func (s supabase) StartCheck(step HistoryStep) HistoryStatement {
	sql := "SELECT FROM " + step.Table + " WHERE version = $1"
	version := s.RecordedVersion(step.Migration)
	if step.Down {
		return HistoryStatement{SQL: sql + " FOR UPDATE", Args: []any{version}, Rows: OneRow}
	}
	return HistoryStatement{SQL: sql, Args: []any{version}, Rows: NoRow}
}

func (s supabase) UnfinishedRow(step HistoryStep) HistoryStatement { return s.StartCheck(step) }

// Start makes the CLI wait until the end of the transaction, and then fail. Without a lock it could run the file at the same time.
func (supabase) Start(s HistoryStep) []HistoryStatement {
	if s.Down {
		return nil
	}
	return []HistoryStatement{{
		SQL: "INSERT INTO " + s.Table + " (version) VALUES ($1) ON CONFLICT DO NOTHING", Args: []any{s.To}, Rows: OneRow,
	}}
}

func (s supabase) End(step HistoryStep) []HistoryStatement {
	if step.Down {
		return s.MarkRolledBack(step.Table, step.Migration)
	}
	return s.MarkApplied(step.Table, step.Migration)
}

// MarkApplied returns the row that the CLI writes for an applied migration, and that its repair command writes to mark one as applied.
func (supabase) MarkApplied(table string, m Migration) []HistoryStatement {
	version, name := splitSupabaseName(m)
	return buildChange("INSERT INTO "+table+` (version, name, statements) VALUES ($1, $2, $3)
		ON CONFLICT (version) DO UPDATE SET name = excluded.name, statements = excluded.statements`,
		version, name, script.SplitAsSupabase(string(m.Up.SQL)))
}

func (s supabase) MarkRolledBack(table string, m Migration) []HistoryStatement {
	return buildChange("DELETE FROM "+table+" WHERE version = $1", s.RecordedVersion(m))
}

// DescribeTable reads a row for each applied migration, with its statements instead of a checksum.
func (supabase) DescribeTable(options ReadOptions) TableFormat {
	checksumSQL := "NULL"
	if !options.IsBrief {
		checksumSQL = "encode(sha256(convert_to(translate(array_to_string(t.statements, ''), " +
			ops.QuoteLiteral(SupabaseIgnoredCharacters) + ", ''), 'UTF8')), 'hex')"
	}
	versionsSQL := "ARRAY[" + strings.Join(ops.Map(options.StatementsOf, ops.QuoteLiteral), ", ") + "]::name[]"

	return TableFormat{
		Columns: []string{"version"}, OptionalColumns: []string{"name", "statements"},
		RowsSQL: `(SELECT json_agg(json_build_object('Version', t.version::text, 'Name', t.name,
			'WrittenIn', t.xmin::text,
			'Statements', CASE WHEN t.version::text = ANY (` + versionsSQL + `) THEN t.statements END,
			'Checksum', ` + checksumSQL + `) ORDER BY t.version)
			FROM (SELECT NULL::text AS name, NULL::text[] AS statements) missing,
				LATERAL (SELECT version, name, statements, xmin FROM {table}) t)`,
	}
}

func (supabase) ownsName(r *folderReader, dir string, e fs.DirEntry) bool {
	isInOwnFolder := supabaseFileName.MatchString(e.Name()) && r.isSupabaseFolder(dir)
	return !e.IsDir() && (isInOwnFolder || datedSQLFile.MatchString(e.Name()))
}

func (supabase) parseFileVersion(fileName string) (uint64, bool) {
	number, isNumber := leadingNumber(fileName)
	return number, isNumber && supabaseFileName.MatchString(fileName)
}

func (supabase) findAppliedName(v Status, version string) string {
	row, _ := ops.Find(v.history.Rows, func(r HistoryRow) bool { return r.Version == version && !r.Dirty })
	if row.Name == "" {
		return ""
	}
	return version + "_" + row.Name
}
