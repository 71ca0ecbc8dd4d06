package backup

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// SortNewestFirst sorts backups by the time at which they were taken. One clock may have been wrong, so up to three
// clocks vote on each pair: dbbot's, the store's, and the position in the server's write-ahead log.
func SortNewestFirst(backups []Backup, now time.Time) {
	slices.SortFunc(backups, func(a, b Backup) int { return cmp.Or(b.Started.Compare(a.Started), cmp.Compare(b.ID, a.ID)) })
	for i := range backups {
		for ; i > 0 && backups[i].compareAgeByClocks(backups[i-1], now) > 0; i-- {
			backups[i], backups[i-1] = backups[i-1], backups[i]
		}
	}
}

// compareAgeByClocks returns how many clocks say that b is newer, minus how many say that other is newer. It ignores times
// in the future. If no clock decides, a backup from the future is older, because its clock was corrected since.
func (b Backup) compareAgeByClocks(other Backup, now time.Time) (netVotesForNewer int) {
	for _, times := range [][2]time.Time{{b.Started, other.Started}, {b.StoredAt, other.StoredAt}} {
		areKnown := !times[0].IsZero() && !times[1].IsZero()
		areFuture := times[0].After(now) || times[1].After(now)
		if areKnown && !areFuture {
			netVotesForNewer += times[0].Compare(times[1])
		}
	}
	if b.Server.SystemID == other.Server.SystemID && b.LSN != "" && other.LSN != "" {
		netVotesForNewer += compareLSN(b.LSN, other.LSN)
	}
	if netVotesForNewer == 0 && b.Started.After(now) != other.Started.After(now) {
		return map[bool]int{true: -1, false: 1}[b.Started.After(now)]
	}
	return netVotesForNewer
}

// findLastInWriteAheadLog returns the index of the backup with the highest position in the write-ahead log, among those from the
// server of the first backup. No wrong clock changes that position.
func findLastInWriteAheadLog(backups []Backup) (last int) {
	for i, b := range backups {
		isComparable := b.Server.SystemID == backups[0].Server.SystemID && b.LSN != "" && backups[0].LSN != ""
		if isComparable && compareLSN(b.LSN, backups[last].LSN) > 0 {
			last = i
		}
	}
	return last
}

// compareLSN compares two positions in the write-ahead log. PostgreSQL writes them as two hexadecimal numbers without
// leading zeros.
func compareLSN(a, b string) int {
	segment, offset, _ := strings.Cut(a, "/")
	otherSegment, otherOffset, _ := strings.Cut(b, "/")
	return cmp.Or(cmp.Compare(len(segment), len(otherSegment)), cmp.Compare(segment, otherSegment),
		cmp.Compare(len(offset), len(otherOffset)), cmp.Compare(offset, otherOffset))
}

// DescribeWrongClock says which backup was taken when a clock was wrong, or nothing if the start times match the order.
// backups are newest first.
func DescribeWrongClock(backups []Backup) string {
	for i := 1; i < len(backups); i++ {
		newer, older := backups[i-1], backups[i]
		if newer.Started.Before(older.Started) {
			return fmt.Sprintf("A clock was wrong: %s has a later date than %s, but is older.", older.ID, newer.ID)
		}
	}
	return ""
}
