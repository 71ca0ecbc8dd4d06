package storage

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rules/approval"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/jackc/pgx/v5/pgxpool"
)

const (
	// maxConnections limits the connections of one process, besides the background connections. Transactions are short,
	// so six connections handle hundreds of clicks a second. PostgreSQL's default of a hundred connections is enough
	// for ten instances.
	maxConnections           = 6
	maxBackgroundConnections = 2
	// maxConfiguredConnections limits pool_max_conns in the URL.
	maxConfiguredConnections = 1000
	// openTimeout limits Open, including the wait for another process that creates the tables. "serve" promises to be
	// ready, or to say why not, within thirty seconds.
	openTimeout = 20 * time.Second
	// idleConnectionTimeout closes unused connections. When little happens, one connection is enough.
	idleConnectionTimeout = 4 * time.Second
	// idleBackgroundTimeout is longer than the pause between two checks of a service that does not answer, so that
	// these checks share a connection.
	idleBackgroundTimeout = 20 * time.Second
	// callTimeout limits every call whose context has no earlier end. dbbot never holds a lock that long.
	callTimeout = 10 * time.Second
	// connectTimeout limits one attempt to connect, so that enough time remains for a second host of the URL.
	connectTimeout = 2 * time.Second
	// lockTimeout limits the wait for a row that another transaction has locked.
	lockTimeout = 5 * time.Second
	// idleTransactionTimeout makes the server end a transaction if this process stops in the middle of it, because
	// others wait for its locks.
	idleTransactionTimeout = 5 * time.Second
	// maxServerMessageBytes limits the memory for one message of the server: a request with its plan, view and outcome.
	maxServerMessageBytes = 32 << 20
)

// sessionSettingsSQL runs after the connection is made. As startup parameters, these settings would make a pooler
// refuse the connection, and dbbot could not tell that it is a pooler. client_connection_check_interval and the TCP
// keepalives let the server notice that this process has vanished; the former does not exist on every system. The
// transactions rely on "read committed", where each statement sees the latest committed rows. With synchronous_commit =
// off, a crash of the server could lose a confirmed commit.
var sessionSettingsSQL = fmt.Sprintf(`SELECT set_config('statement_timeout', '%d', false), set_config('lock_timeout', '%d', false),
set_config('idle_in_transaction_session_timeout', '%d', false),
CASE WHEN version() LIKE '%%linux%%' THEN set_config('client_connection_check_interval', '1000', false) END,
set_config('tcp_keepalives_idle', '15', false), set_config('tcp_keepalives_interval', '5', false),
set_config('tcp_keepalives_count', '3', false), set_config('default_transaction_isolation', 'read committed', false),
set_config('synchronous_commit',
	CASE current_setting('synchronous_commit') WHEN 'off' THEN 'on' ELSE current_setting('synchronous_commit') END, false),
set_config('jit', 'off', false)`,
	callTimeout.Milliseconds(), lockTimeout.Milliseconds(), idleTransactionTimeout.Milliseconds())

// Open connects, and creates or updates the tables. Any number of processes may call it at the same time, even of
// different versions. It returns an *ops.Error that says what is wrong with the database and how to fix it.
func Open(ctx context.Context, o Options) (*Store, error) {
	config, err := newPoolConfig(o.URL)
	if err != nil {
		return nil, err
	}
	if !o.AuditKey.IsSet() {
		return nil, &ops.Error{Message: "The audit log has no key.", Hint: "Set audit.key; `openssl rand -hex 32` makes one."}
	}
	if o.MessagesFor == nil {
		o.MessagesFor = func(approval.Transition) []Message { return nil }
	}
	if o.QueueWork == nil {
		o.QueueWork = notifyWorkers
	}
	if o.WorkerID == nil {
		o.WorkerID = func() int64 { return 0 }
	}
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	if err := createOrUpdateSchema(ctx, config); err != nil {
		return nil, explainError(err)
	}
	backgroundConfig := config.Copy()
	backgroundConfig.MaxConns = maxBackgroundConnections
	backgroundConfig.MaxConnIdleTime = idleBackgroundTimeout
	s := &Store{options: o}
	s.pool, err = pgxpool.NewWithConfig(context.WithoutCancel(ctx), config)
	if err != nil {
		return nil, explainError(err)
	}
	s.backgroundPool, err = pgxpool.NewWithConfig(context.WithoutCancel(ctx), backgroundConfig)
	if err == nil {
		err = s.backgroundPool.Ping(ctx)
	}
	if err != nil {
		s.pool.Close()
		return nil, explainError(err)
	}
	return s, nil
}

// newPoolConfig uses pool_max_conns of the URL, if it is set, as the number of connections.
func newPoolConfig(url ops.Secret) (*pgxpool.Config, error) {
	address, fault := connect.ParseAddress(url)
	if fault != nil {
		return nil, fault.ErrorFor("The URL of dbbot's own database")
	}
	config, err := pgxpool.ParseConfig("")
	if err != nil {
		return nil, err
	}
	conn := address.DriverConfig("")
	config.ConnConfig = conn
	config.MaxConns = int32(cmp.Or(min(address.PoolSize, maxConfiguredConnections), maxConnections))
	conn.DefaultQueryExecMode = pgx.QueryExecModeCacheStatement // dbbot repeats the same few statements
	conn.ConnectTimeout = connectTimeout
	conn.MaxProtocolMessageBodyLen = maxServerMessageBytes
	if conn.ValidateConnect == nil { // with several hosts in the URL, choose the one that accepts writes
		conn.ValidateConnect = pgconn.ValidateConnectTargetSessionAttrsReadWrite
	}
	errorContext := connect.Options{URL: url, DisplayName: "dbbot's own database", URLSetting: "state.url"}
	config.AfterConnect = func(ctx context.Context, conn *pgx.Conn) error {
		if err := errorContext.ApplySettings(ctx, conn); err != nil {
			return err
		}
		var batch pgx.Batch
		// Set the path first: until then, the database's owner decides what unqualified names mean.
		batch.Queue("SET search_path TO pg_catalog")
		batch.Queue(sessionSettingsSQL)
		conn.TypeMap().RegisterType(&pgtype.Type{
			Name: "timestamptz", OID: pgtype.TimestamptzOID, Codec: &pgtype.TimestamptzCodec{ScanLocation: time.UTC},
		})
		return conn.SendBatch(ctx, &batch).Close()
	}
	config.MaxConnIdleTime = idleConnectionTimeout
	config.HealthCheckPeriod = idleConnectionTimeout / 2
	// A ping would cost another round trip each time; PrepareConn only looks at the socket.
	config.ShouldPing = func(context.Context, pgxpool.ShouldPingParams) bool { return false }
	config.PrepareConn = func(_ context.Context, conn *pgx.Conn) (bool, error) {
		//nolint:staticcheck // what a ping would find beyond it, the next statement finds as well
		return conn.PgConn().CheckConn() == nil, nil
	}
	return config, nil
}
