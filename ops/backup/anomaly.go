package backup

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/catalog/ownership"
)

// These limits define an unusual backup, compared with the median of up to seven verified backups before it. The
// minimum differences prevent warnings about small databases.
const (
	maxComparedBackups    = 7
	minComparedBackups    = 3 // with fewer backups only lost tables are reported, since nothing else is known to be usual
	minSizeRatio          = 0.5
	maxSizeRatio          = 2
	maxDurationRatio      = 3
	minRowRatio           = 0.7
	minSizeDifference     = 1 << 20 // bytes
	minDurationDifference = time.Minute
	minRowDifference      = 100
)

// DescribeAnomalies returns one sentence for each unusual property of b. before holds other backups of the same
// database in any order. DescribeAnomalies ignores those that are newer than b or not verified.
func DescribeAnomalies(b Backup, before []Backup) (sentences []string) {
	before = b.lastVerifiedPredecessors(before)
	if len(before) >= minComparedBackups {
		sentences = append(sentences, describeSizeAnomaly(b, before)...)
		sentences = append(sentences, describeDurationAnomaly(b, before)...)
	}
	lost, shrunk := findUnapprovedLosses(b, before)
	if len(lost) > 0 {
		sentences = append(sentences, "Missing tables: "+joinSorted(lost)+".")
	}
	if len(shrunk) > 0 {
		sentences = append(sentences, "Far fewer rows than usual: "+joinSorted(shrunk)+".")
	}
	return sentences
}

// lastVerifiedPredecessors returns the last verified backups taken before b, newest first.
func (b Backup) lastVerifiedPredecessors(others []Backup) []Backup {
	predecessors := ops.Filter(others, func(o Backup) bool { return o.PassedVerification() && o.Started.Before(b.Started) })
	slices.SortFunc(predecessors, func(x, y Backup) int { return y.Started.Compare(x.Started) })
	return predecessors[:min(len(predecessors), maxComparedBackups)]
}

// DescribeLossesSince names the tables of an older backup that b lacks, or has with far fewer rows.
func (b Backup) DescribeLossesSince(older Backup) string {
	lost, shrunk := findLostTables(b, []Backup{older})
	return joinSorted(append(lost, shrunk...))
}

// FindLastBackupBeforeLoss returns the last verified backup before b if b suddenly lacks tables or rows that most earlier backups
// have. lost names them. It is empty if nothing is lost.
func (b Backup) FindLastBackupBeforeLoss(others []Backup) (last Backup, lost string) {
	before := b.lastVerifiedPredecessors(others)
	lostTables, shrunkTables := findUnapprovedLosses(b, before)
	if len(lostTables)+len(shrunkTables) == 0 {
		return last, ""
	}
	return before[0], b.DescribeLossesSince(before[0])
}

func describeSizeAnomaly(b Backup, before []Backup) []string {
	usual := median(before, func(o Backup) int64 { return o.Archive.Size })
	size := b.Archive.Size
	if max(size, usual)-min(size, usual) < minSizeDifference {
		return nil
	}
	ratio := float64(size) / float64(max(usual, 1))
	if ratio < minSizeRatio {
		return []string{fmt.Sprintf("It is much smaller than usual: %.0f%% of %s.", 100*ratio, describeBaseline(before))}
	}
	if ratio > maxSizeRatio {
		return []string{fmt.Sprintf("It is much larger than usual: %.1f times %s.", ratio, describeBaseline(before))}
	}
	return nil
}

func describeBaseline(before []Backup) string {
	return fmt.Sprintf("the median of the %d before it", len(before))
}

func (b Backup) Duration() time.Duration { return b.Finished.Sub(b.Started) }

func describeDurationAnomaly(b Backup, before []Backup) []string {
	usual := median(before, Backup.Duration)
	if b.Duration() <= maxDurationRatio*usual || b.Duration()-usual < minDurationDifference {
		return nil
	}
	ratio := float64(b.Duration()) / float64(max(usual, time.Second))
	return []string{fmt.Sprintf("It took much longer than usual: %.1f times %s.", ratio, describeBaseline(before))}
}

// findUnapprovedLosses is findLostTables without the tables that dbbot's own migrations have dropped. before is newest
// first.
func findUnapprovedLosses(b Backup, before []Backup) (lost, shrunk []string) {
	lost, shrunk = findLostTables(b, before)
	if len(lost) == 0 {
		return nil, shrunk
	}

	successor := b
	for _, earlier := range before {
		if earlier.precedesOwnMigration(successor) {
			dropped, _ := findLostTables(successor, []Backup{earlier})
			lost = ops.Filter(lost, func(name string) bool { return !slices.Contains(dropped, name) })
		}
		successor = earlier
	}
	return lost, shrunk
}

// precedesOwnMigration reports whether dbbot took the backup for a migration that loses data, and that had run at the
// next backup. Such a backup stays for 35 days.
func (b Backup) precedesOwnMigration(next Backup) bool {
	if b.By != ByMigration || b.Migration == nil || next.Migration == nil {
		return false
	}
	return next.Migration.Version != "" && next.Migration.Version != b.Migration.Version
}

// findLostTables returns the tables that most backups in before have and b lacks (lost) or has with far fewer rows
// (shrunk). Tables that are partitioned by time replace their parts regularly: a missing table is not lost if b has a
// new one whose name differs only in digits.
func findLostTables(b Backup, before []Backup) (lost, shrunk []string) {
	tables := map[string]Table{}
	surplus := map[string]int{} // by name without digits: how many more tables b has than usual
	schemasWithRows := map[string]bool{}
	for _, t := range b.tablesAndLargeObjects() {
		name := t.Schema + "." + t.Name
		tables[name] = t
		surplus[removeDigits(name)]++
		if t.Rows != 0 && !b.isMigrationHistory(t) {
			schemasWithRows[t.Schema] = true
		}
	}
	hadRows := findTablesWithRows(before)
	usualRows := medianRowCounts(before)
	for name := range usualRows {
		surplus[removeDigits(name)]--
	}
	for name, usual := range usualRows {
		table, exists := tables[name]
		if !exists {
			if surplus[removeDigits(name)] < 0 && hadRows[name] {
				lost = append(lost, name)
			}
			continue
		}
		// A reset may empty only the schema public. At Supabase, the users in auth stay.
		isReset := len(schemasWithRows) == 0 || table.Schema == "public" && !schemasWithRows["public"]
		isMuchSmaller := float64(table.Rows) < minRowRatio*float64(usual) && (usual-table.Rows >= minRowDifference || isReset)
		if table.CountError == "" && isMuchSmaller {
			shrunk = append(shrunk, fmt.Sprintf("%s (%d, and %d before)", name, table.Rows, usual))
		}
	}
	return lost, shrunk
}

// findTablesWithRows returns the tables that have or may have rows in some backup. Dropping another one loses nothing.
func findTablesWithRows(backups []Backup) map[string]bool {
	hasRows := map[string]bool{}
	for _, b := range backups {
		for _, t := range b.Contents.Tables {
			if t.Rows > 0 || t.CountError != "" {
				hasRows[t.Schema+"."+t.Name] = true
			}
		}
	}
	return hasRows
}

// isMigrationHistory is true for the tables of the tools and of dbbot, which have rows again right after a reset.
func (b Backup) isMigrationHistory(t Table) bool {
	var configured ownership.HistoryTable
	if b.Migration != nil {
		configured = b.Migration.Table
	}
	return ownership.MayBeHistoryTable(t.Schema, t.Name, configured)
}

// tablesAndLargeObjects returns the tables of b. It adds pg_largeobject, whose rows are the large objects.
func (b Backup) tablesAndLargeObjects() []Table {
	largeObjects := Table{Schema: "pg_catalog", Name: "pg_largeobject", Rows: b.Contents.LargeObjects}
	isOfOlderDbbot := func(t Table) bool { return ownership.IsOnlyInOlderBackups(t.Schema, t.Name) }
	return append(slices.DeleteFunc(slices.Clone(b.Contents.Tables), isOfOlderDbbot), largeObjects)
}

// removeDigits returns a table's name without its digits. Partitions of one table usually differ only in digits.
func removeDigits(name string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsDigit(r) {
			return -1
		}
		return r
	}, name)
}

func joinSorted(names []string) string {
	slices.Sort(names)
	return ops.JoinNames(names, len(names))
}

// medianRowCounts returns the median row count of each table that more than half of the backups have.
func medianRowCounts(before []Backup) map[string]int64 {
	counts := map[string][]int64{}
	for _, o := range before {
		for _, t := range o.tablesAndLargeObjects() {
			name := t.Schema + "." + t.Name
			counts[name] = append(counts[name], t.Rows)
		}
	}
	usual := map[string]int64{}
	for name, rows := range counts {
		if 2*len(rows) > len(before) {
			usual[name] = median(rows, func(n int64) int64 { return n })
		}
	}
	return usual
}

// median returns the median of the measured values. For an even number of values, it is the lower of the middle two.
func median[T any, N cmp.Ordered](items []T, measure func(T) N) N {
	values := ops.Map(items, measure)
	slices.Sort(values)
	return values[(len(values)-1)/2]
}
