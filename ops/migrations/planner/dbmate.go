package planner

import (
	"cmp"
	"io/fs"
	"net/url"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

// Dbmate is github.com/amacneil/dbmate. The facts about it are those of version 2.36.0.
const Dbmate Tool = "dbmate"

var dbmateFiles = sectionFormat{
	tool:          Dbmate,
	upMarker:      "-- migrate:up",
	markerPattern: lazyregexp.New(`(?m)^--\s*migrate:up`),
	fileName:      lazyregexp.New(`^[0-9].*\.sql$`),
	tableVariable: newTableVariable("DBMATE_MIGRATIONS_TABLE"),
	newSyntax:     func() sectionSyntax { return dbmateSyntax{} },
	ownCommitFix:  "Remove BEGIN and COMMIT, or write transaction:false after the section's marker.",
}

var dbmateDefinition = ToolDefinition{
	tool:          Dbmate,
	productName:   "dbmate",
	DisplayName:   "dbmate",
	HistoryTable:  toolhistory.DbmateHistory,
	OmitsFailures: true, RunsOlderFiles: true, ListsOnlyVersions: true,

	missingDownReason: "has no down section",
	missingDownHint:   "Write one, or restore a backup.",
	Advice: Advice{
		EditedFile:       "dbmate does not notice that.",
		OlderPendingFile: ", like dbmate without --strict.",
		NewFile:          "Put the SQL that undoes it after the last line.",
		NoTransaction:    "needs transaction:false after the section's marker, and no other statement in its section.",
	},

	folderFormat: dbmateFolder{&dbmateFiles},
	HistoryFormat: dbmateHistory{versionRows{
		files: &dbmateFiles, column: "version", valuesSQL: "(version) VALUES ($1)",
	}},
}

type dbmateFolder struct{ *sectionFormat }

func (d dbmateFolder) readFolder(r *folderReader, entries []fs.DirEntry) error {
	for _, e := range entries {
		switch name := e.Name(); {
		case e.IsDir(), name == "schema.sql": // dbmate's dump
		case d.fileName.MatchString(name):
			if err := d.addSQLFile(r, name); err != nil {
				return err
			}
		case strings.EqualFold(extension(name), ".sql"):
			r.set.IgnoredFiles = append(r.set.IgnoredFiles, name)
		}
	}

	d.sortAndCheckVersions(r)
	return nil
}

// chooseTable takes the first schema of the URL's search path, even if that schema does not exist yet.
func (d dbmateFolder) chooseTable(usual HistoryTable, setting string, params url.Values) (HistoryTable, error) {
	table, err := d.sectionFormat.chooseTable(usual, setting, params)
	first, _, _ := strings.Cut(params.Get("search_path"), ",")
	if first = strings.Trim(first, ` "`); first != "$user" {
		table.Schema = cmp.Or(table.Schema, first)
	}
	return table, err
}

func (dbmateFolder) formatFile(sql string, forbidsTransaction bool) string {
	option := ""
	if forbidsTransaction {
		option = " transaction:false"
	}
	return "-- migrate:up" + option + "\n" + sql + "\n\n-- migrate:down" + option
}

type dbmateSyntax struct{}

var dbmateMarker = lazyregexp.New(`^--\s*migrate:(up|down)(?:\s|$)`)

func (dbmateSyntax) readLine(r *sectionReader, line []byte) []byte {
	marker := dbmateMarker.FindSubmatch(line)
	if marker == nil {
		if !isLineComment(line) && !isBlankLine(line) {
			r.requireUpMarker()
		}
		return line
	}

	options := strings.Fields(string(line))
	if string(marker[1]) == "up" {
		r.beginUp()
	} else {
		line = r.beginDown()
	}
	r.current.isOutsideTransaction = slices.Contains(options, "transaction:false")
	return line
}

func (dbmateSyntax) finishFile(r *sectionReader) {
	if r.down == nil {
		r.refuseFile("The file ends in line %d without the line “-- migrate:down”, which dbmate requires. "+
			"Add it, in lower case and not indented.", r.line)
	}
}

type dbmateHistory struct{ versionRows }

// DescribeTable refuses the tables of golang-migrate and Ecto, which have the same name.
func (dbmateHistory) DescribeTable(ReadOptions) TableFormat {
	return TableFormat{
		Columns: []string{"version"}, ForeignColumns: []string{"dirty", "inserted_at"},
		RowsSQL: `(SELECT json_agg(json_build_object('Version', version::text, 'WrittenIn', xmin::text)
			ORDER BY version::text COLLATE "C") FROM {table})`,
	}
}

// CreateTableSQL avoids IF NOT EXISTS, which needs the right to create schemas even if the schema exists.
func (dbmateHistory) CreateTableSQL(schema, table string) string {
	isMissing := "pg_catalog.to_regnamespace(" + ops.QuoteLiteral(schema) + ") IS NULL"
	block := "BEGIN IF " + isMissing + " THEN CREATE SCHEMA " + schema + "; END IF; END"
	return "DO " + ops.QuoteLiteral(block) + ";\nCREATE TABLE " + table + " (version varchar PRIMARY KEY);\n"
}
