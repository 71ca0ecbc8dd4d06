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
		oldOIDs := ops.Map(pair.before.Constraints, func(c catalog.Constraint) int64 { return c.OID })
		isOld := func(c catalog.Constraint) bool { return slices.Contains(oldOIDs, c.OID) }
		for _, old := range listKept(table.Constraints, isOld, replacesConstraint) {
			f := newKeptRuleFinding(table, "constraint", old.Name, absent)
			f.Why = "It still refuses what it refused before."
			f.SaferSQL = "ALTER TABLE " + table.SQLName + " DROP CONSTRAINT " + sqltree.QuoteIdentifier(old.Name) + ";"
			kept = append(kept, f)
		}
	}

	if absent := drops[effects.Policy]; absent != "" {
		oldPolicies := s.access.Tables[string(pair.before.Key)].Policies
		oldNames := ops.Map(oldPolicies, func(p schema.Policy) string { return p.Name })
		isOld := func(p schema.Policy) bool { return slices.Contains(oldNames, p.Name) }
		for _, old := range listKept(after.access.Tables[string(table.Key)].Policies, isOld, access.IsCoveredBy) {
			f := newKeptRuleFinding(table, "policy", old.Name, absent)
			f.Why = "It allows more rows than the new policy, which therefore has no effect."
			f.SaferSQL = fmt.Sprintf("DROP POLICY %s ON %s;", sqltree.QuoteIdentifier(old.Name), table.SQLName)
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

// listKept returns the old rules that stay beside a new one that seems to replace them.
func listKept[T any](after []T, isOld func(T) bool, replaces func(added, old T) bool) []T {
	added := slices.DeleteFunc(slices.Clone(after), isOld)
	return ops.Filter(after, func(old T) bool {
		return isOld(old) && slices.ContainsFunc(added, func(rule T) bool { return replaces(rule, old) })
	})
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
