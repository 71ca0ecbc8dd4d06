package bot

import (
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/loss"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

// Commands finds commands; parse.CommandSet implements it.
type Commands interface {
	// ParseLine parses a line that somebody typed.
	ParseLine(line string) (command.BoundCall, error)
	// BindErrorOfMessage explains the error in somebody else's message, or returns parse.ErrNoErrorInMessage.
	BindErrorOfMessage(typed, message string) (command.BoundCall, error)
	// Bind finds the command of a call that is data already.
	Bind(call ops.CommandCall) (command.BoundCall, error)
}

// Options configure a Bot. AnswerTerminalQuestion needs only Commands and Log.
type Options struct {
	Commands    Commands
	Policy      policy.Policy
	Team        func() string // id of the only workspace that dbbot serves; empty until Slack has named it
	Responder   chat.Responder
	Messenger   chat.Messenger
	Directory   chat.Directory
	Coordinator Coordinator
	// StateDB returns the state database, which every Change needs. Its error is an *ops.Error that says what to
	// configure or that the database does not answer. StateDB is nil at a terminal, which changes nothing.
	StateDB func() (StateDB, error)
	// ChannelOf returns the channel of a database, for messages that cannot be posted where the user asked. It
	// returns "" for a private database without a channel of its own, and the default channel for an empty name.
	ChannelOf func(database string) string
	// CommandsIn returns the commands for people in a channel, whose questions may have a default database. If it is
	// nil, people get Commands.
	CommandsIn func(channel string) Commands
	// HandleNewRequest is called after a request was stored; nil if nothing depends on that.
	HandleNewRequest func(approval.Request)
	// Builds finds out whether the code of a migration can go live; nil if nobody asks Vercel.
	Builds BuildReader
	// AcceptIntended stores an approver's answer to an alarm.
	AcceptIntended func(context.Context, problem.Problem, loss.Answer) error
	// FindPersonByEmail returns the zero id if nobody has the address. nil if dbbot looks nobody up by address.
	FindPersonByEmail func(ctx context.Context, email string) (ops.PersonID, error)
	// Now is the clock for the hours and days of the policy; nil means this machine's clock.
	Now       func() time.Time
	Operator  string // the member id of the person who runs dbbot, or ""
	Advisor   hostvar.Advisor
	Databases []ops.Target // all databases of the configuration
	// AlertGroups returns the policy's groups to mention if something is wrong with a database. For an empty name, it
	// returns the groups for problems of dbbot itself.
	AlertGroups func(database string) []string
	Log         *slog.Logger
	Registry    prometheus.Registerer
}
