package workspace

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

func (s *Server) userObject(a *app, p *Person) fields {
	profile := fields{
		"real_name":               p.RealName,
		"real_name_normalized":    p.RealName,
		"display_name":            cmp.Or(p.DisplayName, p.Name),
		"display_name_normalized": cmp.Or(p.DisplayName, p.Name),

		"title": p.Title, "phone": "", "skype": "", "status_text": "", "status_emoji": "", "avatar_hash": "", "team": p.TeamID,
	}
	if p.Email != "" && a.hasScope("users:read.email") && p.Kind != External {
		profile["email"] = p.Email
	}
	out := fields{
		"id": p.ID, "team_id": p.TeamID, "name": p.Name, "deleted": p.Kind == Deleted, "real_name": p.RealName, "profile": profile,
		"is_bot": p.Kind == Bot, "is_app_user": false, "updated": 0,
	}
	if p.Kind == Deleted { // Slack returns few fields of deactivated people
		return out
	}
	zone, offset := timeZoneAt(p.TZ, s.now())
	maps.Copy(out, fields{
		"color": "9f69e7", "tz": p.TZ, "tz_label": zone, "tz_offset": offset,
		"is_admin": p.Admin, "is_owner": false, "is_primary_owner": false,
		"is_restricted": p.Kind == Guest || p.Kind == SingleChannelGuest, "is_ultra_restricted": p.Kind == SingleChannelGuest,
		"is_email_confirmed": true, "who_can_share_contact_card": "EVERYONE",
	})
	if s.isInEnterprise(p) {
		out["enterprise_user"] = fields{
			"id": p.ID, "enterprise_id": s.cfg.Team.Enterprise, "enterprise_name": s.cfg.Team.Name,
			"is_admin": false, "is_owner": false, "teams": []string{p.TeamID},
		}
	}
	if p.Kind == External {
		out["is_stranger"] = !s.sharesChannel(a, p)
	}
	if p.Kind == Bot {
		for _, other := range s.apps {
			if other.BotUser == p.ID {
				profile["bot_id"], profile["api_app_id"] = other.BotID, other.ID
			}
		}
	}
	return out
}

// sharesChannel reports whether a person is in a channel with the app's bot. Slack calls other external people
// strangers.
func (s *Server) sharesChannel(a *app, p *Person) bool {
	return slices.ContainsFunc(s.channels.ordered, func(c *channel) bool { return c.hasMember(p.ID) && c.hasMember(a.BotUser) })
}

// timeZoneAt returns a zone's abbreviation and its offset in seconds at a time. An unknown zone has its name and offset
// 0.
func timeZoneAt(name string, t time.Time) (label string, offset int) {
	zone, err := time.LoadLocation(name)
	if err != nil {
		return name, 0
	}
	return t.In(zone).Zone()
}

// usersInfo also returns deactivated people, external people and bots.
func usersInfo(s *Server, r *apiRequest) fields {
	return fields{"user": s.userObject(r.app, s.requirePerson(r.text("user")))}
}

// usersList lists everybody except external people.
func usersList(s *Server, r *apiRequest) fields {
	out := []fields{}
	for _, p := range s.people.ordered {
		if p.Kind != External {
			out = append(out, s.userObject(r.app, p))
		}
	}
	answer := paginate(r, "members", out)
	answer["cache_ts"] = s.now().Unix()
	return answer
}

// usersLookupByEmail finds only active people of the workspace. For all others, Slack answers users_not_found (plural).
func usersLookupByEmail(s *Server, r *apiRequest) fields {
	for _, p := range s.people.ordered {
		if p.Email != "" && p.Email == r.text("email") && p.Kind != Deleted && p.Kind != External {
			return fields{"user": s.userObject(r.app, p)}
		}
	}
	panic(newRefusal("users_not_found"))
}

// botsInfo describes the bot of an installed app. Without the argument "bot" it describes the caller's bot.
func botsInfo(s *Server, r *apiRequest) fields {
	for _, a := range s.apps {
		id := r.text("bot")
		if id == a.BotID || id == "" && a == r.app {
			return fields{"bot": fields{
				"id": a.BotID, "app_id": a.ID, "name": a.Name, "user_id": a.BotUser, "deleted": false,
				"updated": 0, "icons": fields{},
			}}
		}
	}
	panic(newRefusal("bot_not_found"))
}

func (s *Server) requireUsergroup(id string) *Usergroup {
	g := findFirst(s.usergroups, func(g *Usergroup) bool { return g.ID == id })
	refuseIf(g == nil, "no_such_subteam")
	return g
}

// usergroupsList refuses calls on free plans, which have no user groups.
func usergroupsList(s *Server, r *apiRequest) fields {
	refuseIf(s.cfg.FreePlan, "plan_upgrade_required")
	out := []fields{}
	for _, g := range s.usergroups {
		group := fields{
			"id": g.ID, "team_id": s.cfg.Team.ID, "is_usergroup": true, "is_subteam": true, "name": g.Name, "handle": g.Handle,
			"description": "", "is_external": false, "date_create": 0, "date_update": 0, "date_delete": 0, "auto_type": nil,
			"prefs": fields{"channels": []string{}, "groups": []string{}},
		}
		if r.isTrue("include_users") {
			group["users"] = s.activeMembers(g)
		}
		if r.isTrue("include_count") {
			group["user_count"] = len(s.activeMembers(g))
		}
		out = append(out, group)
	}
	return fields{"usergroups": out}
}

func usergroupsUsersList(s *Server, r *apiRequest) fields {
	refuseIf(s.cfg.FreePlan, "plan_upgrade_required")
	return fields{"users": s.activeMembers(s.requireUsergroup(r.text("usergroup")))}
}

// activeMembers returns a group's members without deactivated people, whom Slack removes from groups.
func (s *Server) activeMembers(g *Usergroup) []string {
	return slices.DeleteFunc(append([]string{}, g.Users...), func(id string) bool {
		p := s.people.byID[id]
		return p == nil || p.Kind == Deleted
	})
}

// teamInfo requires the scope team:read, although auth.test names the team without any scope.
func teamInfo(s *Server, r *apiRequest) fields {
	return fields{"team": fields{
		"id": s.cfg.Team.ID, "name": s.cfg.Team.Name, "domain": s.cfg.Team.Domain,
		"url": "https://" + s.cfg.Team.Domain + ".slack.com/", "email_domain": "", "icon": fields{"image_default": true},
	}}
}
