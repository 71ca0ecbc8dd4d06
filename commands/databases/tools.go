// Package databases has the questions about servers and their databases, and the changes that end sessions.
// activity.go is an example of a question, end_session.go of a change.
package databases

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/statuspage"
	"github.com/dbbot/dbbot/ops/status/redis"
	"github.com/dbbot/dbbot/ops/status/trend"
)

// Tools has what the commands of this package need.
type Tools struct {
	Readers

	Targets       []ops.Target                // the configured databases
	Version       string                      // of dbbot
	Databases     map[string]command.Database // by name
	Sessions      SessionEnder
	StatusPages   StatusPageReader // of the providers; nil if no status page is configured
	RedisPinger   Pinger           // nil if no Redis is configured for dbbot itself
	RedisReader   RedisReader      // reads dbbot's or the application's Redis; nil if there is none
	Trends        TrendReader      // nil if nothing stores samples
	Chat          ChatStateReader  // nil at a terminal
	Tasks         TaskReader       // nil if dbbot has no state database
	StateDatabase Pinger           // nil if dbbot has no state database
}

// ReadFunc reads something about one database. It always returns a report, at the latest when ctx ends.
type ReadFunc[Report any] func(ctx context.Context, database string) Report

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

// newReportCommand returns a question that reads each database, and makes its report from the result.
func newReportCommand[Result any](
	title string, about command.CommandInfo, question command.ReportQuestion,
	read ReadFunc[Result], buildReport func(command.Asker, Result) command.Report,
) command.Command {
	return question.Command(title, about, func(ctx context.Context, asker command.Asker, target ops.Target) command.Report {
		return buildReport(asker, read(ctx, target.Database))
	})
}

// maxShortRows is how many sessions, clients or tables a short answer lists.
const maxShortRows = 5

func firstRows[T any](rows []T) []T { return rows[:min(len(rows), maxShortRows)] }

func formatCountIfAny(n int, one string) string {
	if n == 0 {
		return ""
	}
	return ops.FormatCount(n, one)
}
