package schema

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/catalog"
)

// The simulation uses these parts of the model as they are. Its tables, columns and constraints also record what the
// plan does to them.
type (
	ConstraintKind = catalog.ConstraintKind
	DefaultGrants  = catalog.DefaultGrants
	Dependent      = catalog.Dependent
	Domain         = catalog.Domain
	Grant          = catalog.Grant
	Holder         = catalog.Holder
	Index          = catalog.Index
	RelationKind   = catalog.RelationKind
)

const (
	OrdinaryTable    = catalog.OrdinaryTable
	PartitionedTable = catalog.PartitionedTable
	View             = catalog.View
	MaterialisedView = catalog.MaterialisedView
	ForeignTable     = catalog.ForeignTable

	PrimaryKey          = catalog.PrimaryKey
	UniqueConstraint    = catalog.UniqueConstraint
	ForeignKey          = catalog.ForeignKey
	CheckConstraint     = catalog.CheckConstraint
	ExclusionConstraint = catalog.ExclusionConstraint
	ConstraintTrigger   = catalog.ConstraintTrigger
)

// NewFacts returns the facts in the result of catalog.PlanSQL.
func NewFacts(d *catalog.Database) Facts {
	f := newFactsWithoutTables(d)
	for _, r := range d.Relations {
		f.Tables[r.Key] = newTable(r)
	}

	f.CommonGrants = findCommonGrants(d)
	f.addCasts(d.Casts)
	return f
}

// NewAccessFacts returns only who can access what in the result of catalog.CopySQL. It omits the relations of
// extensions, unless the application's relations refer to them.
func NewAccessFacts(d *catalog.Database) Facts {
	isNeeded := map[string]bool{}
	for _, r := range d.Relations {
		if r.IsOfExtension {
			continue
		}

		isNeeded[r.Key] = true
		for _, source := range r.Sources {
			isNeeded[source] = true
		}
		for _, key := range r.ListConstraints(ForeignKey) {
			isNeeded[key.ReferencedTable] = true
		}
	}

	f := newFactsWithoutTables(d)
	for _, r := range d.Relations {
		if isNeeded[r.Key] {
			f.Tables[r.Key] = Table{Access: newRelationAccess(r), Kind: r.Kind, Parent: r.Parent}
		}
	}
	return f
}

func newFactsWithoutTables(d *catalog.Database) Facts {
	f := Facts{
		Version:    d.Version,
		Role:       d.CurrentRole,
		UTC:        d.IsUTC,
		Extensions: d.Extensions, DefaultGrants: d.DefaultGrants, RowSecurityTrigger: d.RowSecurityTrigger,
		Objects: map[string]Access{}, Domains: map[string]Domain{}, Tables: map[string]Table{},
	}
	f.addRoles(d.Roles)

	for _, s := range d.Schemas {
		f.Schemas = append(f.Schemas, s.Name)
		if s.Name != SystemSchema {
			f.Objects["schema "+s.Name] = newAccess(s.Object)
		}
	}

	for _, t := range d.Types {
		key := RelationKey(t.Schema, t.Name)
		f.Objects["type "+key] = newAccess(t.Object)
		if t.BaseType != "" {
			f.Domains[key] = t.Domain
		}
	}

	for _, function := range d.Functions {
		key := RelationKey(function.Schema, function.Name) + "(" + strings.Join(function.ArgumentTypes, ",") + ")"
		f.Objects["function "+key] = newFunctionAccess(function)
	}
	return f
}

func (f *Facts) addRoles(roles []catalog.Role) {
	f.Members = map[string][]string{}
	exists := map[string]bool{}
	for _, role := range roles {
		exists[role.Name] = true
		if role.IsSuperuser {
			f.Superusers = append(f.Superusers, role.Name)
		}
		if role.BypassesRowSecurity {
			f.BypassRLSRoles = append(f.BypassRLSRoles, role.Name)
		}
		if len(role.Members) > 0 {
			f.Members[role.Name] = role.Members
		}
	}

	f.Superuser = slices.Contains(f.Superusers, f.Role)
	f.ExposesNewTables = exists["anon"] && exists["authenticated"]
}

// addCasts keeps the casts from the types that the columns of the tables have.
func (f *Facts) addCasts(casts []catalog.Cast) {
	isUsed := map[string]bool{}
	for _, t := range f.Tables {
		for _, c := range t.Columns {
			isUsed[cmp.Or(f.Domains[c.TypeKey].BaseType, c.TypeKey)] = true
		}
	}

	automatic := map[string][]string{}
	f.BinaryCoercible = map[string]map[string]bool{}
	for _, cast := range ops.Filter(casts, func(c catalog.Cast) bool { return isUsed[c.Source] }) {
		if cast.IsAutomatic {
			automatic[cast.Source] = append(automatic[cast.Source], cast.Target)
		}
		if cast.IsCustom {
			if f.CustomCasts == nil {
				f.CustomCasts = map[string][]string{}
			}
			f.CustomCasts[cast.Source] = append(f.CustomCasts[cast.Source], cast.Target)
		}
		if cast.KeepsBytes {
			if f.BinaryCoercible[cast.Source] == nil {
				f.BinaryCoercible[cast.Source] = map[string]bool{}
			}
			f.BinaryCoercible[cast.Source][cast.Target] = cast.KeepsOrder
		}
	}

	if len(automatic) > 0 {
		f.Casts = automatic
	}
}

func newAccess(o catalog.Object) Access {
	return Access{
		OID: o.OID, Owner: o.Owner, Grants: o.Grants, Dependents: o.Dependents,
		ImplicitGrants: []Grant{{Role: o.SchemaOwner, Right: "DROP"}},
	}
}

func newFunctionAccess(f catalog.Function) Access {
	a := newAccess(f.Object)
	a.IsTriggerFunction = f.IsTrigger

	if body := cmp.Or(f.ParsedBody, f.Source); body != "" || f.RunsAsOwner {
		a.Function = Function{
			RunsAsOwner: f.RunsAsOwner, SetsSearchPath: f.SetsSearchPath,
			Body: body, ResultType: f.ResultType, ReturnsSet: f.ReturnsRows,
		}
	}
	return a
}

func newRelationAccess(r catalog.Relation) Access {
	a := newAccess(r.Object)
	a.Grants = sortGrants(r.Grants)
	a.ImplicitGrants = sortGrants(slices.Concat(a.ImplicitGrants, r.ColumnGrants, r.ProviderGrants))
	a.Policies = ops.Map(r.Policies, func(p catalog.Policy) Policy { return Policy(p) })
	a.HasRowSecurity, a.ForcesRowSecurity = r.HasRowSecurity, r.ForcesRowSecurity

	if r.Kind == View {
		a.Sources, a.Options, a.IsUpdatableView = r.Sources, r.Options, r.IsUpdatableView
	}
	return a
}

func newTable(r catalog.Relation) Table {
	// From PostgreSQL 18 on, NOT NULL is a constraint too. The simulation has it in the column.
	constraints := r.ListConstraints(
		PrimaryKey, UniqueConstraint, ForeignKey, CheckConstraint, ExclusionConstraint, ConstraintTrigger)

	return Table{
		Access: newRelationAccess(r), Kind: r.Kind, Unlogged: r.IsUnlogged,
		Rows: r.Rows, Bytes: r.Bytes, ScansPerSecond: r.ScansPerSecond, WritesPerSecond: r.WritesPerSecond,
		LongestTransaction: r.LongestTransaction, Holders: r.Holders,
		Partitions: r.Partitions, PartitionKey: r.PartitionKey,
		Parent: r.Parent, IsDefaultPartition: r.IsDefaultPartition,

		Columns:     ops.Map(r.Columns, newExistingColumn),
		Constraints: ops.Map(constraints, newExistingConstraint),
		Indexes:     r.Indexes,
		Triggers:    r.ActiveTriggers,

		IndirectWrites: r.IndirectWrites,
	}
}

func newExistingColumn(c catalog.Column) Column {
	const minWideSequenceEnd = 1 << 62
	owned, _ := ops.Find(c.Sequences, func(s catalog.Sequence) bool { return s.IsOwned })
	narrow, _ := ops.Find(c.Sequences, func(s catalog.Sequence) bool {
		return s.IsInDefault && s.IsAscending && s.MaxValue < minWideSequenceEnd
	})

	return Column{
		Name: c.Name, Type: c.Type, TypeKey: c.TypeKey, Collation: c.Collation,
		NotNull: c.IsNotNull, HasDefault: c.HasDefault, IsUnanalyzed: c.IsUnanalyzed,
		Sequence: owned.Key, NarrowSequence: narrow.Key,
	}
}

func newExistingConstraint(c catalog.Constraint) Constraint {
	return Constraint{
		Name: c.Name, Kind: c.Kind, Definition: cmp.Or(c.TriggerSQL, c.Definition),
		Columns: c.Columns, ReferencedTable: c.ReferencedTable,
		Valid: c.IsValid, Deferrable: c.IsDeferrable, Deferred: c.IsDeferred,
	}
}

// findCommonGrants returns Facts.CommonGrants.
func findCommonGrants(d *catalog.Database) map[string][]Grant {
	common := map[string][]Grant{}
	intersect := func(key string, grants []Grant) {
		if earlier, exists := common[key]; exists {
			grants = ops.Filter(grants, func(g Grant) bool { return slices.Contains(earlier, g) })
		}
		common[key] = slices.Compact(sortGrants(grants))
	}

	for _, group := range d.TableGroups {
		intersect(group.Schema, group.Grants)

		// A role that may use all existing tables will need a new schema too.
		ofRoles := ops.Filter(group.Grants, func(g Grant) bool { return g.Role != "" })
		intersect("schema ", ops.Map(ofRoles, func(g Grant) Grant { return Grant{Role: g.Role, Right: "USAGE"} }))
	}
	for _, group := range d.FunctionGroups {
		intersect("function "+group.Schema, group.Grants)
	}
	return common
}

// sortGrants returns a sorted copy.
func sortGrants(grants []Grant) []Grant {
	return slices.SortedFunc(slices.Values(grants), func(a, b Grant) int {
		return cmp.Or(cmp.Compare(a.Role, b.Role), cmp.Compare(a.Right, b.Right))
	})
}
