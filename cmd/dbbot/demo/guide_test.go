package demo

import (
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

// With -update, the test writes the pictures of the status and of the last card.
func TestPageStepsLeadFromRollbackToCaughtMistakeInBrowser(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	programtest.ReserveDemoSlot(t)

	browser := browsertest.Start(t)
	demo, log := startDemoProcess(t, createOpenTempDir(t))
	address := programtest.WaitForLog(t, log, `Open (http://\S+) and type`)
	page := openPage(t, browser, 380, 800, address+"?theme=light")

	const status = "Only visible to you"
	page.waitUntil(`document.title.includes("#orders")`)
	page.typeKeys(page.readText("#guide code") + "\r")
	page.waitUntil(findMessageJS(status) + `?.innerText.includes("Roll back to") === true`)

	page.openNextStep("Roll back")
	page.expectButtonInSight(status, "Roll back to")
	page.runActions(chromedp.EmulateViewport(420, 1400)) // a picture needs the whole message
	page.saveMessagePicture(status, "../testdata/status.png")
	page.runActions(chromedp.EmulateViewport(380, 800))
	page.requestAndApprove(status, "Roll back", "Request #1")

	page.openNextStep("Release Ben's fix")
	page.requestAndApprove("A deployment of web waits", "Promote deployment", "Request #2")

	page.openNextStep("Merge a migration")
	page.pressMerge("Merged gift-notes")
	page.pressMerge("already merged")
	runPrintedCommand(t, log, "merge a migration")
	programtest.WaitForLog(t, log, `Vercel has built "Gift notes"`)

	page.openNextStep("Approve it")
	page.requestAndApprove("ADD COLUMN gift_note", "Request it", "Request #3")
	page.waitForMessage("The release “Gift notes” of web ")
	page.waitForMessage("“Gift notes” is live. Its migrations ran first.")

	page.runActions(chromedp.EmulateViewport(1280, 800))
	page.openNextStep("Catch a mistake")
	page.pressMerge("Merged rename-stock")
	const mistake = "DROP COLUMN stock"
	page.expectEvidenceOfMistake(page.waitForMessage(mistake))
	page.saveReadmePicture(mistake, "../testdata/migration.png")

	const request = "Request #4 · pending"
	page.click("#composer-text")
	page.typeKeys("/db migrate up orders\r")
	card := page.waitForMessage(request)
	page.waitUntil(`!` + findMessageJS(request) + `.innerText.includes("is trying it")`)
	page.expectEvidenceOfMistake(card)
	page.pressInMessage(request, "Show plan")
	page.expectAllStatementsChecked(page.waitForMessage("live statements checked"))

	interruptDemo(t, demo, log)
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

// requestAndApprove presses the button that the open step names as Ana, and approves as Lee. It ends as Ana.
func (b *browserPage) requestAndApprove(message, button, request string) {
	b.Helper()
	b.expectText("#guide", regexp.QuoteMeta(button))
	b.pressInMessage(message, button)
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

func (b *browserPage) pressMerge(outcome string) {
	b.Helper()
	b.click(`[data-guide="action"]`)
	b.waitUntil(`document.querySelector("#guide").innerText.includes(` + quoteJS(outcome) + `)`)
}

// expectEvidenceOfMistake checks the facts on a card: the lost values, the failing statement and the safe way.
func (b *browserPage) expectEvidenceOfMistake(card string) {
	b.Helper()
	b.expectText(card, `600 values`, `UPDATE products SET stock`, `SELECT stock AS in_stock`)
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
	buttons := `[...(` + findMessageJS(text) + `?.querySelectorAll("[data-action-id]") ?? [])]`
	button := buttons + `.find(b => b.innerText.startsWith(` + quoteJS(name) + `))`
	b.waitUntil(`(b => !!b && (b.click(), true))(` + button + `)`)
}

// expectButtonInSight checks that a button is on the screen while the end of its message is.
func (b *browserPage) expectButtonInSight(text, name string) {
	b.Helper()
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

	b.runActions(chromedp.EmulateViewport(1280, 1400))
	const style = "width: 700px; padding: 12px 16px; background: var(--bg)"
	evaluate[string](b, `document.querySelector(`+quoteJS(card)+`).style.cssText = `+quoteJS(style))
	b.savePicture(card, path)
}

func (b *browserPage) savePicture(css, path string) {
	b.Helper()
	if !*updatePictures {
		return
	}

	b.runActions(chromedp.ScrollIntoView(chromedp.CSS(css))) // a later message may have pushed it up
	picture, err := chromedp.Run(b.ctx, chromedp.Screenshot(chromedp.CSS(css)))
	if err == nil {
		err = os.WriteFile(path, picture, 0o644)
	}
	if err != nil {
		b.Fatal(err)
	}
}
