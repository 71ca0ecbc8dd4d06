package load

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/inventory"
	"github.com/dbbot/dbbot/ops/backup/restore/fetch"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/archive"
)

// Nobody uses the database of a verification, so it needs neither to survive a crash nor to answer queries quickly.

const createTable = "CREATE TABLE "

// knownMethod matches the index methods of PostgreSQL and pgvector. Others may not support unlogged tables.
const knownMethod = ` USING (` + builtInMethods + `|hnsw|ivfflat) \(`

const builtInMethods = "btree|hash|gin|gist|spgist|brin"

// applyShortcuts returns the entry with the SQL that this run uses for it.
func (r *restoreRun) applyShortcuts(e *archive.Entry) *archive.Entry {
	changed := *e
	switch {
	case r.unloggedTables[e.ID] != "":
		changed.CreateSQL = strings.Replace(e.CreateSQL, createTable, "CREATE UNLOGGED TABLE ", 1)
	case r.emptyIndexes[e.ID]:
		changed.CreateSQL = strings.TrimSuffix(strings.TrimSpace(e.CreateSQL), ";") + inventory.EmptyIndexSQL + ";"
	default:
		return e
	}
	return &changed
}

// plainIndexPattern matches the one statement of an index with a built-in method that is not unique, and has neither expressions nor
// a condition.
var plainIndexPattern = lazyregexp.New(
	`^CREATE INDEX [^;]* USING (` + builtInMethods + `) \([^();]*\)( INCLUDE \([^();]*\))?( WITH \([^();]*\))?;\s*$`)

// changedCompressionPattern matches a table whose values may be compressed otherwise after a restore, and then not fit into an index.
var changedCompressionPattern = lazyregexp.New(` SET (STORAGE|COMPRESSION) `)

// chooseEmptyIndexes returns the indexes that a verification creates without their rows, by entry ID. No row may be able to make them
// fail, so they must depend only on their table: the code of an extension or an operator class can refuse rows, or need more memory for
// them. Indexes of partitions must match their parent's, and materialized views may need any index to be filled in time.
func chooseEmptyIndexes(a *fetch.Archive) map[int]bool {
	isPlainTable := map[int]bool{}
	for _, e := range a.Entries {
		isPlainTable[e.ID] = e.Kind == "TABLE" && !changedCompressionPattern.MatchString(e.CreateSQL)
	}

	isEmpty := map[int]bool{}
	for _, e := range a.Entries {
		canRefuseRows := slices.ContainsFunc(e.Dependencies, func(id int) bool { return !isPlainTable[id] })
		isEmpty[e.ID] = e.Kind == "INDEX" && plainIndexPattern.MatchString(e.CreateSQL) && !canRefuseRows
	}

	for _, e := range a.Entries {
		switch e.Kind {
		case "MATERIALIZED VIEW DATA":
			return nil
		case "INDEX ATTACH":
			for _, id := range e.Dependencies {
				isEmpty[id] = false
			}
		}
	}
	return isEmpty
}

var knownMethodPattern = lazyregexp.New(knownMethod)

// chooseUnloggedTables returns the tables that a verification creates as unlogged, by entry ID. Their rows and indexes then write no
// write-ahead log, which replicas and the provider's history would receive. Partitioned tables cannot be unlogged, but their partitions can.
func chooseUnloggedTables(a *fetch.Archive) (names map[int]string) {
	hasRows := map[[2]string]bool{}
	for _, e := range a.Tables {
		hasRows[[2]string{e.Schema, e.Name}] = true
	}

	names = map[int]string{}
	logged := map[int]*archive.Entry{}
	for _, e := range a.Entries {
		if e.Kind != "TABLE" || !strings.HasPrefix(e.CreateSQL, createTable) {
			continue
		}
		name := e.Schema + "." + e.Name
		isSameInUTF8 := a.Source.Backup.Server.Encoding == "UTF8" ||
			!strings.ContainsFunc(name, func(r rune) bool { return r >= utf8.RuneSelf })
		if hasRows[[2]string{e.Schema, e.Name}] && e.AccessMethod == "heap" && isSameInUTF8 {
			names[e.ID] = name
		} else {
			logged[e.ID] = e
		}
	}

	omitTablesThatNeedLog(a, names, logged)
	return names
}

// omitTablesThatNeedLog moves tables from unlogged to logged: those with an index of another method, and those that a logged table refers to.
func omitTablesThatNeedLog(a *fetch.Archive, unlogged map[int]string, logged map[int]*archive.Entry) {
	byID := ops.IndexBy(a.Entries, func(e *archive.Entry) int { return e.ID })

	for count := -1; count != len(unlogged); {
		count = len(unlogged)
		for _, e := range a.Entries {
			hasOtherMethod := e.Kind == "INDEX" && !knownMethodPattern.MatchString(e.CreateSQL)
			if !hasOtherMethod && !isForeignKeyOf(logged, e) {
				continue
			}
			for _, id := range e.Dependencies {
				if unlogged[id] != "" {
					delete(unlogged, id)
					logged[id] = byID[id]
				}
			}
		}
	}
}

// isForeignKeyOf reports whether the entry is a foreign key of one of the tables. Such an entry depends on both of its tables, and its
// name begins with that of its own.
func isForeignKeyOf(tables map[int]*archive.Entry, e *archive.Entry) bool {
	if e.Kind != "FK CONSTRAINT" {
		return false
	}
	for _, id := range e.Dependencies {
		if t := tables[id]; t != nil && t.Schema == e.Schema && strings.HasPrefix(e.Name, t.Name+" ") {
			return true
		}
	}
	return false
}
