// Package commandtest has what the tests of the commands share: fakes, sample data, and functions that ask a question or plan a
// change. Tests import it with a dot. Begin with tools.go, then ask.go.
package commandtest

import (
	"context"
	"maps"
	"slices"

	"github.com/dbbot/dbbot/commands"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/commands/limits"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/overview"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/commands/problems"
	"github.com/dbbot/dbbot/commands/releases"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/commands/restores"
	"github.com/dbbot/dbbot/commands/rows"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/policy"
	"github.com/dbbot/dbbot/ops/postgres"
	"github.com/dbbot/dbbot/ops/postgres/explain"
	"github.com/dbbot/dbbot/ops/testkit/tasktest"
)

// Tools has the configuration and the fakes of one test. A test sets only what it needs.
type Tools struct {
	Records   FakeRecords
	Targets   []ops.Target
	Databases map[string]command.Database
	Apps      []command.App
	Policy    policy.Policy
	Version   string

	// Reader replaces postgres.Reader for several subjects at once. It has some of the methods Status, Locks, Readiness,
	// Ping, Explain and QueryJSON. For the other questions about databases, call Use.
	Reader any

	Endpoints     incidents.EndpointReader
	Alarms        problems.AlarmReader
	RedisPinger   databases.Pinger
	RedisReader   databases.RedisReader
	Trends        databases.TrendReader
	Chat          databases.ChatStateReader
	StateDatabase databases.Pinger
	Self          overview.ProcessReporter

	Migrator        migrations.Migrator
	Statements      rows.StatementRunner
	Rehearsals      migrations.Rehearser
	RequiredBackups backups.RequiredBackupTaker
	BackupReader    backups.BackupReader
	BackupTaker     backups.BackupTaker
	BackupEditor    backups.BackupEditor
	Restores        restores.Restorer
	Losses          restores.LossFinder
	Requests        requests.RequestReader
	Audit           requests.AuditReader

	replacements []command.Command
}

// Use replaces the command that has the same path, for example by one that reads from a fake.
func (t *Tools) Use(c command.Command) { t.replacements = append(slices.Clip(t.replacements), c) }

// Configure changes the configuration of one database.
func (t *Tools) Configure(database string, change func(*command.Database)) {
	changed := t.Databases[database]
	change(&changed)
	t.Databases = maps.Clone(t.Databases)
	if t.Databases == nil {
		t.Databases = map[string]command.Database{}
	}
	t.Databases[database] = changed
}

// AllCommands returns all commands, working with these tools.
func AllCommands(t Tools) parse.CommandSet {
	if reader, ok := t.Reader.(lockReader); ok {
		t.Use(databases.LocksCommand(reader.Locks))
	}

	wired := t.Wire()
	list := commands.List(wired)
	for _, replacement := range t.replacements {
		list[slices.IndexFunc(list, func(c command.Command) bool { return c.Path == replacement.Path })] = replacement
	}
	return commands.NewSet(wired, list)
}

// Wire gives each subject its fakes. Tests use the result to call a subject's methods directly.
func (t Tools) Wire() commands.Tools {
	querier, _ := t.Reader.(postgres.JSONQuerier)
	w := commands.Tools{Targets: t.Targets, Databases: t.Databases, Apps: t.Apps, Policy: t.Policy}
	w.Servers = databases.Tools{
		Targets: t.Targets, Version: t.Version, Trends: t.Trends,
		RedisPinger: t.RedisPinger, RedisReader: t.RedisReader, Chat: t.Chat, StateDatabase: t.StateDatabase,
	}
	if reader, ok := t.Reader.(databasePinger); ok {
		w.Servers.PingDatabase = reader.Ping
	}

	w.Requests = requests.Tools{Targets: t.Targets, Requests: t.Requests, Audit: t.Audit}
	finder := backups.Finder{
		Targets: t.Targets, Databases: t.Databases, Apps: t.Apps, Requests: t.Requests, BackupReader: t.BackupReader,
	}
	w.Backups = backups.Tools{Finder: finder, BackupTaker: t.BackupTaker, BackupEditor: t.BackupEditor}
	w.Restores = restores.Tools{
		Finder: finder, Restores: t.Restores, RequiredBackups: t.RequiredBackups, Losses: t.Losses,
	}
	w.Migrations = migrations.Tools{
		Targets:   t.Targets,
		Databases: t.Databases, Apps: t.Apps, Policy: t.Policy, Reader: querier, Requests: t.Requests,
		Migrator: t.Migrator, Rehearsals: t.Rehearsals, RequiredBackups: t.RequiredBackups,
		Backups: w.Backups,
	}
	w.Rows = rows.Tools{
		Databases: t.Databases, Policy: t.Policy, Statements: t.Statements, Requests: t.Requests,
		BackupReader: t.BackupReader, FindCopy: w.Restores.FindTemporaryCopy, RecoveryPoints: w.Migrations,
	}
	w.Releases = releases.Tools{
		Databases: t.Databases, Apps: t.Apps, Requests: t.Requests, Audit: t.Audit,
		Migrations: w.Migrations, TaskRecords: &tasktest.MemoryStore{},
	}

	w.Incidents = incidents.Tools{
		Targets: t.Targets, Databases: t.Databases, Apps: t.Apps, Reader: querier, Endpoints: t.Endpoints,
		Alarms: t.Alarms, Trends: t.Trends, Requests: t.Requests,
		Releases: w.Releases, Backups: w.Backups, Migrations: w.Migrations, StatementButtons: w.Rows,
		BackupStores: t.BackupReader,
	}
	if reader, ok := t.Reader.(explainer); ok {
		w.Incidents.Explain = reader.Explain
	}

	if t.Statements == nil {
		w.Incidents.StatementButtons = nil
	}
	w.Incidents.Problems = problems.Tools{Databases: t.Databases, Alarms: t.Records, Failures: t.Records, Migrator: t.Migrator}
	w.Limits = limits.Tools{Databases: t.Databases, Backups: w.Backups}
	w.Overview = overview.Tools{
		Limits:  w.Limits,
		Targets: t.Targets, Databases: t.Databases, Version: t.Version, Self: t.Self,
		Explain: w.Incidents.Explain, Endpoints: t.Endpoints,
		Servers: w.Servers, Backups: w.Backups, Migrations: w.Migrations, Releases: w.Releases, Incidents: w.Incidents,
	}
	w.Overview.Problems = w.Incidents.Problems
	if reader, ok := t.Reader.(statusReader); ok {
		w.Overview.ReadStatus = reader.Status
	}
	if reader, ok := t.Reader.(readinessReader); ok {
		w.Overview.ReadReadiness = reader.Readiness
	}
	return w
}

// The methods that Tools.Reader may have.
type (
	statusReader interface {
		Status(ctx context.Context, database string) postgres.Status
	}
	lockReader interface {
		Locks(ctx context.Context, database string) postgres.Status
	}
	readinessReader interface {
		Readiness(ctx context.Context, database string) postgres.ReadinessReport
	}
	databasePinger interface {
		Ping(ctx context.Context, database string) (postgres.PingResult, error)
	}
	explainer interface {
		Explain(ctx context.Context, database, statement string) explain.Report
	}
)
