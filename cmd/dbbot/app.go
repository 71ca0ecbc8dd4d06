package main

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"time"

	"github.com/dbbot/dbbot/bot"
	"github.com/dbbot/dbbot/bot/clock"
	"github.com/dbbot/dbbot/bot/slack"
	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/commands"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/commands/overview"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/coordination"
	"github.com/dbbot/dbbot/ops/endpoint"
	"github.com/dbbot/dbbot/ops/migrate/rehearse"
	"github.com/dbbot/dbbot/ops/platform/sentry"
	"github.com/dbbot/dbbot/ops/platform/statuspage"
	"github.com/dbbot/dbbot/ops/platform/vercel"
	"github.com/dbbot/dbbot/ops/postgres"
	"github.com/dbbot/dbbot/ops/redis"
	"github.com/dbbot/dbbot/ops/statedb"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
)

// statusTTL is the maximum age of a database's status that was read for somebody else's question.
const statusTTL = time.Second

// app holds all parts of the program. Its constructors connect to nothing; serve and ask do.
type app struct {
	log         *slog.Logger
	metrics     *prometheus.Registry
	databases   map[string]command.Database
	reader      *postgres.Reader
	coordinator *coordination.Coordinator
	redis       *redis.Reader // reads dbbot's own Redis, else the application's; nil if neither is configured
	slack       *slack.Client // nil at a terminal
	bot         *bot.Bot
	scheduler   *clock.Scheduler       // nil at a terminal
	health      *clock.HealthMonitor   // nil at a terminal
	tokenUse    *slack.TokenUseMonitor // nil at a terminal
	agents      http.Handler           // answers coding agents; nil if it is off, and at a terminal
	state       *stateService
	backups     *service.Service
	rehearser   *rehearse.Rehearser
	startedAt   time.Time
}

// newSlackApp creates the program as `dbbot serve` runs it.
func newSlackApp(cfg config.Config, log *slog.Logger) (*app, error) {
	a, err := newAppWithSharedParts(cfg, log)
	if err != nil {
		return nil, err
	}
	a.slack, err = slack.New(slack.Config{
		APIURL: cfg.Slack.API, BotToken: cfg.Slack.BotToken, AppToken: cfg.Slack.AppToken,
		Team: cfg.Slack.Team, Sockets: cfg.Slack.Sockets, Log: log, Registry: a.metrics,
	})
	if err != nil {
		return nil, err
	}
	a.health = a.newHealthMonitor(cfg)
	tools := a.newTools(cfg)
	a.bot = bot.New(bot.Options{
		Commands:          commands.All(tools),
		Databases:         cfg.Targets(),
		Policy:            cfg.EffectivePolicy(),
		Team:              func() string { return a.slack.ConnectionState().Team }, // the configured team, else the one that Slack names
		Responder:         a.slack,
		Messenger:         a.slack,
		Directory:         a.slack,
		FindPersonByEmail: a.slack.FindPersonByEmail,
		HandleNewRequest:  func(r approval.Request) { a.scheduler.QueueRowRehearsal(r) },
		ChannelOf:         cfg.Channel,
		AlertGroups:       cfg.AlertGroups,
		StateDB:           func() (bot.StateDB, error) { return a.state.currentStore() },
		Coordinator:       a.coordinator,
		MinTimeout:        cfg.MinAnswerTimeout,
		Log:               log,
		Registry:          a.metrics,
	})
	a.scheduler = a.newScheduler(cfg, tools)
	a.tokenUse = &slack.TokenUseMonitor{
		Log: log, ConnectionState: a.slack.ConnectionState,
		CountReplicas: a.state.countLiveReplicas, PostOnce: a.state.postOnce,
	}
	if address := cfg.HTTP.AgentURL(); address != "" {
		a.agents, err = a.newAgentHandler(address)
		if err != nil {
			return nil, err
		}
	}
	a.state.messagesFor = a.bot.MessagesFor
	a.state.handler = a.bot
	a.state.messenger = a.slack
	a.state.runEveryMinute = func(ctx context.Context) error { return a.scheduler.Tick(statedb.WithBackgroundPool(ctx)) }
	return a, nil
}

// newTerminalApp creates the program without Slack. Its bot only answers questions at a terminal.
func newTerminalApp(cfg config.Config, log *slog.Logger) (*app, error) {
	a, err := newAppWithSharedParts(cfg, log)
	if err != nil {
		return nil, err
	}
	a.state.isAtTerminal = true
	a.bot = bot.New(bot.Options{
		Commands:    commands.All(a.newTools(cfg)),
		Policy:      cfg.EffectivePolicy(),
		Team:        func() string { return cfg.Slack.Team },
		Coordinator: a.coordinator,
		MinTimeout:  cfg.MinAnswerTimeout,
		Log:         log,
		Registry:    a.metrics,
	})
	return a, nil
}

// newAppWithSharedParts creates the parts that work with and without Slack.
func newAppWithSharedParts(cfg config.Config, log *slog.Logger) (*app, error) {
	a := &app{
		log: log, metrics: newRegistry(), startedAt: time.Now(),
		databases: newDatabases(cfg), rehearser: rehearse.New(log), backups: newBackupService(cfg),
	}
	var err error
	databases := cfg.PostgresDatabases()
	a.reader, err = postgres.NewReader(databases, log)
	if err != nil {
		return nil, err
	}
	a.reader.StatusTTL = statusTTL
	a.coordinator, err = coordination.Open(cfg.Redis.URL, max(coordination.DefaultTimeout, cfg.MinServerTimeout), log)
	if err != nil {
		return nil, err
	}
	redisURL := cmp.Or(cfg.Redis.URL, cfg.AppRedisURL)
	if redisURL != "" {
		a.redis, err = redis.NewReader(redisURL, log)
		if err != nil {
			return nil, err
		}
	}
	a.state = newStateService(cfg, log, a.metrics)
	return a, nil
}

// newTools returns everything that commands work with. Tools stay nil if they are not configured, or if a terminal does not
// have them.
func (a *app) newTools(cfg config.Config) commands.Tools {
	migrations := newMigrationService(cfg, a.rehearser, a.backups, a.state.showOnCard)
	tools := commands.Tools{
		Version:   version(),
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

		BackupReader:    a.backups,
		BackupTaker:     a.backups,
		BackupEditor:    a.backups,
		Restores:        a.backups,
		RequiredBackups: a.backups,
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
	if a.slack != nil {
		tools.Chat = chatStateReader{a.slack, a.state.lastReplicaCount}
		tools.Self = a
		tools.AgentTokens, tools.AgentURL = a.state, cfg.HTTP.AgentURL()
	}
	if cfg.ChangesDisabledError() == nil {
		tools.StateDatabase = a.state
		tools.Requests = a.state
		tools.Audit = a.state
		tools.Alarms = a.state
		tools.Trends = a.state
	}
	return tools
}

func (a *app) newHealthMonitor(cfg config.Config) *clock.HealthMonitor {
	h := &clock.HealthMonitor{
		Log: a.log, SlackState: a.slack.ConnectionState, ChangesBlockedReason: a.checkAuditKey,
		OnlyOnRequest: map[string]bool{}, PingInterval: healthCheckInterval, PingTimeout: databaseTimeout(cfg),
	}
	h.UpGauge = promauto.With(a.metrics).NewGaugeVec(prometheus.GaugeOpts{
		Name: "dbbot_database_up", Help: "1 if the database responded to the last check, otherwise 0.",
	}, []string{"database"})
	h.Ping = func(ctx context.Context, database string) error {
		_, err := a.reader.Ping(ctx, database)
		return err
	}
	for _, d := range cfg.Databases {
		h.Databases = append(h.Databases, d.Name)
		h.OnlyOnRequest[d.Name] = !incidents.QueriesDatabase(a.databases[d.Name])
	}
	return h
}

// checkAuditKey returns the reason why nothing can be changed if dbbot was started with a wrong audit key, else nil.
// Waiting does not help then.
func (a *app) checkAuditKey() *ops.Error {
	_, err := a.state.currentStore()
	if errors.Is(err, statedb.ErrWrongAuditKey) {
		return a.state.unavailableReason.Load()
	}
	return nil
}

func (a *app) ReadProcessState() overview.ProcessState {
	activeCommands, answeredCommands := a.bot.CountAnswers()
	return overview.ProcessState{StartedAt: a.startedAt, ActiveCommands: activeCommands, AnsweredCommands: answeredCommands}
}

func (a *app) close() {
	a.state.close()
	a.rehearser.Close()
	a.reader.Close()
	if err := a.backups.Close(); err != nil {
		a.log.Debug("backups: closing", "cause", err)
	}
	if a.redis != nil {
		a.redis.Close()
	}
	if err := a.coordinator.Close(); err != nil {
		a.log.Debug("redis: closing", "cause", err)
	}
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
