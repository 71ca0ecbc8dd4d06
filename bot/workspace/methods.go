package workspace

import (
	"encoding/json"
	"maps"
)

// apiMethods holds the Web API methods of the workspace, with the tiers of Slack's documentation. channelKinds has the
// scopes that depend on the kind of channel.
var apiMethods map[string]apiMethod

// init fills apiMethods, because a declaration with these values would be an initialization cycle: some methods read
// the map.
func init() {
	apiMethods = map[string]apiMethod{
		"api.test":              {run: apiTest},
		"apps.connections.open": {tokenKind: appToken, tier: 3, run: appsConnectionsOpen},
		"auth.test":             {tokenKind: eitherToken, run: authTest},
		"blocks.validate":       {run: blocksValidate},
		"bots.info":             {tokenKind: botToken, scopes: []string{"users:read"}, tier: 3, run: botsInfo},

		"chat.delete":        {tokenKind: botToken, scopes: []string{"chat:write"}, tier: 3, run: chatDelete},
		"chat.getPermalink":  {tokenKind: botToken, run: chatGetPermalink},
		"chat.postEphemeral": {tokenKind: botToken, scopes: []string{"chat:write"}, tier: 4, run: chatPostEphemeral},
		"chat.postMessage":   {tokenKind: botToken, scopes: []string{"chat:write"}, run: chatPostMessage},
		"chat.update":        {tokenKind: botToken, scopes: []string{"chat:write"}, tier: 3, run: chatUpdate},

		"conversations.history": {tokenKind: botToken, tier: 3, run: conversationsHistory},
		"conversations.info":    {tokenKind: botToken, tier: 3, run: conversationsInfo},
		"conversations.join":    {tokenKind: botToken, scopes: []string{"channels:join"}, tier: 3, run: conversationsJoin},
		"conversations.list":    {tokenKind: botToken, tier: 2, run: conversationsList},
		"conversations.members": {tokenKind: botToken, tier: 4, run: conversationsMembers},
		"conversations.open":    {tokenKind: botToken, scopes: []string{"im:write"}, tier: 3, run: conversationsOpen},
		"conversations.replies": {tokenKind: botToken, tier: 3, run: conversationsReplies},

		"files.completeUploadExternal": {tokenKind: botToken, scopes: []string{"files:write"}, tier: 4, run: filesCompleteUploadExternal},
		"files.delete":                 {tokenKind: botToken, scopes: []string{"files:write"}, tier: 3, run: filesDelete},
		"files.getUploadURLExternal":   {tokenKind: botToken, scopes: []string{"files:write"}, tier: 4, run: filesGetUploadURLExternal},
		"files.info":                   {tokenKind: botToken, scopes: []string{"files:read"}, tier: 4, run: filesInfo},

		"reactions.add":    {tokenKind: botToken, scopes: []string{"reactions:write"}, tier: 3, run: reactionsAdd},
		"reactions.remove": {tokenKind: botToken, scopes: []string{"reactions:write"}, tier: 2, run: reactionsRemove},
		"team.info":        {tokenKind: botToken, scopes: []string{"team:read"}, tier: 3, run: teamInfo},

		"usergroups.list":       {tokenKind: botToken, scopes: []string{"usergroups:read"}, tier: 2, run: usergroupsList},
		"usergroups.users.list": {tokenKind: botToken, scopes: []string{"usergroups:read"}, tier: 2, run: usergroupsUsersList},
		"users.conversations":   {tokenKind: botToken, tier: 3, run: usersConversations},
		"users.info":            {tokenKind: botToken, scopes: []string{"users:read"}, tier: 4, run: usersInfo},
		"users.list":            {tokenKind: botToken, scopes: []string{"users:read"}, tier: 2, run: usersList},
		"users.lookupByEmail":   {tokenKind: botToken, scopes: []string{"users:read.email"}, tier: 3, run: usersLookupByEmail},

		"views.open":    {tokenKind: botToken, tier: 4, run: viewsOpen},
		"views.publish": {tokenKind: botToken, tier: 4, run: viewsPublish},
		"views.push":    {tokenKind: botToken, tier: 4, run: viewsPush},
		"views.update":  {tokenKind: botToken, tier: 4, run: viewsUpdate},
	}
}

// apiTest returns its arguments, or the error that the argument "error" names.
func apiTest(s *Server, r *apiRequest) fields {
	args := fields{}
	for name := range r.form {
		if name != "token" {
			args[name] = r.form.Get(name)
		}
	}
	for name, value := range r.json {
		args[name] = json.RawMessage(value)
	}
	if code := r.text("error"); code != "" {
		panic(newRefusal(code))
	}
	return fields{"args": args}
}

// authTest describes the owner of a token. An app token belongs to no person, so the answer names only the app.
func authTest(s *Server, r *apiRequest) fields {
	out := fields{"app_id": r.app.ID, "app_name": r.app.Name}
	if r.token == r.app.AppToken {
		return out
	}
	bot := r.botPerson(s)
	if s.cfg.Team.Enterprise != "" {
		out["enterprise_id"] = s.cfg.Team.Enterprise
	}
	maps.Copy(out, fields{
		"url": "https://" + s.cfg.Team.Domain + ".slack.com/", "team": s.cfg.Team.Name, "team_id": s.cfg.Team.ID,
		"user": bot.Name, "user_id": bot.ID, "bot_id": r.app.BotID, "is_enterprise_install": false,
	})
	return out
}
