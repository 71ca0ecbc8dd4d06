package demo

import (
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/browsertest"
)

// With -update, the test writes pictures of the manual. An alarm takes a minute to open.
func TestDemoShowsRestoreAlarmAndHeldReleaseInBrowser(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	programtest.ReserveDemoSlot(t)

	browser := browsertest.Start(t)
	demo, log := startDemoProcess(t, createOpenTempDir(t))
	address := programtest.WaitForLog(t, log, `Open (http://\S+) and type`)
	ana := openPage(t, browser, 420, 1400, address+"?as=U0ANA&theme=light")
	lee := openPage(t, browser, 420, 1400, address+"?as=U0LEE&theme=light")

	const restored = "Request #1 · succeeded"
	ana.click(`[data-guide="step-5"]`)
	ana.pressAction("Deleted 213 orders")
	ana.typeCommand("/db restore")
	ana.pressInMessage("Your data may still exist", "Restore to a copy")
	lee.pressInMessage("Request #1 · pending", "Approve")
	lee.expectText(lee.waitForMessage(restored), "rows of orders are missing", "Restore orders", "Show differences")
	lee.saveMessagePicture(restored, "../docs/pictures/restore.png")

	runPrintedCommand(t, log, "release a bug")
	const alarm = "The application on shop fails"
	lee.expectText(lee.waitForMessage(alarm), "Roll back to", "Acknowledge")
	lee.saveMessagePicture(alarm, "../docs/pictures/alarm.png")

	ana.click(`[data-guide="step-3"]`)
	ana.pressAction("Merged gift-notes")
	ana.pressInMessage("ADD COLUMN gift_note", "Request it")
	lee.pressInMessage("Request #2 · pending", "Reject")
	lee.click(".modal-form textarea")
	lee.typeKeys("Not before the sale")
	lee.click(`[data-testid="modal-submit"]`)

	const held = "release waits for shop"
	lee.expectText(lee.waitForMessage(held), "Gift notes", "rejected", "Request it")
	lee.saveMessagePicture(held, "../docs/pictures/held-release.png")

	interruptDemo(t, demo, log)
}
