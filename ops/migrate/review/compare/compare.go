// Package compare asks PostgreSQL what a migration changes for the application. It examines a scratch database before
// and after the migration, and reports the difference. Never give it the real database: planning a statement can run
// functions. Read compare.go first.
package compare

import (
	"context"
	"reflect"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrate/review/lint"
	"github.com/dbbot/dbbot/ops/migrate/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrate/review/livefacts"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

// Application describes the users of the real database.
type Application struct {
	OwnerRole   string   // runs the real migrations; in the scratch database, the session's role has its objects
	SearchPath  string   // of the roles that have none of their own
	ExemptRoles []string // superusers and other roles to which row security never applies
	Workload    Workload
	ReadsRows   bool // the scratch database has rows, and each role also reads some of them
}

// Report is what a migration changes for the application.
type Report struct {
	lint.Comparison

	AccessFailures []AccessFailure
	UntriedRoles   []string // the session could not act as these roles
	LostKeys       []LostKey
	Statements     StatementReport
	Restrictions   []Restriction // if no recorded statement can be planned, all of them; otherwise those that the statements may meet
}

// Snapshot is the state of a scratch database at one moment.
type Snapshot struct {
	application  Application
	tables       []table
	access       schema.Facts
	probes       []probe
	calls        []call    // of the functions that existed before the migration
	statements   []outcome // in the order of the workload
	untriedRoles []string
}

// TakeSnapshot examines the database before the migration. It changes nothing.
func TakeSnapshot(ctx context.Context, conn *pgx.Conn, application Application) (*Snapshot, error) {
	return takeSnapshot(ctx, conn, application, nil)
}

// CompareWithPresent examines the database again, after the migration. It changes nothing.
func (s *Snapshot) CompareWithPresent(ctx context.Context, conn *pgx.Conn) (Report, error) {
	after, err := takeSnapshot(ctx, conn, s.application, s)
	if err != nil {
		return Report{}, err
	}

	report := Report{AccessFailures: findAccessFailures(s, after), UntriedRoles: after.untriedRoles}
	report.Before, report.After = s.access, after.access
	report.ActiveRoles = s.application.Workload.listActiveRoles()
	report.Findings = append(findDroppedData(s.tables, after.tables), findBrokenFunctions(s.calls, after.calls)...)
	report.BrokenNamedCalls = listBrokenNamedCalls(s.calls, after.calls)
	hasStatements := slices.ContainsFunc(s.statements, func(o outcome) bool { return o.wasTried && o.err == nil })
	for _, pair := range pairTables(s.tables, after.tables) {
		report.LostKeys = append(report.LostKeys, pair.findLostKeys()...)
		report.Findings = slices.Concat(report.Findings, pair.findShortSequences(), pair.compareView(after))
		if key := string(pair.before.Key); !reflect.DeepEqual(s.access.Tables[key].Access, after.access.Tables[key].Access) {
			report.LiveUses = append(report.LiveUses, listLiveUses(s.application.Workload, pair.before.Key)...)
		}
		if pair.before.StoresRows {
			pair.compareAcceptedValues(&report, s.application.Workload, after.statements)
		} else if !hasStatements { // otherwise these show whether the application reads the columns
			report.Findings = append(report.Findings, pair.findLostViewColumns()...)
		}
	}

	if hasStatements {
		report.Restrictions = ops.Filter(report.Restrictions, func(r Restriction) bool { return r.IsUsed })
	}
	report.Statements = compareStatements(s.application.Workload, s.statements, after.statements)
	return report, nil
}

// takeSnapshot repeats the calls of the earlier snapshot, which may be nil.
func takeSnapshot(ctx context.Context, conn *pgx.Conn, application Application, earlier *Snapshot) (*Snapshot, error) {
	s := &Snapshot{application: application}
	var batch pgx.Batch
	batch.Queue("SET search_path = pg_catalog, public") // PostgreSQL writes the names of this search path without their schema
	batch.Queue("SET jit = off")
	batch.Queue(tablesSQL).Query(connect.CollectInto(&s.tables, pgx.RowTo[table]))
	livefacts.QueueAccess(&batch, &s.access)
	if earlier != nil {
		s.calls = slices.Clone(earlier.calls)
	} else {
		batch.Queue(callsSQL).Query(connect.CollectInto(&s.calls, scanCall))
	}
	s.queueProbes(&batch, conn.Config().User)
	err := conn.SendBatch(ctx, &batch).Close()
	if err != nil {
		return nil, err
	}

	s.statements = make([]outcome, len(application.Workload.Statements))
	s.untriedRoles, err = tryAsRoles(ctx, conn, application, slices.Concat(s.probeAttempts(), s.callAttempts(), s.statementAttempts()))
	return s, err
}

// TableKey is the schema and the name of a table, as the linter writes them: "public.orders".
type TableKey string

// String returns the name for people.
func (t TableKey) String() string {
	return ops.PrintableName(strings.TrimPrefix(string(t), "public."))
}
