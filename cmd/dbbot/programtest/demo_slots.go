package programtest

import (
	"runtime"
	"testing"
)

// demoSlots limits the demos that run together. Each has constant traffic, so more would starve each other.
var demoSlots = make(chan struct{}, max(2, runtime.NumCPU()/2))

// ReserveDemoSlot waits until the test may start a demo. The slot is free again when the test ends.
func ReserveDemoSlot(t testing.TB) {
	demoSlots <- struct{}{}
	t.Cleanup(func() { <-demoSlots })
}
