package lockwait

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
)

const (
	// maxAwaitedGroups is the number of groups with an old transaction after which the holders count as changing.
	maxAwaitedGroups = 2
	// maxFailedAttempts behind changing holders are made before an attempt needs minChance.
	maxFailedAttempts = 2
	minChance         = 0.75
	maxLifetimes      = 2000
)

// Turn decides when one transaction asks for its locks.
//
// It waits for a group: the transactions that held the locks at one look. If they all end while they are young, an
// attempt follows, which passes their successors too. If one of them is old or grows old, Turn waits for its end, and
// then for the next group. Some old transaction may always hold the table. So from the third group on, an attempt is
// made shortly before the group should end, but never twice behind the same transaction. If two of
// these fail, it makes only those that the holders' ages promise to succeed.
type Turn struct {
	oldAge         time.Duration
	queueLimit     time.Duration // for which an attempt waits in the queue
	chooseDuration func(limit time.Duration) time.Duration

	firstSeenAt  map[string]time.Time // by transaction, for a role that cannot see ages
	lastHolders  []Holder
	lifetimes    []time.Duration // the last ages of the holders that have ended
	queuedBehind []string        // transactions that held the locks at the last attempt

	group     []string
	groupAge  time.Duration // the highest age that a member has reached
	attemptAt time.Time     // zero if the attempt follows the end of the group
	// mayBeOlder means that the group began before the first look, and that the server does not tell its ages.
	mayBeOlder bool

	longGroups   int
	longAttempts int           // behind changing holders
	lastLifetime time.Duration // groupAge of the last group with an old transaction
}

// NewTurn takes the age from which a transaction is old.
func NewTurn(oldAge time.Duration) *Turn {
	return &Turn{oldAge: oldAge, queueLimit: oldAge, chooseDuration: rand.N[time.Duration]}
}

// SetQueueLimit takes the change's own lock_timeout, or 0.
func (t *Turn) SetQueueLimit(limit time.Duration) { t.queueLimit = max(t.oldAge, limit) }

// IsOld reports whether an attempt would probably not outlast the holder. Call MayAttempt before.
func (t *Turn) IsOld(h Holder) bool { return h.Age >= t.oldAge }

// MayAttempt takes the result of a look, and sets the ages that the server did not tell. If it returns true, the
// caller makes an attempt.
func (t *Turn) MayAttempt(holders []Holder, now time.Time) bool {
	t.estimateAges(holders, now)
	if len(holders) > 0 && !t.isAttemptDue(holders, now) {
		return false
	}

	if len(holders) > 0 && t.longGroups >= maxAwaitedGroups {
		t.longAttempts++
	}
	t.group = nil
	t.lastHolders = nil // no look sees their end
	t.queuedBehind = listTransactions(holders)
	return true
}

// FindNeededTimeout returns a lock_timeout that outlasts the usual holders. It returns 0 unless attempts have failed
// behind changing holders, and the present limit is too short for them.
func (t *Turn) FindNeededTimeout() time.Duration {
	long := ops.Filter(t.lifetimes, func(lifetime time.Duration) bool { return lifetime >= t.oldAge })
	if t.longAttempts < maxFailedAttempts || len(long) == 0 {
		return 0
	}

	slices.Sort(long)
	usual := long[(len(long)-1)*9/10] // without a single report
	if usual < t.queueLimit {
		return 0
	}
	return usual.Truncate(time.Second) + 2*time.Second
}

// estimateChance returns the probability that all holders end during an attempt, if they are like the earlier ones.
func (t *Turn) estimateChance(holders []Holder) float64 {
	chance := 1.0
	for _, h := range holders {
		var asOld, endedInTime float64
		for _, lifetime := range t.lifetimes {
			if lifetime < h.Age {
				continue
			}
			asOld++
			if lifetime < h.Age+t.queueLimit*7/8 { // each has lived a little longer than the last look saw
				endedInTime++
			}
		}
		chance *= endedInTime / (asOld + 1) // few examples promise little
	}
	return chance
}

// RememberBlocker keeps further attempts from queueing behind a transaction that has blocked one.
func (t *Turn) RememberBlocker(transaction string) {
	t.queuedBehind = append(t.queuedBehind, transaction)
}

func (t *Turn) estimateAges(holders []Holder, now time.Time) {
	firstSeenAt := map[string]time.Time{}
	for i, h := range holders {
		seenAt, isKnown := t.firstSeenAt[h.Transaction]
		if !isKnown {
			seenAt = now
		}
		firstSeenAt[h.Transaction] = seenAt
		holders[i].Age = max(h.Age, now.Sub(seenAt))
	}
	t.firstSeenAt = firstSeenAt

	for _, h := range t.lastHolders {
		if _, isRunning := firstSeenAt[h.Transaction]; !isRunning {
			t.lifetimes = append(t.lifetimes, h.Age)
		}
	}
	t.lifetimes = t.lifetimes[max(0, len(t.lifetimes)-maxLifetimes):]
	t.lastHolders = holders
}

func (t *Turn) isAttemptDue(holders []Holder, now time.Time) bool {
	if t.longAttempts >= maxFailedAttempts {
		return len(selectHolders(holders, t.queuedBehind)) == 0 && t.estimateChance(holders) >= minChance
	}
	if members := selectHolders(holders, t.group); len(members) > 0 {
		t.groupAge = max(t.groupAge, findOldestAge(members))
		isTime := !t.attemptAt.IsZero() && !now.Before(t.attemptAt)
		return isTime && len(selectHolders(holders, t.queuedBehind)) == 0
	}

	switch {
	case t.group == nil:
	case t.groupAge >= t.oldAge:
		t.longGroups++
		t.lastLifetime = t.groupAge
	case !t.mayBeOlder && !slices.ContainsFunc(holders, t.IsOld):
		return true
	}

	t.beginGroup(holders, now)
	return false
}

// beginGroup chooses the time of an attempt at random, so that it cannot always meet the start of a transaction.
func (t *Turn) beginGroup(holders []Holder, now time.Time) {
	t.mayBeOlder = t.group == nil && slices.Contains(listAges(holders), 0)
	t.group = listTransactions(holders)
	t.groupAge = findOldestAge(holders)
	t.attemptAt = time.Time{}
	if t.longGroups < maxAwaitedGroups {
		return
	}

	expectedEnd := now.Add(t.lastLifetime - slices.Min(listAges(holders)))
	t.attemptAt = expectedEnd.Add(-t.chooseDuration(t.oldAge))
}

func selectHolders(holders []Holder, transactions []string) []Holder {
	return ops.Filter(holders, func(h Holder) bool { return slices.Contains(transactions, h.Transaction) })
}

func listTransactions(holders []Holder) []string {
	return ops.Map(holders, func(h Holder) string { return h.Transaction })
}

func listAges(holders []Holder) []time.Duration {
	return ops.Map(holders, func(h Holder) time.Duration { return h.Age })
}

func findOldestAge(holders []Holder) time.Duration { return slices.Max(listAges(holders)) }
