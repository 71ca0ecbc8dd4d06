package workspace

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// ignoredManifestPaths are the fields of Slack's app manifest that the workspace accepts but does not use.
const ignoredManifestPaths = `_metadata $schema app_directory functions workflows datastores outgoing_domains types external_auth_providers
	mcp_servers oauth_config.scopes.user oauth_config.scopes.bot_optional oauth_config.scopes.user_optional
	oauth_config.redirect_urls oauth_config.token_management_enabled oauth_config.pkce_enabled features.shortcuts
	features.unfurl_domains features.agent_view features.assistant_view features.search features.rich_previews
	features.workflow_steps features.functions settings.event_subscriptions.user_events
	settings.event_subscriptions.metadata_subscriptions settings.org_deploy_enabled settings.token_rotation_enabled
	settings.is_hosted settings.is_mcp_enabled settings.incoming_webhooks settings.allowed_ip_address_ranges
	settings.siws_links settings.function_runtime settings.hermes_app_type`

// manifestFile has the fields of Slack's app manifest, version 1, that the workspace uses.
type manifestFile struct {
	Display struct {
		Name            string `yaml:"name"`
		Description     string `yaml:"description"`
		LongDescription string `yaml:"long_description"`
		Background      string `yaml:"background_color"`
	} `yaml:"display_information"`
	Features manifestFeatures `yaml:"features"`
	OAuth    struct {
		Scopes struct {
			Bot []string `yaml:"bot"`
		} `yaml:"scopes"`
	} `yaml:"oauth_config"`
	Settings manifestSettings `yaml:"settings"`
}

type manifestFeatures struct {
	BotUser struct {
		Name   string `yaml:"display_name"`
		Online bool   `yaml:"always_online"`
	} `yaml:"bot_user"`
	Home struct {
		Tab      bool  `yaml:"home_tab_enabled"`
		Messages *bool `yaml:"messages_tab_enabled"` // Slack's default is true
		ReadOnly bool  `yaml:"messages_tab_read_only_enabled"`
	} `yaml:"app_home"`
	Commands []struct {
		Command `yaml:",inline"`
		URL     string
	} `yaml:"slash_commands"`
}

type manifestSettings struct {
	Events struct {
		URL string   `yaml:"request_url"`
		Bot []string `yaml:"bot_events"`
	} `yaml:"event_subscriptions"`
	Interactivity struct {
		Enabled bool   `yaml:"is_enabled"`
		URL     string `yaml:"request_url"`
		Options string `yaml:"message_menu_options_url"`
	} `yaml:"interactivity"`
	SocketMode bool `yaml:"socket_mode_enabled"`
}

func parseManifest(y *yamlFile, text []byte) App {
	var in manifestFile
	y.ignoredPaths = strings.Fields(ignoredManifestPaths)
	if !y.decode(text, &in) {
		return App{}
	}
	y.checkManifest(&in)
	app := App{
		Name: cmp.Or(in.Features.BotUser.Name, in.Display.Name), Scopes: in.OAuth.Scopes.Bot, Events: in.Settings.Events.Bot,
		Interactivity: in.Settings.Interactivity.Enabled, HomeTab: in.Features.Home.Tab,
		MessagesTab:         in.Features.Home.Messages == nil || *in.Features.Home.Messages,
		MessagesTabReadOnly: in.Features.Home.ReadOnly,
	}

	for _, c := range in.Features.Commands {
		app.Commands = append(app.Commands, c.Command)
	}
	return app
}

var (
	commandNamePattern = lazyRegexp(`^/[^\s/]{1,31}$`)
	colourPattern      = lazyRegexp(`^#[0-9A-Fa-f]{3}([0-9A-Fa-f]{3})?$`)
)

// checkManifest checks the fields by the rules in Slack's manifest reference, and what Socket Mode requires.
func (y *yamlFile) checkManifest(in *manifestFile) {
	y.checkLength("display_information.name", in.Display.Name, 1, 35)
	y.checkLength("display_information.description", in.Display.Description, 0, 140)
	if in.Display.LongDescription != "" {
		y.checkLength("display_information.long_description", in.Display.LongDescription, 175, 4000)
	}
	if c := in.Display.Background; c != "" && !colourPattern().MatchString(c) {
		y.addFault("display_information.background_color", `Write it as "#1d4ed8".`, "%q is not a colour", c)
	}
	y.checkLength("features.bot_user.display_name", in.Features.BotUser.Name, 1, 80)
	if !in.Settings.SocketMode {
		y.addFault("settings.socket_mode_enabled", "Write socket_mode_enabled: true; this workspace calls no request URLs.", "must be true")
	}
	scopes := in.OAuth.Scopes.Bot
	if len(scopes) == 0 {
		y.addFault("oauth_config.scopes.bot", "List the scopes of the methods the app calls.", "is missing")
	}
	if len(in.Features.Commands) > 0 && !slices.Contains(scopes, "commands") {
		y.addFault("oauth_config.scopes.bot", "Add commands to the bot scopes.", "lacks the scope of slash commands")
	}
	y.checkUnique("oauth_config.scopes.bot", scopes)
	y.checkUnique("settings.event_subscriptions.bot_events", in.Settings.Events.Bot)
	y.checkCommands(in)
	for i, event := range in.Settings.Events.Bot {
		scope := eventScopes[event]
		if scope != "" && !slices.Contains(scopes, scope) {
			path := fmt.Sprintf("settings.event_subscriptions.bot_events[%d]", i)
			y.addFault(path, "Add "+scope+" to the bot scopes.", "%s needs the scope %s", event, scope)
		}
	}
}

func (y *yamlFile) checkCommands(in *manifestFile) {
	var names []string
	for i, c := range in.Features.Commands {
		path := fmt.Sprintf("features.slash_commands[%d]", i)
		if !commandNamePattern().MatchString(c.Command.Command) {
			y.addFault(path+".command", "Write / and at most 31 characters without spaces.", "%q is not a slash command", c.Command.Command)
		}
		y.checkLength(path+".description", c.Description, 1, 2000)
		y.checkLength(path+".usage_hint", c.UsageHint, 0, 1000)
		names = append(names, c.Command.Command)
	}
	y.checkUnique("features.slash_commands", names)
}

// eventScopes has the events that the workspace sends, and the scope that each subscription needs. An empty scope means
// that none is needed.
var eventScopes = map[string]string{
	"app_mention":     "app_mentions:read",
	"app_home_opened": "",

	"message.channels": "channels:history",
	"message.groups":   "groups:history",
	"message.im":       "im:history",

	"member_joined_channel": "channels:read",
	"member_left_channel":   "channels:read",

	"reaction_added":   "reactions:read",
	"reaction_removed": "reactions:read",

	"subteam_members_changed": "usergroups:read",
	"user_change":             "users:read",
}

func (y *yamlFile) checkLength(path, value string, minLength, maxLength int) {
	switch n := utf8.RuneCountInString(value); {
	case n == 0 && minLength > 0:
		y.addFault(path, "Fill it in.", "is missing")
	case n < minLength || n > maxLength:
		y.addFault(path, fmt.Sprintf("Use %d to %d characters.", minLength, maxLength), "has %d characters", n)
	}
}

func (y *yamlFile) checkUnique(path string, values []string) {
	for i, v := range values {
		if slices.Contains(values[:i], v) {
			y.addFault(fmt.Sprintf("%s[%d]", path, i), "Remove one of them.", "%q stands twice", v)
		}
	}
}
