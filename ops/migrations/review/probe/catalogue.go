package probe

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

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

// NewCatalogue selects what the probes use, and as whom, from the result of catalog.CopySQL.
func NewCatalogue(d *catalog.Database, o Options) *Catalogue {
	functions := ops.Filter(d.Functions, o.isApplicationCode)
	c := &Catalogue{
		Functions: ops.Filter(functions, func(f catalog.Function) bool { return !f.HasPseudoArgument }),
		Settings:  listSettings(d, functions),
		triggers:  groupTriggers(d.Relations, functions),
		sqlNames:  map[int64]string{},
	}

	for _, r := range d.Relations {
		c.sqlNames[r.OID] = r.SQLName
		if c.isProbed(r, o) {
			c.Relations = append(c.Relations, r)
		}
	}
	slices.SortFunc(c.Relations, func(a, b catalog.Relation) int { return cmp.Compare(a.Key, b.Key) })

	c.Roles = listRoles(d, o, c.findUsers(d, functions))
	c.Code = c.collectCode(d, functions)
	return c
}

func (o Options) isApplicationCode(f catalog.Function) bool {
	isForeign := slices.Contains(o.ProviderSchemas, f.Schema) || strings.HasPrefix(f.Schema, "pg_")
	return !isForeign && f.Definition != "" && f.ResultType != "event_trigger"
}

// groupTriggers has an entry for each of the functions, with its enabled triggers in the order of their tables' names.
func groupTriggers(relations []catalog.Relation, functions []catalog.Function) map[int64][]tableTrigger {
	triggers := map[int64][]tableTrigger{}
	for _, f := range functions {
		triggers[f.OID] = nil
	}

	compareNames := func(a, b catalog.Relation) int { return cmp.Compare(a.Name, b.Name) }
	for _, r := range slices.SortedStableFunc(slices.Values(relations), compareNames) {
		for _, t := range r.Triggers {
			if others, isWanted := triggers[t.FunctionOID]; isWanted && t.IsEnabled && !t.IsInherited {
				triggers[t.FunctionOID] = append(others, tableTrigger{OID: t.OID, Table: r.Key})
			}
		}
	}
	return triggers
}

func (c *Catalogue) runsApplicationCode(t catalog.Trigger) bool {
	return t.IsEnabled && !t.IsInherited && len(c.triggers[t.FunctionOID]) > 0
}

// isProbed includes those of the provider's tables to which the application has added code.
func (c *Catalogue) isProbed(r catalog.Relation, o Options) bool {
	isTableOrView := r.IsTable() || r.Kind == catalog.View
	if !isTableOrView || r.Parent != "" || r.IsOfExtension {
		return false
	}

	hasAddedCode := len(r.Policies) > 0 || slices.ContainsFunc(r.Triggers, c.runsApplicationCode)
	return hasAddedCode || r.Key == UsersTable || !slices.Contains(o.ProviderSchemas, r.Schema)
}

// findUsers returns the owners, and the roles that grants and policies name. PUBLIC counts only for relations.
func (c *Catalogue) findUsers(d *catalog.Database, functions []catalog.Function) map[string]bool {
	getRole := func(g catalog.Grant) string { return g.Role }

	var users []string
	for _, f := range ops.Filter(functions, func(f catalog.Function) bool { return f.HasOwnGrants }) {
		users = append(users, ops.Map(f.Grants, getRole)...)
	}
	for _, policy := range listPolicies(d) {
		users = append(users, policy.Roles...)
	}
	users = ops.Subtract(users, []string{""})

	for _, r := range c.Relations {
		users = append(users, r.Owner)
		users = append(users, ops.Map(slices.Concat(r.Grants, r.ColumnGrants), getRole)...)
	}
	return ops.NewSet(users)
}

func listRoles(d *catalog.Database, o Options, isUser map[string]bool) (names []string) {
	for _, role := range d.Roles {
		isOwner := role.Name == o.OwnerRole || role.Name == d.CurrentRole
		isExempt := role.IsSuperuser || slices.Contains(o.ExemptRoles, role.Name)
		if isUser[role.Name] && !isOwner && !isExempt && !strings.HasPrefix(role.Name, "pg_") {
			names = append(names, role.Name)
		}
	}
	if isUser[""] {
		names = append(names, "public")
	}

	slices.Sort(names)
	return names
}

func listPolicies(d *catalog.Database) (policies []catalog.Policy) {
	for _, r := range d.Relations {
		policies = append(policies, r.Policies...)
	}
	return policies
}

var readOfSetting = lazyregexp.New(`(?i)current_setting\(\s*'([a-z_][\pL\w]*(?:\.[a-z_][\pL\w]*)+)'`)

func listSettings(d *catalog.Database, functions []catalog.Function) (settings []setting) {
	isReadOutsideTriggers := map[string]bool{}
	addReads := func(code string, isTrigger bool) {
		for _, found := range readOfSetting.FindAllStringSubmatch(code, -1) {
			name := strings.ToLower(found[1])
			isReadOutsideTriggers[name] = isReadOutsideTriggers[name] || !isTrigger
		}
	}

	for _, policy := range listPolicies(d) {
		addReads(policy.Using+" "+policy.Check, false)
	}
	for _, f := range functions {
		addReads(f.Source, f.IsTrigger)
	}

	for _, name := range slices.Sorted(maps.Keys(isReadOutsideTriggers)) {
		if slices.Contains(d.ExtensionSettings, name) || strings.HasPrefix(name, "dbbot.") {
			continue
		}

		mayBeUnset := !isReadOutsideTriggers[name] && !slices.Contains(d.StoredSettings, name)
		settings = append(settings, setting{Name: name, MayBeUnset: mayBeUnset})
	}
	return settings
}

func (c *Catalogue) collectCode(d *catalog.Database, functions []catalog.Function) map[string]string {
	code := map[string]string{}
	for _, f := range functions {
		code[f.Name] += " " + f.Definition
	}
	for _, fragment := range slices.Concat(d.RelationFragments, d.TypeFragments) {
		code[fragment.Name] += " " + fragment.SQL
	}

	for _, r := range d.Relations {
		parts := []string{code[r.Name], r.ViewSQL}
		for _, policy := range r.Policies {
			parts = append(parts, policy.Using, policy.Check)
		}
		for _, check := range r.ListConstraints(catalog.CheckConstraint) {
			parts = append(parts, check.Definition)
		}
		for _, t := range ops.Filter(r.Triggers, c.runsApplicationCode) {
			parts = append(parts, strings.ReplaceAll(t.Definition, " EXECUTE ", " ")) // it is no dynamic SQL
		}
		code[r.Name] = strings.Join(parts, " ")
	}
	return code
}
