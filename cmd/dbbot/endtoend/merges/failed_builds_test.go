package merges

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/testkit/emulator"

	"github.com/jackc/pgx/v5"
)

const (
	buildAdvice = " Run this migration only if the live code works with it, or if the build needs it."
	buildFailed = "The release “Create the table of carts” of web cannot go live, because its build failed."
	isMigrated  = "the shop says true to: SELECT to_regclass('carts') IS NOT NULL"
	isUnchanged = "the shop says false to: SELECT to_regclass('carts') IS NOT NULL"
	hasRun      = "bot to everyone, finally: ✅ Created table carts …"

	cardWithoutWarning = "bot to everyone, finally: ✋ … please decide by … UTC.\nRequest #1 · pending …"
	cardWithWarning    = "bot to everyone, finally: ✋ … 🟠 " + buildFailed + buildAdvice + "\nRequest #1 · pending …"
)

// requestWhileBuilding returns a conversation with a pending request, and the id of the build of its commit.
func requestWhileBuilding(t *testing.T) (_ *gateConversation, buildID string) {
	t.Helper()
	c := startGateConversation(t)
	build := c.World.Shop.NewestBuild(t)
	build.ReadyAt = time.Time{}
	build.Staged = true
	c.World.Vercel.Deploy(build)

	c.PlaySteps("in #db-ops", "lee hears nothing", "ana> /db migrate up orders", cardWithoutWarning)
	return c, build.ID
}

// waitUntilCardsAreRecorded returns when dbbot knows that Slack shows the newest version of each card.
func (g *gateConversation) waitUntilCardsAreRecorded() {
	g.T.Helper()
	const sql = "SELECT bool_and(sent >= wanted) FROM dbbot.messages WHERE kind = 'card'"

	var areRecorded bool
	read := func(conn *pgx.Conn) error { return conn.QueryRow(g.T.Context(), sql).Scan(&areRecorded) }
	g.PollState("the cards", read, func() bool { return areRecorded })
}

func TestNewCardShowsBlockedBuildAndCanBeApproved(t *testing.T) {
	t.Parallel()
	const blocked = "🟠 The release “Create the table of carts” of web cannot go live, " +
		"because its build is blocked by Vercel."
	c := startGateConversation(t)
	build := c.World.Shop.NewestBuild(t)
	build.IsBlocked = true
	c.World.Vercel.Deploy(build)

	c.PlaySteps(
		"in #db-ops",
		"ana hears nothing",
		"lee hears nothing",
		"a minute begins",
		"bot to everyone: … Merged: Create table carts … Please check it. … "+blocked+buildAdvice+" …",
		"ana clicks Request it",
		"bot to everyone, finally: ✋ … "+blocked+buildAdvice+"\nRequest #1 · pending …",
		"lee clicks Approve",
		hasRun+blocked+" …",
		isMigrated,
	)
}

func TestOpenCardFollowsItsBuilds(t *testing.T) {
	t.Parallel()
	c, buildID := requestWhileBuilding(t)

	c.World.Vercel.FailBuild(buildID, "npm run build exited with 1")
	c.PlaySteps("a minute begins", cardWithWarning)

	c.PlaySteps("the file ../../index.js: fixed", `somebody merges "Fix the build"`)
	repair := c.World.Shop.NewestBuild(t)
	repair.ReadyAt = time.Time{}
	repair.Staged = true
	c.World.Vercel.Deploy(repair)
	c.PlaySteps("a minute begins", cardWithoutWarning)

	c.World.Vercel.FailBuild(repair.ID, "npm run build exited with 1")
	c.PlaySteps("a minute begins", "bot to everyone, finally: ✋ … “Fix the build” of web cannot go live, …")
	c.waitUntilCardsAreRecorded()
	c.PlaySteps("lee clicks Approve", hasRun, isMigrated)
}

func TestApproveAsksAgainIfCardHasNotShownFailedBuild(t *testing.T) {
	t.Parallel()
	c, buildID := requestWhileBuilding(t)

	c.World.Vercel.FailBuild(buildID, "npm run build exited with 1")

	c.PlaySteps(
		"lee clicks Approve",
		"bot to lee in a form: Approve #1\nThe card has not shown this warning yet.\n🟠 "+buildFailed+buildAdvice,
		cardWithWarning,
		isUnchanged,
		"lee sends the form",
		hasRun,
		isMigrated,
	)
}

func TestFormFromBeforeFailureOfBuildApprovesNothing(t *testing.T) {
	t.Parallel()
	c, buildID := requestWhileBuilding(t)
	c.PlaySteps(
		"lee opens the home tab",
		"lee clicks Approve at home",
		"bot to lee in a form: Approve #1\nThis is what will run …",
	)

	c.World.Vercel.FailBuild(buildID, "npm run build exited with 1")

	c.PlaySteps(
		"a minute begins",
		cardWithWarning,
		"lee sends the form",
		"bot to lee directly: Not approved yet. "+buildFailed+" … open a new form with Approve.",
		isUnchanged,
		"lee clicks Approve at home",
		"bot to lee in a form: Approve #1\n"+buildFailed+buildAdvice+"\nThis is what will run …",
		"lee sends the form",
		hasRun,
	)
}

func TestUnreachableVercelStopsNoApproval(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]emulator.InjectedFault{
		"an error":    {Method: http.MethodGet, Status: http.StatusInternalServerError},
		"a long wait": {Method: http.MethodGet, Status: http.StatusTooManyRequests, RetryAfter: 4 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, buildID := requestWhileBuilding(t)

			c.World.Vercel.InjectFaults(slices.Repeat([]emulator.InjectedFault{fault}, 3)...)
			c.World.Vercel.FailBuild(buildID, "npm run build exited with 1")

			c.PlaySteps("lee clicks Approve", hasRun, isMigrated)
		})
	}
}
