package weekly

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/commands/limits"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/problems"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/status/trend"
)

// Tools reads the optional parts of the message. If one of them fails, the message says so.
type Tools struct {
	Databases            map[string]command.Database // by name
	Trends               databases.TrendReader       // nil if nothing stores samples
	Limits               LimitReader
	Problems             ProblemLister
	Migrations           MigrationStateReader
	Requests             requests.RequestReader // nil without a state database
	ReadCronJobs         func(ctx context.Context, database string) (postgres.CronReport, *ops.Error)
	FindSlowerStatements func(
		ctx context.Context, change incidents.DatabaseChange, history []trend.StatementReading, now time.Time,
	) (view answer.View, found bool)
}

// LimitReader asks the provider of a database for its limits.
type LimitReader interface {
	ReadReport(ctx context.Context, target ops.Target) limits.Report
}

// ProblemLister lists the open problems of a database.
type ProblemLister interface {
	ReadRecords(ctx context.Context, targets ...ops.Target) problems.Records
	List(ctx context.Context, records problems.Records, now problems.Reading) []problem.Problem
}

// MigrationStateReader compares the migration history of a database with its files.
type MigrationStateReader interface {
	ReadMigrationStateWithoutWaking(ctx context.Context, target ops.Target) migrations.MigrationState
}
