package clock

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/losses"
	"github.com/dbbot/dbbot/ops/backup/loss"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestWipedDatabaseGetsNoOfferUntilThatIsAccepted(t *testing.T) {
	for name, contents := range map[string]loss.Contents{
		"confirmed":            {Wipe: &loss.Wipe{}},
		"since the last check": {Position: planner.Position{Version: "85"}},
	} {
		n := newMergeFixture(t, &mergeCommands{}, "")
		n.Databases = []Database{{
			Name: "orders", OnlyOnRequest: true,
			Watches: func(kind problem.Kind) bool { return kind == problem.DataWiped },
		}}

		record := losses.Record{Contents: contents}
		testkit.FailOnError(t, losses.Records.Write(t.Context(), n.fakeStateDB, "orders", record))
		if messages := n.advanceAndTick(t, minute); strings.Contains(messages, "Merged") {
			t.Errorf("%s: messages = %q, want no offer", name, messages)
		}

		tools := losses.Tools{Records: n.fakeStateDB}
		testkit.FailOnError(t, tools.Accept(t.Context(), problem.DataWiped.AbsentFrom("orders"), loss.Answer{}))
		if messages := n.advanceAndTick(t, minute); !strings.Contains(messages, "Merged") {
			t.Errorf("%s: messages = %q, want the offer", name, messages)
		}
	}
}
