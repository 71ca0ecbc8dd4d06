package outages

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const (
	monthSeedsVariable  = "DBBOT_TEST_MONTH_SEEDS"  // numbers with commas between them
	monthEventsVariable = "DBBOT_TEST_MONTH_EVENTS" // for each seed; a shorter month is the beginning of a longer one

	fixedMonthLength   = 16
	nightlyMonthLength = 60
)

var fixedMonthSeeds = []int{354, 6931, 8171}

// A seed decides the server, the migration tool and the events. month_model_test.go says what each event must lead to,
// month_events_test.go plays it, and month_invariants_test.go compares the two.
func TestRandomMonthKeepsInvariants(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()

	seeds, length := chooseMonths(t)
	for _, seed := range seeds {
		server, tool := chooseServerAndTool(seed)
		t.Run(fmt.Sprintf("seed_%d_%s_%s", seed, server.name, tool.name), func(t *testing.T) {
			t.Parallel()
			t.Logf("to repeat this month: %s=%d %s=%d", monthSeedsVariable, seed, monthEventsVariable, length)
			m := startMonth(t, server.start(t), tool)

			for i, step := range generateMonth(length).Example(seed) {
				t.Logf("event %d: %s", i+1, step)
				m.monthStep = step
				step.event.play(m)
				m.settleAndCheck()
			}
		})
	}
}

func chooseMonths(t *testing.T) (seeds []int, length int) {
	parseNumber := func(text string) int {
		number, err := strconv.ParseUint(strings.TrimSpace(text), 10, 31)
		testkit.FailOnError(t, err)
		return int(number)
	}

	seeds, length = fixedMonthSeeds, fixedMonthLength
	if clustertest.WantsAllTests() {
		first := rand.IntN(1_000_000_000)
		seeds, length = []int{first, first + 1, first + 2}, nightlyMonthLength // one for each server
	}

	if text := os.Getenv(monthSeedsVariable); text != "" {
		seeds = ops.Map(strings.Split(text, ","), parseNumber)
	}
	if text := os.Getenv(monthEventsVariable); text != "" {
		length = parseNumber(text)
	}
	return seeds, length
}

// A change of the model or of rapid gives the seeds other months.
func TestFixedMonthsHaveEveryEventAndUnluckyOrder(t *testing.T) {
	if missing := listMissingSituations(fixedMonthSeeds); len(missing) > 0 {
		t.Errorf("choose other seeds, because these lack: %s", strings.Join(missing, ", "))
	}
}

func listMissingSituations(seeds []int) []string {
	const (
		lateApproval  = "an approval after a second merge"
		blockedBackup = "a due backup beside an open request"
		ownTable      = "a new table on an own server"
		formerLead    = "an approval after a change of leads"
		failedRun     = "an approved file that fails"
		lossyRun      = "an approved file that loses data"
		watchedOutage = "an outage of a database that does not sleep"
	)
	missing := slices.Concat(
		[]string{lateApproval, blockedBackup, ownTable, formerLead, failedRun, lossyRun, watchedOutage},
		ops.Map(monthEvents, func(e monthEvent) string { return e.name }),
		ops.Map(monthServers, func(s monthServer) string { return s.name }),
		ops.Map(monthTools, func(tool monthTool) string { return tool.name }),
	)

	for _, seed := range seeds {
		server, tool := chooseServerAndTool(seed)
		for _, step := range generateMonth(fixedMonthLength).Example(seed) {
			before := step.before
			approves := func(kind fileKind) bool { return step.event.name == approveEvent && before.pending[0].kind == kind }
			occurs := map[string]bool{
				step.event.name: true, server.name: true, tool.name: true,
				lateApproval:  approves(harmlessFile) && len(before.pending) > before.requestedCount,
				blockedBackup: step.event.name == dueBackupEvent && before.hasBackupRequest && !before.isDown,
				ownTable:      approves(harmlessFile) && server.name == "own",
				formerLead:    step.event.name == approveEvent && before.formerLead != "",
				failedRun:     approves(failingFile),
				lossyRun:      approves(lossyFile),
				watchedOutage: step.after.isDown && server.name != "neon",
			}
			missing = slices.DeleteFunc(missing, func(name string) bool { return occurs[name] })
		}
	}
	return missing
}
