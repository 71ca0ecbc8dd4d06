package worldtest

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
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"

	"github.com/jackc/pgx/v5"
)

// stopClockSQL prevents the scheduler from starting a minute by itself.
const stopClockSQL = `CREATE OR REPLACE FUNCTION dbbot.later() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
	CREATE OR REPLACE TRIGGER later BEFORE UPDATE ON dbbot.schedules FOR EACH ROW
	WHEN (NEW.key = 'tick' AND NEW.expression = 'begun' AND OLD.last > '-infinity') EXECUTE FUNCTION dbbot.later()`

// StartWithStoppedClock makes dbbot start as if the scheduler had just run, so that the conversation also decides about
// its first run.
func (w *World) StartWithStoppedClock(t testing.TB) {
	t.Helper()
	clustertest.Exec(t, w.State,
		"INSERT INTO dbbot.schedules (key, expression, since, last) VALUES ('tick', 'done', now(), now())",
		stopClockSQL)
}

// StopClock prevents the scheduler from running by itself, so that messages come in the order of the conversation.
func (c *Conversation) StopClock() {
	c.T.Helper()
	isDone := false
	c.PollState("the first tick", func(conn *pgx.Conn) error {
		err := conn.QueryRow(c.T.Context(),
			"SELECT EXISTS (SELECT FROM dbbot.schedules WHERE key = 'tick' AND expression = 'done')").Scan(&isDone)
		if err == nil && isDone {
			_, err = conn.Exec(c.T.Context(), stopClockSQL)
		}
		return err
	}, func() bool { return isDone })
}

// backdateTask backdates the last run of a task, as if that much time had passed, and starts the next minute. If the next
// scheduled time is near, it waits, because that run would also be due.
func (c *Conversation) backdateTask(key, time string) {
	c.T.Helper()
	c.RunSchedulerTick() // the first run may not have happened yet
	moved := false
	c.PollState("the schedule of "+key, func(conn *pgx.Conn) error {
		tag, err := conn.Exec(c.T.Context(), `UPDATE dbbot.schedules
			SET since = clock_timestamp() - $2::interval, last = NULL
			WHERE key = $1 AND extract(epoch FROM clock_timestamp())::bigint % 300 < 280`, key, time)
		moved = tag.RowsAffected() == 1
		return err
	}, func() bool { return moved })
	c.RunSchedulerTick()
}

// backdateChanges backdates all requests and the costs of statements, as if that much time had passed, and starts the next minute.
func (c *Conversation) backdateChanges(minutes string) {
	c.T.Helper()
	clustertest.Exec(c.T, c.World.State,
		"UPDATE dbbot.requests SET started = started - interval '"+minutes+" min', ended = ended - interval '"+minutes+" min'",
		"UPDATE dbbot.statement_readings SET at = at - interval '"+minutes+" min'")
	c.RunSchedulerTick()
}

// States of an alarm.
const (
	alarmActive    = "something is wrong"
	AlarmRecovered = "it is good again" // but the alarm is not closed yet
	AlarmClosed    = "all is well"
)

func describeAlarmState(known alarm.State) string {
	switch {
	case len(known.Open) == 0:
		return AlarmClosed
	case slices.ContainsFunc(known.Open, func(i alarm.Incident) bool { return len(i.ActiveAlarms()) > 0 }):
		return alarmActive
	}
	return AlarmRecovered
}

// AdvanceUntilAlarmState lets minutes pass until an alarm has the given state, or contains the given words.
func (c *Conversation) AdvanceUntilAlarmState(condition string) {
	c.T.Helper()
	for until := time.Now().Add(programtest.WaitTimeout); ; {
		known := c.AdvanceClock(time.Minute)
		if describeAlarmState(known) == condition || strings.Contains(fmt.Sprintf("%+v", known.Open), condition) {
			return
		}
		if time.Now().After(until) {
			c.T.Fatalf("%s\nalarms = %+v, want %q\n%s", c.Line, known, condition, c.World.Log)
		}
	}
}

var timestampPattern = regexp.MustCompile(`\b\d{4}-\d\d-\d\dT[\d:.]+(Z|[+-]\d\d:\d\d)`)

// AdvanceClock backdates all alarms, as if that much time had passed, and runs the scheduler.
func (c *Conversation) AdvanceClock(by time.Duration) (board alarm.State) {
	c.T.Helper()
	read := c.BackdateAlarms(by, &board)
	c.RunSchedulerTick()
	c.PollState("the stored alarms", read, func() bool { return true })
	return board
}

// BackdateAlarms backdates all alarms, and returns a function that reads them.
func (c *Conversation) BackdateAlarms(by time.Duration, board *alarm.State) (read func(*pgx.Conn) error) {
	c.T.Helper()
	var stored string
	read = func(conn *pgx.Conn) error {
		err := conn.QueryRow(c.T.Context(), "SELECT alarms FROM dbbot.board FOR UPDATE").Scan(&stored)
		if err == nil {
			*board = alarm.State{}
			err = json.Unmarshal([]byte(stored), board)
		}
		return err
	}
	// In one transaction, because dbbot checks the databases at the same time.
	c.PollState("the stored alarms", func(conn *pgx.Conn) error {
		tx, err := conn.Begin(c.T.Context())
		if err == nil {
			defer func() { _ = tx.Rollback(c.T.Context()) }() // has no effect after a commit
			err = read(conn)
		}
		if err != nil {
			return err
		}
		_, err = tx.Exec(c.T.Context(), "UPDATE dbbot.board SET alarms = $1",
			timestampPattern.ReplaceAllStringFunc(stored, func(at string) string {
				was, err := time.Parse(time.RFC3339Nano, at)
				if err != nil || was.Year() < 2000 {
					return at
				}
				return was.Add(-by).Format(time.RFC3339Nano)
			}))
		if err != nil {
			return err
		}
		return tx.Commit(c.T.Context())
	}, func() bool { return true })
	return read
}

// RunSchedulerTick starts a new minute, and waits until all instances have finished it.
func (c *Conversation) RunSchedulerTick() {
	c.T.Helper()
	begun, looked := false, false
	c.PollState("the end of the tick", func(conn *pgx.Conn) (err error) {
		if !begun { // wait until the previous minute has finished
			begun, err = beginMinute(c.T.Context(), conn)
		} else {
			const sql = "SELECT expression = 'done' AND last > '-infinity' FROM dbbot.schedules WHERE key = 'tick'"
			err = conn.QueryRow(c.T.Context(), sql).Scan(&looked)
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

// PollState repeats a query of the state database until done returns true.
func (c *Conversation) PollState(what string, do func(*pgx.Conn) error, done func() bool) {
	c.T.Helper()
	if c.stateConn == nil || c.stateConn.Ping(c.T.Context()) != nil { // a test may have restarted the server
		c.stateConn = clustertest.Connect(c.T, c.World.State)
	}

	var err error
	isDone := func() bool {
		err = do(c.stateConn)
		return err == nil && done()
	}
	if !clustertest.Poll(c.T.Context(), programtest.WaitTimeout, isDone) {
		c.T.Fatalf("%s\ntimeout while waiting for %s: %v\n%s", c.Line, what, err, c.World.Log)
	}
}
