package ask

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
)

const (
	// maxReadsPerServer limits how many databases of one server dbbot reads at once. More would compete for the server's
	// processors until all of them time out: each first read logs in, which takes the server some milliseconds of processor time.
	maxReadsPerServer = 8
	// maxConnsInCrowd is how many connections dbbot keeps to a server with more databases than maxReadsPerServer. Small plans
	// allow 60 connections in total.
	maxConnsInCrowd = 2
	// maxSpareConns is how many extra connections the reads of one database may use at once.
	maxSpareConns = 3
)

// Client reads several databases. It limits how many reads run on one server at once.
type Client struct {
	log         *slog.Logger
	databases   []*Database
	servers     map[string]*databaseServer // by address
	lifetime    context.Context            // ends when the Client is closed
	cancelReads context.CancelFunc
	activeReads sync.WaitGroup
}

func NewClient(log *slog.Logger) *Client {
	lifetime, cancel := context.WithCancel(context.Background())
	return &Client{log: log, servers: map[string]*databaseServer{}, lifetime: lifetime, cancelReads: cancel}
}

// databaseServer is what the databases of one server share.
type databaseServer struct {
	readSlots     *semaphore.Weighted // each running read holds one
	finishedReads atomic.Int64        // only those that got an answer
	databaseCount int
}

// waitForTurn waits for a slot as long as the server answers other reads. If none ends within timeout, the read goes on
// without a slot, so that databases that hang do not hide the state of the others.
func (d *databaseServer) waitForTurn(ctx context.Context, timeout time.Duration) (release func()) {
	for {
		finishedBefore := d.finishedReads.Load()
		waitCtx, cancel := context.WithTimeout(ctx, timeout)
		err := d.readSlots.Acquire(waitCtx, 1)
		cancel()

		switch {
		case err == nil:
			return func() { d.readSlots.Release(1) }
		case ctx.Err() != nil, d.finishedReads.Load() == finishedBefore:
			return func() {}
		}
	}
}

type Database struct {
	Reader *Conn // the connection that is kept
	Owner  *Conn // with the owner's role; nil if that is not configured
	Log    *slog.Logger

	client     *Client
	spareConns chan *Conn
	server     *databaseServer
	index      int // among the databases of its server

	mu             sync.Mutex
	isReaderDenied bool // the reading role may not run the queries that MayNeedOwner, so the owner's connection runs them
}

// AddDatabase prepares the connections to a database without I/O. owner has the URL of the owner's role, or none. Errors are
// those of NewConn.
func (c *Client) AddDatabase(reader, owner ConnConfig) (*Database, error) {
	conn, err := NewConn(reader)
	if err != nil {
		return nil, err
	}
	conn.hasOwnerFallback = owner.URL != ""
	d := &Database{Reader: conn, Log: c.log, client: c, spareConns: make(chan *Conn, maxSpareConns)}
	for range maxSpareConns {
		d.spareConns <- conn.CloneUnconnected()
	}
	if owner.URL != "" {
		d.Owner, err = NewConn(owner)
		if err != nil {
			return nil, err
		}
	}
	server := conn.ServerAddress()
	if c.servers[server] == nil {
		c.servers[server] = &databaseServer{readSlots: semaphore.NewWeighted(maxReadsPerServer)}
	}
	d.server = c.servers[server]
	d.index = d.server.databaseCount
	d.server.databaseCount++
	c.databases = append(c.databases, d)
	return d, nil
}

// keepsConn reports whether the connections to this database stay open between reads.
func (d *Database) keepsConn() bool {
	return d.server.databaseCount <= maxReadsPerServer || d.index < maxConnsInCrowd
}

// releaseKept releases a connection that stays open, unless the server has too many databases for that.
func (d *Database) releaseKept(conn *Conn) {
	if !d.keepsConn() {
		conn.Close()
	}
	conn.release()
}

// BeginOperation registers an operation, which Close cancels and waits for. The caller must call end at the end.
func (c *Client) BeginOperation(ctx context.Context) (operationCtx context.Context, end func()) {
	ctx, cancel := context.WithCancel(ctx)
	c.activeReads.Add(1)
	stopWatchingClose := context.AfterFunc(c.lifetime, cancel)
	return ctx, func() {
		stopWatchingClose()
		cancel()
		c.activeReads.Done()
	}
}

// Close cancels running reads, waits for them and closes the connections.
func (c *Client) Close() {
	c.cancelReads()
	c.activeReads.Wait()
	for _, d := range c.databases {
		for _, conn := range []*Conn{d.Reader, d.Owner} {
			if conn != nil {
				conn.useLock <- struct{}{} // closeIfIdle may be closing the connection at this moment
				conn.Close()
				conn.release()
			}
		}
	}
}

// Role says whose connection runs the queries of a read.
type Role int

// The roles of a database. Only the reader has spare connections.
const (
	AsReader Role = iota
	AsOwner       // the database must have the connection Owner
)

// acquire returns a connection that nobody else uses. The caller must call release afterwards. For the reader, it is the kept
// connection if nobody uses it, otherwise a spare one, which is closed after its use, because connection slots are scarce during
// an incident. If the server has no slot for a spare connection, acquire waits for the kept one.
func (d *Database) acquire(ctx context.Context, role Role) (conn *Conn, release func(), err error) {
	if role == AsOwner {
		return d.Owner, func() { d.releaseKept(d.Owner) }, d.Owner.acquire(ctx)
	}
	releaseReader := func() { d.releaseKept(d.Reader) }
	select {
	case d.Reader.useLock <- struct{}{}:
		return d.Reader, releaseReader, nil
	default: // without this first select, a free kept connection would be chosen only half of the time
	}
	select {
	case d.Reader.useLock <- struct{}{}:
		return d.Reader, releaseReader, nil
	case spare := <-d.spareConns:
		releaseSpare := func() {
			spare.Close()
			d.spareConns <- spare
		}
		_, err := spare.Connect(ctx)
		if err == nil {
			return spare, releaseSpare, nil
		}

		fault := spare.ExplainError(err)
		releaseSpare()
		if isTimeout(err) && !d.Reader.isOpen.Load() { // another login would wait as long again
			return nil, nil, fault
		}
		return d.Reader, releaseReader, d.Reader.acquire(ctx)
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	}
}
