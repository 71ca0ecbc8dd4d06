// Package redis connects to Redis and judges its state: memory, eviction, persistence, clients, slow commands, and who can
// connect. Read redis.go first.
package redis

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dbbot/dbbot/ops"
)

const (
	// readTimeout limits one report, for all nodes of a cluster together.
	readTimeout = 5 * time.Second
	// maxConnections limits the connections to one server: one reads the report, and the other tries to connect without a
	// password.
	maxConnections = 2
	// maxSlowLogEntries limits how many entries of the slow log are read. By default, Redis keeps 128.
	maxSlowLogEntries = 128
)

// connection hides the type of the Redis client, because Go compiles the client's methods again in each package that
// can reach that type, also through a private field or method.
type connection interface {
	ping(ctx context.Context) error
	readNodes(ctx context.Context) ([]*node, error)
	close()
}

// Reader reads the state of the configured Redis. It is safe for concurrent use, and keeps its connection open.
type Reader struct {
	address         Address
	user            string // an ACL user; "default" if the URL has none
	client          connection
	anonymousClient connection // connects without user and password; nil if the URL has no password
}

type Report struct {
	ReadAt       time.Time
	Took         time.Duration
	Down         *ops.Error // why Redis could not be read; nil if it answered
	NodeCount    int        // nodes that were read: 1, or the masters of a cluster
	Findings     []ops.Finding
	WithAdvice   []ops.Finding // the same topics, also judged for settings that do no harm now
	SlowCommands []SlowCommand // the commands with the longest durations
}

// NewReader prepares a reader. It does no I/O. The error for an invalid URL is an *ops.Error that does not contain the URL.
func NewReader(url ops.Secret, log *slog.Logger) (*Reader, error) {
	address, err := ParseAddress(url)
	if err != nil {
		return nil, err
	}
	redis.SetLogger(ClientLogger{log})
	options, _ := ParseOptions(url) // ParseAddress has accepted the URL
	r := &Reader{address: address, user: cmp.Or(options.Username, "default"), client: newConnection(options)}
	if address.HasPassword {
		anonymousOptions, _ := ParseOptions(url)
		anonymousOptions.Username, anonymousOptions.Password = "", ""
		r.anonymousClient = newConnection(anonymousOptions)
	}
	return r, nil
}

func (r *Reader) Close() {
	r.client.close()
	if r.anonymousClient != nil {
		r.anonymousClient.close()
	}
}

// ReadReport reads the state of Redis. It never fails, and never takes longer than readTimeout or ctx. A topic that could not
// be read has severity Unknown, and names the missing right.
func (r *Reader) ReadReport(ctx context.Context) Report {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	report := Report{ReadAt: time.Now()}
	var access anonymousAccess
	var nodes []*node
	var err error
	ops.RunParallel(
		func() { access = r.tryAnonymousAccess(ctx) },
		func() { nodes, err = r.client.readNodes(ctx) },
	)
	report.Took = time.Since(report.ReadAt)
	if err != nil {
		report.Down = ExplainError(err, readTimeout)
		return report
	}
	report.NodeCount = len(nodes)
	var findingsByNode, withAdviceByNode [][]ops.Finding
	for _, n := range nodes {
		n.address = r.address
		n.user = r.user
		n.anonymousAccess = access
		findings := n.findings()
		withAdviceByNode = append(withAdviceByNode, findings)
		findingsByNode = append(findingsByNode, ops.Map(findings, n.withoutAdvice))
		report.SlowCommands = append(report.SlowCommands, n.slowCommandsSince(time.Time{})...)
	}
	report.Findings, report.WithAdvice = worstPerTopic(nodes, findingsByNode), worstPerTopic(nodes, withAdviceByNode)
	report.SlowCommands = longestCommands(report.SlowCommands)
	return report
}

type anonymousAccess int

const (
	accessUnknown anonymousAccess = iota
	accessDenied
	accessAllowed
)

// tryAnonymousAccess connects without a password. That needs no rights and cannot be wrong, unlike the settings of Redis.
func (r *Reader) tryAnonymousAccess(ctx context.Context) anonymousAccess {
	if r.anonymousClient == nil {
		return accessAllowed // the URL has no password, and its client connects
	}
	err := r.anonymousClient.ping(ctx)
	switch {
	case err == nil:
		return accessAllowed
	case isReply(err):
		return accessDenied
	}
	return accessUnknown
}

type node struct {
	address         Address
	user            string
	hostPort        string
	anonymousAccess anonymousAccess

	latency      time.Duration
	info         map[string]string
	infoError    error
	config       map[string]string
	configError  error // why CONFIG could not be read
	slowEntries  []redis.SlowLog
	slowLogError error

	adviceTopics []ops.Topic // whose finding is only about a setting
}

// isPermissionError reports whether the ACL of dbbot's user forbids a command.
func isPermissionError(err error) bool { return strings.Contains(err.Error(), "NOPERM") }

// isReply reports whether an error is Redis' own reply to a command. A wrapped reply does not count, because it came from
// another server, such as a Sentinel that does not know the master.
func isReply(err error) bool {
	//nolint:errorlint // a wrapped error is the reply of another server
	_, isRedisError := err.(redis.Error)
	return isRedisError
}

// parseInfo parses the lines "name:value" of INFO.
func parseInfo(text string) map[string]string {
	info := map[string]string{}
	for line := range strings.Lines(text) {
		name, value, found := strings.Cut(strings.TrimRight(line, "\r\n"), ":")
		if found {
			info[name] = value
		}
	}
	return info
}

// SlowCommand sums up the entries of the slow log for one command. It has no arguments, because these are keys and values.
type SlowCommand struct {
	Command     string
	Count       int
	MaxDuration time.Duration
	LastAt      time.Time
}

const (
	// slowLogWindow is how old a slow command may be to count in the finding. The log itself has no time limit.
	slowLogWindow = time.Hour
	// slowCommandWarning is the duration from which a command is a warning. Redis serves nobody else meanwhile. By default,
	// the log has commands from 10 ms on.
	slowCommandWarning = 50 * time.Millisecond
	maxSlowCommands    = 10
)

// steppedAlternatives are commands that do the same as a slow command in small steps or in the background.
var steppedAlternatives = map[string]string{
	"KEYS": "SCAN", "SMEMBERS": "SSCAN", "HGETALL": "HSCAN", "FLUSHALL": "FLUSHALL ASYNC", "FLUSHDB": "FLUSHDB ASYNC", "DEL": "UNLINK",
}

func (n *node) slowCommandsSince(since time.Time) []SlowCommand {
	byName := map[string]SlowCommand{}
	for _, entry := range n.slowEntries {
		if len(entry.Args) == 0 || entry.Time.Before(since) {
			continue
		}
		name := ops.PrintableName(strings.ToUpper(entry.Args[0]))
		s := byName[name]
		s.Command, s.Count, s.MaxDuration = name, s.Count+1, max(s.MaxDuration, entry.Duration)
		if entry.Time.After(s.LastAt) {
			s.LastAt = entry.Time
		}
		byName[name] = s
	}
	return slices.Collect(maps.Values(byName))
}

func longestCommands(commands []SlowCommand) []SlowCommand {
	slices.SortFunc(commands, func(a, b SlowCommand) int {
		return cmp.Or(cmp.Compare(b.MaxDuration, a.MaxDuration), cmp.Compare(a.Command, b.Command))
	})
	return commands[:min(len(commands), maxSlowCommands)]
}

func (n *node) slowLogFinding() ops.Finding {
	if n.slowLogError != nil {
		return n.unknownFinding(SlowLogTopic, n.slowLogError, "+slowlog|get")
	}
	check := ops.Finding{Topic: SlowLogTopic, Severity: ops.OK, Summary: "nothing in the last hour"}
	recent := longestCommands(n.slowCommandsSince(time.Now().Add(-slowLogWindow)))
	if len(recent) == 0 {
		return check
	}
	worst := recent[0]
	check.Summary = fmt.Sprintf("%s took %s", worst.Command, ops.Duration(worst.MaxDuration))
	if worst.MaxDuration >= slowCommandWarning {
		fix := "Request less at a time."
		if alternative := steppedAlternatives[worst.Command]; alternative != "" {
			fix = "Use " + alternative + " in place of " + worst.Command + "."
		}
		raiseSeverity(&check, ops.Warning, "Redis runs one command at a time, so everyone waited for it.", fix)
	}
	return check
}
