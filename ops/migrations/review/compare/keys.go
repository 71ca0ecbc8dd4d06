package compare

import (
	"fmt"
	"math"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/access"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/pg/catalog"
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
