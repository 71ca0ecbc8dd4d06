package ask

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops/pg/connect"

	"github.com/jackc/pgx/v5/pgconn"
)

const (
	// StatementTimeout limits each query, so that dbbot adds little load to a server in trouble.
	StatementTimeout = time.Second
	// LockTimeout limits how long a query waits for a locked table. Only the migration history can be locked; the other
	// queries read nothing that a lock protects.
	LockTimeout = 300 * time.Millisecond
	// idleInTransactionTimeout makes the server end dbbot's transaction if this process stops in the middle of it.
	idleInTransactionTimeout = 10 * time.Second
)

// transactionSettingsSQL sets the settings for one transaction only. A pooler would refuse them at the start of a session, or
// hand them on to the next client.
var transactionSettingsSQL = connect.CatalogSettingsSQL + fmt.Sprintf(`, pg_catalog.set_config('statement_timeout', '%d', true),
pg_catalog.set_config('lock_timeout', '%d', true), pg_catalog.set_config('idle_in_transaction_session_timeout', '%d', true)`,
	StatementTimeout.Milliseconds(), LockTimeout.Milliseconds(), idleInTransactionTimeout.Milliseconds())

// rawEncodingSQL makes the server send bytes without checking them. A database with the encoding SQL_ASCII may contain any
// bytes, and PostgreSQL refuses to convert invalid ones to UTF-8.
const rawEncodingSQL = "SELECT set_config('client_encoding', 'SQL_ASCII', true)"

const (
	// beginSQL names the isolation level because a database may have "serializable" as its default. A replica refuses that
	// level, and a deferrable transaction would wait.
	beginSQL               = "BEGIN TRANSACTION ISOLATION LEVEL READ COMMITTED READ ONLY"
	savepointSQL           = "SAVEPOINT section"
	rollbackToSavepointSQL = "ROLLBACK TO SAVEPOINT section"
	commitSQL              = "COMMIT" // the server counts every ROLLBACK, so a quiet database would seem to fail in every third transaction
)

// pipelinePart has statements that end with one sync. If one of them fails, the server skips the others.
type pipelinePart struct {
	opening []string // begins the transaction, or goes back to its savepoint
	queries []sentQuery
}

// sentQuery is a query with its SQL for this server.
type sentQuery struct {
	Query
	statements []string
	args       [][]byte
}

func (s sentQuery) mayShareSavepoint() bool { return s.IsRoutine && len(s.statements) == 1 }

// planParts ends a part after each query that may fail or leave something behind. The next part goes back to the
// savepoint. Without a transaction, that fails too, so no query ever runs without the timeouts.
func (c *Conn) planParts(queries []Query) (parts []pipelinePart) {
	part := pipelinePart{opening: c.listBeginStatements()}
	for _, q := range queries {
		sent := sentQuery{q, q.Statements(c.Server), q.Args}
		if q.ReadsStatStatements && c.Server.StatStatementsSchema == "" {
			sent.statements, sent.args = []string{"SELECT NULL"}, nil
		}

		part.queries = append(part.queries, sent)
		if !sent.mayShareSavepoint() || !c.provenStatements[sent.statements[0]] {
			parts = append(parts, part)
			part = pipelinePart{opening: []string{rollbackToSavepointSQL}}
		}
	}

	if len(parts) == 0 {
		return []pipelinePart{part, {opening: []string{commitSQL}}}
	}
	if len(part.queries) > 0 {
		parts = append(parts, part)
	}
	parts[0].opening = append(parts[0].opening, savepointSQL)
	return append(parts, pipelinePart{opening: []string{rollbackToSavepointSQL, commitSQL}})
}

func (c *Conn) listBeginStatements() []string {
	statements := []string{beginSQL}
	if c.URLSettingsSQL != "" {
		statements = append(statements, c.URLSettingsSQL)
	}
	statements = append(statements, transactionSettingsSQL)
	if c.session.ParameterStatus("server_encoding") == "SQL_ASCII" {
		statements = append(statements, rawEncodingSQL)
	}
	return statements
}

// sendParts buffers everything for one round trip.
func (c *Conn) sendParts(p *pgconn.Pipeline, parts []pipelinePart) {
	c.prepared.unconfirmed = nil // an interrupted pipeline may have left some
	for _, part := range parts {
		c.prepared.beginPipelinePart()
		for _, sql := range part.opening {
			p.SendQueryParams(connect.MarkOwnQuery(sql), nil, nil, nil, nil)
		}
		for _, q := range part.queries {
			p.SendFlushRequest() // a slow query must not hold back the answers before it
			c.sendQuery(p, q)
		}
		p.SendPipelineSync()
	}
}

func (c *Conn) sendQuery(p *pgconn.Pipeline, q sentQuery) {
	for i, sql := range q.statements {
		sql = connect.MarkOwnQuery(sql)
		switch {
		case q.HasForeignSQL: // these statements differ each time, so preparing them would be useless
			p.SendQueryParams(sql, nil, nil, nil, nil)
		case i < len(q.statements)-1:
			c.prepared.sendStatement(p, sql, nil)
		default:
			c.prepared.sendStatement(p, sql, q.args)
		}
	}
}

// receiveAnswers sends what is buffered and receives the parts in order. handle gets the answer or the error of each
// query that the server has not skipped. An error means that the connection is lost, or that the transaction did not
// begin or end.
func (c *Conn) receiveAnswers(p *pgconn.Pipeline, parts []pipelinePart, handle receiveFunc) (skipped []Query, _ error) {
	sentAt := time.Now()
	if err := p.Flush(); err != nil {
		return nil, err
	}

	for i, part := range parts {
		results := partResults{pipeline: p, prepared: &c.prepared}
		_, err := results.receive(len(part.opening))
		isBeginOrEnd := i == 0 || i == len(parts)-1
		if err != nil || isBeginOrEnd && results.refusal != nil {
			return nil, errors.Join(err, results.refusal)
		}
		if i == 0 {
			c.roundTrip = time.Since(sentAt)
		}

		unanswered, err := c.receiveQueries(&results, part.queries, handle)
		if err != nil {
			return nil, err
		}
		for _, q := range unanswered {
			skipped = append(skipped, q.Query)
			delete(c.provenStatements, q.statements[0]) // so that the server cannot skip it again
		}

		if _, err := results.receive(math.MaxInt); err != nil {
			return nil, err
		}
	}
	return skipped, nil
}

// receiveQueries returns the queries after the first one that has failed.
func (c *Conn) receiveQueries(results *partResults, queries []sentQuery, handle receiveFunc) ([]sentQuery, error) {
	for i, q := range queries {
		answer, err := results.receive(len(q.statements))
		if err != nil {
			return nil, err
		}

		handle(q.Query, answer, results.refusal)
		if q.mayShareSavepoint() {
			c.provenStatements[q.statements[0]] = results.refusal == nil
		}
		if results.refusal != nil {
			return queries[i+1:], nil
		}
	}
	return nil, nil
}

// partResults receives the results of one pipelinePart.
type partResults struct {
	pipeline *pgconn.Pipeline
	prepared *preparedStatements
	refusal  error // with which the server has ended the part
	hasEnded bool
}

// receive reads the results of some statements, at most up to the end of the part. answer is the first value of the
// last one. An error means that the connection is lost.
func (pr *partResults) receive(count int) (answer []byte, _ error) {
	for count > 0 && !pr.hasEnded {
		result, err := pr.pipeline.GetResults()
		switch result := result.(type) {
		case *pgconn.PipelineSync:
			pr.prepared.endPipelinePart()
			pr.hasEnded = true
		case *pgconn.StatementDescription:
			if result != nil && err == nil {
				pr.prepared.markNextPrepared()
			}
		case *pgconn.ResultReader:
			count--
			rows := result.Read()
			answer, err = nil, rows.Err
			if len(rows.Rows) > 0 {
				answer = rows.Rows[0][0]
			}
		}
		if err == nil && result == nil {
			return nil, errors.New("the server sent fewer answers than expected")
		}
		if err == nil {
			continue
		}
		refusal, isRefusal := errors.AsType[*pgconn.PgError](err)
		if !isRefusal || strings.HasPrefix(refusal.SeverityUnlocalized, "FATAL") {
			return nil, err
		}
		pr.refusal = refusal
	}
	return answer, nil
}

// maxPreparedStatements limits the prepared statements of a session. All queries together need fewer.
const maxPreparedStatements = 200

// preparedStatements are the statements that a session has prepared. With a server nearby, planning a status takes twice as
// long as running it. A pooler would hand prepared statements to other clients, so dbbot prepares none unless it is connected
// to the server directly.
type preparedStatements struct {
	isDirect    bool // no pooler is in between
	nameByText  map[string]string
	unconfirmed [][]preparedStatement // statements that the server has not confirmed yet: one list for each part of the pipeline, in order
	lastNumber  int                   // part of the last name; no name is used twice, whatever became of its statement
}

type preparedStatement struct{ name, text string }

// beginPipelinePart begins the next part of the pipeline. After an error, the server skips the rest of a part and confirms none of its
// statements.
func (p *preparedStatements) beginPipelinePart() { p.unconfirmed = append(p.unconfirmed, nil) }

// sendStatement adds one statement to the current part. It prepares the statement if the session may have prepared statements.
func (p *preparedStatements) sendStatement(pipeline *pgconn.Pipeline, text string, args [][]byte) {
	name, isPrepared := p.nameByText[text]
	if !isPrepared && (!p.isDirect || len(p.nameByText) >= maxPreparedStatements) {
		pipeline.SendQueryParams(text, args, nil, nil, nil)
		return
	}
	if !isPrepared {
		p.lastNumber++
		name = fmt.Sprintf("dbbot_%d", p.lastNumber)
		last := len(p.unconfirmed) - 1
		p.unconfirmed[last] = append(p.unconfirmed[last], preparedStatement{name, text})
		pipeline.SendPrepare(name, text, nil)
	}
	pipeline.SendQueryPrepared(name, args, nil, nil)
}

// markNextPrepared records that the server has prepared the next statement of the part that is being received.
func (p *preparedStatements) markNextPrepared() {
	confirmed := p.unconfirmed[0][0]
	p.unconfirmed[0] = p.unconfirmed[0][1:]
	p.nameByText[confirmed.text] = confirmed.name
}

// endPipelinePart ends the part that is being received.
func (p *preparedStatements) endPipelinePart() { p.unconfirmed = p.unconfirmed[1:] }

// detectDirectConn finds out from the answer of server.sql whether the server itself is connected. A pooler reports another
// process id than the server.
func (p *preparedStatements) detectDirectConn(conn *pgconn.PgConn, answer []byte) {
	var server struct{ Backend uint32 }
	if p.isDirect || json.Unmarshal(answer, &server) != nil {
		return
	}
	if server.Backend == conn.PID() {
		p.isDirect, p.nameByText = true, map[string]string{}
	}
}
