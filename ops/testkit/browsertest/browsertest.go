// Package browsertest starts Chromium for tests of web pages. Read browsertest.go first.
package browsertest

import (
	"context"
	"os/exec"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
)

// On a busy machine, a browser needs seconds to start. Sometimes it hangs, and the next attempt succeeds.
const (
	startTimeout     = time.Minute
	maxStartAttempts = 3
)

// Start returns the context of a browser that ends with the test and whose clock is in UTC. It skips the test if no browser is installed.
func Start(tb testing.TB) context.Context {
	tb.Helper()
	path := findBrowser()
	if path == "" {
		tb.Skip("no Chromium or Chrome on PATH: the page is not tried in a browser")
	}
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(path), chromedp.NoSandbox, chromedp.DisableGPU,
		chromedp.Flag("disable-quic", true), chromedp.Flag("disable-component-update", true), chromedp.Env("TZ=UTC"),
		chromedp.Flag("font-render-hinting", "none")) // so that text has the same width on every machine
	var err error
	for range maxStartAttempts {
		allocator, stop := chromedp.NewExecAllocator(context.Background(), options...)
		ctx, cancel := chromedp.NewContext(allocator)
		stopBrowser := func() { cancel(); stop() }
		err = Open(ctx)
		if err == nil {
			tb.Cleanup(stopBrowser)
			return ctx
		}
		stopBrowser()
	}
	tb.Fatalf("%s does not start: %v", path, err)
	return nil
}

// findBrowser returns the path of a browser, preferably of the one without windows, which needs less memory.
func findBrowser() string {
	for _, name := range []string{"chromium-headless-shell", "chromium", "google-chrome"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	return ""
}

// Open opens the browser or the tab of a context, within startTimeout. With a deadline in ctx itself, the browser would close at that
// deadline.
func Open(ctx context.Context) error {
	opened := make(chan error, 1)
	go func() { opened <- chromedp.Do(ctx) }()
	select {
	case err := <-opened:
		return err
	case <-time.After(startTimeout):
		return context.DeadlineExceeded
	}
}
