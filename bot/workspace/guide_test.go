package workspace

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/chromedp/chromedp"
)

// withGuide adds three steps: one with people, one whose action counts its runs, and one whose action fails.
func withGuide(runs *atomic.Int32) func(*Config) {
	count := func(context.Context) (string, error) { return fmt.Sprint("Run ", runs.Add(1)), nil }
	hasRun := func(context.Context) (bool, error) { return runs.Load() > 0, nil }
	fail := func(context.Context) (string, error) { return "", errors.New("<b>*no*</b>") }

	return func(cfg *Config) {
		cfg.Guide = []GuideStep{
			{Title: "Ask", Text: "Type `/db` as *Ana*.", People: []string{"U0ANA", "U0LEE"}},
			{Title: "Count", Text: "Press it.", Action: &GuideAction{Label: "Count now", Run: count}, IsDone: hasRun},
			{Title: "Fail", Text: "Press it.", Action: &GuideAction{Label: "Fail now", Run: fail}},
		}
	}
}

func TestGuideRunsOnlyActionsOfItsSteps(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, withGuide(new(atomic.Int32)))

	for step, want := range map[int]fields{
		-1: {"error": "action_not_found"},
		0:  {"error": "action_not_found"},
		1:  {"error": "action_not_found"},
		2:  {"ok": true, "outcome": "Run 1"},
		3:  {"error": "action_failed", "detail": "<b>*no*</b>"},
		4:  {"error": "action_not_found"},
	} {
		_, _, body := w.sendHTTP("POST", "/page/guide", asJSON(t, fields{"step": step}))
		for name, value := range want {
			if got := valueAt(mustDecodeJSON(t, []byte(body)), name); got != value {
				t.Errorf("step %d: %s = %v, want %v", step, name, got, value)
			}
		}
	}
}

func TestGuideRunsNoActionForOtherOrigins(t *testing.T) {
	t.Parallel()
	var runs atomic.Int32
	w := startWorkspace(t, withGuide(&runs))

	for _, tt := range []struct {
		method, header, value string
		want                  int
	}{
		{"POST", "Origin", "https://other.example", 403},
		{"POST", "Sec-Fetch-Site", "cross-site", 403},
		{"POST", "Sec-Fetch-Site", "same-site", 403}, // another port of this machine
		{"GET", "Sec-Fetch-Site", "cross-site", 405},
		{"POST", "Origin", w.url, 200},
	} {
		status, _, _ := w.sendHTTP(tt.method, "/page/guide", `{"step": 2}`, tt.header, tt.value)
		if status != tt.want {
			t.Errorf("%s with %s: %s: status = %d, want %d", tt.method, tt.header, tt.value, status, tt.want)
		}
	}

	if got := runs.Load(); got != 1 {
		t.Errorf("the action ran %d times, want once, for the page itself", got)
	}
}

func TestPageGuideSwitchesPeopleRunsActionsAndKeepsItsStep(t *testing.T) {
	browser := sharedBrowser(t)
	t.Parallel()
	p := startPageWorkspace(t, withGuide(new(atomic.Int32))).openTab(t, browser, 380, "/?step=9")
	waitForText := func(text string) {
		t.Helper()
		p.waitUntilTrue(`document.querySelector("#guide").innerText.includes(` + strconv.Quote(text) + `)`)
	}

	waitForText("Type /db as Ana.")
	p.click(`[data-guide="person"]`)
	waitForText("Switch to Ana")
	p.waitVisible(`body[data-live="U0LEE"]`)

	p.click(`[data-guide="next"]`)
	p.click(`[data-guide="action"]`)
	waitForText("Run 1")
	waitForText("You have finished the tour.")
	p.waitVisible(`[data-guide="step-2"] .done`)
	p.pressEnter() // the button has kept the focus
	waitForText("Run 2")

	p.click(`[data-guide="step-3"]`)
	p.click(`[data-guide="action"]`)
	waitForText("<b>*no*</b>")
	p.checkAccessibility()

	p.runSteps("reload", chromedp.Reload())
	waitForText("Fail now")
	p.click(`[data-guide="toggle"]`)
	p.waitGone(".guide-body")
}
