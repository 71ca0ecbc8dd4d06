package backup

import (
	"slices"
	"time"
)

// ListSpare returns the backups of one database that may be deleted early, for room: those that are older than the
// last ones of the rules, and that nobody keeps or reads. backups are newest first.
func (r RetentionRules) ListSpare(backups []Backup, now time.Time) (spare []Backup) {
	for _, b := range backups[min(r.Last, len(backups)):] {
		if b.KeepReason == nil && len(b.ActiveLeases(now)) == 0 {
			spare = append(spare, b)
		}
	}
	return spare
}

// ChooseOldest returns as few of the oldest backups as take that many bytes. It returns nil if all take less.
func ChooseOldest(backups []Backup, bytes int64) (chosen []ID) {
	byAge := func(a, b Backup) int { return a.Started.Compare(b.Started) }
	for _, b := range slices.SortedFunc(slices.Values(backups), byAge) {
		chosen = append(chosen, b.ID)
		bytes -= b.StoredBytes()
		if bytes <= 0 {
			return chosen
		}
	}
	return nil
}
