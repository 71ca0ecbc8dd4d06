package demo

import (
	"os"
	"os/exec"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit/browsertest"
)

// The steps wait for dbbot's clock three times, so the test takes about four minutes. With -update, it writes README's pictures.
func TestReadmeStepsLeadFromRollbackToMigratedBuildInBrowser(t *testing.T) {
	t.Parallel()
	browser := browsertest.Start(t)
	demo, log := startDemoProcess(t, createOpenTempDir(t))
	address := programtest.WaitForLog(t, log, `Open (http://\S+) and type`)
	ana := openPage(t, browser, 420, 1400, address+"?as=U0ANA&channel=C0ORDERS&theme=light")
	lee := openPage(t, browser, 420, 1400, address+"?as=U0LEE&channel=C0ORDERS&theme=light")

	ana.typeKeys("/db status\r")
	ana.saveMessagePicture("Only visible to you", "../testdata/status.png")
	ana.pressInMessage("Only visible to you", "Roll back to")
	lee.saveMessagePicture("Roll web back to", "../testdata/approval.png")
	lee.pressInMessage("Roll web back to", "Approve")

	ana.pressInMessage("A deployment of web waits", "Promote deployment")
	lee.pressInMessage("Promote ", "Approve")
	ana.waitForMessage("New pushes go live automatically again")

	repository := programtest.WaitForLog(t, log, `git -C (\S+) merge gift-cards`)
	if out, err := exec.CommandContext(t.Context(), "git", "-C", repository, "merge", "gift-cards").CombinedOutput(); err != nil {
		t.Fatalf("git merge: %v, want no error:\n%s", err, out)
	}
	ana.pressInMessage("Merged: ", "Request it")
	lee.pressInMessage("Apply 4 migrations", "Approve")
	lee.typeNameIfAsked("Applied 4 migrations", "orders")
	ana.waitForMessage("Its commit is not based on the live commit")
	interruptDemo(t, demo, log)
}

// findMessageJS returns JavaScript for the newest message with a text.
func findMessageJS(text string) string {
	return `[...document.querySelectorAll("#log article")].findLast(a => a.innerText.includes(` + quoteJS(text) + `))`
}

func (b *browserPage) waitForMessage(text string) {
	b.Helper()
	b.waitUntil(`!!` + findMessageJS(text))
}

// pressInMessage waits for a message with the text and a button whose name begins with name, and presses that button.
func (b *browserPage) pressInMessage(text, name string) {
	b.Helper()
	button := `[...(` + findMessageJS(text) + `?.querySelectorAll("[data-action-id]") ?? [])].find(b => b.innerText.startsWith(` + quoteJS(name) + `))`
	b.waitUntil(`(b => !!b && (b.click(), true))(` + button + `)`)
}

// typeNameIfAsked confirms an approval if dbbot opens a form before the message with the outcome appears.
func (b *browserPage) typeNameIfAsked(outcome, database string) {
	b.Helper()
	const field = `document.querySelector('dialog[open] input')`
	b.waitUntil(`!!(` + field + ` ?? ` + findMessageJS(outcome) + `)`)
	if evaluate[bool](b, `(f => !!f && (f.focus(), true))(`+field+`)`) {
		b.typeKeys(database + "\r")
	}
	b.waitForMessage(outcome)
}

// saveMessagePicture writes a picture of one message if the test runs with -update.
func (b *browserPage) saveMessagePicture(text, path string) {
	b.Helper()
	b.waitForMessage(text)
	if !*updatePictures {
		return
	}

	timestamp := evaluate[string](b, findMessageJS(text)+`.dataset.ts`)
	picture, err := chromedp.Run(b.ctx, chromedp.Screenshot(chromedp.CSS(`#log article[data-ts="`+timestamp+`"]`)))
	if err == nil {
		err = os.WriteFile(path, picture, 0o644)
	}
	if err != nil {
		b.Fatal(err)
	}
}
