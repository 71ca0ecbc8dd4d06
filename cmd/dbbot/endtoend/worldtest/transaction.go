package worldtest

import (
	"context"
	"regexp"
	"strconv"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"github.com/jackc/pgx/v5"
)

// Transaction is an application's open transaction in a sample database.
type Transaction struct {
	conn  *pgx.Conn
	watch *pgx.Conn // another connection, which shows whether the session exists
	pid   int
}

func (c *Conversation) startSession(database string) *Transaction {
	c.T.Helper()
	url := c.World.Databases.OwnerURL(database)
	if database == "shop" && c.World.Shop.URL != "" {
		url = c.World.Shop.URL
	}
	s := &Transaction{conn: clustertest.Connect(c.T, url), watch: clustertest.Connect(c.T, url)}
	if err := s.conn.QueryRow(c.T.Context(), "SELECT pg_backend_pid()").Scan(&s.pid); err != nil {
		c.T.Fatal(err)
	}
	if _, err := s.conn.Exec(c.T.Context(), "BEGIN; UPDATE schema_migrations SET dirty = dirty"); err != nil {
		c.T.Fatal(err)
	}
	return s
}

// read ends the transaction, and begins one that only reads the table, like a report.
func (t *Transaction) read(c *Conversation, table string) {
	c.T.Helper()
	if _, err := t.conn.Exec(c.T.Context(), "COMMIT; BEGIN; SELECT FROM "+table+" LIMIT 1"); err != nil {
		c.T.Fatal(err)
	}
}

// blockOtherSession makes another session wait for this one, and returns when it waits. The other session ends with the conversation.
func (t *Transaction) blockOtherSession(c *Conversation) {
	c.T.Helper()
	other := clustertest.Connect(c.T, t.watch.Config().ConnString())
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, _ = other.Exec(ctx, "UPDATE schema_migrations SET dirty = dirty") // it ends with the conversation
	}()
	c.T.Cleanup(func() { cancel(); <-done })
	for until := time.Now().Add(programtest.WaitTimeout); ; {
		var blocked bool
		err := t.watch.QueryRow(ctx, "SELECT EXISTS (SELECT FROM pg_locks WHERE NOT granted AND $1 = ANY (pg_blocking_pids(pid)))", t.pid).Scan(&blocked)
		switch {
		case err != nil || time.Now().After(until):
			c.T.Fatalf("%s\nwant a blocked session, got none: %v", c.Line, err)
		case blocked:
			return
		}
	}
}

// commit commits the transaction, so that the waiting session can continue.
func (t *Transaction) commit(c *Conversation) {
	c.T.Helper()
	if _, err := t.conn.Exec(c.T.Context(), "COMMIT"); err != nil {
		c.T.Fatalf("%s\n%v", c.Line, err)
	}
}

// expectPresence waits until the session is there or gone, up to a timeout.
func (t *Transaction) expectPresence(c *Conversation, want string) {
	c.T.Helper()
	ctx, cancel := context.WithTimeout(c.T.Context(), programtest.WaitTimeout)
	defer cancel()
	for {
		var there bool
		if err := t.watch.QueryRow(ctx, "SELECT EXISTS (SELECT FROM pg_stat_activity WHERE pid = $1)", t.pid).Scan(&there); err != nil {
			c.T.Fatalf("%s\n%v", c.Line, err)
		}
		if there == (want == "there") {
			return
		}
		if want == "there" {
			c.T.Fatalf("%s\nthe session has ended, want it to exist", c.Line)
		}
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
		}
	}
}

var placeholderPattern = regexp.MustCompile(`\{(\w+)\}`)

// ExpandPlaceholders replaces the names of sessions with their pids.
func (c *Conversation) ExpandPlaceholders(text string) string {
	return placeholderPattern.ReplaceAllStringFunc(text, func(name string) string {
		s, known := c.Sessions[name[1:len(name)-1]]
		if name == "{shop}" {
			return c.World.Shop.Database
		}
		if name == "{today}" {
			return time.Now().UTC().Format("20060102")
		}
		if name == "{slow}" {
			return c.World.Shop.SlowestStatementID(c.T)
		}
		if name == "{copy}" {
			return clustertest.QueryText(c.T, c.World.Shop.URL,
				`SELECT max(datname::text) FROM pg_database WHERE datname ~ '^(trial_|shop_\d{8}_)'`)
		}
		if !known {
			return name
		}
		return strconv.Itoa(s.pid)
	})
}
