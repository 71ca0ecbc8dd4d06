package postgres

import (
	"cmp"
	"context"
	"embed"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/postgres/ask"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

//go:embed sql/*.sql
var queryFiles embed.FS

// defaultSearchPathSQL restores the search path of role, database and URL, which leads to the application's own tables.
// Whoever may create objects there decides what an unqualified name means, functions and operators included, and could make
// dbbot run their code. So the queries that run on this path qualify all names of PostgreSQL, and no row security policy runs.
const defaultSearchPathSQL = "SET LOCAL search_path TO DEFAULT"

// migrationSearchPathSQL returns the statement that sets the search path of the migrations. The URL's search path is set
// again, because a pooler may have dropped it.
func migrationSearchPathSQL(d Database) string {
	address, fault := connect.ParseAddress(cmp.Or(d.MigrateURL, d.URL))
	if fault != nil { // the connection attempt reports this fault
		return defaultSearchPathSQL
	}
	path := address.Settings["search_path"]
	if path == "" && d.MigrationTool.Definition().IgnoresSearchPath {
		path = connect.QuoteIdent(cmp.Or(address.PrismaSchema, "public"))
	}
	if path == "" {
		return defaultSearchPathSQL
	}
	return connect.TransactionSettingsSQL(map[string]string{"search_path": path})
}

// ServerQueryFile reads which server answers. Every read begins with it.
const ServerQueryFile = "server"

// unfinishedQueryFile reads dbbot's own record of migrations. The record exists once dbbot has migrated the database.
const unfinishedQueryFile = "unfinished_supabase"

// nextIDsQueryFile reads the application's tables, which only their owner may be allowed to do.
const nextIDsQueryFile = "next_ids"

// buildStatusQueries returns the queries of a status in the order in which the server runs them: what matters in an incident
// comes first, and what may be slow comes last.
func buildStatusQueries(tool migrate.Tool, searchPathSQL string) []Query {
	const withoutPoliciesSQL = "SET LOCAL row_security TO off" // an error instead of a policy that runs or hides rows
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
	if tool.IsSupported() {
		file := historyFilePrefix + strings.ReplaceAll(string(tool), "-", "_")
		history := statusQuery(file, func(s *Status) *Reading[MigrationHistory] { return &s.MigrationHistory })
		queries = append(queries, history.WithPreludes(withoutPoliciesSQL, searchPathSQL))
	}
	if tool.Definition().OmitsFailures {
		unfinished := statusQuery(unfinishedQueryFile, func(s *Status) *Reading[[]MigrationRow] { return &s.UnfinishedMigrations })
		queries = append(queries, unfinished.WithPreludes(withoutPoliciesSQL))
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
			MayNeedOwner:        q.readsHistory() || q.fileName == nextIDsQueryFile,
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
	version := majorVersion(server.Version)
	if q.generateStatements != nil {
		return q.generateStatements(version)
	}
	sql := sqlComment.ReplaceAllString(q.fileText(), "")
	if server.HidesWALPosition {
		sql = walPositionRemover.Replace(sql)
	}
	if q.historyTable != "" {
		sql = historyTableClause.ReplaceAllLiteralString(sql, "FROM "+connect.QuoteIdent(q.historyTable)+" TABLESAMPLE")
	}
	sql = strings.ReplaceAll(sql, statStatementsPlaceholder, server.StatStatementsSchema)
	return append(slices.Clone(q.preludes), expandPlaceholders(sql, version))
}

// fileText returns the text of the query's file, or an empty string if the query has no file.
func (q Query) fileText() string {
	sql, _ := queryFiles.ReadFile("sql/" + q.fileName + ".sql") // statusQuery has checked that the file exists
	return string(sql)
}

// statStatementsPlaceholder stands for the schema of pg_stat_statements in a query. Queries qualify the name instead of adding
// the schema to the search path, because most databases have the extension in public, where others may create objects (see
// defaultSearchPathSQL).
const statStatementsPlaceholder = "{{schema of pg_stat_statements}}"

func (q Query) usesStatStatements() bool {
	return strings.Contains(q.fileText(), statStatementsPlaceholder)
}

func (q Query) usesWALPosition() bool {
	return walPositionRemover.Replace(q.fileText()) != q.fileText()
}

// historyTableClause matches the part of a migration history query that names the tool's usual table.
var historyTableClause = lazyregexp.New(`FROM \w+ TABLESAMPLE`)

// historyFilePrefix begins the names of the queries that read the migration history. The name of the tool follows.
const historyFilePrefix = "migrations_"

func (q Query) readsHistory() bool { return strings.HasPrefix(q.fileName, historyFilePrefix) }

func unreadableAnswerError(file string, err error) *ops.Error {
	return &ops.Error{
		Message: "dbbot could not read the server's answer.",
		Hint:    "This is an error in dbbot. Its log has the cause.", Cause: fmt.Errorf("section %s: %w", file, err),
	}
}

// addHistoryTableLookup makes the history queries find the tool's table: in the configured schema, or else on the search path, or
// else in the only other schema that has such a table. It records whether the tool looks elsewhere. The statement
// also calls to_regclass, which fails if the role may not enter the schema. Without that call, the table would only seem not
// to exist.
func addHistoryTableLookup(queries []Query, d Database) []Query {
	tableName := cmp.Or(d.HistoryTable, d.MigrationTool.Definition().HistoryTable.Name)
	for i := range queries {
		q := &queries[i]
		if !q.readsHistory() {
			continue
		}
		q.historyTable, q.historyRequirements = tableName, newHistoryRequirements(d, tableName)
		lookup := []string{markHistoryElsewhereSQL(tableName), findTableSchemaSQL(tableName)}
		if d.HistorySchema != "" {
			table := pgx.Identifier{d.HistorySchema, tableName}.Sanitize()
			lookup = []string{"SELECT pg_catalog.set_config('search_path', " + ops.QuoteLiteral(connect.QuoteIdent(d.HistorySchema)) + ", true), " +
				"pg_catalog.to_regclass(" + ops.QuoteLiteral(table) + "::pg_catalog.text)"}
		}
		q.preludes = slices.Concat(q.preludes, lookup)
	}
	return queries
}

// markHistoryElsewhereSQL returns a statement that records whether the first schema of the search path lacks the table.
// The tools look only there.
func markHistoryElsewhereSQL(table string) string {
	return "SELECT pg_catalog.set_config('dbbot.history_is_elsewhere', (pg_catalog.to_regclass(" +
		"pg_catalog.quote_ident(pg_catalog.current_schema()::pg_catalog.text) OPERATOR(pg_catalog.||) " +
		ops.QuoteLiteral("."+connect.QuoteIdent(table)) + "::pg_catalog.text) IS NULL)::pg_catalog.text, true)"
}

// findTableSchemaSQL returns a statement for a table that is not on the search path: if exactly one schema has a table of this
// name, the statement sets the search path to that schema. It ignores dbbot's own schema.
func findTableSchemaSQL(table string) string {
	name, identifier := ops.QuoteLiteral(table), ops.QuoteLiteral(connect.QuoteIdent(table))
	return "SELECT pg_catalog.set_config('search_path', found.path, true), " +
		"pg_catalog.to_regclass(pg_catalog.concat(found.path, '.', " + identifier + "::pg_catalog.text)) FROM (" +
		"SELECT pg_catalog.min(pg_catalog.quote_ident(n.nspname::pg_catalog.text)) AS path, pg_catalog.count(*) AS many " +
		"FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid OPERATOR(pg_catalog.=) c.relnamespace " +
		"WHERE c.relname::pg_catalog.text OPERATOR(pg_catalog.=) " + name + "::pg_catalog.text " +
		"AND c.relkind::pg_catalog.text OPERATOR(pg_catalog.=) 'r'::pg_catalog.text " +
		"AND n.nspname::pg_catalog.text OPERATOR(pg_catalog.<>) 'dbbot'::pg_catalog.text) found " +
		"WHERE found.many OPERATOR(pg_catalog.=) 1::pg_catalog.int8 AND pg_catalog.to_regclass(" + identifier + "::pg_catalog.text) IS NULL"
}

// JSONQuerier runs one file of sql/ and returns its JSON. Reader implements it.
type JSONQuerier interface {
	QueryJSON(ctx context.Context, database, file string) (ReportHeader, Reading[json.RawMessage])
}

// QueryJSON runs one file of sql/ on a database. Like Status, it never fails, and never takes longer than two seconds or ctx.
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
