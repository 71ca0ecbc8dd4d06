package errorfacts

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/errorcause"
)

// Catalogue is what a database knows about the names in an error.
type Catalogue struct {
	catalog.Database `json:"-"` // the objects that the error may mean, the most likely first

	Role            *Role    `json:"role"`
	Databases       []string `json:"databases"` // of the server, if the error names one. That one comes first.
	DamagedTable    string   `json:"damaged_table"`
	DamagedIndex    string   `json:"damaged_index"`    // quoted for SQL; set if DamagedTable is an index
	DamagedDatabase string   `json:"damaged_database"` // set if the damaged file belongs to another database

	Settings          []Setting `json:"settings"` // that end sessions or refuse statements
	APISessions       int       `json:"api_sessions"`
	MissingAPISchemas []string  `json:"missing_api_schemas"` // PostgREST exposes them, but they do not exist
	MigrationLockPID  int       `json:"migration_lock"`      // 0 if nobody holds the lock of Prisma Migrate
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
func (c Catalogue) FindConstraint(e errorcause.Error) (_ catalog.Relation, _ catalog.Constraint, found bool) {
	columns := errorcause.SplitNames(e.Names["columns"])
	for _, table := range c.Relations {
		for _, constraint := range listConstraints(table) {
			hasColumns := len(columns) > 0 && slices.EqualFunc(constraint.Columns, columns, isSimilarName)
			if hasColumns && constraint.IsUnique() || strings.EqualFold(constraint.Name, e.Names["constraint"]) {
				return table, constraint, true
			}
		}
	}
	return catalog.Relation{}, catalog.Constraint{}, false
}

// listConstraints includes unique indexes, which errors call constraints too.
func listConstraints(table catalog.Relation) []catalog.Constraint {
	constraints := slices.Clone(table.Constraints)
	for _, index := range table.Indexes {
		if index.Definition != "" {
			constraints = append(constraints, catalog.Constraint{
				Name: index.Name, Kind: catalog.UniqueConstraint,
				Definition: index.Definition, Columns: index.StoredColumns,
			})
		}
	}

	slices.SortStableFunc(constraints, func(a, b catalog.Constraint) int { return strings.Compare(a.Name, b.Name) })
	return constraints
}

// FindKeySequence returns the only column of a unique key, and the sequence that gives it its values.
func FindKeySequence(table catalog.Relation, key catalog.Constraint) (catalog.Column, catalog.Sequence, bool) {
	index, _ := ops.Find(table.Indexes, func(i catalog.Index) bool { return i.Name == key.Name })
	hasOnePart := len(key.Columns) == 1 && len(index.Columns) == 1
	if !key.IsUnique() || !hasOnePart {
		return catalog.Column{}, catalog.Sequence{}, false
	}

	column, _ := FindColumn(table, index.Columns[0])
	isInteger := slices.Contains([]string{"smallint", "integer", "bigint"}, column.Type)
	sequence, found := ops.Find(column.Sequences, func(s catalog.Sequence) bool {
		return isInteger && s.IsAscending && (s.IsInDefault || column.IsIdentity)
	})
	return column, sequence, found
}

// FindColumn returns the column of this name, or else one that differs only in letter case and underscores.
func FindColumn(t catalog.Relation, name string) (_ catalog.Column, found bool) {
	if column, found := ops.Find(t.Columns, func(c catalog.Column) bool { return c.Name == name }); found {
		return column, true
	}
	return ops.Find(t.Columns, func(c catalog.Column) bool { return isSimilarName(c.Name, name) })
}

// AcceptsCall reports whether a call with these named arguments fits the function.
func AcceptsCall(f catalog.Function, arguments []string) bool {
	required := f.ArgumentNames[:max(len(f.ArgumentNames)-f.OptionalCount, 0)]
	isUnknown := func(name string) bool { return !slices.Contains(f.ArgumentNames, name) }
	isOmitted := func(name string) bool { return !slices.Contains(arguments, name) }
	return !slices.ContainsFunc(arguments, isUnknown) && !slices.ContainsFunc(required, isOmitted)
}

func isSimilarName(a, b string) bool {
	return strings.EqualFold(strings.ReplaceAll(a, "_", ""), strings.ReplaceAll(b, "_", ""))
}
