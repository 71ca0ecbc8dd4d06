package approvaltest

import (
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/rules/approval"
)

// Fixture is an empty store, and what a test needs to know about it beyond approval.Store.
type Fixture struct {
	Store approval.Store
	Peer  approval.Store   // the same data as another process sees them; default: Store
	Now   func() time.Time // the store's clock
	// Token returns a new button token for a request at one location.
	Token func(t testing.TB, id approval.RequestID, at ButtonLocation) string
	// Work returns the work that was queued since the last call, in order.
	Work func(t testing.TB) []approval.Work
	// Refused returns the codes of all refusals in the audit record, the oldest first. Events returns the transitions of one request.
	Refused func(t testing.TB) []string
	Events  func(t testing.TB, id approval.RequestID) []approval.Event
}

// contractCheck is one rule of the contract, with its test.
type contractCheck struct {
	name string
	test func(b *storeTest)
}

// runContract tests a store with the whole contract. open returns an empty store each time.
func runContract(t *testing.T, open func(t *testing.T) Fixture) {
	for _, c := range contractChecks() {
		t.Run(c.name, func(t *testing.T) { c.test(newStoreTest(t, open(t))) })
	}
}

func contractChecks() (checks []contractCheck) {
	for _, part := range [][]contractCheck{creatingChecks, updateChecks, racingChecks, buttonChecks, waitingChecks, reportingChecks, listingChecks, randomizedChecks} {
		checks = append(checks, part...)
	}
	return checks
}
