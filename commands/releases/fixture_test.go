package releases_test

import (
	"context"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/commands/releases"
	"github.com/dbbot/dbbot/ops/platform/vercel"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/testkit/tasktest"
)

// newTools has the migrations and applications that a project has now.
func newTools(project *Project) releases.Tools {
	return releases.Tools{
		Databases: project.Databases, Apps: project.Apps, TaskRecords: &tasktest.MemoryStore{},
		Migrations: newMigrationTools(project),
	}
}

func newMigrationTools(project *Project) migrations.Tools {
	return migrations.Tools{
		Databases: project.Databases, Apps: project.Apps, Migrator: project.FakeMigrator,
		Rehearsals:      FakeRehearser{IsDisabled: true},
		RequiredBackups: &FakeRequiredBackups{HasNoStore: true},
	}
}

func releaseNewest(r *ReleaseFixture, note func(vercel.Deployment) error) (releases.ReleaseOutcome, error) {
	tools := newTools(r.Project)
	tools.Audit = FakeAudit{}
	tools.TaskRecords = &r.Records
	return tools.ReleaseNewestMigratedBuild(context.Background(), r.App, func(d vercel.Deployment) error {
		entry := audit.Entry{Event: audit.DeploymentReleased, Database: "orders", Detail: "web, " + d.ID}
		r.Released = append(r.Released, entry)
		return note(d)
	})
}

// migrationCommands plans the migrations for which releases wait.
type migrationCommands struct{ project *Project }

func (m migrationCommands) CommandSet() parse.CommandSet {
	return parse.NewCommandSet(ShopTargets, m.project.Apps, migrations.Commands(newMigrationTools(m.project)))
}
