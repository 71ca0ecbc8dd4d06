package workspace

import (
	"fmt"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// In these tests, a person uses the page while an app answers on its socket.

// readValue returns the value of a field.
func (b *browserTab) readValue(css string) string {
	b.Helper()
	return evaluate[string](b, fmt.Sprintf("document.querySelector(%q).value", css))
}

// focusedElement returns the test id, action id or class of the element with the focus.
func (b *browserTab) focusedElement() string {
	b.Helper()
	return evaluate[string](b, `(({ dataset, className }) => dataset.testid || dataset.actionId || className)(document.activeElement)`)
}

func (b *browserTab) readText(css string) string {
	b.Helper()
	return evaluate[string](b, fmt.Sprintf("document.querySelector(%q).innerText", css))
}

// deployQuestion is an answer with a button that asks for confirmation.
var deployQuestion = []fields{
	{"type": "section", "text": fields{"type": "mrkdwn", "text": "Two migrations wait."}},
	{"type": "actions", "block_id": "decide", "elements": []fields{{
		"type": "button", "action_id": "approve", "value": "token-7", "text": fields{"type": "plain_text", "text": "Approve"},
		"confirm": fields{
			"title": fields{"type": "plain_text", "text": "Sure?"}, "text": fields{"type": "mrkdwn", "text": "On *production*."},
			"confirm": fields{"type": "plain_text", "text": "Run it"}, "deny": fields{"type": "plain_text", "text": "No"},
		},
	}}},
}

func TestWorkspacePageSendsCommandAndConfirmedClickByKeyboard(t *testing.T) {
	t.Parallel()
	chrome := sharedBrowser(t)
	w := startPageWorkspace(t, nil)
	app := w.connect()
	p := w.openTab(t, chrome, 1280, "/?as=U0ANA&channel=C0GENERAL")
	p.waitUntilTrue(`document.activeElement.id === "composer-text"`)

	p.typeKeys("/d")
	p.waitVisible(`[data-testid="completions"] [role=option]`)
	p.typeKeys(kb.Tab)
	if got := p.readValue("#composer-text"); got != "/db " {
		t.Fatalf("completed to %q, want \"/db \"", got)
	}
	p.waitVisible(`[data-testid="usage-hint"] code`)
	p.saveScreenshot("hint")
	p.typeKeys("status <@orders> & co" + kb.Enter)
	e := app.readFrame()
	if got := valueAt(e, "payload", "text"); got != "status <@orders> & co" {
		t.Errorf("the app was sent %q, want the typed text", got)
	}
	app.ack(e, nil)
	w.postJSON(valueAt(e, "payload", "response_url").(string), fields{"text": "Two wait.", "blocks": deployQuestion})
	p.waitVisible(`[data-ephemeral] [data-action-id="approve"]`)
	if got := p.readText("[data-ephemeral] .only-you"); got != "Only visible to you" {
		t.Errorf("the answer says %q, want \"Only visible to you\"", got)
	}

	p.typeKeys(kb.ArrowUp) // recalls the last line
	if got := p.readValue("#composer-text"); got != "/db status <@orders> & co" {
		t.Errorf("arrow-up gave %q, want the last line", got)
	}
	p.runSteps("leave the composer", chromedp.KeyEvent(kb.F6, chromedp.KeyModifiers(8))) // shift-F6 moves the focus to the list
	p.typeKeys(kb.ArrowUp)
	p.typeKeys(kb.Tab)
	if got := p.focusedElement(); got != "approve" {
		t.Fatalf("the focus is on %q, want the button", got)
	}
	p.typeKeys(kb.Enter)
	p.waitVisible(`[data-testid="confirm"]`)
	p.saveScreenshot("confirm")
	p.checkAccessibility()
	p.typeKeys(kb.Escape)
	p.waitGone(`[data-testid="confirm"]`)
	if got := p.focusedElement(); got != "approve" {
		t.Errorf("after the dialog the focus is on %q, want the button", got)
	}
	p.typeKeys(kb.Enter)
	p.waitVisible(`[data-testid="confirm-yes"]`)
	p.typeKeys(kb.Enter)
	click := app.readFrame()
	if got := valueAt(click, "payload", "actions", 0, "value"); got != "token-7" ||
		valueAt(click, "payload", "container", "is_ephemeral") != true {
		t.Errorf("the click was %v, want token-7 on an ephemeral message", valueAt(click, "payload"))
	}
	app.ack(click, nil)
	if sent := len(w.Deliveries()); sent != 2 {
		t.Errorf("%d envelopes were sent, want 2: the refused confirm sends none", sent)
	}
}

func TestSwitchingUserShowsOnlyTheirMessagesAndChannels(t *testing.T) {
	t.Parallel()
	chrome := sharedBrowser(t)
	w := startPageWorkspace(t, nil)
	w.callAPI("chat.postEphemeral", "channel", "C0GENERAL", "user", "U0ANA", "text", "for Ana alone")
	p := w.openTab(t, chrome, 1280, "/?as=U0ANA&channel=C0GENERAL")
	p.waitVisible(`[data-ephemeral]`)
	p.click(`[data-testid="person-switch"]`)
	p.saveScreenshot("people")
	p.checkAccessibility()
	p.click(`[data-user="U0BEN"][role=menuitemradio]`)
	p.waitVisible(`[data-testid="person-switch"][data-user="U0BEN"]`)
	p.waitGone(`[data-ephemeral]`)
	p.waitUntilTrue(`new URLSearchParams(location.search).get("as") === "U0BEN"`)
	p.waitVisible(`body[data-live="U0BEN"]`)

	w.callAPI("chat.postMessage", "channel", "C0PARTNER", "text", "for whoever is in #partner")
	p.waitVisible(`[data-channel="C0PARTNER"] [data-testid="unread"]`)
	p.click(`.side [data-channel="C0PARTNER"]`)
	p.waitVisible(`#log [data-channel="C0PARTNER"]`)
	p.waitGone(`[data-testid="unread"]`)

	p.runSteps("be a guest", chromedp.Navigate(w.url+"/?as=U0GUS"))
	p.waitVisible(`[data-testid="person-switch"][data-user="U0GUS"]`)
	if there := evaluate[int](p, `document.querySelectorAll('.side [data-channel="G0LEADS"]').length`); there != 0 {
		t.Error("a guest sees the leads' private channel, want it hidden")
	}
}

func TestThreadPaneShowsAndSendsReplies(t *testing.T) {
	t.Parallel()
	chrome := sharedBrowser(t)
	w := startPageWorkspace(t, nil)
	parent, err := w.Say("U0ANA", "C0GENERAL", "", "How large is the table?")
	if err != nil {
		t.Fatal(err)
	}
	for _, width := range []int64{1280, 380} {
		t.Run(fmt.Sprint(width), func(t *testing.T) {
			p := w.openTab(t, chrome, width, "/?as=U0BEN&channel=C0GENERAL")
			p.runSteps("hover", chromedp.Focus(chromedp.CSS(`.message[data-ts="`+parent+`"]`)))
			if width == 1280 {
				p.click(`[data-testid="reply"]`)
			} else {
				p.click(`[data-testid="thread-bar"]`)
			}
			p.waitUntilTrue(`document.activeElement.id === "thread-text"`)
			p.typeKeys("Four gigabytes" + kb.Enter)
			p.waitVisible(`#thread-log .message[data-user="U0BEN"]`)
			p.waitVisible(`[data-testid="thread-bar"]`)
			w.callAPI("chat.postMessage", "channel", "C0GENERAL", "thread_ts", parent, "text", "and *growing*")
			p.waitVisible(`#thread-log .message[data-user="U0BOT"] strong`)
			p.saveScreenshot(fmt.Sprintf("thread-%d", width))
			p.checkAccessibility()
			p.typeKeys("/db status")
			p.waitVisible(`#thread-text-hint .icon`)
			p.typeKeys(kb.Escape)
			p.waitUntilTrue(`document.getElementById("thread").hidden`)
		})
	}
}

func TestPageAddsAndRemovesReaction(t *testing.T) {
	t.Parallel()
	chrome := sharedBrowser(t)
	w := startPageWorkspace(t, nil)
	app := w.connect()
	ts := w.postAsBot("C0GENERAL", "text", "all is well")
	p := w.openTab(t, chrome, 380, "/?as=U0ANA&channel=C0GENERAL")
	p.runSteps("go to the message", chromedp.Focus(chromedp.CSS(`.message[data-ts="`+ts+`"]`)))
	p.typeKeys(kb.Tab + kb.Enter)
	p.waitVisible(`[role=menu] [data-reaction="+1"]`)
	p.saveScreenshot("react")
	p.typeKeys(kb.Enter)
	p.waitVisible(`.reaction[data-reaction="+1"][aria-pressed="true"]`)
	p.saveScreenshot("reacted")
	p.checkAccessibility()
	if e := app.readFrame(); valueAt(e, "payload", "event", "type") != "reaction_added" ||
		valueAt(e, "payload", "event", "user") != "U0ANA" {
		t.Errorf("event = %v, want Ana's reaction_added", e["payload"])
	} else {
		app.ack(e, nil)
	}
	p.click(`.reaction[data-reaction="+1"]`)
	p.waitGone(`.reaction`)
}

func TestPageShowsEditsAndDeletionsLive(t *testing.T) {
	t.Parallel()
	chrome := sharedBrowser(t)
	w := startPageWorkspace(t, nil)
	p := w.openTab(t, chrome, 1280, "/?as=U0ANA&channel=C0GENERAL")
	ts, _ := w.callAPI("chat.postMessage", "channel", "C0GENERAL", "text", "running")["ts"].(string)
	p.waitVisible(`.message[data-ts="` + ts + `"]`)
	w.callAPI("chat.update", "channel", "C0GENERAL", "ts", ts, "text", "finished")
	p.waitUntilTrue(`document.querySelector("#log .message .text")?.innerText.startsWith("finished")`)
	p.click(`.message[data-ts="` + ts + `"]`)
	p.click(`[data-testid="message-menu"]`)
	p.click(`[data-testid="raw-toggle"]`)
	p.waitVisible(`.message .json-box pre`)
	p.saveScreenshot("raw")
	w.callAPI("chat.delete", "channel", "C0GENERAL", "ts", ts)
	p.waitGone(`#log .message`)
}

func TestWorkspacePageUsesSystemThemeUntilToggled(t *testing.T) {
	t.Parallel()
	chrome := sharedBrowser(t)
	w := startPageWorkspace(t, nil)
	p := w.openTab(t, chrome, 1280, "/?as=U0ANA&channel=C0GENERAL")
	dark := `getComputedStyle(document.body).backgroundColor === "rgb(23, 27, 30)"`
	for _, system := range []string{"dark", "light"} {
		p.setSystemTheme(system)
		p.waitUntilTrue(fmt.Sprintf("(%s) === %t", dark, system == "dark"))
	}
	p.click(`[data-testid="theme-toggle"]`) // light
	p.click(`[data-testid="theme-toggle"]`) // dark
	p.waitUntilTrue(dark)
	p.waitUntilTrue(`new URLSearchParams(location.search).get("theme") === "dark"`)
}

func TestComposerTurnsTypedNamesIntoMentions(t *testing.T) {
	t.Parallel()
	chrome := sharedBrowser(t)
	w := startPageWorkspace(t, nil)
	p := w.openTab(t, chrome, 1280, "/?as=U0ANA&channel=C0GENERAL")
	p.waitUntilTrue(`document.activeElement.id === "composer-text"`)
	p.typeKeys("@le")
	p.waitVisible(`[data-testid="completions"] [role=option]`)
	p.typeKeys(kb.Enter + "and @Ben, see #quiet & `@ben <x>` ana@ben.example")
	p.runSteps("shift-enter", chromedp.KeyEvent(kb.Enter, chromedp.KeyModifiers(8)))
	p.typeKeys(":hourg" + kb.Tab + kb.Enter)
	p.waitVisible(`#log .message .emoji`)
	want := "<@U0LEE> and <@U0BEN>, see <#C0QUIET|quiet> &amp; `@ben &lt;x&gt;` ana@ben.example\n:hourglass:"
	if got := w.Messages("C0GENERAL", "U0ANA")[0].Text; got != want {
		t.Errorf("sent\n%s\nwant\n%s", got, want)
	}
	if got := p.readText("#log .message .text"); got != "@Lee and @Ben, see #quiet & @ben <x> ana@ben.example\n⌛" {
		t.Errorf("shown text = %q, want the names and the emoji", got)
	}
	p.typeKeys("/nonsense" + kb.Enter)
	p.waitUntilTrue(`document.querySelector('[data-testid="composer-error"]').innerText.startsWith("No app here has this command")`)
	if got := p.readValue("#composer-text"); got != "/nonsense" {
		t.Errorf("composer = %q, want the refused line kept", got)
	}
	p.typeKeys(kb.Home + " " + kb.Enter)
	p.waitUntilTrue(`document.querySelector("#log .message:last-child").innerText.includes("/nonsense")`)
}
