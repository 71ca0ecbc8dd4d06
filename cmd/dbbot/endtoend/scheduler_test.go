package endtoend

import (
	"context"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/alarm"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"github.com/jackc/pgx/v5"
)

// noMinute prevents the scheduler from starting a minute by itself.
const noMinute = `CREATE FUNCTION dbbot.later() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
	CREATE TRIGGER later BEFORE UPDATE ON dbbot.schedules FOR EACH ROW
	WHEN (NEW.key = 'tick' AND NEW.expression = 'begun' AND OLD.last > '-infinity') EXECUTE FUNCTION dbbot.later()`

// withoutMinutes makes dbbot start as if the scheduler had just run, so that the conversation also decides about its first run.
func (w *world) withoutMinutes(t testing.TB) {
	t.Helper()
	clustertest.Exec(t, w.state, "INSERT INTO dbbot.schedules (key, expression, since, last) VALUES ('tick', 'done', now(), now())", noMinute)
}

// stopClock prevents the scheduler from running by itself, so that messages come in the order of the conversation.
func (c *conversation) stopClock() {
	c.t.Helper()
	stopped := false
	c.eventually("the first look at the clock", func(conn *pgx.Conn) error {
		err := conn.QueryRow(c.t.Context(), "SELECT EXISTS (SELECT FROM dbbot.schedules WHERE key = 'tick' AND expression = 'done')").Scan(&stopped)
		if err == nil && stopped {
			_, err = conn.Exec(c.t.Context(), noMinute)
		}
		return err
	}, func() bool { return stopped })
}

// timePasses backdates the last run of a task, as if that much time had passed, and starts the next minute. If the next
// scheduled time is near, it waits, because that run would also be due.
func (c *conversation) timePasses(key, time string) {
	c.t.Helper()
	c.minuteBegins() // the first run may not have happened yet
	moved := false
	c.eventually("dbbot keeps "+key, func(conn *pgx.Conn) error {
		tag, err := conn.Exec(c.t.Context(), `UPDATE dbbot.schedules SET since = clock_timestamp() - $2::interval, last = NULL
			WHERE key = $1 AND extract(epoch FROM clock_timestamp())::bigint % 300 < 280`, key, time)
		moved = tag.RowsAffected() == 1
		return err
	}, func() bool { return moved })
	c.minuteBegins()
}

// timePassesSinceChanges backdates all requests and the costs of statements, as if that much time had passed, and starts the next minute.
func (c *conversation) timePassesSinceChanges(minutes string) {
	c.t.Helper()
	clustertest.Exec(c.t, c.world.state,
		"UPDATE dbbot.requests SET started = started - interval '"+minutes+" min', ended = ended - interval '"+minutes+" min'",
		"UPDATE dbbot.statement_readings SET at = at - interval '"+minutes+" min'")
	c.minuteBegins()
}

// States of an alarm.
const (
	somethingWrong = "something is wrong"
	goodAgain      = "it is good again" // but the alarm is not closed yet
	allWell        = "all is well"
)

func howItIs(known alarm.State) string {
	switch {
	case len(known.Open) == 0:
		return allWell
	case slices.ContainsFunc(known.Open, func(i alarm.Incident) bool { return len(i.ActiveAlarms()) > 0 }):
		return somethingWrong
	}
	return goodAgain
}

// minutesUntil lets minutes pass until an alarm has the given state, or contains the given words.
func (c *conversation) minutesUntil(so string) {
	c.t.Helper()
	for until := time.Now().Add(programtest.WaitTimeout); ; {
		known := c.later(time.Minute)
		if howItIs(known) == so || strings.Contains(fmt.Sprintf("%+v", known.Open), so) {
			return
		}
		if time.Now().After(until) {
			c.t.Fatalf("%s\ndbbot does not see it: %+v\n%s", c.line, known, c.world.log)
		}
	}
}

var times = regexp.MustCompile(`\b\d{4}-\d\d-\d\dT[\d:.]+(Z|[+-]\d\d:\d\d)`)

// later backdates all alarms, as if that much time had passed, and runs the scheduler.
func (c *conversation) later(by time.Duration) (board alarm.State) {
	c.t.Helper()
	read := c.goesBy(by, &board)
	c.minuteBegins()
	c.eventually("the board", read, func() bool { return true })
	return board
}

// goesBy backdates all alarms, and returns a function that reads them.
func (c *conversation) goesBy(by time.Duration, board *alarm.State) (read func(*pgx.Conn) error) {
	c.t.Helper()
	var kept string
	read = func(conn *pgx.Conn) error {
		err := conn.QueryRow(c.t.Context(), "SELECT alarms FROM dbbot.board FOR UPDATE").Scan(&kept)
		if err == nil {
			*board = alarm.State{}
			err = json.Unmarshal([]byte(kept), board)
		}
		return err
	}
	c.eventually("the board", func(conn *pgx.Conn) error { // in one transaction, because dbbot checks the databases at the same time
		tx, err := conn.Begin(c.t.Context())
		if err == nil {
			defer func() { _ = tx.Rollback(c.t.Context()) }() // has no effect after a commit
			err = read(conn)
		}
		if err != nil {
			return err
		}
		_, err = tx.Exec(c.t.Context(), "UPDATE dbbot.board SET alarms = $1", times.ReplaceAllStringFunc(kept, func(at string) string {
			was, err := time.Parse(time.RFC3339Nano, at)
			if err != nil || was.Year() < 2000 {
				return at
			}
			return was.Add(-by).Format(time.RFC3339Nano)
		}))
		if err != nil {
			return err
		}
		return tx.Commit(c.t.Context())
	}, func() bool { return true })
	return read
}

// minuteBegins starts a new minute, and waits until all replicas have finished it.
func (c *conversation) minuteBegins() {
	c.t.Helper()
	begun, looked := false, false
	c.eventually("a look at the clock", func(conn *pgx.Conn) (err error) {
		if !begun { // wait until the previous minute has finished
			begun, err = beginMinute(c.t.Context(), conn)
		} else {
			err = conn.QueryRow(c.t.Context(), "SELECT expression = 'done' AND last > '-infinity' FROM dbbot.schedules WHERE key = 'tick'").Scan(&looked)
		}
		return err
	}, func() bool { return looked })
}

// beginMinute starts a new minute unless one is running already.
func beginMinute(ctx context.Context, state *pgx.Conn) (bool, error) {
	tag, err := state.Exec(ctx, "UPDATE dbbot.schedules SET last = '-infinity' WHERE key = 'tick' AND expression = 'done'")
	if err != nil || tag.RowsAffected() == 0 {
		return false, err
	}
	_, err = state.Exec(ctx, "NOTIFY dbbot_work, 'tick 0'")
	return true, err
}

// eventually repeats a query of the state database until done returns true.
func (c *conversation) eventually(what string, do func(*pgx.Conn) error, done func() bool) {
	c.t.Helper()
	conn, err := pgx.Connect(c.t.Context(), c.world.state)
	if err != nil {
		c.t.Fatal(err)
	}
	defer conn.Close(c.t.Context())
	for until := time.Now().Add(programtest.WaitTimeout); ; {
		if err = do(conn); err == nil && done() {
			return
		}
		if time.Now().After(until) {
			c.t.Fatalf("%s\n%s did not come: %v\n%s", c.line, what, err, c.world.log)
		}
		time.Sleep(10 * time.Millisecond) // waits for another process
	}
}
