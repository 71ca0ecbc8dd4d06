// Package history finds and reads the migration history of a database: the table of the migration tool, and dbbot's own
// record of what it ran. Status, migrations, backups and pasted errors all use it, so their answers agree.
//
// One statement reads everything at one moment. It runs no code of the database's users, and it reports a missing table
// or privilege in its answer, so that the server logs no error. Read history.go first, then query.go and answer.go.
//
// Its tests are in ops/migrations/apply.
package history

import (
	"cmp"
	"context"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// The tables of dbbot's own record. They are in ownership.RecordSchema, except FallbackTable, which is in the
// schema of the tool's table.
const (
	StepsTable    = "steps"
	AcceptedTable = "accepted"
	FallbackTable = ownership.FallbackTable
)

// TokenSumKey names planner.RecordedStep.TokenSum in the column objects of a step. It ends with the format's version.
const TokenSumKey = "token_sum_1"

// Source says where a migration history is, and how much of it to read.
//
// If Table has no schema, the tool looks only in the first schema of the search path, and starts a new history if that
// schema has none. That happens after a change of the search path. For golang-migrate, dbbot then continues with the
// table that it used last. In all other cases it lists the tables in other schemas.
type Source struct {
	Tool  planner.Tool
	Table planner.HistoryTable // an empty name means the tool's usual table
	Alias string               // the name of the database in the configuration, and so in dbbot's record

	FirstSchema string // of the search path; empty if the server must find it
	SearchPath  string // empty for that of role and database

	// IsBrief is for frequent reads. It omits the checksums that the server must compute, and the recorded steps unless
	// the comparison with a folder needs them.
	IsBrief         bool
	ReadsFailureLog bool // sets Reading.LastFailure

	StatementsOf []string // the versions whose rows get their statements; only Supabase stores them
}

// NewSource returns the source for the URL with which migrations run.
func NewSource(tool planner.Tool, table planner.HistoryTable, alias string, url ops.Secret) Source {
	s := Source{Tool: tool, Table: table, Alias: alias}
	address, fault := connect.ParseAddress(url)
	if fault != nil { // the attempt to connect reports this fault
		return s
	}

	s.SearchPath = address.Settings["search_path"]
	if s.SearchPath == "" && tool.Definition().IgnoresSearchPath {
		s.FirstSchema = cmp.Or(address.PrismaSchema, "public")
	}
	return s
}

func (s Source) table() planner.HistoryTable {
	if s.Table.Name == "" {
		return s.Tool.Definition().HistoryTable
	}
	return s.Table
}

// Reading is a migration history, with what else the read has found out.
type Reading struct {
	planner.History // Running and MisplacedRecordNote are not set

	Table planner.HistoryTable // where the history is, or where the tool will create it

	HasMigrationSession bool // another session of dbbot migrates this database
	IsRecordUnreadable  bool // dbbot's own record exists, but was not read
	// DependsOnRole means that the role that runs the migrations may get another answer, since it has other privileges
	// or another search path.
	DependsOnRole bool

	LastFailure *Failure // nil if there is none
}

// Failure is a migration that Prisma has marked as failed. Its log can contain values of rows.
type Failure struct{ Name, Log string }

// Obstacle is the reason why an existing table is not read.
type Obstacle string

const (
	Foreign Obstacle = "foreign" // it is no table, or lacks the tool's columns, or their types are not PostgreSQL's own
	Denied  Obstacle = "denied"  // the role lacks a privilege
	Hidden  Obstacle = "hidden"  // row security applies to the role
)

// UnreadableError means that the applied migrations are unknown.
type UnreadableError struct {
	Table    planner.HistoryTable
	Obstacle Obstacle
}

func (u *UnreadableError) Error() string {
	return "the migration history " + ops.PrintableName(u.Table.String()) + " is unreadable: " + string(u.Obstacle)
}

// Session is a connection or a transaction. Its time limits apply. In a transaction, the search path and the setting
// `row_security` stay changed.
type Session interface {
	SendBatch(ctx context.Context, b *pgx.Batch) pgx.BatchResults
}

// Read reads the history in one round trip. Its error is the server's, or an *UnreadableError.
func (s Source) Read(ctx context.Context, session Session) (Reading, error) {
	return s.ReadAfter(ctx, session, &pgx.Batch{})
}

// ReadAfter is like Read, and first runs the queries of a batch in the same round trip.
func (s Source) ReadAfter(ctx context.Context, session Session, batch *pgx.Batch) (Reading, error) {
	var answer []byte
	queueValue(batch, s.Statements(), &answer)
	if err := session.SendBatch(ctx, batch).Close(); err != nil {
		return Reading{}, err
	}
	return s.Decode(answer)
}

// Locate returns the table that Read would read. Its schema is empty if no schema of the search path exists. Locate
// reads that table only if dbbot has last used another one.
func (s Source) Locate(ctx context.Context, session Session) (planner.HistoryTable, error) {
	table := s.table()
	if !s.Tool.Definition().StoresOnlyVersion { // dbbot continues with no table in another schema
		table.Schema = cmp.Or(table.Schema, s.FirstSchema)
	}
	if table.Schema != "" {
		return table, nil
	}

	var batch pgx.Batch
	queueValue(&batch, s.statementsFor("SELECT coalesce(schema::text, '') FROM chosen"), &table.Schema)
	err := session.SendBatch(ctx, &batch).Close()
	return table, err
}

// queueValue queues statements, and scans the only value of the last one.
func queueValue(batch *pgx.Batch, statements []string, value any) {
	last := len(statements) - 1
	for _, sql := range statements[:last] {
		batch.Queue(sql)
	}
	batch.Queue(statements[last]).QueryRow(connect.ScanInto(value))
}
