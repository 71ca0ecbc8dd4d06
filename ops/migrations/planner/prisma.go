package planner

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"
	"uuid"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

// prismaDefinition describes Prisma, whose table has a row for each attempt to apply a migration.
var prismaDefinition = ToolDefinition{
	tool: Prisma, productName: "Prisma",
	DisplayName:           "Prisma",
	HistoryTable:          toolhistory.PrismaHistory,
	UsesNames:             true,
	ReportsOtherTables:    true,
	IgnoresSearchPath:     true,
	existingTablesRefusal: "Prisma has no history here and refuses to start (P3005)",
	missingDownReason:     "cannot be undone: it has no down.sql next to its migration.sql",
	missingDownHint:       "Write one, or restore a backup.",
	folderFormat:          prisma{}, HistoryFormat: prisma{},

	StoresTimes: true, UsesDirectories: true, RunsOlderFiles: true,
	Advice: Advice{
		EditedComment: "prisma migrate dev then asks every developer to reset the local database. " +
			"prisma migrate deploy does not notice it. Undo the edit.",
		NewFile:      "Also change schema.prisma. Otherwise the next prisma migrate dev reverts this.",
		DroppedIndex: "Prisma drops every index that schema.prisma lacks.",
	},
}

type prisma struct{ folderDefaults }

// readFolder reads all directories as Prisma does, whatever their names, even hidden ones. A directory without migration.sql
// stops Prisma (P3015). Prisma ignores links to directories. Prisma has no down migrations; dbbot reads them from down.sql
// beside migration.sql.
func (prisma) readFolder(r *folderReader, entries []fs.DirEntry) error {
	for _, e := range entries {
		if !e.IsDir() {
			if err := r.checkPrismaRootFile(e); err != nil {
				return err
			}
			continue
		}
		if r.isPrisma8Directory(e.Name()) {
			continue
		}
		m, err := r.readPrismaMigration(e.Name())
		if err != nil {
			return err
		}
		r.set.Migrations = append(r.set.Migrations, m)
	}
	slices.SortFunc(r.set.Migrations, func(a, b Migration) int { return strings.Compare(a.Name, b.Name) })
	return nil
}

func (f *folderReader) readPrismaMigration(name string) (m Migration, err error) {
	m.Name = name
	upPath := name + "/migration.sql"
	if _, statErr := fs.Stat(f.files, upPath); errors.Is(statErr, fs.ErrNotExist) {
		fault := "Directory " + ops.PrintableName(name) + " has no migration.sql."
		if found, _ := fs.Glob(f.files, name+"/*/migration.sql"); len(found) > 0 { // an error means that name is not a valid pattern
			fault += " Its subdirectories have one: set dir to this directory."
		}
		if f.hasPrisma8Migrations(name) {
			fault += " It has migrations of Prisma 8: set dir to this directory."
		}
		if f.isPrisma8Migration(name) {
			fault += " It is a migration of Prisma 8: set dir to the folder that has the directories app and snapshots."
		}
		f.addFault(fault)
		m.Up = &File{Path: upPath}
	} else {
		m.Up, err = f.readFileOrAddFault(upPath)
		if err != nil {
			return m, err
		}
	}
	if _, err := fs.Lstat(f.files, name+"/down.sql"); err == nil {
		m.Down, err = f.readFileOrAddFault(name + "/down.sql")
		return m, err
	}
	return m, nil
}

// checkPrismaRootFile checks an entry that is not a directory. Prisma reads only migration_lock.toml.
func (f *folderReader) checkPrismaRootFile(e fs.DirEntry) error {
	switch {
	case e.Name() == "migration_lock.toml":
		lock, err := f.readFileOrAddFault(e.Name())
		if err != nil {
			return err
		}
		f.checkPrismaProvider(lock.SQL)
	case strings.EqualFold(extension(e.Name()), ".sql") || e.Type()&fs.ModeSymlink != 0:
		f.set.IgnoredFiles = append(f.set.IgnoredFiles, e.Name())
	}
	return nil
}

// databaseKindPattern matches the kind of database in Prisma's migration_lock.toml and in Drizzle's journal.
var databaseKindPattern = lazyregexp.New(`(?m)(?:^provider\s*=|"dialect"\s*:)\s*"([^"]*)"`)

// otherDatabaseKind returns the kind of database for which a file of Prisma or Drizzle was written, or "" for PostgreSQL.
func otherDatabaseKind(file []byte) string {
	match := databaseKindPattern.FindSubmatch(file)
	if match == nil || strings.HasPrefix(string(match[1]), "postgres") {
		return ""
	}
	return string(match[1])
}

// checkPrismaProvider reports a folder for another kind of database, which Prisma refuses (P3019).
func (f *folderReader) checkPrismaProvider(lock []byte) {
	if kind := otherDatabaseKind(lock); kind != "" {
		f.addFault("migration_lock.toml says that these migrations are for " + ops.PrintableName(kind) + ", not for PostgreSQL.")
	}
}

// compareFolderWithHistory compares the folder with the rows of Prisma's table. A migration is applied if it has a finished row that was
// not rolled back, at any position. An unfinished row that was not rolled back is a failed migration, and stops Prisma (P3009).
func (prisma) compareFolderWithHistory(v *Status) {
	v.compareEachMigration(v.setVersionAndFailedFromPrismaRows(), "", MatchesSumIgnoringLineEndings)
	v.checkPrisma8HasNotTakenOver()
}

// setVersionAndFailedFromPrismaRows sets Failed and CurrentVersion, and returns the row that counts for each name.
// The row of a failed migration is dirty.
func (s *Status) setVersionAndFailedFromPrismaRows() (rowsByName map[string]HistoryRow) {
	rows := map[string]HistoryRow{}
	for _, row := range s.history.Rows {
		switch {
		case row.hasFailed():
			row.Dirty = true
			s.Failed = ops.AppendNew(s.Failed, row.Name)
		case row.isApplied():
			s.CurrentVersion = row.Name
		default:
			continue
		}
		rows[row.Name] = row
	}
	return rows
}

// MatchesSumIgnoringLineEndings reports whether Prisma would accept the checksum for this SQL. Line endings do not matter. Old versions of Prisma
// wrote checksums without the leading zero of each byte.
func MatchesSumIgnoringLineEndings(checksum string, sql []byte) bool {
	for _, variant := range listLineEndingVariants(sql) {
		sum := sha256.Sum256(variant)
		isOldFormat := len(checksum) != 2*sha256.Size
		if checksum == hex.EncodeToString(sum[:]) || isOldFormat && checksum == unpaddedHex(sum[:]) {
			return true
		}
	}
	return false
}

// listLineEndingVariants returns SQL as it is, with the line endings of Unix, and with those of Windows.
func listLineEndingVariants(sql []byte) [][]byte {
	unix := bytes.ReplaceAll(sql, []byte("\r\n"), []byte("\n"))
	return [][]byte{sql, unix, bytes.ReplaceAll(unix, []byte("\n"), []byte("\r\n"))}
}

func unpaddedHex(sum []byte) string {
	var b strings.Builder
	for _, c := range sum {
		fmt.Fprintf(&b, "%x", c)
	}
	return b.String()
}

func (prisma) newFilePath(_ []Migration, now time.Time, name string) string {
	return now.UTC().Format(migrationTimeFormat) + "_" + name + "/migration.sql"
}

func (prisma) RecordedVersion(m Migration) string { return m.Name }

func (prisma) appliedChecksumsForRenames(v *Status) map[string]string {
	sums := map[string]string{}
	for _, row := range v.history.Rows {
		if row.isApplied() {
			sums[row.Name] = row.Checksum
		}
	}
	return sums
}

// appliedNewestFirst returns the applied migrations in the reverse order of their rows in the tool's table.
func (prisma) appliedNewestFirst(v Status) []Migration {
	var applied []Migration
	for _, row := range slices.Backward(v.history.Rows) {
		hasRowName := func(m Migration) bool { return m.Name == row.Name }
		if row.isApplied() && !slices.ContainsFunc(applied, hasRowName) {
			file, _ := ops.Find(v.Applied, hasRowName)
			applied = append(applied, cmp.Or(file, Migration{Name: row.Name}))
		}
	}
	return applied
}

// prismaLockKey is the same for every database. Prisma's documentation of prisma migrate names it.
const prismaLockKey int64 = 72707369

// LockKeys includes the key of Prisma 8, because dbbot takes the locks before it knows the version.
func (prisma) LockKeys(string, HistoryTable) []int64 { return []int64{prismaLockKey, prisma8LockKey} }

func (prisma) CreateTableSQL(_, table string) string {
	return "CREATE TABLE " + table + ` (
    id                      VARCHAR(36) PRIMARY KEY NOT NULL,
    checksum                VARCHAR(64) NOT NULL,
    finished_at             TIMESTAMPTZ,
    migration_name          VARCHAR(255) NOT NULL,
    logs                    TEXT,
    rolled_back_at          TIMESTAMPTZ,
    started_at              TIMESTAMPTZ NOT NULL DEFAULT now(),
    applied_steps_count     INTEGER NOT NULL DEFAULT 0
);
`
}

// unfinishedPrismaRowSQL is the condition for the row of a migration that has failed or still runs.
const unfinishedPrismaRowSQL = " WHERE migration_name = $1 AND finished_at IS NULL AND rolled_back_at IS NULL"

func (prisma) StartCheck(s HistoryStep) HistoryStatement {
	if !s.Down {
		return HistoryStatement{
			SQL:  "SELECT FROM " + s.Table + " WHERE migration_name = $1 AND rolled_back_at IS NULL",
			Args: []any{s.Migration.Name}, Rows: NoRow,
		}
	}
	return HistoryStatement{
		SQL: "SELECT pg_catalog.to_json(finished_at) FROM " + s.Table + `
			WHERE migration_name = $1 AND finished_at IS NOT NULL AND rolled_back_at IS NULL
			ORDER BY started_at LIMIT 1 FOR UPDATE`,
		Args: []any{s.Migration.Name}, Result: s.UndoneFinishedAt,
	}
}

func (prisma) Start(s HistoryStep) []HistoryStatement {
	if s.Down {
		return nil
	}
	return buildChange("INSERT INTO "+s.Table+" (id, checksum, started_at, migration_name) VALUES ($1, $2, clock_timestamp(), $3)",
		uuid.NewV4().String(), s.File().Sum, s.Migration.Name)
}

// VisibleStart makes a migration look like a failed one while its down file runs, since Prisma has no down migrations. If the file
// fails, that is true.
func (p prisma) VisibleStart(s HistoryStep) []HistoryStatement {
	switch {
	case s.Down:
		return buildChange("UPDATE "+s.Table+" SET finished_at = NULL WHERE migration_name = $1 AND rolled_back_at IS NULL", s.Migration.Name)
	case s.Resume: // the row exists; the statements that have not run may have been corrected
		return buildChange("UPDATE "+s.Table+" SET logs = '', checksum = $2"+unfinishedPrismaRowSQL, s.Migration.Name, s.File().Sum)
	}
	return p.Start(s)
}

func (prisma) StartRemoval(s HistoryStep) []HistoryStatement {
	if s.Down {
		return buildChange("UPDATE "+s.Table+" SET finished_at = $2 WHERE migration_name = $1 AND rolled_back_at IS NULL",
			s.Migration.Name, *s.UndoneFinishedAt)
	}
	return buildChange("DELETE FROM "+s.Table+unfinishedPrismaRowSQL, s.Migration.Name)
}

func (prisma) UnfinishedRow(s HistoryStep) HistoryStatement {
	return HistoryStatement{
		SQL: "SELECT FROM " + s.Table + unfinishedPrismaRowSQL + " FOR UPDATE", Args: []any{s.Migration.Name}, Rows: OneRow,
	}
}

func (prisma) Failure(s HistoryStep, reason string) []HistoryStatement {
	return buildChange("UPDATE "+s.Table+" SET logs = $2"+unfinishedPrismaRowSQL, s.Migration.Name, reason)
}

// End marks a migration as rolled back after its down file. For Prisma, it is pending again.
func (prisma) End(s HistoryStep) []HistoryStatement {
	if s.Down {
		return buildChange("UPDATE "+s.Table+` SET finished_at = $2, rolled_back_at = clock_timestamp()
			WHERE migration_name = $1 AND rolled_back_at IS NULL`, s.Migration.Name, *s.UndoneFinishedAt)
	}
	return buildChange("UPDATE "+s.Table+" SET applied_steps_count = applied_steps_count + 1, finished_at = clock_timestamp()"+
		unfinishedPrismaRowSQL, s.Migration.Name)
}

// MarkApplied returns what prisma migrate resolve --applied writes. The new row counts no applied steps, because nothing was run.
func (p prisma) MarkApplied(table string, m Migration) []HistoryStatement {
	return append(p.MarkRolledBack(table, m), buildChange("INSERT INTO "+table+
		` (id, checksum, started_at, finished_at, migration_name, logs, applied_steps_count)
		SELECT $1, $2, at, at, $3, '', 0 FROM clock_timestamp() at`, uuid.NewV4().String(), m.Up.Sum, m.Name)...)
}

func (prisma) MarkRolledBack(table string, m Migration) []HistoryStatement {
	return buildChange("UPDATE "+table+" SET rolled_back_at = clock_timestamp()"+unfinishedPrismaRowSQL, m.Name)
}

// DescribeTable reads a row for each attempt.
func (prisma) DescribeTable(options ReadOptions) TableFormat {
	const hasFailedSQL = "finished_at IS NULL AND rolled_back_at IS NULL"
	logSQL := "NULL"
	if options.ReadsFailureLog {
		logSQL = "CASE WHEN " + hasFailedSQL + " THEN left(logs, 4000) END"
	}
	return TableFormat{
		Columns: []string{"migration_name", "checksum", "logs", "started_at", "finished_at", "rolled_back_at"},
		RowsSQL: `(SELECT json_agg(json_build_object('Name', migration_name, 'Checksum', checksum,
			'Finished', finished_at, 'RolledBack', rolled_back_at,
			'FailedIn', CASE WHEN ` + hasFailedSQL + ` THEN xmin::text::bigint END, 'Log', ` + logSQL + `)
			ORDER BY started_at, finished_at, migration_name) FROM {table})`,
	}
}

func (prisma) ownsName(r *folderReader, dir string, e fs.DirEntry) bool {
	if !e.IsDir() {
		return e.Name() == "migration_lock.toml" && r.set.Tool != Prisma
	}

	hasMigration := r.fileExists(path.Join(dir, e.Name(), "migration.sql"))
	return hasMigration || e.Name() == prisma8AppSpace && r.hasPrisma8Migrations(dir)
}
