package app

import (
	"github.com/dbbot/dbbot/bot/slack"
	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/cmd/dbbot/version"
	"github.com/dbbot/dbbot/commands"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/ops/endpoint"
	"github.com/dbbot/dbbot/ops/platform/sentry"
	"github.com/dbbot/dbbot/ops/platform/statuspage"
	"github.com/dbbot/dbbot/ops/platform/vercel"
)

// NewTools returns everything that commands work with. Tools stay nil if they are not configured, or if a terminal does not
// have them.
func (a *App) NewTools(cfg config.Config) commands.Tools {
	migrations := services.NewMigrations(cfg, a.rehearser, a.Backups, a.State.ShowOnCard)
	tools := commands.Tools{
		Version:   version.String(),
		Targets:   cfg.Targets(),
		Databases: a.databases,
		Apps:      newApps(cfg),
		Policy:    cfg.EffectivePolicy(),

		Reader:    a.reader,
		Sessions:  a.reader,
		Endpoints: endpoint.NewChecker(),

		Migrator:   migrations,
		Statements: migrations.ForStatements(),
		Rehearsals: migrations,

		BackupReader:    a.Backups,
		BackupTaker:     a.Backups,
		BackupEditor:    a.Backups,
		Restores:        a.Backups,
		RequiredBackups: a.Backups,
	}
	if pages := cfg.Platform.StatusPages; len(pages) > 0 {
		tools.StatusPages = statuspage.New(pages)
	}
	if cfg.Redis.URL != "" {
		tools.RedisPinger = a.coordinator
	}
	if a.redis != nil {
		tools.RedisReader = a.redis
	}
	if a.Slack != nil {
		tools.Chat = chatStateReader{a.Slack, a.State.LastReplicaCount}
		tools.Self = a
		tools.AgentTokens, tools.AgentURL = a.State, cfg.HTTP.AgentURL()
	}
	if cfg.ChangesDisabledError() == nil {
		tools.StateDatabase = a.State
		tools.Requests = a.State
		tools.Audit = a.State
		tools.Alarms = a.State
		tools.Trends = a.State
	}
	return tools
}

type chatStateReader struct {
	client           *slack.Client
	lastReplicaCount func() int
}

func (c chatStateReader) State() databases.ChatState {
	state := c.client.ConnectionState()
	state.ForeignConnections = slack.CountForeignConnections(state, c.lastReplicaCount())
	return convertChatState(state)
}

func convertChatState(s slack.ConnectionState) databases.ChatState {
	return databases.ChatState{
		OpenSockets: s.OpenSockets, WantedSockets: s.WantedSockets,
		Connections: s.Connections, ForeignConnections: s.ForeignConnections,
		Since: s.Since, Fault: s.Fault,
		GrantedScopes: s.GrantedScopes, NeededScopes: slack.RequiredScopes(),
	}
}

// newApps returns the configured applications, each with clients for its deployments and errors.
func newApps(cfg config.Config) (apps []command.App) {
	for _, a := range cfg.Apps {
		app := command.App{
			Name:                   a.Name,
			Target:                 cfg.Database(a.Database).Target(),
			RequiredVariables:      cfg.RequiredVariables(a),
			Deployments:            vercel.New(cfg.VercelConfig(a)),
			ReleaseAfterMigrations: a.Release == config.ReleaseAfterMigrations,
		}
		if a.Sentry != "" {
			app.Issues = sentry.New(cfg.SentryConfig(a))
		}
		apps = append(apps, app)
	}
	return apps
}

// newDatabases returns what commands need to know about each configured database, by its name.
func newDatabases(cfg config.Config) map[string]command.Database {
	folders, all := cfg.MigrationFolders(), map[string]command.Database{}
	for _, d := range cfg.Databases {
		all[d.Name] = command.Database{
			Migrations:       folders[d.Name],
			Backups:          services.BackupRules(d),
			Provider:         cfg.Provider(d),
			Duties:           cfg.Duties(d),
			Endpoints:        d.Health,
			SecretFindings:   d.SecretFindings(),
			Channel:          cfg.Channel(d.Name),
			DisabledAlarms:   cfg.DisabledRules(d),
			Thresholds:       d.Thresholds,
			SuspendsWhenIdle: d.SuspendsWhenIdle(),
		}
	}
	return all
}
