package probe

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/catalog"
)

// maxFilledTables limits the tables that get a row. Each keeps about three locks, of which a small server has 4,000.
const maxFilledTables = 500

// Catalogue lists the application's objects and roles in a scratch database.
type Catalogue struct {
	Roles     []string // without the session's own
	Settings  []setting
	Relations []catalog.Relation // sorted by key
	Functions []catalog.Function
	Code      map[string]string // by the name of an object: what it runs and consists of

	triggers map[int64][]tableTrigger // by the OID of their function
	sqlNames map[int64]string         // of all relations
	scope    scope                    // see LimitToAffected
}

// setting is one of the application's own, which a policy or a function reads.
type setting struct {
	Name       string
	MayBeUnset bool // only triggers read it, and no role or database has a value
}

// tableTrigger says where a function runs as a trigger.
type tableTrigger struct {
	OID   int64
	Table string
}

// hasCode reports whether a relation has a query, policies or triggers.
func hasCode(r catalog.Relation) bool {
	return r.Kind == catalog.View || r.HasRowSecurity || len(r.Triggers) > 0
}

var insertOrPerform = lazyregexp.New(`(?i)\b(insert\s+into|perform)\b`)

// hasWritingTrigger reports whether a trigger may write with the caller's rights.
func hasWritingTrigger(r catalog.Relation) bool {
	return slices.ContainsFunc(r.Triggers, func(t catalog.Trigger) bool {
		return !t.RunsAsOwner && insertOrPerform.MatchString(t.FunctionSource)
	})
}

// ListReaders returns the roles that may read a view, without the owner.
func (c *Catalogue) ListReaders(view string) []string {
	return ops.Filter(c.findRelation(view).Readers, func(role string) bool { return slices.Contains(c.Roles, role) })
}

// HasNewUpdateChecks reports whether a table has a trigger or a constraint that its existing rows have never met.
func (c *Catalogue) HasNewUpdateChecks(before *Catalogue, table string) bool {
	old := listUpdateChecks(before.findRelation(table))
	return len(ops.Subtract(listUpdateChecks(c.findRelation(table)), old)) > 0
}

// listUpdateChecks identifies the triggers and the constraints that an existing row meets only in an UPDATE.
func listUpdateChecks(r catalog.Relation) (checks []string) {
	for _, t := range r.Triggers {
		if t.IsEnabled && t.FiresOnUpdate {
			checks = append(checks, t.FunctionSource)
		}
	}
	for _, check := range r.ListConstraints(catalog.CheckConstraint) {
		if !check.IsValid {
			checks = append(checks, strconv.FormatInt(check.OID, 10))
		}
	}
	return checks
}

// findRelation returns the zero relation if there is none.
func (c *Catalogue) findRelation(key string) catalog.Relation {
	compareKey := func(r catalog.Relation, key string) int { return cmp.Compare(r.Key, key) }
	if i, exists := slices.BinarySearchFunc(c.Relations, key, compareKey); exists {
		return c.Relations[i]
	}
	return catalog.Relation{}
}

// findSource returns the definitions of all functions with this name.
func (c *Catalogue) findSource(name string) (source string) {
	for _, f := range c.Functions {
		if f.Name == name {
			source += f.Definition
		}
	}
	return source
}

// listTablesToFill puts parents before their children. Above the limit, it prefers tables with policies or triggers.
func (c *Catalogue) listTablesToFill() (tables []int64) {
	parents, isListed := map[int64][]int64{}, map[int64]bool{}
	for _, r := range c.Relations {
		for _, key := range r.ListConstraints(catalog.ForeignKey) {
			parents[r.OID] = append(parents[r.OID], key.ReferencedOID)
		}
	}

	var add func(table int64)
	add = func(table int64) {
		if isListed[table] {
			return
		}
		isListed[table] = true
		for _, parent := range parents[table] {
			add(parent)
		}
		tables = append(tables, table)
	}

	withCode := ops.Filter(c.Relations, hasCode)
	for _, r := range slices.Concat(withCode, c.Relations) {
		if r.IsTable() && !c.isOmitted(r.Name) {
			add(r.OID)
		}
	}
	return tables[:min(len(tables), maxFilledTables)]
}
