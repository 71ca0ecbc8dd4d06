// Package summary says in a few words what SQL statements change, for the title of a request. It uses only the syntax
// tree, so that no comment of the author becomes a title. Read summary.go first.
//
// Its tests are in ops/migrations/review.
package summary

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/pg/script"
)

const (
	maxPhraseRunes  = 90 // a longer phrase does not fit a title
	maxCountedKinds = 4  // the less harmful kinds become "other changes"
)

// Summary lists the net changes of some statements, in their order.
type Summary struct{ changes []tableChange }

// OfScripts summarizes files in the order in which they run. What is added to a new table belongs to its creation.
func OfScripts(scripts ...script.Script) Summary {
	c := collector{seen: map[tableChange]bool{}}
	for _, s := range scripts {
		if s.ParseError != "" {
			c.addOnce(tableChange{change: change{action: run, noun: "script", name: "that dbbot cannot read"}})
		}
		for _, statement := range s.Statements {
			for _, executed := range statement.ExecutedStatements() {
				c.addStatement(executed)
			}
		}
	}
	return Summary{changes: listNetChanges(c.changes)}
}

// MarkHarmful returns a summary whose title prefers the changes of these statements. The kind of a change does not
// show that a new column rewrites a large table, for example.
func (s Summary) MarkHarmful(statements []script.Statement) Summary {
	isHarmful := map[change]bool{}
	for _, c := range OfScripts(script.Script{Statements: statements}).changes {
		isHarmful[c.change] = c.action != comment // it may be the last statement that names a broken object
	}

	changes := slices.Clone(s.changes)
	for i, c := range changes {
		changes[i].isHarmful = isHarmful[c.change]
	}
	return Summary{changes: changes}
}

// OmitKeptColumns leaves out the changes of columns that end with their old definitions, unless they are harmful.
func (s Summary) OmitKeptColumns(isKept map[string]bool) Summary {
	definitionActions := []action{require, allowNull, setDefault, dropDefault}
	return Summary{changes: ops.Filter(s.changes, func(c tableChange) bool {
		keepsValues := c.castsToNewType || slices.Contains(definitionActions, c.action)
		return c.isHarmful || !keepsValues || !isKept[c.name]
	})}
}

// DeletesData reports whether a statement drops a table or a column, or deletes rows.
func (s Summary) DeletesData() bool {
	return slices.ContainsFunc(s.changes, func(c tableChange) bool {
		dropsData := c.action == drop && (c.noun == "table" || c.noun == "column")
		return dropsData || c.action == truncate || c.action == deleteRows
	})
}

// formatCounts returns the number of changes of each kind: "1 dropped column, 2 new tables".
func formatCounts(changes []tableChange) string {
	kinds := ops.GroupBy(changes, func(c tableChange) change { return change{action: c.action, noun: c.noun} })

	var counts []string
	others := len(changes)
	for _, kind := range kinds[:min(len(kinds), maxCountedKinds)] {
		noun := ops.Plural(len(kind), kind[0].noun, pluralOf(kind[0].noun))
		counts = append(counts, fmt.Sprintf(wordings[kind[0].action].countFormat, len(kind), noun))
		others -= len(kind)
	}

	if others > 0 {
		counts = append(counts, ops.FormatCount(others, "other change"))
	}
	return strings.Join(counts, ", ")
}

func pluralOf(noun string) string {
	switch {
	case strings.HasSuffix(noun, "x"):
		return noun + "es"
	case strings.HasSuffix(noun, "y") && !strings.HasSuffix(noun, "ey"):
		return strings.TrimSuffix(noun, "y") + "ies"
	}
	return noun + "s"
}

// maxListedNames limits the objects in one line of a list.
const maxListedNames = 4

// ListChanges returns a line for each kind of change: "Create tables tags, labels". Deletions come first, and then new
// tables. The last line counts the changes that have no room, and those that only complete a new object.
func (s Summary) ListChanges(maxLines int) (lines []string) {
	changes := s.sortChanges(tableChange.listPriority)
	kinds := ops.GroupBy(changes, func(c tableChange) string { return wordings[c.action].present + " " + c.noun })
	var others []tableChange
	for i, kind := range kinds {
		hasRoom := len(lines) < maxLines-1 || (i == len(kinds)-1 && len(others) == 0)
		if hasRoom && kind[0].rank() < comment {
			lines = append(lines, formatKind(kind))
			continue
		}
		others = append(others, kind...)
	}

	if len(others) > 0 {
		lines = append(lines, ops.Capitalize(formatCounts(others)))
	}
	return lines
}

func (t tableChange) listPriority() int {
	switch {
	case t.rank() <= deleteRows:
		return 0
	case t.createsTable():
		return 1
	}
	return 2
}

func formatKind(changes []tableChange) string {
	first := changes[0]
	if len(changes) == 1 {
		return ops.Capitalize(first.formatPhrase(func(w wording) string { return w.present }))
	}

	names := ops.Map(changes, func(c tableChange) string { return c.name })
	names = ops.Filter(names, func(name string) bool { return name != "" })
	listed := ops.JoinNames(names[:min(len(names), maxListedNames)], len(names))
	return ops.Capitalize(strings.TrimSpace(wordings[first.action].present + " " + pluralOf(first.noun) + " " + listed))
}

// ListWrittenTables returns the tables in which statements insert, update or delete rows, except most new ones.
func (s Summary) ListWrittenTables() (tables []string) {
	for _, c := range s.changes {
		writesRows := slices.Contains([]action{truncate, deleteRows, updateRows, insertRows}, c.action)
		if writesRows && !c.isOfNewTable && !slices.Contains(tables, c.table) {
			tables = append(tables, c.table)
		}
	}
	return tables
}

// change is one thing that a statement does.
type change struct {
	action action
	noun   string // the kind of object: "column"
	name   string // "orders.gift_note"; empty if the object has no name
}

// tableChange is a change with what a title must know about its table.
type tableChange struct {
	change
	table           string // empty if the object belongs to none, or if the statement does not name it
	isOfNewTable    bool   // earlier statements have created the table
	dropsUnusedType bool   // without CASCADE, PostgreSQL refuses to drop the type of a column
	castsToNewType  bool   // earlier statements have created the type, and the column gets its old values
	isHarmful       bool   // see Summary.MarkHarmful

	completesDefinition bool // see markPartsOfDefinitions

	history, tableHistory *effects.History // of the object and its table, in all statements. Each may be nil
}

// action is what happens to an object. The most harmful actions come first.
type action int

const (
	drop action = iota
	truncate
	deleteRows
	run // dbbot cannot say what the statement changes
	disableRowSecurity
	updateRows
	changeType
	rename
	dropRule // of an object without data, such as an index
	recreate // dropRule and create together
	revoke
	grant
	require
	enableRowSecurity
	allowNull
	dropDefault
	setDefault
	alter
	replace
	createTable // only a rank, like createIndex. See tableChange.rank
	createIndex
	create
	add
	insertRows
	maintain
	comment
)

// wording has the words for an action. A verb stands before the noun. countFormat takes a number and the noun.
type wording struct{ present, past, countFormat string }

var wordings = map[action]wording{
	drop:               {"drop", "dropped", "%d dropped %s"},
	truncate:           {"delete all rows of", "deleted all rows of", "%d emptied %s"},
	deleteRows:         {"delete rows of", "deleted rows of", "deleted rows in %d %s"},
	run:                {"run", "ran", "%d %s"},
	disableRowSecurity: {"turn off row security of", "turned off row security of", "row security off for %d %s"},
	updateRows:         {"update rows of", "updated rows of", "updated rows in %d %s"},
	changeType:         {"change the type of", "changed the type of", "a new type for %d %s"},
	rename:             {"rename", "renamed", "%d renamed %s"},
	dropRule:           {"drop", "dropped", "%d dropped %s"},
	recreate:           {"replace", "replaced", "%d replaced %s"},
	revoke:             {"revoke privileges on", "revoked privileges on", "fewer privileges on %d %s"},
	grant:              {"grant privileges on", "granted privileges on", "more privileges on %d %s"},
	require:            {"set NOT NULL on", "set NOT NULL on", "NOT NULL on %d %s"},
	enableRowSecurity:  {"turn on row security of", "turned on row security of", "row security on for %d %s"},
	allowNull:          {"allow NULL in", "allowed NULL in", "NULL allowed in %d %s"},
	dropDefault:        {"drop the default of", "dropped the default of", "no default for %d %s"},
	setDefault:         {"set the default of", "set the default of", "a new default for %d %s"},
	alter:              {"change", "changed", "%d changed %s"},
	replace:            {"create or replace", "created or replaced", "%d new or replaced %s"},
	create:             {"create", "created", "%d new %s"},
	add:                {"add", "added", "%d new %s"},
	insertRows:         {"insert rows into", "inserted rows into", "new rows in %d %s"},
	maintain:           {"run", "ran", "%d %s"},
	comment:            {"comment on", "commented on", "comments on %d %s"},
}
