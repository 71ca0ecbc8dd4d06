package config

import (
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/status/redis"
)

type checker struct {
	config Config
	doc    *document
	faults Faults
}

// The first letter of an id in Slack shows its kind: T is a workspace, E an organisation, C and G are channels.
var (
	teamIDPattern    = lazyregexp.New(`^[TE][A-Z0-9]{2,}$`)
	channelIDPattern = lazyregexp.New(`^[CG][A-Z0-9]{2,}$`)
	memberIDPattern  = lazyregexp.New(`^[UW][A-Z0-9]{2,}$`)
	// typeableNamePattern accepts names of databases and environments, which people type after /db.
	typeableNamePattern = lazyregexp.New(`^[a-z0-9][a-z0-9_.-]{0,62}$`)
)

// IsTypeableName reports whether a database, an environment or an application can have this name.
func IsTypeableName(name string) bool { return typeableNamePattern.MatchString(name) }

// maxSockets is half of what Slack allows for one app, because a connection and its replacement overlap.
const maxSockets = 5

func (c *checker) checkAllSettings() {
	c.checkSlack()
	c.checkPolicy()
	c.checkDatabasesAndSetThresholds()
	c.checkAppsAndSetDatabases()
	c.checkAlarmSettings("watch", c.config.Watch)
	c.checkRedisURL("redis.url", c.config.Redis.URL)
	c.checkPostgresURL("state.url", c.config.State.URL)
	c.checkAudit()
	c.checkSchedulerInterval()
	c.checkHeartbeatURL()
	c.checkHTTPAndLog()
}

// addFault adds a fault, unless there is one at the same place already, so that one mistake is reported once.
func (c *checker) addFault(path, problem, fix string) {
	if !c.hasFault(path) {
		c.doc.addFault(path, problem, fix)
	}
}

// hasFault reports whether there is a fault at the path, above it or below it.
func (c *checker) hasFault(path string) bool {
	return slices.ContainsFunc(c.faults, func(f Fault) bool { return isPathWithin(f.Field, path) || isPathWithin(path, f.Field) })
}

func isPathWithin(inner, outer string) bool {
	rest, ok := strings.CutPrefix(inner, outer)
	return ok && (rest == "" || outer == "" || rest[0] == '.' || rest[0] == '[')
}

func (c *checker) requireMatch(path, value string, pattern *lazyregexp.Regexp, problem, fix string) {
	if value != "" && !pattern.MatchString(value) {
		c.addFault(path, problem, fix)
	}
}

// requireUniqueName adds a fault if names contains the name. It returns names with the new name.
func (c *checker) requireUniqueName(path, name string, earlierNames []string, list, fix string) (withNewName []string) {
	first := slices.IndexFunc(earlierNames, func(other string) bool { return strings.EqualFold(other, name) })
	if name != "" && first >= 0 {
		c.addFault(path, fmt.Sprintf("is already the name of %s[%d]", list, first), fix)
	}
	return append(earlierNames, name)
}

func (c *checker) requireOneOf(path, value string, words ...string) {
	if !slices.Contains(words, value) {
		c.addFault(path, "is not a possible value", "Write "+policy.JoinWithOr(words)+".")
	}
}

func (c *checker) checkSlack() {
	s := c.config.Slack
	c.requireMatch("slack.team", s.Team, teamIDPattern, "is not the id of a workspace",
		"Write the id that begins with T. Slack's address in the browser shows the id.")
	c.checkChannel("slack.channel", s.Channel)
	if s.Sockets < 1 || s.Sockets > maxSockets {
		c.addFault("slack.sockets", "is not a possible number of connections to Slack",
			fmt.Sprintf("Write a number from 1 to %d. The usual number is 2.", maxSockets))
	}
	c.requireMatch("operator", c.config.Operator, memberIDPattern, "is not a member id of Slack",
		"Write an id such as U0123456. Or remove the line, and run: dbbot init --operator NAME")
}

func (c *checker) checkChannel(path, id string) {
	c.requireMatch(path, id, channelIDPattern, "is not the id of a channel",
		"Write the id that begins with C. It is at the end of the channel's details in Slack.")
}

// checkPolicy checks the policy and the groups, and whether they cover every database.
func (c *checker) checkPolicy() {
	for _, f := range c.config.EffectivePolicy().Validate() {
		entry, _, _ := strings.Cut(f.Path, "].")
		if !c.hasFault(entry + "]") { // otherwise, the missing setting may only be misspelt
			c.addFault(f.Path, f.Problem, f.Fix)
		}
	}
	if c.config.Policy == nil || c.hasFault("policy") {
		return
	}
	for i, d := range c.config.Databases {
		if d.Environment != "" && c.config.FindPolicyEntry(d) < 0 {
			c.addFault(fmt.Sprintf("databases[%d].environment", i), "is not in the policy, so dbbot refuses everything on this database",
				`Add the environment under policy, or add an entry with environments: ["*"].`)
		}
		rule := c.config.EffectivePolicy().Rule(ops.RiskChange, d.Target())
		needsBackup := rule.RequireBackup > 0 || rule.Backup == policy.BeforeMigration || rule.RestorePoint != "" && d.Provider == ""
		if needsBackup && d.Migrations != nil && d.Backup == nil {
			c.addFault(fmt.Sprintf("databases[%d].backup", i), "is missing, but the policy requires a backup before a migration of "+d.Environment,
				"Add the store for backups of this database: backup: {store: …}")
		}
	}
}

// FindPolicyEntry returns the index of the first entry that names the database's environment, or -1.
func (c Config) FindPolicyEntry(d Database) int {
	namesEnvironment := func(name string) bool { return name == policy.AnyEnvironment || strings.EqualFold(name, d.Environment) }
	return slices.IndexFunc(c.Policy, func(e policy.Entry) bool { return slices.ContainsFunc(e.Environments, namesEnvironment) })
}

// EffectivePolicy returns the configured policy. Without one, every full member may ask questions, and nobody may change
// anything.
func (c Config) EffectivePolicy() policy.Policy {
	entries := c.Policy
	if entries == nil {
		read := map[ops.Risk]policy.Rule{ops.RiskRead: {Allow: []string{policy.Everyone}}}
		entries = []policy.Entry{{Environments: []string{policy.AnyEnvironment}, Rules: read}}
	}
	return policy.Policy{Entries: entries, Groups: c.Groups}
}

func (c *checker) checkPostgresURL(path string, dsn ops.Secret) {
	if _, fault := connect.ParseAddress(dsn); dsn != "" && fault != nil {
		c.addFault(path, fault.Problem, fault.Fix)
	}
}

func (c *checker) checkRedisURL(path string, address ops.Secret) {
	if _, err := redis.ParseAddress(address); address != "" && err != nil {
		explanation := ops.ExplainError(err, path)
		c.addFault(path, strings.TrimSuffix(strings.TrimPrefix(explanation.Message, "The Redis URL "), "."), explanation.Hint)
	}
}

func (c *checker) checkHTTPAndLog() {
	if _, port, err := net.SplitHostPort(c.config.HTTP.Listen); err != nil || port == "" {
		c.addFault("http.listen", "is not an address to listen on", "Write host:port, such as 127.0.0.1:9180, or :9180 for every interface.")
	}
	c.checkAgentURL()
	c.requireOneOf("log.format", c.config.Log.Format, "text", "json")
	c.requireOneOf("log.level", c.config.Log.Level, "debug", "info", "warn", "error")
}

// checkAgentURL makes sure that nobody can read the tokens of agents on their way: either a proxy adds TLS, or they never leave this
// machine.
func (c *checker) checkAgentURL() {
	h := c.config.HTTP
	if h.Agents == "" {
		return
	}
	listenHost, _, _ := net.SplitHostPort(h.Listen)
	u, err := url.Parse(h.Agents)
	switch {
	case err != nil || u.Host == "" || u.User != nil || u.RawQuery != "":
		c.addFault("http.agents", "is not the address of a server", "Write the address at which agents reach dbbot, such as https://dbbot.example.com/mcp.")
	case !IsSafeForToken(h.Agents):
		c.addFault("http.agents", "sends the tokens of agents unencrypted",
			"Put a proxy with TLS in front of http.listen, and write its address, beginning with https://.")
	case u.Scheme == "http" && !ops.IsLoopback(listenHost):
		c.addFault("http.agents", "sends the tokens of agents unencrypted, because http.listen accepts other machines",
			"Set http.listen to 127.0.0.1:9180, or use a proxy with TLS and its https:// address.")
	}
}

func (c *checker) checkAddress(path, value string, schemes ...string) {
	u, err := url.Parse(value)
	if err != nil || !slices.Contains(schemes, u.Scheme) || u.Host == "" && u.Scheme != "file" {
		begin := strings.NewReplacer(",", "://,", " or", ":// or").Replace(policy.JoinWithOr(schemes)) + "://."
		c.addFault(path, "is not an address that dbbot supports", "Begin it with "+begin)
	}
}
