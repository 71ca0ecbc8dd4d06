package demo

import (
	"context"
	"encoding/json"
	"flag"
	"regexp"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/app"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/browsertest"

	"github.com/chromedp/chromedp"
	"github.com/dbbot/dbbot/ops/testkit"
)

var updatePictures = flag.Bool("update", false, "write the pictures of the manual anew")

func TestDemoShowsStatusAndRunsApprovedChangeInBrowser(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	programtest.ReserveDemoSlot(t)

	browser := browsertest.Start(t)
	demo, log := startDemoProcess(t, createOpenTempDir(t))
	address := programtest.WaitForLog(t, log, `Open (http://\S+) and type`)
	t.Run("newcomer", func(t *testing.T) { testStatusIsShownAndShared(t, browser, address) })
	t.Run("change", func(t *testing.T) { testApprovedChangeSucceeds(t, browser, address) })
	interruptDemo(t, demo, log)
}

// testStatusIsShownAndShared does what README promises: it starts one command, opens a browser and types /db status. The page must show
// the true state of a running PostgreSQL. Then it tries the buttons, and the same on a phone.
func testStatusIsShownAndShared(t *testing.T, browser context.Context, address string) {
	t.Helper()
	page := openPage(t, browser, 1180, 620, address+"?as=U0ANA&channel=C0DBOPS")
	page.typeKeys("/db status shop\r")
	const last = `#log article:last-of-type `
	page.waitVisible(last + `[data-action-id^="share"]`)
	page.expectText(last, `shop · production`, `\d+ of \d+`)
	page.click(last + `[data-action-id^="details"]`)
	page.waitVisible(last + `[data-action-id^="less"]`)
	page.expectText(last, `PostgreSQL 1\d`, `Blocked sessions`)
	page.click(last + `[data-action-id^="less"]`)
	page.waitVisible(last + `[data-action-id^="details"]`)
	read := page.readText(last)
	ops.Sleep(t.Context(), app.StatusTTL) // dbbot shows a younger status again
	page.click(last + `[data-action-id^="refresh"]`)
	page.waitForTextChange(last, read) // the sessions have become older
	page.click(last + `[data-action-id^="share"]`)
	page.waitVisible(`[data-testid="confirm-yes"]`)
	page.click(`[data-testid="confirm-yes"]`)

	// Lee reads on a phone what Ana has shared.
	phone := openPage(t, browser, 380, 800, address+"?as=U0LEE&channel=C0DBOPS")
	phone.waitVisible(last + `[data-action-id^="refresh"]`)
	phone.expectText(last, `shop · production`)
	if wide := evaluate[bool](phone, `document.documentElement.scrollWidth > innerWidth`); wide {
		t.Error("at 380 pixels the page has to be scrolled sideways")
	}
}

// testApprovedChangeSucceeds makes a change as people do: Ana sees the blocking session, presses the button next to it and confirms. Lee
// reads the card on a phone and types the database's name. Then the same card shows the result.
func testApprovedChangeSucceeds(t *testing.T, browser context.Context, address string) {
	t.Helper()
	page := openPage(t, browser, 1180, 1020, address+"?as=U0ANA&channel=C0ORDERS")
	page.typeKeys("/db locks shop\r")
	locks := page.waitForMessage("Only visible to you") // an alarm can come at any time, so it may not be the last message
	terminate := locks + `[data-action-id^="terminate"]`
	for tries := 0; !evaluate[bool](page, `document.querySelector(`+quoteJS(terminate)+`) !== null`); tries++ {
		if tries == 60 { // the demo's workload blocks a session almost all the time, except for a second or two of each minute
			t.Fatal("nobody is ever blocked:\n" + page.readText(locks))
		}
		ops.Sleep(t.Context(), time.Second) // like a person who looks again now and then
		page.click(locks + `[data-action-id^="refresh"]`)
	}

	page.pressInMessage("Only visible to you", "Terminate")
	page.waitVisible(`[data-testid="confirm-yes"]`)
	page.click(`[data-testid="confirm-yes"]`)
	card := page.waitForMessage("Request #1 · pending")
	page.expectText(card, `Terminate session \d+`, `Lee.*please decide`, `Ana`)

	phone := openPage(t, browser, 380, 1000, address+"?as=U0LEE&channel=C0ORDERS&theme=light")
	phone.waitVisible(card + `[data-action-id^="approve"]`)
	if wide := evaluate[bool](phone, `document.documentElement.scrollWidth > innerWidth`); wide {
		t.Error("at 380 pixels the page has to be scrolled sideways")
	}

	phone.saveMessagePicture("Request #1 · pending", "../docs/pictures/card.png")
	phone.pressInMessage("Request #1 · pending", "Approve")
	ended := `!document.querySelector(` + quoteJS(card+`[data-action-id^="approve"], `+card+`[data-action-id^="withdraw"], `+card+`[data-action-id^="cancel"]`) + `)`
	for _, v := range []*browserPage{page, phone} {
		v.waitUntil(ended)
		v.expectText(card, `Request #1 · succeeded`, `approved by.*Lee`)
	}
}

// browserPage is a person with an open page.
type browserPage struct {
	*testing.T
	ctx context.Context
}

func openPage(t *testing.T, browser context.Context, width, height int64, address string) *browserPage {
	t.Helper()
	ctx, cancel := chromedp.NewContext(browser, chromedp.WithNewBrowserContext())
	t.Cleanup(cancel)
	if err := browsertest.Open(ctx); err != nil {
		t.Fatal(err)
	}
	v := &browserPage{t, ctx}
	v.runActions(chromedp.EmulateViewport(width, height), chromedp.Navigate(address))
	v.waitVisible("#composer-text")
	v.runActions(chromedp.Focus(chromedp.CSS("#composer-text")))
	return v
}

func (b *browserPage) runActions(steps ...chromedp.Action[chromedp.Void]) {
	b.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, programtest.WaitTimeout)
	defer cancel()
	if err := chromedp.Do(ctx, steps...); err != nil {
		b.Fatalf("%v; the page shows:\n%s", err, b.readText("body"))
	}
}

func (b *browserPage) waitVisible(css string) {
	b.Helper()
	b.runActions(chromedp.WaitVisible(chromedp.CSS(css)))
}

func (b *browserPage) click(css string)     { b.Helper(); b.runActions(chromedp.Click(chromedp.CSS(css))) }
func (b *browserPage) typeKeys(keys string) { b.Helper(); b.runActions(chromedp.KeyEvent(keys)) }

func (b *browserPage) readText(css string) string {
	b.Helper()
	return evaluate[string](b, `document.querySelector(`+quoteJS(css)+`)?.innerText ?? ""`)
}

// expectText checks that the visible text of an element matches each expression.
func (b *browserPage) expectText(css string, expressions ...string) {
	b.Helper()
	shown := b.readText(css)
	for _, expression := range expressions {
		if !regexp.MustCompile(expression).MatchString(shown) {
			b.Errorf("the page does not say %q:\n%s", expression, shown)
		}
	}
}

// waitForTextChange waits until the text of an element has changed.
func (b *browserPage) waitForTextChange(css, before string) {
	b.Helper()
	b.waitUntil(`document.querySelector(` + quoteJS(css) + `)?.innerText !== ` + quoteJS(before))
}

// waitUntil waits until a JavaScript expression is true in the page.
func (b *browserPage) waitUntil(expression string) {
	b.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, programtest.WaitTimeout)
	defer cancel()
	if ok, err := chromedp.Run(ctx, chromedp.Poll[bool](expression, chromedp.WithPollingTimeout(programtest.WaitTimeout*3/4))); err != nil || !ok {
		b.Fatalf("still not %s: %v\n%s", expression, err, b.readText("body"))
	}
}

func evaluate[T any](v *browserPage, expression string) T {
	v.Helper()
	ctx, cancel := context.WithTimeout(v.ctx, programtest.WaitTimeout)
	defer cancel()
	out, err := chromedp.Run(ctx, chromedp.Evaluate[T](expression))
	if err != nil {
		v.Fatalf("%s: %v", expression, err)
	}
	return out
}

func quoteJS(s string) string {
	quoted, err := json.Marshal(s)
	if err != nil {
		panic(err) // impossible for a string
	}
	return string(quoted)
}
