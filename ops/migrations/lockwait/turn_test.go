package lockwait

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
)

const (
	queueLimit   = 2 * time.Second
	lookInterval = 250 * time.Millisecond
	maxAttempts  = 10
)

// client is a session whose transactions hold the table one after the other.
type client struct {
	firstBegin time.Duration // negative if it has begun before the change
	length     time.Duration
	spread     time.Duration // up to this much is added to each length
	count      int
}

// table simulates the holders of one table. While a change is in the queue, no further transaction gets the table.
type table struct {
	clients    []client
	hidesAges  bool
	ownTimeout time.Duration
	random     *rand.Rand

	now          time.Duration
	begins, ends []time.Duration // of the present transaction of each client
	numbers      []int
	queuedFor    time.Duration
	attempts     [][]string // the holders at each attempt
}

func newTable(clients []client, hidesAges bool, seed uint64) *table {
	t := &table{clients: clients, hidesAges: hidesAges, random: rand.New(rand.NewPCG(seed, 0))}
	for _, c := range clients {
		t.begins = append(t.begins, c.firstBegin)
		t.ends = append(t.ends, c.firstBegin+c.length)
		t.numbers = append(t.numbers, 1)
	}
	return t
}

// beginTransactions begins all that are due, but none before the given time.
func (t *table) beginTransactions(earliest time.Duration) {
	for i, c := range t.clients {
		for t.ends[i] <= t.now && t.numbers[i] != c.count {
			t.begins[i] = max(t.ends[i], earliest)
			t.ends[i] = t.begins[i] + c.length + t.chooseDuration(c.spread+1)
			t.numbers[i]++
		}
	}
}

func (t *table) chooseDuration(limit time.Duration) time.Duration {
	return time.Duration(t.random.Int64N(int64(limit)))
}

func (t *table) sleep(duration time.Duration) {
	t.now += duration
	t.beginTransactions(0)
}

func (t *table) listHolders() (holders []Holder, lastEnd time.Duration) {
	lastEnd = t.now
	for i := range t.clients {
		if t.begins[i] > t.now || t.ends[i] <= t.now {
			continue
		}
		h := Holder{Session: Session{Transaction: fmt.Sprint(i, "/", t.numbers[i])}}
		if !t.hidesAges {
			h.Age = t.now - t.begins[i]
		}
		holders = append(holders, h)
		lastEnd = max(lastEnd, t.ends[i])
	}
	return holders, lastEnd
}

func (t *table) tryToLock() (isLocked bool) {
	holders, lastEnd := t.listHolders()
	t.attempts = append(t.attempts, listTransactions(holders))

	wait := min(lastEnd-t.now, max(queueLimit, t.ownTimeout))
	t.queuedFor += wait
	t.now += wait
	t.beginTransactions(t.now)
	return lastEnd <= t.now
}

// runChange makes attempts with growing pauses. Without a turn, it never looks first.
func (t *table) runChange(turn *Turn) (hasRun bool) {
	if turn != nil {
		turn.chooseDuration = t.chooseDuration
		turn.SetQueueLimit(t.ownTimeout)
	}
	for retry := range maxAttempts {
		for turn != nil {
			holders, _ := t.listHolders()
			if turn.MayAttempt(holders, time.Unix(0, 0).Add(t.now)) {
				break
			}
			if t.now > 10*time.Minute {
				return false
			}
			t.sleep(lookInterval)
		}
		if t.tryToLock() {
			return true
		}

		pause := ops.Backoff(time.Second, 8*time.Second, retry) / 2
		t.sleep(pause + t.chooseDuration(pause))
	}
	return false
}

func overlap(clients int, length, spread time.Duration) (all []client) {
	for i := range time.Duration(clients) {
		all = append(all, client{firstBegin: -length * i / time.Duration(clients), length: length, spread: spread})
	}
	return all
}

func TestChangeQueuesOnlyBehindYoungTransactions(t *testing.T) {
	report := client{firstBegin: -5 * time.Second, length: 40 * time.Second, count: 1}
	nextReport := client{firstBegin: 30 * time.Second, length: time.Minute, count: 1}
	requests := overlap(3, 30*time.Millisecond, 0)

	for name, test := range map[string]struct {
		clients             []client
		latestEnd, maxQueue time.Duration
	}{
		"nobody":                  {},
		"a report":                {clients: []client{report}, latestEnd: 36 * time.Second},
		"a new report":            {clients: []client{{length: time.Minute, count: 1}}, latestEnd: 61 * time.Second},
		"two overlapping reports": {clients: []client{report, nextReport}, latestEnd: 91 * time.Second},
		"a short transaction":     {clients: []client{{length: time.Second, count: 1}}, latestEnd: time.Second},

		"short requests":   {requests, time.Second, 30 * time.Millisecond},
		"with a report":    {append(requests, report), 36 * time.Second, 30 * time.Millisecond},
		"longer, and many": {overlap(3, 1500*time.Millisecond, 0), 5 * time.Second, 1500 * time.Millisecond},
	} {
		for _, hidesAges := range []bool{false, true} {
			table := newTable(test.clients, hidesAges, 1)
			hasRun := table.runChange(NewTurn(queueLimit))
			if !hasRun || len(table.attempts) != 1 || table.now > test.latestEnd || table.queuedFor > test.maxQueue {
				t.Errorf("%s, ages hidden %t: %d attempts until %s, and %s in the queue. Want one until %s, and %s",
					name, hidesAges, len(table.attempts), table.now, table.queuedFor, test.latestEnd, test.maxQueue)
			}
		}
	}
}

func TestChangeNeverQueuesTwiceBehindOneTransaction(t *testing.T) {
	for seed := range uint64(50) {
		table := newTable(overlap(1+int(seed%4), 3*time.Second, 20*time.Second), seed%2 == 0, seed)
		table.runChange(NewTurn(queueLimit))

		all := slices.Concat(table.attempts...)
		slices.Sort(all)
		if len(slices.Compact(slices.Clone(all))) != len(all) {
			t.Fatalf("seed %d: the holders at the attempts were %q, want none twice", seed, table.attempts)
		}
	}
}

func TestChangingHoldersFailNoMoreChangesThanWithoutLooking(t *testing.T) {
	const runs = 40
	const chance = 2 // runs by which the seeds alone can differ

	lengths := []time.Duration{2500 * time.Millisecond, 3 * time.Second, 5 * time.Second, 10 * time.Second}
	for _, length := range lengths {
		for _, clients := range [][]client{
			overlap(1, length, 0), overlap(2, length, 0), overlap(3, length, 0),
			overlap(1, length/2, length), overlap(2, length/2, length), overlap(3, length/2, length),
		} {
			var withLooks, withoutLooks int
			for seed := range uint64(runs) {
				start := time.Duration(seed) * length / runs
				withLooks += countRun(newTable(clients, seed%2 == 0, seed), start, NewTurn(queueLimit))
				withoutLooks += countRun(newTable(clients, false, seed), start, nil)
			}

			t.Logf("%d clients, %+v: %d with looks, %d without", len(clients), clients[0], withLooks, withoutLooks)
			isHopeless := withoutLooks <= runs/10 // such a change needs a longer lock_timeout
			if withLooks < withoutLooks-chance && !isHopeless {
				t.Errorf("%+v: %d of %d changes ran, want about %d", clients, withLooks, runs, withoutLooks)
			}
		}
	}
}

func TestOverlappingLongTransactionsAreStalledRarelyAndTheNamedTimeoutSucceeds(t *testing.T) {
	requests := overlap(3, 30*time.Millisecond, 0)
	for name, clients := range map[string][]client{
		"about three seconds": overlap(6, 2700*time.Millisecond, 1600*time.Millisecond),
		"five seconds":        overlap(4, 5*time.Second, 0),
		"with short requests": append(overlap(4, 6*time.Second, time.Second), requests...),
	} {
		for seed := range uint64(20) {
			table := newTable(clients, seed%2 == 0, seed)
			turn := NewTurn(queueLimit)
			hasRun := table.runChange(turn)
			if len(table.attempts) > maxFailedAttempts+2 {
				t.Errorf("%s, seed %d: %d attempts, want at most four", name, seed, len(table.attempts))
			}
			if hasRun {
				continue
			}

			table = newTable(clients, seed%2 == 0, seed)
			table.ownTimeout = turn.FindNeededTimeout()
			hasRun = table.runChange(NewTurn(queueLimit))
			if !hasRun || len(table.attempts) != 1 || table.ownTimeout > 9*time.Second {
				t.Errorf("%s, seed %d: %d attempts with %s, want one that succeeds",
					name, seed, len(table.attempts), table.ownTimeout)
			}
		}
	}
}

func countRun(t *table, start time.Duration, turn *Turn) int {
	t.sleep(start)
	if t.runChange(turn) {
		return 1
	}
	return 0
}

func TestConflictsOfModesAreMutual(t *testing.T) {
	for wanted := range conflictingModes {
		for held := range conflictingModes {
			if MustWait(wanted, []string{held}) != MustWait(held, []string{wanted}) {
				t.Errorf("%s and %s conflict in only one order", wanted, held)
			}
		}
	}
}
