package access

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// policyChange is a new, dropped or changed policy.
type policyChange struct {
	Before, After *schema.Policy // nil for a new or a dropped policy
}

// comparePolicies pairs the old and new policies of a table by their names. It pairs the remaining ones by their commands,
// because teams often replace a policy under a new name.
func comparePolicies(before, after []schema.Policy) (changes []policyChange) {
	before = ops.Filter(before, func(p schema.Policy) bool { return p.Using != schema.UnknownCondition })
	after = slices.Clone(after)
	for _, isPair := range []func(a, b schema.Policy) bool{
		isSame,
		func(a, b schema.Policy) bool { return a.Name == b.Name },
		func(a, b schema.Policy) bool { return a.Command == b.Command && a.Restrictive == b.Restrictive },
	} {
		before = slices.DeleteFunc(before, func(old schema.Policy) bool {
			candidates := ops.Filter(after, func(p schema.Policy) bool { return isPair(old, p) })
			if len(candidates) == 0 {
				return false
			}

			successor := slices.MaxFunc(candidates, func(a, b schema.Policy) int { return countCommonTerms(old, a) - countCommonTerms(old, b) })
			if !isSame(old, successor) {
				changes = append(changes, policyChange{&old, &successor})
			}
			after = slices.DeleteFunc(after, func(p schema.Policy) bool { return p.Name == successor.Name })
			return true
		})
	}

	changes = append(changes, ops.Map(before, func(p schema.Policy) policyChange { return policyChange{Before: &p} })...)
	return append(changes, ops.Map(after, func(p schema.Policy) policyChange { return policyChange{After: &p} })...)
}

// renameColumnsInOldPolicies gives the old conditions the new names of columns, so that a rename alone is no change.
func (r *review) renameColumnsInOldPolicies() {
	for _, s := range r.Statements {
		rename := s.Node.GetRenameStmt()
		if rename.GetRenameType() != pg.ObjectType_OBJECT_COLUMN {
			continue
		}

		replace := func(_ ops.SQLTokenKind, token string) string {
			if token == sqltree.QuoteIdentifier(rename.GetSubname()) {
				return sqltree.QuoteIdentifier(rename.GetNewname())
			}
			return token
		}
		key := r.State.KeyOfRelation(rename.GetRelation())
		if i := slices.IndexFunc(r.changed, func(o changedObject) bool { return o.Key == key }); i >= 0 {
			r.changed[i].Before.Policies = ops.Map(r.changed[i].Before.Policies, func(p schema.Policy) schema.Policy {
				p.Using, p.Check = sqltree.ReplaceTokens(p.Using, replace), sqltree.ReplaceTokens(p.Check, replace)
				return p
			})
		}
	}
}

// changesExistingRule reports whether roles get other rows through a rule that they already had, or a restriction begins or ends.
func (change policyChange) changesExistingRule() bool {
	if change.Before == nil || change.After == nil {
		return cmp.Or(change.Before, change.After).Restrictive
	}
	return !hasSameRule(*change.Before, *change.After) || change.After.Restrictive || !coversRolesOf(*change.Before, *change.After)
}

func isSame(p, other schema.Policy) bool {
	return coversRolesOf(p, other) && coversRolesOf(other, p) && hasSameRule(p, other)
}

func coversRolesOf(p, other schema.Policy) bool {
	return slices.Contains(p.Roles, "") || isSubset(other.Roles, p.Roles)
}

// hasSameRule compares the text of conditions that PostgreSQL has written, and only the terms of others.
func hasSameRule(p, other schema.Policy) bool {
	if p.Command != other.Command || p.Restrictive != other.Restrictive {
		return false
	}
	if p.Checksum != "" && p.Checksum == other.Checksum {
		return true
	}

	isEqual := func(a, b string) bool { return a == b || slices.Equal(listConditionTerms(a), listConditionTerms(b)) }
	if p.Checksum != "" && other.Checksum != "" {
		isEqual = func(a, b string) bool {
			return numberTables(SimplifyCondition(a)) == numberTables(SimplifyCondition(b))
		}
	}
	return isEqual(p.Using, other.Using) && isEqual(cmp.Or(p.Check, p.Using), cmp.Or(other.Check, other.Using))
}

func countCommonTerms(p, other schema.Policy) int {
	terms := listConditionTerms(cmp.Or(p.Using, p.Check))
	return len(ops.Filter(listConditionTerms(cmp.Or(other.Using, other.Check)), func(t string) bool { return slices.Contains(terms, t) }))
}

var (
	// callInSubquery matches (SELECT auth.uid()), with which a policy calls a function only once for each statement.
	callInSubquery = lazyregexp.New(`\(\( SELECT ([\w.]+\([^()]*\)) AS \w+\)\)|\( SELECT ([\w.]+\([^()]*\)) AS \w+\)`)
	// tableInSubquery matches a table and its alias. PostgreSQL writes keywords in capitals.
	tableInSubquery = lazyregexp.New(`\b((?:FROM|JOIN) (?:\w+\.)?(\w+))(?: ([a-z_]\w*))?`)
	whiteSpace      = lazyregexp.New(`\s+`)
)

// SimplifyCondition removes the parts that make no difference from SQL that PostgreSQL has written.
func SimplifyCondition(condition string) string {
	return callInSubquery.ReplaceAllString(whiteSpace.ReplaceAllString(condition, " "), "$1$2")
}

// numberTables calls the tables of subqueries by their position, so that aliases make no difference.
func numberTables(condition string) string {
	for i, match := range tableInSubquery.FindAllStringSubmatch(condition, -1) {
		qualifier := regexp.MustCompile(`\b` + cmp.Or(match[3], match[2]) + `\.`)
		condition = qualifier.ReplaceAllString(condition, strconv.Itoa(i)+".")
	}
	return tableInSubquery.ReplaceAllString(condition, "$1")
}

// listConditionTerms returns the names, operators and constants of a condition, sorted. It ignores what PostgreSQL adds
// when it stores a condition: brackets, casts, aliases and qualifiers.
func listConditionTerms(condition string) (terms []string) {
	for _, part := range schema.ListParts[proto.Message](sqltree.ParseExpression(condition)) {
		switch m := part.(type) {
		case *pg.ColumnRef:
			terms = append(terms, sqltree.UnqualifiedName(m.GetFields()))
		case *pg.FuncCall:
			terms = append(terms, sqltree.UnqualifiedName(m.GetFuncname()))
		case *pg.A_Expr:
			terms = append(terms, sqltree.UnqualifiedName(m.GetName()))
		case *pg.RangeVar:
			terms = append(terms, m.GetRelname())
		case *pg.BoolExpr:
			terms = append(terms, m.GetBoolop().String())
		case *pg.NullTest:
			terms = append(terms, m.GetNulltesttype().String())
		case *pg.BooleanTest:
			terms = append(terms, m.GetBooltesttype().String())
		case *pg.SQLValueFunction:
			terms = append(terms, m.GetOp().String())
		case *pg.A_Const:
			terms = append(terms, strings.Trim(sqltree.ExpressionSQL(&pg.Node{Node: &pg.Node_AConst{AConst: m}}), "'"))
		}
	}
	slices.Sort(terms)
	return terms
}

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
