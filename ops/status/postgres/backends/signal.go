package backends

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/ask"
)

const (
	// signalTimeout limits how long dbbot waits for the effect of a signal. PostgreSQL rolls back quickly, but a process that
	// hangs on a disk does not react.
	signalTimeout = 10 * time.Second
	// earlierSignalTimeout limits the wait for the effect of a signal that may have been sent before. Such a signal takes
	// effect within a second, or only when a hanging process continues.
	earlierSignalTimeout = 2 * time.Second
	// firstCheckInterval and maxCheckInterval are the first and the longest time between two checks.
	firstCheckInterval = 20 * time.Millisecond
	maxCheckInterval   = 500 * time.Millisecond
)

type Signal string

// The two signals. Each is the middle of the name of PostgreSQL's function: pg_cancel_backend, pg_terminate_backend.
const (
	CancelQuery      Signal = "cancel"
	TerminateSession Signal = "terminate"
)

// signalEffects completes the sentence "Session 1 was asked to …".
var signalEffects = map[Signal]string{CancelQuery: "stop its query", TerminateSession: "end"}

// SignalTarget identifies the session and the work that a signal is for. The signal must not reach another session that has
// got the same pid since, or a later query of the same session.
type SignalTarget struct {
	Signal       Signal
	SystemID     string // identifier of the PostgreSQL cluster
	Database     string // name of the database in the cluster
	PID          int
	SessionStart time.Time
	WorkStart    *time.Time // start of the query to cancel, or of the open transaction of a session to terminate; nil if there is none
	IdleSince    *time.Time // if set, the client's other sessions that have been idle since then are terminated too

	// Purpose is what the signal may end. A session that has got another one since is not signalled.
	Purpose postgres.Purpose
}

// SignalTarget returns the target for a signal to this session as it is now. Call it only if SignalRefusal returns nil.
func (b Backend) SignalTarget(s Signal) SignalTarget {
	return SignalTarget{
		Signal: s, SystemID: b.SystemID, Database: b.Database, PID: b.PID, SessionStart: *b.SessionStart, WorkStart: b.signalledWorkStart(s),
		Purpose: s.FindEndedPurpose(b.Purpose),
	}
}

// FindEndedPurpose returns the purpose of a session if the signal would end it. After a cancelled query, a session
// keeps its channels and its own locks.
func (s Signal) FindEndedPurpose(purpose postgres.Purpose) postgres.Purpose {
	if s == CancelQuery && purpose != postgres.AdvisoryWaiter {
		return ""
	}
	return purpose
}

// signalledWorkStart returns the start of the query or transaction that the signal would end.
func (b Backend) signalledWorkStart(s Signal) *time.Time {
	switch {
	case s == TerminateSession:
		return b.TransactionStart
	case b.State == "active":
		return b.QueryStart
	}
	return nil
}

type TargetState string

// The states of a target.
const (
	TargetRunning  TargetState = "there" // it still runs
	SessionEnded   TargetState = "gone"
	WorkEnded      TargetState = "over"      // the session exists, but the query or transaction has ended
	TargetReplaced TargetState = "elsewhere" // the configured URL leads to another server or database now
)

// isSettled reports whether the signal has had its effect, so that waiting makes no sense. WorkEnded does not settle
// TerminateSession, because the transaction of a terminated session ends a moment before the session.
func (s SignalTarget) isSettled(state TargetState) bool {
	return state == SessionEnded || state == TargetReplaced || state == WorkEnded && s.Signal == CancelQuery
}

// stateIn compares the target with the session that has its pid now.
func (s SignalTarget) stateIn(b Backend) TargetState {
	isOtherSession := b.SessionStart != nil && !b.SessionStart.Equal(s.SessionStart)
	switch {
	case b.SystemID != s.SystemID || b.Database != s.Database:
		return TargetReplaced
	case b.PID == 0 || isOtherSession:
		return SessionEnded
	case !isSameTime(b.signalledWorkStart(s.Signal), s.WorkStart):
		return WorkEnded
	}
	return TargetRunning
}

func isSameTime(a, b *time.Time) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Equal(*b)
}

// AwaitTargetState finds out what has become of a target. It waits a moment for the effect of an earlier signal, because a dbbot process
// that has ended since may have sent one.
func (s *Signaller) AwaitTargetState(ctx context.Context, name string, target SignalTarget) (TargetState, error) {
	ctx, d, end, err := s.beginOperation(ctx, name)
	if err != nil {
		return "", err
	}
	defer end()
	return awaitSettled(ctx, d, target, earlierSignalTimeout)
}

// SignalSession sends the signal and waits for its effect. It calls onSent once the signal may have been sent. Errors are *ops.Error.
// ops.ErrOutcomeUnclear means that the signal may have been sent, and the target still runs or cannot be seen. With any other error
// nothing has happened. SignalSession continues for a moment after ctx has ended, to report the true result.
func (s *Signaller) SignalSession(ctx context.Context, name string, target SignalTarget, onSent func()) (TargetState, error) {
	ctx, d, end, err := s.beginOperation(ctx, name)
	if err != nil {
		return "", err
	}
	defer end()
	conn, b, err := readSignallableBackend(ctx, d, target.PID)
	if err != nil {
		return "", err
	}
	state := target.stateIn(b)
	if state != TargetRunning {
		return state, missedTargetError(target, state)
	}
	if refusal := b.SignalRefusal(target.Signal); refusal != nil {
		return TargetRunning, refusal
	}
	if purpose := target.Signal.FindEndedPurpose(b.Purpose); purpose != "" && purpose != target.Purpose {
		return TargetRunning, &ops.Error{
			Message: fmt.Sprintf("Session %d now %s, so dbbot left it alone.", b.PID, purpose.Describe()),
			Hint:    fmt.Sprintf("To do it anyway, type /db %s %d", target.Signal, b.PID),
		}
	}
	if err := ctx.Err(); err != nil {
		return TargetRunning, &ops.Error{Message: "It stopped before dbbot sent anything.", Cause: err}
	}
	isFound, err := sendSignal(ctx, conn, target)
	if !isFound && err == nil {
		return WorkEnded, missedTargetError(target, WorkEnded)
	}
	if err != nil && !errors.Is(err, ops.ErrUnavailable) {
		return TargetRunning, err
	}
	onSent()
	return awaitSignalEffect(ctx, d, target)
}

// sendSignal sends the signal if the target still runs, and reports whether it does. After an ops.ErrUnavailable, the signal may
// have been sent or not.
func sendSignal(ctx context.Context, conn *ask.Conn, target SignalTarget) (isFound bool, err error) {
	var answer postgres.Reading[struct {
		Found int
		Sent  bool
	}]
	q := postgres.QueryInto("signal", &answer).WithArgs(strconv.Itoa(target.PID), target.SessionStart.Format(time.RFC3339Nano))
	q = q.WithRawArgs(formatTimeArg(target.WorkStart), []byte(target.Database), []byte(target.SystemID), []byte(target.Signal),
		formatTimeArg(target.IdleSince), []byte(target.Purpose))
	err = runQueriesOn(ctx, conn, q)
	switch {
	case err != nil:
		return false, err
	case answer.Fault != nil && connect.SQLState(answer.Fault) == pgerrcode.InsufficientPrivilege:
		return true, &ops.Error{
			Message: fmt.Sprintf("Role %s has no permission to end session %d.", postgres.PrintableIdent(conn.Driver.User), target.PID),
			Hint:    postgres.GrantSignalSQL(conn.Driver.User), Cause: answer.Fault.Cause,
		}
	case answer.Fault != nil:
		return true, answer.Fault
	case answer.Value.Found > 0 && !answer.Value.Sent:
		return true, &ops.Error{
			Message: fmt.Sprintf("PostgreSQL could not end session %d.", target.PID),
			Hint:    "It probably ended at the same moment. Check again.",
		}
	}
	return answer.Value.Found > 0, nil
}

func formatTimeArg(t *time.Time) []byte {
	if t == nil {
		return nil
	}
	return []byte(t.Format(time.RFC3339Nano))
}

// awaitSignalEffect waits for the effect of a signal that was sent, or may have been. It also does so if ctx is cancelled: the
// signal cannot be taken back, and the caller must learn the result.
func awaitSignalEffect(ctx context.Context, d *ask.Database, target SignalTarget) (TargetState, error) {
	state, err := awaitSettled(ctx, d, target, signalTimeout)
	if ctx.Err() != nil && !target.isSettled(state) {
		state, err = awaitSettled(context.WithoutCancel(ctx), d, target, earlierSignalTimeout)
	}
	switch {
	case err != nil || state == TargetReplaced:
		return state, &ops.Error{
			Message: fmt.Sprintf("dbbot asked session %d to %s, then the database stopped answering.", target.PID, signalEffects[target.Signal]),
			Hint:    "When the database answers again, check whether the session still exists.", Cause: errors.Join(ops.ErrOutcomeUnclear, err),
		}
	case !target.isSettled(state):
		return state, &ops.Error{
			Message: fmt.Sprintf("dbbot asked session %d to %s, but it has not done so within %s.",
				target.PID, signalEffects[target.Signal], ops.Duration(signalTimeout)),
			Hint: "Its process may hang on a disk or on the network. Check the server's log and its machine.", Cause: ops.ErrOutcomeUnclear,
		}
	}
	return state, nil
}

// awaitSettled checks the target until its state is settled or the time is over. It returns the last known state, and an error only if
// it never saw the target.
func awaitSettled(ctx context.Context, d *ask.Database, target SignalTarget, timeout time.Duration) (state TargetState, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for check := 0; ; check++ {
		b, err := readBackend(ctx, d.Reader, target.PID)
		if err == nil {
			state = target.stateIn(b)
			if target.isSettled(state) {
				return state, nil
			}
		}
		isTimeOver := !ops.Sleep(ctx, ops.Backoff(firstCheckInterval, maxCheckInterval, check))
		switch {
		case isTimeOver && state != "":
			return state, nil
		case isTimeOver:
			return "", err
		}
	}
}

func missedTargetError(target SignalTarget, state TargetState) *ops.Error {
	session := fmt.Sprintf("Session %d", target.PID)
	switch {
	case state == TargetReplaced:
		return &ops.Error{
			Message: "A different server or database now answers at this address.",
			Hint:    "Find out who moved it, then request this again.",
		}
	case state == SessionEnded:
		return &ops.Error{Message: session + " has already ended.", Hint: "Nothing needs to be done."}
	case target.Signal == CancelQuery:
		return &ops.Error{Message: fmt.Sprintf("The query of session %d has already ended.", target.PID), Hint: "Nothing needs to be done."}
	}
	return &ops.Error{
		Message: session + " is now in a different transaction.",
		Hint:    "Check whether it still blocks others, then request this again.",
	}
}

// SignalRefusal explains why the session cannot be ended, or its query cannot be cancelled. It returns nil if that is
// possible.
func (b Backend) SignalRefusal(s Signal) *ops.Error {
	session := fmt.Sprintf("Session %d", b.PID)
	switch {
	case !b.InThisDatabase:
		return &ops.Error{
			Message: session + " is not connected to this database.",
			Hint:    "Name the database of that session. /db locks shows who blocks whom in each database.",
		}
	case b.IsDbbot:
		return &ops.Error{Message: session + " is dbbot's own.", Hint: "To cancel its work, use the card's Cancel button: /db requests"}
	case b.BackendType == "parallel worker" && b.LeaderPID != 0:
		return &ops.Error{
			Message: fmt.Sprintf("%s is a worker of session %d.", session, b.LeaderPID),
			Hint:    fmt.Sprintf("Name session %d instead. Its workers end with it.", b.LeaderPID),
		}
	case b.BackendType == "walsender":
		return &ops.Error{Message: session + " sends WAL to a replica.", Hint: "Stop the replica or the subscription at the other end."}
	case b.PreventsWraparound:
		return &ops.Error{
			Message: session + " is an autovacuum that prevents transaction id wraparound.",
			Hint:    "PostgreSQL would start it again at once. Let it finish.",
		}
	case b.BackendType != "client backend" && b.BackendType != "autovacuum worker" && b.BackendType != "":
		return &ops.Error{
			Message: fmt.Sprintf("%s is part of the server: %s.", session, ops.PrintableName(b.BackendType)),
			Hint:    "dbbot can only end client sessions.",
		}
	case !b.MaySignal && b.BackendType == "autovacuum worker":
		return &ops.Error{
			Message: fmt.Sprintf("%s is an autovacuum, and dbbot's role %s is not a superuser.", session, postgres.PrintableIdent(b.Role)),
			Hint:    "Autovacuum stops by itself when another session needs the table.",
		}
	case !b.MaySignal && b.Superuser:
		return &ops.Error{
			Message: fmt.Sprintf("%s belongs to a superuser, and dbbot's role %s is not one.", session, postgres.PrintableIdent(b.Role)),
			Hint:    fmt.Sprintf("A superuser can end it: SELECT pg_%s_backend(%d);", s, b.PID),
		}
	case !b.MaySignal:
		return &ops.Error{
			Message: fmt.Sprintf("dbbot's role %s has no permission to end sessions of other roles.", postgres.PrintableIdent(b.Role)),
			Hint:    postgres.GrantSignalSQL(b.Role),
		}
	case b.SessionStart == nil:
		return &ops.Error{
			Message: fmt.Sprintf("dbbot's role %s cannot see enough of %s to identify it safely.", postgres.PrintableIdent(b.Role), session),
			Hint:    postgres.GrantMonitorSQL(b.Role),
		}
	case s == CancelQuery && b.State != "active":
		return &ops.Error{Message: session + " is not running a query now.", Hint: fmt.Sprintf("To end the session: /db terminate %d", b.PID)}
	}
	return nil
}
