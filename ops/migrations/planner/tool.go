package planner

import (
	"cmp"
	"io/fs"
	"net/url"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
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

// supportedTools are the tools that a configuration can name. A new tool needs its ToolDefinition, and a line here.
var supportedTools = []*ToolDefinition{
	&golangMigrateDefinition,
	&prismaDefinition,
	&supabaseDefinition,
	&drizzleDefinition,
	&gooseDefinition,
	&dbmateDefinition,
}

// ListToolNames returns the values that the configuration accepts.
func ListToolNames() []string {
	return ops.Map(supportedTools, func(d *ToolDefinition) string { return string(d.tool) })
}

// Definition returns what dbbot knows about the tool. An unknown tool has no files and no history.
func (t Tool) Definition() *ToolDefinition {
	if t == Prisma8 {
		return &prisma8Definition
	}

	found, _ := ops.Find(supportedTools, func(d *ToolDefinition) bool { return d.tool == t })
	return cmp.Or(found, &noToolDefinition)
}

// IsSupported reports whether a configuration can name the tool.
func (t Tool) IsSupported() bool { return slices.Contains(supportedTools, t.Definition()) }

// ToolDefinition is everything in which the tools differ: facts and, where code is needed, methods.
type ToolDefinition struct {
	tool         Tool
	productName  string       // in a list of tools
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

	ListsOnlyVersions     bool // the table has a row for each migration, but no names and no checksums
	countsInOrderOfRuns   bool // the current version is the one that ran last, and not the highest
	StoresTimes           bool // the table says when each migration ended
	StoresStatements      bool // the table has the statements that ran
	RunsOlderFiles        bool // a migration stays pending after a newer one has run
	SkipsFilesBeforeFirst bool // except if it is older than the first one that ran
	RecognizesRenames     bool // an applied migration may get another name
	UsesDirectories       bool // each migration is one
	LacksDownMigrations   bool
	ImpliesSupabase       bool // its databases have Supabase's roles and schemas

	Advice Advice

	existingTablesRefusal string // why the tool does not begin in a database with other tables; empty if it does
	missingDownReason     string // why a migration without a down migration cannot be undone, after the migration's name
	missingDownHint       string
	historyEditHint       string // what to do instead, if dbbot cannot mark migrations as applied; empty if it can
	ignoredCharacters     string // characters that the table's checksums ignore

	folderFormat
	HistoryFormat
}

// Advice has the sentences that differ between tools. An empty one means that the general text is enough.
type Advice struct {
	EditedFile        string // what the tool does about it
	EditedComment     string // what the tool does about other comments or spaces, if it minds them
	OlderPendingFile  string // continues "The next migrate up applies them"
	NewOlderFile      string // for a branch that adds one, if the tool minds the number in its name
	IgnoredFiles      string // why the tool does not run them
	IgnoredFilePrefix string // replaces "The migration tool ignores"
	IgnoredFileFix    string
	NewFile           string // what else a change of the schema needs
	GeneratedFile     string // how to create a migration, if people cannot write its file
	DroppedIndex      string // why the tool may have dropped it
	NoTransaction     string // what a statement needs to run outside a transaction, without the subject
	ForeignTable      string // if the history table has other columns
}

type folderFormat interface {
	// findMarkedFile returns a file that only this tool writes, or "". It counts before all names.
	findMarkedFile(r *folderReader, dir string, entries []fs.DirEntry) string
	// ownsName reports whether the name of a directory entry suggests the tool.
	ownsName(r *folderReader, dir string, e fs.DirEntry) bool
	// parseFileVersion returns the version of an up file, if the tool's file names begin with it.
	parseFileVersion(fileName string) (version uint64, ok bool)
	// findProjectTable returns the history table that the tool's own settings name, or "".
	findProjectTable(dir string) string
	// chooseTable returns the history table for dbbot's setting and the URL's parameters, which may both be empty.
	chooseTable(usual HistoryTable, setting string, params url.Values) (HistoryTable, error)

	readFolder(r *folderReader, entries []fs.DirEntry) error
	// extractUpSQL returns the part of an up file's content that is its File.SQL.
	extractUpSQL(content string) string
	// formatFile returns the content of a new migration.
	formatFile(sql string, forbidsTransaction bool) string
	// newFilePath returns the path of a new migration in the folder.
	newFilePath(existing []Migration, now time.Time, name string) string
	// RecordedVersion returns the version or name that the tool stores in its table for a migration.
	RecordedVersion(m Migration) string
	// compare sets what is applied, pending, failed, edited, missing and out of order.
	compareFolderWithHistory(v *Status)
	// appliedChecksumsForRenames returns the checksums of the applied migrations. The keys are their names.
	appliedChecksumsForRenames(v *Status) map[string]string
	// findAppliedName returns the name under which a version has run, or "" if the history does not say.
	findAppliedName(v Status, version string) string
	// appliedNewestFirst returns the applied migrations in the order in which they can be undone. One without
	// a file has only its name, and keeps its place, so that no older migration is undone instead.
	appliedNewestFirst(v Status) []Migration
}
