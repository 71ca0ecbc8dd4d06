package databases

import (
	"context"
	"log/slog"
	"time"

	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/diagnose"
	"github.com/dbbot/dbbot/ops/status/postgres/explain"
	"github.com/dbbot/dbbot/ops/status/postgres/load"
)

// Readers read the team's databases. They are functions, so that a test sets only those that it needs.
type Readers struct {
	Querier      postgres.JSONQuerier
	PingDatabase func(ctx context.Context, database string) (postgres.PingResult, error)
	ExpireStatus func(database string, moment time.Time) // see postgres.Reader

	ReadStatus           ReadFunc[postgres.Status]
	ReadStatusForAlarms  ReadFunc[postgres.Status] // never from the cache
	ReadReadiness        ReadFunc[postgres.ReadinessReport]
	ReadActivity         ReadFunc[postgres.ActivityReport]
	ReadActivityWithLoad ReadFunc[postgres.ActivityReport]
	ReadConnections      ReadFunc[postgres.ConnectionReport]
	ReadLocks            ReadFunc[postgres.Status]
	ReadReplication      ReadFunc[postgres.ReplicationReport]
	ReadSettings         ReadFunc[postgres.SettingsReport]
	ReadVacuumState      ReadFunc[postgres.VacuumReport]

	FindLastFailure func(database string) load.Failure // from memory

	ReadSizes         ReadFunc[postgres.SizeReport]
	ReadDatabaseSizes func(ctx context.Context, databases []string) []postgres.DatabaseSizeReport
	ReadIndexes       ReadFunc[postgres.IndexReport]
	ReadTableList     ReadFunc[postgres.TableListReport]
	ReadTable         func(ctx context.Context, database, table string) postgres.TableReport

	ReadSlowStatements ReadSlowFunc
	Explain            ExplainFunc

	CheckSetup      func(ctx context.Context, database string, duties []postgres.Duty) postgres.SetupReport
	Diagnose        ReadFunc[diagnose.Diagnosis]
	DiagnoseAddress DiagnoseAddressFunc
}

// NewReaders returns the readers of real servers.
func NewReaders(reader *postgres.Reader, meter *load.Meter, log *slog.Logger) Readers {
	diagnoser := diagnose.New(reader, log)

	return Readers{
		Querier:      reader,
		PingDatabase: reader.MeasureDistance,
		ExpireStatus: reader.ExpireStatus,

		ReadStatus:           meter.ReadStatus,
		ReadStatusForAlarms:  meter.ReadStatusForAlarms,
		ReadReadiness:        reader.Readiness,
		ReadActivity:         reader.Activity,
		ReadActivityWithLoad: meter.ReadActivity,
		ReadConnections:      reader.Connections,
		ReadLocks:            reader.Locks,
		ReadReplication:      reader.Replication,
		ReadSettings:         reader.Settings,
		ReadVacuumState:      reader.VacuumState,

		FindLastFailure: meter.FindLastFailure,

		ReadSizes:         reader.Sizes,
		ReadDatabaseSizes: reader.DatabaseSizes,
		ReadIndexes:       reader.FindIndexProblems,
		ReadTableList:     reader.TableList,
		ReadTable:         reader.Table,

		ReadSlowStatements: reader.SlowStatements,
		Explain:            explain.New(reader).Explain,

		CheckSetup:      reader.CheckSetup,
		Diagnose:        diagnoseWithAllLogins(diagnoser, reader),
		DiagnoseAddress: diagnoser.DiagnoseAddressNetwork,
	}
}
