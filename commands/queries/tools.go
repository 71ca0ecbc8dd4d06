package queries

import (
	"context"

	"github.com/dbbot/dbbot/commands/restores"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/query"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

// Tools has what the commands of this package need.
type Tools struct {
	Policy   policy.Policy
	Advisor  hostvar.Advisor
	Service  Service       // may be nil
	Audit    AuditRecorder // nil if dbbot has no tables of its own
	FindCopy func(ctx context.Context, database, name string) (restores.TemporaryCopy, error)
}

// Service is implemented by query.Service.
type Service interface {
	IsConfigured(database string) bool
	Run(ctx context.Context, database string, statement query.Statement) (query.Result, error)
	Export(
		ctx context.Context, database string, statement query.Statement, writer query.RowWriter,
	) (query.Result, error)
	PlanGrants(ctx context.Context, database string) (query.Grants, error)
	ListColumns(ctx context.Context, database string) (query.ColumnSet, error)
	GrantNewColumns(ctx context.Context, database string, old query.ColumnSet) (query.Grants, error)
	ApplyGrants(ctx context.Context, database string, grants query.Grants) error
}

type AuditRecorder interface {
	RecordAuditEntry(ctx context.Context, entry audit.Entry) error
}

func (t Tools) allowsQueries(target ops.Target) bool {
	return len(t.Policy.Rule(policy.QueryRows, target).Allow) > 0 && t.isConfigured(target)
}

func (t Tools) allowsExports(target ops.Target) bool {
	return len(t.Policy.Rule(policy.ExportRows, target).Allow) > 0
}

func (t Tools) isConfigured(target ops.Target) bool {
	return t.Service != nil && t.Service.IsConfigured(target.Database)
}
