package compare

import (
	"fmt"
	"math"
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

type uniqueKey catalog.Index

// LostKey is a unique key that ON CONFLICT can no longer use, although its table and its columns still exist.
// For a materialised view, it is the last key that REFRESH … CONCURRENTLY could use.
type LostKey struct {
	Table            TableKey
	Name             string
	Parts            []string // quoted columns and expressions
	AllowsDuplicates bool     // no other key keeps these values unique
	StopsRefresh     bool
}

// Object is the ServerError.Cause of the statements that fail without the key.
func (l LostKey) Object() Object {
	if l.StopsRefresh {
		return Object{Table: l.Table}
	}
	return Object{Table: l.Table, Name: l.Name}
}

// String returns the table and the columns, for people.
func (l LostKey) String() string {
	return l.Table.String() + " (" + ops.JoinNames(l.Parts, len(l.Parts)) + ")"
}

// DescribeFailure says which statements need the key.
func (l LostKey) DescribeFailure() string {
	if l.StopsRefresh {
		return l.String() + " loses its unique key. REFRESH … CONCURRENTLY of this view then fails."
	}
	return l.String() + " loses its unique key. Upserts on this key then fail."
}

// lookBehindView follows a renamed table whose old name is now that of a view, because the table still has the keys.
func (t tablePair) lookBehindView(after []table) tablePair {
	renamed, exists := ops.Find(after, func(other table) bool { return other.OID == t.before.OID })
	if exists && t.before.IsTable() && t.after.Kind == catalog.View {
		t.after = renamed
	}
	return t
}

func (t tablePair) findLostKeys() (lost []LostKey) {
	if t.staysMaterialisedView() {
		return t.findLostRefreshKey()
	}

	newKeys := t.after.listUniqueKeys()
	for _, key := range t.before.listUniqueKeys() {
		isKept := slices.ContainsFunc(newKeys, func(k uniqueKey) bool { return k.OID == key.OID })
		isDropped := func(number int) bool { return t.findColumnAfter(number).Name == "" }
		losesColumn := slices.ContainsFunc(key.ColumnNumbers, isDropped)
		if isKept || losesColumn {
			continue
		}

		key.Parts = t.renameParts(key)
		if !slices.ContainsFunc(newKeys, key.isReplacedBy) {
			isUnique := slices.ContainsFunc(newKeys, key.isImpliedBy)
			lost = append(lost, LostKey{
				Table: t.after.Key, Name: key.Name, Parts: key.Parts, AllowsDuplicates: !isUnique,
			})
		}
	}
	return lost
}

// findLostRefreshKey returns at most one key. Nobody writes to a materialised view, so any other key replaces it.
func (t tablePair) findLostRefreshKey() []LostKey {
	if !t.losesRefreshIndex() {
		return nil
	}

	key, _ := ops.Find(t.before.Indexes, func(i catalog.Index) bool {
		return catalog.CanRefreshConcurrently([]catalog.Index{i})
	})
	return []LostKey{{Table: t.after.Key, Name: key.Name, Parts: key.Parts, StopsRefresh: true}}
}

// renameParts returns the parts of a key with the names that their columns have after the migration.
func (t tablePair) renameParts(key uniqueKey) []string {
	return ops.Map(key.Parts, func(part string) string {
		isPart := func(n int) bool { return t.before.findColumnByNumber(n).SQLName == part }
		if i := slices.IndexFunc(key.ColumnNumbers, isPart); i >= 0 {
			return t.findColumnAfter(key.ColumnNumbers[i]).SQLName
		}
		return part
	})
}

// isImpliedBy reports whether the other key refuses every duplicate that this key refuses.
func (u uniqueKey) isImpliedBy(other uniqueKey) bool {
	hasFurtherPart := len(ops.Subtract(other.Parts, u.Parts)) > 0
	return !hasFurtherPart && (other.Condition == "" || other.Condition == u.Condition)
}

// isReplacedBy reports whether an ON CONFLICT clause for this key also works with the other key.
func (u uniqueKey) isReplacedBy(other uniqueKey) bool {
	return u.isImpliedBy(other) && len(other.Parts) == len(u.Parts) && (u.IsDeferrable || !other.IsDeferrable)
}

// maxValueByType has the largest value of a sequence that fits into each type.
var maxValueByType = map[string]int64{
	"smallint": math.MaxInt16, "integer": math.MaxInt32, "bigint": math.MaxInt64, "numeric": math.MaxInt64,
}

func listAscendingSequences(c catalog.Column) []catalog.Sequence {
	return ops.Filter(c.Sequences, func(s catalog.Sequence) bool { return s.IsAscending })
}

// findShortSequences finds sequences that still end where the old type of their widened column ended.
func (t tablePair) findShortSequences() (short []lint.Finding) {
	for _, c := range t.after.Columns {
		for _, sequence := range listAscendingSequences(c) {
			if !t.wasWidenedBeyond(c, sequence.MaxValue) {
				continue
			}

			column := Object{t.after.Key, c.Name}
			short = append(short, lint.Finding{
				Rule: "sequence-ends-early", Level: lint.Warning, Table: string(t.after.Key),
				Effect:   access.ShortSequence,
				Message:  fmt.Sprintf("%s is widened, but its sequence still ends at %d.", column, sequence.MaxValue),
				Why:      "Every INSERT fails after that.",
				SaferSQL: "ALTER SEQUENCE " + sequence.SQLName + " AS bigint NO MAXVALUE;",
			})
		}
	}
	return short
}

// wasWidenedBeyond reports whether the column had a sequence, and a narrower type that could already hold the value.
func (t tablePair) wasWidenedBeyond(c catalog.Column, value int64) bool {
	return slices.ContainsFunc(t.before.Columns, func(old catalog.Column) bool {
		isSameColumn := old.Name == c.Name || t.before.OID == t.after.OID && old.Number == c.Number
		oldMax, wasNumber := maxValueByType[old.BareType]
		wasNarrower := wasNumber && oldMax < maxValueByType[c.BareType]
		return isSameColumn && wasNarrower && value <= oldMax && len(listAscendingSequences(old)) > 0
	})
}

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
		Rule:  lint.OldRuleKeptRule,
		Level: lint.Warning,
		Table: string(t.Key),
		Name:  absentName,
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
