package postgres_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
)

// minuteOfTraffic is what happens between two checks. The route is one statement.
type minuteOfTraffic struct {
	commits, rollbacks int64
	routeCalls         int64
	routeAttempts      int
	resets             bool
}

// trafficByLetter lets a test write an hour as a word.
var trafficByLetter = map[rune]minuteOfTraffic{
	'.': {commits: 1000, routeCalls: 40, routeAttempts: 3},
	'f': {commits: 960, rollbacks: 40},                   // the route fails
	'n': {commits: 962, rollbacks: 38, routeCalls: 2},    // nearly always
	'a': {commits: 960, routeAttempts: 3},                // without published rollbacks
	'r': {commits: 1000},                                 // a release has replaced the route
	'R': {commits: 1000, routeCalls: 40, resets: true},   // somebody resets the statistics
	'u': {commits: 960, rollbacks: 40, routeCalls: 40},   // something else rolls back
	'q': {commits: 60, rollbacks: 40},                    // only that goes on in a quiet hour
	'p': {commits: 60, rollbacks: 64},                    // and is busier by chance
	'Q': {commits: 100, resets: true},                    // a reset while nothing rolls back
	'1': {commits: 1000, routeAttempts: 1},               // one call with a duplicate
	'b': {commits: 1000, rollbacks: 900, routeCalls: 40}, // a burst
}

// judgeTraffic returns a letter for each check: N if it names the route, W for another warning, or else a dot.
func judgeTraffic(letters string, hasExtension bool) string {
	const routeID, otherID = 1, 2

	fillChanges, limits := postgres.NewStatusHistory(), postgres.DefaultThresholds()
	var total postgres.CounterValues
	var routeCalls int64
	var resetAt time.Time
	var verdicts strings.Builder

	for i, letter := range letters {
		minute, now := trafficByLetter[letter], time.Unix(int64(60*i), 0)
		if minute.resets {
			total, routeCalls, resetAt = postgres.CounterValues{}, 0, now
		}
		total.Commits += minute.commits
		total.Rollbacks += minute.rollbacks
		routeCalls += minute.routeCalls

		var status postgres.Status
		status.Counters.Value = postgres.Counters{CounterValues: total, SinceReset: ops.Duration(time.Minute)}
		if statements := &status.Statements.Value; hasExtension {
			statements.Calls = map[int64]int64{routeID: routeCalls, otherID: total.Commits}
			statements.ResetAt, statements.ReadAt = resetAt, now
			for range minute.routeAttempts {
				attempt := postgres.StatementAttempt{ID: routeID, StartedAt: now}
				statements.Attempts = append(statements.Attempts, attempt)
			}
		}
		fillChanges(&status, now)

		switch suspects := status.Failures.ListSuspects(limits); {
		case len(suspects) == 1 && suspects[0].ID == routeID:
			verdicts.WriteByte('N')
		case len(suspects) > 0 || checks.CheckFailures(status.Failures, limits).Severity > ops.OK:
			verdicts.WriteByte('W')
		default:
			verdicts.WriteByte('.')
		}
	}
	return verdicts.String()
}

func TestStoppedStatementNeedsEvidenceOfFailure(t *testing.T) {
	for _, tt := range []struct{ name, traffic, want, wantWithoutExtension string }{
		{"a route fails and is repaired", "....ffff..", ".....NNN..", ".....WWW.."},
		{"it nearly always fails", "....nnn", ".....NN", ".....WW"},
		{"a release ends the failures", "....fffrr", ".....NN..", ".....WW.."},
		{"no rollbacks are published", "....aaa.", ".....NN.", "........"},
		{"the attempts end", "....aarrrrr", ".....NNNN..", "..........."},
		{"failures after a reset", "....R..fff", "........NN", "........WW"},
		{"a release", "....rrrr", "........", "........"},
		{"rollbacks long after a release", "....rrrrrfff", "..........WW", "..........WW"},
		{"old code fails during a release", "....frrr", "........", "........"},
		{"a new statement fails", "....uuu", ".....WW", ".....WW"},
		{"a burst", "....b...", "........", "........"},
		{"rare duplicates", "....1r1r1", ".........", "........."},
		{"a reset hides the usual rollbacks", "uuuuQrruuu", "..........", ".........."},
		{"a quiet hour with chance peaks", "uuuuqqppqq", "..........", ".....WWWWW"},
		{"a quiet hour", "uuuuqqqquu", "..........", ".....WWW.."},
	} {
		if got := judgeTraffic(tt.traffic, true); got != tt.want {
			t.Errorf("%s: checks = %s, want %s", tt.name, got, tt.want)
		}
		if got := judgeTraffic(tt.traffic, false); got != tt.wantWithoutExtension {
			t.Errorf("%s, without the extension: checks = %s, want %s", tt.name, got, tt.wantWithoutExtension)
		}
	}
}

func TestStatementHasStoppedSinceItsLastUsualRead(t *testing.T) {
	const lastGoodMinute = 5
	fillChanges := postgres.NewStatusHistory()

	var status postgres.Status
	for minute := range int64(10) {
		status.Counters.Value.Commits = 1000 * minute
		status.Counters.Value.Rollbacks = 100 * max(minute-lastGoodMinute, 0)
		status.Statements.Value.Calls = map[int64]int64{1: 100 * min(minute, lastGoodMinute)}
		fillChanges(&status, time.Unix(60*minute, 0))
	}

	want, got := time.Unix(60*lastGoodMinute, 0), status.Failures.Stopped
	if len(got) != 1 || !got[0].Since.Equal(want) || !got[0].NoticedAt.Equal(want.Add(time.Minute)) {
		t.Errorf("got %+v, want one since %s, noticed a minute later", got, want)
	}
}
