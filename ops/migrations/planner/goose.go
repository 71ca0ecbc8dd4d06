package planner

import (
	"io/fs"
	"math"
	"net/url"
	"strings"

	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

// Goose is github.com/pressly/goose. The facts about it are those of version 3.30.2.
const Goose Tool = "goose"

const gooseBlockFix = "Put the statement between the lines “-- +goose StatementBegin” and “-- +goose StatementEnd”."

var gooseFiles = sectionFormat{
	tool:               Goose,
	upMarker:           "-- +goose Up",
	markerPattern:      lazyregexp.New(`(?im)^[ \t]*--\s*\+goose\s+up`),
	fileName:           lazyregexp.New(`^0*[1-9][0-9]*_.*\.(?:sql|go)$`),
	tableVariable:      newTableVariable("GOOSE_TABLE"),
	newSyntax:          func() sectionSyntax { return &gooseSyntax{} },
	hasNumericVersions: true,
	cutFix:             gooseBlockFix,
}

var gooseDefinition = ToolDefinition{
	tool:          Goose,
	productName:   "goose",
	DisplayName:   "goose",
	HistoryTable:  toolhistory.GooseHistory,
	OmitsFailures: true, RunsOlderFiles: true, ListsOnlyVersions: true, countsInOrderOfRuns: true,

	missingDownReason: "has no down section. goose would mark it as undone and run nothing",
	missingDownHint:   "Write one, or restore a backup.",
	Advice: Advice{
		EditedFile:       "goose does not notice that.",
		OlderPendingFile: ", like goose up -allow-missing.",
		NewOlderFile:     "goose up then fails without -allow-missing. Give the file a higher number. dbbot runs it.",
		IgnoredFiles:     "goose runs only files named like 1_name.sql. Its command may refuse a folder with others.",
		NewFile:          "Put the SQL that undoes it after the last line.",
		NoTransaction:    "needs the line “-- +goose NO TRANSACTION”, and no other statement in its block.",
	},

	folderFormat: gooseFolder{&gooseFiles},
	HistoryFormat: gooseHistory{versionRows{
		files: &gooseFiles, column: "version_id", valuesSQL: "(version_id, is_applied) VALUES ($1, true)",
	}},
}

type gooseFolder struct{ *sectionFormat }

func (g gooseFolder) readFolder(r *folderReader, entries []fs.DirEntry) error {
	for _, e := range entries {
		name := e.Name()
		_, hasVersion := g.parseFileVersion(name)

		switch {
		case e.IsDir():
		case hasVersion && extension(name) == ".sql":
			if err := g.addSQLFile(r, name); err != nil {
				return err
			}
		case hasVersion:
			r.set.Migrations = append(r.set.Migrations, g.newGoMigration(name))
		case strings.EqualFold(extension(name), ".sql"):
			r.set.IgnoredFiles = append(r.set.IgnoredFiles, name)
		}
	}

	g.sortAndCheckVersions(r)
	return nil
}

func (g gooseFolder) parseFileVersion(fileName string) (uint64, bool) {
	version, ok := g.sectionFormat.parseFileVersion(fileName)
	return version, ok && version <= math.MaxInt64 && !strings.HasSuffix(fileName, "_test.go")
}

// newGoMigration omits the code, which changes with its imports. Its text is no SQL, so no check calls it harmless.
func (g gooseFolder) newGoMigration(fileName string) Migration {
	m := Migration{Name: strings.TrimSuffix(fileName, ".go")}
	code := section{
		tool:          g.sectionFormat,
		sql:           []byte("Migration " + g.RecordedVersion(m) + " is written in Go."),
		refusalReason: "It is a migration in Go, and dbbot runs only SQL.",
		needsTool:     true,
	}

	m.Up = code.toFile(&File{Path: fileName})
	m.Down = m.Up
	return m
}

// chooseTable folds the name as PostgreSQL does, because goose does not quote it.
func (g gooseFolder) chooseTable(usual HistoryTable, setting string, params url.Values) (HistoryTable, error) {
	parts := strings.Split(setting, `"`)
	for i := 0; i < len(parts); i += 2 {
		parts[i] = strings.ToLower(parts[i])
	}
	return g.sectionFormat.chooseTable(usual, strings.Join(parts, `"`), params)
}

func (gooseFolder) formatFile(sql string, forbidsTransaction bool) string {
	if strings.Count(sql, ";") > 1 || !endsGooseStatement([]byte(sql)) {
		sql = "-- +goose StatementBegin\n" + sql + "\n-- +goose StatementEnd"
	}

	text := "-- +goose Up\n" + sql + "\n\n-- +goose Down"
	if forbidsTransaction {
		return "-- +goose NO TRANSACTION\n" + text
	}
	return text
}

type gooseHistory struct{ versionRows }

// DescribeTable reads the newest row of each version. Two runs at once leave two, and so did old versions of `down`.
func (gooseHistory) DescribeTable(ReadOptions) TableFormat {
	return TableFormat{
		Columns: []string{"id", "version_id", "is_applied", "tstamp"},
		RowsSQL: `(SELECT json_agg(json_build_object('Version', version_id::text, 'WrittenIn', xmin::text,
				'IsUndone', nullif(NOT is_applied, false)) ORDER BY id)
			FROM (SELECT DISTINCT ON (version_id) id, version_id, is_applied, xmin FROM {table}
				WHERE version_id <> 0 ORDER BY version_id, id DESC) newest)`,
	}
}

// LockKeys returns the keys of the library's optional lock, since version 3.26 and before it. The command takes none.
func (gooseHistory) LockKeys(string, HistoryTable) []int64 {
	return []int64{4097083626, 5887940537704921958}
}

// CreateTableSQL also inserts version 0, without which goose fails.
func (gooseHistory) CreateTableSQL(_, table string) string {
	return "CREATE TABLE " + table + ` (
		id integer GENERATED BY DEFAULT AS IDENTITY PRIMARY KEY,
		version_id bigint NOT NULL,
		is_applied boolean NOT NULL,
		tstamp timestamp DEFAULT now() NOT NULL);
		INSERT INTO ` + table + " (version_id, is_applied) VALUES (0, true);\n"
}
