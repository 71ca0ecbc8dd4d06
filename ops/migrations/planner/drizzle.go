package planner

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

// drizzleDefinition describes drizzle-kit and the migrator of drizzle-orm. They keep a row for each applied migration, take no lock and
// write nothing about a failed migration.
var drizzleDefinition = ToolDefinition{
	tool: Drizzle, productName: "Drizzle",
	DisplayName:       "Drizzle",
	HistoryTable:      toolhistory.DrizzleHistory,
	UsesNames:         true,
	OmitsFailures:     true,
	missingDownReason: "cannot be undone: Drizzle has no down migrations",
	missingDownHint:   "Change schema.ts back and generate a new migration, or restore a backup.",
	folderFormat:      drizzle{}, HistoryFormat: drizzle{},

	RunsOlderFiles: true, SkipsFilesBeforeFirst: true, RecognizesRenames: true,
	Advice: Advice{
		EditedFile:       "drizzle-kit does not notice that.",
		OlderPendingFile: ". drizzle-kit before 1.0 skips them without a message.",
		IgnoredFiles: "drizzle runs only the files that " + drizzleJournal + " lists. " +
			"Create them with drizzle-kit generate.",
		IgnoredFilePrefix: "Drizzle's journal lacks",
		IgnoredFileFix:    "Add it to the journal, or create it again with drizzle-kit generate.",
		NewFile:           "Also change schema.ts. Otherwise the next drizzle-kit push reverts this.",
	},
}

type drizzle struct {
	noHistory
	folderDefaults
}

// Drizzle has two folder formats. Versions before 1.0 list the migrations in a journal, and never run a file without an entry. Since 1.0,
// each migration is a directory whose name begins with a time.
const (
	drizzleJournal   = "meta/_journal.json"
	drizzle1FileName = "migration.sql"
)

// readFolder reads a folder in either format. Drizzle runs the files between its own BEGIN and COMMIT. So a file may commit,
// build an index concurrently, and begin a transaction that Drizzle then ends.
func (d drizzle) readFolder(r *folderReader, entries []fs.DirEntry) error {
	err := d.readJournalOrDirectories(r, entries)
	for _, m := range r.set.Migrations {
		if m.Up != nil {
			m.Up.isCommittedAtEnd = true
		}
	}
	return err
}

func (d drizzle) readJournalOrDirectories(r *folderReader, entries []fs.DirEntry) error {
	journal, err := r.readBytes(drizzleJournal)
	if _, isTooLarge := errors.AsType[*ops.Error](err); isTooLarge {
		return err
	}
	hasDirectories := slices.ContainsFunc(entries, r.isDrizzle1Migration)
	if errors.Is(err, fs.ErrNotExist) || hasDirectories {
		if err == nil {
			r.addFault("The folder has the formats of Drizzle 1.0 and of older versions. Drizzle 1.0 refuses it until " + drizzleJournal + " is deleted.")
		}
		return d.readDirectories(r, entries)
	}
	if err != nil {
		r.addFault(drizzleJournal + " cannot be read: " + fileErrorText(err) + ".")
		return nil
	}
	return d.readJournal(r, journal, entries)
}

type drizzleJournalContent struct {
	Dialect string
	Entries []struct {
		When uint64
		Tag  string
	}
}

// FindNewestInDrizzleJournal returns the name and the time of the newest migration that the text of a journal lists.
func FindNewestInDrizzleJournal(text string) (newest Migration) {
	var journal drizzleJournalContent
	if json.Unmarshal([]byte(text), &journal) != nil {
		return newest
	}
	for _, entry := range journal.Entries {
		if entry.When > newest.Version {
			newest = Migration{Name: entry.Tag, Version: entry.When}
		}
	}
	return newest
}

// describeJournalError continues a sentence after the name of the journal.
func describeJournalError(text []byte, err error) string {
	inLine := func(bytesRead int64) string {
		before := text[:max(bytesRead-1, 0)]
		return fmt.Sprintf(" (line %d)", 1+bytes.Count(before, []byte("\n")))
	}

	if marker := bytes.Index(text, []byte("<<<<<<<")); marker >= 0 {
		return "has an unresolved merge conflict" + inLine(int64(marker)+1)
	}
	if syntaxErr, ok := errors.AsType[*json.SyntaxError](err); ok {
		return "is not valid JSON" + inLine(syntaxErr.Offset)
	}
	if typeErr, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return "has a value of the wrong type" + inLine(typeErr.Offset)
	}
	return "is not valid JSON"
}

// readJournal reads the files that the journal lists, in its order. Drizzle reads only tag and when of each entry.
func (drizzle) readJournal(r *folderReader, text []byte, entries []fs.DirEntry) error {
	var journal drizzleJournalContent
	if err := json.Unmarshal(text, &journal); err != nil {
		r.addFault(drizzleJournal + " " + describeJournalError(text, err) + ". drizzle-kit reads the list of migrations from it.")
		return nil
	}
	r.checkDrizzleDialect(journal.Dialect)
	listed := map[string]bool{}
	for _, entry := range journal.Entries {
		fileName := entry.Tag + ".sql"
		if listed[fileName] {
			r.addFault(drizzleJournal + " lists " + ops.PrintableName(entry.Tag) + " twice.")
			continue
		}
		listed[fileName] = true
		if err := r.addDrizzleMigration(Migration{Name: entry.Tag, Version: entry.When}, fileName, entry.Tag+".down.sql"); err != nil {
			return err
		}
	}
	for _, e := range entries {
		isSQL := strings.EqualFold(extension(e.Name()), ".sql") && !strings.HasSuffix(e.Name(), ".down.sql")
		if isSQL && !listed[e.Name()] {
			r.set.IgnoredFiles = append(r.set.IgnoredFiles, e.Name())
		}
	}
	return nil
}

var drizzle1DirectoryName = lazyregexp.New(`^([0-9]{14})(?:_|$)`)

// isDrizzle1Migration reports whether an entry is a migration of Drizzle 1.0, which has a snapshot if drizzle-kit wrote it.
func (f *folderReader) isDrizzle1Migration(e fs.DirEntry) bool {
	return e.IsDir() && f.fileExists(path.Join(e.Name(), drizzle1FileName))
}

// readDirectories reads all directories that have a migration.sql, sorted by name.
func (drizzle) readDirectories(r *folderReader, entries []fs.DirEntry) error {
	for _, e := range entries {
		if !r.isDrizzle1Migration(e) {
			continue
		}
		name := e.Name()
		createdAt, err := parseDrizzleDirectoryName(name)
		if err != nil {
			r.addFault("The name of " + ops.PrintableName(name) + " does not begin with a time of 14 digits. Drizzle fails there.")
			continue
		}
		m := Migration{Name: name, Version: createdAt}
		if err := r.addDrizzleMigration(m, path.Join(name, drizzle1FileName), path.Join(name, "down.sql")); err != nil {
			return err
		}
	}
	r.set.BranchConflicts = r.findBranchConflicts()
	return nil
}

func parseDrizzleDirectoryName(name string) (milliseconds uint64, err error) {
	match := drizzle1DirectoryName.FindStringSubmatch(name)
	if match == nil {
		return 0, fs.ErrInvalid
	}
	at, err := time.Parse(migrationTimeFormat, match[1])
	return uint64(at.UnixMilli()), err
}

// addDrizzleMigration reads the files of a migration. The down file may be missing.
func (f *folderReader) addDrizzleMigration(m Migration, upPath, downPath string) (err error) {
	m.Up, err = f.readFileOrAddFault(upPath)
	if err == nil && f.fileExists(downPath) {
		m.Down, err = f.readFileOrAddFault(downPath)
	}
	f.set.Migrations = append(f.set.Migrations, m)
	return err
}

// checkDrizzleDialect reports a folder for another kind of database. Early versions write pg, which stays in
// their journals. Later ones write postgresql, and 1.0 writes postgres.
func (f *folderReader) checkDrizzleDialect(dialect string) {
	if !slices.Contains([]string{"", "pg", "postgresql", "postgres"}, dialect) {
		f.addFault("These migrations are for " + ops.PrintableName(dialect) + ", not for PostgreSQL.")
	}
}

// findDrizzleFile returns a file by which drizzle-kit's folders are recognized, or "". Versions before 1.0 write a journal, later ones a
// snapshot for each migration.
func (f *folderReader) findDrizzleFile(dir string, entries []fs.DirEntry) string {
	journal := path.Join(dir, drizzleJournal)
	if f.fileExists(journal) {
		return journal
	}
	for _, e := range entries {
		migration := path.Join(dir, e.Name())
		snapshot := path.Join(migration, "snapshot.json")
		if e.IsDir() && f.fileExists(snapshot) && f.fileExists(path.Join(migration, drizzle1FileName)) {
			return snapshot
		}
	}
	return ""
}

func (f *folderReader) fileExists(name string) bool {
	_, err := fs.Stat(f.files, name)
	return err == nil
}

// checkDrizzleFolder refuses a folder of Drizzle for another tool, whose history is empty: dbbot would run migrations again that Drizzle
// has applied. The Supabase CLI can run what drizzle-kit has written, so that such a folder has a note instead.
func (f *folderReader) checkDrizzleFolder(entries []fs.DirEntry) error {
	if f.set.Tool == Drizzle || f.findDrizzleFile(".", entries) == "" {
		return nil
	}
	if f.set.Tool == Supabase {
		f.addNote("drizzle-kit wrote this folder. If drizzle-kit also runs these migrations, set migrations.tool to drizzle: " +
			"the history of the Supabase CLI does not have them.")
		return nil
	}
	return &ops.Error{
		Message: "This is a folder of Drizzle, but migrations.tool is " + string(f.set.Tool) + ".",
		Hint:    "Set migrations.tool to drizzle in dbbot's file.",
	}
}

// newFilePath returns a directory for Drizzle 1.0, which runs directories that people create. Older versions run only files that their
// journal lists, so drizzle-kit has to create the file.
func (drizzle) newFilePath(existing []Migration, now time.Time, name string) string {
	if len(existing) > 0 && !existing[len(existing)-1].HasOwnDirectory() {
		return "drizzle-kit generate --custom --name " + name
	}
	return now.UTC().Format(migrationTimeFormat) + "_" + name + "/" + drizzle1FileName
}

func (drizzle) findMarkedFile(r *folderReader, dir string, entries []fs.DirEntry) string {
	return r.findDrizzleFile(dir, entries)
}

func (drizzle) findProjectTable(dir string) string {
	config, _ := FindDrizzleConfig(dir) // without the file, the usual table counts
	return config.Table
}
