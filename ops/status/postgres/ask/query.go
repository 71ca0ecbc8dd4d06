// Package ask runs many queries on a PostgreSQL server in one round trip, also through a pooler. It keeps one connection to each
// database, so that it can still read when the server has no free slot. Its callers write the queries and judge the answers. Read
// query.go first, then read.go.
package ask

import (
	"errors"
	"slices"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops/pg/connect"
)

// Query asks a server for one value, which is usually JSON.
type Query struct {
	// Statements returns the SQL for a server. Only the last statement has arguments and gives the answer.
	Statements func(Server) []string
	Args       [][]byte // $1, $2 … as text; nil is NULL
	// Store receives the answer, or the reason why there is none. That reason is an *ops.Error, unless the server has refused the
	// query. conn is nil until the server has answered.
	Store func(conn *Conn, answer []byte, err error)

	Requirements []Condition // in the order in which they are checked

	HasForeignSQL       bool // contains SQL of somebody else, so it is never prepared
	ReadsBackendPID     bool // its answer has the process id of the session as "backend"
	ReadsStatStatements bool // reads pg_stat_statements
	ReadsWALPosition    bool // reads the WAL position, among other values
	MayNeedOwner        bool // the owner's connection runs it if the reading role is not allowed to

	// IsRoutine is for a fixed statement that keeps no setting and no lock on the application's tables. While it
	// succeeds, it needs no savepoint. Its first failure costs a round trip, and may count as a rollback.
	IsRoutine bool

	// IsOwnerBetter reports whether an answer to a query that MayNeedOwner counts as a refusal, so that the owner's
	// connection runs the query again. It may be nil.
	IsOwnerBetter func(answer []byte) bool

	checksRequirementsOf *Query // set if this query is sent in place of that one
}

func newRoutineQuery(sql string) Query {
	return Query{Statements: func(Server) []string { return []string{sql} }, IsRoutine: true}
}

// Server has the properties of a server on which the SQL of queries depends.
type Server struct {
	Version              string // as the server sends it when a session starts; a pooler passes it on
	StatStatementsSchema string // schema of pg_stat_statements, quoted for SQL; empty if unknown
	HidesWALPosition     bool   // it refuses to tell its WAL position
}

// ErrNoStatStatements replaces the answer of a server without pg_stat_statements. dbbot does not run the query there, because
// the server would log its error every minute.
var ErrNoStatStatements = errors.New("there is no extension pg_stat_statements")

// statStatementsSchemaSQL reads the schema of pg_stat_statements, quoted for SQL. It is empty if this database does not have the
// extension.
const statStatementsSchemaSQL = `SELECT json_build_object('schema', coalesce((
  SELECT quote_ident(nspname) FROM pg_extension JOIN pg_namespace n ON n.oid = extnamespace WHERE extname = 'pg_stat_statements'), ''))`

// IsUndefined reports whether the server does not know a table, function or schema.
func IsUndefined(err error) bool {
	undefined := []string{pgerrcode.UndefinedTable, pgerrcode.UndefinedFunction, pgerrcode.InvalidSchemaName}
	return slices.Contains(undefined, connect.SQLState(err))
}

// isWALRefusal reports whether the server cannot tell its WAL position. Such a server never will.
func isWALRefusal(err error) bool {
	refusals := []string{
		pgerrcode.ObjectNotInPrerequisiteState, pgerrcode.FeatureNotSupported, pgerrcode.InternalError, pgerrcode.UndefinedFunction,
	}
	return slices.Contains(refusals, connect.SQLState(err))
}

// isPreparedStatementLost reports whether the session lacks a statement that dbbot has prepared, or has one that dbbot has
// not. Then a pooler shares the session with other clients, and dbbot gives the connection up.
func isPreparedStatementLost(err error) bool {
	return slices.Contains([]string{pgerrcode.InvalidSQLStatementName, pgerrcode.DuplicatePreparedStatement}, connect.SQLState(err))
}
