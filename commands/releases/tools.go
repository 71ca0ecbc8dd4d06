// Package releases shows and changes which deployment of an application is live, and lets builds wait for their migrations. Begin with deployments.go.
package releases

import (
	"context"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/release"
	"github.com/dbbot/dbbot/ops/rules/task"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

type Tools struct {
	Databases   map[string]command.Database // by name
	Apps        []command.App
	Advisor     hostvar.Advisor
	Requests    requests.RequestReader // nil if changes are not configured, as Audit
	Audit       requests.AuditReader
	TaskRecords task.Store
	Migrations  MigrationReader

	BuildChecks *release.Cache // only needed for databases that suspend when idle, and for CheckMergedModels
}

// MigrationReader compares a database with the migrations and models of a commit.
type MigrationReader interface {
	ReadDatabaseMigrations(ctx context.Context, target ops.Target) (migrations.DatabaseMigrations, error)
	ReadFilesOfCommit(ctx context.Context, target ops.Target, commit string) migrations.FolderReading
	NewReleaseReader(target ops.Target) *release.Reader
	ReadModelChange(
		ctx context.Context, target ops.Target, set planner.MigrationSet, base string,
	) (release.ModelCheck, error)
}
