package migrate

import (
	"io/fs"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops/catalog/ownership"
)

// Tool is the tool that writes and applies a migration folder, with its name in the configuration.
type Tool string

const (
	GolangMigrate Tool = "golang-migrate"
	Prisma        Tool = "prisma"
	Supabase      Tool = "supabase"
	Drizzle       Tool = "drizzle"

	// Prisma8 is the tool of a MigrationSet whose folder is configured as Prisma, and has the format of Prisma 8.
	Prisma8 Tool = "Prisma 8"

	NoTool Tool = "none" // for SQL that dbbot runs outside of migrations, and records only in its own schema
)

// definitions has an entry for each tool. A new tool needs an entry here, a file with its ToolDefinition, the format of its history
// table in ops/migrate/history, a way to recognize its folders in folderReader.detectTool, and its name among the values that the
// configuration accepts.
var definitions = map[Tool]*ToolDefinition{
	GolangMigrate: &golangMigrateDefinition, Prisma: &prismaDefinition, Supabase: &supabaseDefinition, Drizzle: &drizzleDefinition,
	Prisma8: &prisma8Definition, NoTool: &noToolDefinition,
}

// Definition returns what dbbot knows about the tool. Without a tool, folders and histories are read as those of golang-migrate.
func (t Tool) Definition() *ToolDefinition {
	if d := definitions[t]; d != nil {
		return d
	}
	return &golangMigrateDefinition
}

func (t Tool) IsSupported() bool { return t != NoTool && t != Prisma8 && definitions[t] != nil }

// ToolDefinition is everything in which the tools differ: facts and, where code is needed, methods.
type ToolDefinition struct {
	DisplayName  string       // at the beginning of a sentence
	HistoryTable HistoryTable // the tool's table, unless somebody configures another one
	AddedColumns []string     // the columns that CreateTableSQL adds to a table of an older version

	UsesNames          bool // people know a migration by its name and not by a version
	StoresOnlyVersion  bool // the table has one row with the current version, so that the tool never applies an older migration
	OmitsFailures      bool // the table has no rows for failed migrations; dbbot's own record has them
	ReportsOtherTables bool // the tool reports a table of dbbot among the application's tables as drift
	IgnoresSearchPath  bool // the tool works in the schema that the URL names, or in public, whatever the search path is
	HasCommonFileNames bool // other tools name their files alike, so a folder does not prove the tool
	NeedsAppliedFiles  bool // the tool refuses to continue if the folder does not have all applied migrations

	existingTablesRefusal string // why the tool does not begin in a database with other tables; empty if it does
	missingDownReason     string // why a migration without a down migration cannot be undone, after the migration's name
	missingDownHint       string
	historyEditHint       string // what to do instead, if dbbot cannot mark migrations as applied; empty if it can
	ignoredCharacters     string // characters that the table's checksums ignore

	folderFormat
	HistoryFormat
}

// inFolderOrder is for tools that undo applied migrations in the reverse order of the folder.
type inFolderOrder struct{}

func (inFolderOrder) appliedNewestFirst(v Status) []Migration {
	applied := slices.Clone(v.Applied)
	slices.Reverse(applied)
	return applied
}

type folderFormat interface {
	readFolder(r *folderReader, entries []fs.DirEntry) error
	// newFilePath returns the path of a new migration in the folder.
	newFilePath(existing []Migration, now time.Time, name string) string
	// RecordedVersion returns the version or name that the tool stores in its table for a migration.
	RecordedVersion(m Migration) string
	// compare sets what is applied, pending, failed, edited, missing and out of order.
	compareFolderWithHistory(v *Status)
	// appliedChecksumsForRenames returns the checksums of the applied migrations. The keys are their names.
	appliedChecksumsForRenames(v *Status) map[string]string
	// appliedNewestFirst returns the applied migrations in the order in which they can be undone.
	appliedNewestFirst(v Status) []Migration
}

// HistoryFormat is the SQL that writes a tool's history table exactly as the tool does. All names of tables and schemas
// are quoted for SQL.
type HistoryFormat interface {
	// LockKeys returns the keys of the advisory locks that the tool holds while it migrates. table is not quoted.
	LockKeys(database string, table HistoryTable) []int64
	CreateTableSQL(schema, table string) string

	// StartCheck checks that the history is where the step begins, and locks that row until the end of the transaction.
	StartCheck(s HistoryStep) HistoryStatement
	// Start returns what the tool writes before a file, in the file's own transaction.
	Start(s HistoryStep) []HistoryStatement
	// VisibleStart returns what the tool writes before a file, in a transaction that is committed before the file runs.
	VisibleStart(s HistoryStep) []HistoryStatement
	// StartRemoval undoes VisibleStart, as if the file had never begun.
	StartRemoval(s HistoryStep) []HistoryStatement
	// UnfinishedRow locks the row that VisibleStart wrote, and checks that nobody has changed it.
	UnfinishedRow(s HistoryStep) HistoryStatement
	// Failure returns what the tool writes after a file that failed outside a transaction.
	Failure(s HistoryStep, reason string) []HistoryStatement
	// End returns what the tool writes after a file.
	End(s HistoryStep) []HistoryStatement

	// MarkApplied returns what marks a migration as applied without running it.
	MarkApplied(table string, m Migration) []HistoryStatement
	// MarkRolledBack returns what marks a migration as not applied. With StoresOnlyVersion that is impossible, and callers set the
	// version instead.
	MarkRolledBack(table string, m Migration) []HistoryStatement
}

type HistoryStep struct {
	Step
	Table string // the tool's table, quoted for SQL
	// UndoneFinishedAt is when the migration was applied that a down step undoes. StartCheck sets it, for tools that have such a time.
	UndoneFinishedAt *time.Time
	// SkippedOperations are the indexes of the operations that had nothing to do.
	SkippedOperations []int
}

// HistoryStatement is one statement for a tool's history table. It is nothing to run if SQL is empty.
type HistoryStatement struct {
	SQL    string
	Args   []any
	Rows   RowCount   // how many rows must be affected; any other number means that somebody has changed the history
	Result *time.Time // receives the value of the only row; nil if the statement returns none
}

// buildChange returns a single statement that may affect any number of rows.
func buildChange(sql string, args ...any) []HistoryStatement {
	return []HistoryStatement{{SQL: sql, Args: args}}
}

// RowCount is the number of rows that a HistoryStatement must affect.
type RowCount int

const (
	AnyRows RowCount = iota
	NoRow
	OneRow
)

func (r RowCount) Allows(n int64) bool {
	return r == AnyRows || r == NoRow && n == 0 || r == OneRow && n == 1
}

// noToolDefinition has a table that never exists.
var noToolDefinition = ToolDefinition{
	HistoryTable: HistoryTable{Schema: ownership.RecordSchema, Name: "statements"},
	folderFormat: golangMigrate{}, HistoryFormat: noHistory{},
}

// noHistory writes nothing. Other formats embed it for what their tools do not write.
type noHistory struct{}

func (noHistory) LockKeys(string, HistoryTable) []int64               { return nil }
func (noHistory) CreateTableSQL(string, string) string                { return "" }
func (noHistory) StartCheck(HistoryStep) (none HistoryStatement)      { return none }
func (noHistory) Start(HistoryStep) []HistoryStatement                { return nil }
func (noHistory) VisibleStart(HistoryStep) []HistoryStatement         { return nil }
func (noHistory) StartRemoval(HistoryStep) []HistoryStatement         { return nil }
func (noHistory) UnfinishedRow(HistoryStep) (none HistoryStatement)   { return none }
func (noHistory) Failure(HistoryStep, string) []HistoryStatement      { return nil }
func (noHistory) End(HistoryStep) []HistoryStatement                  { return nil }
func (noHistory) MarkApplied(string, Migration) []HistoryStatement    { return nil }
func (noHistory) MarkRolledBack(string, Migration) []HistoryStatement { return nil }
