package releases_test

import (
	"testing"

	"github.com/dbbot/dbbot/commands/releases"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

func TestRequestedPromotionLeavesAHoldAProblem(t *testing.T) {
	t.Parallel()
	open := []approval.Request{{Command: "deploy promote"}, {Command: "migrate up"}}
	hold := release.Decision{Hold: release.RolledBack, Next: release.Promote}
	if r, isFound := releases.FindExplainingRequest(hold, open); isFound {
		t.Errorf("%s explains the hold, want no request, because the old build is still live", r.Command)
	}
}
