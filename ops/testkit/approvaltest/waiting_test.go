package approvaltest

import (
	"errors"
	"time"

	"github.com/dbbot/dbbot/ops/rules/approval"
)

var waitingChecks = []contractCheck{
	{"one request runs at a time on a database, under any of its names", func(b *storeTest) {
		first := b.createRunning()
		second := b.createClaimed(withDatabaseName("orders-by-another-name"))
		for range 2 {
			_, err := b.Peer.UpdateRequest(b.Context(), second.ID, startRun(second))
			if busy, is := errors.AsType[*approval.BusyError](err); !is || busy.RunningRequest != first.ID {
				b.Fatalf("got %v, want busy with %s", err, first.ID)
			}
		}
		b.checkUnchanged(second)
		b.checkEvents(second.ID, approval.EventRequested, approval.EventClaimed)

		b.updateRequest(first.ID, func(r approval.Request, now time.Time) (approval.Transition, error) { return r.TakeOver(9, now) })
		b.updateRequest(first.ID, finishRun(b.findRequest(first.ID), approval.Succeeded))
		b.updateRequest(second.ID, startRun(second))
	}},
	{"different databases do not wait for one another", func(b *storeTest) {
		b.createRunning()
		b.createRunning(onDatabase("billing"))
		b.createRunning(func(r *approval.Request) { r.DatabaseIdentity.System = "7999999999999999999" })
	}},
	{"cancel and terminate neither wait nor block", func(b *storeTest) {
		runs := b.createRunning()
		waits := b.createClaimed()
		waits = b.updateRequest(waits.ID, waitFor(waits, runs.ID))
		for _, command := range []string{"cancel", "terminate"} {
			signal := b.createRunning(func(r *approval.Request) { r.Command = command })
			b.Work(b)
			b.updateRequest(signal.ID, finishRun(signal, approval.Succeeded))
			b.checkQueuedRuns() // the first run has not ended
		}
		signal := b.createRunning(func(r *approval.Request) { r.Command = "terminate" })
		b.Work(b)
		b.updateRequest(runs.ID, finishRun(runs, approval.Succeeded))
		b.checkQueuedRuns(waits.ID)
		waits = b.updateRequest(waits.ID, claimBy(8))
		b.updateRequest(waits.ID, startRun(waits))
		last := b.createClaimed()
		_, err := b.Peer.UpdateRequest(b.Context(), last.ID, startRun(last))
		if busy, is := errors.AsType[*approval.BusyError](err); !is || busy.RunningRequest != waits.ID {
			b.Errorf("got %v, want busy with %s", err, waits.ID)
		}
		b.updateRequest(signal.ID, finishRun(signal, approval.Succeeded))
	}},
	{"of parallel starts on one database, one succeeds", func(b *storeTest) {
		held := make([]approval.Request, 6)
		for i := range held {
			held[i] = b.createClaimed()
		}
		errs := b.runParallel(len(held), func(i int, s approval.Store) error {
			_, err := s.UpdateRequest(b.Context(), held[i].ID, startRun(held[i]))
			return err
		})
		var winner approval.RequestID
		for i, err := range errs {
			if err == nil && winner != 0 {
				b.Fatalf("%s and %s both run, want one", winner, held[i].ID)
			} else if err == nil {
				winner = held[i].ID
			}
		}
		for i, err := range errs {
			if busy, is := errors.AsType[*approval.BusyError](err); err != nil && (!is || busy.RunningRequest != winner) {
				b.Errorf("%s: %v, want busy with %s", held[i].ID, err, winner)
			}
		}
		if winner == 0 {
			b.Errorf("no start succeeded, want one: %v", errs)
		}
	}},
	{"the end of a run queues only the oldest waiting request", func(b *storeTest) {
		runs := b.createRunning()
		older, younger := b.createClaimed(), b.createClaimed()
		elsewhere := b.createClaimed(onDatabase("billing"))
		for _, r := range []approval.Request{younger, older} {
			if r = b.updateRequest(r.ID, waitFor(r, runs.ID)); r.WaitsFor != runs.ID || r.WorkerID != 0 {
				b.Errorf("%s waits for %s, worker %d; want %s and no worker", r.ID, r.WaitsFor, r.WorkerID, runs.ID)
			}
		}
		b.Work(b)
		b.updateRequest(elsewhere.ID, startRun(elsewhere))
		b.updateRequest(elsewhere.ID, finishRun(elsewhere, approval.Failed))
		b.checkQueuedRuns()
		b.updateRequest(runs.ID, finishRun(runs, approval.Interrupted))
		b.checkQueuedRuns(older.ID)

		older = b.updateRequest(older.ID, claimBy(8))
		older = b.updateRequest(older.ID, startRun(older))
		b.checkQueuedRuns()
		b.updateRequest(older.ID, finishRun(older, approval.Succeeded))
		b.checkQueuedRuns(younger.ID)
	}},
	{"a request that ends before its start queues the next one", func(b *storeTest) {
		runs := b.createRunning()
		next, last := b.createClaimed(), b.createClaimed()
		b.updateRequest(next.ID, waitFor(next, runs.ID))
		b.updateRequest(last.ID, waitFor(last, runs.ID))
		b.updateRequest(runs.ID, finishRun(runs, approval.Succeeded))
		next = b.updateRequest(next.ID, claimBy(8))
		b.Work(b)
		b.updateRequest(next.ID, func(r approval.Request, now time.Time) (approval.Transition, error) {
			return r.Invalidate(next.Fence, "The session is gone.", now)
		})
		b.checkQueuedRuns(last.ID)
	}},
	{"withdrawing a waiting request queues nothing", func(b *storeTest) {
		runs := b.createRunning()
		older, younger := b.createClaimed(), b.createClaimed()
		b.updateRequest(older.ID, waitFor(older, runs.ID))
		b.updateRequest(younger.ID, waitFor(younger, runs.ID))
		b.Work(b)
		b.updateRequest(younger.ID, func(r approval.Request, now time.Time) (approval.Transition, error) { return r.Withdraw(ana, now) })
		b.checkQueuedRuns()
	}},
	{"waiting for an ended request queues the request at once", func(b *storeTest) {
		runs, late := b.createRunning(), b.createClaimed()
		b.updateRequest(runs.ID, finishRun(runs, approval.Succeeded))
		b.Work(b)
		b.updateRequest(late.ID, waitFor(late, runs.ID))
		b.checkQueuedRuns(late.ID)
	}},
}
