package workspace

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

var screenshotDir = flag.String("shots", "", "write screenshots of the page into this directory, to be looked at")

// browserTimeout is the time limit for one step of a test, because a browser on a busy machine is slow.
const browserTimeout = time.Minute

const maxBrowserStarts = 3

// chromium is the browser that all tests share, because its start takes longer than most tests. Each tab shows another
// person's page.
var chromium struct {
	once       sync.Once
	ctx        context.Context
	stop       func() // nil if the browser was never started
	skipReason string // the reason why there is no browser
}

// sharedBrowser starts Chromium for the first test that needs it. It skips the test if there is no browser.
func sharedBrowser(t *testing.T) context.Context {
	t.Helper()
	// This is the rule of testkit.SkipIfShort, which this package may not import.
	isNamed := flag.Lookup("test.run").Value.String() != ""
	hasVariable := os.Getenv("DBBOT_TEST_LONG") != "" || os.Getenv("DBBOT_TEST_ALL") != ""
	if testing.Short() || !isNamed && !hasVariable {
		t.Skip("it takes long: name it with -run, or set DBBOT_TEST_LONG=1")
	}
	chromium.once.Do(startBrowser)
	if chromium.skipReason != "" {
		t.Skip(chromium.skipReason)
	}
	return chromium.ctx
}

func startBrowser() {
	path := ""
	for _, name := range []string{"chromium-headless-shell", "chromium", "chromium-browser", "google-chrome", "google-chrome-stable"} {
		if found, err := exec.LookPath(name); err == nil && path == "" {
			path = found
		}
	}
	if path == "" {
		chromium.skipReason = "no Chromium or Chrome on PATH: the page is not tried in a browser"
		return
	}
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(path), chromedp.NoSandbox, chromedp.DisableGPU,
		chromedp.Flag("disable-quic", true), chromedp.Flag("disable-component-update", true),
		chromedp.Flag("force-prefers-reduced-motion", true)) // a test must not click on moving elements
	for range maxBrowserStarts {
		allocator, stop := chromedp.NewExecAllocator(context.Background(), options...)
		ctx, cancel := chromedp.NewContext(allocator)
		end := func() { cancel(); stop() }
		err := launchWithTimeout(ctx)
		if err == nil {
			chromium.ctx, chromium.stop, chromium.skipReason = ctx, end, ""
			return
		}
		end()
		chromium.skipReason = fmt.Sprintf("%s does not start: %v", path, err)
	}
}

// launchWithTimeout starts a browser with a time limit, because the start sometimes hangs and then succeeds at the next attempt.
// The context cannot have the deadline, because that would close the browser later.
func launchWithTimeout(ctx context.Context) error {
	done := make(chan error, 1)
	go func() { done <- chromedp.Do(ctx) }()
	select {
	case err := <-done:
		return err
	case <-time.After(browserTimeout):
		return context.DeadlineExceeded
	}
}

// startPageWorkspace starts a workspace for tests of the page. Its deadline for acks is long, because envelopes would otherwise
// be sent again on a busy machine.
func startPageWorkspace(t *testing.T, change func(*Config)) *testWorkspace {
	return startWorkspace(t, func(cfg *Config) {
		withoutRateLimits(cfg)
		cfg.Periods.Ack, cfg.Periods.Trigger = browserTimeout, browserTimeout
		cfg.Channels[0].Topic = "Everything about the shop"
		if change != nil {
			change(cfg)
		}
	})
}

// browserTab is one open page. It records all errors in the browser and all requests to other hosts.
type browserTab struct {
	*testWorkspace
	ctx    context.Context
	mu     sync.Mutex
	faults []string
}

func (tw *testWorkspace) openTab(t *testing.T, browser context.Context, width int64, address string) *browserTab {
	t.Helper()
	tw.TB = t
	ctx, cancel := chromedp.NewContext(browser, chromedp.WithNewBrowserContext())
	t.Cleanup(cancel)
	out := &browserTab{testWorkspace: tw, ctx: ctx}
	if err := chromedp.Listen(ctx, out.recordBrowserError); err != nil {
		t.Fatal(err)
	}
	out.runSteps("open "+address, chromedp.EmulateViewport(width, 860), chromedp.Navigate(tw.url+address))
	out.waitVisible(`body[data-live]`)
	t.Cleanup(func() {
		for _, fault := range out.listErrors() {
			t.Errorf("browser error: %s", fault)
		}
	})
	return out
}

func (b *browserTab) recordBrowserError(ev any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch e := ev.(type) {
	case *runtime.EventExceptionThrown:
		b.faults = append(b.faults, e.ExceptionDetails.Text+" "+e.ExceptionDetails.Exception.Description)
	case *runtime.EventConsoleAPICalled:
		if e.Type == "error" || e.Type == "warning" {
			b.faults = append(b.faults, fmt.Sprintf("console.%s %v", e.Type, e.Args))
		}
	case *log.EventEntryAdded:
		if e.Entry.Level == "error" {
			b.faults = append(b.faults, e.Entry.Text+" "+e.Entry.URL)
		}
	case *network.EventRequestWillBeSent:
		if !strings.HasPrefix(e.Request.URL, b.url) && !strings.HasPrefix(e.Request.URL, "data:") {
			b.faults = append(b.faults, "request to "+e.Request.URL)
		}
	}
}

func (b *browserTab) listErrors() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return append([]string{}, b.faults...)
}

// clearErrors deletes the recorded errors that a test caused on purpose.
func (b *browserTab) clearErrors() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.faults = nil
}

// checkAccessibility checks the visible part of the page: contrast, and names for screen readers.
func (b *browserTab) checkAccessibility() {
	b.Helper()
	for _, low := range evaluate[[]string](b, contrastScript) {
		b.Errorf("low contrast: %s", low)
	}
	for _, nameless := range evaluate[[]string](b, namedScript) {
		b.Errorf("no name for a screen reader: %s", nameless)
	}
}

func (b *browserTab) runSteps(what string, steps ...chromedp.Action[chromedp.Void]) {
	b.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, browserTimeout)
	defer cancel()
	if err := chromedp.Do(ctx, steps...); err != nil {
		b.saveScreenshot("failed")
		b.Fatalf("%s: %v; browser errors: %q", what, err, b.listErrors())
	}
}

// waitVisible waits until an element with the selector is visible, and waitGone until there is none.
func (b *browserTab) waitVisible(css string) {
	b.Helper()
	b.runSteps("see "+css, chromedp.WaitVisible(chromedp.CSS(css)))
}

func (b *browserTab) waitGone(css string) {
	b.Helper()
	b.runSteps("gone "+css, chromedp.WaitNotPresent(chromedp.CSS(css)))
}

func (b *browserTab) click(css string) {
	b.Helper()
	b.runSteps("click "+css, chromedp.Click(chromedp.CSS(css)))
}

// typeKeys types into the element that has the focus.
func (b *browserTab) typeKeys(keys string) {
	b.Helper()
	for i, part := range strings.Split(keys, kb.Enter) {
		if i > 0 {
			b.pressEnter()
		}
		if part != "" {
			b.runSteps("type "+part, chromedp.KeyEvent(part))
		}
	}
}

// pressEnter presses Enter like a keyboard. chromedp sends the key and its character separately, so a page that uses the key
// for something else would also receive a line break or submit its form.
func (b *browserTab) pressEnter() {
	b.Helper()
	for _, down := range []input.DispatchKeyEventParams{{Type: input.DispatchKeyEventTypeKeyDown, Text: "\r"}, {Type: input.DispatchKeyEventTypeKeyUp}} {
		down.Key, down.Code, down.WindowsVirtualKeyCode = "Enter", "Enter", 13
		b.dispatchKey(down)
	}
}

func (b *browserTab) dispatchKey(key input.DispatchKeyEventParams) {
	b.Helper()
	ctx, cancel := context.WithTimeout(b.ctx, browserTimeout)
	defer cancel()
	if _, err := chromedp.Call(ctx, input.DispatchKeyEvent, key); err != nil {
		b.Fatal(err)
	}
}

// waitUntilTrue waits until an expression is true.
func (b *browserTab) waitUntilTrue(expression string) {
	b.Helper()
	b.runSteps("until "+expression, func(ctx context.Context, t *chromedp.Target) (chromedp.Void, error) {
		yes, err := chromedp.Poll[bool](expression, chromedp.WithPollingTimeout(browserTimeout/2))(ctx, t)
		if err == nil && !yes {
			err = errors.New("the expression is false")
		}
		return chromedp.Void{}, err
	})
}

func evaluate[T any](p *browserTab, expression string) T {
	p.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, browserTimeout)
	defer cancel()
	out, err := chromedp.Run(ctx, chromedp.Evaluate[T](expression))
	if err != nil {
		p.Fatalf("%s: %v", expression, err)
	}
	return out
}

func (b *browserTab) setSystemTheme(name string) {
	b.Helper()
	_, err := chromedp.Call(b.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
		Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: name}},
	})
	if err != nil {
		b.Fatal(err)
	}
}

// saveScreenshot saves a picture if the flag -shots is set.
func (b *browserTab) saveScreenshot(name string) {
	if *screenshotDir == "" {
		return
	}
	picture, err := chromedp.Run(b.ctx, chromedp.CaptureScreenshot())
	if err == nil {
		err = os.WriteFile(filepath.Join(*screenshotDir, name+".png"), picture, 0o644)
	}
	if err != nil {
		b.Logf("no picture %s: %v", name, err)
	}
}
