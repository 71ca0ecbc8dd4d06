package services

import (
	"github.com/dbbot/dbbot/bot/slack"
	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/git"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/platform/sentry"
	"github.com/dbbot/dbbot/ops/platform/vercel"
)

// SlackConfig returns the settings that every client of Slack needs.
func SlackConfig(s config.Slack) slack.Config {
	return slack.Config{APIURL: s.API, BotToken: s.BotToken, AppToken: s.AppToken, Team: s.Team}
}

// MigrationFolders returns the folder of migrations of each database. Databases with the same git settings share one
// repository.
func MigrationFolders(c config.Config) map[string]planner.Folder {
	folders := map[string]planner.Folder{}
	repositories := map[git.Config]*git.Repository{}
	for _, d := range c.Databases {
		if d.Migrations == nil {
			continue
		}
		folder := planner.Folder{Tool: d.Migrations.Tool, Dir: c.ResolvePath(d.Migrations.Dir)}
		if g := d.Migrations.Git; g != nil {
			settings := git.Config{
				URL: g.URL, Branch: g.Branch, User: g.User, Token: g.Token, Key: g.Key,
				GitHubAPI:     g.GitHubAPI,
				TokenVariable: c.GitTokenVariable(d),
				Advisor:       c.Advisor,
			}
			if repositories[settings] == nil {
				repositories[settings] = git.New(settings)
			}
			folder.Dir, folder.Repository = d.Migrations.Dir, repositories[settings]
		}
		folders[d.Name] = folder
	}
	return folders
}

func SentryConfig(c config.Config, a config.App) sentry.Config {
	access := c.Platform.Sentry
	return sentry.Config{
		URL: access.URL, Token: access.Token, Organization: access.Organization, Project: a.Sentry,
		Environments:  access.Environments,
		TokenVariable: c.PlatformTokenVariable("sentry"),
	}
}

// VercelConfig returns the settings for an application's project.
func VercelConfig(c config.Config, a config.App) vercel.Config {
	team, project := c.VercelTeamAndProject(a)
	repository, _ := MigrationFolders(c)[a.Database].Repository.(vercel.StatusWriter)
	settings := vercel.Config{
		APIURL: c.Platform.Vercel.API, Token: c.VercelToken(a), Team: team, Project: project,
		Repository: repository, IsStaged: a.Vercel.Staged,
		TokenVariable: c.VercelTokenVariable(a),
		Advisor:       c.Advisor,
	}

	for _, d := range ops.Filter(c.Databases, func(d config.Database) bool { return d.Name == a.Database }) {
		for _, risk := range []ops.Risk{ops.RiskChange, ops.RiskDestroy} {
			if required := c.EffectivePolicy().Rule(risk, d.Target()).Approve; required != nil {
				settings.ApprovalTimeout = max(settings.ApprovalTimeout, required.Within)
			}
		}
	}
	return settings
}
