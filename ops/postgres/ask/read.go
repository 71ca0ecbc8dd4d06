package ask

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

// drainTimeout limits how long a read may go on after its answer timeout. If dbbot broke the read off, it would lose the
// connection, which may be the last free slot. The limit is longer than the statement timeouts of all sections that were ever
// slow.
const drainTimeout = 8 * time.Second

type Read struct {
	start        time.Time
	done         chan struct{}
	conn         *Conn // knows the timeouts
	notReadFault *ops.Error

	mu           sync.Mutex // guards what the queries store, too
	down         *ops.Error
	took         time.Duration
	connectStart time.Time // when the read first asked the server for a connection
	lastAnswerAt time.Time // zero if there is no answer yet
	isAbandoned  bool      // the only caller has returned with the answers, which must not change any more
}

type Outcome struct {
	Start      time.Time
	Took       time.Duration // until the last query was answered, or until the timeout
	Incomplete bool          // the timeout came first: some answers may be missing
	Down       *ops.Error    // why the database could not be read at all; nil if it answered
}

// Run runs queries in one round trip. It never fails, and never takes longer than the answer timeout or ctx: a query without an
// answer stores a fault. dbbot still receives later answers and drops them, so that the connection survives a few slow queries.
func (d *Database) Run(ctx context.Context, role Role, queries []Query) Outcome {
	r := d.StartRead(role, queries, func(Outcome) {})
	defer r.updateUnlessAbandoned(func() { r.isAbandoned = true })
	return r.Await(ctx, func() {})
}

// StartRead runs queries in the background, because the caller may return early and others may join. No two queries store their
// answers at the same time. StartRead calls finish at the end, before those who await the read return.
func (d *Database) StartRead(role Role, queries []Query, finish func(Outcome)) *Read {
	r := &Read{start: time.Now(), done: make(chan struct{}), conn: d.Reader, notReadFault: d.Reader.noAnswerError(stageWaiting)}
	r.down = r.notReadFault
	storeFault(queries, NotReadError())
	d.client.activeReads.Add(1)
	go func() {
		defer d.client.activeReads.Done()
		defer close(r.done)
		defer d.recoverPanic(r.setDown)
		defer r.updateUnlessAbandoned(func() {
			r.took = time.Since(r.start)
			finish(Outcome{Start: r.start, Took: r.took, Down: r.down})
		})
		ctx, cancel := context.WithTimeout(d.client.lifetime, r.conn.Config.AnswerTimeout+drainTimeout)
		defer cancel()
		d.runAsPermitted(ctx, r, role, queries)
	}()
	return r
}

func storeFault(queries []Query, fault *ops.Error) {
	for _, q := range queries {
		q.Store(nil, nil, fault)
	}
}

// recoverPanic is deferred in every goroutine of a read, whose panics nobody else could recover. It logs the panic and passes a
// fault with the log's reference to setFault.
func (d *Database) recoverPanic(setFault func(*ops.Error)) {
	p := recover()
	if p == nil {
		return
	}
	reference := ops.NewReference()
	d.Log.Error("panic while a database was read", "database", d.Reader.Config.DisplayName, "reference", reference,
		"panic", ops.Redact(fmt.Sprint(p)), "stack", ops.Redact(string(debug.Stack())))
	explained := ops.ExplainError(errors.New("panic"), reference)
	setFault(&ops.Error{Message: explained.Message, Hint: explained.Hint})
}

func (r *Read) setDown(fault *ops.Error) { r.updateUnlessAbandoned(func() { r.down = fault }) }

// Await returns when the read has finished, when the answer timeout is over or when ctx ends. Before, it calls copyAnswers while no
// query stores its answer.
func (r *Read) Await(ctx context.Context, copyAnswers func()) Outcome {
	select {
	case <-r.done:
	case <-time.After(time.Until(r.answerTimeoutStart().Add(r.conn.Config.AnswerTimeout))):
	case <-ctx.Done():
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	copyAnswers()
	outcome := Outcome{Start: r.start, Took: r.took, Down: r.down}
	if r.took == 0 {
		outcome.Took, outcome.Incomplete = time.Since(r.start), true
		if r.down != nil && time.Since(r.connectStart) < r.conn.dialTimeout() { // the server still has time to answer
			outcome.Down = r.notReadFault
		}
		if r.down == nil && time.Since(r.lastAnswerAt) > maxAnswerGap {
			outcome.Down = r.conn.stoppedAnsweringError()
		}
	}
	return outcome
}

// maxAnswerGap is the longest time between two answers of a working server, because it ends each query after StatementTimeout.
const maxAnswerGap = StatementTimeout + 300*time.Millisecond

// answerTimeoutStart is the time from which the answer timeout counts. Somebody who joins while other databases of the server are
// read first waits for the full time again.
func (r *Read) answerTimeoutStart() time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case time.Since(r.start) < r.conn.Config.AnswerTimeout:
		return r.start
	case r.connectStart.IsZero():
		return time.Now()
	}
	return r.connectStart
}

// updateUnlessAbandoned makes a change, unless the caller has returned with the answers already.
func (r *Read) updateUnlessAbandoned(change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.isAbandoned {
		change()
	}
}

// runAsPermitted runs queries as a role. If the reading role may not run the queries that MayNeedOwner, runAsPermitted runs them as
// the owner: the first time afterwards, and later at the same time as the rest.
func (d *Database) runAsPermitted(ctx context.Context, r *Read, role Role, queries []Query) {
	permitted, denied := d.splitByPermission(queries)
	var reads sync.WaitGroup
	reads.Go(func() { d.runQueries(ctx, r, role, permitted) })
	reads.Go(func() { d.runDeniedAsOwner(ctx, r, denied) })
	reads.Wait()
	_, deniedNow := d.splitByPermission(queries)
	if len(denied) == 0 {
		d.runDeniedAsOwner(ctx, r, deniedNow)
	}
}

// splitByPermission separates the queries that the reading role may run from those that only the owner may run.
func (d *Database) splitByPermission(queries []Query) (permitted, denied []Query) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, q := range queries {
		if q.MayNeedOwner && d.isReaderDenied {
			denied = append(denied, q)
		} else {
			permitted = append(permitted, q)
		}
	}
	return permitted, denied
}

func (d *Database) runQueries(ctx context.Context, r *Read, role Role, queries []Query) {
	defer d.recoverPanic(r.setDown)
	if d.server.readSlots.Acquire(ctx, 1) != nil {
		return // the outcome says already that dbbot had no time for this database
	}
	defer d.server.readSlots.Release(1)
	r.updateUnlessAbandoned(func() { r.down, r.connectStart = d.Reader.noAnswerError(stageQueued), time.Now() })
	conn, release, err := d.acquire(ctx, role)
	if err != nil {
		return
	}
	defer release()
	answerCount := 0
	setStage := func(reached stage) { r.setDown(conn.noAnswerError(reached)) }
	err = conn.run(ctx, queries, setStage, func(q Query, answer []byte, err error) {
		answerCount++
		r.updateUnlessAbandoned(func() {
			r.down, r.lastAnswerAt = nil, time.Now()
			d.storeAnswer(conn, q, answer, err)
		})
	})
	if err != nil {
		r.updateUnlessAbandoned(func() { d.storeReadError(r, queries[answerCount:], err) })
	}
}

// storeAnswer passes an answer to its query, and remembers whether the reading role may run such queries. It drops an
// answer that the owner's will replace.
func (d *Database) storeAnswer(conn *Conn, q Query, answer []byte, err error) {
	ownerCanHelp := q.MayNeedOwner && d.Owner != nil
	isDropped := ownerCanHelp && err == nil && q.IsOwnerBetter != nil && q.IsOwnerBetter(answer)
	if !isDropped {
		q.Store(conn, answer, err)
	}

	if isDropped || ownerCanHelp && connect.SQLState(err) == pgerrcode.InsufficientPrivilege {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.isReaderDenied = true
	}
}

// storeReadError stores why the connection failed: for the whole database if it had not answered yet, otherwise for the queries
// without an answer.
func (d *Database) storeReadError(r *Read, unanswered []Query, err error) {
	fault := d.Reader.ExplainError(err)
	if r.down != nil {
		r.down = fault
	} else {
		storeFault(unanswered, &ops.Error{Message: "not read: the connection was lost", Hint: fault.Hint, Cause: err})
	}
	wasClosed := d.client.lifetime.Err() != nil
	if !wasClosed {
		d.Log.Warn("database not read", "database", d.Reader.Config.DisplayName, "sections", len(unanswered), "error", ops.Redact(err.Error()))
	}
}

func (d *Database) runDeniedAsOwner(ctx context.Context, r *Read, queries []Query) {
	setFault := func(fault *ops.Error) { r.updateUnlessAbandoned(func() { storeFault(queries, fault) }) }
	defer d.recoverPanic(setFault)
	if len(queries) == 0 || d.server.readSlots.Acquire(ctx, 1) != nil {
		return
	}
	defer d.server.readSlots.Release(1)
	if d.Owner.acquire(ctx) != nil {
		return
	}
	defer d.releaseKept(d.Owner)
	err := d.Owner.run(ctx, queries, func(stage) {}, func(q Query, answer []byte, err error) {
		r.updateUnlessAbandoned(func() { q.Store(d.Owner, answer, err) })
	})
	if err != nil {
		setFault(d.Owner.ExplainError(err))
	}
}
