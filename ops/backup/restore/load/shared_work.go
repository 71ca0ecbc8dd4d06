package load

import "github.com/dbbot/dbbot/ops/pg/archive"

const (
	// maxBatchScripts limits the scripts that one session takes at a time.
	maxBatchScripts = 100
	// maxBatchBytes limits the size of the tables that one batch reads, so that sessions still share the slow work.
	maxBatchBytes = 4 << 20
)

// splitIntoBatches keeps the order of the items. An item of maxBatchBytes or more gets its own batch.
func splitIntoBatches[T any](items []T, bytesOf func(T) int64) (batches [][]T) {
	var batchBytes int64
	for _, item := range items {
		last, itemBytes := len(batches)-1, bytesOf(item)
		batchBytes += itemBytes
		if last < 0 || len(batches[last]) == maxBatchScripts || batchBytes >= maxBatchBytes {
			batches, batchBytes = append(batches, []T{item}), itemBytes
		} else {
			batches[last] = append(batches[last], item)
		}
	}
	return batches
}

// estimateScannedBytes returns the size of the tables that an entry belongs to. A table that the manifest lacks, such
// as a partitioned one, may have any size.
func (r *restoreRun) estimateScannedBytes(script EntryScript) (size int64) {
	tables := findTablesOfConstraint(script.Entry, r.entriesByID)
	if len(tables) == 0 || script.Kind == "MATERIALIZED VIEW DATA" {
		return maxBatchBytes
	}

	counted := map[*archive.Entry]bool{} // an index depends on its table once for each column
	for _, table := range tables {
		saved, isKnown := r.findSavedTable(table)
		if !isKnown || r.archive.Source.Backup.Contents.ListingError != "" {
			return maxBatchBytes
		}
		if !counted[table] {
			size += saved.Bytes
		}
		counted[table] = true
	}
	return size
}
