package initcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"os"

	"github.com/dbbot/dbbot/bot/slack"
	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/manifest"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"

	"go.yaml.in/yaml/v4"
)

// slackToken is one of the two tokens of the app.
type slackToken struct {
	variable, question string
	value              *ops.Secret
	try                func(ops.Secret) error
}

// listSlackTokens tries each token with a placeholder for the other, because the client needs two.
func (s *setupRun) listSlackTokens(ctx context.Context) []slackToken {
	newClient := func(botToken, appToken ops.Secret) (*slack.Client, error) {
		settings := services.SlackConfig(s.cfg.Slack)
		settings.BotToken, settings.AppToken = botToken, appToken
		return slack.New(settings)
	}
	tryAppToken := func(token ops.Secret) error {
		client, err := newClient("xoxb-none", token)
		if err == nil {
			_, err = client.TestConnection(ctx)
		}
		return err
	}
	tryBotToken := func(token ops.Secret) error {
		client, err := newClient(token, "xapp-none")
		if err == nil {
			_, err = client.FetchIdentity(ctx)
		}
		return err
	}

	return []slackToken{
		{"SLACK_APP_TOKEN", "The app-level token, xapp-… (Enter: later)", &s.cfg.Slack.AppToken, tryAppToken},
		{"SLACK_BOT_TOKEN", "The bot token, xoxb-… (Enter: later)", &s.cfg.Slack.BotToken, tryBotToken},
	}
}

func (s *setupRun) hasSlackTokens() bool {
	return s.cfg.Slack.BotToken != "" && s.cfg.Slack.AppToken != ""
}

// askForSlackTokens explains how to get the two tokens, asks for them, and tries each at once.
func (s *setupRun) askForSlackTokens(ctx context.Context) (err error) {
	if len(s.cfg.Databases) == 0 {
		if s.cfg.Slack, err = config.ReadSlackVariables(s.lookupSecret); err != nil {
			return err
		}
	}

	tokens := s.listSlackTokens(ctx)
	for _, token := range tokens {
		if !s.isSaved(token.variable) {
			s.keepSecret(token.variable, *token.value)
		}
	}
	if s.prompt.isInterrupted() {
		return errInterrupted
	}
	if err := s.saveNewSecrets(); err != nil || s.hasSlackTokens() {
		return err
	}

	fmt.Fprintf(s.process.Stderr, `
To create the Slack app, open this link and press Create. The form is filled in.
  %s
Then, on the page of the new app:
  Basic Information, App-Level Tokens: generate one with connections:write.
  Install App: install the app, and copy the bot token.
`, s.slackAppURL())
	for _, token := range tokens {
		if *token.value != "" {
			continue
		}

		*token.value = s.askForSlackToken(token)
		s.keepSecret(token.variable, *token.value)
		if err := s.saveNewSecrets(); err != nil {
			return err
		}
	}
	return nil
}

// askForSlackToken returns a token that works, or "".
func (s *setupRun) askForSlackToken(token slackToken) ops.Secret {
	for {
		answer := s.prompt.readSecret(token.question)
		if answer == "" {
			return ""
		}

		err := token.try(answer)
		if err == nil {
			return answer
		}
		terminal.PrintError(s.process.Stderr, err)
	}
}

func isFileMissing(path string) bool {
	_, err := os.Stat(path)
	return err != nil
}

// slackAppURL returns the address of Slack's form for a new app, filled in from the manifest
// (https://docs.slack.dev/app-manifests).
func (s *setupRun) slackAppURL() string {
	var app map[string]any
	err := yaml.Unmarshal(manifest.YAML, &app)
	if err == nil {
		displayInformation := app["display_information"].(map[string]any)
		displayInformation["name"] = s.App
		delete(displayInformation, "long_description") // to keep the link short
		app["features"].(map[string]any)["bot_user"].(map[string]any)["display_name"] = s.App
	}
	manifestJSON, jsonError := json.Marshal(app)
	if err != nil || jsonError != nil { // a test proves that this does not happen with our manifest
		return "https://api.slack.com/apps?new_app=1"
	}
	return "https://api.slack.com/apps?new_app=1&manifest_json=" + url.QueryEscape(string(manifestJSON))
}

// askWhoOperates returns the member id of the person at the terminal, or "".
func (s *setupRun) askWhoOperates(ctx context.Context) (string, error) {
	people, err := s.listPeople(ctx)
	if err != nil {
		return "", err
	}

	const question = "Who are you in Slack? You get a message with a button (Enter: skip the test)"
	if chosen := s.askForPeople(question, people); len(chosen) > 0 {
		return chosen[0].ID.User, nil
	}
	return "", nil
}

func (s *setupRun) listPeople(ctx context.Context) ([]ops.Person, error) {
	client, err := slack.New(services.SlackConfig(s.cfg.Slack))
	if err != nil {
		return nil, err
	}
	return client.ListFullMembers(ctx)
}
