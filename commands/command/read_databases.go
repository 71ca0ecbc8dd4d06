package command

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres"
)

const (
	// lateResultTimeout is for reads that end with their context, and then still have to return what they know.
	lateResultTimeout = 100 * time.Millisecond
	// maxReadsWithoutQueue is how many databases of one server the reader reads at the same time.
	maxReadsWithoutQueue = 8
	// maxRetriesPerServer is how many databases of one server are read again at the same time. It leaves room for other
	// reads, so that a retry does not spend its time in the queue again.
	maxRetriesPerServer = maxReadsWithoutQueue / 2
	// maxUnreadRetries is enough to outlast the reads that still wait in the queue of the server.
	maxUnreadRetries = 15
	// maxSlowRetries is small, because a database may be slow for a reason of its own.
	maxSlowRetries = 2
)

// ReadProgress has the results of one question about several databases. A server allows only a few reads at a time, so
// the time for an answer may be too short for all its databases. The caller can then ask the question again with
// WaitForAll, which reads only what is missing.
type ReadProgress struct {
	mu      sync.Mutex
	results map[any]any  // resultKey[A] to A
	unread  map[any]bool // the keys of the results that say "not read"
	// hasReturnedPartial stays true if a late result arrives after ReadDatabases has returned.
	hasReturnedPartial bool
}

type resultKey[A any] struct{ target ops.Target }

// readOptions travel in the context, so that commands pass them on without knowing them.
type readOptions struct {
	progress *ReadProgress
	waitCtx  context.Context // limits the wait for all databases; nil if the answer must be in time
}

type readOptionsKey struct{}

func NewReadProgress() *ReadProgress {
	return &ReadProgress{results: map[any]any{}, unread: map[any]bool{}}
}

// AnswerInTime returns a context with which ReadDatabases returns what has arrived when its time is over.
func (rp *ReadProgress) AnswerInTime(ctx context.Context) context.Context {
	return context.WithValue(ctx, readOptionsKey{}, readOptions{progress: rp})
}

// WaitForAll returns a context with which ReadDatabases waits for all databases, until waitCtx ends. The timeout of
// ctx limits only what a command reads besides.
func (rp *ReadProgress) WaitForAll(ctx, waitCtx context.Context) context.Context {
	return context.WithValue(ctx, readOptionsKey{}, readOptions{progress: rp, waitCtx: waitCtx})
}

// WasPartial reports whether ReadDatabases had too little time for a database, or is still reading one.
func (rp *ReadProgress) WasPartial() bool {
	rp.mu.Lock()
	defer rp.mu.Unlock()
	return rp.hasReturnedPartial || len(rp.unread) > 0
}

// RenewTimeout returns the context for what a command reads after ReadDatabases. If the caller waits for all databases,
// they may have used up the time of ctx, so the result has a new StatusTimeout.
func RenewTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if options, _ := ctx.Value(readOptionsKey{}).(readOptions); options.waitCtx != nil {
		ctx = context.WithValue(options.waitCtx, readOptionsKey{}, options)
	}
	return context.WithTimeout(ctx, StatusTimeout)
}

// DatabaseRead says how to read a result of type A from one database.
type DatabaseRead[A any] struct {
	Read func(context.Context, ops.Target) A
	// Header returns the header inside a result.
	Header func(*A) *postgres.ReportHeader
}

// ReadDatabases reads the targets in parallel and returns one result for each, in their order. The header of a database
// for which the time was too short has the cause postgres.ErrNotQueried. See ReadProgress for how to get the rest.
func ReadDatabases[A any](ctx context.Context, targets []ops.Target, read DatabaseRead[A]) []A {
	options, hasOptions := ctx.Value(readOptionsKey{}).(readOptions)
	if !hasOptions {
		options.progress = NewReadProgress()
	}
	r := parallelRead[A]{DatabaseRead: read, progress: options.progress}

	newTargets := ops.Filter(targets, r.addUnreadIfNew)
	leavesLateReads := hasOptions && options.waitCtx == nil && len(targets) > 1
	r.readOnce(ctx, newTargets, leavesLateReads)

	if options.waitCtx != nil {
		r.readMissing(options.waitCtx, targets)
	}

	results := ops.Map(targets, r.loadResult)
	lacksTime := func(result A) bool {
		header := *read.Header(&result)
		isIncomplete := header.Down == nil && header.Incomplete
		return isUnread(header) || isIncomplete && len(targets) > maxReadsWithoutQueue
	}
	if slices.ContainsFunc(results, lacksTime) {
		r.progress.mu.Lock()
		defer r.progress.mu.Unlock()
		r.progress.hasReturnedPartial = true
	}
	return results
}

// ReadReports is ReadDatabases for reports.
func ReadReports(ctx context.Context, targets []ops.Target, read func(context.Context, ops.Target) Report) []Report {
	header := func(r *Report) *postgres.ReportHeader { return &r.ReportHeader }
	return ReadDatabases(ctx, targets, DatabaseRead[Report]{Read: read, Header: header})
}

// parallelRead is one call of ReadDatabases.
type parallelRead[A any] struct {
	DatabaseRead[A]
	progress *ReadProgress
}

// addUnreadIfNew stores the result "not read yet" for a target that has no result, and then returns true.
func (p parallelRead[A]) addUnreadIfNew(target ops.Target) bool {
	p.progress.mu.Lock()
	_, exists := p.progress.results[resultKey[A]{target}]
	p.progress.mu.Unlock()
	if exists {
		return false
	}

	var result A
	fault := &ops.Error{
		Message: ops.PrintableName(target.Database) + " was not read in time.",
		Hint:    "Refresh to try again.",
		Cause:   postgres.ErrNotQueried,
	}
	*p.Header(&result) = postgres.ReportHeader{Target: target, At: time.Now(), Down: fault}
	p.storeResult(target, result)
	return true
}

// storeResult never replaces a result by one that says "not read".
func (p parallelRead[A]) storeResult(target ops.Target, result A) {
	p.progress.mu.Lock()
	defer p.progress.mu.Unlock()
	key := resultKey[A]{target}
	_, exists := p.progress.results[key]
	switch {
	case !isUnread(*p.Header(&result)):
		p.progress.results[key] = result
		delete(p.progress.unread, key)
	case !exists || p.progress.unread[key]:
		p.progress.results[key] = result
		p.progress.unread[key] = true
	}
}

func (p parallelRead[A]) loadResult(target ops.Target) A {
	p.progress.mu.Lock()
	defer p.progress.mu.Unlock()
	result, _ := p.progress.results[resultKey[A]{target}].(A)
	return result
}

func (p parallelRead[A]) loadHeader(target ops.Target) postgres.ReportHeader {
	return *p.Header(new(p.loadResult(target)))
}

// readOnce reads all targets at the same time. With leavesLateReads, one read that ignores its context cannot delay the
// results of the others.
func (p parallelRead[A]) readOnce(ctx context.Context, targets []ops.Target, leavesLateReads bool) {
	ctx, cancel := RenewTimeout(ctx)
	defer cancel()
	panics := make(chan any, len(targets))
	for _, target := range targets {
		go func() { panics <- ops.CapturePanic(func() { p.storeResult(target, p.Read(ctx, target)) }) }()
	}

	tooLate := make(chan struct{})
	if leavesLateReads {
		stop := context.AfterFunc(ctx, func() { time.AfterFunc(lateResultTimeout, func() { close(tooLate) }) })
		defer stop()
	}
	for range targets {
		select {
		case text := <-panics:
			if text != nil {
				panic(text)
			}
		case <-tooLate:
			return
		}
	}
}

// readMissing reads again what is missing: all servers at the same time, and a few databases of each.
func (p parallelRead[A]) readMissing(ctx context.Context, targets []ops.Target) {
	targetsByServer := map[string][]ops.Target{}
	for _, target := range targets {
		server := p.loadHeader(target).ServerAddress
		targetsByServer[server] = append(targetsByServer[server], target)
	}

	var workers []func()
	for _, neighbours := range targetsByServer {
		queue := make(chan ops.Target, len(neighbours))
		for _, target := range neighbours {
			queue <- target
		}
		close(queue)

		work := func() {
			for target := range queue {
				p.retryUntilComplete(ctx, target, neighbours)
			}
		}
		workers = append(workers, slices.Repeat([]func(){work}, maxRetriesPerServer)...)
	}
	ops.RunParallel(workers...)
}

// retryUntilComplete reads one database again. neighbours are all targets on its server, including itself.
func (p parallelRead[A]) retryUntilComplete(ctx context.Context, target ops.Target, neighbours []ops.Target) {
	unreadRetries, slowRetries := 0, 0
	for ctx.Err() == nil && unreadRetries < maxUnreadRetries {
		header := p.loadHeader(target)
		needsSlowRetry := slowRetries < maxSlowRetries && p.mayBeSlowedByNeighbours(header, neighbours)
		if !isUnread(header) && !needsSlowRetry {
			return
		}

		readCtx, cancel := context.WithTimeout(ctx, StatusTimeout)
		result := p.Read(readCtx, target)
		cancel()
		p.storeResult(target, result)
		if isUnread(*p.Header(&result)) {
			unreadRetries++
		} else {
			slowRetries++
		}
	}
}

// mayBeSlowedByNeighbours reports whether the reads of other databases may be why a database answered only in part, or
// not at all although its server works.
func (p parallelRead[A]) mayBeSlowedByNeighbours(header postgres.ReportHeader, neighbours []ops.Target) bool {
	if header.Down == nil {
		return header.Incomplete && len(neighbours) > 1
	}
	hasAnswered := func(target ops.Target) bool { return p.loadHeader(target).Down == nil }
	return len(neighbours) > maxReadsWithoutQueue && slices.ContainsFunc(neighbours, hasAnswered)
}

func isUnread(header postgres.ReportHeader) bool { return Report{ReportHeader: header}.isUnread() }
