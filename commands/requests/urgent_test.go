package requests_test

import (
	"testing"

	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

func TestWaitingRunGivesWayToRepairsOfItsDatabase(t *testing.T) {
	shop := approval.DatabaseIdentity{System: "1", Database: "shop"}
	staging := approval.DatabaseIdentity{System: "2", Database: "shop"}
	for _, test := range []struct {
		command  string
		database approval.DatabaseIdentity
		waitsFor approval.RequestID
		want     approval.RequestID
	}{
		{"run", shop, 1, 2},
		{"undo", shop, 1, 2},
		{"migrate down", shop, 1, 2},
		{"restore rows", shop, 1, 2},
		{"restore over", shop, 1, 2},

		{"backup now", shop, 1, 0},
		{"migrate up", shop, 1, 0},
		{"terminate", shop, 0, 0},
		{"run", staging, 3, 0},
	} {
		other := approval.Request{ID: 2, Command: test.command, DatabaseIdentity: test.database}
		other.WaitsFor = test.waitsFor

		got := requests.FindUrgentRequest([]approval.Request{other}, approval.Request{ID: 1, DatabaseIdentity: shop})
		if got != test.want {
			t.Errorf("%+v: got %d", test, got)
		}
	}
}
