package worldtest

import (
	"encoding/json"
	"net/http"
	"net/url"

	"github.com/dbbot/dbbot/bot/workspace"
	"github.com/dbbot/dbbot/ops/testkit"
)

// alertApp stands for a service such as Sentry.
var alertApp = workspace.App{
	ID:       "A0ALERTS",
	Name:     "alerts",
	BotUser:  "U0ALERTS",
	BotToken: "xoxb-alerts-1111",
	AppToken: "xapp-alerts-1111",
	Scopes:   []string{"chat:write"},
}

// addAlertApp lets the app post in #general.
func addAlertApp(cfg *workspace.Config) {
	cfg.Apps = append(cfg.Apps, alertApp)
	for i, channel := range cfg.Channels {
		if channel.Name == "general" {
			cfg.Channels[i].Members = append(channel.Members, alertApp.BotUser)
		}
	}
}

// postAlert has only the title in the message's text, as Sentry does (`build_fallback_text` in its Slack integration).
func (c *Conversation) postAlert(title, message string) (timestamp string) {
	c.T.Helper()
	newSection := func(text string) map[string]any {
		return map[string]any{"type": "section", "text": map[string]any{"type": "mrkdwn", "text": text}}
	}
	blocks, err := json.Marshal([]any{newSection("*" + title + "*"), newSection("```" + message + "```")})
	testkit.FailOnError(c.T, err)

	form := url.Values{
		"token":   {alertApp.BotToken},
		"channel": {c.Channel},
		"text":    {title},
		"blocks":  {string(blocks)},
	}
	response, err := http.PostForm(c.World.Base+"/api/chat.postMessage", form)
	testkit.FailOnError(c.T, err)

	var posted struct{ TS string }
	c.World.decodeResponse(c.T, response, &posted)
	return posted.TS
}
