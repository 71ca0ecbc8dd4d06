package postgres

import (
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// ReportHeader says which database was read and when, and which server answered. Every report embeds it.
type ReportHeader struct {
	Target     ops.Target
	At         time.Time
	Took       time.Duration   // until the last section was read, or until the caller stopped waiting
	RoundTrip  time.Duration   // of the network
	Incomplete bool            // the caller stopped waiting first: some sections may be missing
	Down       *ops.Error      // why the database could not be read at all; nil if it answered
	Server     Reading[Server] // the server that answered, and the role that dbbot has there

	Thresholds    Thresholds // of this database
	ServerAddress string     // databases of the same server share its problems
}

func (r ReportHeader) GrantMonitorSQL() string { return GrantMonitorSQL(r.Server.Value.User) }

// Status is what one status read found. It is plain data; package checks judges it.
type Status struct {
	ReportHeader

	Connections      Reading[Connections]
	Activity         Reading[Activity]
	Locks            Reading[Locks]
	BusySessions     Reading[SessionSample]
	Replication      Reading[Replication]
	Counters         Reading[Counters]
	Wraparound       Reading[Wraparound]
	Checkpoints      Reading[Checkpoints]
	MigrationHistory Reading[any] // what a HistoryQuery has decoded; the value is nil without such a query
	Statements       Reading[Statements]
	Tables           Reading[TableEstimates]
	Size             Reading[Size]

	Load        Load // Reader leaves it empty; see package load
	Failures    Failures
	LatentRisks LatentRisks // problems that do not affect anybody yet
}

// Reading is the value of one section, or the reason why it could not be read.
type Reading[T any] struct {
	Value T // valid if Fault is nil
	Fault *ops.Error
}

// Server is the server that answered, and dbbot's session there.
type Server struct {
	Version         string       `json:"version"` // "15.18 (Debian …)"
	Uptime          ops.Duration `json:"up"`      // of the main process, which survives a crash
	SinceCrash      ops.Duration `json:"crashed"` // since a crash ended all sessions; 0 if the main process has not seen one
	EmptiedTables   NameList     `json:"emptied"` // unlogged tables, which a crash in the last 24 hours has emptied
	Replica         bool         `json:"replica"`
	User            string       `json:"user"`
	Database        string       `json:"database"`
	BackendPID      uint32       `json:"backend"`
	SeesAllSessions bool         `json:"sees_all"` // the role may see what other roles do
	Pooled          bool         `json:"-"`        // a pooler is between dbbot and the server

	Provider            Provider `json:"host"`
	LoadsStatStatements bool     `json:"loads_statements"` // the library of pg_stat_statements is loaded
	RefusesAlterSystem  bool     `json:"configured"`       // the server refuses ALTER SYSTEM: its settings come from outside PostgreSQL
	HasLogSchema        bool     `json:"has_log"`          // see ServerLogSetupSQL
	CommandLineSettings []string `json:"-"`                // settings in its command line, if they were read
}

// Connections is the use of the connection slots of the whole server.
type Connections struct {
	Used              int              `json:"used"`
	InThisDatabase    int              `json:"here"` // part of Used that is in this database
	Active            int              `json:"active"`
	Idle              int              `json:"idle"`
	IdleInTransaction int              `json:"idle_in_transaction"`
	Hidden            int              `json:"hidden"` // sessions whose state dbbot's role may not see
	Max               int              `json:"max"`
	Reserved          int              `json:"reserved"`   // part of Max that ordinary roles cannot use
	DatabaseLimit     int              `json:"limit_here"` // for this database; 0 if it has no limit
	TopClients        []ClientSessions `json:"top"`        // those with the most sessions
	TopClientHere     ClientSessions   `json:"top_here"`   // the same in this database

	RoleLimits    []RoleLimit    `json:"roles"`   // of the roles that have a limit of their own, the fullest first
	ExpiredLogins []ExpiredLogin `json:"expired"` // in the last seven days; an application may use such a role
	ShutOutLogins []ShutOutLogin `json:"shut_out"`
}

// ExpiredLogin is a role that may connect to this database, but whose password has expired.
type ExpiredLogin struct {
	User       string       `json:"user"`
	ExpiredFor ops.Duration `json:"since"`
	IsUnused   bool         `json:"unused"` // it has no session in this database
}

// ShutOutLogin is a role that has rights or objects in this database, but may not connect. That may be intended.
type ShutOutLogin struct {
	User       string `json:"user"`
	HasNoSlots bool   `json:"has_no_slots"` // its connection limit is 0; otherwise it lacks the privilege CONNECT
}

type RoleLimit struct {
	User     string `json:"user"`
	Limit    int    `json:"limit"`
	Sessions int    `json:"sessions"`
}

// UsableSlots is the number of slots that ordinary roles can use.
func (c Connections) UsableSlots() int { return max(c.Max-c.Reserved, 1) }

// ClientSessions is the number of sessions that one application has as one role.
type ClientSessions struct {
	User        string `json:"user"`
	Application string `json:"application"`
	Sessions    int    `json:"sessions"`
}

// Activity is what runs in this database. Each list has at most three elements, the longest first.
type Activity struct {
	Hidden               int                   `json:"hidden"`
	UntrackedCount       int                   `json:"untold"` // sessions that do not report what they run, because track_activities is off
	Active               int                   `json:"active"`
	IdleInTransaction    int                   `json:"idle_in_transaction"`
	LongestTransactions  []Session             `json:"transactions"`
	LongestQueries       []Session             `json:"queries"`
	LongestIdle          []Session             `json:"idlers"`
	PreparedTransactions []PreparedTransaction `json:"prepared"`

	IdlePools []IdlePool `json:"pools"` // up to ten: first those with open transactions, the largest first

	// UnusedFor is the time since the last statement of the application's sessions; zero while one works, nil without any.
	UnusedFor *ops.Duration `json:"unused_for,omitempty"`
}

// IdlePool has the sessions of one client that have been idle for some seconds, either all inside or all outside of a transaction.
type IdlePool struct {
	Longest   Session   `json:"longest"`
	PIDs      []int     `json:"pids"`
	IdleSince time.Time `json:"since"` // all of them
	Size      int       `json:"size"`  // all sessions of the client

	// SparedCount is the part of PIDs that has a Purpose. Longest has one only if all have.
	SparedCount int `json:"spared"`
}

func (ip IdlePool) IsInTransaction() bool { return ip.Longest.State != "idle" }

type Session struct {
	PID            int           `json:"pid"`
	User           string        `json:"user"`
	Application    string        `json:"application"`
	State          string        `json:"state"`
	WaitEventType  string        `json:"wait"` // category of the event that the session waits for; empty while it works
	TransactionAge ops.Duration  `json:"transaction_age"`
	QueryAge       ops.Duration  `json:"query_age"`
	StateAge       ops.Duration  `json:"state_age"`
	Query          NormalizedSQL `json:"query"`
	IsBackup       bool          `json:"backup"` // it belongs to the team's own pg_dump
	Purpose        Purpose       `json:"purpose,omitempty"`
	// Start of the session, of its open transaction and of its last query. Nil if there is none, or if dbbot's role may not
	// see it.
	SessionStart     *time.Time `json:"started"`
	TransactionStart *time.Time `json:"transaction"`
	QueryStart       *time.Time `json:"query_start"`
}

// PreparedTransaction is a transaction that waits for COMMIT PREPARED. It belongs to no session.
type PreparedTransaction struct {
	Name string       `json:"name"`
	User string       `json:"user"`
	Age  ops.Duration `json:"age"`
}

// Locks holds who waits for whom, and how full the server's lock table is.
type Locks struct {
	WaitingSessions     int             `json:"waiting"` // all of them; Waits has the fifty that have waited longest
	Waits               []LockWait      `json:"waits"`
	Sessions            []Session       `json:"sessions"` // the sessions that Waits mentions
	ExclusiveLocks      []ExclusiveLock `json:"exclusive"`
	IdleAdvisoryHolders []Session       `json:"keeping"` // idle sessions that hold an advisory lock

	// Standbys are a few waiters for an advisory lock, the longest first. They do not count as blocked.
	Standbys []LockWait `json:"standbys,omitempty"`

	// All sessions share the lock table. When it is full, statements fail.
	LockTableUsed int           `json:"taken"`
	LockTableSize int           `json:"room"`
	TopLockHolder TopLockHolder `json:"keeper"`
}

type TopLockHolder struct {
	PID         int    `json:"pid"`
	Locks       int    `json:"locks"`
	Application string `json:"application"`
}

type LockWait struct {
	PID           int          `json:"pid"`
	LockType      string       `json:"kind"` // relation, transactionid, tuple, advisory …
	Mode          string       `json:"mode"`
	Relation      string       `json:"relation"` // schema-qualified; empty if the lock is not on a relation
	Waited        ops.Duration `json:"waited"`
	BlockerPIDs   []int        `json:"blockers"` // 0 stands for a prepared transaction
	QueueLength   int          `json:"queue"`    // number of sessions that wait for the same lock, this one included
	UnlistedCount int          `json:"more"`     // part of QueueLength that Locks does not list; set only in the first LockWait of the queue
}

// ExclusiveLock is a lock that prevents all others even from reading a table.
type ExclusiveLock struct {
	PID            int          `json:"pid"`
	Relation       string       `json:"relation"`
	TransactionAge ops.Duration `json:"transaction_age"`
}

// Wraparound says how many transaction ids the oldest database of the server has used up. When none are left, the server stops
// accepting writes in all databases.
type Wraparound struct {
	XIDAge         int64          `json:"transactions"`
	MultixactAge   int64          `json:"multixacts"`
	OldestDatabase string         `json:"neighbour"`  // empty if it is this database
	FreezeBlocker  *VacuumBlocker `json:"holder"`     // what prevents the oldest rows from being frozen, in system catalogues too
	VacuumBlocker  *VacuumBlocker `json:"row_holder"` // the same for ordinary tables only
}

type Size struct {
	Bytes       ops.Bytes `json:"bytes"`
	BranchBytes ops.Bytes `json:"branch"` // size of all databases of a Neon branch, which may not exceed BranchLimit
	BranchLimit ops.Bytes `json:"limit"`
	Growth      *Growth   `json:"-"` // since an earlier read; nil at the first read
}

type Growth struct {
	Bytes  ops.Bytes
	Period ops.Duration
}

// TableEstimates are table sizes by the page counts in the system catalogue, which are as old as the last VACUUM or ANALYZE of
// each table.
type TableEstimates struct {
	TotalBytes ops.Bytes       `json:"bytes"` // of all tables
	Largest    []TableEstimate `json:"largest"`
}

// TableEstimate is the estimated size of one table with its indexes and TOAST data.
type TableEstimate struct {
	Name  string    `json:"name"`
	Bytes ops.Bytes `json:"bytes"`
}

// Statements are the statements that have taken the most time.
type Statements struct {
	SinceReset ops.Duration `json:"since"` // time since the counters of pg_stat_statements were reset
	TotalTime  ops.Duration `json:"spent"` // of all statements
	Hidden     int          `json:"hidden"`
	Top        []Statement  `json:"top"`

	ResetAt     time.Time        `json:"reset"`
	CallsByRole map[string]int64 `json:"callers"`
	EverSlow    []Statement      `json:"slow"` // at least one call was slow

	Calls    map[int64]int64    `json:"-"`        // by id: the successes of the most frequent statements
	Attempts []StatementAttempt `json:"attempts"` // read before Calls
	ReadAt   time.Time          `json:"at"`       // after Calls, by the server's clock

	Refusals  []Refusal `json:"refusals"` // of the last two minutes, the newest first
	IsTracked bool      `json:"tracked"`  // the server's settings let pg_stat_statements count

	CallsByCaller map[Caller]int64        `json:"-"` // divides Calls by role
	Kinds         map[int64]StatementKind `json:"-"` // by id, for those of Calls that are not the application's own

	// Reader.AddSlowStatements fills these in.
	Slow       []Statement  `json:"-"` // with their calls in SlowPeriod, the slowest first
	SlowPeriod ops.Duration `json:"-"`
}

// Statement has the totals of all executions of one normalized statement.
type Statement struct {
	ID        int64         `json:"id"` // queryid in pg_stat_statements
	Calls     int64         `json:"calls"`
	TotalTime ops.Duration  `json:"spent"`
	MaxTime   ops.Duration  `json:"longest"`
	Query     NormalizedSQL `json:"-"` // read separately from the totals, or remembered from an earlier read
}

func (s Statement) MeanTime() ops.Duration { return s.TotalTime / ops.Duration(max(s.Calls, 1)) }

// NormalizedSQL is a statement without its values: strings and numbers are replaced by "?", comments are removed, and white
// space is one blank. Decoding normalizes the text, so dbbot never keeps the values.
type NormalizedSQL string

// hiddenQueryText is PostgreSQL's text for a statement that the role may not see.
const hiddenQueryText = "<insufficient privilege>"

// UnmarshalText normalizes the text that the server sent.
func (n *NormalizedSQL) UnmarshalText(text []byte) error {
	*n = NormalizeSQL(string(text))
	return nil
}

// NormalizeSQL removes the values from a statement that the server has sent.
func NormalizeSQL(text string) NormalizedSQL {
	if text == hiddenQueryText {
		return ""
	}
	return NormalizedSQL(ops.Redact(replaceLiterals(text)))
}

// replaceLiterals replaces each string and number by a question mark. Names in double quotes stay.
func replaceLiterals(sql string) string {
	var out strings.Builder
	for sql != "" {
		kind, size := ops.NextSQLToken(sql)
		switch kind {
		case ops.SQLBlank:
			if s := out.String(); s != "" && !strings.HasSuffix(s, " ") {
				out.WriteByte(' ')
			}
		case ops.SQLString, ops.SQLNumber:
			out.WriteByte('?')
			hasEscapedQuote := sql[0] == '\'' && strings.Contains(sql[:size], `\'`)
			if hasEscapedQuote { // with standard_conforming_strings off, the string may go on: the rest is left out
				size = len(sql)
			}
		default:
			out.WriteString(sql[:size])
		}
		sql = sql[size:]
	}
	return strings.TrimSpace(out.String())
}
