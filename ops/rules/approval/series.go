package approval

import (
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// SeriesCommand requests a series: one approval for many statements that change rows. The request is Running as long as its requester may
// request statements within the approved limits.
const SeriesCommand = "series"

// SeriesArg is the argument with which a statement names its series.
const SeriesArg = "series"

// ErrSeriesTimeOver means that a series has no time left for another statement.
var ErrSeriesTimeOver = errors.New("the time of the series is over")

// SeriesID returns the series whose approvals count for this request; 0 if it needs its own.
func (r Request) SeriesID() RequestID { return FindSeriesID(ops.ParseCommandCall(r.EncodedCall)) }

// FindSeriesID returns the series that a command names; 0 if it names none.
func FindSeriesID(call ops.CommandCall) RequestID {
	text, _ := call.Args[SeriesArg].(string)
	id, _ := strconv.ParseInt(strings.TrimPrefix(text, "#"), 10, 64)
	return RequestID(id)
}

// SeriesEnd returns the time at which a running series ends at the latest.
func (r Request) SeriesEnd() time.Time {
	minutes, _ := ops.ParseCommandCall(r.EncodedCall).Args["minutes"].(int)
	return r.StartedAt.Add(time.Duration(minutes) * time.Minute)
}

// IsOpenSeries reports whether a request is a series that still covers statements.
func (r Request) IsOpenSeries() bool {
	return r.Command == SeriesCommand && r.State == Running && r.Cancellation == nil
}

// StopAtLimit ends a running series whose time is over.
func (r Request) StopAtLimit(reason string, now time.Time) (Transition, error) {
	if !r.IsOpenSeries() {
		return Transition{}, ErrWrongState
	}
	m := r.newTransition(EventCancelRequested)
	m.After.Cancellation, m.Detail = &Cancellation{Why: sanitizeReason(reason), At: now}, "limit reached"
	return m, nil
}

// EndWithToken ends a request whose agent token a person has revoked. It returns ErrWrongState for a running change other than a
// series, because people approved it and stopping it may do harm.
func (r Request) EndWithToken(revoker ops.Person, now time.Time) (Transition, error) {
	const reason = "The token of the agent was revoked."
	v := Voter{ID: revoker.ID, Name: revoker.Name}

	var m Transition
	switch {
	case r.State == Pending || r.State == Approved:
		m = r.newPersonTransition(EventWithdrawn, v)
		m.end(Withdrawn, reason, now)
	case r.IsOpenSeries():
		m = r.newPersonTransition(EventCancelRequested, v)
		m.After.Cancellation = &Cancellation{By: v.ID, Why: reason, At: now}
	default:
		return Transition{}, ErrWrongState
	}
	m.Detail = "token revoked"
	return m, nil
}

// RunsBesideOthers reports whether a request neither waits for another change on its database nor lets others wait. The unique index
// requests_running of the state database has the same list.
func RunsBesideOthers(command string) bool {
	return OnlyEndsSession(command) || command == SeriesCommand
}
