package app

import (
	"github.com/dbbot/dbbot/bot/slack"
	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/cmd/dbbot/state"
	"github.com/dbbot/dbbot/cmd/dbbot/version"
	"github.com/dbbot/dbbot/commands"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/causes/errorfacts"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/commands/limits"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/overview"
	"github.com/dbbot/dbbot/commands/problems"
	"github.com/dbbot/dbbot/commands/queries"
	"github.com/dbbot/dbbot/commands/releases"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/commands/restores"
	"github.com/dbbot/dbbot/commands/rows"
	"github.com/dbbot/dbbot/ops/endpoint"
	"github.com/dbbot/dbbot/ops/platform/sentry"
	"github.com/dbbot/dbbot/ops/platform/statuspage"
	"github.com/dbbot/dbbot/ops/platform/vercel"
	"github.com/dbbot/dbbot/ops/postgres/backends"
	"github.com/dbbot/dbbot/ops/postgres/diagnose"
	"github.com/dbbot/dbbot/ops/postgres/explain"
	"github.com/dbbot/dbbot/ops/postgres/load"
	"github.com/dbbot/dbbot/ops/query"
	"github.com/dbbot/dbbot/ops/release"
	"github.com/dbbot/dbbot/ops/task"
)

// NewTools returns everything that commands work with. Tools stay nil if they are not configured, or if a terminal does not
// have them.
func (a *App) NewTools(cfg config.Config) commands.Tools {
	t := commands.Tools{
		Targets: cfg.Targets(), Databases: a.databases, Apps: newApps(cfg), Policy: cfg.EffectivePolicy(), Operator: cfg.Operator,
		Reader: a.reader, Explainer: explain.New(a.reader), Diagnoser: diagnose.New(a.reader, a.log),
		Signaller: backends.New(a.reader),
	}
	migrator := services.NewMigrations(cfg, a.rehearser, a.Backups, a.State.ShowOnCard)
	optional := a.newOptionalTools(cfg)
	for i := range t.Apps {
		t.Apps[i].Records = optional.state
	}
	t.LoadMeter = load.NewMeter(a.reader, optional.state)

	t.Servers = databases.Tools{
		Targets: t.Targets, Version: version.String(), PingDatabase: a.reader.MeasureDistance, StatusPages: optional.statusPages,
		RedisPinger: optional.redisPinger, RedisReader: optional.redisReader, Chat: optional.chat,
		Trends: optional.state, StateDatabase: optional.statePinger, Tasks: optional.state,
	}
	t.Requests = requests.Tools{
		Targets: t.Targets, Policy: t.Policy, Requests: optional.state, Audit: optional.state,
		AgentTokens: optional.agentTokens, AgentURL: optional.agentURL,
	}
	finder := backups.Finder{
		Targets: t.Targets, Databases: t.Databases, Apps: t.Apps, Requests: optional.state, BackupReader: a.Backups,
	}
	t.Backups = backups.Tools{Finder: finder, BackupTaker: a.Backups, BackupEditor: a.Backups}
	t.Restores = restores.Tools{
		Finder: finder, Restores: a.Backups, RequiredBackups: a.Backups, Alarms: optional.state,
		Losses: migrator.ForStatements(),
	}
	t.Migrations = migrations.Tools{
		Targets:   t.Targets,
		Databases: t.Databases, Apps: t.Apps, Policy: t.Policy, Reader: a.reader, Requests: optional.state,
		Migrator: migrator, Rehearsals: migrator, Readings: optional.state, RequiredBackups: a.Backups,
		Backups: t.Backups, TaskRecords: optional.state, Alarms: optional.state,
	}
	queryService := query.NewService(cfg.QueryDatabases())
	t.Rows = rows.Tools{
		Databases: t.Databases, Policy: t.Policy, Statements: migrator.ForStatements(), Requests: optional.state,
		BackupReader: a.Backups, FindCopy: t.Restores.FindTemporaryCopy, RecoveryPoints: t.Migrations,
		Queries: queryService, Losses: a.Backups,
	}
	t.Queries = queries.Tools{
		Policy: t.Policy, Service: queryService, Audit: optional.state,
		FindCopy: t.Restores.FindTemporaryCopy,
	}
	t.Releases = releases.Tools{
		Databases: t.Databases, Apps: t.Apps, Requests: optional.state, Audit: optional.state,
		Migrations: t.Migrations, BuildChecks: &releases.BuildChecks{}, TaskRecords: a.State.DeferredStore(),
	}
	t.Incidents = incidents.Tools{
		Targets: t.Targets, Databases: t.Databases, Apps: t.Apps, Reader: a.reader, Explain: t.Explainer.Explain,
		Endpoints: endpoint.NewChecker(), StatusPages: optional.statusPages,
		Alarms: optional.state, Trends: optional.state, Requests: optional.state,
		Releases: t.Releases, Backups: t.Backups, Migrations: t.Migrations, StatementButtons: t.Rows,
		BackupStores: a.Backups,
		Problems: problems.Tools{
			Databases: t.Databases, Alarms: optional.state, Failures: optional.state, Migrator: migrator,
			TaskRecords: optional.state, Requests: optional.state,
		},
	}
	t.Limits = limits.Tools{Databases: t.Databases, Trends: optional.state, Backups: t.Backups}
	t.Overview = overview.Tools{
		Targets: t.Targets, Databases: t.Databases, Version: version.String(), Self: optional.process,
		Explain: t.Explainer.Explain, Endpoints: t.Incidents.Endpoints, StatusPages: optional.statusPages,
		ReadStatus: t.LoadMeter.ReadStatus, ReadReadiness: a.reader.Readiness, ReadSizes: a.reader.Sizes,
		ReadErrorFacts: errorfacts.Reader{Server: a.reader}.Read,

		DescribeLocalMigrations: a.describeLocalMigrations,

		Servers: t.Servers, Backups: t.Backups, Migrations: t.Migrations, Releases: t.Releases, Incidents: t.Incidents,
		Limits:   t.Limits,
		Problems: t.Incidents.Problems,
	}
	return t
}

// optionalTools has the tools that may be missing. They are interfaces, because commands would not recognize a nil pointer
// as missing.
type optionalTools struct {
	statusPages databases.StatusPageReader
	redisPinger databases.Pinger
	redisReader databases.RedisReader
	chat        databases.ChatStateReader
	process     overview.ProcessReporter
	agentTokens requests.AgentTokenStore
	agentURL    string
	statePinger databases.Pinger

	state interface {
		databases.TrendReader
		problems.AlarmReader
		migrations.StatementReadings
		problems.FailureReader
		queries.AuditRecorder
		requests.AuditReader
		requests.RequestReader
		task.Store
	}
}

func (a *App) newOptionalTools(cfg config.Config) (optional optionalTools) {
	if pages := cfg.Platform.StatusPages; len(pages) > 0 {
		optional.statusPages = statuspage.New(pages)
	}
	if cfg.Redis.URL != "" {
		optional.redisPinger = a.coordinator
	}
	if a.redis != nil {
		optional.redisReader = a.redis
	}
	if a.Slack != nil {
		optional.chat = chatStateReader{a.Slack, a.State}
		optional.process = a
		optional.agentTokens, optional.agentURL = a.State.DeferredStore(), cfg.HTTP.AgentURL()
	}
	if cfg.ChangesDisabledError() == nil {
		optional.state, optional.statePinger = a.State.DeferredStore(), a.State
	}
	return optional
}

type chatStateReader struct {
	client    *slack.Client
	instances *state.Service
}

func (c chatStateReader) State() databases.ChatState {
	sockets := c.client.ConnectionState()
	sockets.ForeignConnections = slack.CountForeignConnections(sockets, c.instances.LastInstanceCount())
	if sockets.MayCountEndedInstance(c.instances.FindLastDeparture()) {
		sockets.ForeignConnections = 0
	}
	return convertChatState(sockets)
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
			Deployments:            vercel.New(services.VercelConfig(cfg, a)),
			ReleaseAfterMigrations: a.Release == config.ReleaseAfterMigrations,
		}
		if a.Sentry != "" {
			app.Issues = sentry.New(services.SentryConfig(cfg, a))
		}
		apps = append(apps, app)
	}
	return apps
}

// newDatabases returns what commands need to know about each configured database, by its name.
func newDatabases(cfg config.Config) map[string]command.Database {
	folders, all := services.MigrationFolders(cfg), map[string]command.Database{}
	for _, d := range cfg.Databases {
		all[d.Name] = command.Database{
			Migrations:       folders[d.Name],
			Backups:          services.BackupRules(d),
			Provider:         services.NewProvider(cfg, d),
			Duties:           cfg.Duties(d),
			Endpoints:        d.Health,
			SecretFindings:   d.SecretFindings(),
			Channel:          cfg.Channel(d.Name),
			DisabledAlarms:   cfg.DisabledRules(d),
			Thresholds:       d.Thresholds,
			CheckInterval:    cfg.CheckInterval,
			SuspendsWhenIdle: d.SuspendsWhenIdle(),
			HasQueryLogin:    d.QueryURL != "",
			IsProduction:     d.Target().IsProduction(),

			WritesCommitStatuses: d.WritesCommitStatuses(),
			ReleaseGates:         listReleaseGates(cfg, d),
		}
	}
	return all
}

// listReleaseGates begins with the commit statuses, which know a commit before its builds are ready.
func listReleaseGates(cfg config.Config, d config.Database) (gates []string) {
	if d.WritesCommitStatuses() {
		gates = append(gates, release.StatusGate)
	}
	for _, app := range cfg.Apps {
		if app.Database == d.Name && app.Release == config.ReleaseAfterMigrations {
			gates = append(gates, app.Name)
		}
	}
	return gates
}
