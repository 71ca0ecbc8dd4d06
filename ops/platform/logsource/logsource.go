// Package logsource is the contract for services that store the log of an application or of a PostgreSQL server. Each provider has its own
// package next to this one. Start with logsource.go.
package logsource

import (
	"context"
	"time"
)

// Service stores the log of one application or one server. All errors are *ops.Error.
type Service interface {
	// FetchLog returns the warnings and errors since a moment, the newest first. hasMore says that there were more, which did not fit into the
	// answer or which the service no longer has.
	FetchLog(ctx context.Context, since time.Time) (lines []Line, hasMore bool, err error)
}

// Line is the first line of a log entry, without secrets and safe to show.
type Line struct {
	At          time.Time // zero if the service does not say it
	Severity    string    // WARNING, ERROR, FATAL or PANIC
	Message     string
	RequestPath string // path of the HTTP request; empty for a server's log
	Database    string // may be empty
}

// Severities are the severities that FetchLog returns, with PostgreSQL's names.
var Severities = []string{"WARNING", "ERROR", "FATAL", "PANIC"}
