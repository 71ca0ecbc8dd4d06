package approvaltest

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/rules/approval"
)

func TestMemoryStoreMeetsApprovalStoreContract(t *testing.T) {
	runContract(t, func(*testing.T) Fixture {
		m := NewMemoryStore(newRisingClock())
		return newMemoryFixture(m, m)
	})
}

// newRisingClock returns a clock that never returns the same time twice, like those of successive transactions.
func newRisingClock() func() time.Time {
	var ticks atomic.Int64
	start := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	return func() time.Time { return start.Add(time.Duration(ticks.Add(1)) * time.Millisecond) }
}

// newMemoryFixture returns a Fixture that tests s and observes m, which is behind s.
func newMemoryFixture(m *MemoryStore, s approval.Store) Fixture {
	tokens := 0
	return Fixture{
		Store: s, Now: m.Now,
		Token: func(_ testing.TB, id approval.RequestID, at ButtonLocation) string {
			tokens++
			token := fmt.Sprintf("token-%d", tokens)
			m.BindToken(token, id, at)
			return token
		},
		Work: func(testing.TB) []approval.Work { return m.TakeWork() },
		Refused: func(testing.TB) (codes []string) {
			for _, r := range m.Refusals() {
				codes = append(codes, r.Code)
			}
			return codes
		},
		Events: func(_ testing.TB, id approval.RequestID) (events []approval.Event) {
			for _, transition := range m.Transitions() {
				if transition.After.ID == id {
					events = append(events, transition.Event)
				}
			}
			return events
		},
	}
}
