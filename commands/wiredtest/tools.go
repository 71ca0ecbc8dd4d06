// Package wiredtest is for tests across subjects. It gives fakes to the wiring of the program, commands.NewTools.
// Begin with tools.go.
package wiredtest

import (
	"cmp"
	"context"
	"log/slog"
	"maps"

	"github.com/dbbot/dbbot/commands"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/causes/errorfacts"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/commands/restores"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/rules/task"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/load"
	"github.com/dbbot/dbbot/ops/testkit/tasktest"
)

// Tools has the configuration and the fakes of one test. A test sets only what it needs.
type Tools commands.Services

// Subjects returns the tools of all subjects. Services that the program always has get a fake with nothing configured.
func (t Tools) Subjects() commands.Tools {
	t.Endpoints = cmp.Or[incidents.EndpointReader](t.Endpoints, commandtest.FakeEndpoints{})
	t.Rehearsals = cmp.Or[migrations.Rehearser](t.Rehearsals, commandtest.FakeRehearser{IsDisabled: true})
	t.ReleaseRecords = cmp.Or[task.Store](t.ReleaseRecords, &tasktest.MemoryStore{})
	t.Restores = cmp.Or[restores.Restorer](t.Restores, serverWithRoom{})
	t.Histories = cmp.Or[command.HistoryReader](t.Histories, &commandtest.FakeHistories{})

	noStore := &commandtest.FakeRequiredBackups{HasNoStore: true}
	t.RequiredBackups = cmp.Or[backups.RequiredBackupTaker](t.RequiredBackups, noStore)

	return commands.NewTools(commands.Services(t))
}

// serverWithRoom finds no obstacle to any restore. It can only preview one.
type serverWithRoom struct{ restores.Restorer }

func (serverWithRoom) PreviewRestore(context.Context, string, backup.ID, service.Destination) (restore.Preview, error) {
	return restore.Preview{}, nil
}

// CommandSet returns all commands.
func (t Tools) CommandSet() parse.CommandSet { return commands.All(t.Subjects()) }

// Configure changes the configuration of one database. Copies of the tools keep theirs.
func (t *Tools) Configure(database string, change func(*command.Database)) {
	configured := map[string]command.Database{}
	maps.Copy(configured, t.Databases)
	commandtest.Configure(configured, database, change)
	t.Databases = configured
}

// SetStatus sets what the status and /db locks read.
func (t *Tools) SetStatus(statuses commandtest.FakeStatus) {
	t.ReadStatus = statuses.Status
	t.ReadLocks = statuses.Status
}

// SetRecords sets what the state database knows about problems.
func (t *Tools) SetRecords(records commandtest.FakeRecords) {
	t.Alarms = records
	t.Failures = records
}

// NewStatusTools returns tools whose databases have these statuses.
func NewStatusTools(statuses commandtest.FakeStatus, targets ...ops.Target) Tools {
	tools := Tools{Targets: targets}
	tools.SetStatus(statuses)
	return tools
}

// WithEndpoints gives tools the endpoints of each database.
func WithEndpoints(tools Tools, results commandtest.FakeEndpoints) Tools {
	tools.Endpoints = results
	for database := range results {
		tools.Configure(database, func(d *command.Database) { d.Endpoints = []string{database} })
	}
	return tools
}

// SetServer lets the commands read real servers.
func (t *Tools) SetServer(reader *postgres.Reader) {
	t.Readers = databases.NewReaders(reader, load.NewMeter(reader, nil), slog.New(slog.DiscardHandler))
	t.ReadErrorFacts = errorfacts.Reader{Server: reader}.Read
}
