package postgres

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"

	"pgregory.net/rapid"
)

// formatTree writes a tree as 1(2 3(4)).
func formatTree(all []*LockTreeNode) string {
	var parts []string
	for _, k := range all {
		part := fmt.Sprint(k.Session.PID)
		if len(k.Waiters) > 0 {
			part += "(" + formatTree(k.Waiters) + ")"
		}
		parts = append(parts, part)
	}
	return strings.Join(parts, " ")
}

func TestLockTreeNestsWaitersUnderBlockers(t *testing.T) {
	wait := func(pid int, blockers ...int) LockWait { return LockWait{PID: pid, BlockerPIDs: blockers} }
	for name, test := range map[string]struct {
		waits []LockWait
		want  string
	}{
		"nobody":                      {nil, ""},
		"a chain":                     {[]LockWait{wait(2, 1), wait(3, 2), wait(4, 3)}, "1(2(3(4)))"},
		"a queue":                     {[]LockWait{wait(2, 1), wait(3, 1, 2), wait(4, 1, 2, 3)}, "1(2(3(4)))"},
		"two trees, largest first":    {[]LockWait{wait(2, 1), wait(6, 5), wait(7, 5)}, "5(6 7) 1(2)"},
		"two blockers of one":         {[]LockWait{wait(3, 1, 2)}, "1(3) 2"},
		"a prepared transaction":      {[]LockWait{wait(2, 0)}, "0(2)"},
		"a cycle":                     {[]LockWait{wait(1, 2), wait(2, 1)}, "1(2)"},
		"a cycle with another waiter": {[]LockWait{wait(1, 2), wait(2, 1), wait(3, 2)}, "1(2(3))"},
		"its blocker is gone":         {[]LockWait{wait(1)}, "1"},
		"itself":                      {[]LockWait{wait(1, 1)}, "1"},
	} {
		t.Run(name, func(t *testing.T) {
			if got := formatTree(Locks{Waits: test.waits}.Tree()); got != test.want {
				t.Errorf("got %s, want %s", got, test.want)
			}
		})
	}
}

// Whoever waits for whom, every waiting session is in the tree exactly once.
func TestLockTreeContainsEachWaiterOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var l Locks
		for pid := range rapid.IntRange(0, 12).Draw(t, "waiting") {
			l.Waits = append(l.Waits, LockWait{PID: pid + 1, Waited: ops.Duration(pid), BlockerPIDs: rapid.SliceOfN(rapid.IntRange(0, 15), 0, 4).Draw(t, "blockers")})
		}
		count := map[int]int{}
		var visit func(all []*LockTreeNode)
		visit = func(all []*LockTreeNode) {
			for _, k := range all {
				count[k.Session.PID]++
				visit(k.Waiters)
			}
		}
		tree := l.Tree()
		visit(tree)
		for _, w := range l.Waits {
			if count[w.PID] != 1 {
				t.Fatalf("session %d occurs %d times in %s, want once", w.PID, count[w.PID], formatTree(tree))
			}
		}
		total := 0
		for _, k := range tree {
			if total += k.CountWaiters(); k.Wait != nil {
				total++
			}
			if k.LongestWait() > ops.Duration(len(l.Waits)) {
				t.Fatalf("longest wait = %d, want at most %d", k.LongestWait(), len(l.Waits))
			}
		}
		if total != len(l.Waits) {
			t.Fatalf("waiters in %s = %d, want %d", formatTree(tree), total, len(l.Waits))
		}
	})
}

func TestAllWaitersOfIncludesIndirectWaitersLongestFirst(t *testing.T) {
	wait := func(pid int, waited ops.Duration, blockers ...int) LockWait {
		return LockWait{PID: pid, Waited: waited, BlockerPIDs: blockers}
	}
	tests := map[string]struct {
		waits []LockWait
		want  string
	}{
		"nobody":           {nil, "[]"},
		"others":           {[]LockWait{wait(2, 9, 3)}, "[]"},
		"directly":         {[]LockWait{wait(2, 9, 1)}, "[2]"},
		"through others":   {[]LockWait{wait(4, 1, 3), wait(3, 2, 2), wait(2, 3, 1)}, "[2 3 4]"},
		"several blockers": {[]LockWait{wait(3, 5, 9, 2), wait(2, 7, 9, 1)}, "[2 3]"},
		"cycle":            {[]LockWait{wait(1, 3, 2), wait(2, 2, 1)}, "[2]"},
		"longest first":    {[]LockWait{wait(2, 1, 1), wait(3, 5, 1)}, "[3 2]"},
	}
	for name, test := range tests {
		pids := []int{}
		for _, w := range (Locks{Waits: test.waits}).AllWaitersOf(1) {
			pids = append(pids, w.PID)
		}
		if got := fmt.Sprint(pids); got != test.want {
			t.Errorf("%s: got %s, want %s", name, got, test.want)
		}
	}
}
