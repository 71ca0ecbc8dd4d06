package plan

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/wish"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

// State is the installation at the beginning of a round.
type State struct {
	Dir           string
	Text          string // of dbbot.yml
	Config        config.Config
	StoredSecrets map[string]string // by variable name

	SetVariables    []string // those of UsualVariables that the environment has
	HasRehearsalURL bool     // in the environment
	IsUnattended    bool     // nobody can answer, so the variables of a host are the consent
}

// UsualVariables has the name for the first database's address, by duty.
var UsualVariables = map[string]string{
	"read":    "DATABASE_URL",
	"migrate": "MIGRATE_URL",
	"backup":  "BACKUP_URL",
	"restore": "RESTORE_URL",
	"query":   "QUERY_URL",
}

// Advisor names variables only in unattended runs, because whoever types `dbbot init` has a shell.
func (s State) Advisor() hostvar.Advisor { return hostvar.Advisor{UsesVariables: s.IsUnattended} }

func (s State) Path(name string) string { return filepath.Join(s.Dir, name) }

func (s State) ConfigPath() string { return s.Path(config.DefaultFile) }

func (s State) SecretPath(name string) string {
	return filepath.Join(s.Dir, config.CredentialsDir, name)
}

// FindDatabaseAt returns the configured database with this address, or the zero Database.
func (s State) FindDatabaseAt(login wish.Login) config.Database {
	for _, d := range s.Config.Databases {
		configured, fault := connect.ParseAddress(d.URL)
		if fault == nil && login.IsOnServerOf(configured) && configured.Database == login.Database {
			return d
		}
	}
	return config.Database{}
}

func (s State) DatabasePath(d config.Database) string {
	isSame := func(other config.Database) bool { return other.Name == d.Name }
	return fmt.Sprint("databases.", slices.IndexFunc(s.Config.Databases, isSame))
}

// FindPassword returns the password of a role that a configured database of the same server uses, or "".
func (s State) FindPassword(server *connect.Address, role string) string {
	if _, existing := s.Config.FindLogin(server, role); existing != nil {
		return existing.Password()
	}
	return ""
}

func (s State) RulePath(d config.Database, risk ops.Risk) string {
	return fmt.Sprintf("policy.%d.%s", s.Config.FindPolicyEntry(d), string(risk))
}

func (s State) FindRule(d config.Database, risk ops.Risk) policy.Rule {
	return s.Config.EffectivePolicy().Rule(risk, d.Target())
}

func (s State) ListQueryGroups(d config.Database) []string {
	return s.FindRule(d, policy.QueryRows).Allow
}

func (s State) ListGroups() []string {
	return append(slices.Sorted(maps.Keys(s.Config.Groups)), policy.Everyone)
}

func (s State) LacksExports(d config.Database) bool {
	return !LacksQueries(d) && len(s.ListQueryGroups(d)) > 0 && len(s.FindRule(d, policy.ExportRows).Allow) == 0
}

func (s State) LacksEnvironment(environment string) bool {
	return !slices.ContainsFunc(s.Config.Databases, func(d config.Database) bool {
		return d.Environment == environment || (environment == wish.Production && IsProduction(d))
	})
}

func (s State) NeedsChannel() bool {
	return s.Config.Slack.Channel == "" && !strings.Contains(s.Text, "\nslack:")
}

func (s State) HasSlackTokens() bool {
	return s.Config.Slack.BotToken != "" && s.Config.Slack.AppToken != ""
}

func (s State) HasBuildsThatWait() bool {
	return slices.ContainsFunc(s.Config.Apps, func(a config.App) bool {
		return a.Release == config.ReleaseAfterMigrations
	})
}

func (s State) UsesNeonAPI() bool { return s.hasProvider("neon://") }

func (s State) hasProvider(prefix string) bool {
	return slices.ContainsFunc(s.Config.Databases, func(d config.Database) bool {
		return strings.HasPrefix(d.Provider, prefix)
	})
}

func (s State) FindFreeName(wanted string) string {
	name := wanted
	for number := 2; s.Config.Database(name).Name != ""; number++ {
		name = fmt.Sprintf("%s-%d", wanted, number)
	}
	return name
}

const nameRule = "Use up to 63 characters: lower-case letters, digits, _ . and -"

// FindNameProblem returns why a database cannot get this name, or "".
func (s State) FindNameProblem(name string) string {
	switch {
	case !config.IsTypeableName(name):
		return nameRule
	case s.Config.Database(name).Name != "":
		return DescribeTakenName(name)
	}
	return ""
}

func DescribeTakenName(name string) string {
	return "Another database is called " + name + ". If it has moved here, run dbbot init --name " + name + "."
}

func IsProduction(d config.Database) bool { return d.Target().IsProduction() }

func isForTests(d config.Database) bool {
	return d.Environment == wish.Staging || d.Environment == wish.Development
}

func LacksMigrations(d config.Database) bool { return d.Migrations == nil }

func LacksBackups(d config.Database) bool { return d.Backup == nil }

func LacksQueries(d config.Database) bool { return d.QueryURL == "" }

// LacksEncryptTo finds backups that are unencrypted, or encrypted only while dbbot has the private key.
func LacksEncryptTo(d config.Database) bool { return d.Backup != nil && !d.Backup.HasEncryptTo }
