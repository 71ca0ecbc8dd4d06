package hosted

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

const (
	supavisorPoolTTL    = 2 * time.Minute         // `@check_timeout` in manager.ex
	supavisorLoginDelay = 2500 * time.Millisecond // `@connect_cooldown_ms` in db_handler.ex
	poolCheckInterval   = 50 * time.Millisecond
)

// sessionPool has the sessions of one role in one database.
type sessionPool struct {
	pooler         *pooler
	role, database string

	mu           sync.Mutex
	password     string // the last one that the server has accepted
	idleSessions []*pgconn.PgConn
	clients      int
	expiresAt    time.Time
}

// takeSession lets the server judge a password that the pool does not know.
func (s *sessionPool) takeSession(ctx context.Context, password, clientName string) (session *pgconn.PgConn, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if password == s.password {
		session = s.takeIdleSession(ctx)
	}
	if session == nil {
		session, err = s.openSession(ctx, password)
	}
	if err != nil {
		return nil, err
	}

	s.password = password
	s.clients++
	if clientName != "" { // after an error, the client finds its session closed
		_ = session.Exec(ctx, "SET application_name = "+ops.QuoteLiteral("Supavisor - "+clientName)).Close()
	}
	return session, nil
}

func (s *sessionPool) takeIdleSession(ctx context.Context) *pgconn.PgConn {
	for i, session := range slices.Backward(s.idleSessions) {
		s.idleSessions = s.idleSessions[:i]
		if session.Ping(ctx) == nil {
			return session
		}
	}
	return nil
}

func (s *sessionPool) returnSession(ctx context.Context, session *pgconn.PgConn, isIdle bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clients--
	s.expiresAt = time.Now().Add(s.pooler.poolTTL)

	if isIdle && session.Exec(ctx, "DISCARD ALL").Close() == nil { // it fails in a transaction
		s.idleSessions = append(s.idleSessions, session)
	} else {
		_ = session.Conn().Close()
	}
}

func (s *sessionPool) openSession(ctx context.Context, password string) (*pgconn.PgConn, error) {
	config, err := pgconn.ParseConfig("postgres://" + s.pooler.serverAddress + "?sslmode=disable&application_name=Supavisor")
	if err != nil {
		return nil, err
	}
	config.User, config.Password, config.Database = s.role, password, s.database
	config.OnPgError = nil // the client must receive fatal errors, too
	return pgconn.ConnectConfig(ctx, config)
}

// maintain runs until ctx ends. The server ends at the same time, and the idle sessions with it.
func (s *sessionPool) maintain(ctx context.Context) {
	for ops.Sleep(ctx, poolCheckInterval) {
		if s.refreshIdleSessions(ctx) != nil {
			ops.Sleep(ctx, supavisorLoginDelay)
		}
	}
}

// refreshIdleSessions keeps one session open until the pool expires, and none afterwards.
func (s *sessionPool) refreshIdleSessions(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dropEndedSessions(ctx)

	switch {
	case s.clients > 0:
	case time.Now().After(s.expiresAt):
		for _, session := range s.idleSessions {
			_ = session.Close(ctx)
		}
	case len(s.idleSessions) == 0:
		session, err := s.openSession(ctx, s.password)
		if connect.SQLState(err) == pgerrcode.InvalidCatalogName { // `@auth_error_actions` in db_handler.ex
			s.expiresAt = time.Now()
		}
		if err != nil {
			return err
		}
		s.idleSessions = append(s.idleSessions, session)
	}
	return nil
}

// dropEndedSessions needs no statement, because a server sends an error before it ends an idle session.
func (s *sessionPool) dropEndedSessions(ctx context.Context) {
	s.idleSessions = slices.DeleteFunc(s.idleSessions, func(session *pgconn.PgConn) bool {
		ctx, cancel := context.WithTimeout(ctx, time.Millisecond)
		defer cancel()
		if _, err := session.ReceiveMessage(ctx); err == nil {
			_ = session.Close(ctx)
		}
		return session.IsClosed()
	})
}
