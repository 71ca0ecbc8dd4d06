package postgres

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// Load is how busy a database is at this moment. Package load measures it.
type Load struct {
	IsMeasured bool
	// BusySessions is the average number of sessions that execute a statement, which is the execution time per second.
	// Sessions that wait for a lock or for their client do not count.
	BusySessions float64
	// UsualSessions is the usual peak of working sessions at this time of day. It is nil without a day of history.
	UsualSessions *int64
	Statements    []LoadStatement // the statement that explains the load comes first
}

// LoadStatement is a statement with its part of the load.
type LoadStatement struct {
	ID             int64 // queryid in pg_stat_statements; 0 if the server does not count the statement
	Query          NormalizedSQL
	TimePercent    float64      // its share of the time of all statements
	CallsPerSecond float64      // 0 if unknown
	MeanTime       ops.Duration // of one call; 0 if unknown
	LongestRunning ops.Duration // of the calls that had not ended
	IsLooped       bool         // it is fast, but called far more often than all others
	MissingIndex   IndexAdvice
}

// IndexAdvice is an index that would spare a statement from reading a whole table. The zero value means none.
type IndexAdvice struct {
	SQL        string   // creates the index without blocking writes
	EarlierSQL []string // must run before SQL: an extension, or the indexes for other alternatives of an OR
	Table      string
	Columns    string // separated by commas
	TableRows  float64
}

// Fix returns the statements that create the index, or nil.
func (i IndexAdvice) Fix() ops.Text {
	if i.SQL == "" {
		return nil
	}
	fix := ops.SQL(append(slices.Clip(i.EarlierSQL), i.SQL)...)
	if strings.Contains(i.SQL, "…") {
		return ops.JoinLines(fix, ops.Words("Replace … with the key from your code. PostgreSQL does not record it."))
	}
	return fix
}

// SessionSample is what the sessions of applications do at one moment.
type SessionSample struct {
	BusyCount      int             `json:"busy"`
	RecentSessions []RecentSession `json:"recent"` // at most fifty, the busy ones first
}

// RecentSession is a session of an application that executes a statement, or has just begun or ended one.
type RecentSession struct {
	StatementID int64         `json:"id"` // 0 if the server computes no ids
	Query       NormalizedSQL `json:"query"`
	QueryAge    ops.Duration  `json:"age"`
	IsBusy      bool          `json:"busy"`
}

// TopStatement returns the zero value if no statement was seen.
func (l Load) TopStatement() LoadStatement {
	if len(l.Statements) == 0 {
		return LoadStatement{}
	}
	return l.Statements[0]
}
