package planner

import (
	"cmp"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// Limits of the search for migration folders.
const (
	maxSearchedEntries = 100_000
	maxSearchDepth     = 6 // levels below the folder, such as services/orders/internal/db/prisma/migrations
	maxAnySQLDepth     = 2 // levels in which any SQL file may be a migration of another tool
)

var (
	// otherToolFileName matches file names of tools that dbbot does not support: Flyway, Rails, Alembic and others.
	otherToolFileName = lazyregexp.New(`^(?:(?:[VUB][0-9][0-9._]*|R)__.*\.sql|up\.sql|sqitch\.plan|atlas\.sum|_journal\.json|` +
		`(?i:.*changelog.*\.(?:xml|ya?ml|json))|` +
		`(?:Version)?[0-9][0-9a-f]*[-_].*\.(?:exs|php|cs|go|rb|py|[cm]?[jt]s))$`)
	datedSQLFile = lazyregexp.New(`^[0-9]{14}_[^.]*\.sql$`)
	// schemaFileName matches the files from which Prisma and Drizzle create migrations.
	schemaFileName = lazyregexp.New(`^(?:schema\.prisma|drizzle\.config\.(?:[mc]?[jt]s|json))$`)
)

// otherTool stands for a tool that dbbot does not support, and whose name it has not found.
const otherTool = "another tool"

// explainEmptyFolder adds a fault if the folder has files but no migration of its tool. The reason may be files of another
// tool, migrations in a folder below, or file names that the tool ignores. An empty folder has no fault.
func (f *folderReader) explainEmptyFolder() {
	supported, found := f.searchForTools()
	if len(supported) > 0 {
		found = supported[0]
	}
	if found.name == string(f.set.Tool) && found.dir == "." { // for example a journal without entries
		found = detectedTool{}
	}

	if found.name != "" {
		f.addFault("The folder has no " + string(f.set.Tool) + " migrations. " + found.configurationHint(f.set.Tool))
	} else if len(f.set.IgnoredFiles) > 0 {
		ignoredNames := ops.JoinNames(f.set.IgnoredFiles, len(f.set.IgnoredFiles))
		f.addFault("The folder has no " + string(f.set.Tool) + " migrations. " + string(f.set.Tool) + " ignores " + ignoredNames + ".")
	}
}

// FindFolders finds the migrations in a folder or, if it has none itself, in all folders below it. It leaves out folders for tests and
// examples, and those of other kinds of databases if there are any for PostgreSQL. Errors are *ops.Error.
func FindFolders(dir string) ([]Folder, error) { return findFolders(dir, false) }

// FindFoldersToLint also returns the folders of other tools whose files can be read as those of a supported one.
func FindFoldersToLint(dir string) ([]Folder, error) { return findFolders(dir, true) }

func findFolders(dir string, isForLinter bool) (folders []Folder, _ error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, Folder{Dir: dir}.explainReadError(err)
	}
	defer root.Close()
	r := &folderReader{files: root.FS(), configuredDir: dir, limits: readLimits{MaxFileBytes, MaxFolderBytes, MaxFiles}}
	r.isForLinter = isForLinter
	supported, other := r.searchForTools()
	var ofOtherDatabases []Folder
	for _, found := range supported {
		folder := Folder{Tool: Tool(found.name), Dir: filepath.Join(dir, filepath.FromSlash(found.dir))}
		folder.Table = folder.Tool.Definition().findProjectTable(folder.Dir)
		if r.isForOtherDatabase(found.dir) {
			ofOtherDatabases = append(ofOtherDatabases, folder)
		} else {
			folders = append(folders, folder)
		}
	}
	switch {
	case len(folders) > 0:
		return folders, nil
	case len(ofOtherDatabases) > 0:
		return ofOtherDatabases[:1], nil // the reader explains what is wrong
	case other.name == "" && r.schemaFile != "":
		command := "npx drizzle-kit generate"
		if path.Base(r.schemaFile) == "schema.prisma" {
			command = "npx prisma migrate dev"
		}
		return nil, &ops.Error{
			Message: ops.PrintableName(dir) + " has " + ops.PrintableName(r.schemaFile) + " but no migrations.",
			Hint:    "Create the first migration instead of pushing the schema: " + command,
		}
	case other.name == "":
		return nil, nil
	}
	return nil, other.newOtherToolError()
}

// FindFolderAndTool finds the only migrations in a folder that somebody named, or below it. Without migrations, the result is dir with the
// tool golang-migrate. Errors are *ops.Error.
func FindFolderAndTool(dir string) (Folder, error) {
	folders, err := FindFolders(dir)
	switch {
	case len(folders) == 0: // also after an error
		return Folder{Tool: GolangMigrate, Dir: dir}, err
	case len(folders) == 1:
		return folders[0], nil
	}
	return folders[0], NewSeveralFoldersError(dir, folders)
}

// NewSeveralFoldersError asks people to choose one of the folders below dir.
func NewSeveralFoldersError(dir string, folders []Folder) error {
	dirs := ops.Map(folders, func(folder Folder) string { return folder.Dir })
	return &ops.Error{
		Message: ops.PrintableName(dir) + " has several folders with migrations.", Hint: "Choose one: " + ops.JoinNames(dirs, len(dirs)) + ".",
	}
}

// otherDatabasePath matches the path of migrations for another kind of database. golang-migrate also supports these.
var otherDatabasePath = lazyregexp.New(`(?i)(?:^|[^a-z])(?:clickhouse|mysql|mariadb|sqlite3?|mssql|sqlserver|cassandra|mongo(?:db)?)(?:[^a-z]|$)`)

func (f *folderReader) isForOtherDatabase(dir string) bool {
	if otherDatabasePath.MatchString(dir) {
		return true
	}
	for _, name := range []string{"migration_lock.toml", drizzleJournal} {
		text, _ := f.readBytes(path.Join(dir, name)) // empty if there is no such file
		if otherDatabaseKind(text) != "" {
			return true
		}
	}
	return false
}

// detectedTool is a tool, and the file or directory that belongs to its migrations. All fields are empty if none was found.
type detectedTool struct{ dir, file, name string }

// searchForTools searches the folder, and the folders below, for migrations of tools that dbbot supports. other is the first other tool
// that it has found, if possible one with a name. Without any tool, other may be a folder with SQL files of unknown
// purpose.
func (f *folderReader) searchForTools() (supported []detectedTool, other detectedTool) {
	supported, other = f.searchLevels(maxSearchDepth, false)
	if len(supported) == 0 && other.name == "" && f.schemaFile == "" && len(f.set.IgnoredFiles) == 0 {
		return f.searchLevels(maxAnySQLDepth, true)
	}
	return supported, other
}

// searchLevels searches level by level, and not below a folder with migrations.
func (f *folderReader) searchLevels(maxDepth int, matchesAnySQL bool) (supported []detectedTool, other detectedTool) {
	remaining := maxSearchedEntries
	level := []string{"."}
	for depth := 0; depth <= maxDepth && len(level) > 0; depth++ {
		var nextLevel []string
		for _, dir := range level {
			entries, err := fs.ReadDir(f.files, dir)
			remaining -= len(entries)
			if err != nil || remaining < 0 {
				continue
			}
			found := f.detectFolder(dir, entries, matchesAnySQL)
			if Tool(found.name).IsSupported() {
				supported = append(supported, found)
				continue
			}
			if !other.isNamed() && found.isNamed() {
				other = found
			}
			if !other.isNamed() {
				other = cmp.Or(f.findNamedTool(dir, entries), other, found)
			}
			for _, e := range entries {
				if f.schemaFile == "" && schemaFileName.MatchString(e.Name()) {
					f.schemaFile = path.Join(dir, e.Name())
				}
				if e.IsDir() && !IsSkippedFolder(e.Name()) {
					nextLevel = append(nextLevel, path.Join(dir, e.Name()))
				}
			}
		}
		level = nextLevel
	}
	return supported, other
}

// skippedFolder matches folders with generated files, with the code of others, and with migrations for tests and examples.
var skippedFolder = lazyregexp.New(`(?i)^(?:\..*|node_modules|vendor|dist|build|target|testdata|tests?|__tests__|e2e|fixtures|examples?|demo)$`)

// IsSkippedFolder reports whether a search for an application's own files leaves out a folder with this name.
func IsSkippedFolder(name string) bool { return skippedFolder.MatchString(name) }

// detectFolder returns the tool to which a folder belongs.
func (f *folderReader) detectFolder(dir string, entries []fs.DirEntry, matchesAnySQL bool) detectedTool {
	for _, definition := range supportedTools {
		if file := definition.findMarkedFile(f, dir, entries); file != "" {
			return detectedTool{dir, file, string(definition.tool)}
		}
	}
	for _, e := range entries {
		isSQL := !e.IsDir() && strings.EqualFold(extension(e.Name()), ".sql")
		tool := f.detectTool(dir, e)
		if tool == "" && isSQL && matchesAnySQL {
			tool = otherTool
		}
		if tool != "" {
			byName := detectedTool{dir, path.Join(dir, e.Name()), tool}
			return cmp.Or(f.findToolWithSameNames(byName, entries), byName)
		}
	}
	return detectedTool{}
}

// configurationHint says which settings would match the migrations that were found, or which tools dbbot supports.
func (d detectedTool) configurationHint(configured Tool) string {
	sentence := "Found migrations of " + d.name + ": " + ops.PrintableName(d.file)
	switch {
	case d.name == string(configured) && d.dir != ".":
		return "Set dir to " + ops.PrintableName(d.dir) + "."
	case Tool(d.name).IsSupported():
		sentence += ". Set tool: " + d.name
		if d.dir != "." {
			sentence += " and dir: " + ops.PrintableName(d.dir)
		}
		return sentence + "."
	}
	return sentence + ". " + describeSupportedTools()
}

// detectTool returns the name of the tool to which a directory entry belongs, or "" if the entry does not tell.
func (f *folderReader) detectTool(dir string, e fs.DirEntry) string {
	for _, definition := range supportedTools {
		if definition.ownsName(f, dir, e) {
			return string(definition.tool)
		}
	}
	if !e.IsDir() && otherToolFileName.MatchString(e.Name()) {
		return otherTool
	}
	return ""
}

// ParseFileVersion returns the version of an up file, for tools whose file names begin with the version.
func (t Tool) ParseFileVersion(fileName string) (version uint64, ok bool) {
	return t.Definition().parseFileVersion(fileName)
}

// ExplainIgnoredFiles says in sentences why the tool does not run MigrationSet.IgnoredFiles.
func (t Tool) ExplainIgnoredFiles() string {
	return cmp.Or(t.Definition().Advice.IgnoredFiles, string(t)+" ignores files with such names.")
}
