package alarm

import (
	"slices"
	"time"
)

const (
	// historyTTL is longer than a week, because the weekly message may be a day late.
	historyTTL = 8 * 24 * time.Hour
	// maxHistoryLength limits the size of the stored state.
	maxHistoryLength = 500
)

// History has the alarms that ended recently.
type History struct {
	Since time.Time   // it is complete from this time on; zero if an older version stored the state
	Ended []PastAlarm `json:",omitempty"` // the oldest first
}

// PastAlarm is the time during which an alarm's condition held.
type PastAlarm struct {
	Database         string
	BeganAt, EndedAt time.Time
}

// add returns a history with the alarms that have just ended, and without old ones. It does not modify h.
func (h History) add(cleared []Alarm, now time.Time) History {
	if h.Since.IsZero() {
		h.Since = now
	}

	h.Ended = slices.DeleteFunc(slices.Clone(h.Ended), func(a PastAlarm) bool { return now.Sub(a.EndedAt) > historyTTL })
	for _, a := range cleared {
		h.Ended = append(h.Ended, PastAlarm{Database: a.Database, BeganAt: a.FirstSeenAt, EndedAt: *a.GoodSince})
	}

	if excess := len(h.Ended) - maxHistoryLength; excess > 0 {
		h.Since, h.Ended = h.Ended[excess-1].EndedAt, h.Ended[excess:]
	}
	return h
}

// SumUpAlarms counts the open and ended alarms of a database since a time. Alarms that overlap count once in duration.
func (state State) SumUpAlarms(database string, since, now time.Time) (count int, duration time.Duration) {
	all := slices.DeleteFunc(slices.Clone(state.History.Ended), func(a PastAlarm) bool {
		return a.Database != database || a.EndedAt.Before(since)
	})
	for _, a := range state.OpenAlarms(database) {
		all = append(all, PastAlarm{BeganAt: a.FirstSeenAt, EndedAt: now})
	}
	slices.SortFunc(all, func(a, b PastAlarm) int { return a.BeganAt.Compare(b.BeganAt) })

	countedUntil := since
	for _, a := range all {
		if a.EndedAt.After(countedUntil) {
			duration += min(a.EndedAt.Sub(a.BeganAt), a.EndedAt.Sub(countedUntil))
			countedUntil = a.EndedAt
		}
	}
	return len(all), duration
}
