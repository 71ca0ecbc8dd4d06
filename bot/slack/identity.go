package slack

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// Identity says to whom the tokens belong.
type Identity struct {
	Team          string
	TeamName      string
	Enterprise    string // id of the organisation if the app is installed for all of it; empty otherwise
	Grid          string // id of the organisation on Enterprise Grid; empty otherwise
	BotUser       string
	BotID         string   // some of its messages have only this id
	Scopes        []string // granted to the bot token
	MissingScopes []string // needed, but not granted
}

// scopesByMethod has every Web API method that this package calls with the bot token, and every kind of event that it handles, with the
// scopes that Slack documents for them, separated by blanks. manifest.yml asks for exactly these scopes.
var scopesByMethod = map[string]string{
	"auth.test":                    "", // any token
	"chat.getPermalink":            "", // any bot token
	"chat.postMessage":             "chat:write",
	"chat.postEphemeral":           "chat:write",
	"chat.update":                  "chat:write",
	"conversations.history":        "channels:history groups:history im:history", // by the kind of channel
	"conversations.info":           "channels:read groups:read",                  // by the kind of channel
	"conversations.members":        "channels:read groups:read",                  // by the kind of channel
	"conversations.list":           "channels:read groups:read",
	"conversations.open":           "im:write",
	"conversations.replies":        "channels:history groups:history im:history", // by the kind of channel
	"files.completeUploadExternal": "files:write",
	"files.getUploadURLExternal":   "files:write",
	"usergroups.users.list":        "usergroups:read",
	"users.info":                   "users:read",
	"users.lookupByEmail":          EmailScope,
	"users.list":                   "users:read",
	"views.open":                   "", // any bot token
	"views.publish":                "", // any bot token
	"slash command":                "commands",
	"app_mention":                  "app_mentions:read",
	"a message to dbbot":           "im:history",
	"app_home_opened":              "", // no scope
}

// EmailScope is the only scope that dbbot can do without. It serves to find the person who merged a migration by their address in git.
const EmailScope = "users:read.email"

// RequiredScopes returns the scopes that the bot token needs, in alphabetical order. The app-level token needs only connections:write.
func RequiredScopes() (required []string) {
	for _, scopes := range scopesByMethod {
		required = append(required, strings.Fields(scopes)...)
	}
	return slices.DeleteFunc(ops.SortedUnique(required), func(scope string) bool { return scope == EmailScope })
}

func RequiredEvents() []string {
	return []string{"app_home_opened", "app_mention", "channel_id_changed", "message.im"}
}

// FetchIdentity asks Slack to whom the bot token belongs, and remembers the answer. Errors are *ops.Error.
func (c *Client) FetchIdentity(ctx context.Context) (Identity, error) {
	response, err := c.web.AuthTestContext(ctx)
	err = checkResponse("auth.test", err, err == nil && response.TeamID != "", "the answer names no team")
	if err != nil {
		return Identity{}, err
	}
	team := cmp.Or(c.config.Team, response.TeamID)
	isInstalledForOrganisation := response.EnterpriseID != "" && response.EnterpriseID == response.TeamID
	if team != response.TeamID && !isInstalledForOrganisation {
		return Identity{}, &slackError{code: "wrong_team", isFatal: true, userError: &ops.Error{
			Message: "The bot token belongs to the workspace " + ops.PrintableName(response.TeamID) +
				", the configuration says " + ops.PrintableName(team) + ".",
			Hint: "Correct slack.team, or set the token of that workspace.",
		}}
	}
	identity := Identity{Team: team, TeamName: ops.PrintableName(response.Team), BotUser: response.UserID, Grid: response.EnterpriseID}
	identity.BotID = response.BotID
	if isInstalledForOrganisation {
		identity.Enterprise = response.EnterpriseID
	}
	return c.status.storeIdentityWithScopes(identity), nil
}

// CheckPostingRights asks Slack whether the bot token may still post, without posting. Its error wraps
// ops.ErrUnavailable unless somebody must repair the token or the app.
func (c *Client) CheckPostingRights(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, messageTimeout)
	defer cancel()

	identity, err := c.FetchIdentity(ctx)
	scope := scopesByMethod["chat.postMessage"]
	switch {
	case isFatal(err):
		return err
	case err != nil:
		return wrapAs(ops.ErrUnavailable, err)
	case slices.Contains(identity.MissingScopes, scope):
		return &ops.Error{
			Message: "The token lacks the scope " + scope + ".", Hint: explanationsByCode["missing_scope"].hint,
		}
	}
	return nil
}

// storeIdentityWithScopes adds the scopes, which Slack sent with the same response, and stores the result.
func (c *clientStatus) storeIdentityWithScopes(identity Identity) Identity {
	c.mu.Lock()
	defer c.mu.Unlock()
	identity.Scopes = slices.Clone(c.state.GrantedScopes)
	if len(identity.Scopes) > 0 { // Slack sends the scopes with every response; if they are absent, dbbot cannot know what is missing
		identity.MissingScopes = missingScopes(identity.Scopes)
	}
	c.identity = identity
	return identity
}

func missingScopes(granted []string) []string {
	return slices.DeleteFunc(RequiredScopes(), func(scope string) bool { return slices.Contains(granted, scope) })
}

func (c *Client) getOrFetchIdentity(ctx context.Context) (Identity, error) {
	c.status.mu.Lock()
	known := c.status.identity
	c.status.mu.Unlock()
	if known.Team != "" {
		return known, nil
	}
	return c.FetchIdentity(ctx)
}
