package slack

import "time"

// reserveWorker calls proceed with a reserved slot of the workers, or else refuse. It does not block.
//
// An ack is much quicker than an answer, so a burst takes all slots although the workers free one every few
// milliseconds. The action then waits for a slot before its ack. It does not wait if the workers have accepted nothing
// for slotTimeout, because then they hang.
func (r *receiver) reserveWorker(proceed, refuse func()) {
	if r.workers.tryReserveSlot() {
		proceed()
		return
	}

	deadline := r.workers.lastReservation().Add(r.client.limits.slotTimeout)
	if time.Now().After(deadline) || !r.waiters.tryReserveSlot() {
		refuse()
		return
	}

	r.waiters.submit(func() {
		if r.workers.reserveSlotBefore(deadline) {
			proceed()
		} else {
			refuse()
		}
	})
}
