package demo

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/browsertest"
)

func TestPageLeadsOnAfterApprovedMistakeInBrowser(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	programtest.ReserveDemoSlot(t)

	browser := browsertest.Start(t)
	demo, log := startDemoProcess(t, createOpenTempDir(t))
	page := openPage(t, browser, 1280, 800, programtest.WaitForLog(t, log, `Open (http://\S+) and type`))
	page.openNextStep("Mistake")
	runPrintedCommand(t, log, "merge a mistake")
	page.waitForMessage("DROP COLUMN stock")

	const request = "Request #1 · pending"
	page.typeCommand("/db migrate up shop")
	card := page.waitForMessage(request)
	page.waitUntil(`!` + findMessageJS(request) + `.innerText.includes("is trying it")`)
	page.expectEvidenceOfMistake(card)
	page.pressInMessage(request, "Show plan")
	plan := page.waitForMessage("live statements checked")
	page.expectAllStatementsChecked(plan)
	page.expectText(plan, `UPDATE products SET stock`, `SELECT stock AS in_stock`)

	page.openNextStep("Migration")
	page.approveLossAsLee("Request #1")
	const undo = "/db migrate down 1 shop"
	page.pressAction(undo)
	page.typeCommand(undo)
	page.expectText(page.waitForMessage("Request #2 · pending"), "old values to 600 rows of products")
	page.approveLossAsLee("Request #2")

	runPrintedCommand(t, log, "revert it")
	page.pressAction("Merged gift-notes")
	page.pressButtonOfStep("ADD COLUMN gift_note", "Request it")
	page.approveAsLee("Request #3")
	page.waitForMessage("“Gift notes” is live.")
	interruptDemo(t, demo, log)
}

func (b *browserPage) confirmDialog() {
	b.Helper()
	b.waitVisible(`[data-testid="confirm-yes"]`)
	b.click(`[data-testid="confirm-yes"]`)
}

func (b *browserPage) submitForm(text string) {
	b.Helper()
	b.click(".modal-form input")
	b.typeKeys(text)
	b.click(`[data-testid="modal-submit"]`)
}

func (b *browserPage) typeCommand(line string) {
	b.Helper()
	b.click("#composer-text")
	b.typeKeys(line + "\r")
}

// openNextStep also checks that the steps fit the screen, and leave most of it to the messages.
func (b *browserPage) openNextStep(title string) {
	b.Helper()
	b.click(`[data-guide="next"]`)
	b.waitUntil(`document.querySelector("#guide [aria-current]").innerText.includes(` + quoteJS(title) + `)`)

	if evaluate[bool](b, `(guide => guide.scrollWidth > guide.clientWidth)(document.querySelector("#guide"))`) {
		b.Errorf("the step %q has to be scrolled sideways", title)
	}
	if share := evaluate[float64](b, `document.querySelector("#log").clientHeight / innerHeight`); share < 0.6 {
		b.Errorf("in the step %q, the messages have %.0f%% of the height, want at least 60%%", title, 100*share)
	}
}

// pressButtonOfStep presses a button of a message, and checks that the open step names it.
func (b *browserPage) pressButtonOfStep(message, button string) {
	b.Helper()
	b.expectText("#guide", regexp.QuoteMeta(button))
	b.pressInMessage(message, button)
}

// approveLossAsLee is like approveAsLee, for a request whose approver must type the database's name.
func (b *browserPage) approveLossAsLee(request string) {
	b.Helper()
	b.waitForMessage(request + " · pending")

	b.switchPersonInGuide(leeID)
	b.pressInMessage(request+" · pending", "Approve")
	b.submitForm("shop")
	b.waitForMessage(request + " · succeeded")
	b.switchPersonInGuide(anaID)
}

// approveAsLee waits until the request has succeeded. It begins and ends as Ana.
func (b *browserPage) approveAsLee(request string) {
	b.Helper()
	b.waitForMessage(request + " · pending")

	b.switchPersonInGuide(leeID)
	b.pressInMessage(request+" · pending", "Approve")
	b.waitForMessage(request + " · succeeded")
	b.switchPersonInGuide(anaID)
}

func (b *browserPage) switchPersonInGuide(id string) {
	b.Helper()
	b.click(`[data-guide="person"]`)
	b.waitVisible(`body[data-live="` + id + `"]`)
}

func (b *browserPage) pressAction(outcome string) {
	b.Helper()
	b.click(`[data-guide="action"]`)
	b.waitUntil(`document.querySelector("#guide").innerText.includes(` + quoteJS(outcome) + `)`)
}

// expectEvidenceOfMistake checks the facts on a card: the lost values and the failing statement.
func (b *browserPage) expectEvidenceOfMistake(card string) {
	b.Helper()
	b.expectText(card, `600 values`, `🟠\s*1 live statement will fail`, `"stock" .*does not exist`)
}

func (b *browserPage) expectAllStatementsChecked(plan string) {
	b.Helper()
	counts := regexp.MustCompile(`(\d+) of (\d+) live statements`).FindStringSubmatch(b.readText(plan))
	if counts == nil || counts[1] != counts[2] {
		b.Errorf("checked statements = %q, want all, and none of dbbot's backups", counts)
	}
}

func runPrintedCommand(t *testing.T, log *programtest.LockedBuffer, label string) {
	t.Helper()
	command := strings.Fields(programtest.WaitForLog(t, log, label+`: (git .*)`))
	if out, err := exec.CommandContext(t.Context(), command[0], command[1:]...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v, want no error:\n%s", command, err, out)
	}
}

// findMessageJS returns JavaScript for the newest message with a text.
func findMessageJS(text string) string {
	return `[...document.querySelectorAll("#log article")].findLast(a => a.innerText.includes(` + quoteJS(text) + `))`
}

// waitForMessage returns a selector for the newest message with a text. It ends with a space, so that one for a
// part can follow.
func (b *browserPage) waitForMessage(text string) (css string) {
	b.Helper()
	b.waitUntil(`!!(window.foundTimestamp = ` + findMessageJS(text) + `?.dataset.ts)`)
	return `#log article[data-ts="` + evaluate[string](b, `window.foundTimestamp`) + `"] `
}

// pressInMessage waits for a message with the text and a button whose name begins with name, and presses that button.
func (b *browserPage) pressInMessage(text, name string) {
	b.Helper()
	b.waitUntil(`(b => !!b && (b.click(), true))(` + findButtonJS(text, name) + `)`)
}

func findButtonJS(text, name string) string {
	buttons := `[...(` + findMessageJS(text) + `?.querySelectorAll("[data-action-id]") ?? [])]`
	return buttons + `.find(b => b.innerText.startsWith(` + quoteJS(name) + `))`
}

// expectButtonInSight checks that a button is on the screen while the end of its message is.
func (b *browserPage) expectButtonInSight(text, name string) {
	b.Helper()
	b.waitUntil(`!!` + findButtonJS(text, name)) // a partial answer has no buttons
	spare := evaluate[float64](b, `(message => {
		const buttons = [...message.querySelectorAll("[data-action-id]")];
		const button = buttons.find(b => b.innerText.startsWith(`+quoteJS(name)+`));
		const needed = message.getBoundingClientRect().bottom - button.getBoundingClientRect().top;
		return document.querySelector("#log").clientHeight - needed;
	})(`+findMessageJS(text)+`)`)

	b.Logf("%.0f pixels are left above %q", spare, name)
	if spare < 0 {
		b.Errorf("want %q in sight without scrolling:\n%s", name, b.readText("#log"))
	}
}

// saveMessagePicture writes a picture of one message if the test runs with -update.
func (b *browserPage) saveMessagePicture(text, path string) {
	b.Helper()
	b.savePicture(b.waitForMessage(text), path)
}

// saveReadmePicture is like saveMessagePicture, but leaves out the sender. The picture is 700 pixels wide.
func (b *browserPage) saveReadmePicture(text, path string) {
	b.Helper()
	card := b.waitForMessage(text) + ".message-body"

	b.resizeScreen(1280, 1400)
	const style = "width: 700px; padding: 12px 16px; background: var(--bg)"
	evaluate[string](b, `document.querySelector(`+quoteJS(card)+`).style.cssText = `+quoteJS(style))
	b.savePicture(card, path)

	evaluate[string](b, `document.querySelector(`+quoteJS(card)+`).style.cssText = ""`)
	b.resizeScreen(380, 800)
}

func (b *browserPage) savePicture(css, path string) {
	b.Helper()
	if !*updatePictures {
		return
	}

	b.click("#guide [aria-current]")                         // a message below the pointer shows its menu
	b.runActions(chromedp.ScrollIntoView(chromedp.CSS(css))) // a later message may have pushed it up
	picture, err := chromedp.Run(b.ctx, chromedp.Screenshot(chromedp.CSS(css)))
	if err == nil {
		err = os.WriteFile(path, picture, 0o644)
	}
	if err != nil {
		b.Fatal(err)
	}
}

// resizeScreen waits until the sidebar has stopped moving, because it would receive the next click.
func (b *browserPage) resizeScreen(width, height int64) {
	b.Helper()
	b.runActions(chromedp.EmulateViewport(width, height))
	b.waitUntil(fmt.Sprintf(`innerWidth === %d && !document.getAnimations().some(a => a.transitionProperty)`, width))
}
