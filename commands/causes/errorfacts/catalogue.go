package errorfacts

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/errorcause"
)

// Catalogue is what a database knows about the names in an error.
type Catalogue struct {
	Tables           []Table    `json:"tables"`        // that the error may mean, the most likely first
	TablesWithColumn []string   `json:"column_tables"` // have the column of the error, in any letter case
	HasRelatedTable  bool       `json:"has_related"`   // the second table of the error exists
	ForeignKeys      []string   `json:"links"`         // between the first and the second table
	Functions        []Function `json:"functions"`
	Schema           *Schema    `json:"schema"`
	Role             *Role      `json:"role"`
	Databases        []string   `json:"databases"` // of the server, if the error names one. That one comes first.
	DamagedTable     string     `json:"damaged_table"`
	DamagedDatabase  string     `json:"damaged_database"` // set if the damaged file belongs to another database

	Settings          []Setting `json:"settings"` // that end sessions or refuse statements
	APISessions       int       `json:"api_sessions"`
	MissingAPISchemas []string  `json:"missing_api_schemas"` // PostgREST exposes them, but they do not exist
	MigrationLockPID  int       `json:"migration_lock"`      // 0 if nobody holds the lock of Prisma Migrate
	TableCount        int       `json:"table_count"`
}

type Table struct {
	OID            string       `json:"oid"`
	Name           string       `json:"name"` // with its schema, quoted for SQL
	Schema         string       `json:"schema"`
	BareName       string       `json:"bare_name"`
	Owner          string       `json:"owner"`
	HasRowSecurity bool         `json:"row_security"`
	Columns        []Column     `json:"columns"`
	Constraints    []Constraint `json:"constraints"`
	Policies       []Policy     `json:"policies"`
	Grants         []Grant      `json:"grants"`
}

type Column struct {
	Name       string `json:"name"`
	Type       string `json:"type"`
	IsNotNull  bool   `json:"not_null"`
	HasDefault bool   `json:"has_default"`
	MaxLength  int    `json:"max_length"` // 0 without a limit
}

// Constraint is a constraint or a unique index.
type Constraint struct {
	Name        string   `json:"name"`
	IsUnique    bool     `json:"unique"`
	Definition  string   `json:"definition"`
	Columns     []string `json:"columns"`
	Sequence    string   `json:"sequence"` // gives the values of its only column; empty if there is none
	SequenceOID string   `json:"sequence_oid"`
	RepairSQL   string   `json:"repair"` // sets the sequence past the existing values, without semicolon
}

type Policy struct {
	Name    string   `json:"name"`
	Command string   `json:"command"`
	Roles   []string `json:"roles"`

	// CycleTable is a table that the policy reads, and that leads back to the policy's table. It may be that table itself.
	CycleTable string `json:"cycle"`
}

type Grant struct {
	Role       string   `json:"role"`
	Privileges []string `json:"privileges"`
}

type Function struct {
	Schema        string   `json:"schema"`
	Name          string   `json:"name"`
	Arguments     []string `json:"arguments"`
	OptionalCount int      `json:"optional"` // the last arguments have defaults
}

type Schema struct {
	Owner string   `json:"owner"`
	Users []string `json:"users"` // other roles with USAGE
}

type Role struct {
	Name        string       `json:"name"`
	CanLogin    bool         `json:"login"`
	CanConnect  bool         `json:"connects"`
	SinceExpiry ops.Duration `json:"expired"` // of its password; 0 if that is still valid
}

type Setting struct {
	Name    string `json:"name"`
	Value   string `json:"value"`
	Role    string `json:"role"`     // empty if it applies to all roles
	IsLocal bool   `json:"is_local"` // it applies only in this database
}

// FindConstraint returns the constraint that an error names, or the unique one with the columns that it names.
func (c Catalogue) FindConstraint(e errorcause.Error) (_ Table, _ Constraint, found bool) {
	columns := errorcause.SplitNames(e.Names["columns"])
	for _, table := range c.Tables {
		for _, constraint := range table.Constraints {
			hasColumns := constraint.IsUnique && len(columns) > 0 && slices.EqualFunc(constraint.Columns, columns, isSimilarName)
			if hasColumns || strings.EqualFold(constraint.Name, e.Names["constraint"]) {
				return table, constraint, true
			}
		}
	}
	return Table{}, Constraint{}, false
}

// FindColumn returns the column of this name, or else one that differs only in letter case and underscores.
func (t Table) FindColumn(name string) (_ Column, found bool) {
	if column, found := ops.Find(t.Columns, func(c Column) bool { return c.Name == name }); found {
		return column, true
	}
	return ops.Find(t.Columns, func(c Column) bool { return isSimilarName(c.Name, name) })
}

// Accepts reports whether a call with these named arguments fits the function.
func (f Function) Accepts(arguments []string) bool {
	required := f.Arguments[:max(len(f.Arguments)-f.OptionalCount, 0)]
	isUnknown := func(name string) bool { return !slices.Contains(f.Arguments, name) }
	isOmitted := func(name string) bool { return !slices.Contains(arguments, name) }
	return !slices.ContainsFunc(arguments, isUnknown) && !slices.ContainsFunc(required, isOmitted)
}

func isSimilarName(a, b string) bool {
	return strings.EqualFold(strings.ReplaceAll(a, "_", ""), strings.ReplaceAll(b, "_", ""))
}
