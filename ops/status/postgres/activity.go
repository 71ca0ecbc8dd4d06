package postgres

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
)

type ActivityReport struct {
	Status   // with Activity and Locks
	Sessions Reading[SessionSummary]
	Progress Reading[[]Progress]
}

// SessionSummary are the sessions that run something or hold something: a transaction or an advisory lock.
type SessionSummary struct {
	Hidden       int            `json:"hidden"` // sessions whose activity dbbot's role may not see
	BusyCount    int            `json:"busy"`   // all of them; Longest has the first thousand
	CountByState map[string]int `json:"states"`
	Longest      []BusySession  `json:"longest"`
}

// BusySession is a session that runs something or holds something.
type BusySession struct {
	Session
	BackendType       string `json:"kind"`    // "client backend", "autovacuum worker" …
	WaitEvent         string `json:"event"`   // what exactly the session waits for: "DataFileRead"
	ParallelWorkers   int    `json:"workers"` // number of its parallel workers
	HoldsAdvisoryLock bool   `json:"advisory"`
}

// clientBackend is the backend type of an application's session. All other types are processes of the server itself.
const clientBackend = "client backend"

func (b BusySession) IsClient() bool { return b.BackendType == clientBackend }

// BusyFor returns the age of the transaction, or else of the running query, or else of the current state.
func (b BusySession) BusyFor() ops.Duration {
	switch {
	case b.TransactionAge > 0:
		return b.TransactionAge
	case b.State == "active":
		return b.QueryAge
	}
	return b.StateAge
}

type Progress struct {
	Command  string `json:"what"` // "VACUUM", "CREATE INDEX CONCURRENTLY" …
	PID      int    `json:"pid"`
	Relation string `json:"relation"` // schema-qualified; empty for a base backup
	Phase    string `json:"phase"`    // in the server's words; empty if dbbot's role may not see it
	Done     int64  `json:"done"`
	Total    int64  `json:"total"` // 0 if unknown
}

// Percent is the finished share of the current phase. It is 0 if Total is unknown.
func (p Progress) Percent() float64 { return min(ops.Percent(p.Done, p.Total), 100) }

// Activity reads what runs in a database, in one round trip. Like Status, it never fails.
func (r *Reader) Activity(ctx context.Context, name string) (a ActivityReport) {
	a.ReportHeader = r.RunQueries(ctx, name,
		QueryInto("activity", &a.Activity), QueryInto("locks", &a.Locks), QueryInto("busy_sessions", &a.BusySessions),
		QueryInto("sessions", &a.Sessions), QueryInto("progress", &a.Progress))
	return a
}

// LockTreeNode is one session in the tree that shows who waits for whom.
type LockTreeNode struct {
	Session Session         // PID 0 stands for a prepared transaction, which no session owns
	Wait    *LockWait       // nil if the session does not wait
	Waiters []*LockTreeNode // sessions that wait for this one, the longest wait first
}

// CountWaiters counts the sessions that wait for this one, directly or indirectly.
func (l *LockTreeNode) CountWaiters() (n int) {
	for _, w := range l.Waiters {
		n += 1 + w.Wait.UnlistedCount + w.CountWaiters()
	}
	return n
}

// LongestWait is the longest time that a session has waited for this one, directly or indirectly.
func (l *LockTreeNode) LongestWait() (age ops.Duration) {
	for _, w := range l.Waiters {
		age = max(age, w.Wait.Waited, w.LongestWait())
	}
	return age
}

// Tree returns the sessions that block others and wait for nobody, each with the sessions that wait for it. The session with
// the most waiters comes first. Every waiting session appears once. PostgreSQL resolves a deadlock only after
// deadlock_timeout. Until then, the session of the deadlock that has waited longest is the root of the others.
func (l Locks) Tree() []*LockTreeNode {
	t := lockTreeBuilder{
		waitsByPID: map[int]*LockWait{}, sessionsByPID: map[int]Session{},
		waitersByBlocker: map[int][]*LockWait{}, placed: map[int]bool{},
	}
	for _, s := range l.Sessions {
		t.sessionsByPID[s.PID] = s
	}
	for i := range l.Waits {
		w := &l.Waits[i]
		t.waitsByPID[w.PID] = w
		for _, blocker := range ops.SortedUnique(w.BlockerPIDs) {
			t.waitersByBlocker[blocker] = append(t.waitersByBlocker[blocker], w)
		}
	}
	var roots []*LockTreeNode
	for blocker := range t.waitersByBlocker {
		if t.waitsByPID[blocker] == nil {
			roots = append(roots, &LockTreeNode{Session: t.sessionOf(blocker)})
		}
	}
	slices.SortFunc(roots, func(a, b *LockTreeNode) int {
		aPID, bPID := a.Session.PID, b.Session.PID
		byWaiters := cmp.Compare(len(t.waitersByBlocker[bPID]), len(t.waitersByBlocker[aPID]))
		return cmp.Or(byWaiters, cmp.Compare(aPID, bPID))
	})
	for _, root := range roots {
		t.addWaiters(root)
	}
	for i := range l.Waits { // deadlocks, and waits whose blocker has just ended, are below no root yet
		w := &l.Waits[i]
		if !t.placed[w.PID] {
			roots = append(roots, t.addWaiters(&LockTreeNode{Session: t.sessionOf(w.PID), Wait: w}))
		}
	}
	slices.SortStableFunc(roots, func(a, b *LockTreeNode) int { return cmp.Compare(b.CountWaiters(), a.CountWaiters()) })
	return roots
}

// lockTreeBuilder indexes the waits and remembers which sessions the tree contains already.
type lockTreeBuilder struct {
	waitsByPID       map[int]*LockWait
	sessionsByPID    map[int]Session
	waitersByBlocker map[int][]*LockWait
	placed           map[int]bool
}

func (l lockTreeBuilder) sessionOf(pid int) Session {
	s := l.sessionsByPID[pid]
	s.PID = pid
	return s
}

func (l lockTreeBuilder) addWaiters(k *LockTreeNode) *LockTreeNode {
	l.placed[k.Session.PID] = true
	for _, w := range l.waitersByBlocker[k.Session.PID] {
		if !l.placed[w.PID] {
			k.Waiters = append(k.Waiters, l.addWaiters(&LockTreeNode{Session: l.sessionOf(w.PID), Wait: w}))
		}
	}
	return k
}

// LongIdleTime is the idle time from which a connection is listed as idle for long. PgBouncer closes server connections after
// ten minutes without use (server_idle_timeout), so a connection that is idle for an hour hardly belongs to a pool. The value
// is dbbot's own choice.
const LongIdleTime = ops.Duration(time.Hour)

type ConnectionReport struct {
	Status  // with Connections and Activity
	Clients Reading[Clients]
}

// Clients are all programs that are connected to the server.
type Clients struct {
	GroupCount    int           `json:"all"` // all groups; Groups has the first thousand, the largest first
	Groups        []ClientGroup `json:"groups"`
	LongIdleCount int           `json:"idle_long"` // sessions that have been idle for LongIdleTime
	LongestIdle   []Session     `json:"sleepers"`  // the three of this database that have been idle longest
}

// ClientGroup is the set of sessions that one program has as one role from one address in one database.
type ClientGroup struct {
	User              string       `json:"user"`
	Application       string       `json:"application"`
	Client            string       `json:"client"` // address, or "a socket"; empty if dbbot's role may not see it
	Database          string       `json:"database"`
	Sessions          int          `json:"sessions"`
	Active            int          `json:"active"`
	Idle              int          `json:"idle"`
	IdleInTransaction int          `json:"idle_in_transaction"`
	LongestIdle       ops.Duration `json:"longest_idle"`
}

// Connections reads who is connected to the server of a database, in one round trip. Like Status, it never fails.
func (r *Reader) Connections(ctx context.Context, name string) (c ConnectionReport) {
	longIdleSeconds := strconv.FormatFloat(LongIdleTime.Seconds(), 'f', 0, 64)
	c.ReportHeader = r.RunQueries(ctx, name, QueryInto("activity", &c.Activity),
		QueryInto("connections", &c.Connections), QueryInto("clients", &c.Clients).WithArgs(longIdleSeconds))
	if c.Down == nil {
		r.databases[name].omitQueryRoleLimit(&c.Connections.Value)
	}
	return c
}

// poolerPattern finds poolers by the application name of their own sessions, and Supabase's also by the role name.
var poolerPattern = lazyregexp.New(`(?i)pgbouncer|supavisor|pgcat|pgdog|odyssey|pgpool`)

// PoolerNames lists the poolers among the clients, by application name or else by role name.
func (c Clients) PoolerNames() (names []string) {
	for _, g := range c.Groups {
		name := cmp.Or(poolerPattern.FindString(g.Application), poolerPattern.FindString(g.User))
		if name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// AllWaitersOf lists the sessions that wait for a session, directly or indirectly, the longest wait first.
func (l Locks) AllWaitersOf(pid int) (waits []LockWait) {
	blocked := map[int]bool{pid: true}
	for hasGrown := true; hasGrown; {
		hasGrown = false
		for _, w := range slices.Concat(l.Waits, l.Standbys) {
			waitsForBlocked := slices.ContainsFunc(w.BlockerPIDs, func(blocker int) bool { return blocked[blocker] })
			if waitsForBlocked && !blocked[w.PID] {
				blocked[w.PID], hasGrown = true, true
				waits = append(waits, w)
			}
		}
	}
	slices.SortStableFunc(waits, func(a, b LockWait) int { return cmp.Compare(b.Waited, a.Waited) })
	return waits
}

// FindOldestBlocker returns the session with the oldest transaction among those that block others and do not wait for a
// lock themselves.
func (l Locks) FindOldestBlocker() (blocker Session, found bool) {
	blockers := ops.Filter(l.Sessions, func(s Session) bool {
		isWaiting := slices.ContainsFunc(l.Waits, func(w LockWait) bool { return w.PID == s.PID })
		return l.IsBlocker(s.PID) && !isWaiting && s.WorkID() != ""
	})
	if len(blockers) == 0 {
		return blocker, false
	}
	return slices.MaxFunc(blockers, func(a, b Session) int { return cmp.Compare(a.TransactionAge, b.TransactionAge) }), true
}

// WorkID identifies the open transaction of a session, or else its last statement. It is empty if dbbot may see neither.
func (s Session) WorkID() string {
	start := cmp.Or(s.TransactionStart, s.QueryStart)
	if start == nil {
		return ""
	}
	return fmt.Sprintf("%d since %d", s.PID, start.UnixMicro())
}

// IsBlocker reports whether another session waits for this one.
func (l Locks) IsBlocker(pid int) bool {
	return slices.ContainsFunc(l.Waits, func(w LockWait) bool { return slices.Contains(w.BlockerPIDs, pid) })
}
