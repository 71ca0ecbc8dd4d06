package slack

import (
	"context"
	"sync/atomic"
	"testing"

	"pgregory.net/rapid"
)

// For any sizes, the pool never has more jobs than slots, runs every accepted job once, and is empty in the end.
func TestWorkerPoolLimitsJobsAndRunsEachOnce(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		workers, queue := rapid.IntRange(1, 4).Draw(t, "workers"), rapid.IntRange(0, 8).Draw(t, "queue")
		release := make(chan struct{})
		var ran atomic.Int32
		var panics atomic.Int32
		p := newWorkerPool(workers, queue, func(int) {}, func(any) { panics.Add(1) })
		accepted, bad := 0, int32(0)
		for _, panics := range rapid.SliceOfN(rapid.Bool(), 0, 20).Draw(t, "jobs, and which of them panic") {
			if !p.tryReserveSlot() {
				continue
			}
			accepted++
			if panics {
				bad++
			}
			p.submit(func() {
				<-release
				ran.Add(1)
				if panics {
					panic("boom")
				}
			})
		}
		if accepted > workers+queue {
			t.Fatalf("%d workers and a queue of %d took %d jobs, want no more than their sum", workers, queue, accepted)
		}
		p.refuseNewJobs()
		if p.tryReserveSlot() {
			t.Fatal("a closed pool reserved a slot, want a refusal")
		}
		close(release)
		if left := p.drain(context.Background()); left != 0 || int(ran.Load()) != accepted {
			t.Fatalf("%d of %d ran, %d left; want all to run", ran.Load(), accepted, left)
		}
		if panics.Load() != bad {
			t.Fatalf("%d panics were reported, want %d", panics.Load(), bad)
		}
		p.wait(context.Background())
	})
}

func TestWorkerPoolDrainEndsWithContext(t *testing.T) {
	t.Parallel()
	p := newWorkerPool(1, 1, func(int) {}, func(any) {})
	release := make(chan struct{})
	for range 2 {
		p.tryReserveSlot()
		p.submit(func() { <-release })
	}
	p.refuseNewJobs()
	over, cancel := context.WithCancel(t.Context())
	cancel()
	if left := p.drain(over); left != 2 {
		t.Errorf("%d left, want 2", left)
	}
	p.wait(over) // returns although the worker hangs
	close(release)
	p.wait(t.Context())
}
