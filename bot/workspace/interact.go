package workspace

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/dbbot/dbbot/bot/workspace/validator"
)

// interactionTarget is the message or view that contains an interactive element, and the person who uses the element.
type interactionTarget struct {
	app     *app
	person  *Person
	channel *channel // nil in a view
	message *Message // nil in a view
	view    *view    // nil in a message
}

// requireInteractionTarget finds the view with viewID, or the message with channelID and ts if viewID is empty. Callers hold mu.
func (s *Server) requireInteractionTarget(user, viewID, channelID, ts string) interactionTarget {
	p := s.requireActivePerson(user)
	if viewID != "" {
		v := s.views[viewID]
		refuseIf(v == nil || v.person != p, "view_not_found")
		return interactionTarget{app: v.app, person: p, view: v}
	}
	c := s.requireVisibleChannel(p, channelID)
	m := c.findMessage(ts)
	refuseIf(m == nil || !m.isVisibleTo(p.ID), "message_not_found")
	a := s.findApp(m.AppID)
	refuseIf(a == nil, "message_is_not_an_apps")
	return interactionTarget{app: a, person: p, channel: c, message: m}
}

// collectContents returns the target's blocks and elements, including those in attachments.
func (i interactionTarget) collectContents() validator.Contents {
	var contents validator.Contents
	if i.view != nil {
		contents.Add(i.view.body["blocks"])
		return contents
	}
	contents.Add(i.message.Blocks)
	var attachments []struct{ Blocks json.RawMessage }
	_ = json.Unmarshal(i.message.Attachments, &attachments) // postMessage has checked them
	for _, attachment := range attachments {
		contents.Add(attachment.Blocks)
	}
	return contents
}

// findElement finds the element that an action names, and its block. For an element in a nested block, blockID can be
// the id of the outermost block. Without a blockID, it finds the first element with the action id.
func (i interactionTarget) findElement(blockID, actionID string) (block, element map[string]any) {
	if actionID == "" {
		return nil, nil
	}
	for _, found := range i.collectContents().Elements {
		isInBlock := blockID == "" || found.Block["block_id"] == blockID || found.OuterBlock["block_id"] == blockID
		if isInBlock && found.Fields["action_id"] == actionID {
			return found.Block, found.Fields
		}
	}
	return nil, nil
}

// sendBlockAction sends block_actions to the app after a person used an element. onFinished, if not nil, is called with
// mu held when the delivery is finished. Callers hold mu. If the function refuses the action, nothing is sent.
func (s *Server) sendBlockAction(
	target interactionTarget, action map[string]any, state json.RawMessage, onFinished func(*envelope),
) {
	blockID, _ := action["block_id"].(string)
	actionID, _ := action["action_id"].(string)
	block, element := target.findElement(blockID, actionID)
	refuseIf(element == nil, "element_not_found")
	refuseIf(!target.app.Interactivity, "interactivity_is_off")
	refuseIf(target.channel != nil && target.channel.Archived, "is_archived")
	sent := maps.Clone(action)
	sent["type"], sent["block_id"], sent["action_id"], sent["action_ts"] = element["type"], block["block_id"], actionID, s.nextTS()
	if element["type"] == "button" || element["type"] == "workflow_button" {
		copyButtonFields(element, sent)
	}
	refuseIf(!resolveSelectedOptions(element, sent), "option_not_offered")
	payload := s.newInteractionPayload("block_actions", target, state)
	payload["actions"] = []any{sent}
	payload["trigger_id"] = s.newTriggerID(target.app, target.person, target.view)
	if target.message != nil {
		u := s.newResponseURL(target.app, target.person, target.channel)
		u.originalMessage = target.message
		payload["response_url"] = target.app.baseURL + u.path
	}
	s.deliverInteraction(target, payload, func(e *envelope) {
		err := e.deliveryError()
		if err != nil && target.message != nil { // in a view, the page shows the error
			s.sendNotice(target.person, target.channel, target.app.Name+` did not answer your click: "`+errorCode(err)+`"`)
		}
		if onFinished != nil {
			onFinished(e)
		}
	})
}

// copyButtonFields replaces the action's value, text, style and url with the button's own, so that the page cannot change them.
func copyButtonFields(button, action map[string]any) {
	for _, name := range []string{"value", "text", "style", "url"} {
		delete(action, name)
		if value, found := button[name]; found {
			action[name] = value
		}
	}
}

// resolveSelectedOptions replaces the selected options of an action with the element's own options that have the same
// values, so that the page cannot change their texts. It returns false if the element does not offer an option.
// Elements without own options accept everything.
func resolveSelectedOptions(element, action map[string]any) bool {
	options := validator.OfferedOptions(element)
	if len(options) == 0 {
		return true
	}
	findOption := func(selected any) any {
		selectedOption, _ := selected.(map[string]any)
		i := slices.IndexFunc(options, func(option any) bool {
			offeredOption, _ := option.(map[string]any)
			return offeredOption["value"] == selectedOption["value"]
		})
		if i < 0 {
			return nil
		}
		return options[i]
	}
	if selected, ok := action["selected_option"].(map[string]any); ok {
		action["selected_option"] = findOption(selected)
		return action["selected_option"] != nil
	}
	selected, isMultiple := action["selected_options"].([]any)
	if isMultiple {
		selected = slices.Clone(selected)
		for i, option := range selected {
			selected[i] = findOption(option)
		}
		action["selected_options"] = selected
	}
	return !slices.Contains(selected, nil)
}

// newInteractionPayload returns the fields that all interaction payloads have. A state that is not nil replaces the
// view's state.
func (s *Server) newInteractionPayload(kind string, target interactionTarget, state json.RawMessage) fields {
	p := target.person
	payload := fields{
		"type": kind, "token": verificationToken, "api_app_id": target.app.ID,
		"enterprise": s.enterpriseObject(), "is_enterprise_install": false,
		"team": fields{"id": s.cfg.Team.ID, "domain": s.cfg.Team.Domain},
		"user": fields{"id": p.ID, "username": p.Name, "name": p.Name, "team_id": s.interactionTeamID(p)},
	}
	if target.view != nil {
		if state != nil {
			target.view.state = state
		}
		payload["view"] = target.view.apiObject(s)
		payload["container"] = fields{"type": "view", "view_id": target.view.id}
		return payload
	}
	c, m := target.channel, target.message
	container := fields{"type": "message", "message_ts": m.TS, "channel_id": c.ID, "is_ephemeral": m.ephemeralTo != ""}
	if m.ThreadTS != "" {
		container["thread_ts"] = m.ThreadTS
	}
	payload["container"] = container
	payload["channel"] = fields{"id": c.ID, "name": c.nameInPayloads()}
	if m.ephemeralTo == "" { // Slack does not store ephemeral messages, so it cannot send them
		payload["message"] = m.apiObjectWithoutMetadata()
	}
	if state == nil {
		state = emptyState
	}
	payload["state"] = state
	return payload
}

// deliverInteraction delivers an interaction payload. The ack of a suggestion or a submission can contain a response. Callers hold mu.
func (s *Server) deliverInteraction(target interactionTarget, payload fields, onFinished func(*envelope)) {
	acceptsResponse := payload["type"] == "block_suggestion" || payload["type"] == "view_submission"
	s.deliverEnvelope(target.app, &envelope{
		Delivery: Delivery{Type: "interactive", Payload: encodeJSON(payload)}, Answers: acceptsResponse, onFinished: onFinished,
	})
}

// requestSelectOptions asks the app for the options of an external select that match a typed text. Callers hold mu.
func (s *Server) requestSelectOptions(
	target interactionTarget, blockID, actionID, typed string, onFinished func(*envelope),
) {
	block, element := target.findElement(blockID, actionID)
	refuseIf(element == nil, "element_not_found")
	payload := s.newInteractionPayload("block_suggestion", target, nil)
	payload["block_id"], payload["action_id"], payload["value"] = block["block_id"], actionID, typed
	s.deliverInteraction(target, payload, onFinished)
}
