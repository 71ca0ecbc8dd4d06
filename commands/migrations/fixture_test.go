package migrations_test

import (
	"encoding/json"
	"testing"

	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

// MigrationFixture is a project with the tools that work on it.
type MigrationFixture struct {
	*Project
	Tools migrations.Tools
}

func NewMigrationFixture(t testing.TB, tool planner.Tool, files map[string]string) *MigrationFixture {
	t.Helper()
	project := NewProject(t, tool, files)

	return &MigrationFixture{Project: project, Tools: migrations.Tools{
		Targets: ShopTargets, Databases: project.Databases, Migrator: project.FakeMigrator,
		Rehearsals:      FakeRehearser{IsDisabled: true},
		RequiredBackups: &FakeRequiredBackups{HasNoStore: true},
		Backups:         backups.Tools{Finder: backups.Finder{Databases: project.Databases}},
	}}
}

func NewRehearsedFixture(t testing.TB, trace rehearse.Observation) *MigrationFixture {
	t.Helper()
	s := NewMigrationFixture(t, planner.GolangMigrate, MigrationFiles)
	s.Tools.Rehearsals = FakeRehearser{}
	s.Trace = trace
	return s
}

func (m *MigrationFixture) WithPolicy(rule policy.Rule, required *FakeRequiredBackups) *MigrationFixture {
	m.Tools.Policy = NewChangePolicy(rule)
	if required != nil {
		m.Tools.RequiredBackups = required
	}
	return m
}

// WithProvider gives the database a provider, and a policy that requires a restore point.
func (m *MigrationFixture) WithProvider(f *FakeProvider, required *FakeRequiredBackups) *MigrationFixture {
	m.Tools.Reader = FakeClockQuerier{}
	Configure(m.Databases, "orders", func(d *command.Database) { d.Provider = f })
	return m.WithPolicy(RestorePointRule, required)
}

func (m *MigrationFixture) ParseChange(t *testing.T, line string) *command.BoundChange {
	t.Helper()
	return ParseChange(t, m.Tools, line).BoundChange
}

func (m *MigrationFixture) Plan(t *testing.T, line string) command.PlannedChange[json.RawMessage] {
	t.Helper()
	return PlanChange(t, m.Tools, line)
}
