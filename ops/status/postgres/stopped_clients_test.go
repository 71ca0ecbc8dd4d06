package postgres_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// sender sends one statement with one role.
type sender struct {
	role        string
	statementID int64
	kind        postgres.StatementKind
	countCalls  func(minute int) int64
}

// sendBetween has calls in the minutes from first to last, which begin with 1.
func sendBetween(role string, statementID, calls int64, first, last int) sender {
	countCalls := func(minute int) int64 {
		if minute < first || minute > last {
			return 0
		}
		return calls
	}
	return sender{role: role, statementID: statementID, countCalls: countCalls}
}

const forever = 1 << 20

func pollQueue(role string, last int) sender {
	worker := sendBetween(role, 99, 900, 1, last)
	worker.kind = postgres.QueueStatement
	return worker
}

// playTraffic returns what the check after each minute stores. The process restarts after the minute restartAt.
func playTraffic(minutes, restartAt int, senders ...sender) (stored []problem.Successes) {
	fillChanges := postgres.NewStatusHistory()
	totals := make([]int64, len(senders))
	var latest problem.Successes

	for minute := range minutes + 1 {
		statements := postgres.Statements{
			Calls:         map[int64]int64{},
			CallsByCaller: map[postgres.Caller]int64{},
			Kinds:         map[int64]postgres.StatementKind{},
			IsTracked:     true,
		}
		for i, s := range senders {
			totals[i] += s.countCalls(minute)
			statements.Calls[s.statementID] += totals[i]
			statements.CallsByCaller[postgres.Caller{StatementID: s.statementID, Role: s.role}] += totals[i]
			statements.Kinds[s.statementID] = s.kind
		}

		status := postgres.Status{Statements: postgres.Reading[postgres.Statements]{Value: statements}}
		fillChanges(&status, time.Unix(int64(60*minute), 0))
		latest = status.Failures.Successes.Continue(latest)
		stored = append(stored, latest)
		if minute == restartAt {
			fillChanges = postgres.NewStatusHistory()
		}
	}
	return stored
}

// describeStop returns "all", the name of a stopped role, "queue", or "" if nothing has stopped.
func describeStop(s problem.Successes) string {
	switch stopped := s.ListStoppedClients(); {
	case s.HasFallen():
		return "all"
	case len(stopped) == 0:
		return ""
	case stopped[0].IsJobQueue:
		return "queue"
	default:
		return stopped[0].Role
	}
}

func TestBackgroundWorkHidesNoStop(t *testing.T) {
	const stopAt = 20
	web := sendBetween("web", 1, 120, 1, stopAt)

	for _, tt := range []struct {
		name    string
		senders []sender
		want    string
	}{
		{"a queue with the same role", []sender{web, pollQueue("web", forever)}, "all"},
		{"a queue with another role", []sender{web, pollQueue("worker", forever)}, "all"},
		{"a busier sign-in service", []sender{web, sendBetween("auth", 2, 1000, 1, forever)}, "web"},
		{"another role with the same statement", []sender{web, sendBetween("admin", 1, 200, 1, forever)}, "web"},
		{"a service of the provider", []sender{web, sendBetween("supabase_auth_admin", 2, 200, 1, forever)}, "web"},
		{"a third of the traffic with the same role", []sender{web, sendBetween("web", 2, 60, 1, forever)}, "all"},
		{"the queue stops", []sender{sendBetween("web", 1, 120, 1, forever), pollQueue("web", stopAt)}, "queue"},
	} {
		for _, restartAt := range []int{forever, stopAt + 5} {
			for minute, successes := range playTraffic(stopAt+55, restartAt, tt.senders...) {
				got := describeStop(successes)
				if (minute <= stopAt && got != "") || (minute > stopAt+1 && got != tt.want) {
					t.Errorf("%s, restart at %d: stopped in minute %d: %q, want %q",
						tt.name, restartAt, minute, got, tt.want)
					break
				}
			}
		}
	}
}

func TestShortTrafficInAnOutageDoesNotEndIt(t *testing.T) {
	web := sendBetween("web", 1, 120, 1, 200)
	auth := sendBetween("auth", 2, 200, 1, forever)

	for name, senders := range map[string][]sender{
		"a failed repair":       {web, auth, sendBetween("web", 1, 120, 231, 235)},
		"somebody investigates": {web, auth, sendBetween("postgres", 3, 90, 235, 235)},
		"a job of the provider": {web, auth, sendBetween("supabase_admin", 3, 90, 231, 250)},
		"a burst of the worker": {web, sendBetween("web", 2, 60, 1, forever), sendBetween("web", 3, 40, 235, 235)},
	} {
		stored := playTraffic(255, forever, senders...)
		if slices.ContainsFunc(stored[236:], func(s problem.Successes) bool { return !hasStop(s) }) {
			t.Errorf("%s: the stop has ended", name)
		}
	}
}

func TestStopDuringARestartIsFound(t *testing.T) {
	for restartAt := 17; restartAt <= 22; restartAt++ {
		stored := playTraffic(40, restartAt, sendBetween("web", 1, 120, 1, 20), pollQueue("web", forever))
		if got := stored[40]; !got.HasFallen() || got.UsualRate != 120 {
			t.Errorf("restart at %d: got %+v, want a fall from 120", restartAt, got)
		}
	}
}

func TestRolesWithLittleTrafficSeldomCountAsStopped(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 0))
	viewPages := func(int) int64 { // about two a minute, with six statements each
		var calls int64
		for range 60 {
			if random.IntN(30) == 0 {
				calls += 6
			}
		}
		return calls
	}

	stored := playTraffic(1000, forever,
		sender{role: "anon", statementID: 1, countCalls: viewPages},
		sender{role: "authenticated", statementID: 2, countCalls: viewPages})
	stops := ops.Filter(stored, func(s problem.Successes) bool { return len(s.ListStoppedClients()) > 0 })
	if len(stops) > 20 {
		t.Errorf("a role has stopped in %d of 1,000 minutes, want at most 20", len(stops))
	}
}

func TestPlannedChangeOfTrafficIsNoStop(t *testing.T) {
	web := sendBetween("web", 1, 120, 1, forever)
	pauseEachThirdMinute := func(minute int) int64 { return 50 * int64(min((minute+2)%3, 1)) }
	twoOfThreeMinutes := sender{role: "cron", statementID: 2, countCalls: pauseEachThirdMinute}

	for name, senders := range map[string][]sender{
		"a batch with its own role":   {web, sendBetween("import", 2, 300, 41, 60)},
		"a batch with the same role":  {web, sendBetween("web", 2, 300, 41, 60)},
		"a release":                   {sendBetween("web", 1, 120, 1, 40), sendBetween("web", 2, 120, 41, forever)},
		"a new login":                 {sendBetween("old", 1, 120, 1, 40), sendBetween("new", 1, 120, 41, forever)},
		"a third of the traffic":      {sendBetween("web", 1, 80, 1, 40), sendBetween("web", 1, 40, 1, forever)},
		"a job with pauses":           {web, twoOfThreeMinutes},
		"the provider's polling ends": {web, sendBetween("supabase_admin", 2, 100, 1, 40)},
		"a long batch":                {web, sendBetween("web", 2, 150, 20, 70)},
		"a dashboard is closed":       {web, sendBetween("metabase", 2, 3, 1, 70)},
		"a job at dbbot's start":      {web, sendBetween("postgres", 2, 30, 1, 2)},
		"a person's few queries":      {web, sendBetween("ana", 2, 3, 30, 40)},
	} {
		if minute := slices.IndexFunc(playTraffic(90, forever, senders...), hasStop); minute >= 0 {
			t.Errorf("%s: something has stopped in minute %d", name, minute)
		}
	}
}

func hasStop(s problem.Successes) bool { return describeStop(s) != "" }

func TestStopOfARoleEnds(t *testing.T) {
	auth := sendBetween("auth", 2, 500, 1, forever)

	for _, tt := range []struct {
		name    string
		senders []sender
		endAt   int
	}{
		{"it recovers", []sender{sendBetween("web", 1, 120, 1, 20), sendBetween("web", 1, 120, 31, forever)}, 31},
		{"a new role", []sender{sendBetween("web", 1, 120, 1, 20), sendBetween("new", 1, 99, 26, forever)}, 26},
		{"it has worked for 20 minutes", []sender{sendBetween("web", 1, 120, 1, 20)}, 80},
		{"it has worked for 3 hours", []sender{sendBetween("web", 1, 120, 1, 180)}, 360},
	} {
		stored := playTraffic(400, forever, append(tt.senders, auth)...)
		if !hasStop(stored[tt.endAt-1]) || slices.ContainsFunc(stored[tt.endAt:], hasStop) {
			t.Errorf("%s: the stop does not end in minute %d", tt.name, tt.endAt)
		}
	}
}

func TestRandomHealthyTrafficHasNoStop(t *testing.T) {
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		var senders []sender
		for id := range int64(12) {
			mean := 1 + random.Int64N(30)
			senders = append(senders, sender{
				role:        []string{"web", "web", "auth"}[id%3],
				statementID: id,
				countCalls:  func(int) int64 { return random.Int64N(2*mean + 1) },
			})
		}

		stops := 0
		for _, successes := range playTraffic(120, forever, senders...) {
			if hasStop(successes) {
				stops++
			}
		}
		if stops > 2 {
			t.Errorf("seed %d: something has stopped in %d of 120 minutes, want at most 2", seed, stops)
		}
	}
}
