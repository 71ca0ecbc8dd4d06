package workspace

import (
	"context"
	"encoding/json"
	"testing"
	"time"
)

// newModal returns a view with one input and the given fields.
func newModal(title string, more fields) fields {
	view := fields{
		"type": "modal", "title": fields{"type": "plain_text", "text": title}, "submit": fields{"type": "plain_text", "text": "Go"},
		"private_metadata": "secret-free", "callback_id": "ask",
		"blocks": []any{fields{
			"type": "input", "block_id": "name", "label": fields{"type": "plain_text", "text": "Name"},
			"element": fields{"type": "plain_text_input", "action_id": "text"},
		}},
	}
	for name, value := range more {
		view[name] = value
	}
	return view
}

// newTriggerID types a command and returns its trigger id.
func (as *appSocket) newTriggerID(user string) string {
	as.Helper()
	e, answer := as.startCommand(user, "C0GENERAL", "/db ping")
	as.ack(e, nil)
	<-answer
	return valueAt(e, "payload", "trigger_id").(string)
}

// openModalForAna opens a modal for Ana and returns its id.
func (as *appSocket) openModalForAna(view fields) string {
	as.Helper()
	answer := as.postJSON("/api/views.open", fields{"trigger_id": as.newTriggerID("U0ANA"), "view": view})
	id, _ := valueAt(answer, "view", "id").(string)
	if id == "" {
		as.Fatalf("views.open: %v, want a view", answer)
	}
	return id
}

func TestTriggerIDOpensOneModalAndExpiresAfterThreeSeconds(t *testing.T) {
	t.Parallel()
	c := newFakeClock()
	w := startWorkspace(t, func(cfg *Config) { withoutRateLimits(cfg); cfg.Now = c.Now })
	b := w.connect()
	fresh := b.newTriggerID("U0ANA")
	if answer := w.postJSON("/api/views.open", fields{"trigger_id": fresh, "view": newModal("One", nil)}); answer["ok"] != true {
		t.Errorf("a fresh trigger: %v, want ok", answer)
	}
	late, expired := b.newTriggerID("U0ANA"), b.newTriggerID("U0ANA")
	c.advance(3*time.Second + time.Millisecond)
	now := b.newTriggerID("U0ANA")
	for _, c := range []struct{ name, trigger, want string }{
		{"used", fresh, "exchanged_trigger_id"},
		{"late", late, "expired_trigger_id"},
		{"late too", expired, "expired_trigger_id"},
		{"made up", "123.456.789", "invalid_trigger_id"},
		{"absent", "", "invalid_trigger_id"},
	} {
		if answer := w.postJSON("/api/views.open", fields{"trigger_id": c.trigger, "view": newModal("One", nil)}); answer["error"] != c.want {
			t.Errorf("a trigger that is %s: %v, want %s", c.name, answer, c.want)
		}
	}
	w.ExpireTriggers()
	if answer := w.postJSON("/api/views.open", fields{"trigger_id": now, "view": newModal("One", nil)}); answer["error"] != "expired_trigger_id" {
		t.Errorf("after ExpireTriggers: %v, want expired_trigger_id", answer)
	}
}

func TestViewMethodsReturnSlacksErrorCodes(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, withoutRateLimits)
	b := w.connect()
	id := b.openModalForAna(newModal("One", fields{"external_id": "mine"}))
	hash := valueAt(mustDecodeJSON(t, w.Views("U0ANA")[0]), "hash").(string)
	for _, c := range []struct {
		name   string
		method string
		body   fields
		want   string
	}{
		{"no view", "views.open", fields{"trigger_id": b.newTriggerID("U0ANA")}, "invalid_arguments"},
		{"title too long", "views.open", fields{"trigger_id": b.newTriggerID("U0ANA"), "view": newModal("a title of more than 24 characters", nil)}, "invalid_arguments"},
		{"a home in a modal", "views.open", fields{"trigger_id": b.newTriggerID("U0ANA"), "view": newHomeView("hi")}, "invalid_arguments"},
		{"a modal as home", "views.publish", fields{"user_id": "U0ANA", "view": newModal("One", nil)}, "invalid_arguments"},
		{"nothing to push on", "views.push", fields{"trigger_id": b.newTriggerID("U0ANA"), "view": newModal("Two", nil)}, "not_found"},
		{"same external id", "views.open", fields{"trigger_id": b.newTriggerID("U0ANA"), "view": newModal("Two", fields{"external_id": "mine"})}, "duplicate_external_id"},
		{"wrong hash", "views.update", fields{"view_id": id, "hash": "old", "view": newModal("Two", nil)}, "hash_conflict"},
		{"unknown view", "views.update", fields{"view_id": "V0", "view": newModal("Two", nil)}, "not_found"},
		{"unknown person", "views.publish", fields{"user_id": "U0X", "view": newHomeView("hi")}, "user_not_found"},
		{"too large", "views.publish", fields{"user_id": "U0ANA", "view": newOversizedView()}, "view_too_large"},
		{"update by external", "views.update", fields{"external_id": "mine", "hash": hash, "view": newModal("Three", nil)}, ""},
	} {
		if answer := w.postJSON("/api/"+c.method, c.body); answer["error"] != nil && answer["error"] != c.want ||
			answer["error"] == nil && c.want != "" {
			t.Errorf("%s: %v, want %q", c.name, answer, c.want)
		}
	}
	if got := valueAt(mustDecodeJSON(t, w.Views("U0ANA")[0]), "title", "text"); got != "Three" {
		t.Errorf("after the update its title is %v, want \"Three\"", got)
	}
}

func newHomeView(text string) fields {
	return fields{"type": "home", "blocks": []any{fields{"type": "section", "text": fields{"type": "plain_text", "text": text}}}}
}

// newOversizedView returns a view of more than 250,000 bytes.
func newOversizedView() fields {
	blocks := []any{}
	for range 100 {
		blocks = append(blocks, fields{"type": "section", "text": fields{"type": "plain_text", "text": string(make([]byte, 2900))}})
	}
	return fields{"type": "home", "blocks": blocks}
}

func mustDecodeJSON(t testing.TB, raw json.RawMessage) any {
	t.Helper()
	var out any
	if err := json.Unmarshal(raw, &out); err != nil {
		t.Fatalf("%s: %v", raw, err)
	}
	return out
}

// startSubmission submits a modal in the background.
func (as *appSocket) startSubmission(user, id, state string) (map[string]any, <-chan map[string]any) {
	as.Helper()
	answer := make(chan map[string]any, 1)
	go func() {
		answer <- as.postJSON("/page/view", fields{"as": user, "view_id": id, "event": "submit", "state": json.RawMessage(state)})
	}()
	return as.readFrame(), answer
}

func TestModalSubmissionAckAppliesResponseAction(t *testing.T) {
	t.Parallel()
	filled := `{"values":{"name":{"text":{"type":"plain_text_input","value":"orders"}}}}`
	for name, c := range map[string]struct {
		ack    any
		action any
		err    any
		titles []string // the modals that are open afterwards
	}{
		"nothing closes":       {ack: nil, action: "", titles: nil},
		"clear closes all":     {ack: fields{"response_action": "clear"}, action: "clear", titles: nil},
		"update":               {ack: fields{"response_action": "update", "view": newModal("Two", nil)}, action: "update", titles: []string{"Two"}},
		"push":                 {ack: fields{"response_action": "push", "view": newModal("Two", nil)}, action: "push", titles: []string{"One", "Two"}},
		"errors":               {ack: fields{"response_action": "errors", "errors": fields{"name": "no such database"}}, action: "errors", titles: []string{"One"}},
		"errors of no input":   {ack: fields{"response_action": "errors", "errors": fields{"other": "?"}}, err: "invalid_response_action", titles: []string{"One"}},
		"errors without any":   {ack: fields{"response_action": "errors"}, err: "invalid_response_action", titles: []string{"One"}},
		"a view that is wrong": {ack: fields{"response_action": "update", "view": fields{"type": "modal"}}, err: "invalid_arguments", titles: []string{"One"}},
		"an unknown action":    {ack: fields{"response_action": "explode"}, err: "invalid_response_action", titles: []string{"One"}},
	} {
		t.Run(name, func(t *testing.T) {
			w := startWorkspace(t, withoutRateLimits)
			b := w.connect()
			e, answer := b.startSubmission("U0ANA", b.openModalForAna(newModal("One", nil)), filled)
			p := e["payload"]
			if valueAt(p, "type") != "view_submission" || valueAt(p, "view", "state", "values", "name", "text", "value") != "orders" ||
				valueAt(p, "view", "private_metadata") != "secret-free" || e["accepts_response_payload"] != true {
				t.Errorf("the envelope is %v, want a view_submission with the values and the metadata", e)
			}
			b.ack(e, c.ack)
			got := <-answer
			if got["error"] != c.err || c.err == nil && got["response_action"] != c.action {
				t.Errorf("the page got %v, want %v %v", got, c.action, c.err)
			}
			views := w.Views("U0ANA")
			if len(views) != len(c.titles) {
				t.Fatalf("%d views are open, want %v", len(views), c.titles)
			}
			for i, title := range c.titles {
				if got := valueAt(mustDecodeJSON(t, views[i]), "title", "text"); got != title {
					t.Errorf("view %d is %v, want %s", i, got, title)
				}
			}
		})
	}
}

func TestForeignOrUnackedSubmissionKeepsModalOpen(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, func(cfg *Config) { withoutRateLimits(cfg); cfg.Periods.Ack = 200 * time.Millisecond })
	b := w.connect()
	id := b.openModalForAna(newModal("One", nil))
	if got := w.postJSON("/page/view", fields{"as": "U0BEN", "view_id": id, "event": "submit"}); got["error"] != "view_not_found" {
		t.Errorf("Ben sends Ana's modal: %v, want view_not_found", got)
	}
	_, answer := b.startSubmission("U0ANA", id, `{"values":{}}`)
	if got := <-answer; got["error"] != "operation_timeout" {
		t.Errorf("without an ack the page got %v, want operation_timeout", got)
	}
	if len(w.Views("U0ANA")) != 1 {
		t.Errorf("%d modals are open, want 1", len(w.Views("U0ANA")))
	}
}

func TestModalStackIsLimitedToThree(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, withoutRateLimits)
	b := w.connect()
	id := b.openModalForAna(newModal("One", nil))
	for _, c := range []struct{ title, want string }{{"Two", ""}, {"Three", ""}, {"Four", "push_limit_reached"}} {
		view := newModal("x", nil)
		view["title"] = fields{"type": "plain_text", "text": c.title}
		view["blocks"] = append([]any{fields{"type": "actions", "elements": []any{fields{
			"type": "button", "action_id": "more",
			"text": fields{"type": "plain_text", "text": "More"},
		}}}}, view["blocks"].([]any)...)
		if c.title == "Two" { // the first modal has no button
			w.postJSON("/api/views.update", fields{"view_id": id, "view": view})
		}
		top := mustDecodeJSON(t, w.Views("U0ANA")[len(w.Views("U0ANA"))-1])
		go b.ActInView(context.Background(), "U0ANA", valueAt(top, "id").(string), map[string]any{"action_id": "more"}, nil)
		e := b.readFrame()
		b.ack(e, nil)
		if valueAt(e, "payload", "container", "type") != "view" || valueAt(e, "payload", "message") != nil ||
			valueAt(e, "payload", "response_url") != nil {
			t.Errorf("the payload is %v, want a view container without a message or a response URL", e["payload"])
		}
		answer := w.postJSON("/api/views.push", fields{"trigger_id": valueAt(e, "payload", "trigger_id"), "view": view})
		if got, _ := answer["error"].(string); got != c.want {
			t.Errorf("%s: %v, want %q", c.title, answer, c.want)
		}
		if c.want == "" && (valueAt(answer, "view", "root_view_id") != id || valueAt(answer, "view", "previous_view_id") != valueAt(top, "id")) {
			t.Errorf("%s: %v, want it on top of the previous modal", c.title, answer)
		}
	}
}

func TestViewClosedIsSentOnlyWithNotifyOnClose(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, withoutRateLimits)
	b := w.connect()
	page := w.openStream("U0ANA", "")
	page.waitForEvent("ready")
	for name, c := range map[string]struct {
		more          fields
		notifyOnClose bool
		cleared       any
		op            string
	}{
		"silently":        {op: "close"},
		"notified":        {more: fields{"notify_on_close": true}, notifyOnClose: true, cleared: false, op: "close"},
		"clears notified": {more: fields{"notify_on_close": true, "clear_on_close": true}, notifyOnClose: true, cleared: true, op: "clear"},
	} {
		id := b.openModalForAna(newModal("One", c.more))
		if got := w.postJSON("/page/view", fields{"as": "U0ANA", "view_id": id, "event": "close"}); got["ok"] != true {
			t.Errorf("%s: %v, want ok", name, got)
		}
		if event, _ := page.waitForEvent("view"); event["op"] != "open" {
			t.Errorf("%s: the page was told %v, want open", name, event["op"])
		}
		if event, _ := page.waitForEvent("view"); event["op"] != c.op {
			t.Errorf("%s: the page was told %v, want %s", name, event["op"], c.op)
		}
		if c.notifyOnClose {
			e := b.readFrame()
			b.ack(e, nil)
			if valueAt(e, "payload", "type") != "view_closed" || valueAt(e, "payload", "is_cleared") != c.cleared ||
				valueAt(e, "payload", "view", "id") != id {
				t.Errorf("%s: the app was told %v, want view_closed with is_cleared = %v", name, e["payload"], c.cleared)
			}
		}
	}
}

func TestViewCloseWithClearClosesAllStackedModals(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, withoutRateLimits)
	b := w.connect()
	notifyOnClose := fields{"notify_on_close": true}
	first := b.openModalForAna(newModal("One", notifyOnClose))
	e, answer := b.startSubmission("U0ANA", first, `{}`)
	b.ack(e, fields{"response_action": "push", "view": newModal("Two", notifyOnClose)})
	<-answer
	second := valueAt(mustDecodeJSON(t, w.Views("U0ANA")[1]), "id")
	if got := w.postJSON("/page/view", fields{"as": "U0ANA", "view_id": second, "event": "clear"}); got["ok"] != true {
		t.Fatalf("response = %v, want ok", got)
	}
	for _, want := range []any{second, first} {
		e := b.readFrame()
		b.ack(e, nil)
		if valueAt(e, "payload", "type") != "view_closed" || valueAt(e, "payload", "view", "id") != want ||
			valueAt(e, "payload", "is_cleared") != true {
			t.Errorf("the app was told %v, want that %v is closed", e["payload"], want)
		}
	}
	if left := w.Views("U0ANA"); len(left) != 0 {
		t.Errorf("%d modals are left, want 0", len(left))
	}
	if got := w.postJSON("/page/view", fields{"as": "U0ANA", "view_id": b.openModalForAna(newModal("One", nil)), "event": "shut"}); got["error"] != "unknown_event" {
		t.Errorf("invalid event: %v, want unknown_event", got)
	}
}

func TestHomeTabIsPublishedPerUserWithHashCheck(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, withoutRateLimits)
	b := w.connect()
	if got := w.postJSON("/page/home", fields{"as": "U0ANA"}); got["ok"] != true || got["view"] != nil {
		t.Errorf("before anything was published: %v, want ok without a view", got)
	}
	e := b.readFrame()
	b.ack(e, nil)
	if valueAt(e, "payload", "event", "type") != "app_home_opened" ||
		valueAt(e, "payload", "event", "user") != "U0ANA" || valueAt(e, "payload", "event", "channel") != "D0ANA" {
		t.Errorf("the app was told %v, want Ana's app_home_opened in D0ANA", e["payload"])
	}
	first := w.postJSON("/api/views.publish", fields{"user_id": "U0ANA", "view": newHomeView("one")})
	second := w.postJSON("/api/views.publish",
		fields{"user_id": "U0ANA", "view": newHomeView("two"), "hash": valueAt(first, "view", "hash")})
	if second["ok"] != true || valueAt(second, "view", "id") != valueAt(first, "view", "id") {
		t.Errorf("published again: %v, want ok with the same view id", second)
	}
	if again := w.postJSON("/api/views.publish", fields{"user_id": "U0ANA", "view": newHomeView("three"), "hash": valueAt(first, "view", "hash")}); again["error"] != "hash_conflict" {
		t.Errorf("published with an old hash: %v, want hash_conflict", again)
	}
	if got := valueAt(mustDecodeJSON(t, w.Home("U0ANA", "")), "blocks", 0, "text", "text"); got != "two" {
		t.Errorf("Ana's home says %v, want \"two\"", got)
	}
	if got := w.Home("U0BEN", ""); got != nil {
		t.Errorf("Ben's home says %s, want nothing", got)
	}
}

func TestModalSubmissionHasResponseURLForSelectedChannel(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, withoutRateLimits)
	b := w.connect()
	id := b.openModalForAna(newModal("One", fields{"blocks": []any{fields{
		"type": "input", "block_id": "where", "label": fields{"type": "plain_text", "text": "Where"},
		"element": fields{"type": "conversations_select", "action_id": "channel", "response_url_enabled": true},
	}}}))
	e, answer := b.startSubmission("U0ANA", id,
		`{"values":{"where":{"channel":{"type":"conversations_select","selected_conversation":"C0GENERAL"}}}}`)
	b.ack(e, nil)
	<-answer
	link, _ := valueAt(e, "payload", "response_urls", 0, "response_url").(string)
	if got := w.postJSON(link, fields{"text": "hi", "response_type": "in_channel"}); got["status"] != 200 {
		t.Errorf("the response URL says %v, want 200", got)
	}
	if got := w.Messages("C0GENERAL", ""); len(got) != 1 || got[0].Text != "hi" {
		t.Errorf("the channel has %v, want only \"hi\"", got)
	}
}
