package workspace

import (
	"encoding/json"
	"slices"

	"github.com/dbbot/dbbot/bot/workspace/validator"
)

// viewOwner identifies a person's modals, or their home tab, in an app.
type viewOwner struct{ app, user string }

// view is a modal or a home tab of one person.
type view struct {
	id         string
	app        *app
	person     *Person
	hash       string
	rootID     string
	previousID string
	body       map[string]json.RawMessage // the fields that the app sent, with all block and action ids
	state      json.RawMessage            // the values that the person has entered
}

// emptyState is the state of a view without entered values.
var emptyState = json.RawMessage(`{"values":{}}`)

func (v *view) apiObject(s *Server) fields {
	out := fields{
		"id": v.id, "team_id": s.cfg.Team.ID, "app_installed_team_id": s.cfg.Team.ID, "app_id": v.app.ID, "bot_id": v.app.BotID,
		"hash": v.hash, "state": v.state, "root_view_id": v.rootID, "previous_view_id": nil,
		"private_metadata": "", "callback_id": "", "external_id": "",
		"title": nil, "close": nil, "submit": nil, "clear_on_close": false, "notify_on_close": false,
	}
	if v.previousID != "" {
		out["previous_view_id"] = v.previousID
	}
	for name, value := range v.body {
		out[name] = value
	}
	return out
}

func (v *view) text(name string) string {
	var out string
	_ = json.Unmarshal(v.body[name], &out) // an absent field is empty
	return out
}

func (v *view) isTrue(name string) bool { return string(v.body[name]) == "true" }

// parseView checks a view that an app sent. Slack's error code is invalid_arguments, with the reasons.
func parseView(raw json.RawMessage, kind string) map[string]json.RawMessage {
	if raw == nil {
		panic(newRefusalWithReasons("invalid_arguments", []string{"[ERROR] missing required field: view"}))
	}
	refuseIf(len(raw) > validator.MaxViewBytes, "view_too_large")
	if reasons := ValidateView(raw); len(reasons) > 0 {
		panic(newRefusalWithReasons("invalid_arguments", reasons))
	}
	var body map[string]json.RawMessage
	refuseIf(json.Unmarshal(raw, &body) != nil, "invalid_arguments")
	if string(body["type"]) != `"`+kind+`"` {
		reason := "[ERROR] must be of type " + kind + " [json-pointer:/view/type]"
		panic(newRefusalWithReasons("invalid_arguments", []string{reason}))
	}
	body["blocks"] = addMissingIDs(body["blocks"])
	return body
}

// newView creates and stores a view. It does not show the view. Callers hold mu.
func (s *Server) newView(a *app, p *Person, body map[string]json.RawMessage) *view {
	v := &view{app: a, person: p}
	s.replaceViewBody(v, body)
	v.id = s.nextID("V")
	v.rootID = v.id
	s.views[v.id] = v
	return v
}

// replaceViewBody replaces the content of a view, deletes its state, and gives it a new hash. Callers hold mu.
func (s *Server) replaceViewBody(v *view, body map[string]json.RawMessage) {
	var externalID string
	_ = json.Unmarshal(body["external_id"], &externalID) // an absent field is empty
	other := s.findViewByExternalID(v.app, externalID)
	refuseIf(other != nil && other != v, "duplicate_external_id")
	v.body, v.state, v.hash = body, emptyState, formatTS(s.now())+"."+randomID()
}

// findViewByExternalID finds an open view by the id that its app chose. It returns nil if there is none or id is empty.
func (s *Server) findViewByExternalID(a *app, id string) *view {
	if id == "" {
		return nil
	}
	for _, v := range s.views {
		if v.app == a && v.text("external_id") == id {
			return v
		}
	}
	return nil
}

func (v *view) owner() viewOwner { return viewOwner{v.app.ID, v.person.ID} }

// pushModal adds a modal on top of its owner's stack. Callers hold mu.
func (s *Server) pushModal(v *view) {
	stack := s.modalStacks[v.owner()]
	if len(stack) > 0 {
		top := stack[len(stack)-1]
		v.rootID, v.previousID = top.rootID, top.id
	}
	s.modalStacks[v.owner()] = append(stack, v)
}

// popModal closes a modal and all modals above it. Callers hold mu.
func (s *Server) popModal(v *view) {
	stack := s.modalStacks[v.owner()]
	i := slices.Index(stack, v)
	if i < 0 {
		return
	}
	for _, above := range stack[i:] {
		delete(s.views, above.id)
	}
	s.modalStacks[v.owner()] = stack[:i]
	if i == 0 {
		delete(s.modalStacks, v.owner())
	}
}

// clearModals closes all modals of a person and app. Callers hold mu.
func (s *Server) clearModals(key viewOwner) {
	if stack := s.modalStacks[key]; len(stack) > 0 {
		s.popModal(stack[0])
	}
}

// sendViewToPages informs the person's pages about a change of a modal. op is open, push, update, close or clear.
// Callers hold mu.
func (s *Server) sendViewToPages(op string, v *view) {
	s.pageHub.publish("view", audience{user: v.person.ID}, func() any {
		out := fields{"op": op, "view": v.apiObject(s)}
		if stack := s.modalStacks[v.owner()]; op == "close" && len(stack) > 0 {
			out["previous"] = stack[len(stack)-1].apiObject(s)
		}
		return out
	})
}

func (a *apiRequest) viewArgument(kind string) map[string]json.RawMessage {
	return parseView(a.rawJSON("view"), kind)
}

// readModalAndTrigger returns the modal of a call, and uses the trigger. It checks the modal first, so that an error in
// the modal does not use the app's only trigger.
func (s *Server) readModalAndTrigger(r *apiRequest) (map[string]json.RawMessage, *trigger) {
	return r.viewArgument("modal"), s.exchangeTrigger(r.app, r.text("trigger_id"))
}

// viewsOpen shows a modal and closes the person's other modals of the app.
func viewsOpen(s *Server, r *apiRequest) fields {
	body, t := s.readModalAndTrigger(r)
	v := s.newView(r.app, t.person, body)
	s.clearModals(v.owner())
	s.pushModal(v)
	s.sendViewToPages("open", v)
	return fields{"view": v.apiObject(s)}
}

// viewsPush adds a modal on top of the modal whose element was used. The trigger knows this modal.
func viewsPush(s *Server, r *apiRequest) fields {
	body, t := s.readModalAndTrigger(r)
	return fields{"view": s.pushNewModal(t.fromView, body).apiObject(s)}
}

// pushNewModal creates a modal and shows it on top of another one. Callers hold mu.
func (s *Server) pushNewModal(parent *view, body map[string]json.RawMessage) *view {
	isOpen := parent != nil && s.views[parent.id] == parent
	refuseIf(!isOpen || string(parent.body["type"]) != `"modal"`, "not_found")
	refuseIf(len(s.modalStacks[parent.owner()]) >= s.cfg.Limits.ViewStack, "push_limit_reached")
	v := s.newView(parent.app, parent.person, body)
	s.pushModal(v)
	s.sendViewToPages("push", v)
	return v
}

// viewsUpdate replaces the content of a modal or home tab. If the call has a hash, it must be the view's current one,
// otherwise somebody else has changed the view in the meantime.
func viewsUpdate(s *Server, r *apiRequest) fields {
	v := s.views[r.text("view_id")]
	if externalID := r.text("external_id"); v == nil && externalID != "" {
		v = s.findViewByExternalID(r.app, externalID)
	}
	refuseIf(v == nil || v.app != r.app, "not_found")
	body := r.viewArgument(v.text("type"))
	hash := r.text("hash")
	refuseIf(hash != "" && hash != v.hash, "hash_conflict")
	s.replaceViewBody(v, body)
	if v.text("type") == "home" {
		s.sendHomeTabToPages(v)
	} else {
		s.sendViewToPages("update", v)
	}
	return fields{"view": v.apiObject(s)}
}

// viewsPublish replaces the home tab of one person. The view keeps its id.
func viewsPublish(s *Server, r *apiRequest) fields {
	body := r.viewArgument("home")
	p := s.requireActivePerson(r.text("user_id"))
	refuseIf(!r.app.HomeTab, "not_enabled")
	key := viewOwner{r.app.ID, p.ID}
	v := s.homeTabs[key]
	hash := r.text("hash")
	refuseIf(v != nil && hash != "" && hash != v.hash, "hash_conflict")
	if v == nil {
		v = s.newView(r.app, p, body)
		s.homeTabs[key] = v
	} else {
		s.replaceViewBody(v, body)
	}
	s.sendHomeTabToPages(v)
	return fields{"view": v.apiObject(s)}
}

func (s *Server) sendHomeTabToPages(v *view) {
	s.pageHub.publish("home", audience{user: v.person.ID}, func() any { return fields{"view": v.apiObject(s)} })
}

// openHomeTab sends app_home_opened to the app after a person opened its home tab. It returns the published home tab,
// or nil. Callers hold mu.
func (s *Server) openHomeTab(a *app, p *Person) json.RawMessage {
	published := s.encodePublishedHomeTab(a, p.ID)
	body := fields{"type": "app_home_opened", "user": p.ID, "tab": "home", "event_ts": s.nextTS()}
	if c := s.findDirectChannel(a, p.ID); c != nil {
		body["channel"] = c.ID
	}
	if published != nil {
		body["view"] = published
	}
	if a.HomeTab {
		s.sendEvent(a, nil, "app_home_opened", body)
	}
	return published
}

// encodePublishedHomeTab returns the home tab of a person, or nil if there is none. Callers hold mu.
func (s *Server) encodePublishedHomeTab(a *app, user string) json.RawMessage {
	v := s.homeTabs[viewOwner{a.ID, user}]
	if v == nil {
		return nil
	}
	return encodeJSON(v.apiObject(s))
}
