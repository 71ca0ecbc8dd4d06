package slack

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"

	slackgo "github.com/slack-go/slack"

	"github.com/dbbot/dbbot/bot/blockkit"
	"github.com/dbbot/dbbot/bot/chat"
)

// Violation is one reason why Slack would refuse a payload.
type Violation struct {
	Pointer string `json:"pointer"` // a JSON pointer into the payload
	Message string `json:"message"`
}

// ValidateMessage asks Slack whether it would accept a post as a message. If not, it returns an error and Slack's
// reasons. Nobody sees the post.
func (c *Client) ValidateMessage(ctx context.Context, post chat.Post) ([]Violation, error) {
	return c.validatePayload(ctx, "blocks", newMessage(post).blocks)
}

// ValidateHomeTab is ValidateMessage for a home tab.
func (c *Client) ValidateHomeTab(ctx context.Context, post chat.Post) ([]Violation, error) {
	return c.validatePayload(ctx, "view", blockkit.HomeView(post))
}

// ValidateForm is ValidateMessage for a form.
func (c *Client) ValidateForm(ctx context.Context, form chat.Form) ([]Violation, error) {
	return c.validatePayload(ctx, "view", blockkit.FormView(form))
}

// validatePayload calls https://docs.slack.dev/reference/methods/blocks.validate, which needs no token. slack-go does
// not have this method.
func (c *Client) validatePayload(ctx context.Context, argument string, payload any) ([]Violation, error) {
	const method = "blocks.validate"
	encoded, err := json.Marshal(payload)
	if err != nil {
		return nil, explainError(method, err)
	}

	request, err := c.newFormRequest(ctx, method, url.Values{argument: {string(encoded)}})
	if err != nil {
		return nil, explainError(method, err)
	}
	response, err := c.http.Do(request)
	if err != nil {
		return nil, explainError(method, err)
	}
	defer response.Body.Close()

	var result struct {
		OK         bool        `json:"ok"`
		Code       string      `json:"error"`
		Violations []Violation `json:"errors"`
	}
	err = json.NewDecoder(response.Body).Decode(&result)
	switch {
	case result.Code != "":
		return result.Violations, explainError(method, slackgo.SlackErrorResponse{Err: result.Code})
	case response.StatusCode != http.StatusOK:
		return nil, explainError(method, slackgo.StatusCodeError{Code: response.StatusCode, Status: response.Status})
	}
	return nil, checkResponse(method, err, result.OK, "the answer is not ok")
}
