package incidents_test

import (
	"testing"

	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/commands/problems"
	"github.com/dbbot/dbbot/commands/releases"
	"github.com/dbbot/dbbot/commands/rows"
	"github.com/dbbot/dbbot/ops/testkit/tasktest"
)

type Tools = incidents.Tools

// bareTools have no policy, so they offer no statement.
var bareTools = Tools{StatementButtons: rows.Tools{}}

// appFixture is an application with four releases, and the tools that work on it.
type appFixture struct {
	*Project
	Tools    Tools
	Releases releases.Tools
}

// releaseCommands has /db deploy list, which must name the same cause as the timeline.
type releaseCommands struct{ tools releases.Tools }

func (r releaseCommands) CommandSet() parse.CommandSet {
	return parse.NewCommandSet(ShopTargets, r.tools.Apps, releases.Commands(r.tools))
}

func newAppFixture(t *testing.T) (*appFixture, *FakeDeployments) {
	project, deployments := NewAppProject(t)
	databases := project.Databases
	migrationTools := migrations.Tools{Databases: databases, Migrator: project.FakeMigrator}
	releaseTools := releases.Tools{
		Databases: databases, Apps: project.Apps, TaskRecords: &tasktest.MemoryStore{}, Migrations: migrationTools,
	}

	tools := Tools{
		Targets: ShopTargets, Databases: databases, Apps: project.Apps, Endpoints: FakeEndpoints{},
		Backups:    backups.Tools{Finder: backups.Finder{Databases: databases}},
		Migrations: migrationTools,
		Problems:   problems.Tools{Databases: databases},
		Releases:   releaseTools,
	}
	return &appFixture{project, tools, releaseTools}, deployments
}

// WithEndpoints gives tools the endpoints of each database.
func WithEndpoints(tools Tools, results FakeEndpoints) Tools {
	tools.Endpoints = results
	tools.Databases = map[string]command.Database{}
	for database := range results {
		tools.Databases[database] = command.Database{Endpoints: []string{database}}
	}
	return tools
}
