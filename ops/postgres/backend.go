package postgres

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/ask"
)

// backendReadTimeout limits the reading of one session. It is longer than the answer timeout, because a running status read may
// still use the connection, and that read is slow during an incident.
const backendReadTimeout = 5 * time.Second

// Backend is one session, with everything that a plan to end it or to cancel its query needs.
type Backend struct {
	SystemID string `json:"System"` // identifier of the PostgreSQL cluster
	Database string // name of the database in the cluster
	Role     string // the role as which dbbot reads the session, and would signal it

	PID                int           `json:"pid"`
	InThisDatabase     bool          `json:"here"` // it is connected to this database
	IsDbbot            bool          `json:"own"`  // it belongs to dbbot: to this process or to another one
	BackendType        string        `json:"kind"` // "client backend", "autovacuum worker" …
	LeaderPID          int           `json:"leader"`
	SessionStart       *time.Time    `json:"started"`     // nil if dbbot's role may not see it
	TransactionStart   *time.Time    `json:"transaction"` // nil if no transaction is open
	QueryStart         *time.Time    `json:"query_start"`
	StateChange        *time.Time    `json:"state_change"`
	User               string        `json:"user"`
	Superuser          bool          `json:"superuser"`
	Application        string        `json:"application"`
	ClientAddress      string        `json:"client"` // address, or "a socket"; empty if dbbot's role may not see it
	State              string        `json:"state"`
	WaitEventType      string        `json:"wait"`
	Query              NormalizedSQL `json:"query"`
	PreventsWraparound bool          `json:"wraparound"` // an autovacuum that prevents the server from running out of transaction ids
	MaySignal          bool          `json:"signal"`     // Role may send it a signal

	Blocked      []LockWait // sessions that wait for it, directly or indirectly, the longest wait first
	BlockedFault *ops.Error `json:"Unseen"` // why Blocked is unknown; nil if Blocked is valid
}

// ReadBackend reads one session of a database over url. If the role of url may not signal the session, Backend also tries the role
// of migrate_url. found is false if no session has this pid. Errors are *ops.Error; they wrap ops.ErrUnavailable if the
// database did not answer.
func (r *Reader) ReadBackend(ctx context.Context, name string, pid int) (b Backend, found bool, err error) {
	ctx, d, end, err := r.beginOperation(ctx, name)
	if err != nil {
		return Backend{}, false, err
	}
	defer end()
	_, b, err = d.readSignallableBackend(ctx, pid)
	return b, b.PID != 0, err
}

// beginOperation registers an operation, which Close cancels and waits for. The caller must call the returned function at the
// end.
func (r *Reader) beginOperation(ctx context.Context, name string) (_ context.Context, _ *database, endOperation func(), _ error) {
	d, known := r.databases[name]
	if !known {
		return ctx, nil, nil, unknownDatabaseError(name)
	}
	ctx, end := r.client.BeginOperation(ctx)
	return ctx, d, end, nil
}

// readSignallableBackend reads a session and returns the connection whose role may signal it. If neither role may, it returns
// the connection of url.
func (d *database) readSignallableBackend(ctx context.Context, pid int) (*ask.Conn, Backend, error) {
	b, err := d.readBackend(ctx, d.conns.Reader, pid)
	if err != nil || b.PID == 0 || b.canSignal() || d.conns.Owner == nil {
		return d.conns.Reader, b, err
	}
	asOwner, err := d.readBackend(ctx, d.conns.Owner, pid)
	isSameDatabase := asOwner.SystemID == b.SystemID && asOwner.Database == b.Database
	if err == nil && asOwner.canSignal() && isSameDatabase {
		return d.conns.Owner, asOwner, nil
	}
	return d.conns.Reader, b, nil
}

// canSignal reports whether Role may signal the session. Without its start time, a signal could hit another session that has
// got the same pid since.
func (b Backend) canSignal() bool { return b.MaySignal && b.SessionStart != nil }

// readBackend reads a session over one connection. If no session has this pid, the PID of the result is 0.
func (d *database) readBackend(ctx context.Context, l *ask.Conn, pid int) (Backend, error) {
	var reading Reading[struct {
		System, Database, User string
		Backend                *Backend
	}]
	var locks Reading[Locks]
	err := runQueriesOn(ctx, l, queryInto("backend", &reading).withArgs(strconv.Itoa(pid)), queryInto("locks", &locks))
	if err == nil && reading.Fault != nil {
		err = reading.Fault
	}
	if err != nil {
		return Backend{}, err
	}
	answer := reading.Value
	b := Backend{}
	if answer.Backend != nil {
		b = *answer.Backend
		b.Blocked, b.BlockedFault = locks.Value.AllWaitersOf(pid), locks.Fault
	}
	b.SystemID, b.Database, b.Role = answer.System, answer.Database, answer.User
	b.convertTimesToUTC()
	return b, nil
}

// convertTimesToUTC makes equal times equal in JSON, whatever time zone the server uses. Plans are compared by their bytes.
func (b *Backend) convertTimesToUTC() {
	for _, t := range []*time.Time{b.SessionStart, b.TransactionStart, b.QueryStart, b.StateChange} {
		if t != nil {
			*t = t.UTC()
		}
	}
}

// runQueriesOn runs queries over one connection, in one round trip. Each query stores its own answer or fault. An error means
// that some answers are missing.
func runQueriesOn(ctx context.Context, l *ask.Conn, queries ...query) error {
	ctx, cancel := context.WithTimeout(ctx, backendReadTimeout)
	defer cancel()
	return l.RunExclusively(ctx, toAskDirectly(&Server{User: l.Driver.User}, queries...))
}

// AllWaitersOf lists the sessions that wait for a session, directly or indirectly, the longest wait first.
func (l Locks) AllWaitersOf(pid int) (waits []LockWait) {
	blocked := map[int]bool{pid: true}
	for hasGrown := true; hasGrown; {
		hasGrown = false
		for _, w := range l.Waits {
			waitsForBlocked := slices.ContainsFunc(w.BlockerPIDs, func(blocker int) bool { return blocked[blocker] })
			if waitsForBlocked && !blocked[w.PID] {
				blocked[w.PID], hasGrown = true, true
				waits = append(waits, w)
			}
		}
	}
	slices.SortStableFunc(waits, func(a, b LockWait) int { return cmp.Compare(b.Waited, a.Waited) })
	return waits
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
			Message: fmt.Sprintf("%s is an autovacuum, and dbbot's role %s is not a superuser.", session, printableIdent(b.Role)),
			Hint:    "Autovacuum stops by itself when another session needs the table.",
		}
	case !b.MaySignal && b.Superuser:
		return &ops.Error{
			Message: fmt.Sprintf("%s belongs to a superuser, and dbbot's role %s is not one.", session, printableIdent(b.Role)),
			Hint:    fmt.Sprintf("A superuser can end it: SELECT pg_%s_backend(%d);", s, b.PID),
		}
	case !b.MaySignal:
		return &ops.Error{
			Message: fmt.Sprintf("dbbot's role %s has no permission to end sessions of other roles.", printableIdent(b.Role)),
			Hint:    GrantSignalSQL(b.Role),
		}
	case b.SessionStart == nil:
		return &ops.Error{
			Message: fmt.Sprintf("dbbot's role %s cannot see enough of %s to identify it safely.", printableIdent(b.Role), session),
			Hint:    GrantMonitorSQL(b.Role),
		}
	case s == CancelQuery && b.State != "active":
		return &ops.Error{Message: session + " is not running a query now.", Hint: fmt.Sprintf("To end the session: /db terminate %d", b.PID)}
	}
	return nil
}

// VacuumBlocker is a transaction, replica or slot for which PostgreSQL keeps old row versions. VACUUM removes no row that was
// deleted after the blocker began.
type VacuumBlocker struct {
	Kind         VacuumBlockerKind `json:"kind"`
	Name         string            `json:"name"`      // pid, or the name of the prepared transaction, replica or slot
	XIDAge       int64             `json:"age"`       // in transactions
	HeldFor      ops.Duration      `json:"held"`      // since the transaction began; 0 for replicas and slots, where it is unknown
	IsUnreadSlot bool              `json:"unread"`    // a slot without a reader
	CatalogOnly  bool              `json:"catalogue"` // a logical slot: it keeps only old rows of the system catalogues
	Session      Session           `json:"session"`   // set if Kind is VacuumBlockerSession
}

type VacuumBlockerKind string

// The kinds of VacuumBlocker. With hot_standby_feedback on, a replica tells its primary which old rows its queries still read.
// The primary keeps these rows through the replica's slot, or for the replica itself if it has no slot.
const (
	VacuumBlockerSession  VacuumBlockerKind = "session"
	VacuumBlockerPrepared VacuumBlockerKind = "prepared transaction"
	VacuumBlockerReplica  VacuumBlockerKind = "replica"
	VacuumBlockerSlot     VacuumBlockerKind = "slot"
)

// minOverdueXIDAge is the age in transactions from which a blocker without a start time counts as overdue. A healthy replica
// is only a few seconds behind. The value is dbbot's own choice.
const minOverdueXIDAge = 100_000

// isOverdue reports whether the blocker has lasted longer than a transaction should, or whether VACUUM has run since it began
// on a table of late and had to leave dead rows there. tablesWithDeadRows are tables with many dead rows.
func (v VacuumBlocker) isOverdue(t Thresholds, tablesWithDeadRows []VacuumTable) bool {
	if v.HeldFor == 0 {
		return v.XIDAge >= minOverdueXIDAge || v.IsUnreadSlot && len(tablesWithDeadRows) > 0
	}
	wasVacuumedSince := func(table VacuumTable) bool { return table.SinceVacuum > 0 && table.SinceVacuum < v.HeldFor }
	return v.HeldFor >= ops.Duration(t.TransactionWarning) || slices.ContainsFunc(tablesWithDeadRows, wasVacuumedSince)
}

// describe names the blocker in words that fit into a sentence.
func (v VacuumBlocker) describe() string {
	name := ops.Printable(v.Name, maxNameLength)
	switch {
	case v.Kind == VacuumBlockerReplica:
		return "a query on the replica " + name
	case v.Kind == VacuumBlockerSlot && v.IsUnreadSlot:
		return "the slot " + name + ", which is inactive,"
	case v.CatalogOnly:
		return "the slot " + name + ", whose consumer is behind,"
	case v.Kind == VacuumBlockerSlot:
		return "a query on the replica of the slot " + name
	case v.Kind == VacuumBlockerPrepared:
		return "the prepared transaction " + name
	}
	return "session " + name
}

func (v VacuumBlocker) releaseHint() string {
	switch {
	case v.Kind == VacuumBlockerPrepared:
		return fmt.Sprintf("To roll it back: `%s` To commit it, use COMMIT PREPARED.", PreparedTransaction{Name: v.Name}.RollbackSQL())
	case v.Kind == VacuumBlockerSlot && v.IsUnreadSlot:
		return fmt.Sprintf("Restart its consumer, or drop the slot: `%s`", Slot{Name: v.Name}.DropSQL())
	case v.CatalogOnly:
		return "Let its consumer catch up."
	case v.Kind == VacuumBlockerSlot, v.Kind == VacuumBlockerReplica:
		return "End the longest query there. With hot_standby_feedback = off, the replica cancels such queries itself."
	}
	return "VACUUM can remove them after its transaction ends."
}
