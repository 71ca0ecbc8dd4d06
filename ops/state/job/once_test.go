package job

import (
	"fmt"
	"sync"
	"testing"

	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit"
)

// With two instances and many concurrent requests, each request runs exactly once.
func TestEachRequestRunsOnceAcrossTwoInstances(t *testing.T) {
	testkit.SkipIfShort(t)
	h := newEnvironment(t)
	one, two := h.startInstance(&fakeHandler{}), h.startInstance(&fakeHandler{})
	const many = 30
	ids := make([]approval.RequestID, many)
	var asking sync.WaitGroup
	for i := range ids {
		asking.Go(func() { ids[i] = h.createRequest([]*instance{one, two}[i%2], fmt.Sprint(i%10)) })
	}
	asking.Wait()
	by := map[int64]int{}
	for _, id := range ids {
		h.waitForState(one, id, approval.Succeeded)
		done := h.listEffects(one, id)
		if len(done) != 1 {
			t.Errorf("%s ran %d times, want 1", id, len(done))
			continue
		}
		by[done[0]]++
	}
	if by[one.WorkerID()] == 0 || by[two.WorkerID()] == 0 {
		t.Errorf("runs by worker = %v, want runs on both instances", by)
	}
}
