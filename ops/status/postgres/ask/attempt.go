package ask

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// receiveFunc receives the answer of a query, or the error with which the server refused it.
type receiveFunc func(q Query, answer []byte, err error)

// Run runs queries over the connection, which nobody else may use meanwhile. Each query stores its own answer. An error means that
// some answers are missing.
func (c *Conn) Run(ctx context.Context, queries []Query) error {
	return c.run(ctx, queries, func(q Query, answer []byte, err error) { q.Store(c, answer, err) })
}

// run does the same as Run, but receive gets the answer of each query. If a kept connection fails before its first answer,
// run tries again over a new one.
func (c *Conn) run(ctx context.Context, queries []Query, receive receiveFunc) error {
	for {
		isKept, err := c.Connect(ctx)
		if err != nil {
			return err
		}
		a := attempt{Conn: c, receive: receive, statStatementsErr: ErrNoStatStatements}
		err = a.run(ctx, isKept, queries)
		if err == nil && !a.hasLostPrepared {
			return nil
		}
		c.Close()
		if !isKept || a.hasAnswer {
			return err
		}
	}
}

// attempt runs queries over one connection. It repeats a query if the server has just shown how the query must be changed.
type attempt struct {
	*Conn
	receive           receiveFunc
	sentFor           Server  // the properties of the server for which the queries were sent
	hasAnswer         bool    // the server has answered at least one query
	hasLostPrepared   bool    // the session does not have the prepared statements that dbbot expects
	statStatementsErr error   // why the schema of pg_stat_statements is unknown
	repeats           []Query // to run again: they were skipped, meet their requirements, or have other SQL now
}

func (a *attempt) run(ctx context.Context, wasOpen bool, queries []Query) error {
	readsStatStatements := func(q Query) bool { return q.ReadsStatStatements }
	if a.Server.StatStatementsSchema == "" && slices.ContainsFunc(queries, readsStatStatements) {
		queries = append([]Query{newRoutineQuery(statStatementsSchemaSQL)}, queries...)
	}
	err := a.runPipeline(ctx, wasOpen, ops.Map(queries, a.replaceByRequirements))
	for err == nil && len(a.repeats) > 0 {
		queries, a.repeats = a.repeats, nil
		err = a.runPipeline(ctx, wasOpen, queries)
	}
	return err
}

func (a *attempt) handleAnswer(q Query, answer []byte, err error) {
	a.hasAnswer = true
	if !q.HasForeignSQL && isPreparedStatementLost(err) {
		a.hasLostPrepared = true
	}
	if q.checksRequirementsOf != nil {
		a.handleRequirementsAnswer(*q.checksRequirementsOf, answer, err)
		return
	}
	if q.Store == nil { // added by run
		a.setStatStatementsSchema(answer, err)
		return
	}
	if q.ReadsStatStatements && a.sentFor.StatStatementsSchema == "" {
		if a.Server.StatStatementsSchema != "" {
			a.repeats = append(a.repeats, q)
			return
		}
		answer, err = nil, cmp.Or(err, a.statStatementsErr)
	}
	if q.ReadsWALPosition && !a.sentFor.HidesWALPosition && isWALRefusal(err) {
		a.Server.HidesWALPosition = true
		a.repeats = append(a.repeats, q)
		return
	}
	a.forgetRequirementsAfter(q, err)
	if q.ReadsBackendPID && !a.Config.IsShortLived {
		a.prepared.detectDirectConn(a.session, answer)
	}
	if q.ReadsStatStatements && IsUndefined(err) {
		a.Server.StatStatementsSchema = "" // the extension may have moved to another schema
	}
	a.receive(q, answer, err)
}

func (a *attempt) setStatStatementsSchema(answer []byte, err error) {
	var found struct{ Schema string }
	if err == nil {
		err = json.Unmarshal(answer, &found)
	}
	if err != nil {
		a.statStatementsErr = err
	}
	a.Server.StatStatementsSchema = found.Schema
}

var errConnSilent = errors.New("the connection is silent")

// runPipeline runs queries in one round trip. It returns errConnSilent if an answer takes too long.
func (a *attempt) runPipeline(ctx context.Context, wasOpen bool, queries []Query) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	firstAnswerTimeout := a.Config.AnswerTimeout
	if wasOpen {
		firstAnswerTimeout = a.keptConnTimeout()
	}
	silence := time.AfterFunc(firstAnswerTimeout, func() { cancel(errConnSilent) })
	defer silence.Stop()

	a.sentFor = a.Server
	p := a.session.StartPipeline(ctx)
	parts := a.planParts(queries)
	a.sendParts(p, parts)
	skipped, err := a.receiveAnswers(p, parts, func(q Query, answer []byte, err error) {
		silence.Reset(a.Config.AnswerTimeout)
		a.handleAnswer(q, answer, err)
	})
	if err == nil {
		a.repeats = append(a.repeats, skipped...)
		return p.Close()
	}

	_ = p.Close() // the error of receiveAnswers is more precise
	if errors.Is(context.Cause(ctx), errConnSilent) {
		return errConnSilent
	}
	return err
}
