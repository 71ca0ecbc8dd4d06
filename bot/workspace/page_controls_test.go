package workspace

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// Each case uses a control of the gallery and names the action that the app must receive.
var controlCases = []struct {
	action   string
	use      func(p *browserTab)
	wantJSON string // as JSON: the fields of the action that depend on the element
}{
	{"reject", clickOn(`[data-action-id="reject"]`), `{"type":"button"}`},
	{"approve", func(p *browserTab) { p.click(`[data-action-id="approve"]`); p.click(`[data-testid="confirm-yes"]`) }, `{"type":"button","value":"token-1"}`},
	{"more", func(p *browserTab) { p.click(`[data-action-id="more"]`); p.click(`.menu [data-value="retry"]`) }, `{"type":"overflow","selected_option":{"value":"retry","text":{"type":"plain_text","text":"Retry"}}}`},
	{"pick", chooseOption("pick", "repo", "reporting"), `{"type":"static_select","selected_option":{"value":"reporting","text":{"type":"plain_text","text":"reporting"}}}`},
	{"who", chooseOption("who", "Ben", "U0BEN"), `{"type":"users_select","selected_user":"U0BEN"}`},
	{"room", chooseOption("room", "quiet", "C0QUIET"), `{"type":"channels_select","selected_channel":"C0QUIET"}`},
	{"talk", chooseOption("talk", "partner", "C0PARTNER"), `{"type":"conversations_select","selected_conversation":"C0PARTNER"}`},
	{"day", setInputValue("day", "2027-01-31"), `{"type":"datepicker","selected_date":"2027-01-31"}`},
	{"hour", setInputValue("hour", "23:05"), `{"type":"timepicker","selected_time":"23:05"}`},
	{"ticks", clickOn(`[data-action-id="ticks"] [data-value="fast"]`), `{"type":"checkboxes","selected_options":[{"value":"fast","text":{"type":"mrkdwn","text":"*Fast*"}}]}`},
	{"radio", clickOn(`[data-action-id="radio"] [data-value="2"]`), `{"type":"radio_buttons","selected_option":{"value":"2","text":{"type":"plain_text","text":"Two"}}}`},
	{"feedback", clickOn(`[data-action-id="feedback"][data-value="down"]`), `{"type":"feedback_buttons","value":"down"}`},
	{"bin", clickOn(`[data-action-id="bin"]`), `{"type":"icon_button"}`},
	{"reason", func(p *browserTab) {
		p.runSteps("write", chromedp.SendKeys(chromedp.CSS(`[data-action-id="reason"]`), "because"))
		p.pressEnter()
	}, `{"type":"plain_text_input","value":"because"}`},
	{"cancel_1", clickOn(`[data-action-id="cancel_1"]`), `{"type":"button"}`},
	{"in_container", clickOn(`[data-action-id="in_container"]`), `{"type":"button"}`},
	{"in_layout", clickOn(`[data-action-id="in_layout"]`), `{"type":"button"}`},
	{"in_carousel", clickOn(`[data-action-id="in_carousel"]`), `{"type":"button"}`},
	{"open_backup", clickOn(`[data-action-id="open_backup"]`), `{"type":"button"}`},
}

func clickOn(css string) func(*browserTab) {
	return func(p *browserTab) { p.Helper(); p.click(css) }
}

func chooseOption(action, words, value string) func(*browserTab) {
	return func(p *browserTab) {
		p.Helper()
		p.runSteps("open", chromedp.Click(chromedp.CSS(`[data-action-id="`+action+`"] input`)))
		p.runSteps("clear", chromedp.KeyEvent("a", chromedp.KeyModifiers(2))) // control-a
		p.typeKeys(words)
		p.waitVisible(`.listbox .active[data-value="` + value + `"]`)
		p.typeKeys(kb.Enter)
	}
}

func setInputValue(action, value string) func(*browserTab) {
	return func(p *browserTab) {
		p.Helper()
		evaluate[bool](p, fmt.Sprintf(`(() => { const n = document.querySelector('[data-action-id="%s"]'); n.value = %q; return n.dispatchEvent(new Event("change", { bubbles: true })) })()`, action, value))
	}
}

func TestEveryPageControlSendsItsBlockAction(t *testing.T) {
	t.Parallel()
	chrome := sharedBrowser(t)
	w := startPageWorkspace(t, nil)
	app := w.connect()
	w.postGallery("C0GENERAL")
	p := w.openTab(t, chrome, 1280, "/?as=U0ANA&channel=C0GENERAL")
	for _, use := range controlCases {
		use.use(p)
		e := app.readFrame()
		app.ack(e, nil)
		action, _ := valueAt(e, "payload", "actions", 0).(map[string]any)
		var want map[string]any
		if err := json.Unmarshal([]byte(use.wantJSON), &want); err != nil {
			t.Fatal(err)
		}
		if action["action_id"] != use.action {
			t.Fatalf("want the action %s, got %v", use.action, action)
		}
		for name, value := range want {
			if fmt.Sprint(action[name]) != fmt.Sprint(value) {
				t.Errorf("%s: %s is %v, want %v", use.action, name, action[name], value)
			}
		}
		p.waitUntilTrue(`!document.querySelector('[data-action-id="` + use.action + `"][aria-busy]')`)
	}
}
