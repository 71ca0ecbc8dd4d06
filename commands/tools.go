// Package commands has everything that people can ask for. Begin with all.go, which lists the commands. Each subject has its own
// package:
//
//	answer      what an answer consists of
//	command     what a command consists of, and the declarations of all commands
//	parse       from a typed line to a command and its arguments
//	databases   servers, sessions, sizes, trends
//	requests    requests and the audit record
//	backups     backups
//	restores    restores, and copies of earlier data
//	migrations  migrations and their history
//	rows        single statements, their undo, and restores of rows
//	queries     rows of the application
//	releases    deployments of applications
//	incidents   alarms, timeline, logs
//	limits      the limits of providers
//	problems    the present problems of a database
//	weekly      the weekly message
//	overview    the status of everything
//
// To add a question, copy /db extensions:
//
//  1. ops/postgres/sql/extensions.sql is one read-only SELECT that returns JSON. ops/postgres/versions.go has the columns
//     that depend on the version.
//  2. commands/command/catalog_databases.go declares the command. Build its buttons from this declaration.
//  3. commands/databases/extensions.go turns the JSON into findings with checks.CheckReading. A command.Report makes the
//     short answer and the details from them, with one verdict. all.go lists the command.
//  4. Add its ids to commands/answer/testdata/ids.golden, and write its test.
//
// Then read what these commands change:
//
//	go test ./commands/... ./bot/blockkit -update
//	go test ./cmd/dbbot -run Tables -update
//
// ops/postgres only reads, and ops/postgres/checks judges. A check that several commands need goes into the file of its
// subject there, and its topic into ops/postgres/checks/topics.go. For the status, list its query in buildStatusQueries
// and its check in StatusFindings.
//
// A new service is a field of the subject's Tools, which cmd/dbbot/app/tools.go fills. A background task belongs in
// bot/clock/task_list.go, so that its failures are reported.
package commands

import (
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/commands/limits"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/overview"
	"github.com/dbbot/dbbot/commands/queries"
	"github.com/dbbot/dbbot/commands/releases"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/commands/restores"
	"github.com/dbbot/dbbot/commands/rows"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/policy"
	"github.com/dbbot/dbbot/ops/postgres"
	"github.com/dbbot/dbbot/ops/postgres/backends"
	"github.com/dbbot/dbbot/ops/postgres/diagnose"
	"github.com/dbbot/dbbot/ops/postgres/explain"
	"github.com/dbbot/dbbot/ops/postgres/load"
)

// Tools has everything that commands need from outside. cmd/dbbot/app fills it in one place. Commands get only the tools
// of their subject.
type Tools struct {
	Targets   []ops.Target                // the configured databases, in the order of the configuration file
	Databases map[string]command.Database // by name
	Apps      []command.App               // empty if no platform is configured
	Policy    policy.Policy
	Operator  string // the member id of the person whom people ask for help; may be empty

	// List gives each command about a database the methods that it needs.
	Reader    *postgres.Reader
	Explainer *explain.Explainer
	LoadMeter *load.Meter
	Diagnoser *diagnose.Diagnoser
	Signaller *backends.Signaller

	Servers    databases.Tools
	Requests   requests.Tools
	Backups    backups.Tools
	Restores   restores.Tools
	Migrations migrations.Tools
	Rows       rows.Tools
	Queries    queries.Tools
	Releases   releases.Tools
	Incidents  incidents.Tools
	Limits     limits.Tools
	Overview   overview.Tools
}
