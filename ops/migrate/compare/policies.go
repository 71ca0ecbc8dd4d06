package compare

import (
	"cmp"
	"slices"

	"github.com/dbbot/dbbot/ops/lazyregexp"
)

// PolicyChange is a new, dropped or changed policy of a table that existed before the migration.
type PolicyChange struct {
	Table         TableKey
	Before, After *Policy // nil for a new or a dropped policy
	// ChangesExistingRule means that roles get other rows through a rule that they already had, or that a restriction
	// begins or ends. The SQL of the migration does not show the old rule.
	ChangesExistingRule bool
}

// comparePolicies pairs the old and new policies by their names. It pairs the remaining ones by their commands, because
// teams often replace a policy under a new name.
func (t tablePair) comparePolicies() (changes []PolicyChange) {
	before, after := slices.Clone(t.before.Policies), slices.Clone(t.after.Policies)
	for _, isPair := range []func(a, b storedPolicy) bool{
		isUnchanged,
		func(a, b storedPolicy) bool { return a.Name == b.Name },
		func(a, b storedPolicy) bool { return a.Command == b.Command && a.IsRestrictive == b.IsRestrictive },
	} {
		before = slices.DeleteFunc(before, func(old storedPolicy) bool {
			i := slices.IndexFunc(after, func(p storedPolicy) bool { return isPair(old, p) })
			if i < 0 {
				return false
			}

			if !isUnchanged(old, after[i]) {
				changes = append(changes, t.newPolicyChange(&old.Policy, new(after[i].Policy)))
			}
			after = slices.Delete(after, i, i+1)
			return true
		})
	}

	for _, dropped := range before {
		changes = append(changes, t.newPolicyChange(&dropped.Policy, nil))
	}
	for _, added := range after {
		changes = append(changes, t.newPolicyChange(nil, &added.Policy))
	}
	return changes
}

func (t tablePair) newPolicyChange(before, after *Policy) PolicyChange {
	change := PolicyChange{Table: t.after.Key, Before: before, After: after}
	switch {
	case !t.before.HasRowSecurity || !t.after.HasRowSecurity:
	case before == nil || after == nil:
		change.ChangesExistingRule = cmp.Or(before, after).IsRestrictive
	default:
		change.ChangesExistingRule = !before.hasSameRule(*after) || after.IsRestrictive || !before.coversRolesOf(*after)
	}
	return change
}

func isUnchanged(a, b storedPolicy) bool {
	isUntouched := a.OID == b.OID && a.Checksum == b.Checksum
	return isUntouched || a.hasSameRule(b.Policy) && slices.Equal(a.Roles, b.Roles)
}

func (p Policy) hasSameRule(other Policy) bool {
	return p.Command == other.Command && p.IsRestrictive == other.IsRestrictive &&
		simplifyCondition(p.Using) == simplifyCondition(other.Using) &&
		simplifyCondition(cmp.Or(p.Check, p.Using)) == simplifyCondition(cmp.Or(other.Check, other.Using))
}

func (p Policy) coversRolesOf(other Policy) bool {
	isFurtherRole := func(role string) bool { return !slices.Contains(p.Roles, role) }
	return len(p.Roles) == 0 || len(other.Roles) > 0 && !slices.ContainsFunc(other.Roles, isFurtherRole)
}

var (
	// callInSubquery matches (SELECT auth.uid()), with which a policy calls a function only once for each statement.
	callInSubquery = lazyregexp.New(`\(\( SELECT ([\w.]+\([^()]*\)) AS \w+\)\)|\( SELECT ([\w.]+\([^()]*\)) AS \w+\)`)
	whiteSpace     = lazyregexp.New(`\s+`)
)

func simplifyCondition(condition string) string {
	return callInSubquery.ReplaceAllString(whiteSpace.ReplaceAllString(condition, " "), "$1$2")
}
