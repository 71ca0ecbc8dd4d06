package workspace

import (
	"slices"
	"strings"
)

// slackbotID is the id of Slackbot, who is in every workspace. Slack does not mark Slackbot as a bot.
const slackbotID = "USLACKBOT"

// orderedMap holds people or channels in the order in which they were added.
type orderedMap[T any] struct {
	byID    map[string]*T
	ordered []*T
}

func (o *orderedMap[T]) add(id string, item *T) {
	o.byID[id] = item
	o.ordered = append(o.ordered, item)
}

// findFirst returns the first item that matches, or nil.
func findFirst[T any](items []*T, matches func(*T) bool) *T {
	if i := slices.IndexFunc(items, matches); i >= 0 {
		return items[i]
	}
	return nil
}

func (s *Server) createSeedState() {
	s.people.add(slackbotID, &Person{
		ID: slackbotID, Name: "slackbot", RealName: "Slackbot", Kind: Member, TeamID: s.cfg.Team.ID, TZ: "UTC",
	})
	for _, p := range s.cfg.People {
		setDefault(&p.Kind, Member)
		setDefault(&p.TeamID, s.cfg.Team.ID)
		setDefault(&p.TZ, "Europe/London")
		setDefault(&p.RealName, p.Name)
		s.people.add(p.ID, &p)
	}
	for _, g := range s.cfg.Usergroups {
		g.Users = slices.Clone(g.Users)
		s.usergroups = append(s.usergroups, &g)
	}
	for _, c := range s.cfg.Channels {
		c.Members, c.SharedWith = slices.Clone(c.Members), slices.Clone(c.SharedWith)
		setDefault(&c.Kind, Public)
		s.channels.add(c.ID, &channel{Channel: c, created: s.now()})
	}
	for _, a := range s.cfg.Apps {
		s.installApp(a)
	}
}

// installApp adds an app, its bot, and a direct message between the bot and each person of this workspace. The ids of
// the first app's direct messages contain only the person's id.
func (s *Server) installApp(cfg App) {
	isFirst := len(s.apps) == 0
	setDefault(&cfg.BotID, "B"+strings.TrimPrefix(cfg.ID, "A"))
	if s.people.byID[cfg.BotUser] == nil {
		s.people.add(cfg.BotUser, &Person{
			ID: cfg.BotUser, Name: strings.ToLower(cfg.Name), RealName: cfg.Name, Kind: Bot, TeamID: s.cfg.Team.ID, TZ: "UTC",
		})
	}
	a := &app{App: cfg, grantedScopes: slices.Clone(cfg.Scopes), revokedTokens: map[string]bool{}}
	s.apps = append(s.apps, a)
	s.maskedTokens[cfg.BotToken], s.maskedTokens[cfg.AppToken] = true, true
	for _, p := range s.people.ordered {
		if p.Kind == Bot || p.Kind == External || p.ID == slackbotID {
			continue
		}
		id := "D" + strings.TrimLeft(p.ID, "UW")
		if !isFirst {
			id += strings.TrimLeft(cfg.BotUser, "UW")
		}
		c := Channel{ID: id, Kind: Direct, User: p.ID, Members: []string{p.ID, cfg.BotUser}}
		s.channels.add(id, &channel{Channel: c, created: s.now()})
	}
}

// requirePerson finds a person, deactivated people included.
func (s *Server) requirePerson(id string) *Person {
	p := s.people.byID[id]
	refuseIf(p == nil, "user_not_found")
	return p
}

func (s *Server) requireActivePerson(id string) *Person {
	p := s.requirePerson(id)
	refuseIf(p.Kind == Deleted, "account_inactive")
	return p
}

// enterpriseID returns the id of the Enterprise Grid organisation. It returns nil, which payloads contain as null, if
// the workspace belongs to none.
func (s *Server) enterpriseID() *string {
	if s.cfg.Team.Enterprise == "" {
		return nil
	}
	return &s.cfg.Team.Enterprise
}

// enterpriseObject returns the Enterprise Grid organisation as interaction payloads contain it, or nil.
func (s *Server) enterpriseObject() any {
	if s.cfg.Team.Enterprise == "" {
		return nil
	}
	return fields{"id": s.cfg.Team.Enterprise, "name": s.cfg.Team.Name}
}

// interactionTeamID returns the team that interaction payloads name for a person. For members of the Enterprise Grid
// organisation this is the organisation's id.
func (s *Server) interactionTeamID(p *Person) string {
	if s.isInEnterprise(p) {
		return s.cfg.Team.Enterprise
	}
	return p.TeamID
}

// isInEnterprise reports whether a person belongs to the workspace's Enterprise Grid organisation, in this workspace or
// another one.
func (s *Server) isInEnterprise(p *Person) bool {
	enterprise := s.cfg.Team.Enterprise
	if enterprise == "" || p.Kind == External {
		return false
	}
	teams := append([]Team{s.cfg.Team}, s.cfg.Teams...)
	return slices.ContainsFunc(teams, func(t Team) bool {
		return t.ID == p.TeamID && t.Enterprise == enterprise
	})
}
