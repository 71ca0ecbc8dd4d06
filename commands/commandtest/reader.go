package commandtest

import (
	"context"

	"github.com/dbbot/dbbot/commands"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/ops/postgres"
	"github.com/dbbot/dbbot/ops/postgres/errorcause"
)

// PartReader is a DatabaseReader of which a test implements only some methods.
type PartReader struct {
	postgres.JSONQuerier
	databases.ActivityReader
	databases.ConnectionReader
	databases.DatabasePinger
	databases.Diagnoser
	errorReader
	databases.IndexReader
	databases.LockReader
	databases.StatementExplainer
	readinessReader
	databases.ReplicationReader
	databases.SetupChecker
	databases.SettingsReader
	databases.SizeReader
	slowReader
	statusReader
	databases.TableReader
	databases.VacuumReader
}

// FakeReader builds a DatabaseReader from something that implements some of its parts.
func FakeReader(part any) commands.DatabaseReader {
	var r PartReader
	r.JSONQuerier, _ = part.(postgres.JSONQuerier)
	r.ActivityReader, _ = part.(databases.ActivityReader)
	r.ConnectionReader, _ = part.(databases.ConnectionReader)
	r.DatabasePinger, _ = part.(databases.DatabasePinger)
	r.Diagnoser, _ = part.(databases.Diagnoser)
	r.errorReader, _ = part.(errorReader)
	r.IndexReader, _ = part.(databases.IndexReader)
	r.LockReader, _ = part.(databases.LockReader)
	r.StatementExplainer, _ = part.(databases.StatementExplainer)
	r.readinessReader, _ = part.(readinessReader)
	r.ReplicationReader, _ = part.(databases.ReplicationReader)
	r.SetupChecker, _ = part.(databases.SetupChecker)
	r.SettingsReader, _ = part.(databases.SettingsReader)
	r.SizeReader, _ = part.(databases.SizeReader)
	r.slowReader, _ = part.(slowReader)
	r.statusReader, _ = part.(statusReader)
	r.TableReader, _ = part.(databases.TableReader)
	r.VacuumReader, _ = part.(databases.VacuumReader)
	return r
}

// Tests implement these methods of DatabaseReader separately.
type (
	errorReader interface {
		ReadErrorFacts(ctx context.Context, database string, pasted errorcause.Error) postgres.ErrorReport
	}
	readinessReader interface {
		Readiness(ctx context.Context, database string) postgres.ReadinessReport
	}
	slowReader interface {
		SlowStatements(ctx context.Context, database string, by postgres.StatementOrder) postgres.SlowStatementReport
	}
	statusReader interface {
		Status(ctx context.Context, database string) postgres.Status
	}
)
