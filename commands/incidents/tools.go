// Package incidents finds out what is wrong and since when: alarms, the timeline, logs and health endpoints. Begin with timeline.go.
package incidents

import (
	"context"
	"maps"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/commands/problems"
	"github.com/dbbot/dbbot/commands/releases"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/endpoint"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/load"
	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

type Tools struct {
	Targets     []ops.Target                // the configured databases
	Databases   map[string]command.Database // by name
	Apps        []command.App
	Advisor     hostvar.Advisor
	Reader      postgres.JSONQuerier
	Explain     databases.ExplainFunc
	Endpoints   EndpointReader
	Alarms      command.AlarmReader        // nil if changes are not configured
	StatusPages databases.StatusPageReader // of the providers; nil if no status page is configured
	Trends      databases.TrendReader      // nil if nothing stores samples
	Requests    requests.RequestReader     // nil if changes are not configured

	FindLastFailure func(database string) load.Failure  // nil if nothing reads statuses
	ReadStatus      databases.ReadFunc[postgres.Status] // nil if nothing reads statuses
	CheckStatement  StatementChecker                    // may be nil

	BackupStores     backups.BackupReader
	Backups          BackupStateReader
	Migrations       MigrationStateReader
	Problems         ProblemLister
	Releases         ReleaseReader
	StatementButtons StatementButtonBuilder
}

// BackupStateReader reads the backups of a database, and the rules for them.
type BackupStateReader interface {
	ReadBackupState(ctx context.Context, target ops.Target) backups.BackupState
}

// MigrationStateReader compares the migration history of a database with its files.
type MigrationStateReader interface {
	ReadMigrationState(ctx context.Context, target ops.Target) migrations.MigrationState
}

// ProblemLister lists the open problems of a database.
type ProblemLister interface {
	ReadRecords(ctx context.Context, targets ...ops.Target) problems.Records
	List(ctx context.Context, records problems.Records, now problems.Reading) []problem.Problem
}

// ReleaseReader reads when an application was released, and when its schema changed.
type ReleaseReader interface {
	FetchDeploymentsMigrationsAndErrors(ctx context.Context, app command.App) (releases.AppReleases, error)
	ReadSchemaHistory(ctx context.Context, target ops.Target) releases.SchemaHistory
}

// StatementButtonBuilder builds the button that requests a statement. Its error says why there is none.
type StatementButtonBuilder interface {
	BuildStatementRequestButton(sql string, asker command.Asker, target ops.Target) (answer.Button, error)
}

// EndpointReader checks health endpoints, all in parallel. It returns when ctx ends, even if an
// endpoint hangs.
type EndpointReader interface {
	CheckAll(ctx context.Context, addresses []string) []endpoint.CheckResult
}

// whichAppOrDatabaseError asks which application the person means, or which database without an application. It offers a button
// for each.
func (t Tools) whichAppOrDatabaseError(about command.CommandInfo, args ops.Args) error {
	calls := ops.Map(t.Apps, func(app command.App) ops.CommandCall { return about.AppCall(app.Name) })
	withoutApp := ops.Filter(t.Targets, func(d ops.Target) bool { return len(command.FindAppsOfDatabase(t.Apps, d)) == 0 })
	calls = append(calls, ops.Map(withoutApp, func(d ops.Target) ops.CommandCall { return about.DatabaseCall(d.Database) })...)
	if len(calls) == 0 {
		return &ops.Error{Message: "No database is configured here.", Hint: "dbbot's operator adds them to dbbot.yml, under databases."}
	}
	for _, call := range calls {
		maps.Copy(call.Args, args)
	}
	return &ops.Error{
		Message:     "Which application or database?",
		Hint:        "For example /db " + command.FormatCall(calls[0]),
		Cause:       parse.ErrNeedsDatabase,
		Suggestions: command.CallSuggestions(calls[:min(len(calls), command.MaxSuggestionButtons)]...),
	}
}
