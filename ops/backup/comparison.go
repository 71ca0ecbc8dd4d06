package backup

import (
	"maps"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/loss"
)

// maxComparedBackups is how many verified backups say what is usual.
const maxComparedBackups = 7

// comparison compares a backup with those before it.
type comparison struct {
	newest Backup
	now    rowCounts   // of newest
	before []Backup    // newest first
	counts []rowCounts // of before, without the tables that dbbot's own migrations have dropped
	others []Backup    // all, also older ones
}

// compareWithPredecessors takes other backups of the same database in any order. It ignores those that are newer than
// b or not verified.
func (b Backup) compareWithPredecessors(others []Backup) comparison {
	c := comparison{newest: b, now: b.countRows(b, nil), before: b.listPredecessors(others), others: others}

	dropped := map[string]bool{}
	renamed := renames{} // also for the backups without OIDs
	successor := b
	for _, earlier := range c.before {
		if earlier.precedesOwnMigration(successor) {
			maps.Copy(dropped, earlier.findTablesMissingIn(successor))
		}
		maps.Copy(renamed, earlier.findRenames(b))
		c.counts = append(c.counts, renamed.applyTo(earlier.countRows(b, dropped)))
		successor = earlier
	}
	return c
}

// listPredecessors returns the last verified backups before b, newest first. It omits those from before an intended
// change, unless b would then escape all comparison.
func (b Backup) listPredecessors(others []Backup) []Backup {
	all := ops.Filter(others, func(o Backup) bool { return o.PassedVerification() && o.Started.Before(b.Started) })
	slices.SortFunc(all, func(x, y Backup) int { return y.Started.Compare(x.Started) })
	all = all[:min(len(all), maxComparedBackups)]

	sinceChange := ops.Filter(all, func(o Backup) bool { return !o.Started.Before(b.Expected.AcceptedAt) })
	if len(sinceChange) == 0 && b.Started.After(b.Expected.AcceptedAt) {
		return all
	}
	return sinceChange
}

// precedesOwnMigration reports whether dbbot took the backup for a migration that loses data, and that had run at the
// next backup. Such a backup stays for 35 days.
func (b Backup) precedesOwnMigration(next Backup) bool {
	if b.By != ByMigration || b.Migration == nil || next.Migration == nil {
		return false
	}
	return next.Migration.Version != "" && next.Migration.Version != b.Migration.Version
}

// findTablesMissingIn names partitions themselves, and not their roots.
func (b Backup) findTablesMissingIn(newer Backup) map[string]bool {
	missing := map[string]bool{}
	for _, t := range b.Contents.Tables {
		missing[t.QualifiedName()] = true
	}
	for _, t := range newer.Contents.Tables {
		delete(missing, t.QualifiedName())
	}
	return missing
}

// listLaterRestores returns the tables that dbbot has restored since a backup that lacks their rows.
func (c comparison) listLaterRestores(b Backup) (restored []loss.LostTable) {
	for _, kept := range c.others {
		for _, table := range kept.listLosses() {
			if kept.Started.Before(b.Started) && b.Started.Before(table.RestoredAt) {
				restored = append(restored, table)
			}
		}
	}
	return restored
}

// addRestoredRows makes a backup from between a loss and its restore count as complete. Otherwise the loss would
// become usual, and dbbot would miss that it happens again.
func (c comparison) addRestoredRows(b Backup, counts rowCounts) rowCounts {
	counts = maps.Clone(counts)
	for _, table := range c.listLaterRestores(b) {
		count := counts[table.Name]
		count.rows = max(count.rows, table.RowsBefore)
		counts[table.Name] = count
	}
	return counts
}

// listLostTables omits the tables that shrink regularly, except after a reset.
func (c comparison) listLostTables() []loss.LostTable {
	var earlier []rowCounts
	for i, b := range c.before {
		earlier = append(earlier, c.addRestoredRows(b, c.counts[i]))
	}

	now := c.addRestoredRows(c.newest, c.now)
	return ops.Filter(listLostTables(now, earlier), func(table loss.LostTable) bool {
		return now[table.Name].isReset || !c.newest.Expected.Covers(table)
	})
}

// listComparableSizes returns the predecessors whose size and duration say what is usual. It returns none if a known
// change of rows explains any difference.
func (c comparison) listComparableSizes() []Backup {
	if len(c.listLaterRestores(c.newest)) > 0 {
		return nil
	}

	var usual []Backup
	for i, b := range c.before {
		if slices.ContainsFunc(b.listLosses(), loss.LostTable.IsApproved) { // it and the older ones are larger
			break
		}

		hasKnownChange := len(c.listLaterRestores(b)) > 0 || c.differsInShrinkingTable(c.counts[i])
		if !hasKnownChange && b.OmitsSameTablesAs(c.newest.Manifest) {
			usual = append(usual, b)
		}
	}
	return usual
}

// differsInShrinkingTable reports whether a table that shrinks regularly has far fewer or far more rows now.
func (c comparison) differsInShrinkingTable(earlier rowCounts) bool {
	if len(c.newest.Expected.Shrinking) == 0 {
		return false
	}

	shrunk := listLostTables(c.now, []rowCounts{earlier})
	grown := listLostTables(earlier, []rowCounts{c.now})
	return slices.ContainsFunc(slices.Concat(shrunk, grown), c.newest.Expected.Covers)
}

// FindLosses returns the tables that b suddenly lacks, or has with far fewer rows than most earlier backups. They are
// listed under the last verified backup that has their rows.
func (b Backup) FindLosses(others []Backup) map[ID][]loss.LostTable {
	c := b.compareWithPredecessors(others)

	losses := map[ID][]loss.LostTable{}
	for _, lost := range c.listLostTables() {
		for i, earlier := range c.before {
			count := c.counts[i][lost.Name]
			if table, isLost := c.now.compare(lost.Name, count.rows); isLost && count.mayHaveRows() {
				losses[earlier.ID] = append(losses[earlier.ID], table)
				break
			}
		}
	}
	return losses
}
