package storage

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5/pgconn"
)

// Errors of Open that do not come from the server.
var (
	errPooler       = errors.New("the connection goes through a pooler")
	errSchemaLocked = errors.New("another process holds the lock of the schema")
	errPublished    = errors.New("a publication would get the new tables")
	errNewerSchema  = errors.New("the schema is of a newer version that this one cannot use")
)

// ErrCommitUnclear means that nobody knows whether a transaction was committed: the connection broke during the commit,
// and the database could not be asked afterwards. The result becomes visible once the database answers again.
var ErrCommitUnclear = errors.New("it is not known whether the step was kept")

// errNoTimeToCommit means that dbbot sent no COMMIT, because the answer would have come too late.
var errNoTimeToCommit = errors.New("too little time left to keep the step")

const (
	poolerMessage = "is behind a connection pooler"
	poolerHint    = "state.url must connect directly to PostgreSQL, because dbbot needs sessions that stay open."
)

// errorTexts explains errors of the server by SQLSTATE. The messages continue a sentence that begins with the database.
var errorTexts = ops.ErrorTexts[string]{
	// A prepared statement of another client exists, or ours is missing, if a pooler gives us another server session.
	pgerrcode.DuplicatePreparedStatement: {poolerMessage, poolerHint},
	pgerrcode.InvalidSQLStatementName:    {poolerMessage, poolerHint},
	pgerrcode.InvalidCatalogName:         connect.ErrorTexts[pgerrcode.InvalidCatalogName],
	pgerrcode.DiskFull:                   connect.ErrorTexts[pgerrcode.DiskFull],
	pgerrcode.CrashShutdown:              connect.ErrorTexts[pgerrcode.CrashShutdown],
	pgerrcode.InvalidPassword:            {"refused the password", "Correct it in state.url."},
	pgerrcode.InvalidAuthorizationSpecification: {
		"refuses dbbot's login",
		"Allow the role of state.url from dbbot's address in pg_hba.conf. If the server needs TLS, add sslmode=require.",
	},
	pgerrcode.InsufficientPrivilege: {
		"does not allow dbbot to create its tables",
		"As the database's owner: GRANT CREATE ON DATABASE … TO the role of state.url. Or CREATE SCHEMA dbbot AUTHORIZATION that role.",
	},
	pgerrcode.TooManyConnections:       {"has no free connections", "End idle sessions, or increase max_connections."},
	pgerrcode.AdminShutdown:            {"ended dbbot's session", "The server may be restarting. Try again in a moment."},
	pgerrcode.CannotConnectNow:         {"is starting up, shutting down or recovering", "Try again in a moment."},
	pgerrcode.ReadOnlySQLTransaction:   {"is read-only", "state.url must name the primary, with default_transaction_read_only off."},
	pgerrcode.LockNotAvailable:         {"is locked by another session", "Try again in a moment."},
	pgerrcode.QueryCanceled:            {"does not answer in time", "Check the server's load, disk space and locks."},
	pgerrcode.CharacterNotInRepertoire: {"cannot store a zero byte or an invalid character", "Remove it from your text."},
	pgerrcode.CheckViolation:           {"cannot store such a long text", "Shorten it."},
	pgerrcode.ProtocolViolation:        {"refuses the connection's settings", "state.url must connect directly to PostgreSQL, not to a pooler."},
}

// explainError turns an error into an explanation for people if the database is the reason. It leaves other errors as
// they are: those that already explain themselves, those that callers compare, and faults of the program.
func explainError(err error) error {
	if _, isExplained := errors.AsType[*ops.Error](err); isExplained {
		return err
	}
	explain := func(means, fix string) error {
		return &ops.Error{Message: "dbbot's own database " + means + ".", Hint: fix, Cause: err}
	}
	code := connect.SQLState(err)
	if errors.Is(err, pgconn.ErrReadOnlyConnection) {
		code = pgerrcode.ReadOnlySQLTransaction
	}
	switch {
	case errors.Is(err, errSchemaLocked):
		return explain("is locked by another dbbot that is upgrading it", "Check the sessions of dbbot in pg_stat_activity.")
	case errors.Is(err, errPooler):
		return explain(poolerMessage, poolerHint)
	case errors.Is(err, errPublished):
		return explain("has a publication of all tables, whose subscribers would stop at dbbot's tables",
			"Set state.url to a database without one.")
	case errors.Is(err, errNewerSchema):
		return explain("belongs to a newer version of dbbot",
			"Start the newer version here, or put back the copy from before the upgrade.")
	case code != "":
		known := errorTexts.Explain(code, err, "{url}", "state.url")
		if known == nil {
			return err
		}
		return explain(known.Message, known.Hint)
	case err != nil && connect.TLSRefusalCode(err) != "":
		known := connect.ErrorTexts.Explain(connect.TLSRefusalCode(err), err, "{url}", "state.url")
		return explain(known.Message, known.Hint)
	case errors.Is(err, errNoTimeToCommit), errors.Is(err, context.DeadlineExceeded), pgconn.Timeout(err):
		return explain("does not answer in time", "Nothing was changed. Check the server's load and disk space, and the network.")
	case errors.Is(err, context.Canceled):
		return err
	case isUnavailable(err):
		return explain("cannot be reached", "Check that PostgreSQL runs at the address in state.url, and that DNS and firewall allow the connection.")
	}
	return err
}

// isUnavailable reports whether there is no connection or it broke. Then another attempt may succeed.
func isUnavailable(err error) bool {
	if pgErr, ok := errors.AsType[*pgconn.PgError](err); ok {
		return slices.Contains([]string{
			pgerrcode.AdminShutdown, pgerrcode.CrashShutdown, pgerrcode.CannotConnectNow, pgerrcode.TooManyConnections,
		}, pgErr.Code)
	}
	if pgconn.Timeout(err) {
		return false
	}
	_, isNetwork := errors.AsType[net.Error](err) // includes refused and reset connections
	isClosed := errors.Is(err, pgconn.ErrConnClosed) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
	return isNetwork || isClosed || pgconn.SafeToRetry(err)
}

// canRetry reports whether the same transaction may succeed if it is repeated. It implies that nothing was committed.
func canRetry(err error) bool {
	code := connect.SQLState(err)
	return code == pgerrcode.SerializationFailure || code == pgerrcode.DeadlockDetected || isUnavailable(err)
}
