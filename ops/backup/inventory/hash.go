package inventory

import (
	"cmp"
	"context"
	"fmt"
	"math/big"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/rowhash"
)

// Each version of the hash has its own prefix. Restores of older backups use the version in their manifest.
const (
	currentHashPrefix = "4:" // see package rowhash
	typedHashPrefix   = "3:" // only a server can compute it, and it ignores the sign of a numeric
	recordHashPrefix  = "2:" // is slower, and often stays the same if two rows exchange the values of a column
	textHashPrefix    = ""   // of rows as text, which is the slowest
)

// comparedHashPrefixes lacks those of later versions, and "ends:", which is the hash of only the first and last rows of a table.
var comparedHashPrefixes = []string{currentHashPrefix, typedHashPrefix, recordHashPrefix, textHashPrefix}

// FormatCopyHash returns the hash of a table whose rows were written to sum. It is empty if they could not be hashed.
func FormatCopyHash(sum *rowhash.Sum) string {
	if sum.Decimal() == "" {
		return ""
	}
	return currentHashPrefix + sum.Decimal()
}

func cutHashPrefix(hash string) (prefix, sums string) {
	end := strings.IndexByte(hash, ':') + 1
	return hash[:end], hash[end:]
}

// buildHashSQL builds an expression that adds up a hash of each row. The sum does not depend on the order of the rows and does not overflow. If
// there are generated columns, their sum follows after a slash. t.Hash has only the prefix.
func (r relationsByName) buildHashSQL(t backup.Table) string {
	w := r.findTable(t)
	var written, generated string // the hash of generated values includes the written ones, so that each must be in its own row
	switch t.Hash {
	case currentHashPrefix:
		written = rowhash.BuildSQL(w.written.plain)
		generated = rowhash.BuildSQL(slices.Concat(w.generated.plain, w.written.plain))
	case typedHashPrefix:
		written = cmp.Or(w.written.hash, "0")
		generated = w.generated.hash + " # " + written
	case recordHashPrefix:
		const format = "hash_record_extended(ROW(%s), 0)"
		written, generated = fmt.Sprintf(format, w.written.hashable), fmt.Sprintf(format, w.generated.hashable)
	case textHashPrefix:
		const format = `hashtextextended(ROW(%s)::text COLLATE "C", 0)`
		written, generated = fmt.Sprintf(format, strings.Join(w.written.plain, ", ")), fmt.Sprintf(format, strings.Join(w.generated.plain, ", "))
	}

	answer := "coalesce(sum(" + written + "), 0)"
	if len(w.generated.plain) > 0 {
		answer = "concat(" + answer + ", '/', coalesce(sum(" + generated + "), 0))"
	}
	return answer
}

// HashRows hashes all rows of tables and materialized views that have no hash yet, and counts them. If like is not nil, it hashes
// the same tables in the same way. Otherwise it skips tables if reading them could run user functions. A table that cannot be hashed gets no hash.
func HashRows(ctx context.Context, tx pgx.Tx, inventory, like *backup.Inventory, progress func(done, total int64)) error {
	relations, err := readRelations(ctx, tx, "true")
	if err != nil {
		return err
	}
	return relations.hashRows(ctx, tx, inventory, like, progress)
}

// HashComputedRows is HashRows for only the values that a restore computes, and that no archive has: those of materialized views, and of
// tables with generated columns. It also hashes the tables with otherOIDs.
func HashComputedRows(ctx context.Context, tx pgx.Tx, inventory *backup.Inventory, otherOIDs ...uint32) error {
	const isComputedSQL = "(relkind = 'm' OR EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND attgenerated = 's' AND NOT attisdropped))"
	relations, err := readRelations(ctx, tx, "("+isComputedSQL+" OR c.oid = ANY ($1::oid[]))", otherOIDs)
	if err != nil {
		return err
	}

	err = relations.hashRows(ctx, tx, inventory, nil, func(int64, int64) {})
	for i := 0; err == nil && i < len(inventory.Tables); i++ {
		if table := &inventory.Tables[i]; table.Hash == "" && slices.Contains(otherOIDs, table.OID) {
			err = relations.hashByCopy(ctx, tx, table)
		}
	}
	return err
}

// hashByCopy hashes the output of COPY, which runs no user functions. If PostgreSQL refuses, the table gets no hash.
func (r relationsByName) hashByCopy(ctx context.Context, tx pgx.Tx, t *backup.Table) error {
	relation, conn := r.findTable(*t), tx.Conn().PgConn()
	var columns, sortKeys []string
	for position, column := range relation.written.plain { // sorted by name already
		columns = append(columns, strings.TrimPrefix(column, "t."))
		sortKeys = append(sortKeys, fmt.Sprintf("%04d", position))
	}

	sql := fmt.Sprintf("COPY /* dbbot */ %s (%s) TO STDOUT (ENCODING '%s')",
		relation.name, strings.Join(columns, ", "), conn.ParameterStatus("server_encoding"))
	_, err := TryReading(ctx, tx, func() error {
		sum := rowhash.NewSum(sortKeys)
		if _, err := conn.CopyTo(ctx, sum, sql); err != nil {
			return err
		}

		sum.End()
		t.Hash = FormatCopyHash(sum)
		return nil
	})
	return err
}

// HashTable hashes one table in the same way as the backup did. The hash is empty if that is impossible.
func HashTable(ctx context.Context, tx pgx.Tx, saved backup.Table) (string, error) {
	relations, err := readRelations(ctx, tx, "nspname = $1 AND relname = $2", saved.Schema, saved.Name)
	if err != nil || len(relations) == 0 {
		return "", err
	}
	restored := backup.Inventory{Tables: []backup.Table{{Schema: saved.Schema, Name: saved.Name}}}
	err = relations.hashRows(ctx, tx, &restored, &backup.Inventory{Tables: []backup.Table{saved}}, func(int64, int64) {})
	return restored.Tables[0].Hash, err
}

func (r relationsByName) hashRows(ctx context.Context, tx pgx.Tx, inventory, like *backup.Inventory, progress func(done, total int64)) error {
	savedHashes := map[[2]string]string{}
	if like != nil {
		for _, t := range slices.Concat(like.Tables, like.MaterializedViews) {
			savedHashes[[2]string{t.Schema, t.Name}] = t.Hash
		}
	}

	var selected []backup.Table // with only the prefix as their hash
	var originals []*backup.Table
	for _, tables := range [][]backup.Table{inventory.Tables, inventory.MaterializedViews} {
		for i, t := range tables {
			prefix, isWanted := currentHashPrefix, !r.findTable(t).mayRunUserCode
			if like != nil {
				saved := savedHashes[[2]string{t.Schema, t.Name}]
				prefix, _ = cutHashPrefix(saved)
				isWanted = saved != "" && slices.Contains(comparedHashPrefixes, prefix)
			}
			if isWanted && t.Hash == "" && r.findTable(t).name != "" {
				t.Hash = prefix
				selected, originals = append(selected, t), append(originals, &tables[i])
			}
		}
	}

	answers, err := r.aggregateRows(ctx, tx, selected, r.buildHashSQL, progress)
	for i, answer := range answers {
		originals[i].Rows, originals[i].Hash = answer.rows, selected[i].Hash+answer.value
	}
	return err
}

// tableContents has the sums of the hashes of a table. Those of partitions are added up, because rows can be in another partition after a
// restore.
type tableContents struct {
	rows               int64
	written, generated *big.Int
	isHashed           bool // all partitions have a hash
	hasGenerated       bool // all partitions have a hash of generated columns
}

func sumHashes(tables []backup.Table) map[string]tableContents {
	sums := map[string]tableContents{}
	for _, t := range tables {
		name := qualifiedName(t.Schema, t.Name)
		if t.PartitionRoot != "" {
			name = t.PartitionRoot
		}
		sum, exists := sums[name]
		if !exists {
			sum = tableContents{written: new(big.Int), generated: new(big.Int), isHashed: true, hasGenerated: true}
		}
		sum.rows += t.Rows
		_, digits := cutHashPrefix(t.Hash)
		written, generated, hasGenerated := strings.Cut(digits, "/")
		sum.hasGenerated = sum.hasGenerated && hasGenerated
		sum.isHashed = sum.isHashed && addDecimal(sum.written, written) && (!hasGenerated || addDecimal(sum.generated, generated))
		sums[name] = sum
	}
	return sums
}

func addDecimal(sum *big.Int, digits string) bool {
	n, isNumber := new(big.Int).SetString(digits, 10)
	if isNumber {
		sum.Add(sum, n)
	}
	return isNumber
}

// isComparableWith reports whether both tables have the same number of rows, and hashes that can be compared.
func (t tableContents) isComparableWith(other tableContents) bool {
	return t.isHashed && other.isHashed && t.rows == other.rows
}

// FindRecomputedObjects names the objects whose rows or values PostgreSQL has computed again in a restore, with another result.
func FindRecomputedObjects(want, got backup.Inventory) (changed []backup.IncompleteObject) {
	gotTables := sumHashes(got.Tables)
	for name, w := range sumHashes(want.Tables) {
		g := gotTables[name]
		hasSameRows := w.isComparableWith(g) && w.written.Cmp(g.written) == 0
		if hasSameRows && w.hasGenerated && g.hasGenerated && w.generated.Cmp(g.generated) != 0 {
			changed = append(changed, backup.IncompleteObject{
				Object: "table " + name, State: "different in its generated columns",
				Why: "PostgreSQL computes them again, and their functions or settings have changed since the rows were written",
			})
		}
	}
	views := ops.IndexBy(got.MaterializedViews, func(t backup.Table) string { return qualifiedName(t.Schema, t.Name) })
	for _, w := range want.MaterializedViews {
		name := qualifiedName(w.Schema, w.Name)
		g := views[name]
		if w.Hash == "" || g.Hash == "" || w.Hash == g.Hash {
			continue
		}
		change := fmt.Sprintf("it had %s and now has %d", ops.FormatCount(int(w.Rows), "row"), g.Rows)
		if w.Rows == g.Rows {
			change = ops.Plural(int(w.Rows), "its row has", fmt.Sprintf("some of its %d rows have", w.Rows)) + " other values"
		}
		changed = append(changed, backup.IncompleteObject{
			Object: "materialized view " + name, State: "different",
			Why: change + ", because PostgreSQL computes them again from the present tables. To keep the old rows in backups, copy them into a table",
		})
	}
	return changed
}

// OmitUncomparedHashes returns the saved inventory without the hashes of tables that the restored database could not hash.
func OmitUncomparedHashes(saved, restored backup.Inventory) backup.Inventory {
	found := ops.IndexBy(restored.Tables, func(t backup.Table) string { return qualifiedName(t.Schema, t.Name) })
	saved.Tables = slices.Clone(saved.Tables)
	for i, t := range saved.Tables {
		if other, exists := found[qualifiedName(t.Schema, t.Name)]; exists && other.Hash == "" {
			saved.Tables[i].Hash = ""
		}
	}
	return saved
}
