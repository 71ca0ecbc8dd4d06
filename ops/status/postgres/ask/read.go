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
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// readTimeout ends a read that never gets its turn, or whose server answers very slowly.
const readTimeout = 2 * time.Minute

type Read struct {
	done chan struct{}

	mu          sync.Mutex // guards what the queries store, too
	outcome     Outcome
	isAbandoned bool // the only caller has returned with the answers, which must not change any more
}

type Outcome struct {
	Start      time.Time
	Took       time.Duration // until the last query was answered, or until the caller stopped waiting
	RoundTrip  time.Duration // of the network, without the login and the queries
	Incomplete bool          // the caller stopped waiting first: some answers may be missing
	Down       *ops.Error    // why the database could not be read at all; nil if it answered
}

// Run runs queries in one round trip. It never fails: a query without an answer stores a fault. If ctx ends first, dbbot
// still receives the answers and drops them. Otherwise it would lose the connection, which may be the last free slot.
func (d *Database) Run(ctx context.Context, role Role, queries []Query) Outcome {
	r := d.StartRead(role, queries, func(Outcome) {})
	defer r.updateUnlessAbandoned(func() { r.isAbandoned = true })
	return r.Await(ctx, func() {})
}

// StartRead runs queries in the background, because the caller may return early and others may join. No two queries store their
// answers at the same time. StartRead calls finish at the end, before those who await the read return.
func (d *Database) StartRead(role Role, queries []Query, finish func(Outcome)) *Read {
	outcome := Outcome{Start: time.Now(), Incomplete: true, Down: d.Reader.notQueriedError()}
	r := &Read{done: make(chan struct{}), outcome: outcome}
	storeFault(queries, NotReadError())
	d.client.activeReads.Add(1)
	go func() {
		defer d.client.activeReads.Done()
		defer close(r.done)
		defer d.recoverPanic(r.setDown)
		defer r.updateUnlessAbandoned(func() {
			r.outcome.Took, r.outcome.Incomplete = time.Since(r.outcome.Start), false
			finish(r.outcome)
		})
		ctx, cancel := context.WithTimeout(d.client.lifetime, readTimeout)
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

func (r *Read) setDown(fault *ops.Error) { r.updateUnlessAbandoned(func() { r.outcome.Down = fault }) }

// Await returns when the read has finished or when ctx ends. Before, it calls copyAnswers while no query stores its answer.
func (r *Read) Await(ctx context.Context, copyAnswers func()) Outcome {
	select {
	case <-r.done:
	case <-ctx.Done():
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	copyAnswers()
	outcome := r.outcome
	if outcome.Incomplete {
		outcome.Took = time.Since(outcome.Start)
	}
	return outcome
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
	endTurn := d.server.waitForTurn(ctx, d.Reader.Config.AnswerTimeout)
	defer endTurn()

	conn, release, err := d.acquire(ctx, role)
	if fault, isDown := errors.AsType[*ops.Error](err); isDown {
		r.setDown(fault)
	}
	if err != nil {
		return
	}
	defer release()
	if ctx.Err() != nil {
		return // the outcome says already that the database was not read
	}

	answerCount := 0
	err = conn.run(ctx, queries, func(q Query, answer []byte, err error) {
		answerCount++
		r.updateUnlessAbandoned(func() {
			r.outcome.Down, r.outcome.RoundTrip = nil, conn.roundTrip
			d.storeAnswer(conn, q, answer, err)
		})
	})
	if err != nil {
		r.updateUnlessAbandoned(func() { d.storeReadError(r, conn, queries[answerCount:], err) })
		return
	}
	d.server.finishedReads.Add(1)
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

// storeReadError stores why the connection failed: for the whole database if it had not answered yet or hangs, otherwise for
// the queries without an answer.
func (d *Database) storeReadError(r *Read, conn *Conn, unanswered []Query, err error) {
	fault := conn.ExplainError(err)
	switch {
	case r.outcome.Down != nil:
		r.outcome.Down = fault
	case errors.Is(err, errConnSilent):
		r.outcome.Down = conn.stoppedAnsweringError()
	default:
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
	if len(queries) == 0 {
		return
	}
	endTurn := d.server.waitForTurn(ctx, d.Owner.Config.AnswerTimeout)
	defer endTurn()

	if d.Owner.acquire(ctx) != nil {
		return
	}
	defer d.releaseKept(d.Owner)
	err := d.Owner.run(ctx, queries, func(q Query, answer []byte, err error) {
		r.updateUnlessAbandoned(func() { q.Store(d.Owner, answer, err) })
	})
	if err != nil {
		setFault(d.Owner.ExplainError(err))
	}
}
