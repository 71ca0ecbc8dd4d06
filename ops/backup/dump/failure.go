package dump

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/clients"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// explainFailure explains for people why there is no backup, and which files remain. If err contains several errors,
// the first known one counts.
func (b *backupRun) explainFailure(ctx context.Context, err error) error {
	explained := b.explainCause(ctx, err)
	if len(explained.Message) > 0 && b.preflight != nil && len(b.preflight.faults) == 0 {
		explained.Message += " " + b.describeLeftovers(err)
	}
	if ctx.Err() == nil && b.isTemporary(err) {
		explained.Cause = errors.Join(ops.ErrUnavailable, explained.Cause)
	}
	return explained
}

// isTemporary reports whether a connection or a lock has ended the backup, so that a later attempt may succeed.
func (b *backupRun) isTemporary(err error) bool {
	if failure, hasProgramFailed := errors.AsType[*clients.Failure](err); hasProgramFailed {
		return b.isConflict(err) || b.hasWaitedForLocks() || hasLostConnection(failure)
	}
	if faults, isList := errors.AsType[Faults](err); isList {
		return slices.ContainsFunc(faults, func(fault *ops.Error) bool { return b.isTemporary(fault) })
	}

	_, hasGivenWay := errors.AsType[blockingError](err)
	isLocked := errors.Is(err, errLockTimeout) || connect.SQLState(err) == pgerrcode.LockNotAvailable
	isSilent := errors.Is(err, errServerSilent) || errors.Is(err, errStoreStalled) || errors.Is(err, context.DeadlineExceeded)
	isLost := errors.Is(err, errLockSessionLost) || IsConnectionLost(err)
	return hasGivenWay || isLocked || isSilent || isLost || b.isConflict(err)
}

func (b *backupRun) describeLeftovers(err error) string {
	if leftover, hasFiles := errors.AsType[leftoverFilesError](err); hasFiles {
		return "dbbot will delete these remains in " + b.options.Store.Location() + " at its next start: " + leftover.names + "."
	}
	return "Nothing was stored."
}

func (b *backupRun) explainCause(ctx context.Context, err error) *ops.Error {
	name := b.options.printableName()
	fault := &ops.Error{Message: "The backup of " + name + " failed: " + formatReason(err), Hint: hintForSQLState(err), Cause: err}
	failure, hasProgramFailed := errors.AsType[*clients.Failure](err)
	store, isStoreError := errors.AsType[storeError](err)
	shown, isExplained := errors.AsType[*ops.Error](err)
	damage, isDamaged := errors.AsType[damagedArchiveError](err)
	blocking, hasGivenWay := errors.AsType[blockingError](err)
	changed, haveTablesChanged := errors.AsType[changedTablesError](err)
	switch {
	case errors.Is(err, errStoreStalled):
		fault.Message = fmt.Sprintf("The backup of %s failed: the store %s accepted no data for %s.",
			name, b.options.Store.Location(), b.timeouts.storeStall)
		fault.Hint = "Check the store and the network, then try again."
	case errors.Is(err, errServerSilent):
		fault.Message = "The backup of " + name + " failed: the server sent no data for " + b.timeouts.serverSilence.String() + "."
		fault.Hint = "Check the server: /db status"
	case errors.Is(err, errTooLong):
		fault.Message = "The backup of " + name + " was cancelled after " + b.timeouts.total.String() + "."
		fault.Hint = "Use pgBackRest for a database of this size."
	case ctx.Err() != nil:
		fault.Message = "The backup of " + name + " was cancelled."
		fault.Hint = ""
		fault.Cause = errors.Join(context.Cause(ctx), err)
	case hasGivenWay:
		fault.Message = fmt.Sprintf("The backup of %s gave way, because other sessions waited %s for its locks. The first was %s.",
			name, ops.Duration(b.timeouts.blocking), blocking.waiter)
		fault.Hint = "Take backups at a time without TRUNCATE or ALTER TABLE."
	case haveTablesChanged:
		fault.Message = "Somebody emptied or changed tables of " + name + " while the backup began: " + changed.Error() + "."
		fault.Hint = "Take backups at a time without TRUNCATE or ALTER TABLE."
	case isStoreError:
		fault.Message = "The store " + b.options.Store.Location() + " refused the backup of " + name + "."
		return addStoreReason(fault, store.error)
	case connect.SQLState(err) == pgerrcode.LockNotAvailable:
		b.explainLockTimeout(fault)
	case hasProgramFailed:
		b.explainProgramFailure(fault, failure)
	case isDamaged:
		fault.Message = "pg_dump reported success, but the backup is damaged: " + damage.Error() + "."
		fault.Hint = "Try again. If it fails again, check the server's log."
	case isExplained:
		copied := *shown
		copied.Cause = err
		return &copied
	case errors.Is(err, errLockSessionLost), IsConnectionLost(err):
		fault.Message = "The connection to " + name + " was lost during the backup."
		fault.Hint = "Was the server restarted? Try again: /db backup now."
	}
	return fault
}

// addStoreReason completes a fault with the store's own explanation, if err has one.
func addStoreReason(fault *ops.Error, err error) *ops.Error {
	if reason, ok := errors.AsType[*ops.Error](err); ok {
		fault.Message = strings.TrimSuffix(fault.Message, ".") + ": " + reason.Message
		fault.Hint = reason.Hint
	}
	return fault
}

func (b *backupRun) explainLockTimeout(fault *ops.Error) {
	fault.Message = "A table of " + b.options.printableName() + " stayed locked for " + ops.Duration(b.timeouts.tableLocks).String() +
		", so the backup was ended."
	fault.Hint = "See who holds the lock: /db locks"
	if b.lockHolder != "" {
		fault.Message = strings.TrimSuffix(fault.Message, ".") + ": " + b.lockHolder + " has it."
	}
}

// explainProgramFailure explains the failure of a client program with its own messages. The programs report in English here,
// but the server's messages have the language of lc_messages. Only names and statements in them can be recognized.
func (b *backupRun) explainProgramFailure(fault *ops.Error, failure *clients.Failure) {
	output := strings.Join(failure.StderrTail, "\n")
	fault.Hint = ""
	switch {
	case strings.Contains(output, locksSetting):
		fault.Message = "The server has too few locks for all tables of " + b.options.printableName() + " at once."
		fault.Hint = moreLocksHint
	case strings.Contains(output, "LOCK TABLE") && b.hasWaitedForLocks():
		b.explainLockTimeout(fault)
	case b.isConflict(failure):
		fault.Message = "Somebody changed or dropped tables of " + b.options.printableName() + " while the backup began. " +
			failure.Program + ": " + strings.TrimSuffix(ops.RedactedExcerpt(failure.FirstErrorOrLastLine()), ".") + "."
		fault.Hint = "Try again when the change has ended: /db backup now."
	case hasLostConnection(failure):
		fault.Message = "The connection to " + b.options.printableName() + " was lost during the backup."
		fault.Hint = "Was the server restarted? Try again: /db backup now."
	case failure.Signal != 0:
		fault.Message = failure.Program + " was killed by the signal " + failure.Signal.String() + "."
		fault.Hint = "Check the memory of dbbot's machine, then try again: /db backup now."
	case failure.FirstErrorOrLastLine() != "":
		fault.Message = failure.Program + " failed: " + strings.TrimSuffix(ops.RedactedExcerpt(failure.FirstErrorOrLastLine()), ".") + "."
		if _, serverMessage, hasServerMessage := strings.Cut(output, "Error message from server: "); hasServerMessage {
			serverMessage, _, _ = strings.Cut(serverMessage, "\n")
			fault.Message += " Server message: " + strings.TrimSuffix(ops.RedactedExcerpt(serverMessage), ".") + "."
			// The path of a table's file is the same in any language.
			if strings.Contains(serverMessage, "pg_toast_") || strings.Contains(serverMessage, "base/") {
				fault.Hint = damagedDataHint
			}
		}
	}
}

// connectionMessages are parts of the messages that the programs show if the server or the network is gone.
var connectionMessages = []string{
	"server closed the connection", "connection to server was lost", "terminating connection", "could not receive data from server",
	"SSL SYSCALL error", "SSL connection has been closed", "unexpected eof while reading",
	"Is the server running", "the database system is", "timeout expired",
}

func hasLostConnection(failure *clients.Failure) bool {
	output := strings.Join(failure.StderrTail, "\n")
	return slices.ContainsFunc(connectionMessages, func(part string) bool { return strings.Contains(output, part) })
}

// conflictMessages are parts of messages that PostgreSQL does not translate. pg_dump shows them if somebody has dropped or locked something that
// it was about to read.
var conflictMessages = []string{
	"LOCK TABLE", "could not obtain lock on relation", "could not open relation with OID",
	"cache lookup failed", "last_value, is_called",
}

// isConflict reports whether the backup failed because somebody changed or dropped a table at the same time, so that another attempt can succeed.
func (b *backupRun) isConflict(err error) bool {
	if _, haveTablesChanged := errors.AsType[changedTablesError](err); haveTablesChanged {
		return true
	}
	failure, hasProgramFailed := errors.AsType[*clients.Failure](err)
	if !hasProgramFailed || failure.Signal != 0 || b.hasWaitedForLocks() || hasLostConnection(failure) {
		return false
	}
	output := strings.Join(failure.StderrTail, "\n")
	return !strings.Contains(output, locksSetting) && slices.ContainsFunc(conflictMessages, func(part string) bool { return strings.Contains(output, part) })
}

// hasWaitedForLocks reports whether pg_dump has run long enough to give up waiting for a lock.
func (b *backupRun) hasWaitedForLocks() bool {
	return b.lockHolder != "" && time.Since(b.dumpStarted) >= b.timeouts.tableLocks
}

// formatReason formats the reason of a failure as the end of a sentence, in the words of PostgreSQL or the operating
// system.
func formatReason(err error) string {
	serverError, isServerError := errors.AsType[*pgconn.PgError](err)
	if !isServerError {
		return strings.TrimSuffix(ops.RedactedExcerpt(err.Error()), ".") + "."
	}
	return strings.TrimSuffix(ops.RedactedExcerpt(serverError.Message), ".") + " (" + serverError.Code + ")."
}

const damagedDataHint = "The server's data may be damaged. Check its log, and keep the last good backup."

// locksSetting limits how many tables a transaction can lock, and the server's memory for locks.
const (
	locksSetting  = "max_locks_per_transaction"
	moreLocksHint = "Raise max_locks_per_transaction until its product with max_connections exceeds the number of tables. Then restart the server."
)

func hintForSQLState(err error) string {
	serverError, _ := errors.AsType[*pgconn.PgError](err)
	switch {
	case serverError == nil:
		return ""
	case serverError.Code == pgerrcode.OutOfMemory && strings.Contains(serverError.Hint, locksSetting):
		return moreLocksHint
	case serverError.Code == pgerrcode.InsufficientPrivilege:
		return "See which rights the role of backup_url lacks: /db setup"
	case strings.HasPrefix(serverError.Code, "53"):
		return "The server lacks memory, disk space or connections. Free some, then try again."
	case strings.HasPrefix(serverError.Code, "XX"):
		return damagedDataHint
	}
	return ""
}

// IsConnectionLost reports whether a session ended without a request from dbbot.
func IsConnectionLost(err error) bool {
	code := connect.SQLState(err)
	_, isNetworkError := errors.AsType[*net.OpError](err)
	isEOF := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
	return isNetworkError || isEOF || strings.HasPrefix(code, "57P") || strings.HasPrefix(code, "08")
}
