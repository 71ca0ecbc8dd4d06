package clock

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestHoldWithoutCardIsToldOnceAcrossRestarts(t *testing.T) {
	n := newSchedulerFixture(t, func(d *BackupSettings) { d.Schedule = nil })
	n.GatedDatabases = []GatedDatabase{{Target: orders, Gates: []string{release.StatusGate}}}
	expired := release.Request{ID: 15, State: approval.Expired}

	for _, tt := range []struct {
		name, commits string
		request       release.Request
		want          string // empty if nobody is told
	}{
		{"a card is expected", "a", release.Request{}, ""},
		{"its request expires", "a", expired, "C0ORDERS: 1 release waits for orders"},
		{"nothing changes", "a", expired, ""},
		{"a hotfix follows", "b a", expired, "b is merged, but cannot go live yet. Request #15 expired."},
		{"both still wait", "b a", expired, ""},
		{"a bot merges", "bot b a", expired, "update: 3 releases wait"},
		{"it is rejected", "b a", release.Request{ID: 16, State: approval.Rejected}, "C0ORDERS: 2 releases wait"},
		{"it is reverted", "", release.Request{}, "update: Releases no longer wait for orders"},
		{"nothing waits", "", release.Request{}, ""},
		{"another card is expected", "c", release.Request{}, ""},
		{"that card does not come", "c", release.Request{}, "C0ORDERS: 1 release waits for orders"},
	} {
		decision := release.Decision{
			Hold: release.PendingMigration, Names: []string{"2_tax"}, Request: tt.request,
			Since: testStart, Next: release.RequestOrRevert,
		}
		var gate release.Gate
		for id := range strings.FieldsSeq(tt.commits) {
			gate.Waiting = append(gate.Waiting, release.WaitingCommit{
				ID: id, IsByBot: id == "bot", Decision: decision,
			})
		}
		setGate := func(r *release.Record, _ time.Time) { r.SetGate(release.StatusGate, gate) }
		testkit.FailOnError(t, release.Records.Update(t.Context(), n.fakeStateDB, "orders", setGate))

		n.restart()
		got := n.advanceAndTick(t, maxCardDelay)
		if strings.Contains(got, "bot is merged") {
			t.Errorf("%s: messages = %q, want no reply to a bot", tt.name, got)
		}
		if (got == "") != (tt.want == "") || !strings.Contains(got, tt.want) {
			t.Errorf("%s: messages = %q, want %q", tt.name, got, tt.want)
		}
	}
}
