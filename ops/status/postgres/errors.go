package postgres

import (
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/status/postgres/ask"
)

// explainQueryError explains why one query failed. Messages are half sentences, because they follow the name of a section.
func explainQueryError(q Query, server Server, err error) *ops.Error {
	if q.usesStatStatements() {
		if fault := explainStatStatementsError(q, server, err); fault != nil {
			return fault
		}
	}
	fault := &ops.Error{Cause: err}
	switch code := connect.SQLState(err); {
	case code == pgerrcode.InsufficientPrivilege:
		message, hint := explainDeniedRead(q, server, err)
		return ops.NewError(ops.Words(message), hint, err)
	case code == pgerrcode.LockNotAvailable && q.readsHistory():
		fault.Message = fmt.Sprintf("another session locks the migration table. dbbot stopped waiting after %s", ops.Duration(ask.LockTimeout))
	case code == pgerrcode.LockNotAvailable:
		fault.Message = fmt.Sprintf("another session locks a system table. dbbot stopped waiting after %s", ops.Duration(ask.LockTimeout))
	case code == pgerrcode.QueryCanceled:
		fault.Message = fmt.Sprintf("took longer than %s", ops.Duration(max(q.timeout, ask.StatementTimeout)))
	case code == pgerrcode.SerializationFailure: // in a read-only transaction, this happens only on a replica
		fault.Message, fault.Hint = "cancelled, because the replica had to replay a change of the same data", "Refresh to try again."
	default:
		fault.Message = "PostgreSQL returned an error (SQLSTATE " + code + ")"
		fault.Hint = "Check dbbot's log for its message."
	}
	return fault
}

// explainStatStatementsError explains the errors that only queries of pg_stat_statements have. It returns nil for all others.
func explainStatStatementsError(q Query, server Server, err error) *ops.Error {
	outdated := ops.NewError(ops.Words("pg_stat_statements is older than the server"),
		ops.SQL("ALTER EXTENSION pg_stat_statements UPDATE"), err)
	if ask.IsUndefined(err) {
		if strings.Contains(err.Error(), "pg_stat_statements_info") { // versions before 1.9 have no such view
			return outdated
		}
		err = fmt.Errorf("%w: %w", ErrNoStatStatements, err)
	}
	if errors.Is(err, ErrNoStatStatements) {
		hint := ops.SQL("CREATE EXTENSION pg_stat_statements")
		if !server.LoadsStatStatements {
			hint = ops.Textf("Add pg_stat_statements to shared_preload_libraries, restart, then %v", hint)
		}
		return ops.NewError(ops.Words("pg_stat_statements is not installed in this database"), hint, err)
	}
	fault := &ops.Error{Cause: err}
	switch connect.SQLState(err) {
	case pgerrcode.ObjectNotInPrerequisiteState:
		fault.Message = "pg_stat_statements is installed, but the server has not loaded it"
		fault.Hint = "Add pg_stat_statements to shared_preload_libraries and restart PostgreSQL."
	case pgerrcode.InsufficientPrivilege:
		if systemObjectName.MatchString(err.Error()) { // the denied object is not the schema of pg_stat_statements
			return nil
		}
		grant := usageOnStatStatements.grantSQL(server.User, ops.PrintableName(q.sentFor.StatStatementsSchema))
		return ops.NewError(ops.Words("pg_stat_statements is in a schema that dbbot has no permission to use"),
			ops.SQL(grant), err)
	case pgerrcode.UndefinedColumn:
		return outdated
	case pgerrcode.CharacterNotInRepertoire, pgerrcode.UntranslatableCharacter:
		const message = "another database has a statement with characters that this database's encoding lacks, " +
			"so pg_stat_statements returns no texts"
		hint := ops.Textf("%v deletes all statistics. It helps until such a statement runs again.",
			ops.SQL("SELECT pg_stat_statements_reset()"))
		return ops.NewError(ops.Words(message), hint, err)
	default:
		return nil
	}
	return fault
}

// PrintableIdent quotes a role name for SQL and makes it safe to show.
func PrintableIdent(role string) string { return ops.PrintableName(connect.QuoteIdent(role)) }

var (
	// ErrNotQueried is the cause if dbbot stopped waiting while the server still had time. Its state is unknown.
	ErrNotQueried = ask.ErrNotQueried
	// ErrNoStatStatements is the cause if a database has no pg_stat_statements, which is no problem.
	ErrNoStatStatements = ask.ErrNoStatStatements
)
