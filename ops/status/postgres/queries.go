package postgres

import (
	"context"
	"embed"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/status/postgres/ask"
)

//go:embed sql/*.sql
var queryFiles embed.FS

// ServerQueryFile reads which server answers. Every read begins with it.
const ServerQueryFile = "server"

// nextIDsQueryFile reads the application's tables, which only their owner may be allowed to do.
const nextIDsQueryFile = "next_ids"

// buildStatusQueries returns the queries of a status in the order in which the server runs them: what matters in an incident
// comes first, and what may be slow comes last.
func buildStatusQueries(d Database) []Query {
	queries := []Query{
		statusQuery(ServerQueryFile, func(s *Status) *Reading[Server] { return &s.Server }),
		statusQuery("connections", func(s *Status) *Reading[Connections] { return &s.Connections }),
		statusQuery("activity", func(s *Status) *Reading[Activity] { return &s.Activity }),
		statusQuery("locks", func(s *Status) *Reading[Locks] { return &s.Locks }),
		statusQuery("busy_sessions", func(s *Status) *Reading[SessionSample] { return &s.BusySessions }),
		statusQuery("replication", func(s *Status) *Reading[Replication] { return &s.Replication }),
		statusQuery("counters", func(s *Status) *Reading[Counters] { return &s.Counters }),
		statusQuery("freeze", func(s *Status) *Reading[Wraparound] { return &s.Wraparound }),
		statusQuery("checkpoints", func(s *Status) *Reading[Checkpoints] { return &s.Checkpoints }),
	}
	if d.History != nil {
		queries = append(queries, statusHistoryQuery(d.History))
	} else if d.WatchedHistory != nil {
		queries = append(queries, statusHistoryQuery(d.WatchedHistory))
	}
	return append(queries,
		statusQuery("statements", func(s *Status) *Reading[Statements] { return &s.Statements }),
		statusQuery("tables", func(s *Status) *Reading[TableEstimates] { return &s.Tables }),
		statusQuery("size", func(s *Status) *Reading[Size] { return &s.Size }))
}

// statusQuery returns a query that stores its answer in a field of the status. It panics if there is no such query file.
func statusQuery[T any](file string, field func(*Status) *Reading[T]) Query {
	if _, err := queryFiles.Open("sql/" + file + ".sql"); err != nil {
		panic(err)
	}
	return Query{fileName: file, storeAnswer: func(s *Status, answer []byte, fault *ops.Error) { field(s).setAnswer(file, answer, fault) }}
}

// toAsk converts queries for package ask. store gets the answer of each query, or the reason why there is none.
func toAsk(queries []Query, store func(q Query, conn *ask.Conn, answer []byte, err error)) []ask.Query {
	converted := make([]ask.Query, len(queries))
	for i, q := range queries {
		converted[i] = ask.Query{
			Statements: q.statements, Args: q.args, Requirements: q.requirements(),
			Store: func(conn *ask.Conn, answer []byte, err error) {
				if conn != nil {
					q.sentFor = conn.Server
				}
				store(q, conn, answer, err)
			},
			HasForeignSQL: q.generateStatements != nil, ReadsBackendPID: q.fileName == ServerQueryFile,
			MayNeedOwner: q.readsApplicationTables(), IsRoutine: q.isRoutine,
			IsOwnerBetter:       q.isOwnerBetter,
			ReadsStatStatements: q.usesStatStatements(), ReadsWALPosition: q.usesWALPosition(),
		}
	}
	return converted
}

func (r *Reading[T]) setAnswer(section string, answer []byte, fault *ops.Error) {
	*r = Reading[T]{Fault: fault}
	if fault != nil {
		return
	}
	if err := json.Unmarshal(answer, &r.Value); err != nil {
		r.Fault = unreadableAnswerError(section, err)
	}
}

var sqlComment = lazyregexp.New(`(?m)^--.*\n`)

// statements returns the SQL for a server. Only the last statement gives the answer.
func (q Query) statements(server ask.Server) []string {
	if q.readsHistory() {
		return q.history.Statements()
	}
	version := MajorVersion(server.Version)
	if q.generateStatements != nil {
		return q.generateStatements(version)
	}
	sql := sqlComment.ReplaceAllString(q.fileText(), "")
	if server.HidesWALPosition {
		sql = walPositionRemover.Replace(sql)
	}
	sql = strings.ReplaceAll(sql, statStatementsPlaceholder, server.StatStatementsSchema)
	return append(slices.Clone(q.preludes), expandPlaceholders(sql, version))
}

// fileText returns the text of the query, or an empty string if its statements are generated.
func (q Query) fileText() string {
	if q.text != "" {
		return q.text
	}

	sql, _ := queryFiles.ReadFile("sql/" + q.fileName + ".sql") // statusQuery has checked that the file exists
	return string(sql)
}

// statStatementsPlaceholder stands for the schema of pg_stat_statements in a query. Queries qualify the name instead of adding
// the schema to the search path, because most databases have the extension in public, where others may create objects and so
// make dbbot run their code.
const statStatementsPlaceholder = "{{schema of pg_stat_statements}}"

func (q Query) readsApplicationTables() bool {
	return q.readsHistory() || q.fileName == nextIDsQueryFile
}

func (q Query) usesStatStatements() bool {
	return strings.Contains(q.fileText(), statStatementsPlaceholder)
}

func (q Query) usesWALPosition() bool {
	return walPositionRemover.Replace(q.fileText()) != q.fileText()
}

func unreadableAnswerError(file string, err error) *ops.Error {
	return &ops.Error{
		Message: "dbbot could not read the server's answer.",
		Hint:    "This is an error in dbbot. Its log has the cause.", Cause: fmt.Errorf("section %s: %w", file, err),
	}
}

// JSONQuerier runs one file of sql/ and returns its JSON. Reader implements it.
type JSONQuerier interface {
	QueryJSON(ctx context.Context, database, file string) (ReportHeader, Reading[json.RawMessage])
}

// QueryJSON runs one file of sql/ on a database. Like Status, it never fails.
func (r *Reader) QueryJSON(ctx context.Context, database, file string) (header ReportHeader, answer Reading[json.RawMessage]) {
	header = r.RunQueries(ctx, database, QueryInto(file, &answer))
	return header, answer
}

// QueryFile runs one file of sql/ and decodes its answer.
func QueryFile[T any](ctx context.Context, querier JSONQuerier, database, file string) (ReportHeader, Reading[T]) {
	var reading Reading[T]
	header, answer := querier.QueryJSON(ctx, database, file)
	reading.setAnswer(file, answer.Value, answer.Fault)
	return header, reading
}
