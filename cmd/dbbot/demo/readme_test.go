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

// With -update, the test writes README's pictures.
func TestReadmeStepsLeadFromRollbackToReleaseInBrowser(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	browser := browsertest.Start(t)
	demo, log := startDemoProcess(t, createOpenTempDir(t))
	address := programtest.WaitForLog(t, log, `Open (http://\S+) and type`)
	ana := openPage(t, browser, 380, 800, address+"?theme=light")
	lee := openPage(t, browser, 420, 1400, address+"?as=U0LEE&channel=C0ORDERS&theme=light")

	ana.waitUntil(`document.title.includes("#orders")`)
	ana.typeKeys("/db status orders\r")
	ana.waitUntil(findMessageJS("Only visible to you") + `?.innerText.includes("Roll back to") === true`)
	ana.expectButtonInSight("Only visible to you", "Roll back to")

	ana.runActions(chromedp.EmulateViewport(420, 1400)) // a picture needs the whole message
	ana.saveMessagePicture("Only visible to you", "../testdata/status.png")
	ana.pressInMessage("Only visible to you", "Roll back to")
	lee.pressInMessage("Roll web back to", "Approve")

	ana.pressInMessage("A deployment of web waits", "Promote deployment")
	lee.pressInMessage("Request #2 · pending", "Approve")
	ana.waitForMessage("Request #2 · succeeded")

	runPrintedCommand(t, log, "merge a migration")
	programtest.WaitForLog(t, log, `Vercel has built "Gift notes"`)

	ana.pressInMessage("Merged: Add column orders.gift_note", "Request it")
	lee.pressInMessage("Request #3 · pending", "Approve")
	ana.waitForMessage("The release “Gift notes” of web ")
	ana.waitForMessage("“Gift notes” is live. Its migrations ran first.")

	runPrintedCommand(t, log, "merge a mistake")
	ana.pressInMessage("products.stock", "Request it")
	const mistake = "Request #4 · pending"
	card := lee.waitForMessage(mistake)
	lee.waitUntil(`!` + findMessageJS(mistake) + `.innerText.includes("is trying it")`)
	lee.expectText(card, `Data will be lost`, `1 fails`, `SELECT stock AS in_stock`)
	counts := regexp.MustCompile(`(\d+) of (\d+) live statements`).FindStringSubmatch(lee.readText(card))
	if counts == nil || counts[1] != counts[2] {
		t.Errorf("checked statements = %q, want all, and none of dbbot's backups", counts)
	}
	lee.saveMessagePicture(mistake, "../testdata/migration.png")
	interruptDemo(t, demo, log)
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

// waitForMessage returns a selector for the newest message with a text. It ends with a space, so that one for a part can follow.
func (b *browserPage) waitForMessage(text string) (css string) {
	b.Helper()
	b.waitUntil(`!!(window.foundTimestamp = ` + findMessageJS(text) + `?.dataset.ts)`)
	return `#log article[data-ts="` + evaluate[string](b, `window.foundTimestamp`) + `"] `
}

// pressInMessage waits for a message with the text and a button whose name begins with name, and presses that button.
func (b *browserPage) pressInMessage(text, name string) {
	b.Helper()
	button := `[...(` + findMessageJS(text) + `?.querySelectorAll("[data-action-id]") ?? [])].find(b => b.innerText.startsWith(` + quoteJS(name) + `))`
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
	message := b.waitForMessage(text)
	if !*updatePictures {
		return
	}

	picture, err := chromedp.Run(b.ctx, chromedp.Screenshot(chromedp.CSS(message)))
	if err == nil {
		err = os.WriteFile(path, picture, 0o644)
	}
	if err != nil {
		b.Fatal(err)
	}
}
