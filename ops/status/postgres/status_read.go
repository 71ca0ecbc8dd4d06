package postgres

import (
	"context"
	"errors"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres/ask"
)

type statusRead struct {
	*ask.Read
	database *database
	status   *Status
	begunAt  time.Time

	// The mutex of the database guards these fields.
	endedAt time.Time // zero while the read runs
	isDown  bool
}

// joinOrStartStatusRead returns the running status read, or one that ended less than maxAge ago. If there is none, it
// starts one. It always tries a server again that was down.
func (d *database) joinOrStartStatusRead(maxAge time.Duration) *statusRead {
	d.mu.Lock()
	defer d.mu.Unlock()

	if last := d.lastStatus; last != nil {
		isRunning := last.endedAt.IsZero()
		isRecent := !last.isDown && time.Since(last.endedAt) < maxAge
		if isRunning || isRecent {
			return last
		}
	}

	s := &Status{LatentRisks: LatentRisks{Encryption: encryptionOf(d.conns.Reader.Driver)}}
	queries := d.toAsk(s, ops.Map(d.statusQueries, d.skipKnownFacts))
	read := &statusRead{database: d, status: s, begunAt: time.Now()}
	read.Read = d.conns.StartRead(ask.AsReader, queries, func(outcome ask.Outcome) {
		defer read.markEnded(outcome) // deferred, because the next read uses the history, too
		d.statusHistory.fillChanges(s, d.now())
	})

	d.lastStatus = read
	return read
}

// ExpireStatus keeps Status from returning a result again whose read began before a moment.
func (r *Reader) ExpireStatus(name string, moment time.Time) {
	d, found := r.databases[name]
	if !found {
		return
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	if last := d.lastStatus; last != nil && !last.endedAt.IsZero() && last.begunAt.Before(moment) {
		d.lastStatus = nil
	}
}

func (s *statusRead) markEnded(outcome ask.Outcome) {
	s.database.mu.Lock()
	defer s.database.mu.Unlock()
	s.endedAt, s.isDown = time.Now(), outcome.Down != nil
}

// await returns what is known when the read has finished or when ctx ends.
func (s *statusRead) await(ctx context.Context) (status Status) {
	outcome := s.Await(ctx, func() { status = *s.status })
	status.ReportHeader = s.database.header(outcome, status.Server)
	s.database.keepApplicationRoles(&status.LatentRisks.Logins, status.Statements.Value.CallsByRole)
	s.database.omitQueryRoleLimit(&status.Connections.Value)
	return status
}

// omitQueryRoleLimit is for installations whose query role has the limit 1, which every query reaches.
func (d *database) omitQueryRoleLimit(c *Connections) {
	c.RoleLimits = ops.Filter(c.RoleLimits, func(limit RoleLimit) bool { return limit.User != d.queryRole })
}

func (d *database) header(outcome ask.Outcome, server Reading[Server]) ReportHeader {
	return ReportHeader{
		Target: d.Target, At: outcome.Start, Took: outcome.Took, Incomplete: outcome.Incomplete, Down: outcome.Down, Server: server,
		RoundTrip: outcome.RoundTrip, Thresholds: d.Thresholds, ServerAddress: d.conns.Reader.ServerAddress(),
	}
}

func (d *database) toAsk(s *Status, queries []Query) []ask.Query {
	return toAsk(queries, func(q Query, conn *ask.Conn, answer []byte, err error) {
		d.storeAnswer(s, q, answer, err)
		if q.fileName == ServerQueryFile && conn != nil {
			s.Server.Value.Pooled = isPooled(conn, s.Server.Value)
		}
	})
}

// storeAnswer stores the answer of one query in the status, or the explanation of its error.
func (d *database) storeAnswer(s *Status, q Query, answer []byte, err error) {
	fault, isExplained := errors.AsType[*ops.Error](err)
	if err != nil && !isExplained {
		fault = explainQueryError(q, s.Server.Value, err)
		d.conns.Log.Info("section not read", "database", d.Target.Database, "section", q.fileName, "error", ops.Redact(err.Error()))
	}
	q.storeAnswer(s, answer, fault)
}
