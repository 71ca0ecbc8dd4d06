// Package releases shows and changes which deployment of an application is live, and lets builds wait for their migrations. Begin with deployments.go.
package releases

import (
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops/task"
)

type Tools struct {
	Databases   map[string]command.Database // by name
	Apps        []command.App
	Requests    requests.RequestReader // nil if changes are not configured, as Audit
	Audit       requests.AuditReader
	TaskRecords task.Store
	Migrations  migrations.Tools

	BuildChecks *BuildChecks // only needed for databases that suspend when idle, and for CheckMergedModels
}
