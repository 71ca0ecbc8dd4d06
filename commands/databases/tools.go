// Package databases has the questions about servers and their databases, and the changes that end sessions.
// activity.go is an example of a question, end_session.go of a change.
package databases

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/statuspage"
	"github.com/dbbot/dbbot/ops/postgres"
	"github.com/dbbot/dbbot/ops/postgres/errorcause"
	"github.com/dbbot/dbbot/ops/redis"
	"github.com/dbbot/dbbot/ops/trend"
)

// Tools are what these commands work with.
type Tools struct {
	Targets       []ops.Target                // the configured databases
	Databases     map[string]command.Database // by name
	Version       string                      // of dbbot
	Reader        DatabaseReader
	Sessions      SessionEnder
	StatusPages   StatusPageReader // of the providers; nil if no status page is configured
	RedisPinger   Pinger           // nil if no Redis is configured for dbbot itself
	RedisReader   RedisReader      // reads dbbot's or the application's Redis; nil if there is none
	Trends        TrendReader      // nil if nothing stores samples
	Chat          ChatStateReader  // nil at a terminal
	StateDatabase Pinger           // nil if dbbot has no state database
}

// DatabaseReader reads from the databases; postgres.Reader implements it. Every method returns a report, at the latest when ctx ends.
type DatabaseReader interface {
	postgres.JSONQuerier // runs a query that is an SQL file, so that a new question needs no new method
	Activity(ctx context.Context, database string) postgres.ActivityReport
	Connections(ctx context.Context, database string) postgres.ConnectionReport
	Ping(ctx context.Context, database string) (postgres.PingResult, error)
	Diagnose(ctx context.Context, database string) postgres.Diagnosis
	DiagnoseAddressNetwork(ctx context.Context, who ops.PersonID, typed postgres.TypedAddress, here bool) postgres.Diagnosis
	FindIndexProblems(ctx context.Context, database string) postgres.IndexReport
	Locks(ctx context.Context, database string) postgres.Status
	Explain(ctx context.Context, database, statement string) postgres.ExplainReport
	Readiness(ctx context.Context, database string) postgres.ReadinessReport
	ReadErrorFacts(ctx context.Context, database string, pasted errorcause.Error) postgres.ErrorReport
	Replication(ctx context.Context, database string) postgres.ReplicationReport
	CheckSetup(ctx context.Context, database string, duties []postgres.Duty) postgres.SetupReport
	Settings(ctx context.Context, database string) postgres.SettingsReport
	Sizes(ctx context.Context, database string) postgres.SizeReport
	DatabaseSizes(ctx context.Context, databases []string) []postgres.DatabaseSizeReport
	SlowStatements(ctx context.Context, database string, by postgres.StatementOrder) postgres.SlowStatementReport
	Status(ctx context.Context, database string) postgres.Status
	TableList(ctx context.Context, database string) postgres.TableListReport
	Table(ctx context.Context, database, table string) postgres.TableReport
	VacuumState(ctx context.Context, database string) postgres.VacuumReport
}

// SessionEnder reads one session, and ends it or its query. Its errors are *ops.Error. They wrap ops.ErrUnread or ops.ErrUnclear
// where these apply.
type SessionEnder interface {
	ReadBackend(ctx context.Context, database string, pid int) (b postgres.Backend, exists bool, err error)
	SignalSession(ctx context.Context, database string, target postgres.SignalTarget, sent func()) (postgres.TargetState, error)
	AwaitTargetState(ctx context.Context, database string, target postgres.SignalTarget) (postgres.TargetState, error)
}

// TrendReader reads the stored samples of a database. period is how far back they go. An error says why there are none.
type TrendReader interface {
	ReadHistory(ctx context.Context, database string, period time.Duration) (trend.History, error)
}

// RedisReader reads the state of the configured Redis. It always returns a report, at the latest when ctx ends.
type RedisReader interface {
	ReadReport(ctx context.Context) redis.Report
}

// Pinger checks whether a service answers. It returns when ctx ends.
type Pinger interface {
	Ping(ctx context.Context) error
}

// ChatStateReader returns the state of the connection to the chat, without I/O.
type ChatStateReader interface {
	State() ChatState
}

type ChatState struct {
	OpenSockets, WantedSockets  int       // OpenSockets have received Slack's hello; WantedSockets are configured
	Connections                 int       // sockets of this app as Slack counted them at the last hello, including those that are closing
	ForeignConnections          int       // at least so many of Connections belong to another program
	Since                       time.Time // the beginning of this state
	Fault                       string    // a sentence; empty if the connection works
	GrantedScopes, NeededScopes []string  // GrantedScopes is empty until Slack has sent them
}

// StatusPageReader reads the status pages of the providers. It always answers within a second.
type StatusPageReader interface {
	ReadStatusesWithShortTimeout(ctx context.Context) []statuspage.ProviderStatus
}

func newReporter[R any](reader DatabaseReader, read func(DatabaseReader, context.Context, string) R, describe func(command.Asker, R) command.Report) command.Reporter {
	return func(ctx context.Context, asker command.Asker, target ops.Target) command.Report {
		return describe(asker, read(reader, ctx, target.Database))
	}
}
