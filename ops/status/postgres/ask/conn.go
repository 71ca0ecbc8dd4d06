package ask

import (
	"cmp"
	"context"
	"errors"
	"net"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

const (
	// DefaultAnswerTimeout is how long a server may be silent before it counts as down.
	DefaultAnswerTimeout = connect.LoginTimeout
	// idleConnTimeout is how long dbbot keeps an unused connection to a database that its service suspends when idle.
	idleConnTimeout = 10 * time.Second
	// closeTimeout limits how long a connection may take to close.
	closeTimeout = time.Second
	// maxMessageBytes limits the memory for one message of a server. The largest row that dbbot reads is two thousand
	// migration names of 255 characters.
	maxMessageBytes = 4 << 20
)

type ConnConfig struct {
	connect.Options                // with the database's name, and the configuration field that has the URL: url or migrate_url
	SuspendsWhenIdle bool          // the service suspends the database when nobody is connected
	AnswerTimeout    time.Duration // for the login and for each answer; 0 means DefaultAnswerTimeout
	IsShortLived     bool          // it prepares no statements, because they save time only in many later reads
}

// Conn is one connection to one database. It is opened when first needed and then kept. Only one read may use it at a time.
type Conn struct {
	Config            ConnConfig
	Driver            *pgconn.Config
	UnknownParameters []string // connection parameters in the URL that PostgreSQL does not know
	URLSettingsSQL    string   // settings of the URL as a statement for one transaction; empty if the URL has none
	Server            Server   // what is known about the server that answered last

	hasOwnerFallback bool            // the owner's connection runs the queries that this role may not run
	metRequirements  map[string]bool // by the statement that has checked them
	provenStatements map[string]bool // routine ones whose last run has succeeded

	useLock    chan struct{}  // holds one element while somebody uses the connection
	lastUsed   time.Time      // time of the last release
	session    *pgconn.PgConn // nil before the first use and after a failure
	isOpen     atomic.Bool    // session is not nil; for those who do not hold useLock
	prepared   preparedStatements
	roundTrip  time.Duration // of the last pipeline, until the server had begun its transaction
	wasReached atomic.Bool   // the last attempt opened a network connection; with sslmode=prefer an attempt can dial twice
}

// NewConn prepares a connection without I/O. The error for an invalid URL is an *ops.Error that does not contain the URL.
func NewConn(config ConnConfig) (*Conn, error) {
	address, fault := connect.ParseAddress(config.URL)
	if fault != nil {
		return nil, fault.ErrorFor("The " + config.URLSetting + " of database " + ops.PrintableName(config.DisplayName))
	}
	config.AnswerTimeout = cmp.Or(config.AnswerTimeout, DefaultAnswerTimeout)
	c := &Conn{
		Config: config, Driver: &address.DriverConfig("").Config, UnknownParameters: address.UnknownParameters,
		URLSettingsSQL: connect.TransactionSettingsSQL(address.Settings), useLock: make(chan struct{}, 1),
		metRequirements: map[string]bool{}, provenStatements: map[string]bool{},
	}
	c.Driver.MaxProtocolMessageBodyLen = maxMessageBytes
	c.trackSuccessfulDials()
	return c, nil
}

func (c *Conn) CloneUnconnected() *Conn {
	clone := &Conn{
		Config: c.Config, Driver: c.Driver.Copy(), UnknownParameters: c.UnknownParameters,
		URLSettingsSQL: c.URLSettingsSQL, useLock: make(chan struct{}, 1),
		hasOwnerFallback: c.hasOwnerFallback, metRequirements: map[string]bool{}, provenStatements: map[string]bool{},
	}
	clone.trackSuccessfulDials()
	return clone
}

// trackSuccessfulDials sets wasReached when a dial succeeds, so that noAnswerError can tell a silent server from an unreachable one.
func (c *Conn) trackSuccessfulDials() {
	dial := c.Driver.DialFunc
	c.Driver.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err == nil {
			c.wasReached.Store(true)
		}
		return conn, err
	}
}

// ServerAddress returns host and port of the server.
func (c *Conn) ServerAddress() string {
	return net.JoinHostPort(c.Driver.Host, strconv.Itoa(int(c.Driver.Port)))
}

// Session returns the open connection, or nil.
func (c *Conn) Session() *pgconn.PgConn { return c.session }

// RunExclusively does the same as Run once nobody else uses the connection. Errors are *ops.Error with the cause ops.ErrUnavailable.
func (c *Conn) RunExclusively(ctx context.Context, queries []Query) error {
	if err := c.acquire(ctx); err != nil {
		return unavailableError(c.notQueriedError(), err)
	}
	defer c.release()
	if err := c.Run(ctx, queries); err != nil {
		return unavailableError(c.ExplainError(err), err)
	}
	return nil
}

// unavailableError adds ops.ErrUnavailable to an explained connection error.
func unavailableError(fault *ops.Error, err error) error {
	return &ops.Error{Message: fault.Message, Hint: fault.Hint, Cause: errors.Join(ops.ErrUnavailable, err)}
}

// acquire waits until nobody else uses the connection. The caller must call release afterwards.
func (c *Conn) acquire(ctx context.Context) error {
	select {
	case c.useLock <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c *Conn) release() {
	if c.Config.SuspendsWhenIdle && c.session != nil {
		c.lastUsed = time.Now()
		time.AfterFunc(idleConnTimeout, c.closeIfIdle)
	}
	<-c.useLock
}

// closeIfIdle closes a connection that has not been used lately, so that the service can suspend the database.
func (c *Conn) closeIfIdle() {
	select {
	case c.useLock <- struct{}{}:
		if time.Since(c.lastUsed) >= idleConnTimeout {
			c.Close()
		}
		<-c.useLock
	default: // the connection is in use, and its release starts a new timer
	}
}

// keptConnTimeout is the time after which dbbot replaces a kept connection that does not answer. Firewalls drop idle
// connections silently, and a healthy server begins to answer after one round trip.
func (c *Conn) keptConnTimeout() time.Duration { return c.Config.AnswerTimeout / 5 }

// Connect opens the connection if it is not open yet. wasOpen reports whether it was.
func (c *Conn) Connect(ctx context.Context) (wasOpen bool, err error) {
	if c.session != nil && !c.session.IsClosed() {
		return true, nil
	}
	ctx, cancel := context.WithTimeout(ctx, c.Config.AnswerTimeout)
	defer cancel()
	c.Driver.ConnectTimeout = c.Config.AnswerTimeout
	c.wasReached.Store(false)
	c.prepared = preparedStatements{}
	c.session, err = pgconn.ConnectConfig(ctx, c.Driver)
	c.isOpen.Store(err == nil)
	if err == nil {
		c.Server.Version = c.session.ParameterStatus("server_version")
	}
	return false, err
}

// Close closes the connection if it is open. The next use opens a new one.
func (c *Conn) Close() {
	if c.session == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	_ = c.session.Close(ctx) // the connection may be broken, so closing it may fail
	c.session = nil
	c.isOpen.Store(false)
}
