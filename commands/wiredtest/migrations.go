package wiredtest

import (
	"encoding/json"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

// MigrationFixture is a project with the tools that work on it.
type MigrationFixture struct {
	*commandtest.Project
	Tools Tools
}

// NewProjectTools returns tools with the migrations and applications that a project has now.
func NewProjectTools(project *commandtest.Project) Tools {
	return Tools{
		Targets: commandtest.ShopTargets, Databases: project.Databases, Apps: project.Apps,
		Migrator: project.FakeMigrator,
	}
}

func NewMigrationFixture(t testing.TB, tool planner.Tool, files map[string]string) *MigrationFixture {
	t.Helper()
	project := commandtest.NewProject(t, tool, files)
	return &MigrationFixture{Project: project, Tools: NewProjectTools(project)}
}

func (m *MigrationFixture) Plan(t *testing.T, line string) command.PlannedChange[json.RawMessage] {
	t.Helper()
	return commandtest.PlanChange(t, m.Tools, line)
}

// NewAppFixture is an application with four releases.
func NewAppFixture(t *testing.T) (*MigrationFixture, *commandtest.FakeDeployments) {
	project, deployments := commandtest.NewAppProject(t)
	return &MigrationFixture{Project: project, Tools: NewProjectTools(project)}, deployments
}
