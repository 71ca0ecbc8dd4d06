package crashes

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/pg/connect"

	"github.com/jackc/pgx/v5"
)

// findViolations checks, while no instance runs, everything that must be true after any kill: dbbot's own tables, the server's
// log, which dbbot cannot change, the messages in the workspace, and leftovers.
func (c *crashEnvironment) findViolations(t *testing.T, state *pgx.Conn) (found []string) {
	t.Helper()
	found = append(found, queryProblems(t, state, "still open: ", `
		SELECT format('#%s is %s', id, state) FROM dbbot.requests WHERE state IN ('pending', 'approved', 'running')`)...)
	found = append(found, queryProblems(t, state, "ran without approval: ", `
		SELECT format('#%s', r.id) FROM dbbot.requests r
		WHERE started IS NOT NULL AND (
			SELECT count(DISTINCT v.member) FROM dbbot.votes v
			WHERE v.request = r.id AND agree AND v.member IN ('U0LEE', 'U0MIA') AND v.member <> r.requester_user) < 1`)...)
	found = append(found, queryProblems(t, state, "started more than once: ", `
		SELECT format('#%s, %s times', request, count(*)) FROM dbbot.audit WHERE event = 'started' GROUP BY request HAVING count(*) > 1`)...)
	found = append(found, c.findRepeatedSignals(t)...)
	found = append(found, c.findFalseSuccesses(t, state)...)
	found = append(found, c.findWrongCards(t, state)...)
	found = append(found, c.findLeftovers(t)...)
	var out, errs strings.Builder
	code := programtest.Program.Run(context.WithoutCancel(t.Context()), []string{"audit", "verify", "--config", c.file},
		c.world.LookupEnv, &out, &errs)
	if code != 0 {
		found = append(found, fmt.Sprintf("the audit does not verify (%d): %s%s", code, &out, &errs))
	}
	return found
}

func queryProblems(t *testing.T, conn *pgx.Conn, what, sql string) (found []string) {
	t.Helper()
	answer, err := conn.Query(t.Context(), sql)
	if err != nil {
		t.Fatal(err)
	}
	texts, err := pgx.CollectRows(answer, pgx.RowTo[string])
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range texts {
		found = append(found, what+text)
	}
	return found
}

// signalLogPattern matches the parameters of a signal in the server's log (ops/status/postgres, signal.sql): the pid and the action.
var signalLogPattern = regexp.MustCompile(`DETAIL:  .*\$1 = '(\d+)'.*\$6 = 'terminate'`)

// findRepeatedSignals returns sessions that were signalled twice according to the server's log.
func (c *crashEnvironment) findRepeatedSignals(t *testing.T) (found []string) {
	t.Helper()
	times := map[string]int{}
	for line := range strings.Lines(c.serverLog.String()) {
		if call := signalLogPattern.FindStringSubmatch(line); call != nil {
			times[call[1]]++
		}
	}
	for pid, n := range times {
		if n > 1 {
			found = append(found, fmt.Sprintf("session %s was signalled %d times", pid, n))
		}
	}
	if len(times) == 0 {
		found = append(found, "the server's log has no signal, so this check cannot work")
	}
	return found
}

// findFalseSuccesses compares the results of requests with their target sessions. If a request succeeded, its session must be gone.
func (c *crashEnvironment) findFalseSuccesses(t *testing.T, state *pgx.Conn) (found []string) {
	t.Helper()
	return queryProblems(t, state, "succeeded, but its session exists: ", `
		SELECT format('#%s', id) FROM dbbot.requests
		WHERE state = 'succeeded' AND EXISTS (
			SELECT FROM pg_stat_activity WHERE pid = (words::jsonb -> 'args' ->> 'pid')::int AND backend_start < requests.started)`)
}

// findWrongCards checks that every request has one card. The card must show the result, and may only have a button to ask again.
func (c *crashEnvironment) findWrongCards(t *testing.T, state *pgx.Conn) (found []string) {
	t.Helper()
	answer, err := state.Query(t.Context(), "SELECT id, state FROM dbbot.requests")
	if err != nil {
		t.Fatal(err)
	}
	type request struct {
		ID    int64
		State string
	}
	all, err := pgx.CollectRows(answer, pgx.RowToStructByPos[request])
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range all {
		cards := c.listCards(r.ID)
		if len(cards) != 1 {
			found = append(found, fmt.Sprintf("#%d has %d cards", r.ID, len(cards)))
			continue
		}
		if !strings.Contains(programtest.MessageText(cards[0]), r.State) || hasDecisionButton(string(cards[0].Blocks)) {
			found = append(found, fmt.Sprintf("the card of #%d, which is %s, says: %s", r.ID, r.State, programtest.MessageText(cards[0])))
		}
	}
	return found
}

// findLeftovers returns sessions and locks of dbbot that are still on the server after every instance has stopped.
func (c *crashEnvironment) findLeftovers(t *testing.T) (found []string) {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), c.world.Databases.Server.URL("postgres"))
	if err != nil {
		t.Fatal(err)
	}
	defer connect.Close(conn)
	const sql = `
		SELECT format('session %s of %s', pid, application_name) FROM pg_stat_activity WHERE application_name LIKE 'dbbot%'
		UNION ALL SELECT format('advisory lock %s/%s of session %s', classid, objid, pid) FROM pg_locks WHERE locktype = 'advisory'`
	c.waitUntil("sessions of dead instances end", func() bool { return len(queryProblems(t, conn, "", sql)) == 0 })
	return queryProblems(t, conn, "left behind: ", sql)
}
