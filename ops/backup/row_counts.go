package backup

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops/backup/loss"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
)

// rowCounts has the tables of a backup by their names with schema. Partitions count under their root.
type rowCounts map[loss.TableName]rowCount

type rowCount struct {
	rows      int64
	isUnknown bool
	isReset   bool // no table of its schema or database has rows, except the migration history
	isOmitted bool // see without_rows; false if any of its partitions has its rows
}

func (r rowCount) mayHaveRows() bool { return r.rows > 0 || r.isUnknown }

func (r rowCount) isMuchSmallerThan(earlier int64) bool {
	hasShrunk := loss.HasShrunk(r.rows, earlier) || (r.isReset && loss.IsSmallShare(r.rows, earlier))
	return !r.isUnknown && !r.isOmitted && hasShrunk
}

// compare returns the loss of a table that had some rows earlier.
func (r rowCounts) compare(name loss.TableName, earlier int64) (_ loss.LostTable, isLost bool) {
	now, exists := r[name]
	lost := loss.LostTable{Name: name, Rows: now.rows, RowsBefore: earlier, IsDropped: !exists}
	return lost, !exists || now.isMuchSmallerThan(earlier)
}

// QualifiedName has the schema and no quotes.
func (t Table) QualifiedName() string { return t.Schema + "." + t.Name }

func (t Table) tableName() loss.TableName { return loss.TableName(t.QualifiedName()) }

// countRows sums the tables of b, without the omitted ones. Manifests of 0.10 and older name no roots, so their
// partitions get those of the similar names in a newer backup. If that leaves out the rows of some partitions of a
// table, they do not count in b either.
func (b Backup) countRows(newer Backup, omitted map[string]bool) rowCounts {
	rootsByPattern := map[string]string{}
	if !b.Contents.HasRoots {
		for _, t := range newer.Contents.Tables {
			if t.PartitionOf != "" {
				rootsByPattern[t.tableName().WithoutDigits()] = t.PartitionOf
			}
		}
	}

	tables := b.tablesAndLargeObjects()
	schemasWithRows := map[string]bool{}
	for _, t := range tables {
		if t.Rows != 0 && !b.mayHaveRowsAfterReset(t) {
			schemasWithRows[t.Schema] = true
		}
	}

	counts := rowCounts{}
	for _, t := range tables {
		if omitted[t.QualifiedName()] {
			continue
		}

		name := loss.TableName(cmp.Or(t.PartitionOf, rootsByPattern[t.tableName().WithoutDigits()], t.QualifiedName()))
		count, hasOtherPartitions := counts[name]
		count.isOmitted = b.WithoutRows.Includes(t.QualifiedName()) && (count.isOmitted || !hasOtherPartitions)
		if !newer.WithoutRows.Includes(t.QualifiedName()) {
			count.rows += t.Rows
		}
		count.isUnknown = count.isUnknown || t.CountError != ""
		// A reset may empty only the schema public. At Supabase, the users in auth stay.
		count.isReset = len(schemasWithRows) == 0 || t.Schema == "public" && !schemasWithRows["public"]
		counts[name] = count
	}
	return counts
}

// mayHaveRowsAfterReset is true for the records of the tools and of dbbot, and for tables that are named like them.
func (b Backup) mayHaveRowsAfterReset(t Table) bool {
	return b.IsRecord(t) || strings.HasSuffix(t.Name, "_migrations")
}

// tablesAndLargeObjects returns the tables of b. It adds pg_largeobject, whose rows are the large objects.
func (b Backup) tablesAndLargeObjects() []Table {
	largeObjects := Table{Schema: "pg_catalog", Name: "pg_largeobject", Rows: b.Contents.LargeObjects}
	isOfOlderDbbot := func(t Table) bool { return ownership.IsOnlyInOlderBackups(t.Schema, t.Name) }
	return append(slices.DeleteFunc(slices.Clone(b.Contents.Tables), isOfOlderDbbot), largeObjects)
}

// ListLossesSince returns the tables of an older backup that b lacks, or has with far fewer rows.
func (b Backup) ListLossesSince(older Backup) []loss.LostTable {
	earlier := older.findRenames(b).applyTo(older.countRows(b, nil))
	return listLostTables(b.countRows(b, nil), []rowCounts{earlier})
}

// listLostTables compares with the median of each table that more than half of the earlier backups have. Dropping a
// table that has no rows in any of them loses nothing. A backup that leaves out a table's rows has no say about it.
func listLostTables(now rowCounts, earlier []rowCounts) (lost []loss.LostTable) {
	countsByName := map[loss.TableName][]rowCount{}
	omissionsByName := map[loss.TableName]int{}
	for _, counts := range earlier {
		for name, count := range counts {
			if count.isOmitted {
				omissionsByName[name]++
			} else {
				countsByName[name] = append(countsByName[name], count)
			}
		}
	}

	for name, counts := range countsByName {
		isInMostBackups := 2*len(counts) > len(earlier)-omissionsByName[name]
		if !isInMostBackups || !slices.ContainsFunc(counts, rowCount.mayHaveRows) {
			continue
		}

		usual := median(counts, func(count rowCount) int64 { return count.rows })
		if table, isLost := now.compare(name, usual); isLost {
			lost = append(lost, table)
		}
	}

	slices.SortFunc(lost, func(x, y loss.LostTable) int { return cmp.Compare(x.Name, y.Name) })
	return lost
}
