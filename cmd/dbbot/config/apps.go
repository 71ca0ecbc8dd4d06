package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/platform/statuspage"
	"github.com/dbbot/dbbot/ops/text/secrets"
)

// ReleaseAfterMigrations is the value of release for applications whose code must not go live before its migrations have run.
const ReleaseAfterMigrations = "after migrations"

type App struct {
	Name     string         `yaml:"name"`     // what people type
	Database string         `yaml:"database"` // the database that it uses, which determines policy, channel and migrations; default: the only one
	Vercel   *VercelProject `yaml:"vercel"`   // the project at Vercel that deploys it
	Sentry   string         `yaml:"sentry"`   // the slug of its project at Sentry; /db timeline shows its new errors
	Release  string         `yaml:"release"`  // "after migrations": a build goes live when its migrations have run; default: immediately
	Env      []string       `yaml:"env"`      // names of the variables that it needs, besides its secrets; /db env shows the missing ones
}

type VercelProject struct {
	Project string     `yaml:"project"` // its name, its id or the address of its page
	Team    string     `yaml:"team"`    // id or slug of the team that owns it; default: platform.vercel.team
	Token   ops.Secret `yaml:"token"`   // a token for this project only; default: platform.vercel.token
	Staged  bool       `yaml:"staged"`  // builds wait without a Deployment Check: Vercel assigns no domains, and dbbot promotes them
}

// Platform has the access data of external services.
type Platform struct {
	Vercel VercelAccess `yaml:"vercel"` // for applications at Vercel
	Sentry SentryAccess `yaml:"sentry"` // for applications whose errors are at Sentry

	Neon     ProviderAccess `yaml:"neon"`     // for databases at Neon
	Supabase ProviderAccess `yaml:"supabase"` // for databases at Supabase

	RDS AmazonAccess `yaml:"rds"` // for databases at Amazon

	StatusPages []string `yaml:"status_pages"` // read by /db status and /db diagnose: neon, sentry, supabase, upstash, vercel, or the address of a page
}

type SentryAccess struct {
	Token        ops.Secret `yaml:"token"`        // of an internal integration with event:read; default: SENTRY_AUTH_TOKEN
	Organization string     `yaml:"organization"` // its slug
	URL          string     `yaml:"url"`          // https://de.sentry.io, or your own server; default: https://us.sentry.io
	Environments []string   `yaml:"environments"` // only errors in these environments count; default: production and vercel-production
}

// VercelAccess applies to every application without its own values.
type VercelAccess struct {
	Token ops.Secret `yaml:"token"` // default: VERCEL_TOKEN
	Team  string     `yaml:"team"`  // id or slug of the team that owns the projects; empty for a personal account
	API   string     `yaml:"api"`   // replaces the address of Vercel's API
}

func (c *checker) checkAppsAndSetDatabases() {
	c.checkStatusPages()
	c.checkPlatformAccess()
	names := []string{}
	for i, a := range c.config.Apps {
		path := fmt.Sprintf("apps[%d]", i)
		c.requireValue(path+".name", a.Name, "Write the name that people type after /db deploy.")
		c.requireMatch(path+".name", a.Name, typeableNamePattern, "contains characters that people cannot type after /db",
			"Use up to 63 characters: lower-case letters, digits, _ . and -")
		names = c.requireUniqueName(path+".name", a.Name, names, "apps", "Give each application a different name.")
		if a.Database == "" && len(c.config.Databases) == 1 {
			a.Database = c.config.Databases[0].Name
			c.config.Apps[i].Database = a.Database
		}
		c.requireValue(path+".database", a.Database, "Write the name of the database that the application uses.")
		if a.Database != "" && c.config.Database(a.Database).Name == "" {
			c.addFault(path+".database", "is not a database in this file", "Write one of the names under databases.")
		}
		if a.Sentry != "" {
			access := c.config.Platform.Sentry
			c.requireValue("platform.sentry.organization", access.Organization,
				"Write the organisation's slug, which is in Sentry's address.")
			c.requireValue("platform.sentry.token", access.Token.Reveal(),
				"Set SENTRY_AUTH_TOKEN or SENTRY_AUTH_TOKEN_FILE for dbbot.")
		}
		if a.Release != "" {
			c.requireOneOf(path+".release", a.Release, ReleaseAfterMigrations)
			d := c.config.Database(a.Database)
			if d.Migrations == nil || d.Migrations.Git == nil {
				c.addFault(path+".release", "needs the repository of the migrations", "Write migrations: {…, git: {url: …}} for "+a.Database+".")
			}
		}
		for n, name := range a.Env {
			c.requireMatch(fmt.Sprintf("%s.env[%d]", path, n), name, variableNamePattern, "is not the name of a variable",
				"Write only the name, such as DATABASE_URL, and no value.")
		}
		if a.Vercel == nil {
			c.addFault(path+".vercel", "is missing", "Write the project, such as vercel: {project: "+cmp.Or(a.Name, "web")+"}.")
			continue
		}
		c.requireValue(path+".vercel.project", a.Vercel.Project, "Write the project's name in Vercel, or its id.")
		if a.Vercel.Staged && a.Release == "" {
			c.addFault(path+".vercel.staged", "would hold every build, and dbbot would release none",
				"Write release: "+ReleaseAfterMigrations+" for this application, or remove the line.")
		}
		c.refuseLiteralToken(path+".vercel.token", "WEB_VERCEL_TOKEN")
		if c.config.VercelToken(a) == "" {
			c.addFault(path+".vercel.token", "is missing, and so is VERCEL_TOKEN",
				"Create a token for this project in Vercel, and set VERCEL_TOKEN or VERCEL_TOKEN_FILE for dbbot.")
		}
	}
	c.config.keepOneReleasePerProject()
}

// keepOneReleasePerProject turns release off where applications with different databases share a project at Vercel.
// Otherwise, the migrations of staging would release the code of production. Production keeps it, or else the first.
func (c *Config) keepOneReleasePerProject() {
	releasers := map[[2]string]App{} // by team and project
	for _, wantsProduction := range []bool{true, false} {
		for i, a := range c.Apps {
			if a.Release == "" || a.Vercel == nil || c.Database(a.Database).Target().IsProduction() != wantsProduction {
				continue
			}

			team, project := c.VercelTeamAndProject(a)
			releaser, isTaken := releasers[[2]string{team, project}]
			switch {
			case !isTaken:
				releasers[[2]string{team, project}] = a
			case releaser.Database != a.Database:
				c.Apps[i].Release, c.Apps[i].Vercel.Staged = "", false
				c.ignoredReleases = append(c.ignoredReleases, a.Name+" releases nothing, because "+releaser.Name+" releases its project at Vercel")
			}
		}
	}
}

func (c *checker) checkStatusPages() {
	for i, page := range c.config.Platform.StatusPages {
		if statuspage.PageURLs[page] == "" && !IsSafeForToken(page) {
			known := strings.Join(slices.Sorted(maps.Keys(statuspage.PageURLs)), ", ")
			c.addFault(fmt.Sprintf("platform.status_pages[%d]", i), "is not a provider that dbbot knows",
				"Write "+known+", or the address of a status page's summary, which begins with https://.")
		}
	}
}

// refuseLiteralToken adds a fault if the file contains the token itself instead of a variable.
func (c *checker) refuseLiteralToken(path, variable string) {
	if c.doc.isLiteral(path) {
		c.addFault(path, "must not be in the file itself", "Write ${"+variable+"}, and set "+variable+" or "+variable+
			"_FILE for dbbot. Create a new token, because others may have read this file.")
	}
}

// RequiredVariables returns the names of all variables that an application needs, including its secrets.
func (c Config) RequiredVariables(a App) []string {
	names := slices.Clone(a.Env)
	for _, s := range c.Database(a.Database).Secrets {
		names = ops.AppendNew(names, s.Name)
	}
	return names
}

func (c Config) VercelToken(a App) ops.Secret { return cmp.Or(a.Vercel.Token, c.Platform.Vercel.Token) }

// VercelTeamAndProject also understands the address of the project's page.
func (c Config) VercelTeamAndProject(a App) (team, project string) {
	team, project = cmp.Or(a.Vercel.Team, c.Platform.Vercel.Team), a.Vercel.Project
	if page, isAddress := strings.CutPrefix(project, "https://vercel.com/"); isAddress {
		parts := strings.Split(page, "/")
		if len(parts) > 1 {
			team, project = cmp.Or(team, parts[0]), parts[1]
		}
	}
	return team, project
}

// variableNamePattern accepts environment variables and the settings of applications.
var variableNamePattern = lazyregexp.New(`^[A-Za-z_][A-Za-z0-9_.:-]{0,62}$`)

func IsVariableName(name string) bool { return variableNamePattern.MatchString(name) }

// maxSecretMinLength is the highest minimum length that can be required, in characters.
const maxSecretMinLength = 1024

// checkAppSecrets checks the names of an application's secrets. Weak values are no fault of the configuration; /db check and
// `dbbot check` report them.
func (c *checker) checkAppSecrets(path string, appSecrets []AppSecret) {
	names := []string{}
	for i, s := range appSecrets {
		secretPath := fmt.Sprintf("%s[%d]", path, i)
		c.requireValue(secretPath+".name", s.Name, "Write the name that the application uses, such as JWT_SECRET.")
		c.requireMatch(secretPath+".name", s.Name, variableNamePattern, "is not the name of a secret",
			"Write letters, digits and _, such as JWT_SECRET.")
		names = c.requireUniqueName(secretPath+".name", s.Name, names, "secrets", "Remove one of them.")
		switch {
		case c.doc.nodes[secretPath+".value"] == nil:
			c.addFault(secretPath+".value", "is missing", "Write value: ${JWT_SECRET}, with the name of the secret's variable.")
		case c.doc.isLiteral(secretPath + ".value"):
			c.addFault(secretPath+".value", "must not be in the file itself",
				"Write ${JWT_SECRET}, and set JWT_SECRET or JWT_SECRET_FILE for dbbot. Change the secret, because others may have read this file.")
		}
		if s.MinLength < 0 || s.MinLength > maxSecretMinLength {
			c.addFault(secretPath+".least", "is not a number of characters",
				fmt.Sprintf("Write a number up to %d. The default is %d.", maxSecretMinLength, secrets.DefaultMinLength))
		}
	}
}

// SecretFindings checks the strength of the application's secrets. The findings contain no values.
func (d Database) SecretFindings() []ops.Finding {
	return secrets.Check(ops.Map(d.Secrets, func(s AppSecret) secrets.Secret { return secrets.Secret(s) }))
}
