package dump

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"
)

var (
	errStoreStalled = errors.New("the store accepts no more data")
	errServerSilent = errors.New("the server sends no more data")
)

// dumpMonitor detects a server that sends no data and a store that accepts none. Without it, pg_dump would wait for
// ever and keep its locks.
type dumpMonitor struct {
	timeouts           timeouts
	inventoryRead      onceEvent    // pg_dump may begin
	snapshotImported   onceEvent    // by pg_dump
	dumpEnded          onceEvent    // pg_dump has ended
	storeWriteSince    atomic.Int64 // start of the current write to the store, in nanoseconds; 0: no write is in progress
	lastServerActivity atomic.Int64 // when the server last sent something, in nanoseconds

	mu            sync.Mutex
	startedTables []string // tables that pg_dump has begun to copy since the last call of takeStartedTables
}

func (b *backupRun) newMonitor() *dumpMonitor {
	m := &dumpMonitor{timeouts: b.timeouts, inventoryRead: newOnceEvent(), snapshotImported: newOnceEvent(), dumpEnded: newOnceEvent()}
	m.markServerActive()
	return m
}

// onceEvent is an event that happens once. Goroutines wait for it with done.
type onceEvent struct {
	once *sync.Once
	done chan struct{}
}

func newOnceEvent() onceEvent { return onceEvent{&sync.Once{}, make(chan struct{})} }

func (o onceEvent) fire() { o.once.Do(func() { close(o.done) }) }

func (d *dumpMonitor) markServerActive() { d.lastServerActivity.Store(time.Now().UnixNano()) }

func (d *dumpMonitor) trackServerActivity(w io.Writer) io.Writer {
	return writerFunc(func(p []byte) (int, error) {
		defer d.markServerActive() // after the write, so that the store's time does not count as silence of the server
		return w.Write(p)
	})
}

// trackStoreWrites returns a writer that measures how long the store needs for a write.
func (d *dumpMonitor) trackStoreWrites(w io.Writer) io.Writer {
	return writerFunc(func(p []byte) (int, error) {
		d.storeWriteSince.Store(time.Now().UnixNano())
		defer d.storeWriteSince.Store(0)
		return w.Write(p)
	})
}

// cancelOnStall calls cancel if the server or the store stalls, until the caller calls stopWatching.
func (d *dumpMonitor) cancelOnStall(cancel context.CancelCauseFunc) (stopWatching func()) {
	stopRequest, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		ticker := time.Tick(min(d.timeouts.storeStall, d.timeouts.serverSilence) / 4)
		for {
			select {
			case <-stopRequest:
				return
			case now := <-ticker:
				if cause := d.findStall(now.UnixNano()); cause != nil {
					cancel(cause)
				}
			}
		}
	}()
	return func() { close(stopRequest); <-stopped }
}

func (d *dumpMonitor) findStall(now int64) error {
	writeSince := d.storeWriteSince.Load()
	switch {
	case writeSince != 0 && now-writeSince > d.timeouts.storeStall.Nanoseconds():
		return errStoreStalled
	case writeSince == 0 && now-d.lastServerActivity.Load() > d.timeouts.serverSilence.Nanoseconds():
		return errServerSilent
	}
	return nil
}

// storeCancelTimeout is how long a store may take to react to a cancelled context.
const storeCancelTimeout = 10 * time.Second

// awaitStoreResult waits for the store's result. It gives up after completionTimeout, or after storeCancelTimeout if
// ctx has ended.
func awaitStoreResult(ctx context.Context, completionTimeout time.Duration, stored <-chan storeResult) (storeResult, error) {
	select {
	case result := <-stored:
		return result, nil
	case <-time.After(completionTimeout):
		return storeResult{}, errStoreStalled
	case <-ctx.Done():
	}
	select {
	case result := <-stored:
		return result, nil
	case <-time.After(storeCancelTimeout):
		return storeResult{}, context.Cause(ctx)
	}
}
