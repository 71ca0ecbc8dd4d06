package workspace

import (
	"log/slog"
	"time"
)

// Config describes a workspace at its start: people, channels, installed apps, and how strict times and limits are. New
// copies it, so a Config can be used again.
type Config struct {
	Team       Team
	Teams      []Team // other organisations that share people and channels with this workspace
	People     []Person
	Usergroups []Usergroup
	Channels   []Channel
	Apps       []App

	FreePlan bool // if true, user groups answer plan_upgrade_required

	Guide []GuideStep // instructions that the page shows above the messages; empty means none

	Periods Periods // zero values mean Slack's own
	Limits  Limits  // zero values mean Slack's own

	Now func() time.Time // nil means time.Now
	Log *slog.Logger     // nil means no log
}

// Team is a workspace: the one that runs here, or that of another organisation.
type Team struct {
	ID     string
	Name   string
	Domain string // empty means the name in lower case, with dashes
	// Enterprise is the id (E…) of the Enterprise Grid organisation that the workspace belongs to, or empty. Clicks
	// then name this id as their person's team, not the workspace.
	Enterprise string
}

type Kind string

// The kinds of accounts that Slack distinguishes.
const (
	Member             Kind = "member"
	Guest              Kind = "guest"                // multi-channel guest: is_restricted
	SingleChannelGuest Kind = "single_channel_guest" // is_ultra_restricted
	Deleted            Kind = "deleted"              // deactivated
	Bot                Kind = "bot"
	External           Kind = "external" // of another organisation, in a shared channel: is_stranger
)

var personKinds = []Kind{Member, Guest, SingleChannelGuest, Deleted, Bot, External}

// Person is a user. External people, and members of other workspaces of the same organisation, have another TeamID.
type Person struct {
	ID       string `json:"id"`
	Name     string `json:"name"` // the name after the @
	RealName string `json:"real_name" yaml:"real_name"`
	Title    string `json:"title"`
	Email    string `json:"-"`
	Kind     Kind   `json:"kind"`                // empty means Member
	TeamID   string `json:"team_id" yaml:"team"` // empty means the workspace's own
	TZ       string `json:"tz"`                  // IANA name; empty means Europe/London
	Admin    bool   `json:"-"`

	DisplayName string `json:"-" yaml:"-"` // empty means Name
}

type Usergroup struct {
	ID     string   `json:"id"`
	Handle string   `json:"handle"` // without the @
	Name   string   `json:"name"`
	Users  []string `json:"users"`
}

type ChannelKind string

// The kinds of conversation. Group direct messages are not modelled.
const (
	Public  ChannelKind = "public"
	Private ChannelKind = "private"
	Direct  ChannelKind = "im"
)

// Channel is a conversation. New creates the direct messages between each app's bot and each person. The direct message
// between the first app's bot and U0ANA is D0ANA.
type Channel struct {
	ID         string
	Name       string // without the #
	Kind       ChannelKind
	Topic      string
	Purpose    string
	Members    []string
	SharedWith []string `yaml:"shared_with"` // ids of other teams: is_ext_shared
	Archived   bool
	User       string `yaml:"-"` // the person in a direct message with a bot
}

type App struct {
	ID       string
	Name     string
	BotUser  string // the bot's user id; New adds the person if People does not have them
	BotID    string // B…; empty means the app's id with B instead of A
	BotToken string // xoxb-…
	AppToken string // xapp-…, with connections:write

	Scopes   []string // granted to the bot token
	Commands []Command
	Events   []string // the bot events that the app subscribes to, such as app_mention

	Interactivity       bool
	HomeTab             bool
	MessagesTab         bool
	MessagesTabReadOnly bool // people cannot write to the bot directly
}

type Command struct {
	Command      string `json:"command"` // with its slash
	Description  string `json:"description"`
	UsageHint    string `json:"usage_hint" yaml:"usage_hint"`
	ShouldEscape bool   `json:"should_escape" yaml:"should_escape"` // if true, people and channels arrive as <@U…> and <#C…>
}
