package blockkit_test

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"golang.org/x/image/font/gofont/gobold"
	"golang.org/x/image/font/gofont/gomono"
	"golang.org/x/image/font/gofont/goregular"

	"github.com/dbbot/dbbot/bot/blockkit"
	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/bot/workspace"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/browsertest"
)

// The size of a phone's screen in pixels, and the time limit for a browser on a busy machine.
const (
	phoneWidth     = 380
	phoneHeight    = 700
	browserTimeout = time.Minute
)

// The most important messages fit on a phone with all of their buttons, and look as before. A real browser draws them
// on one page. testdata/phone.txt has their texts, the position of each line, and the colours of both themes.
func TestKeyMessagesFitPhoneScreenAndMatchGoldenLayout(t *testing.T) {
	testkit.SkipIfShort(t)
	browser := browsertest.Start(t)
	raw, err := os.ReadFile("../../commands/testdata/screens.json") // written by the golden tests of commands
	if err != nil {
		t.Fatal(err)
	}
	var screens []struct {
		Name string
		View answer.View
	}
	if err := json.Unmarshal(raw, &screens); err != nil || len(screens) < 12 {
		t.Fatalf("screens = %d, %v, want at least 12", len(screens), err)
	}
	address := startLocalWorkspace(t)
	for _, s := range screens {
		blocks, text := blockkit.Message(chat.Post{View: s.View, ButtonToken: "t0ken"})
		postMessage(t, address, map[string]any{"channel": "C0ORDERS", "text": text, "blocks": blocks})
	}
	var drawn strings.Builder
	for i, p := range measureLayouts(t, browser, address, len(screens)) {
		if p.Height > phoneHeight || len(p.Cut) > 0 {
			t.Errorf("%s: height = %d, cut off = %q, want at most %d and nothing", screens[i].Name, p.Height, p.Cut, phoneHeight)
		}
		fmt.Fprintf(&drawn, "%s\n", screens[i].Name)
		for _, l := range p.Lines {
			fmt.Fprintf(&drawn, "%d %d %s: %s\n", l.Y, l.X, l.Looks, strings.Join(strings.Fields(l.Text), " "))
		}
	}
	const goldenPath = "testdata/phone.txt"
	if *update {
		if err := os.WriteFile(goldenPath, []byte(drawn.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(goldenPath)
	if err != nil {
		t.Fatal(err)
	}
	if changed := findLayoutDifference(string(want), drawn.String()); changed != "" {
		t.Errorf("a message looks different on a telephone; if that is meant, run go test -update\n%s", changed)
	}
}

// positionTolerance is the number of pixels by which the position of a line can differ between browsers. It is less than half a
// line.
const positionTolerance = 8

// findLayoutDifference returns the first line with another text, look or position, or "" if there is none.
func findLayoutDifference(want, got string) string {
	was, is := strings.Split(want, "\n"), strings.Split(got, "\n")
	for i := range max(len(was), len(is)) {
		if i >= len(was) || i >= len(is) {
			return fmt.Sprintf("%d lines, and now %d", len(was), len(is))
		}
		var x, y, toX, toY int
		_, placed := fmt.Sscan(was[i], &y, &x)
		_, placedNow := fmt.Sscan(is[i], &toY, &toX)
		same := was[i] == is[i]
		if placed == nil && placedNow == nil {
			_, wantText, _ := strings.Cut(was[i], " #")
			_, gotText, _ := strings.Cut(is[i], " #")
			same = wantText == gotText && max(x-toX, toX-x, y-toY, toY-y) <= positionTolerance
		}
		if !same {
			return fmt.Sprintf("line %d was  %s\nand now is  %s", i+1, was[i], is[i])
		}
	}
	return ""
}

// These changes of a message must be found: another text or colour, an additional button, and a line at another
// position.
func TestPhoneLayoutComparisonFindsChangesButIgnoresSmallShifts(t *testing.T) {
	t.Parallel()
	const was = "/db status\n12 60 #111111 bold | #eeeeee bold: Status\n40 60 #ffffff on #b3261e | #ffffff on #c8372e: Terminate 4242\n"
	if changed := findLayoutDifference(was, strings.ReplaceAll(was, "40 60", "44 57")); changed != "" {
		t.Errorf("difference after a shift by a few pixels = %s, want none", changed)
	}
	for _, is := range []string{
		strings.Replace(was, "Status", "State", 1), strings.Replace(was, "#b3261e", "#0a6c67", 1),
		strings.Replace(was, "40 60", "62 60", 1), was + "40 160 #111111 | #eeeeee: Share\n", strings.Replace(was, "Terminate", "Cancel", 1),
	} {
		if findLayoutDifference(was, is) == "" {
			t.Errorf("got no difference for %s, want one", is)
		}
	}
}

// startLocalWorkspace starts the local workspace with dbbot's manifest.
func startLocalWorkspace(t *testing.T) (address string) {
	t.Helper()
	manifest, err := os.ReadFile("../../manifest.yml")
	if err != nil {
		t.Fatal(err)
	}
	config, err := workspace.Load(workspace.Source{Name: "manifest.yml", Text: manifest}, workspace.DefaultSeed())
	if err != nil {
		t.Fatal(err)
	}
	config.Limits.MessageBurst = 100
	slack := workspace.New(config)
	server := httptest.NewServer(slack.Handler())
	t.Cleanup(func() { slack.Close(); server.Close() })
	return server.URL
}

func postMessage(t *testing.T, address string, message map[string]any) {
	t.Helper()
	body, err := json.Marshal(message)
	if err != nil {
		t.Fatal(err)
	}
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, address+"/api/chat.postMessage", bytes.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer xoxb-demo-1111")
	request.Header.Set("Content-Type", "application/json; charset=utf-8")
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	var response struct {
		OK    bool
		Error string
	}
	if err := json.NewDecoder(answer.Body).Decode(&response); err != nil || !response.OK {
		t.Fatalf("chat.postMessage = %q, %v, want ok", response.Error, err)
	}
}

// messageLayout describes how the browser draws a message.
type messageLayout struct {
	Height int
	Cut    []string // elements that are wider than their space
	Lines  []struct {
		X, Y        int
		Looks, Text string
	}
}

// measureLayouts returns the last messages on the page.
func measureLayouts(t *testing.T, browser context.Context, address string, messages int) []messageLayout {
	t.Helper()
	script, err := os.ReadFile("testdata/picture.js")
	if err != nil {
		t.Fatal(err)
	}
	ctx, done := context.WithTimeout(browser, browserTimeout)
	defer done()
	if err := chromedp.Do(ctx, chromedp.EmulateViewport(phoneWidth, phoneHeight), chromedp.Navigate(address+"/?as=U0LEE&channel=C0ORDERS")); err != nil {
		t.Fatal(err)
	}
	all := fmt.Sprintf(`document.querySelectorAll("#log article").length >= %d`, messages)
	if isShown, err := chromedp.Run(ctx, chromedp.Poll[bool](all, chromedp.WithPollingTimeout(browserTimeout/2))); err != nil || !isShown {
		t.Fatalf("all messages shown = %t, %v, want true", isShown, err)
	}
	call := fmt.Sprintf("(%s)(%q, %q, %q, %d)", strings.TrimSpace(string(script)), encodeFont(goregular.TTF), encodeFont(gobold.TTF), encodeFont(gomono.TTF), messages)
	found, err := chromedp.Run(ctx, chromedp.Evaluate[[]messageLayout](call, chromedp.EvalAwaitPromise))
	if err != nil || len(found) != messages {
		t.Fatalf("layouts = %d, %v, want %d", len(found), err, messages)
	}
	return found
}

func encodeFont(ttf []byte) string { return base64.StdEncoding.EncodeToString(ttf) }
