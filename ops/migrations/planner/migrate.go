// Package planner reads the folders of migration tools, compares them with the migration history of a database, and
// plans the steps of a request. It opens no connection: its callers pass the rows of the tools' own tables.
// Read load.go first, then tool.go.
package planner

import (
	"context"
	"fmt"
	"io/fs"
	"net/url"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

// Folder is the configured place of a database's migrations.
type Folder struct {
	Tool       Tool
	Dir        string
	Repository Repository // the repository that contains Dir; nil if Dir is on this machine
	Revision   string     // a branch, commit or pull request; empty for the configured one
	Table      string     // the history table that drizzle.config names, if FindFolders has found one

	IsAfterMerge bool   // Load returns the configured branch with the changes of Revision
	BaseBranch   string // into which Revision will be merged; if empty, Load asks the repository

	// MaxFetchWait is how long Load waits for the repository if it could use the last known folder. 0 waits until the fetch ends.
	MaxFetchWait time.Duration
}

// SubmoduleMode is the mode of a submodule among the files that Repository.ReadFolder returns. The files of a submodule are in
// another repository.
const SubmoduleMode = fs.ModeDevice

// Repository reads folders from a Git repository. Package ops/migrations/git implements it. All errors are *ops.Error.
type Repository interface {
	ReadFolderOrLastKnown(dir, revision string, maxWait time.Duration) (fs.FS, Commit, error)
	Address() string
	// HasRecentAncestor also returns true if both commits are the same.
	HasRecentAncestor(ctx context.Context, commit, other string) (bool, error)
	// FindCommonAncestor returns "" if the commits have no recent one.
	FindCommonAncestor(commit, other string) (string, error)
	// ListFilesRestoredAlone returns the files of a folder that were reverted since base, and came back without their
	// code.
	ListFilesRestoredAlone(ctx context.Context, dir, base, commit string) ([]string, error)
	// FindBaseBranch returns the branch into which an open pull request will be merged, or "" if that is unknown.
	FindBaseBranch(head Commit) string
	// HasOwnCommit returns false for a commit that only a fork has.
	HasOwnCommit(ctx context.Context, commit string) (bool, error)
	// ListPushes returns the push that put a commit on its branch, and then recent earlier ones. It returns none if
	// dbbot cannot ask the repository's host.
	ListPushes(ctx context.Context, head Commit) ([]Push, error)
	// FindAuthorLogin returns the account that has the address of a commit's author, or "" if there is none.
	FindAuthorLogin(ctx context.Context, commit string) (string, error)
}

// Commit is the commit from which a folder was read.
type Commit struct {
	ID                string
	Branch            string // the branch or pull request; empty if only a commit was named
	Subject           string // of a merge commit, the title of its pull request
	Author            string
	Email             string // the author's address
	At                time.Time
	URL               string    `json:"Page"`   // empty if the repository has no web page
	ConfirmedAt       time.Time `json:"Read"`   // when the repository last confirmed that this is the newest commit
	ForcePushed       bool      `json:"Forced"` // the commit that was read before is not an ancestor of this one
	UnreachableReason string    `json:"Away"`   // why the repository cannot be reached now, as a sentence; empty if it can
}

// ShortID returns the first seven characters of the ID, as Git shows it.
func (c Commit) ShortID() string { return c.ID[:min(len(c.ID), 7)] }

// File is one SQL file with the content that it had when the folder was read.
type File struct {
	Path string // relative to the folder
	SQL  []byte
	Sum  string // hex SHA-256 of SQL, or the hash of Prisma 8; empty if the file could not be read, which MigrationSet.Faults reports

	// WholeSum is that of a file with both directions, of which SQL is one. It is empty for other files.
	WholeSum string
	section  *section

	// IsOfPrisma8 means that the file is JSON. SQL then has the statements of its Operations, which run in one transaction.
	IsOfPrisma8 bool
	Operations  []Operation

	// IsGenerated means that dbbot has written this down file from the definitions in the database. These may contain
	// secrets that no file of the repository has, so people see only GetShownSQL.
	IsGenerated bool
	shownSQL    string

	isCommittedAtEnd bool   // the tool commits a transaction that the file leaves open
	refusalReason    string // why a migration of Prisma 8 cannot run, apart from its SQL
}

// Parse returns the statements of the file, as its tool runs them.
func (f *File) Parse() script.Script {
	if f.IsOfPrisma8 {
		return f.parsePrisma8()
	}
	if f.section != nil {
		return f.parseSection()
	}
	if f.isCommittedAtEnd {
		return script.ParseCommittedAtEnd(f.SQL)
	}
	return script.Parse(f.SQL)
}

// RefusalReason returns the RefusalReason of Parse without parsing most files.
func (f *File) RefusalReason() string {
	reason := script.RefusalReason(f.SQL)
	if f.IsOfPrisma8 || f.section != nil || reason != "" && f.isCommittedAtEnd {
		return f.Parse().RefusalReason
	}
	return reason
}

// IsBlank reports whether the file has no statement, only white space, comments and semicolons.
func (f *File) IsBlank() bool { return ops.FirstSQLTokenOffset(f.SQL) == len(f.SQL) }

// Migration is one step of a folder. Up is nil if golang-migrate has only a down file. Down is nil if there is no down migration.
type Migration struct {
	Name     string // for example "0002_add_total", or the name of Prisma's directory
	Version  uint64 // golang-migrate: the version; Drizzle: when the file was generated, in milliseconds since 1970; 0 for other tools
	Up, Down *File

	prisma8 *prisma8Migration // nil for other tools
}

// IsReversible reports whether the down migration undoes the migration. An empty down file does so only if the up file is
// empty, too.
func (m Migration) IsReversible() bool {
	if m.Down == nil {
		return false
	}
	isEmptyUp := m.Up != nil && m.Up.IsBlank()
	return isEmptyUp || m.Down.IsGenerated || !m.Down.IsBlank()
}

// HasOwnDirectory reports whether the migration is a directory with a file, as those of Prisma and Drizzle 1.0 are.
func (m Migration) HasOwnDirectory() bool { return m.Up != nil && path.Dir(m.Up.Path) != "." }

// MigrationSet is the content of a folder, in the order in which its tool applies the migrations.
type MigrationSet struct {
	Tool         Tool
	Commit       *Commit // nil if the folder is on this machine
	Migrations   []Migration
	Faults       []string // why the tool or dbbot refuses the folder, as sentences
	IgnoredFiles []string // files that look like migrations, but that the tool ignores
	Notes        []string // other useful facts, as sentences

	BranchConflicts []BranchConflict
	Change          *Change // only with Folder.IsAfterMerge; nil if the base branch has the revision already

	prisma8 prisma8Folder
}

func Names(migrations []Migration) []string {
	return ops.Map(migrations, func(m Migration) string { return m.Name })
}

// UnreachableReason returns why the folder's repository cannot be reached now, as a sentence. The result is empty if it can be
// reached.
func (m MigrationSet) UnreachableReason() string {
	if m.Commit == nil {
		return ""
	}
	return m.Commit.UnreachableReason
}

// PendingUnknownError returns the error for a folder whose repository cannot be reached: it may have newer migrations than
// dbbot knows.
func (m MigrationSet) PendingUnknownError() *ops.Error {
	hint := ops.Textf("None were pending at %s, which dbbot read %v.", m.Commit.ShortID(), ops.Time(m.Commit.ConfirmedAt))
	return ops.NewError(ops.Words("It is not known whether migrations are pending: "+m.UnreachableReason()), hint, ops.ErrUnavailable)
}

// IsPendingUnknown reports whether no known migration is pending, but the repository, which cannot be reached, may have newer ones.
func (s Status) IsPendingUnknown() bool {
	return len(s.Pending) == 0 && s.set.UnreachableReason() != ""
}

// FolderCommit returns the commit from which the folder was read, or nil if it is on this machine.
func (s Status) FolderCommit() *Commit { return s.set.Commit }

// HistoryTable is the table in which a tool keeps its migration history.
type HistoryTable = toolhistory.TableName

// RequiredSchema returns the schema that must exist before a migration runs: the schema of the tool's table. For Prisma, the
// result is dbbot's own schema, since Prisma reports a table of dbbot among the application's tables as drift. The result is
// empty if no schema is needed.
func (t Tool) RequiredSchema() string {
	definition := t.Definition()
	if definition.ReportsOtherTables {
		return ownership.RecordSchema
	}
	return definition.HistoryTable.Schema
}

// ConfiguredHistoryTable returns the history table that dbbot's setting or the URL names, or else the tool's default.
// Errors are *ops.Error.
func ConfiguredHistoryTable(tool Tool, databaseURL ops.Secret, setting string) (HistoryTable, error) {
	_, query, _ := strings.Cut(databaseURL.Reveal(), "?")
	params, err := url.ParseQuery(query)
	if err != nil { // the code that connects reports a wrong URL
		params = nil
	}

	definition := tool.Definition()
	return definition.chooseTable(definition.HistoryTable, setting, params)
}

// tableNamePart matches a schema or a table name, with or without quotation marks.
var tableNamePart = lazyregexp.New(`^(?:"([^"]+)"|([^".\s]+))(?:\.|$)`)

// parseTableName parses a table name with an optional schema. Each part may have quotation marks, as in golang-migrate's
// parameter. Upper case is kept.
func parseTableName(text string) (HistoryTable, error) {
	var parts []string
	for rest := strings.TrimSpace(text); rest != ""; {
		match := tableNamePart.FindStringSubmatch(rest)
		if match == nil || len(parts) == 2 {
			return HistoryTable{}, &ops.Error{
				Message: ops.RedactedExcerpt(text) + " is not a valid table name for the migration history.",
				Hint:    `Write schema_migrations, or public.schema_migrations, or "public"."schema_migrations".`,
			}
		}
		parts = append(parts, match[1]+match[2])
		rest = rest[len(match[0]):]
	}
	if len(parts) == 2 {
		return HistoryTable{Schema: parts[0], Name: parts[1]}, nil
	}
	return HistoryTable{Name: strings.Join(parts, "")}, nil
}

// migrationTimeFormat is the format of the time in the names of new migrations. All tools use it.
const migrationTimeFormat = "20060102150405"

var nonNameCharacters = lazyregexp.New(`[^a-z0-9]+`)

// NewMigrationPath returns the path of a new migration, with the name that the tool would give it. For golang-migrate, the
// version has the form of the existing ones: a sequence number, seconds since 1970 or a time.
func (m MigrationSet) NewMigrationPath(dir, title string, now time.Time) string {
	const maxNameLength = 50
	name := strings.Trim(nonNameCharacters.ReplaceAllString(strings.ToLower(title), "_"), "_")
	name = strings.TrimRight(name[:min(len(name), maxNameLength)], "_")
	return path.Join(dir, m.Tool.Definition().newFilePath(m.Migrations, now, name))
}

// FormatMigration returns the content of a new up file, with the markers that the tool needs.
func (t Tool) FormatMigration(sql string) string {
	return t.Definition().formatFile(sql, script.Parse([]byte(sql)).Mode == script.OneByOne)
}

// ExtractUpSQL returns the content of an up file without its down section.
func (t Tool) ExtractUpSQL(content string) string { return t.Definition().extractUpSQL(content) }

// chooseNextVersion keeps the form of the existing versions: a sequence number, seconds since 1970 or a time.
func chooseNextVersion(existing []Migration, now time.Time) string {
	if len(existing) == 0 {
		return now.UTC().Format(migrationTimeFormat)
	}

	name := existing[len(existing)-1].Name
	digitCount := len(name) - len(strings.TrimLeft(name, "0123456789"))
	last, _ := leadingNumber(name)
	switch {
	case digitCount == len(migrationTimeFormat):
		return now.UTC().Format(migrationTimeFormat)
	case last > 1e9 && int64(last) < now.Unix():
		return strconv.FormatInt(now.Unix(), 10)
	}
	return fmt.Sprintf("%0*d", digitCount, last+1)
}
