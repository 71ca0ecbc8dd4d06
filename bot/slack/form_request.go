package slack

import (
	"context"
	"net/http"
	"net/url"
	"strings"
)

// newFormRequest prepares a call of the Web API without slack-go. It has no token.
func (c *Client) newFormRequest(ctx context.Context, method string, form url.Values) (*http.Request, error) {
	body := strings.NewReader(form.Encode())
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, c.config.APIURL+method, body)
	if err != nil {
		return nil, err
	}

	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	return request, nil
}
