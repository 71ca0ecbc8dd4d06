package workspace

import (
	_ "embed"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode/utf8"
)

//go:embed seed.yml
var seedYAML []byte

// Source is the content of a file. Error messages name the file.
type Source struct {
	Name string
	Text []byte
}

// DefaultSeed is the workspace of a small shop: engineers, leads, guests of both kinds, a former employee and an
// external person, in public, private and shared channels.
func DefaultSeed() Source { return Source{Name: "seed.yml", Text: seedYAML} }

type ConfigFault struct {
	File    string
	Line    int // from 1
	Problem string
	Fix     string
}

func (c ConfigFault) String() string {
	return fmt.Sprintf("%s:%d: %s\n    %s", c.File, c.Line, c.Problem, c.Fix)
}

type ConfigFaults []ConfigFault

func (c ConfigFaults) Error() string {
	lines := make([]string, len(c))
	for i, fault := range c {
		lines[i] = fault.String()
	}
	return strings.Join(lines, "\n")
}

// Load creates a Config from a Slack app manifest (commands, scopes, events, Home tab) and a seed (team, people, user
// groups, channels, tokens). Its error is a ConfigFaults with all errors in both files.
func Load(manifest, seed Source) (Config, error) {
	m := &yamlFile{name: manifest.Name}
	app := parseManifest(m, manifest.Text)
	s := &yamlFile{name: seed.Name}
	cfg := parseSeed(s, seed.Text, app)
	if faults := slices.Concat(m.faults, s.faults); len(faults) > 0 {
		return Config{}, faults
	}
	return cfg, nil
}

// seedFile is the content of a seed file. The comments in seed.yml explain the fields.
type seedFile struct {
	Team  Team
	Teams []Team
	App   struct {
		ID       string
		BotUser  string `yaml:"bot_user"`
		BotToken string `yaml:"bot_token"`
		AppToken string `yaml:"app_token"`
	}
	People     []Person
	Usergroups []Usergroup
	Channels   []Channel
	FreePlan   bool `yaml:"free_plan"`
}

// parseSeed decodes and checks a seed. The result contains the manifest's app with the ids and tokens of the seed.
func parseSeed(y *yamlFile, text []byte, app App) Config {
	var in seedFile
	if !y.decode(text, &in) {
		return Config{}
	}
	y.checkSeed(&in)
	app.ID, app.BotUser, app.BotToken, app.AppToken = in.App.ID, in.App.BotUser, in.App.BotToken, in.App.AppToken
	return Config{
		Team: in.Team, Teams: in.Teams, People: in.People, Usergroups: in.Usergroups, Channels: in.Channels,
		FreePlan: in.FreePlan, Apps: []App{app},
	}
}

// lazyRegexp returns a function that compiles the expression at its first call. The workspace is part of dbbot, which
// seldom uses it, so dbbot must not compile its expressions at every start.
func lazyRegexp(expression string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expression) })
}

// idPattern matches Slack's ids: a letter for the kind, then capital letters and digits.
var idPattern = lazyRegexp(`^[A-Z][A-Z0-9]+$`)

// channelNamePattern matches the characters that Slack allows in channel names. It does not limit the length to
// maxChannelNameLength, because a regular expression with eighty copies of all small letters takes 5 MB.
var channelNamePattern = lazyRegexp(`^[\p{Ll}\p{Lo}0-9_-]+$`)

const maxChannelNameLength = 80

// checkSeed finds the errors that decoding does not find, such as unknown ids and people in channels that they cannot
// be in.
func (y *yamlFile) checkSeed(in *seedFile) {
	pathByID := map[string]string{}
	teams := map[string]bool{in.Team.ID: true}
	y.checkID(pathByID, "team.id", in.Team.ID, "T")
	y.checkPresent("team.name", in.Team.Name)
	for i, t := range in.Teams {
		y.checkID(pathByID, fmt.Sprintf("teams[%d].id", i), t.ID, "T")
		teams[t.ID] = true
	}
	y.checkID(pathByID, "app.id", in.App.ID, "A")
	y.checkID(pathByID, "app.bot_user", in.App.BotUser, "U", "W")
	y.checkToken("app.bot_token", in.App.BotToken, "xoxb-")
	y.checkToken("app.app_token", in.App.AppToken, "xapp-")
	kinds := y.checkPeople(in, pathByID, teams)
	for i, g := range in.Usergroups {
		path := fmt.Sprintf("usergroups[%d]", i)
		y.checkID(pathByID, path+".id", g.ID, "S")
		y.checkPresent(path+".handle", g.Handle)
		for k, user := range g.Users {
			y.checkKnownPerson(kinds, fmt.Sprintf("%s.users[%d]", path, k), user)
		}
	}
	y.checkChannels(in, pathByID, teams, kinds)
}

// checkPeople returns the kind of each person who can be a channel member, by user id.
func (y *yamlFile) checkPeople(in *seedFile, pathByID map[string]string, teams map[string]bool) map[string]Kind {
	kinds := map[string]Kind{in.App.BotUser: Bot}
	names := map[string]bool{}
	for i, p := range in.People {
		path := fmt.Sprintf("people[%d]", i)
		y.checkID(pathByID, path+".id", p.ID, "U", "W")
		y.checkPresent(path+".name", p.Name)
		if names[p.Name] {
			y.addFault(path+".name", "Give each person another name.", "%q stands twice", p.Name)
		}
		names[p.Name] = true
		checkOneOf(y, path+".kind", p.Kind, personKinds...)
		if _, err := time.LoadLocation(p.TZ); err != nil {
			y.addFault(path+".tz", "Use a name such as Europe/London.", "%q is not a time zone", p.TZ)
		}
		switch {
		case p.TeamID != "" && !teams[p.TeamID]:
			y.addFault(path+".team", "Add the team under teams.", "%q is not a known team", p.TeamID)
		case p.Kind == External && (p.TeamID == "" || p.TeamID == in.Team.ID):
			y.addFault(path+".team", "Name the other organisation's team.", "is needed for an external person")
		case p.Kind != External && p.TeamID != "" && p.TeamID != in.Team.ID:
			y.addFault(path+".kind", "Write kind: external.", "must be external for a person of another team")
		}
		kinds[p.ID] = p.Kind
	}
	return kinds
}

func (y *yamlFile) checkChannels(
	in *seedFile, pathByID map[string]string, teams map[string]bool, kinds map[string]Kind,
) {
	names, hasChannel := map[string]bool{}, map[string]bool{}
	for i, c := range in.Channels {
		path := fmt.Sprintf("channels[%d]", i)
		y.checkID(pathByID, path+".id", c.ID, "C", "G")
		checkOneOf(y, path+".kind", c.Kind, Public, Private)
		isName := channelNamePattern().MatchString(c.Name) && utf8.RuneCountInString(c.Name) <= maxChannelNameLength
		if !isName {
			y.addFault(path+".name", "Use lower case, digits, - and _, at most 80, without the #.", "%q is not a channel name", c.Name)
		}
		if names[c.Name] {
			y.addFault(path+".name", "Give each channel another name.", "%q stands twice", c.Name)
		}
		names[c.Name] = true
		for k, team := range c.SharedWith {
			if !teams[team] || team == in.Team.ID {
				y.addFault(fmt.Sprintf("%s.shared_with[%d]", path, k), "Add the team under teams.", "%q is not another team", team)
			}
		}
		for k, user := range c.Members {
			memberPath := fmt.Sprintf("%s.members[%d]", path, k)
			if !y.checkKnownPerson(kinds, memberPath, user) {
				continue
			}
			if kinds[user] == External && len(c.SharedWith) == 0 {
				y.addFault(memberPath, "Add shared_with with the person's team.", "%q is external, and the channel is not shared", user)
			}
			if kinds[user] == SingleChannelGuest && hasChannel[user] {
				y.addFault(memberPath, "Keep the one channel, or write kind: guest.",
					"%q is a single-channel guest and is in another channel already", user)
			}
			hasChannel[user] = true
		}
	}
}

func (y *yamlFile) checkID(pathByID map[string]string, path, id string, prefixes ...string) {
	if !idPattern().MatchString(id) || !slices.Contains(prefixes, id[:1]) {
		fix := fmt.Sprintf("Write %s and capitals or digits, such as %s0ABC.", prefixes[0], prefixes[0])
		y.addFault(path, fix, "%q is not an id", id)
		return
	}
	if otherPath, isTaken := pathByID[id]; isTaken {
		y.addFault(path, "Give each its own id.", "%q is taken by %s", id, otherPath)
	}
	pathByID[id] = path
}

func (y *yamlFile) checkPresent(path, value string) {
	if value == "" {
		y.addFault(path, "Fill it in.", "is missing")
	}
}

func (y *yamlFile) checkToken(path, token, prefix string) {
	if token == prefix || !strings.HasPrefix(token, prefix) {
		y.addFault(path, "Write "+prefix+" and any text; it opens this workspace only.", "must begin with %s", prefix)
	}
}

func checkOneOf[K ~string](y *yamlFile, path string, value K, allowed ...K) {
	if value != "" && !slices.Contains(allowed, value) {
		y.addFault(path, fmt.Sprintf("Use one of %v.", allowed), "%q is not known", value)
	}
}

func (y *yamlFile) checkKnownPerson(kinds map[string]Kind, path, user string) bool {
	_, ok := kinds[user]
	if !ok {
		y.addFault(path, "Add the person under people, or correct the id.", "%q is nobody here", user)
	}
	return ok
}
