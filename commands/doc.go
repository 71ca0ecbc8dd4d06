// Package commands has everything that people can ask for. Begin with all.go. Each subject has its own package, whose
// function Commands lists its commands:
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
//  1. ops/status/postgres/sql/extensions.sql is one read-only SELECT that returns JSON.
//     ops/status/postgres/versions.go has the columns that depend on the version.
//  2. commands/command/catalog_databases.go declares the command. Build its buttons from this declaration.
//  3. commands/databases/extensions.go turns the JSON into findings with checks.CheckReading. A command.Report makes
//     the short answer and the details from them, with one verdict. databases.Commands lists the command.
//  4. Add its ids to commands/answer/testdata/ids.golden, and write its test.
//
// Then read what these commands change:
//
//	go test ./commands/... ./bot/blockkit -update
//	go test ./cmd/dbbot -run Tables -update
//
// ops/status/postgres only reads, and ops/status/postgres/checks judges. A check that several commands need goes into
// the file of its subject there, and its topic into ops/status/postgres/checks/topics.go. For the status, list its
// query in buildStatusQueries and its check in StatusFindings.
//
// A new service is a field of Services, which cmd/dbbot/app/tools.go fills. NewTools hands it to the subjects. A
// background task belongs in bot/clock/task_list.go, so that its failures are reported.
package commands
