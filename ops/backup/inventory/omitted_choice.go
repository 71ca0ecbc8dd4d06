package inventory

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// catalogueTable is a row of omitted.sql.
type catalogueTable struct {
	OID           uint32
	Schema, Name  string
	IsPartitioned bool
	IsHistory     bool
	Children      []uint32 // its direct partitions, or the tables that inherit from it
	Referrers     []uint32 // the tables with a foreign key to it
	Views         []string // the materialized views that read it, also through other views
	Pattern       []byte
}

func (c catalogueTable) qualifyName() string { return c.Schema + "." + c.Name }

func (c catalogueTable) shortenName() string {
	return ops.PrintableName(strings.TrimPrefix(c.qualifyName(), "public."))
}

// listSpellings returns the ways to name the table in the setting. A name without a schema means the schema public.
// Otherwise, a later migration could make it mean another table.
func (c catalogueTable) listSpellings() (spellings []string) {
	for _, name := range []string{c.Name, connect.QuoteIdent(c.Name)} {
		spellings = append(spellings, c.Schema+"."+name, connect.QuoteIdent(c.Schema)+"."+name)
		if c.Schema == "public" {
			spellings = append(spellings, name)
		}
	}
	return spellings
}

// omissionChoice decides which of the listed tables a backup can leave out.
type omissionChoice struct {
	tables   []catalogueTable
	byOID    map[uint32]catalogueTable
	listed   map[uint32][]catalogueTable // the tables that are still left out, each with itself and its partitions
	warnings []string
}

// chooseOmission saves the rows of a listed table whenever a restore might need them.
func chooseOmission(names []string, tables []catalogueTable) Omission {
	o := omissionChoice{
		tables: tables,
		byOID:  map[uint32]catalogueTable{},
		listed: map[uint32][]catalogueTable{},
	}
	for _, table := range tables {
		o.byOID[table.OID] = table
	}

	for _, name := range names {
		o.addListedTable(strings.TrimSpace(name))
	}
	for hasChanged := true; hasChanged; { // a table that is saved after all may need another one
		hasChanged = o.saveNeededTable()
	}
	return o.buildOmission()
}

func (o *omissionChoice) warn(format string, args ...any) {
	o.warnings = append(o.warnings, fmt.Sprintf(format, args...))
}

// addListedTable ignores the letter case, unless a table has exactly this name.
func (o *omissionChoice) addListedTable(name string) {
	found := o.findTables(func(spelling string) bool { return spelling == name })
	if len(found) == 0 {
		found = o.findTables(func(spelling string) bool { return strings.EqualFold(spelling, name) })
	}

	switch len(found) {
	case 0:
		o.warn("backup.without_rows names %s, but there is no such table. %s",
			ops.PrintableName(name), o.suggestCorrection(name))
	case 1:
		o.listed[found[0].OID] = o.listWithPartitions(found[0])
	default:
		o.warn("backup.without_rows names %s, which could mean %d tables, so their rows are saved. "+
			"Write the exact name in double quotes.", ops.PrintableName(name), len(found))
	}
}

func (o *omissionChoice) findTables(matches func(spelling string) bool) []catalogueTable {
	return ops.Filter(o.tables, func(t catalogueTable) bool { return slices.ContainsFunc(t.listSpellings(), matches) })
}

func (o *omissionChoice) suggestCorrection(name string) string {
	hasName := func(t catalogueTable) bool { return strings.EqualFold(t.Name, strings.Trim(name, `"`)) }
	if table, isFound := ops.Find(o.tables, hasName); isFound {
		return "If you mean " + table.shortenName() + ", write it with its schema."
	}
	if strings.ContainsAny(name, "*%?,") {
		return "List each table by itself, without patterns."
	}
	return "Correct or remove the name."
}

// listWithPartitions skips foreign tables, whose rows no backup has.
func (o *omissionChoice) listWithPartitions(table catalogueTable) []catalogueTable {
	parts := []catalogueTable{table}
	for _, oid := range table.Children {
		if partition, exists := o.byOID[oid]; exists && table.IsPartitioned {
			parts = append(parts, o.listWithPartitions(partition)...)
		}
	}
	return parts
}

// saveNeededTable removes the first listed table whose rows must be saved. It returns false if there is none.
func (o *omissionChoice) saveNeededTable() bool {
	isOmitted := map[uint32]bool{}
	for _, parts := range o.listed {
		for _, part := range parts {
			isOmitted[part.OID] = true
		}
	}

	for _, table := range o.tables {
		for _, part := range o.listed[table.OID] {
			if reason := o.explainNeed(part, isOmitted); reason != "" {
				o.warn("The rows of %s are saved despite backup.without_rows, because %s.", table.shortenName(), reason)
				delete(o.listed, table.OID)
				return true
			}
		}
	}
	return false
}

// explainNeed returns "" if a restore does not need the rows.
func (o *omissionChoice) explainNeed(table catalogueTable, isOmitted map[uint32]bool) string {
	const fix = ". List both tables, or neither"
	isSaved := func(oid uint32) bool { return !isOmitted[oid] && o.byOID[oid].OID != 0 }

	if table.IsHistory {
		return "it is a migration history. Remove it from the list"
	}
	if ownership.IsRecordOfDbbot(table.Schema, table.Name) || table.Schema == ownership.StateSchema {
		return "it belongs to dbbot. Remove it from the list"
	}
	if oid, isFound := ops.Find(table.Referrers, isSaved); isFound {
		return o.byOID[oid].shortenName() + " has a foreign key to it" + fix
	}
	if oid, isFound := ops.Find(table.Children, isSaved); isFound {
		return o.byOID[oid].shortenName() + " inherits from it" + fix
	}
	return ""
}

func (o *omissionChoice) buildOmission() Omission {
	omission := Omission{Warnings: o.warnings}
	for _, table := range o.tables {
		parts, isListed := o.listed[table.OID]
		if !isListed {
			continue
		}

		parents := o.listParents(table)
		isPartOfListed := func(t catalogueTable) bool { return t.IsPartitioned && o.listed[t.OID] != nil }
		if slices.ContainsFunc(parents, isPartOfListed) {
			continue
		}

		omission.parts = append(omission.parts, parts)
		omission.Tables = append(omission.Tables, backup.OmittedTable{
			Name:       table.qualifyName(),
			Partitions: ops.Map(parts[1:], catalogueTable.qualifyName),
			Parents:    ops.Map(parents, catalogueTable.qualifyName),
			Views:      listViews(slices.Concat(parts, parents)),
		})
	}
	return omission
}

// listParents returns the parents of all levels.
func (o *omissionChoice) listParents(child catalogueTable) (parents []catalogueTable) {
	for _, table := range o.tables {
		if slices.Contains(table.Children, child.OID) {
			parents = append(append(parents, table), o.listParents(table)...)
		}
	}
	return parents
}

func listViews(tables []catalogueTable) (views []string) {
	for _, table := range tables {
		views = append(views, table.Views...)
	}
	return ops.SortedUnique(views)
}
