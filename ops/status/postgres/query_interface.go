package postgres

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres/ask"
)

// Query is one query file with its arguments, and a function that stores its answer.
type Query struct {
	fileName           string                     // file name in sql/, without the extension
	text               string                     // replaces the file
	preludes           []string                   // statements to run before it
	timeout            time.Duration              // 0 means ask.StatementTimeout
	args               [][]byte                   // $1, $2 … of the statement, as text; nil is NULL
	generateStatements func(version int) []string // returns the statements if they are not in a file
	sentFor            ask.Server                 // the server that has answered it
	history            HistoryQuery               // set if the query reads a migration history
	isRoutine          bool                       // see ask.Query
	storeAnswer        func(*Status, []byte, *ops.Error)
}

// QueryInto returns a query that runs a file of sql/ and stores its answer in r.
func QueryInto[T any](file string, r *Reading[T]) Query {
	return statusQuery(file, func(*Status) *Reading[T] { return r })
}

// GeneratedQuery returns a query whose statements are in no file. Only the last statement gives the answer.
func GeneratedQuery[T any](name string, r *Reading[T], statements func(version int) []string) Query {
	store := func(_ *Status, answer []byte, fault *ops.Error) { r.setAnswer(name, answer, fault) }
	return Query{fileName: name, generateStatements: statements, storeAnswer: store}
}

// StatementInto is like QueryInto for a fixed statement of another package. The name appears in the log.
func StatementInto[T any](name, sql string, r *Reading[T]) Query {
	store := func(_ *Status, answer []byte, fault *ops.Error) { r.setAnswer(name, answer, fault) }
	return Query{fileName: name, text: sql, storeAnswer: store}
}

// WithArgs adds arguments, as text.
func (q Query) WithArgs(args ...string) Query {
	for _, arg := range args {
		q.args = append(q.args, []byte(arg))
	}
	return q
}

// WithRawArgs adds arguments that may be nil, which means NULL.
func (q Query) WithRawArgs(args ...[]byte) Query {
	q.args = append(q.args, args...)
	return q
}

// WithListArgs adds each list as one argument, which is a JSON array.
func (q Query) WithListArgs(lists ...[]string) Query {
	return q.WithArgs(ops.Map(lists, formatJSONArray)...)
}

// WithPreludes sets statements that run before the query, in the same transaction.
func (q Query) WithPreludes(preludes ...string) Query {
	q.preludes = preludes
	return q
}

// AsRoutine makes a frequent query cheaper. See ask.Query for what it must not do.
func (q Query) AsRoutine() Query {
	q.isRoutine = true
	return q
}

// WithTimeout gives a query more time than ask.StatementTimeout.
func (q Query) WithTimeout(timeout time.Duration) Query {
	q.timeout = timeout
	return q.WithPreludes(fmt.Sprintf("SET LOCAL statement_timeout = %d", timeout.Milliseconds()))
}

// BindQueries prepares queries to run directly on one connection. server names the role that a refusal is about.
func BindQueries(server *Server, queries ...Query) []ask.Query {
	return toAsk(queries, func(q Query, _ *ask.Conn, answer []byte, err error) {
		if err != nil {
			q.storeAnswer(nil, nil, explainQueryError(q, *server, err))
			return
		}
		q.storeAnswer(nil, answer, nil)
	})
}

// RunQueries runs queries on a database in one round trip. Each query stores its own answer. Like Status, it never fails:
// a query without an answer stores a fault.
func (r *Reader) RunQueries(ctx context.Context, name string, queries ...Query) ReportHeader {
	return r.RunQueriesAs(ctx, name, ask.AsReader, queries...)
}

// RunQueriesAs is RunQueries over the connection of a role.
func (r *Reader) RunQueriesAs(ctx context.Context, name string, role ask.Role, queries ...Query) ReportHeader {
	d, known := r.databases[name]
	if !known {
		return unknownDatabaseHeader(name)
	}
	var s Status
	serverQuery := d.statusQueries[0]
	outcome := d.conns.Run(ctx, role, d.toAsk(&s, append([]Query{serverQuery}, queries...)))
	return d.header(outcome, s.Server)
}

// FindDatabase returns the configuration and the connections of a database, or a fault if it is not configured.
func (r *Reader) FindDatabase(name string) (Database, *ask.Database, *ops.Error) {
	d, known := r.databases[name]
	if !known {
		return Database{}, nil, unknownDatabaseError(name)
	}
	return d.Database, d.conns, nil
}

// Ports returns the ports of all configured databases.
func (r *Reader) Ports() (ports []uint16) {
	for _, d := range r.databases {
		ports = append(ports, d.conns.Reader.Driver.Port)
	}
	return ports
}

// BeginOperation registers work that uses the connections directly. Close cancels it and waits until end is called.
func (r *Reader) BeginOperation(ctx context.Context) (operationCtx context.Context, end func()) {
	return r.client.BeginOperation(ctx)
}

func formatJSONArray(names []string) string {
	b, _ := json.Marshal(append([]string{}, names...)) // strings cannot fail; the copy makes nil an empty array and not null
	return string(b)
}
