package workspace

import (
	"encoding/json"
	"slices"
)

// sendViewSubmission sends a modal that a person has filled in. done is called with mu held and receives the response
// action and field errors for the page, or the reason for a failure. Callers hold mu.
func (s *Server) sendViewSubmission(v *view, state json.RawMessage, done func(*envelope, fields, error)) {
	refuseIf(string(v.body["type"]) != `"modal"` || !v.app.Interactivity, "interactivity_is_off")
	target := interactionTarget{app: v.app, person: v.person, view: v}
	payload := s.newInteractionPayload("view_submission", target, state)
	delete(payload, "container")
	payload["trigger_id"] = s.newTriggerID(v.app, v.person, v)
	payload["response_urls"] = s.newSubmissionResponseURLs(target)
	s.deliverInteraction(target, payload, func(e *envelope) {
		out, err := s.applySubmissionResponse(v, e)
		done(e, out, err)
	})
}

// applySubmissionResponse changes the person's modals as the app's ack demands. It returns the answer for the page.
func (s *Server) applySubmissionResponse(v *view, e *envelope) (out fields, err error) {
	defer recoverRefusal(&err)
	if err := e.deliveryError(); err != nil {
		return nil, err
	}
	var answer struct {
		Action string `json:"response_action"`
		Errors map[string]string
		View   json.RawMessage
	}
	if len(e.Response) > 0 && json.Unmarshal(e.Response, &answer) != nil {
		return nil, newRefusal("invalid_response_action")
	}
	if s.views[v.id] != v { // the modal was closed in the meantime
		return fields{"response_action": answer.Action}, nil
	}
	switch answer.Action {
	case "":
		s.popModal(v)
		s.sendViewToPages("close", v)
	case "clear":
		s.clearModals(v.owner())
		s.sendViewToPages("clear", v)
	case "errors":
		return s.checkFieldErrors(v, answer.Errors), nil
	case "push":
		s.pushNewModal(v, parseView(answer.View, "modal"))
	case "update":
		s.replaceViewBody(v, parseView(answer.View, "modal"))
		s.sendViewToPages("update", v)
	default:
		return nil, newRefusal("invalid_response_action")
	}
	return fields{"response_action": answer.Action}, nil
}

// checkFieldErrors refuses an app's errors if there are none or if one names no input of the view.
func (s *Server) checkFieldErrors(v *view, errors map[string]string) fields {
	inputs := map[string]bool{}
	for _, block := range (interactionTarget{view: v}).collectContents().Blocks {
		id, _ := block["block_id"].(string)
		inputs[id] = block["type"] == "input"
	}
	refuseIf(len(errors) == 0, "invalid_response_action")
	for id := range errors {
		refuseIf(!inputs[id], "invalid_response_action")
	}
	return fields{"response_action": "errors", "errors": errors}
}

// dismissModal closes a modal that a person cancels. If the app has set clear_on_close, it closes the whole stack.
func (s *Server) dismissModal(v *view) {
	if v.isTrue("clear_on_close") {
		s.dismissAllModals(v)
		return
	}
	const isCleared = false
	s.popModal(v)
	s.sendViewToPages("close", v)
	s.notifyViewClosed(v, isCleared)
}

// dismissAllModals closes all modals of a view's stack. It notifies the apps about the top modal first.
func (s *Server) dismissAllModals(v *view) {
	const isCleared = true
	stack := slices.Clone(s.modalStacks[v.owner()])
	s.clearModals(v.owner())
	s.sendViewToPages("clear", v)
	for _, closed := range slices.Backward(stack) {
		s.notifyViewClosed(closed, isCleared)
	}
}

// notifyViewClosed sends view_closed if the app has asked for this with notify_on_close.
func (s *Server) notifyViewClosed(v *view, isCleared bool) {
	if !v.isTrue("notify_on_close") {
		return
	}
	target := interactionTarget{app: v.app, person: v.person, view: v}
	payload := s.newInteractionPayload("view_closed", target, nil)
	delete(payload, "container")
	payload["is_cleared"] = isCleared
	s.deliverInteraction(target, payload, nil)
}

// newSubmissionResponseURLs returns a response URL for each selected conversation whose select element has response_url_enabled.
func (s *Server) newSubmissionResponseURLs(target interactionTarget) []fields {
	out := []fields{}
	var state struct {
		Values map[string]map[string]struct {
			Channel      string `json:"selected_channel"`
			Conversation string `json:"selected_conversation"`
		}
	}
	if json.Unmarshal(target.view.state, &state) != nil {
		return out
	}
	for _, found := range target.collectContents().Elements {
		if found.Fields["response_url_enabled"] != true {
			continue
		}
		blockID, _ := found.Block["block_id"].(string)
		actionID, _ := found.Fields["action_id"].(string)
		selected := state.Values[blockID][actionID]
		c := s.channels.byID[selected.Channel+selected.Conversation]
		if c == nil || !c.isVisibleTo(target.person) {
			continue
		}
		u := s.newResponseURL(target.app, target.person, c)
		out = append(out, fields{
			"block_id": blockID, "action_id": actionID, "channel_id": c.ID, "response_url": target.app.baseURL + u.path,
		})
	}
	return out
}
