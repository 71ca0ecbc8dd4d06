package endtoend

import (
	"context"
	"regexp"
	"strconv"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"github.com/jackc/pgx/v5"
)

// transaction is an application's open transaction in a sample database.
type transaction struct {
	conn  *pgx.Conn
	watch *pgx.Conn // another connection, which shows whether the session exists
	pid   int
}

func (c *conversation) startSession(database string) *transaction {
	c.t.Helper()
	url := c.world.databases.OwnerURL(database)
	if database == "shop" && c.world.shop.URL != "" {
		url = c.world.shop.URL
	}
	s := &transaction{conn: clustertest.Connect(c.t, url), watch: clustertest.Connect(c.t, url)}
	if err := s.conn.QueryRow(c.t.Context(), "SELECT pg_backend_pid()").Scan(&s.pid); err != nil {
		c.t.Fatal(err)
	}
	if _, err := s.conn.Exec(c.t.Context(), "BEGIN; UPDATE schema_migrations SET dirty = dirty"); err != nil {
		c.t.Fatal(err)
	}
	return s
}

// blockOtherSession makes another session wait for this one, and returns when it waits. The other session ends with the conversation.
func (t *transaction) blockOtherSession(c *conversation) {
	c.t.Helper()
	other := clustertest.Connect(c.t, t.watch.Config().ConnString())
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, _ = other.Exec(ctx, "UPDATE schema_migrations SET dirty = dirty") // it ends with the conversation
	}()
	c.t.Cleanup(func() { cancel(); <-done })
	for until := time.Now().Add(programtest.WaitTimeout); ; {
		var blocked bool
		err := t.watch.QueryRow(ctx, "SELECT EXISTS (SELECT FROM pg_locks WHERE NOT granted AND $1 = ANY (pg_blocking_pids(pid)))", t.pid).Scan(&blocked)
		switch {
		case err != nil || time.Now().After(until):
			c.t.Fatalf("%s\nwant a blocked session, got none: %v", c.line, err)
		case blocked:
			return
		}
	}
}

// commit commits the transaction, so that the waiting session can continue.
func (t *transaction) commit(c *conversation) {
	c.t.Helper()
	if _, err := t.conn.Exec(c.t.Context(), "COMMIT"); err != nil {
		c.t.Fatalf("%s\n%v", c.line, err)
	}
}

// expectPresence waits until the session is there or gone, up to a timeout.
func (t *transaction) expectPresence(c *conversation, want string) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), programtest.WaitTimeout)
	defer cancel()
	for {
		var there bool
		if err := t.watch.QueryRow(ctx, "SELECT EXISTS (SELECT FROM pg_stat_activity WHERE pid = $1)", t.pid).Scan(&there); err != nil {
			c.t.Fatalf("%s\n%v", c.line, err)
		}
		if there == (want == "there") {
			return
		}
		if want == "there" {
			c.t.Fatalf("%s\nthe session has ended, want it to exist", c.line)
		}
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
		}
	}
}

var placeholderPattern = regexp.MustCompile(`\{(\w+)\}`)

// expandPlaceholders replaces the names of sessions with their pids.
func (c *conversation) expandPlaceholders(text string) string {
	return placeholderPattern.ReplaceAllStringFunc(text, func(name string) string {
		s, known := c.sessions[name[1:len(name)-1]]
		if name == "{shop}" {
			return c.world.shop.Database
		}
		if name == "{today}" {
			return time.Now().UTC().Format("20060102")
		}
		if name == "{slow}" {
			return c.world.shop.SlowestStatementID(c.t)
		}
		if name == "{copy}" {
			return clustertest.QueryText(c.t, c.world.shop.URL, `SELECT max(datname::text) FROM pg_database WHERE datname LIKE 'trial\_%'`)
		}
		if !known {
			return name
		}
		return strconv.Itoa(s.pid)
	})
}
