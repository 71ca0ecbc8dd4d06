package neon

import (
	"cmp"
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dbbot/dbbot/ops"
)

// defaultSuspendTimeout is how long Neon lets a compute run after its last query
// (https://neon.com/docs/introduction/compute-lifecycle).
const defaultSuspendTimeout = 5 * time.Minute

// ActivityReader tells whether a database is in use, without connecting to it.
type ActivityReader interface {
	ReadActivity(ctx context.Context) (Activity, error)
}

// Activity is the state of the compute of a database.
type Activity struct {
	Host           string // identifies the compute, which several databases may share
	IsActive       bool
	IsSuspended    bool      // a compute that is starting is neither active nor suspended
	LastActiveAt   time.Time // of anybody's last query, including those of dbbot
	SuspendTimeout time.Duration
	NeverSuspends  bool
}

// ReadActivity describes the compute with the database's host, or else the branch's primary compute.
func (b *Branch) ReadActivity(ctx context.Context) (Activity, error) {
	var live branch
	var computes []compute
	group, groupCtx := errgroup.WithContext(ctx)
	group.Go(func() (err error) { _, live, err = b.listBranchesAndFindLive(groupCtx); return err })
	group.Go(func() (err error) { computes, err = b.listComputes(groupCtx); return b.explainNotFound(err) })
	if err := group.Wait(); err != nil {
		return Activity{}, err
	}

	computes = ops.Filter(computes, func(c compute) bool { return c.BranchID == live.ID })
	c, exists := ops.Find(computes, func(c compute) bool { return string(c.Host) == b.host })
	if !exists {
		c, exists = ops.Find(computes, func(c compute) bool { return c.Type == "read_write" })
	}
	if !exists {
		return Activity{}, &ops.Error{Message: "The branch has no compute at Neon.", Hint: "Add one in Neon's console."}
	}

	return Activity{
		Host: string(c.Host), IsActive: c.State == "active", IsSuspended: c.State == "idle", LastActiveAt: c.LastActiveAt.Time,
		SuspendTimeout: cmp.Or(time.Duration(c.SuspendSeconds)*time.Second, defaultSuspendTimeout),
		NeverSuspends:  c.SuspendSeconds < 0,
	}, nil
}

const (
	// ownCheckDuration covers the queries of one check and the closing of its connection.
	ownCheckDuration = 30 * time.Second
	// suspendDelay is how much later than its timeout dbbot expects a compute to be suspended.
	suspendDelay = 2 * time.Minute
	// seenUseTTL is how long checks continue after one has seen the application at work. It includes the next check.
	seenUseTTL = 90 * time.Second
)

// AllowsCheck reports whether somebody else has used the compute since dbbot's last check. Every query restarts the
// compute's timeout, so dbbot must not take its own check for use.
//
// LastActiveAt may move only every 15 minutes (https://github.com/neondatabase/neon/issues/11540). So there are two more
// signs of use: a check has seen the application at work (useSeenAt), or the compute is still active after its timeout.
func (a Activity) AllowsCheck(lastCheckAt, useSeenAt, now time.Time) bool {
	switch {
	case !a.IsActive || a.NeverSuspends:
		return a.IsActive
	case now.Sub(useSeenAt) < seenUseTTL:
		return true
	case a.isPausing(now):
		return a.LastActiveAt.Sub(lastCheckAt) > ownCheckDuration+min(a.SuspendTimeout, defaultSuspendTimeout)
	}
	return a.LastActiveAt.Sub(lastCheckAt) > ownCheckDuration || now.Sub(lastCheckAt) >= a.SuspendTimeout+suspendDelay
}

// IsSeenInUse judges the time since the application's last statement, as a check has read it from the server.
func (a Activity) IsSeenInUse(unusedFor time.Duration, now time.Time) bool {
	return unusedFor == 0 || unusedFor < time.Minute && !a.isPausing(now)
}

// isPausing is true at the start of each hour, when only sure signs of use count. Neon may record a check late, and another
// installation of dbbot may check the same compute. An unused compute is then suspended, even if checks looked like use.
func (a Activity) isPausing(now time.Time) bool {
	return now.Sub(now.Truncate(time.Hour)) < a.SuspendTimeout+suspendDelay
}
