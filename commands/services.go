package commands

import (
	"context"
	"log/slog"
	"time"

	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/causes/errorfacts"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/overview"
	"github.com/dbbot/dbbot/commands/problems"
	"github.com/dbbot/dbbot/commands/queries"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/commands/restores"
	"github.com/dbbot/dbbot/commands/rows"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/errorcause"
	"github.com/dbbot/dbbot/ops/rows/query"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/rules/task"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

// Services has everything that commands need from outside. cmd/dbbot/app fills it in one place.
type Services struct {
	Targets   []ops.Target                // the configured databases, in the order of the configuration file
	Databases map[string]command.Database // by name
	Apps      []command.App               // empty if no platform is configured
	Policy    policy.Policy
	Advisor   hostvar.Advisor
	Operator  string // the member id of the person whom people ask for help; may be empty
	Version   string // of dbbot
	Log       *slog.Logger

	databases.Readers
	ReadErrorFacts func(ctx context.Context, database string, pasted errorcause.Error) errorfacts.Report
	CheckStatement incidents.StatementChecker
	Sessions       databases.SessionEnder
	Endpoints      incidents.EndpointReader
	Queries        queries.Service
	QueryChecks    *query.Service // checks what a statement of /db run reads

	Migrator   migrations.Migrator
	Rehearsals migrations.Rehearser
	Statements rows.StatementRunner
	Losses     restores.LossFinder
	Histories  command.HistoryReader

	BackupReader    backups.BackupReader
	BackupTaker     backups.BackupTaker
	BackupEditor    backups.BackupEditor
	RequiredBackups backups.RequiredBackupTaker
	Restores        restores.Restorer

	// These are nil without a state database.
	StateDatabase databases.Pinger
	Requests      requests.RequestReader
	Audit         requests.AuditReader
	AuditRecorder queries.AuditRecorder
	AuditExporter requests.AuditExporter
	Alarms        command.AlarmReader
	Failures      problems.FailureReader
	Trends        databases.TrendReader
	Readings      migrations.StatementReadings
	Tasks         databases.TaskReader
	TaskRecords   task.Store

	// ReleaseRecords is the store of TaskRecords. Without a state database, it returns errors.
	ReleaseRecords task.Store

	// These are nil if they are not configured.
	StatusPages databases.StatusPageReader
	RedisPinger databases.Pinger
	RedisReader databases.RedisReader

	// These are empty at a terminal.
	Chat        databases.ChatStateReader
	Self        overview.ProcessReporter
	StartedAt   time.Time // of the service; zero at a terminal
	AgentTokens requests.AgentTokenStore
	AgentURL    string

	DescribeLocalMigrations func(ctx context.Context) (state string, cannotRun bool) // see overview.Tools
}
