package summary

import "github.com/dbbot/dbbot/ops/pg/effects"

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
