package demo

import (
	"context"
	"encoding/json"
	"flag"
	"os"
	"regexp"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/app"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/browsertest"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"github.com/chromedp/chromedp"
)

var updatePictures = flag.Bool("update", false, "write the pictures of the manual anew")

func TestDemoInABrowser(t *testing.T) {
	clustertest.SkipIfShort(t)
	t.Parallel()
	browser := browsertest.Start(t)
	demo, log := demoIn(t, temporary(t))
	address := programtest.WaitForLog(t, log, `Open (http://\S+) and type`)
	t.Run("newcomer", func(t *testing.T) { newcomerAsks(t, browser, address) })
	t.Run("change", func(t *testing.T) { changeIsAgreed(t, browser, address) })
	interrupt(t, demo, log)
}

// newcomerAsks does what README promises: it starts one command, opens a browser and types /db status. The page must show
// the true state of a running PostgreSQL. Then it tries the buttons, and the same on a phone. With -update, it writes
// README's picture.
func newcomerAsks(t *testing.T, browser context.Context, address string) {
	t.Helper()
	page := visit(t, browser, 1180, 620, address+"?as=U0ANA&channel=C0DBOPS")
	page.keys("/db status orders\r")
	const last = `#log article:last-of-type `
	page.see(last + `[data-action-id^="share"]`)
	page.reads(last, `orders, production`, `1 migration pending`)
	page.click(last + `[data-action-id^="details"]`)
	page.see(last + `[data-action-id^="less"]`)
	page.reads(last, `PostgreSQL 1\d`, `Blocked sessions`)
	page.click(last + `[data-action-id^="less"]`)
	page.see(last + `[data-action-id^="details"]`)
	read := page.text(last + `.context`)
	ops.Sleep(t.Context(), app.StatusTTL) // dbbot shows a younger status again
	page.click(last + `[data-action-id^="refresh"]`)
	page.untilOther(last+`.context`, read)
	if *updatePictures { // README's picture shows a blocked session, for which the workload needs a few seconds
		ops.Sleep(t.Context(), 4*time.Second)
		read = page.text(last + `.context`)
		page.click(last + `[data-action-id^="refresh"]`)
		page.untilOther(last+`.context`, read)
	}
	evaluate[bool](page, `(document.querySelector("#log article:last-of-type").scrollIntoView(), true)`) // the problems are at the top
	page.picture("../testdata/page.png")
	page.click(last + `[data-action-id^="share"]`)
	page.see(`[data-testid="confirm-yes"]`)
	page.click(`[data-testid="confirm-yes"]`)

	// Lee reads on a phone what Ana has shared.
	phone := visit(t, browser, 380, 800, address+"?as=U0LEE&channel=C0DBOPS")
	phone.see(last + `[data-action-id^="refresh"]`)
	phone.reads(last, `orders, production`)
	if wide := evaluate[bool](phone, `document.documentElement.scrollWidth > innerWidth`); wide {
		t.Error("at 380 pixels the page has to be scrolled sideways")
	}
}

// changeIsAgreed makes a change as people do: Ana sees the blocking session, presses the button next to it and confirms. Lee
// reads the card on a phone and types the database's name. Then the same card shows the result.
func changeIsAgreed(t *testing.T, browser context.Context, address string) {
	t.Helper()
	const last, terminate = `#log article:last-of-type `, `#log article:last-of-type [data-action-id^="terminate"]`

	page := visit(t, browser, 1180, 1020, address+"?as=U0ANA&channel=C0ORDERS")
	page.keys("/db locks orders\r")
	page.see(last + `[data-action-id^="refresh"]`)
	for tries := 0; !evaluate[bool](page, `document.querySelector(`+quote(terminate)+`) !== null`); tries++ {
		if tries == 60 { // the demo's workload blocks a session almost all the time, except for a second or two of each minute
			t.Fatal("nobody is ever blocked:\n" + page.text(last))
		}
		ops.Sleep(t.Context(), time.Second) // like a person who looks again now and then
		read := page.text(last + `.context`)
		page.click(last + `[data-action-id^="refresh"]`)
		page.untilOther(last+`.context`, read)
	}
	page.click(terminate)
	page.see(`[data-testid="confirm-yes"]`)
	page.click(`[data-testid="confirm-yes"]`)
	page.see(last + `[data-action-id^="approve"]`)
	page.reads(last, `#1 terminate \d+ orders: pending`, `must approve`, `Ana`)
	page.picture("../testdata/card.png")

	phone := visit(t, browser, 380, 800, address+"?as=U0LEE&channel=C0ORDERS")
	phone.see(last + `[data-action-id^="approve"]`)
	if wide := evaluate[bool](phone, `document.documentElement.scrollWidth > innerWidth`); wide {
		t.Error("at 380 pixels the page has to be scrolled sideways")
	}
	phone.click(last + `[data-action-id^="approve"]`)
	ended := `!document.querySelector(` + quote(last+`[data-action-id^="approve"], `+last+`[data-action-id^="withdraw"], `+last+`[data-action-id^="cancel"]`) + `)`
	for _, v := range []*visitor{page, phone} {
		v.until(ended)
		v.reads(last, `#1 terminate \d+ orders: succeeded`, `Approved.*Lee`)
	}
}

// visitor is a person with an open page.
type visitor struct {
	*testing.T
	ctx context.Context
}

func visit(t *testing.T, browser context.Context, width, height int64, address string) *visitor {
	t.Helper()
	ctx, cancel := chromedp.NewContext(browser, chromedp.WithNewBrowserContext())
	t.Cleanup(cancel)
	if err := browsertest.Open(ctx); err != nil {
		t.Fatal(err)
	}
	v := &visitor{t, ctx}
	v.do(chromedp.EmulateViewport(width, height), chromedp.Navigate(address))
	v.see("#composer-text")
	v.do(chromedp.Focus(chromedp.CSS("#composer-text")))
	return v
}

func (v *visitor) do(steps ...chromedp.Action[chromedp.Void]) {
	v.Helper()
	ctx, cancel := context.WithTimeout(v.ctx, programtest.WaitTimeout)
	defer cancel()
	if err := chromedp.Do(ctx, steps...); err != nil {
		v.Fatalf("%v; the page shows:\n%s", err, v.text("body"))
	}
}

func (v *visitor) see(css string)   { v.Helper(); v.do(chromedp.WaitVisible(chromedp.CSS(css))) }
func (v *visitor) click(css string) { v.Helper(); v.do(chromedp.Click(chromedp.CSS(css))) }
func (v *visitor) keys(keys string) { v.Helper(); v.do(chromedp.KeyEvent(keys)) }

func (v *visitor) text(css string) string {
	v.Helper()
	return evaluate[string](v, `document.querySelector(`+quote(css)+`)?.innerText ?? ""`)
}

// reads checks that the visible text of an element matches each expression.
func (v *visitor) reads(css string, expressions ...string) {
	v.Helper()
	shown := v.text(css)
	for _, expression := range expressions {
		if !regexp.MustCompile(expression).MatchString(shown) {
			v.Errorf("the page does not say %q:\n%s", expression, shown)
		}
	}
}

// untilOther waits until the text of an element has changed.
func (v *visitor) untilOther(css, before string) {
	v.Helper()
	v.until(`document.querySelector(` + quote(css) + `)?.innerText !== ` + quote(before))
}

// until waits until a JavaScript expression is true in the page.
func (v *visitor) until(expression string) {
	v.Helper()
	ctx, cancel := context.WithTimeout(v.ctx, programtest.WaitTimeout)
	defer cancel()
	if ok, err := chromedp.Run(ctx, chromedp.Poll[bool](expression, chromedp.WithPollingTimeout(programtest.WaitTimeout/2))); err != nil || !ok {
		v.Fatalf("still not %s: %v\n%s", expression, err, v.text("body"))
	}
}

// picture writes a screenshot if the test runs with -update.
func (v *visitor) picture(path string) {
	v.Helper()
	if !*updatePictures {
		return
	}
	picture, err := chromedp.Run(v.ctx, chromedp.CaptureScreenshot())
	if err == nil {
		err = os.WriteFile(path, picture, 0o644)
	}
	if err != nil {
		v.Fatal(err)
	}
}

func evaluate[T any](v *visitor, expression string) T {
	v.Helper()
	ctx, cancel := context.WithTimeout(v.ctx, programtest.WaitTimeout)
	defer cancel()
	out, err := chromedp.Run(ctx, chromedp.Evaluate[T](expression))
	if err != nil {
		v.Fatalf("%s: %v", expression, err)
	}
	return out
}

func quote(s string) string {
	quoted, err := json.Marshal(s)
	if err != nil {
		panic(err) // impossible for a string
	}
	return string(quoted)
}
