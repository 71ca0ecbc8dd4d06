// Package errorfacts reads the facts from a server that tell the causes of a pasted error apart. It does not judge them.
// Start with read.go.
package errorfacts

import (
	"cmp"
	"context"
	"encoding/json"
	"strconv"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/history"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/errorcause"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/ask"
)

// Report is what one database knows about an error.
type Report struct {
	postgres.ReportHeader
	Catalogue postgres.Reading[Catalogue]
	Sessions  postgres.Reading[postgres.SessionSummary]
	Rows      RowFacts
	Prisma    PrismaHistory // only for errors about it
}

// RowFacts come from the application's tables, which only their owner may be allowed to read.
type RowFacts struct {
	IsRead           bool `json:"is_read"`
	SequenceIsBehind bool `json:"is_behind"` // of the unique key that the error names
}

// PrismaHistory is what the migration history of Prisma says about an error.
type PrismaHistory struct {
	IsRead bool
	Exists bool             // in any schema
	Failed *FailedMigration // nil if there is none
}

// FailedMigration is a row of Prisma's history that is neither finished nor rolled back.
type FailedMigration struct {
	Name  string
	Error *errorcause.Error // nil if its log has no known error
}

// toPrismaHistory keeps only the kind of a logged error, because the log has values of rows.
func toPrismaHistory(read history.Reading) PrismaHistory {
	result := PrismaHistory{IsRead: true, Exists: !read.TableMissing || len(read.OtherHistoryTables) > 0}
	if failure := read.LastFailure; failure != nil {
		result.Failed = &FailedMigration{Name: failure.Name}
		if logged, isKnown := errorcause.FindStatementError(failure.Log); isKnown {
			result.Failed.Error = &logged
		}
	}
	return result
}

type Reader struct{ Server *postgres.Reader }

// Read looks up the names of a known error. Like a status, it never fails.
func (r Reader) Read(ctx context.Context, database string, e errorcause.Error) (report Report) {
	names, _ := json.Marshal(e.Names) // strings cannot fail
	var objects postgres.Reading[catalog.Database]
	report.ReportHeader = r.Server.RunQueries(ctx, database,
		postgres.QueryInto("sessions", &report.Sessions),
		postgres.StatementInto("error_objects", catalog.SearchSQL(), &objects).WithArgs(string(names)),
		postgres.QueryInto("error_facts", &report.Catalogue).WithArgs(string(names)))
	if report.Down != nil {
		return report
	}

	if objects.Fault != nil {
		report.Catalogue = postgres.Reading[Catalogue]{Fault: objects.Fault}
	}
	if report.Catalogue.Fault == nil {
		report.Catalogue.Value.Database = objects.Value
	}

	table, key, _ := report.Catalogue.Value.FindConstraint(e)
	column, sequence, hasSequence := FindKeySequence(table, key)
	switch {
	case e.Check == errorcause.CheckUniqueKey && hasSequence:
		sequenceOID, tableOID := strconv.FormatInt(sequence.OID, 10), strconv.FormatInt(table.OID, 10)
		report.Rows = r.readRows(ctx, database, "error_sequence", sequenceOID, tableOID, column.Name)
	case e.Check == errorcause.CheckFailedMigration, e.Check == errorcause.CheckMigrationHistory:
		report.Prisma = r.readPrismaHistory(ctx, database)
	}
	return report
}

// readPrismaHistory also works if the configuration has no migrations, or those of another tool.
func (r Reader) readPrismaHistory(ctx context.Context, database string) PrismaHistory {
	config, _, fault := r.Server.FindDatabase(database)
	if fault != nil {
		return PrismaHistory{}
	}
	source, _ := config.History.(history.Source)
	if source.Tool != planner.Prisma {
		source = history.NewBriefSource(planner.Prisma, planner.HistoryTable{}, database, cmp.Or(config.MigrateURL, config.URL))
	}
	source.ReadsFailureLog = true

	var answer postgres.Reading[json.RawMessage]
	r.Server.RunQueries(ctx, database, postgres.HistoryQueryInto(source, &answer))
	read, err := source.Decode(answer.Value)
	if answer.Fault != nil || err != nil {
		return PrismaHistory{}
	}
	return toPrismaHistory(read)
}

// readRows runs a query with the reading role, and with the owner's role if the first may not read the table.
func (r Reader) readRows(ctx context.Context, database, file string, args ...string) RowFacts {
	roles := []ask.Role{ask.AsReader}
	if _, conns, fault := r.Server.FindDatabase(database); fault == nil && conns.Owner != nil {
		roles = append(roles, ask.AsOwner)
	}

	for _, role := range roles {
		var rows postgres.Reading[RowFacts]
		r.Server.RunQueriesAs(ctx, database, role, postgres.QueryInto(file, &rows).WithArgs(args...))
		if rows.Fault == nil && rows.Value.IsRead {
			return rows.Value
		}
	}
	return RowFacts{}
}

// Fault says why the facts are missing. It is nil if they were read.
func (r Report) Fault() *ops.Error { return cmp.Or(r.Down, r.Catalogue.Fault) }
