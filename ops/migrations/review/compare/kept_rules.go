package compare

import (
	"fmt"
	"slices"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/access"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/effects"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// findKeptRules returns the old constraints and policies of a table that stay beside their replacements, because a
// DROP … IF EXISTS had another name.
func (s *Snapshot) findKeptRules(after *Snapshot, pair tablePair) (kept []lint.Finding) {
	drops := findEmptyDrops(s.application.Migration, pair.before)
	table := pair.after

	if absent := drops[effects.Constraint]; absent != "" {
		for _, name := range pair.listKeptConstraints() {
			f := newKeptRuleFinding(table, "constraint", name, absent)
			f.Why = "It still refuses what it refused before."
			f.SaferSQL = fmt.Sprintf("ALTER TABLE %s DROP CONSTRAINT %s;", table.SQLName, sqltree.QuoteIdentifier(name))
			kept = append(kept, f)
		}
	}

	if absent := drops[effects.Policy]; absent != "" {
		oldPolicies := s.access.Tables[string(pair.before.Key)].Policies
		for _, name := range listKeptPolicies(oldPolicies, after.access.Tables[string(table.Key)].Policies) {
			f := newKeptRuleFinding(table, "policy", name, absent)
			f.Why = "It allows more rows than the new policy, which therefore has no effect."
			f.SaferSQL = fmt.Sprintf("DROP POLICY %s ON %s;", sqltree.QuoteIdentifier(name), table.SQLName)
			kept = append(kept, f)
		}
	}
	return kept
}

func newKeptRuleFinding(t table, kind, keptName, absentName string) lint.Finding {
	return lint.Finding{
		Rule: lint.OldRuleKeptRule, Level: lint.Warning, Table: string(t.Key), Name: absentName,
		Message: fmt.Sprintf("The old %s “%s” of %s stays in force, because there is no “%s” to drop.",
			kind, ops.PrintableName(keptName), t.Key, ops.PrintableName(absentName)),
	}
}

// findEmptyDrops returns, by the kind of object, the name in the last DROP … IF EXISTS that found nothing on a table.
func findEmptyDrops(migration []script.Statement, t table) map[pg.ObjectType]string {
	drops := map[pg.ObjectType]string{}
	names := map[pg.ObjectType][]string{
		effects.Constraint: ops.Map(t.Constraints, func(c catalog.Constraint) string { return c.Name }),
		effects.Policy:     ops.Map(t.Policies, func(p catalog.Policy) string { return p.Name }),
	}

	for _, e := range effects.NewReader(nil).ReadFile("", script.Script{Statements: migration}) {
		switch {
		case !t.Key.isNamedBy(e.Table):
		case e.Is(effects.Create):
			names[e.Object] = append(names[e.Object], e.Name)
		case e.Is(effects.Drop) && !slices.Contains(names[e.Object], e.Name):
			drops[e.Object] = e.Name
		}
	}
	return drops
}

// listKeptConstraints returns the old constraints that a new one seems to replace.
func (t tablePair) listKeptConstraints() (names []string) {
	isOld := func(c catalog.Constraint) bool {
		return slices.ContainsFunc(t.before.Constraints, func(old catalog.Constraint) bool { return old.OID == c.OID })
	}
	added := slices.DeleteFunc(slices.Clone(t.after.Constraints), isOld)

	for _, old := range ops.Filter(t.after.Constraints, isOld) {
		if slices.ContainsFunc(added, func(c catalog.Constraint) bool { return replacesConstraint(c, old) }) {
			names = append(names, old.Name)
		}
	}
	return names
}

// replacesConstraint is true for another rule about the same columns, and for a unique key with further columns.
func replacesConstraint(added, old catalog.Constraint) bool {
	if added.Kind != old.Kind || len(ops.Subtract(old.ColumnNumbers, added.ColumnNumbers)) > 0 {
		return false
	}

	hasFurtherColumns := len(added.ColumnNumbers) > len(old.ColumnNumbers)
	if added.Kind == catalog.UniqueConstraint {
		return hasFurtherColumns
	}
	return !hasFurtherColumns && removeValidity(added.Definition) != removeValidity(old.Definition)
}

// listKeptPolicies returns the old policies that make a new one useless.
func listKeptPolicies(before, after []schema.Policy) (names []string) {
	isOld := func(p schema.Policy) bool {
		return slices.ContainsFunc(before, func(old schema.Policy) bool { return old.Name == p.Name })
	}
	added := slices.DeleteFunc(slices.Clone(after), isOld)

	for _, old := range ops.Filter(after, isOld) {
		if slices.ContainsFunc(added, func(p schema.Policy) bool { return access.IsCoveredBy(p, old) }) {
			names = append(names, old.Name)
		}
	}
	return names
}
