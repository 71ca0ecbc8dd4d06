package compare

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

const (
	// batchSize limits the statements that are prepared at the same time, and so the server's memory.
	batchSize = 500
	// maxTypeGuesses limits the parameters of a statement that get the type text because PostgreSQL finds none.
	maxTypeGuesses = 6
)

// attempt is a statement that PostgreSQL plans as a role.
type attempt struct {
	role       string
	sql        string
	executes   bool     // the statement also runs
	readsScans bool     // the outcome gets the scans of the plan
	outcome    *outcome // gets the result
}

type outcome struct {
	wasTried       bool
	isIncomplete   bool         // the copy lacks code that the statement may run
	err            *ServerError // nil if the statement works
	missingName    string       // of the column, table or function that PostgreSQL has not found
	parameterTypes []uint32
	resultTypes    []resultType
	hasPlan        bool // dbbot has read it, so scans is complete
	scans          []scan
}

// resultType has the modifier, because PostgreSQL also refuses a prepared statement whose result has another length.
type resultType struct {
	oid      uint32
	modifier int32
}

// ServerError is PostgreSQL's reason for refusing a statement.
type ServerError struct {
	Code    string // SQLSTATE
	Message string // without values
	Cause   Object // the column, key or view, if the catalogue shows which one it is
}

// tryAll needs the savepoint dbbot. It prepares each statement, and then plans it: some errors, such as a missing key
// for ON CONFLICT, only appear in the second step. PostgreSQL refuses to prepare a text with several statements.
func tryAll(ctx context.Context, conn *pgconn.PgConn, attempts []attempt) error {
	for batch := range slices.Chunk(attempts, batchSize) {
		requests := make([]*request, len(batch))
		for i, a := range batch {
			*a.outcome = outcome{wasTried: true}
			requests[i] = &request{attempt: a, name: "dbbot_" + strconv.Itoa(i)}
		}

		if err := prepareAll(ctx, conn, requests); err != nil {
			return err
		}

		prepared := ops.Filter(requests, func(r *request) bool { return r.outcome.err == nil })
		if err := sendAll(ctx, conn, prepared, (*request).sendPlan); err != nil {
			return err
		}
		if err := conn.Exec(ctx, "DEALLOCATE ALL").Close(); err != nil {
			return err
		}
	}
	return nil
}

// request is an attempt that is being sent to the server.
type request struct {
	attempt
	name         string   // of the prepared statement
	guessedTypes []uint32 // by parameter; 0 lets PostgreSQL decide
}

func prepareAll(ctx context.Context, conn *pgconn.PgConn, requests []*request) error {
	for guesses := 0; len(requests) > 0 && guesses <= maxTypeGuesses; guesses++ {
		if err := sendAll(ctx, conn, requests, (*request).sendPrepare); err != nil {
			return err
		}
		requests = ops.Filter(requests, (*request).guessMissingType)
	}
	return nil
}

var parameterPattern = lazyregexp.New(`\$(\d{1,4})\b`)

// guessMissingType gives the type text to a parameter for which PostgreSQL found none, as in concat(name, $1). It
// returns false if that was not the error.
func (r *request) guessMissingType() bool {
	if r.outcome.err == nil || r.outcome.err.Code != pgerrcode.IndeterminateDatatype {
		return false
	}

	number, _ := strconv.Atoi(strings.TrimPrefix(parameterPattern.FindString(r.outcome.err.Message), "$"))
	if number == 0 {
		return false
	}

	r.guessedTypes = append(r.guessedTypes, make([]uint32, max(0, number-len(r.guessedTypes)))...)
	r.guessedTypes[number-1] = pgtype.TextOID
	return true
}

func (r *request) sendPrepare(pipeline *pgconn.Pipeline) {
	pipeline.SendPrepare(r.name, r.sql, r.guessedTypes)
}

func (r *request) sendPlan(pipeline *pgconn.Pipeline) {
	sql := "EXECUTE " + r.name
	if count := len(r.outcome.parameterTypes); count > 0 {
		sql += " (NULL" + strings.Repeat(", NULL", count-1) + ")"
	}
	switch {
	case r.executes:
	case r.readsScans:
		pipeline.SendQueryParams(preferIndexesSQL, nil, nil, nil, nil)
		sql = "EXPLAIN (COSTS OFF, VERBOSE, FORMAT JSON) " + sql
	default:
		sql = "EXPLAIN (COSTS OFF) " + sql
	}
	pipeline.SendQueryParams(sql, nil, nil, nil, nil)
}

// sendAll sends the requests in one round trip. A rollback after each request ends its error and releases its locks.
func sendAll(ctx context.Context, conn *pgconn.PgConn, requests []*request, send func(*request, *pgconn.Pipeline)) error {
	var parts []func(*pgconn.Pipeline)
	for _, r := range requests {
		parts = append(parts, func(p *pgconn.Pipeline) { send(r, p) }, connect.Queries("ROLLBACK TO dbbot"))
	}

	outcomes, err := connect.SendEach(ctx, conn, parts)
	for i, r := range requests {
		result, rollback := outcomes[2*i], outcomes[2*i+1]
		err = cmp.Or(err, r.storeResult(result.Description, result.Err), rollback.Err)
		if err == nil && r.readsScans && result.Err == nil && result.Value != nil {
			r.outcome.scans, err = parseScans(result.Value)
			r.outcome.hasPlan = true
		}
	}
	return err
}

// storeResult returns the error if it says nothing about the statement.
func (r *request) storeResult(description *pgconn.StatementDescription, err error) error {
	r.outcome.err = nil
	if description != nil {
		r.outcome.parameterTypes = description.ParamOIDs
		r.outcome.resultTypes = ops.Map(description.Fields, func(f pgconn.FieldDescription) resultType {
			return resultType{oid: f.DataTypeOID, modifier: f.TypeModifier}
		})
	}

	refusal, isRefusal := errors.AsType[*pgconn.PgError](err)
	if !isRefusal || pgerrcode.IsOperatorIntervention(refusal.Code) || refusal.Code == pgerrcode.LockNotAvailable {
		return err
	}

	message, _ := apply.RedactServerError(refusal, "")
	r.outcome.err = &ServerError{Code: refusal.Code, Message: message}
	if slices.Contains(missingNameCodes, refusal.Code) {
		r.outcome.missingName = sqltree.FindNameAt(r.sql, int(refusal.Position))
	}
	return nil
}
