package query

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

var (
	// ErrStatement is the cause of errors about the statement itself. Their messages can quote its constants, and values
	// of rows, so they belong in no log.
	ErrStatement = errors.New("the statement was refused or failed")
	// ErrNotGranted is an ErrStatement about columns that Service.PlanGrants would grant.
	ErrNotGranted = fmt.Errorf("%w: a column is not granted yet", ErrStatement)
)

// PostgreSQL's error codes.
const (
	insufficientPrivilege = "42501"
	undefinedColumn       = "42703"
	undefinedTable        = "42P01"
	lockNotAvailable      = "55P03"
	queryCanceled         = "57014"
)

const (
	maxErrorRunes = 300
	quotingHint   = `Names with capital letters need double quotes, and values single quotes: SELECT * FROM "User" WHERE name = 'Ana'`
)

func statementError(message, hint string) *ops.Error {
	return &ops.Error{Message: message, Hint: hint, Cause: ErrStatement}
}

func (d Database) timeoutError() *ops.Error {
	return &ops.Error{
		Message: fmt.Sprintf("The query did not finish within its limit of %s.", ops.Duration(d.timeout())),
		Hint:    "Add a condition on a column with an index. /db explain with the statement shows why it is slow.",
	}
}

func (d Database) slowCheckError() *ops.Error {
	return &ops.Error{
		Message: "dbbot's own safety check took too long on " + ops.PrintableName(d.Name) + ", so your statement did not start.",
		Hint:    "Try again. /db status shows whether the server is overloaded.", Cause: ops.ErrUnavailable,
	}
}

func (d Database) busyError(cause error) *ops.Error {
	return &ops.Error{
		Message: "dbbot runs one query at a time on " + ops.PrintableName(d.Name) + ", and the earlier ones took too long.",
		Hint:    "Try again.", Cause: fmt.Errorf("%w: %s", ops.ErrUnavailable, cause.Error()),
	}
}

func (s *session) explainError(err error) error {
	if explained, ok := errors.AsType[*ops.Error](err); ok {
		return explained
	}
	if _, isTooLarge := errors.AsType[*pgproto3.ExceededMaxBodyLenErr](err); isTooLarge {
		if s.exportWriter != nil {
			return ErrExportTooLarge
		}
		return statementError(fmt.Sprintf("One row has more than %s.", ops.Bytes(maxMessageBytes)), "Select fewer columns.")
	}

	serverError, isFromServer := errors.AsType[*pgconn.PgError](err)
	switch {
	case errors.Is(err, context.DeadlineExceeded), isFromServer && serverError.Code == queryCanceled:
		return s.timeoutError()
	case !isFromServer:
		return &ops.Error{Message: "The connection to " + ops.PrintableName(s.Name) + " ended.", Hint: "Try again.", Cause: err}
	case serverError.Code == lockNotAvailable:
		return statementError("A table of this query is locked, for example by a migration.", "Try again, or see /db locks.")
	case serverError.Routine == rowSecurityRoutine && len(s.closedTables) > 0:
		return s.explainRowSecurity(s.closedTables[0])
	case serverError.Code == insufficientPrivilege, serverError.Code == undefinedColumn:
		if explained := s.explainUnreadableColumns(serverError.Code == insufficientPrivilege); explained != nil {
			return explained
		}
	}

	message := fmt.Sprintf("PostgreSQL says: %s (%s).", ops.Printable(serverError.Message, maxErrorRunes), serverError.Code)
	if serverError.Code == undefinedTable || serverError.Code == undefinedColumn {
		return s.explainUnknownName(message, serverError.Code == undefinedColumn)
	}
	return statementError(message, ops.Printable(serverError.Hint, maxErrorRunes))
}

// explainUnreadableColumns names the hidden or ungranted columns that the statement uses, because PostgreSQL only says
// "permission denied for table". It returns nil if there are none.
func (s *session) explainUnreadableColumns(wasDenied bool) *ops.Error {
	names := findColumnUses(s.statement.tree).names
	isUsed := func(column string) bool { return slices.Contains(names, column) }
	for _, table := range s.tables {
		name := ops.PrintableName(table.DisplayName())
		if used := ops.Filter(table.HiddenColumns(), isUsed); len(used) > 0 {
			return statementError("The column "+name+"."+ops.PrintableName(used[0])+" is hidden.", "Leave it out, also in conditions.")
		}

		ungranted := table.UngrantedColumns()
		isClosed := wasDenied && (len(table.visibleColumns()) == 0 || !table.CanUseSchema)
		used := ops.Filter(ungranted, isUsed)
		switch {
		case len(ungranted) == 0 || table.IsCatalog || !isClosed && len(used) == 0:
		case table.IsView:
			return statementError("The view "+name+" is not granted, because a view can show hidden columns.",
				"Query its tables, or request this with /db run: GRANT SELECT ON "+ops.PrintableName(table.sqlName())+
					" TO "+sqltree.QuoteIdentifier(s.roleName()))
		case !table.IsOfApplication:
			return s.explainForeignTable(table)
		case isClosed:
			return notGrantedError("The table " + name)
		default:
			return notGrantedError("The column " + name + "." + ops.PrintableName(used[0]))
		}
	}
	return nil
}

// roleName omits the suffix that Supabase's pooler needs in the login name.
func (d Database) roleName() string {
	address, fault := connect.ParseAddress(d.URL)
	if fault != nil {
		return ""
	}
	return address.RoleName()
}

func notGrantedError(object string) *ops.Error {
	return &ops.Error{Message: object + " is not granted for queries yet.", Hint: "Request access to the new columns.", Cause: ErrNotGranted}
}
