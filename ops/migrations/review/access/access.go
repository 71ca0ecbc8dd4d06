// Package access compares two catalogues of a database, before and after migrations, and reports who gains or loses access
// to rows and functions. The catalogues come from a rehearsal, or else from the linter's simulation. The statements only say
// where a finding belongs. The package opens no connection. Read access.go first.
package access

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/script"
)

// Plan is what Check knows about some migrations.
type Plan struct {
	Statements    []Statement   // in the order in which State got them; not empty
	State         *schema.State // after all of them
	Before, After schema.Facts  // of a rehearsal; zero without one
	Traffic
}

// Traffic is what the recorded statements of the application and the probes show. It is zero without a rehearsal.
type Traffic struct {
	LiveUses    []Use    // of tables whose access changes
	ActiveRoles []string // all roles that have sent a statement; empty if some statements are unknown
	RowChanges  []RowChange
}

// Use says that a recorded statement of a role needs a privilege on a table.
type Use struct{ Role, Table, Privilege string }

// Statement is a statement of a file or of a DO block.
type Statement struct {
	script.Statement
	Step, Index  int      // of the file, and of the statement in it
	AllowedRules []string // by comments before it
}

// Finding has the fields of the linter's findings. A note has the severity OK.
type Finding struct {
	Rule                          string
	Severity                      ops.Severity
	Cause                         Statement
	Table, Message, Why, SaferSQL string
	Effect                        Effect
	Policy                        string // the name of the policy of Before and After
	Before, After                 string
	Plural                        Plural
}

// Plural words a finding for a card that has the same finding about several objects.
type Plural struct {
	Opening string // of a sentence that ends with the names; empty if the finding is always shown alone
	Why     string
	Names   []string // of this finding's objects
}

func NewPlural(opening, why string, names ...string) Plural {
	return Plural{Opening: opening, Why: why, Names: names}
}

// Effect is a kind of finding that has its own section in a plan.
type Effect string

const (
	LostPrivileges Effect = "lost privileges"
	ChangedPolicy  Effect = "changed policy"
	ChangedView    Effect = "changed view"
	ShortSequence  Effect = "short sequence"
)

type rule struct {
	name     string
	severity ops.Severity // of findings without their own
	check    func(*review)
	why      string // for findings without their own
}

var rules = []rule{
	{"changed-access", ops.Warning, (*review).checkChangedAccess, ""},
	{"changed-access", ops.Warning, (*review).checkOpenPolicies, ""},
	{"changed-access", ops.Warning, (*review).checkPrivateColumns, ""},
	{"changed-access", ops.Warning, (*review).checkRoleColumns, "So everyone who signs up can become an administrator."},
	{"changed-access", ops.Warning, (*review).checkHiddenColumns, "Queries that read all columns, or one of the others, fail."},
	{"policy-changed", ops.Warning, (*review).checkChangedPolicies, "A wider condition shows rows of other users. A narrower one hides rows without an error."},
	{"no-row-security", ops.Warning, (*review).checkExposedRows, ""},
	{"grants", ops.Warning, (*review).checkGrants, newAccessText},
	{"grants-missing", ops.Critical, (*review).checkMissingGrants, "Code that needs these privileges fails."},
	{"grants-missing", ops.Warning, (*review).checkGrantsOfAPI, ""},
	{"changed-access", ops.Warning, (*review).checkTriedRows, ""}, // it omits what the others have found
}

// RuleNames are the names by which a file can allow a finding.
func RuleNames() []string {
	return ops.SortedUnique(ops.Map(rules, func(r rule) string { return r.name }))
}

type review struct {
	Plan
	before, after schema.Catalogue
	changed       []changedObject     // sorted by key
	addedColumns  map[string][]column // by table
	isSimulated   bool
	bodies        func() functionBodies  // after the plan
	callerChecks  func() map[string]bool // see findCallerChecks
	rule          rule                   // the one that runs now
	findings      []Finding
}

// changedObject exists after the plan, and roles may have other access to it than before.
type changedObject struct {
	Key           string
	Before, After schema.Access // Before is zero for a new object
	IsNew         bool
	IsRecreated   bool // another object had its name before
}

// Check judges the result of all files, so a change that a later statement takes back does not count.
func Check(plan Plan) []Finding {
	r := &review{Plan: plan, isSimulated: plan.After.Tables == nil}
	var keys []string
	if r.isSimulated {
		r.before, r.after, keys = plan.State.SimulateCatalogues()
	} else {
		r.before, r.after = plan.State.ReadCatalogues(plan.Before, plan.After)
		keys = r.after.ListKeys("")
	}

	r.bodies = sync.OnceValue(func() functionBodies { return listFunctionBodies(r.after) })
	r.callerChecks = sync.OnceValue(func() map[string]bool { return r.bodies().findCallerChecks() })
	r.changed, r.addedColumns = r.findChangedObjects(keys), r.findAddedColumns()
	if !r.isSimulated { // the simulation keeps the old names in both catalogues
		r.renameColumnsInOldPolicies()
	}

	for _, r.rule = range rules {
		r.rule.check(r)
	}
	return r.findings
}

// findChangedObjects compares the objects with these keys. A change of a role or a schema concerns all objects.
func (r *review) findChangedObjects(keys []string) []changedObject {
	changed := ops.Filter(r.pairObjects(keys), func(o changedObject) bool { return !reflect.DeepEqual(o.Before, o.After) })

	isOldSchema := func(o changedObject) bool { return strings.HasPrefix(o.Key, "schema ") && !o.IsNew }
	if slices.ContainsFunc(changed, isOldSchema) || slices.ContainsFunc(r.Statements, changesRole) {
		return r.pairObjects(r.after.ListKeys(""))
	}
	return changed
}

func changesRole(s Statement) bool {
	return s.Node.GetGrantRoleStmt() != nil || s.Node.GetAlterRoleStmt() != nil
}

// pairObjects finds each object in the old catalogue: by its name, which the application uses, or under its former name.
func (r *review) pairObjects(keys []string) (pairs []changedObject) {
	for _, key := range keys {
		after, exists := r.after.Find(key)
		if !exists {
			continue
		}

		before, existed := r.before.Find(key)
		isRecreated := existed && after.FormerKey != key
		if !existed {
			before, existed = r.before.Find(after.FormerKey)
		}
		pairs = append(pairs, changedObject{Key: key, Before: before, After: after, IsNew: !existed, IsRecreated: isRecreated})
	}
	return pairs
}

// listRoles returns the owner and the roles that have privileges on an object before or after the plan, without superusers.
// PUBLIC is the empty role.
func (r *review) listRoles(o changedObject) []string {
	isOnColumns := func(g schema.Grant) bool { return slices.Contains(schema.RowPrivileges, g.Right) }
	columnGrants := ops.Filter(slices.Concat(o.Before.ImplicitGrants, o.After.ImplicitGrants), isOnColumns)
	grants := slices.Concat(o.Before.Grants, o.After.Grants, columnGrants)

	roles := ops.Map(grants, func(g schema.Grant) string { return g.Role })
	roles = append(roles, ops.Filter([]string{o.Before.Owner, o.After.Owner}, func(owner string) bool { return owner != "" })...)
	roles = ops.Subtract(roles, r.after.Superusers)
	return ops.SortedUnique(roles)
}

// addFinding completes a finding with the defaults of its rule. It ignores one without a message.
func (r *review) addFinding(f Finding, cause Statement) {
	if f.Message != "" {
		f.Rule, f.Cause = r.rule.name, cause
		f.Severity, f.Why = cmp.Or(f.Severity, r.rule.severity), cmp.Or(f.Why, r.rule.why)
		if f.Rule != "grants-missing" && r.dependsOnAssumedGrants(f.Table) {
			f.Why = strings.TrimSpace(f.Why + " This applies if the project still grants new tables to its API.")
		}
		r.findings = append(r.findings, f)
	}
}

func (f Finding) withMessage(format string, args ...any) Finding {
	f.Message = fmt.Sprintf(format, args...)
	return f
}

// findCause returns the last statement that makes such a change to an object. Otherwise it returns the last one that may
// change objects without naming them.
func (r *review) findCause(key string, isCause func(schema.AccessChange) bool) Statement {
	for _, change := range slices.Backward(r.State.AccessChanges(key)) {
		if isCause(change) {
			return r.Statements[change.Statement]
		}
	}
	for _, s := range slices.Backward(r.Statements) {
		if s.Kind() == script.KindRights || schema.RunsUnknownCode(s.Statement) {
			return s
		}
	}
	return r.Statements[len(r.Statements)-1]
}

// findDefinition returns the statement that creates or redefines an object.
func (r *review) findDefinition(key string) Statement {
	return r.findCause(key, func(c schema.AccessChange) bool {
		old, now := c.Before.Function, c.After.Function
		isOtherFunction := old.Body != now.Body || old.RunsAsOwner != now.RunsAsOwner
		isOtherView := c.Before.ViewSQL != c.After.ViewSQL || len(c.After.Options) < len(c.Before.Options)
		return !c.Existed || isOtherFunction || isOtherView
	})
}
