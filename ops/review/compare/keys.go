package compare

import (
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/review/lint"
)

// LostKey is a unique key that ON CONFLICT can no longer use, although its table and its columns still exist.
type LostKey struct {
	Table            TableKey
	Name             string
	Parts            []string // quoted columns and expressions
	AllowsDuplicates bool     // no other key keeps these values unique
}

func (t tablePair) findLostKeys() (lost []LostKey) {
	for _, key := range t.before.Keys {
		isKept := slices.ContainsFunc(t.after.Keys, func(k uniqueKey) bool { return k.OID == key.OID })
		losesColumn := slices.ContainsFunc(key.ColumnNumbers, func(n int) bool { return t.findColumnAfter(n).Name == "" })
		if isKept || losesColumn {
			continue
		}

		key.Parts = t.renameParts(key)
		if !slices.ContainsFunc(t.after.Keys, key.isReplacedBy) {
			isUnique := slices.ContainsFunc(t.after.Keys, key.isImpliedBy)
			lost = append(lost, LostKey{Table: t.after.Key, Name: key.Name, Parts: key.Parts, AllowsDuplicates: !isUnique})
		}
	}
	return lost
}

// renameParts returns the parts of a key with the names that their columns have after the migration.
func (t tablePair) renameParts(key uniqueKey) []string {
	return ops.Map(key.Parts, func(part string) string {
		if i := slices.IndexFunc(key.ColumnNumbers, func(n int) bool { return t.before.findColumnByNumber(n).SQL == part }); i >= 0 {
			return t.findColumnAfter(key.ColumnNumbers[i]).SQL
		}
		return part
	})
}

// isImpliedBy reports whether the other key refuses every duplicate that this key refuses.
func (u uniqueKey) isImpliedBy(other uniqueKey) bool {
	hasFurtherPart := slices.ContainsFunc(other.Parts, func(part string) bool { return !slices.Contains(u.Parts, part) })
	return !hasFurtherPart && (other.Condition == "" || other.Condition == u.Condition)
}

// isReplacedBy reports whether an ON CONFLICT clause for this key also works with the other key.
func (u uniqueKey) isReplacedBy(other uniqueKey) bool {
	return u.isImpliedBy(other) && len(other.Parts) == len(u.Parts) && (u.IsDeferrable || !other.IsDeferrable)
}

// findShortSequences finds sequences that still end where the old type of their widened column ended.
func (t tablePair) findShortSequences() (short []lint.Finding) {
	for _, sequence := range t.after.Sequences {
		wasWidened := slices.ContainsFunc(t.before.Sequences, func(old columnSequence) bool {
			isSameColumn := old.Column == sequence.Column || t.before.OID == t.after.OID && old.Number == sequence.Number
			return isSameColumn && old.ColumnEnd < sequence.ColumnEnd && sequence.End <= old.ColumnEnd
		})
		if wasWidened {
			short = append(short, lint.Finding{
				Rule: "sequence-ends-early", Level: lint.Warning, Table: string(t.after.Key),
				Message:  fmt.Sprintf("%s is widened, but its sequence still ends at %d.", Object{t.after.Key, sequence.Column}, sequence.End),
				Why:      "Every INSERT fails after that.",
				SaferSQL: "ALTER SEQUENCE " + sequence.Name + " AS bigint NO MAXVALUE;",
			})
		}
	}
	return short
}
