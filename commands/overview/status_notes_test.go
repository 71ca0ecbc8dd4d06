package overview_test

import (
	"strings"
	"testing"

	. "github.com/dbbot/dbbot/commands/commandtest"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

func TestHarmlessWorkAndSmallSlotAreNotesOfAGreenStatus(t *testing.T) {
	status := HealthyStatus(Orders)
	status.Activity.Value = postgres.Activity{
		LongestQueries: []postgres.Session{{PID: 7, State: "active", QueryAge: 78 * Seconds}},
		LongestIdle:    []postgres.Session{{PID: 8, State: "idle in transaction", StateAge: 96 * Seconds}},
	}
	status.Replication.Value.Slots = []postgres.Slot{{Name: "search", WALStatus: "reserved", KeptWAL: 372 << 10}}

	staging := ops.Target{Database: "staging", Environment: "staging"}
	reader := FakeStatus{Orders.Database: status, staging.Database: HealthyStatus(staging)}
	tools := NewStatusTools(reader, Orders, staging)

	for _, line := range []string{"status", "status orders"} {
		got := Ask(t, tools, Ana, line).FirstAnswer()
		for _, want := range []string{"1 min 18 s", "1 min 36 s. It blocks nobody", "372 kB of WAL"} {
			if got.Severity != ops.OK || !strings.Contains(got.FormatText(), want) {
				t.Errorf("%s: got %s\nwant OK and %q", line, got.FormatText(), want)
			}
		}
	}
}
