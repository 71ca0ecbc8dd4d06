// Package overview sums up all subjects for one database or for all. Begin with status.go.
package overview

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/causes/errorfacts"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/commands/limits"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/problems"
	"github.com/dbbot/dbbot/commands/releases"
	"github.com/dbbot/dbbot/ops/postgres"
	"github.com/dbbot/dbbot/ops/postgres/errorcause"
)

type Tools struct {
	Databases map[string]command.Database // by name
	Self      ProcessReporter             // nil at a terminal

	ReadStatus     databases.ReadFunc[postgres.Status]
	ReadReadiness  databases.ReadFunc[postgres.ReadinessReport]
	ReadSizes      databases.ReadFunc[postgres.SizeReport]
	ReadErrorFacts func(ctx context.Context, database string, pasted errorcause.Error) errorfacts.Report

	// DescribeLocalMigrations is for migrations that are not configured, but that dbbot has found in the current
	// folder. They do not change the verdict. It may be nil, and returns "" if there are none.
	DescribeLocalMigrations func(ctx context.Context) string

	Servers    databases.Tools
	Backups    backups.Tools
	Migrations migrations.Tools
	Releases   releases.Tools
	Incidents  incidents.Tools
	Limits     limits.Tools
	Problems   problems.Tools

	readRecords func() problems.Records // see withRecords
}

// ProcessReporter returns the state of this dbbot process, without I/O.
type ProcessReporter interface {
	ReadProcessState() ProcessState
}

type ProcessState struct {
	StartedAt        time.Time
	ActiveCommands   int
	AnsweredCommands int64 // since the start
}
