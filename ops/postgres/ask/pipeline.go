package ask

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops/postgres/connect"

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

// sendQueries sends everything at once, in parts that each end with a sync: the beginning of the transaction, one part for each
// query, and the end. If a statement fails, the server skips the rest of its part, and the next part begins by going back to
// the savepoint. Without a transaction, going back fails too, so no query ever runs without the timeouts.
func (c *Conn) sendQueries(p *pgconn.Pipeline, queries []Query) {
	c.prepared.unconfirmed = nil // an interrupted pipeline may have left some
	beginPart := func(statements ...string) {
		c.prepared.beginPipelinePart()
		for _, sql := range statements {
			p.SendQueryParams(connect.MarkOwnQuery(sql), nil, nil, nil, nil)
		}
	}
	begin := []string{beginSQL}
	if c.URLSettingsSQL != "" {
		begin = append(begin, c.URLSettingsSQL)
	}
	begin = append(begin, transactionSettingsSQL)
	if c.session.ParameterStatus("server_encoding") == "SQL_ASCII" {
		begin = append(begin, rawEncodingSQL)
	}
	beginPart(append(begin, savepointSQL)...)
	p.SendPipelineSync()
	for _, q := range queries {
		statements, args := q.Statements(c.Server), q.Args
		if q.ReadsStatStatements && c.Server.StatStatementsSchema == "" {
			statements, args = []string{"SELECT NULL"}, nil
		}
		if q.HasForeignSQL { // these statements differ each time, so preparing them would be useless
			beginPart(append([]string{rollbackToSavepointSQL}, statements...)...)
			p.SendPipelineSync()
			continue
		}
		beginPart(rollbackToSavepointSQL)
		last := len(statements) - 1 // only the last statement has arguments
		for _, sql := range statements[:last] {
			c.prepared.sendStatement(p, connect.MarkOwnQuery(sql), nil)
		}
		c.prepared.sendStatement(p, connect.MarkOwnQuery(statements[last]), args)
		p.SendPipelineSync()
	}
	beginPart(rollbackToSavepointSQL, commitSQL) // nothing of the queries remains
	p.SendPipelineSync()
}

// receiveAnswers sends what is buffered and receives the parts in order. handle gets the answer or the error of each query. An
// error of receiveAnswers itself means that the connection is lost or that the transaction did not begin.
func (c *Conn) receiveAnswers(p *pgconn.Pipeline, queries []Query, handle receiveFunc) error {
	sentAt := time.Now()
	if err := p.Flush(); err != nil {
		return err
	}
	_, fault, err := receivePart(p, &c.prepared)
	if err != nil || fault != nil {
		return errors.Join(err, fault)
	}
	c.roundTrip = time.Since(sentAt)

	for _, q := range queries {
		answer, fault, err := receivePart(p, &c.prepared)
		if err != nil {
			return err
		}
		handle(q, answer, fault)
	}
	_, fault, err = receivePart(p, &c.prepared)
	return errors.Join(err, fault)
}

// receivePart receives the results of one part. answer is the first value of the last statement, fault is the error with which
// the server refused a statement, and err means that the connection is lost.
func receivePart(p *pgconn.Pipeline, prepared *preparedStatements) (answer []byte, fault, err error) {
	for {
		result, err := p.GetResults()
		switch result := result.(type) {
		case *pgconn.PipelineSync:
			prepared.endPipelinePart()
			return answer, fault, nil
		case *pgconn.StatementDescription:
			if result != nil && err == nil {
				prepared.markNextPrepared()
			}
		case *pgconn.ResultReader:
			rows := result.Read()
			answer, err = nil, rows.Err
			if len(rows.Rows) > 0 {
				answer = rows.Rows[0][0]
			}
		}
		if err == nil && result == nil {
			return nil, nil, errors.New("the server sent fewer answers than expected")
		}
		if err == nil {
			continue
		}
		refusal, isRefusal := errors.AsType[*pgconn.PgError](err)
		if !isRefusal || strings.HasPrefix(refusal.SeverityUnlocalized, "FATAL") {
			return nil, nil, err
		}
		fault = refusal
	}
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
