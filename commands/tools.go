// Package commands has everything that people can ask for. Begin with all.go, which lists the commands. Each subject has its own
// package:
//
//	answer      what an answer consists of
//	command     what a command consists of
//	parse       from a typed line to a command and its arguments
//	databases   servers, sessions, sizes, trends
//	requests    requests and the audit record
//	backups     backups and restores
//	migrations  migrations and single statements
//	releases    deployments of applications
//	incidents   alarms, timeline, logs
//	overview    the status of everything
package commands

import (
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/overview"
	"github.com/dbbot/dbbot/commands/releases"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/policy"
	"github.com/dbbot/dbbot/ops/postgres"
)

// Tools has everything that commands need from outside. cmd/dbbot fills it in one place. Commands get only the tools of their subject.
type Tools struct {
	Targets   []ops.Target                // the configured databases, in the order of the configuration file
	Databases map[string]command.Database // by name
	Version   string                      // of dbbot
	Apps      []command.App               // empty if no platform is configured

	// For questions.
	Reader      DatabaseReader
	Endpoints   incidents.EndpointReader
	RedisPinger databases.Pinger           // nil if no Redis is configured for dbbot itself
	RedisReader databases.RedisReader      // reads dbbot's or the application's Redis; nil if there is none
	Trends      databases.TrendReader      // nil if nothing stores samples
	Alarms      incidents.AlarmReader      // nil if changes are not configured
	StatusPages databases.StatusPageReader // of the providers; nil if no status page is configured

	// For changes and requests.
	Sessions        databases.SessionEnder
	Migrator        migrations.Migrator
	Statements      migrations.StatementRunner
	Rehearsals      migrations.Rehearser
	RequiredBackups backups.RequiredBackupTaker
	BackupReader    backups.BackupReader
	BackupTaker     backups.BackupTaker
	BackupEditor    backups.BackupEditor
	Restores        backups.Restorer
	Policy          policy.Policy            // its rules for backups, hours and statements; the bot checks the required approvals
	Requests        requests.RequestReader   // nil if changes are not configured
	Audit           requests.AuditReader     // nil if changes are not configured
	AgentTokens     requests.AgentTokenStore // nil at a terminal
	AgentURL        string                   // where coding agents reach dbbot; empty if they cannot

	// About dbbot itself.
	Self          overview.ProcessReporter  // nil at a terminal
	Chat          databases.ChatStateReader // nil at a terminal
	StateDatabase databases.Pinger          // nil if dbbot has no state database

	declarations func() []command.CommandInfo // of all commands, for help; All sets it
}

// DatabaseReader combines what the commands read from databases; postgres.Reader implements it. Every method returns a report, at the
// latest when ctx ends.
type DatabaseReader interface {
	postgres.JSONQuerier // runs a query that is an SQL file, so that a new question needs no new method
	databases.ActivityReader
	databases.ConnectionReader
	databases.DatabasePinger
	databases.Diagnoser
	databases.IndexReader
	databases.LockReader
	databases.ReplicationReader
	databases.SettingsReader
	databases.SetupChecker
	databases.SizeReader
	databases.SlowStatementReader
	databases.StatementExplainer
	databases.TableReader
	databases.VacuumReader
	overview.ErrorFactsReader
	overview.StatusReader
}

type SubjectTools struct {
	Databases  databases.Tools
	Requests   requests.Tools
	Backups    backups.Tools
	Migrations migrations.Tools
	Releases   releases.Tools
	Incidents  incidents.Tools
	Overview   overview.Tools
}

func (t Tools) SplitBySubject() SubjectTools {
	var s SubjectTools
	s.Databases = databases.Tools{
		Targets: t.Targets, Version: t.Version, Reader: t.Reader,
		RedisPinger: t.RedisPinger, RedisReader: t.RedisReader, Trends: t.Trends, Chat: t.Chat, StateDatabase: t.StateDatabase,
	}
	s.Requests = requests.Tools{
		Targets: t.Targets, Requests: t.Requests, Audit: t.Audit, AgentTokens: t.AgentTokens, AgentURL: t.AgentURL,
	}
	s.Backups = backups.Tools{
		Targets: t.Targets, Databases: t.Databases, Apps: t.Apps, BackupReader: t.BackupReader, BackupTaker: t.BackupTaker,
		BackupEditor: t.BackupEditor, Restores: t.Restores, RequiredBackups: t.RequiredBackups, Requests: t.Requests,
		CanRunStatements: t.Statements != nil,
	}
	s.Migrations = migrations.Tools{
		Databases: t.Databases, Apps: t.Apps, Reader: t.Reader, Migrator: t.Migrator, Statements: t.Statements,
		Rehearsals: t.Rehearsals, RequiredBackups: t.RequiredBackups, Policy: t.Policy, Requests: t.Requests,
		Backups: s.Backups,
	}
	s.Releases = releases.Tools{
		Databases: t.Databases, Apps: t.Apps, Migrator: t.Migrator, Requests: t.Requests, Audit: t.Audit,
		Migrations: s.Migrations,
	}
	s.Incidents = incidents.Tools{
		Targets: t.Targets, Databases: t.Databases, Apps: t.Apps, Reader: t.Reader, Statements: t.Reader, Endpoints: t.Endpoints, Alarms: t.Alarms,
		StatusPages: t.StatusPages, Trends: t.Trends, Requests: t.Requests,
		Releases: s.Releases,
	}
	s.Overview = overview.Tools{
		Databases: t.Databases, Version: t.Version, Reader: t.Reader, ErrorFacts: t.Reader, Self: t.Self,
		StatusPages: t.StatusPages, Endpoints: t.Endpoints, RedisReader: t.RedisReader,
		Servers: s.Databases, Backups: s.Backups, Migrations: s.Migrations, Releases: s.Releases, Incidents: s.Incidents,
	}
	return s
}
