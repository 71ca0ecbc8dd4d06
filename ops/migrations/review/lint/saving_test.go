package lint

import (
	"slices"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
)

func TestCopyForUndoMustNotOutlastSlowWork(t *testing.T) {
	t.Parallel()
	copyLock := locking.Lock{Relation: "public.users", Mode: locking.Exclusive}
	alter := StatementWork{Locks: []locking.Lock{{Relation: "public.users", Mode: locking.AccessExclusive}}}
	brief := StatementWork{Duration: 600 * time.Millisecond}

	for name, c := range map[string]struct {
		work      []StatementWork
		statement int
		isSlow    bool
	}{
		"brief work":                 {work: []StatementWork{{}, brief}},
		"brief work that adds up":    {work: []StatementWork{brief, brief}, isSlow: true},
		"untimed work":               {work: []StatementWork{{}, {MayTakeLonger: true}}, isSlow: true},
		"the file has the lock":      {work: []StatementWork{alter, brief, brief}},
		"the file gets it too late":  {work: []StatementWork{brief, brief, alter}, isSlow: true},
		"the copy follows that work": {work: []StatementWork{brief, brief, alter}, statement: 2},
	} {
		Saving{Statement: c.statement, Duration: time.Second}.addToWork(c.work, []locking.Lock{copyLock})

		first := c.work[c.statement]
		isCounted := first.blockedTable == copyLock.Relation && c.work[len(c.work)-1].SavingTime == time.Second
		if (first.OutlastedCopy != "") != c.isSlow || isCounted == c.isSlow {
			t.Errorf("%s: work = %+v, want slow = %t", name, c.work, c.isSlow)
		}
		if slices.Contains(first.Locks, copyLock) || slices.Contains(first.SavingLocks, copyLock) == c.isSlow {
			t.Errorf("%s: work = %+v, want the lock apart from those of the statement", name, first)
		}
	}
}
