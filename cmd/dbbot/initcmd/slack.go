package initcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"path/filepath"

	"github.com/dbbot/dbbot/bot/slack"
	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/manifest"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"

	"go.yaml.in/yaml/v4"
)

// askForSlackTokens explains how to get the two tokens, asks for them, and tries each at once.
func (s *setupRun) askForSlackTokens(ctx context.Context) error {
	secrets := map[string]string{}
	configured := map[string]ops.Secret{"SLACK_BOT_TOKEN": s.cfg.Slack.BotToken, "SLACK_APP_TOKEN": s.cfg.Slack.AppToken}
	for name, token := range configured {
		if token != "" && isFileMissing(s.pathInConfigFolder(filepath.Join(config.CredentialsDir, name))) { // the service has another environment
			secrets[name] = token.Reveal()
		}
	}
	if s.cfg.Slack.BotToken != "" && s.cfg.Slack.AppToken != "" {
		return s.writeConfig(s.configText, secrets)
	}
	fmt.Fprintf(s.process.Stderr, `
To create the Slack app, open this link and press Create. The form is already filled in.
  %s
Then, on the page of the new app:
  Basic Information, App-Level Tokens: generate a token with the scope connections:write (xapp-…).
  Install App: install the app, and copy the bot token (xoxb-…).
`, s.slackAppURL())
	for _, token := range []struct {
		name, question string
		configured     ops.Secret
		try            func(*slack.Client) error
	}{
		{"SLACK_APP_TOKEN", "The app-level token, xapp-… (Enter: later)", s.cfg.Slack.AppToken, func(client *slack.Client) error {
			_, err := client.TestConnection(ctx)
			return err
		}},
		{"SLACK_BOT_TOKEN", "The bot token, xoxb-… (Enter: later)", s.cfg.Slack.BotToken, func(client *slack.Client) error {
			_, err := client.FetchIdentity(ctx)
			return err
		}},
	} {
		for token.configured == "" {
			answer := s.prompt.readSecret(token.question)
			if answer == "" {
				break
			}
			// The client needs two tokens, and only uses the one that is tried.
			cfg := services.SlackConfig(s.cfg.Slack)
			cfg.BotToken, cfg.AppToken = answer, "xapp-none"
			if token.name == "SLACK_APP_TOKEN" {
				cfg.BotToken, cfg.AppToken = "xoxb-none", answer
			}
			client, err := slack.New(cfg)
			if err == nil {
				err = token.try(client)
			}
			if err == nil {
				secrets[token.name] = answer.Reveal()
				break
			}
			terminal.PrintError(s.process.Stderr, err)
		}
	}
	return s.writeConfig(s.configText, secrets)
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
	client, err := slack.New(services.SlackConfig(s.cfg.Slack))
	if err != nil {
		return "", err
	}
	people, err := client.ListFullMembers(ctx)
	if err != nil {
		return "", err
	}

	names := listNames(people)
	if chosen := s.prompt.chooseFromList("Who are you in Slack? You get a message with a button (Enter: skip the test)", names); len(chosen) > 0 {
		return people[chosen[0]].ID.User, nil
	}
	return "", nil
}
