package connect

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgconn/ctxwatch"

	"github.com/dbbot/dbbot/ops"
)

const (
	// dedicatedCheckTimeout limits the whole check.
	dedicatedCheckTimeout = 10 * time.Second
	// secondSessionTimeout is the time after which the check assumes that the second session waits for the first one's connection.
	secondSessionTimeout = 2 * time.Second
	// maxPoolRounds is enough for a pool that hands out its connections in turn.
	maxPoolRounds = 3
)

// IsDedicatedSession checks whether a client keeps its session for all its transactions. If the server sees the same socket as the client,
// there is no pooler. Otherwise IsDedicatedSession opens a second session, marks it with a setting, and reads the mark while the first
// session is in a transaction. A pooler with little to do gives both clients the same connection. A pid that differs from the pid at login
// proves nothing: Neon and Supabase invent one for dedicated sessions too.
func IsDedicatedSession(ctx context.Context, conn *pgx.Conn) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, dedicatedCheckTimeout)
	defer cancel()
	var backend uint32
	var clientAddress string // as the server sees it
	const query = "SELECT pg_catalog.pg_backend_pid(), pg_catalog.concat(pg_catalog.host(pg_catalog.inet_client_addr()), ' ', pg_catalog.inet_client_port())"
	err := conn.QueryRow(ctx, query, pgx.QueryExecModeExec).Scan(&backend, &clientAddress)
	if err != nil {
		return false, err
	}
	hasSamePID := backend == conn.PgConn().PID()
	local, isTCP := conn.PgConn().Conn().LocalAddr().(*net.TCPAddr)
	if isTCP && hasSamePID && clientAddress == fmt.Sprint(local.AddrPort().Addr().Unmap(), " ", local.Port) {
		return true, nil
	}
	other, err := openSecondSession(ctx, conn.Config())
	if err != nil && hasSamePID {
		return true, nil // the server has no connection left for a second session; there is most likely no pooler
	}
	if err != nil {
		return false, err
	}
	defer Close(other)
	mark := rand.Text()
	err = runWithSessionTimeout(ctx, func(ctx context.Context) error {
		_, err := other.Exec(ctx, "SELECT pg_catalog.set_config('dbbot.mark', $1, false)", mark)
		return err
	})
	if pgconn.Timeout(err) && ctx.Err() == nil {
		return true, conn.Ping(ctx) // the second session waits for a connection, so the idle first session keeps its own
	}
	if err != nil {
		return false, err
	}
	for range maxPoolRounds {
		isDedicated, err := otherSessionKeepsMark(ctx, conn, other, mark)
		if err != nil || !isDedicated {
			return false, err
		}
		if hasSamePID {
			break
		}
	}
	return true, nil
}

// dedicatedRouteCache has the routes with dedicated sessions. One check takes a dozen round trips, and a plan opens several sessions.
type dedicatedRouteCache struct {
	mu         sync.Mutex
	validUntil map[serverRoute]time.Time
}

// serverRoute has everything by which a service may choose the server. At Neon, the pooler and the database have the same address. Only the
// host name, or an endpoint among the options, tells them apart.
type serverRoute struct{ address, hosts, options, user, database string }

func routeOf(conn *pgx.Conn) serverRoute {
	config := conn.Config()
	hosts := config.Host
	for _, other := range config.Fallbacks {
		hosts += "," + other.Host
	}
	return serverRoute{conn.PgConn().Conn().RemoteAddr().String(), hosts, config.RuntimeParams["options"], config.User, config.Database}
}

var dedicatedRoutes = dedicatedRouteCache{validUntil: map[serverRoute]time.Time{}}

// dedicatedRouteTTL is how long dbbot relies on the result of a check.
const dedicatedRouteTTL = time.Minute

// requireDedicatedSession returns ErrPooled if the client does not keep its session.
func (d *dedicatedRouteCache) requireDedicatedSession(ctx context.Context, conn *pgx.Conn) error {
	route := routeOf(conn)
	d.mu.Lock()
	maps.DeleteFunc(d.validUntil, func(_ serverRoute, end time.Time) bool { return time.Now().After(end) })
	_, isCached := d.validUntil[route]
	d.mu.Unlock()
	if isCached {
		return nil
	}
	isDedicated, err := IsDedicatedSession(ctx, conn)
	if err == nil && !isDedicated {
		err = ErrPooled
	}
	if err == nil {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.validUntil[route] = time.Now().Add(dedicatedRouteTTL)
	}
	return err
}

func openSecondSession(ctx context.Context, config *pgx.ConnConfig) (*pgx.Conn, error) {
	config.BuildContextWatcherHandler = func(conn *pgconn.PgConn) ctxwatch.Handler {
		return &pgconn.DeadlineContextWatcherHandler{Conn: conn.Conn()}
	}
	config.DefaultQueryExecMode = pgx.QueryExecModeExec // a pooled session keeps no prepared statements
	return pgx.ConnectConfig(ctx, config)
}

// otherSessionKeepsMark reports whether other still has its mark, and conn does not, while conn is in a transaction.
func otherSessionKeepsMark(ctx context.Context, conn, other *pgx.Conn, mark string) (bool, error) {
	tx, err := conn.Begin(ctx)
	if SQLState(err) != "" {
		return false, nil // a pooler that gives each statement another session allows no transactions
	}
	if err != nil {
		return false, err
	}
	defer func() { _ = tx.Rollback(ctx) }() // has no effect after Commit
	const readMarkSQL = "SELECT coalesce(pg_catalog.current_setting('dbbot.mark', true), '')"
	var ownMark, otherMark string
	if err := tx.QueryRow(ctx, readMarkSQL, pgx.QueryExecModeExec).Scan(&ownMark); err != nil {
		return false, err
	}
	if ownMark == mark {
		_, err := tx.Exec(ctx, "SELECT pg_catalog.set_config('dbbot.mark', '', false)") // another client gets this session next
		return false, errors.Join(err, tx.Commit(ctx))
	}
	err = runWithSessionTimeout(ctx, func(ctx context.Context) error { return other.QueryRow(ctx, readMarkSQL).Scan(&otherMark) })
	if err != nil && (!pgconn.Timeout(err) || ctx.Err() != nil) {
		return false, err
	}
	return err == nil && otherMark == mark, tx.Commit(ctx)
}

func runWithSessionTimeout(ctx context.Context, run func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, secondSessionTimeout)
	defer cancel()
	return run(ctx)
}

// ReadServerIdentity returns an id that differs between servers, whatever their addresses: PostgreSQL's system identifier and, at Neon, the
// id of the branch's history (the setting neon.timeline_id), because all branches of a project share the system identifier.
func ReadServerIdentity(ctx context.Context, url ops.Secret, name string) (id string, _ error) {
	o := Options{URL: url, DisplayName: name}
	conn, err := Open(ctx, o)
	if err != nil {
		return "", err
	}
	defer Close(conn)
	err = conn.QueryRow(ctx, `SELECT system_identifier::pg_catalog.text || '/' || coalesce(pg_catalog.current_setting('neon.timeline_id', true), '')
		FROM pg_catalog.pg_control_system()`).Scan(&id)
	if err != nil {
		return "", o.ExplainError(err)
	}
	return id, nil
}
