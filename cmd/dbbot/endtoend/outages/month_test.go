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

	randomMonthLength = 60
)

// fixedMonths are played unless somebody asks for random ones. Their keys are seeds.
var fixedMonths = map[int][]string{
	3: { // an own server, Prisma, Vercel's check
		dueBackupEvent, earlyPrefix + harmlessEvent,
		buttonEvent, earlyPrefix + failingEvent,
		outageEvent, hotfixEvent, outageEndEvent,
		approveEvent, earlyPrefix + hotfixEvent,
		buttonEvent, approveEvent,
		correctEvent, earlyPrefix + killEvent,
		toolEvent, rollbackEvent, "a new password", deletionEvent,
		removalEvent, buttonEvent, approveEvent, rollbackEvent, revertAppliedEvent,
		removalEvent, toolEvent, revertAppliedEvent,
		removalEvent, buttonEvent, approveEvent, moveEvent, revertAppliedEvent,
	},
	19: { // Neon, golang-migrate, commit statuses
		dueBackupEvent, earlyPrefix + secondInstanceEvent, earlyPrefix + harmlessEvent,
		commandEvent, expiryEvent, hotfixEvent,
		revertEvent, earlyPrefix + lossyEvent, "defer the drops",
		buttonEvent, "another lead", approveEvent, revertAppliedEvent, moveEvent, deletionEvent, deletionEvent,
		"the older instance stops", outageEvent, hotfixEvent, outageEndEvent, "edit the schema by hand",
	},
	17: { // Supabase, its tool, staged builds
		dueBackupEvent, "request a backup", dueBackupEvent, earlyPrefix + lossyEvent,
		buttonEvent, rejectEvent, earlyPrefix + hotfixEvent,
		buttonEvent, "kill after the first file",
		ignoredEvent, revertIgnoredEvent, earlyPrefix + restartEvent,
		"kill during a backup", "the backup's retry is due", "request a backup", "approve the backup",
		deletionEvent, lossyEvent, buttonEvent, earlyPrefix + harmlessEvent, deferCardEvent,
	},
}

// A seed decides the server, the migration tool, the gate and the events. month_model_test.go says what each event must
// lead to, and month_events_test.go plays it. month_invariants_test.go and month_releases_test.go compare the two.
func TestRandomMonthKeepsInvariants(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()

	for seed, steps := range chooseMonths(t) {
		setup := chooseSetup(seed)
		name := fmt.Sprintf("seed_%d_%s_%s_%s", seed, setup.server.name, setup.tool.name, setup.gate)
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			startMonth(t, setup).play(steps)
		})
	}
}

func (m *month) play(steps []monthStep) {
	for i, step := range steps {
		m.t.Logf("event %d: %s", i+1, step)
		m.monthStep = step
		step.event.play(m)
		m.requestEnds[m.findLastRequest("migrate up")] = step.after.requestEnd

		isNextEarly := i+1 < len(steps) && steps[i+1].isEarly
		if isNextEarly {
			m.beginTick()
			m.failOnHarm(m.checkLiveCommit())
		} else {
			m.settleAndCheck()
		}
	}
}

func generateFixedMonths() map[int][]monthStep {
	months := map[int][]monthStep{}
	for seed, script := range fixedMonths {
		months[seed] = generateMonth(script, len(script)).Example(seed)
	}
	return months
}

// chooseMonths returns the steps for each seed.
func chooseMonths(t *testing.T) map[int][]monthStep {
	parseNumber := func(text string) int {
		number, err := strconv.ParseUint(strings.TrimSpace(text), 10, 31)
		testkit.FailOnError(t, err)
		return int(number)
	}

	seedsText, lengthText := os.Getenv(monthSeedsVariable), os.Getenv(monthEventsVariable)
	if seedsText == "" && lengthText == "" && !clustertest.WantsAllTests() {
		return generateFixedMonths()
	}

	first := len(monthServers) * rand.IntN(100_000_000)
	seeds := []int{first, first + 1, first + 2} // one for each server and gate
	if seedsText != "" {
		seeds = ops.Map(strings.Split(seedsText, ","), parseNumber)
	}
	length := randomMonthLength
	if lengthText != "" {
		length = parseNumber(lengthText)
	}

	months := map[int][]monthStep{}
	for _, seed := range seeds {
		t.Logf("to repeat a month: %s=%d %s=%d", monthSeedsVariable, seed, monthEventsVariable, length)
		beginning := []string{dueBackupEvent} // no status is green without a backup
		months[seed] = generateMonth(beginning, length).Example(seed)
	}
	return months
}

func TestFixedMonthsHaveEveryEventAndUnluckyOrder(t *testing.T) {
	months := generateFixedMonths()
	for seed, steps := range months {
		if len(steps) < len(fixedMonths[seed]) {
			t.Errorf("month %d: event %d is not possible", seed, len(steps)+1)
		}
	}

	if missing := listMissingSituations(months); len(missing) > 0 {
		t.Errorf("the months lack: %s", strings.Join(missing, ", "))
	}
}

func listMissingSituations(months map[int][]monthStep) []string {
	const (
		lateApproval  = "an approval after a second merge"
		blockedBackup = "a due backup beside an open request"
		ownTable      = "a new table on an own server"
		formerLead    = "an approval after a change of leads"
		failedRun     = "an approved file that fails"
		lossyRun      = "an approved file that loses data"
		watchedOutage = "an outage of a database that does not sleep"
		heldHotfix    = "a hotfix after an expiry, with two instances"
		revertedDrop  = "the revert of a drop that has run"
		lateDeferral  = "a deferral after a second merge"
		outageHotfix  = "a hotfix during an outage"
		outageMerge   = "a held commit during an outage"
	)
	missing := slices.Concat(
		[]string{lateApproval, blockedBackup, ownTable, formerLead, failedRun, lossyRun, watchedOutage, heldHotfix},
		[]string{revertedDrop, lateDeferral, outageHotfix, outageMerge},
		ops.Map(monthEvents, func(e monthEvent) string { return e.name }),
		ops.Map(monthServers, func(s monthServer) string { return s.name }),
		ops.Map(monthTools, func(tool monthTool) string { return tool.name }),
		ops.Map(monthGates, func(gate monthGate) string { return string(gate) }),
	)

	for seed, steps := range months {
		setup := chooseSetup(seed)
		server := setup.server
		for _, step := range steps {
			before := step.before
			isHeldByExpiry := before.holdsHead() && before.requestEnd == "expired"
			approves := func(kind fileKind) bool {
				return step.event.name == approveEvent && before.pending[0].kind == kind
			}
			revertsDrop := step.event.name == revertAppliedEvent &&
				before.applied[len(before.applied)-1].kind == lossyFile
			occurs := map[string]bool{
				step.event.name: true, server.name: true, setup.tool.name: true, string(setup.gate): true,
				lateApproval:  approves(harmlessFile) && len(before.pending) > before.requestedCount,
				blockedBackup: step.event.name == dueBackupEvent && before.hasBackupRequest && !before.isDown,
				ownTable:      approves(harmlessFile) && server.name == "own",
				formerLead:    step.event.name == approveEvent && before.formerLead != "",
				failedRun:     approves(failingFile),
				lossyRun:      approves(lossyFile),
				watchedOutage: step.after.isDown && server.name != "neon",
				heldHotfix:    step.event.name == hotfixEvent && isHeldByExpiry && before.instanceCount == 2,
				revertedDrop:  revertsDrop,
				lateDeferral:  step.event.name == deferCardEvent && len(before.pending) > before.requestedCount,
				outageHotfix:  step.event.name == hotfixEvent && before.isDown && !before.holdsHead(),
				outageMerge:   step.event.name == hotfixEvent && before.isDown && before.holdsHead(),
			}
			missing = slices.DeleteFunc(missing, func(name string) bool { return occurs[name] })
		}
	}
	return missing
}
