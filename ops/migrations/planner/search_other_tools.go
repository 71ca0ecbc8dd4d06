package planner

import (
	"cmp"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// OtherToolError is the cause of an error that says that a project has only migrations that dbbot cannot run.
type OtherToolError struct {
	IsNamed bool // dbbot knows the tool; otherwise the files only look like migrations
}

func (OtherToolError) Error() string { return "the migrations belong to another tool" }

func describeSupportedTools() string {
	names := ops.Map(supportedTools, func(d *ToolDefinition) string { return d.productName })
	last := len(names) - 1
	return "dbbot supports " + strings.Join(names[:last], ", ") + " and " + names[last] + "."
}

func (d detectedTool) newOtherToolError() error {
	return &ops.Error{
		Message: "Found migrations of " + d.name + ", which dbbot cannot run: " + ops.PrintableName(d.file) + ".",
		Hint:    describeSupportedTools() + " The status, backups and queries work without migrations.",
		Cause:   OtherToolError{IsNamed: d.isNamed()},
	}
}

func (d detectedTool) isNamed() bool { return d.name != "" && d.name != otherTool }

// toolSignature tells the migrations of a tool that dbbot cannot run.
type toolSignature struct {
	name    string
	file    *lazyregexp.Regexp
	content *lazyregexp.Regexp // nil if the file's name is enough
}

func newSignature(name, file, content string) toolSignature {
	signature := toolSignature{name: name, file: lazyregexp.New(file)}
	if content != "" {
		signature.content = lazyregexp.New(content)
	}
	return signature
}

// newScriptSignature also needs the function `up`, because seeds and the code that runs migrations use the same
// library.
func newScriptSignature(name, library string) toolSignature {
	return newSignature(name, `\.[cm]?[jt]s$`, `(?s)(?:`+library+`).*\bup\s*[(=:]|\bup\s*[(=:].*(?:`+library+`)`)
}

// otherToolSignatures are tried in this order. A tool comes before the libraries that it uses.
var otherToolSignatures = []toolSignature{
	newSignature("goose in Go", `\.go$`, `goose\.Add\w*Migration`),
	newSignature("sql-migrate", `\.sql$`, `(?m)^--\s*\+migrate Up`),
	newSignature("node-pg-migrate", `\.sql$`, `(?ims)^--[ -]*up migration[ -]*\r?$.*^--[ -]*down migration[ -]*\r?$`),
	newSignature("tern", `\.sql$`, `(?m)^---- create above / drop below ----`),
	newSignature("Graphile Migrate", `\.sql$`, `(?m)^--! Previous: `),
	newSignature("Liquibase", `\.sql$`, `(?m)^--liquibase formatted sql`),
	newSignature("Liquibase", `\.(?:xml|ya?ml|json)$`, `databaseChangeLog`),
	newSignature("Flyway", `^(?:[VUB][0-9][0-9._]*|R)__.*\.sql$`, ""),
	newSignature("Sqitch", `^sqitch\.plan$`, ""),
	newSignature("Atlas", `^atlas\.sum$`, ""),
	newScriptSignature("Payload", `@payloadcms/db-`),
	newScriptSignature("AdonisJS", `@adonisjs/lucid|Adonis/Lucid`),
	newScriptSignature("MikroORM", `@mikro-orm/`),
	newScriptSignature("TypeORM", `\bMigrationInterface\b|\bqueryRunner\b`),
	newScriptSignature("Sequelize", `\bqueryInterface\b`),
	newScriptSignature("node-pg-migrate", `node-pg-migrate|\bpgm\.`),
	newScriptSignature("Kysely", `\b[Kk]ysely\b`),
	newScriptSignature("Knex", `\b[Kk]nex\b`),
	newSignature("Alembic", `\.py$`, `(?m)^down_revision\b`),
	newSignature("Django", `\.py$`, `\(migrations\.Migration\)`),
	newSignature("Rails", `\.rb$`, `< ActiveRecord::Migration`),
	newSignature("Ecto", `\.exs$`, `use Ecto\.Migration`),
	newSignature("Laravel", `\.php$`, `Illuminate\\Database\\Migrations`),
	newSignature("Entity Framework", `\.cs$`, `EntityFrameworkCore\.Migrations`),
}

// Limits of the search for the name of another tool, in each folder.
const (
	maxSampledFiles = 8
	maxSampledBytes = 16 << 10 // at the beginning of a file
)

// migrationFolderPattern matches the paths of folders in which a file with any name may be a migration.
var migrationFolderPattern = lazyregexp.New(`(?i)migrat|alembic`)

// findNamedTool returns the tool to which a folder belongs, if it is one of otherToolSignatures.
func (f *folderReader) findNamedTool(dir string, entries []fs.DirEntry) detectedTool {
	isMigrationFolder := migrationFolderPattern.MatchString(path.Join(path.Base(f.configuredDir), dir))
	candidates := ops.Filter(entries, func(e fs.DirEntry) bool {
		isCandidate := isMigrationFolder || extension(e.Name()) == ".sql" || otherToolFileName.MatchString(e.Name())
		return isCandidate && e.Type().IsRegular()
	})

	for i, e := range candidates {
		file := path.Join(dir, e.Name())
		var beginning []byte
		if i < maxSampledFiles {
			beginning = f.readBeginning(file)
		}

		matches := func(signature toolSignature) bool {
			if !signature.file.MatchString(e.Name()) {
				return false
			}
			return signature.content == nil || signature.content.Match(beginning)
		}
		if signature, ok := ops.Find(otherToolSignatures, matches); ok {
			return detectedTool{dir, file, signature.name}
		}
	}
	return detectedTool{}
}

// findToolWithSameNames returns the other tool that owns a folder whose names look like those of a supported one.
func (f *folderReader) findToolWithSameNames(byName detectedTool, entries []fs.DirEntry) detectedTool {
	tool, dir := Tool(byName.name), byName.dir
	if !tool.IsSupported() || !tool.Definition().HasCommonFileNames {
		return detectedTool{}
	}

	upFiles := ops.Filter(entries, func(e fs.DirEntry) bool {
		_, isUp := tool.ParseFileVersion(e.Name())
		return isUp
	})
	slices.SortFunc(upFiles, func(a, b fs.DirEntry) int { // the newest first
		first, _ := tool.ParseFileVersion(a.Name())
		second, _ := tool.ParseFileVersion(b.Name())
		return cmp.Compare(second, first)
	})

	hasOnlyDates := tool == Supabase && !f.isSupabaseFolder(dir)
	switch {
	case hasOnlyDates && f.isForLinter:
		return f.findNamedTool(dir, upFiles)
	case hasOnlyDates:
		return cmp.Or(f.findNamedTool(dir, upFiles), f.findNamedTool(dir, entries), f.findSqlx(byName))
	case f.isForLinter || len(upFiles) == 0:
		return detectedTool{}
	}

	// Older files may still have the markers of an earlier tool, and one file may have a marker by mistake.
	newest, oldest := f.findNamedTool(dir, upFiles[:1]), f.findNamedTool(dir, upFiles[len(upFiles)-1:])
	if newest.name != oldest.name {
		return detectedTool{}
	}
	return newest
}

var sqlxDependency = lazyregexp.New(`(?m)^\s*(?:sqlx\s*[=.]|\[[\w.-]*dependencies\.sqlx\])`)

// findSqlx asks the Rust packages around a folder, because the files of sqlx have no markers.
func (f *folderReader) findSqlx(found detectedTool) detectedTool {
	for dir := found.dir; dir != "."; {
		dir = path.Dir(dir)
		if sqlxDependency.Match(f.readBeginning(path.Join(dir, "Cargo.toml"))) {
			return detectedTool{found.dir, found.file, "sqlx"}
		}
	}
	return detectedTool{}
}

// readBeginning returns nothing for a file that cannot be read, so that only its name counts.
func (f *folderReader) readBeginning(name string) []byte {
	file, err := f.files.Open(name)
	if err != nil {
		return nil
	}
	defer func() { _ = file.Close() }() // it was only read

	beginning, err := io.ReadAll(io.LimitReader(file, maxSampledBytes))
	if err != nil {
		return nil
	}
	return []byte(ops.DecodeText(beginning))
}
