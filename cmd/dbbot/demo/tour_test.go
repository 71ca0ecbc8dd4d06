package demo

import (
	"regexp"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/browsertest"
)

// With -update, the test writes the pictures of the status and of the harmful card.
func TestFollowingTheDemosTextEndsWithGreenStatusInBrowser(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	programtest.ReserveDemoSlot(t)

	browser := browsertest.Start(t)
	demo, log := startDemoProcess(t, createOpenTempDir(t))
	address := programtest.WaitForLog(t, log, `Open (http://\S+) and type`)
	reader := &tourReader{browserPage: openPage(t, browser, 380, 800, address+"?theme=light")}
	reader.waitUntil(`document.title.includes("#orders")`)
	reader.readInstructions()

	reader.followStatusStep()
	reader.followMistakeStep()
	reader.followMigrationStep()
	reader.followBackupStep()
	reader.followLostRowsStep()
	reader.followQueryStep()
	reader.followRollbackStep()
	reader.followUndoStep()
	reader.followRevertStep()

	reader.finishStepAndOpen("Your project")
	reader.expectText("#guide", "dbbot ask migrate plan", "You have finished the tour")

	for _, label := range []string{"merge a migration", "merge wrong prices"} { // they repeat the buttons
		runPrintedCommand(t, log, label)
	}
	interruptDemo(t, demo, log)
}

// tourReader does what the open step says, in its order, and nothing else. The test says only where each button is, and
// what it waits for.
type tourReader struct {
	*browserPage
	instructions []string // those that are left, as HTML
}

var instructionPattern = regexp.MustCompile(`As (?:Ana|Lee)|<code>.*?</code>|<strong>.*?</strong>`)

func (t *tourReader) readInstructions() {
	t.Helper()
	text := evaluate[string](t.browserPage, `document.querySelector(".guide-text").innerHTML`)
	t.instructions = instructionPattern.FindAllString(text, -1)
}

// takeInstruction first switches to the person whom the text names. It returns the content of the next instruction,
// which must have the tag.
func (t *tourReader) takeInstruction(tag string) string {
	t.Helper()
	if len(t.instructions) == 0 {
		t.Fatalf("the step has no more instructions:\n%s", t.readText("#guide"))
	}
	next := t.instructions[0]
	t.instructions = t.instructions[1:]

	if id := map[string]string{"As Ana": anaID, "As Lee": leeID}[next]; id != "" {
		if evaluate[string](t.browserPage, `document.body.dataset.live`) != id {
			t.switchPersonInGuide(id)
		}
		return t.takeInstruction(tag)
	}

	content, hasTag := strings.CutPrefix(next, "<"+tag+">")
	if !hasTag {
		t.Fatalf("the next instruction is %s, want one with the tag %s", next, tag)
	}
	return strings.TrimSuffix(content, "</"+tag+">")
}

func (t *tourReader) typeNext() {
	t.Helper()
	t.typeCommand(t.takeInstruction("code"))
}

// pressNextIn presses the next button in the message with a text, and confirms that if Slack asks.
func (t *tourReader) pressNextIn(message string) {
	t.Helper()
	t.pressInMessage(message, t.takeInstruction("strong"))
	if evaluate[bool](t.browserPage, `!!document.querySelector('[data-testid="confirm-yes"]')`) {
		t.confirmDialog()
	}
}

func (t *tourReader) pressNextAction(outcome string) {
	t.Helper()
	t.expectText(`[data-guide="action"]`, "^"+regexp.QuoteMeta(t.takeInstruction("strong"))+"$")
	t.pressAction(outcome)
}

// approveNext returns the card when the request has succeeded.
func (t *tourReader) approveNext(request string) (css string) {
	t.Helper()
	t.waitForMessage(request + " · pending")
	t.pressNextIn(request + " · pending")
	return t.waitForMessage(request + " · succeeded")
}

// typeNextAndExpectGreen types a status, and checks the first line of its answer.
func (t *tourReader) typeNextAndExpectGreen() {
	t.Helper()
	const statusJS = `[...document.querySelectorAll('#log article:has([data-action-id^="refresh"])')].at(-1)`
	before := evaluate[string](t.browserPage, statusJS+`?.dataset.ts ?? ""`)

	t.typeNext()
	t.waitUntil(`(` + statusJS + `?.dataset.ts ?? "") > ` + quoteJS(before))
	status := evaluate[string](t.browserPage, statusJS+`.querySelector(".message-body").innerText`)
	if !regexp.MustCompile(`^[^🔴🟠⚪]*🟢`).MatchString(status) {
		t.Errorf("want a green status, got:\n%s", status)
	}
}

func (t *tourReader) finishStepAndOpen(title string) {
	t.Helper()
	if len(t.instructions) > 0 {
		t.Fatalf("the test has not followed %q", t.instructions)
	}
	t.waitVisible(`#guide [aria-current] .done`)

	t.openNextStep(title)
	if evaluate[bool](t.browserPage, `!!document.querySelector("#guide [aria-current] .done")`) {
		t.Errorf("the step %q is marked before it is done", title)
	}
	t.readInstructions()
}

func (t *tourReader) followStatusStep() {
	const blocked = "blocks 1 session"
	t.typeNext()
	t.expectButtonInSight(blocked, "Terminate")
	t.pressNextIn(blocked)
	t.pressInMessage("Request #1 · pending", "Approve") // still as Ana
	t.waitForMessage("Lee or Mia")
	t.expectText(t.approveNext("Request #1"), "Lee")
	t.typeNextAndExpectGreen()
}

func (t *tourReader) followMistakeStep() {
	const mistake = "DROP COLUMN stock"
	t.finishStepAndOpen("Mistake")
	t.pressNextAction("Merged rename-stock")
	t.expectEvidenceOfMistake(t.waitForMessage(mistake))
	t.saveReadmePicture(mistake, "../docs/pictures/migration.png")
}

func (t *tourReader) followMigrationStep() {
	t.finishStepAndOpen("Migration")
	t.pressNextAction("Merged gift-notes")
	t.pressAction("already merged")
	t.pressNextIn("ADD COLUMN gift_note")
	t.approveNext("Request #2")
	t.waitForMessage("The release “Gift notes” of web ")
	t.waitForMessage("“Gift notes” is live. Its migrations ran first.")
}

func (t *tourReader) followBackupStep() {
	t.finishStepAndOpen("Backup")
	t.typeNext()
	t.expectText(t.waitForMessage("Request #3 · succeeded"), "(?i)verified")

	t.typeCommand("/db backup list")
	t.expectText(t.waitForMessage("but reporting needs attention"), `(?s)shop · production.*reporting · staging`)
}

func (t *tourReader) followLostRowsStep() {
	t.finishStepAndOpen("Lost rows")
	t.pressNextAction("Deleted 213 orders")
	t.pressAction("already deleted")
	t.typeNext()
	t.pressNextIn("Your data may still exist")
	t.approveNext("Request #4")
	t.pressNextIn("Request #4 · succeeded")
	t.approveNext("Request #5")

	t.pressInMessage("Request #4 · succeeded", "Restore orders")
	t.confirmDialog()
	t.waitForMessage("No row of orders is missing")
}

func (t *tourReader) followQueryStep() {
	t.finishStepAndOpen("Query")
	t.typeNext()
	t.expectText(t.waitForMessage("3 rows from customers"), "Ben Baker")
	t.typeNext()
	t.waitForMessage("customers.email is hidden")

	t.typeCommand("/db query SELECT count(*) AS returned_items FROM order_items WHERE order_id % 330 = 1 shop")
	t.waitUntil(`/returned_items\s+426/.test(document.querySelector("#log").innerText)`)
}

func (t *tourReader) followRollbackStep() {
	const status = "Roll back to"
	t.finishStepAndOpen("Rollback")
	t.pressNextAction("the checkout fails")
	t.typeNext()
	t.expectText(t.waitForMessage(status), "orders.basket")
	t.expectButtonInSight(status, "Roll back to")
	t.resizeScreen(420, 1400) // a picture needs the whole message
	t.saveMessagePicture(status, "../docs/pictures/status.png")
	t.resizeScreen(380, 800)
	t.pressNextIn(status)
	t.expectText(t.approveNext("Request #6"), "“Gift notes” is live")

	t.pressNextIn("A deployment of web waits")
	t.expectText(t.approveNext("Request #7"), "automatically again")
	t.expectText(t.waitForMessage("No deployment of web is waiting"), "automatically again")
}

func (t *tourReader) followUndoStep() {
	const sql = "UPDATE products SET price"
	t.finishStepAndOpen("Undo")
	t.pressNextAction("Merged teapot-sale")
	t.waitUntil(`!!` + findMessageJS(sql) + `?.innerText.includes("Can be undone for a week, with the old values")`)
	t.expectText(t.waitForMessage(sql), "Merged: ", "no long locks", "none fails")
	t.pressNextIn(sql)
	t.approveNext("Request #8")
	t.waitForMessage("“Take 20% off teapots” is live.")

	t.typeNext()
	t.expectText(t.waitForMessage("3 rows from products"), `teapot\s+0\.00`)

	t.pressNextIn("Request #8 · succeeded")
	t.expectText(t.waitForMessage("Request #9 · pending"), "old values to 54 rows of products")
	t.pressNextIn("Request #9 · pending")
	t.waitVisible(".modal-form input")
	t.expectText(".modal-form", "runs in production")
	t.submitForm(t.takeInstruction("code"))
	t.waitForMessage("Request #9 · succeeded")

	t.expectText(t.waitForMessage("Request #8 · succeeded"), "with request #9")
	t.typeCommand("/db query SELECT count(*) AS priced FROM products WHERE price >= 4 shop")
	t.waitUntil(`/priced\s+600/.test(document.querySelector("#log").innerText)`)
	t.typeCommand("/db migrate status shop")
	t.waitForMessage("Revert its commit")
}

func (t *tourReader) followRevertStep() {
	t.finishStepAndOpen("Revert")
	t.pressNextAction("The revert is live")
	t.typeNextAndExpectGreen()

	if evaluate[bool](t.browserPage, `!!`+findMessageJS("Live code lacks a migration")) {
		t.Error("the undo has raised an alarm, although it has changed only rows")
	}
}
