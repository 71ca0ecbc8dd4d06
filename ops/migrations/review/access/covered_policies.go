package access

import (
	"cmp"
	"slices"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

// IsCoveredBy reports whether a policy is narrower than another one for all its roles and commands. It then has no
// effect, because PostgreSQL allows the rows of both.
func IsCoveredBy(policy, other schema.Policy) bool {
	coversCommand := other.Command == "ALL" || other.Command == policy.Command
	if policy.Restrictive || other.Restrictive || !coversCommand {
		return false
	}

	return containsOnly(policy.Roles, func(role string) bool {
		role = cmp.Or(role, "authenticated") // at Supabase, a policy without roles is usually meant for this one
		hasRole := slices.Contains(other.Roles, "") || slices.Contains(other.Roles, role)
		return hasRole && isNarrower(policy, other, role)
	})
}

func isNarrower(policy, other schema.Policy, role string) bool {
	privileges := []string{policy.Command}
	if policy.Command == "ALL" {
		privileges = schema.RowPrivileges
	}

	allowsAllRows := func(p schema.Policy) bool {
		return containsOnly(privileges, func(name string) bool { return p.Level(role, name) == schema.AllRows })
	}
	if allowsAllRows(policy) || allowsAllRows(other) {
		return !allowsAllRows(policy)
	}

	return keepsAllConditions(other, policy) && !keepsAllConditions(policy, other)
}

// keepsAllConditions is keepsConditions for the rows that a policy reads, and for those that it writes.
func keepsAllConditions(old, now schema.Policy) bool {
	keepsReads := now.Using == "" || old.Using == "" || keepsConditions(old.Using, now.Using)
	return keepsReads && keepsConditions(cmp.Or(old.Check, old.Using), cmp.Or(now.Check, now.Using))
}
