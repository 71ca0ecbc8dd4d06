package incidents_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/sentry"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/status/trend"
)

// historyAroundNoon has the readings of a database before and after a change that ended at noon.
func historyAroundNoon(before, since trend.Counters) trend.History {
	h := trend.History{ReadAt: Noon.Add(10 * time.Minute), PointWidth: time.Minute}
	for i := -10; i < 10; i++ {
		p := trend.Point{At: Noon.Add(time.Duration(i) * time.Minute), Looks: 1, Up: 1, Counters: before}
		if i > 0 {
			p.Counters = since
		}
		h.Points = append(h.Points, p)
	}
	return h
}

func newCounters(transactions, rollbacks, deadlocks int64) trend.Counters {
	return trend.Counters{Transactions: &transactions, Rollbacks: &rollbacks, Deadlocks: &deadlocks}
}

// The card of a migration or a deployment says what has broken since. If something has, the thread gets the details.
func TestFollowUpReportsErrorsAndAlarmsSinceChange(t *testing.T) {
	t.Parallel()
	quiet := newCounters(1000, 1, 0)
	deadlocked := historyAroundNoon(quiet, newCounters(1000, 1, 1))
	note := sentry.Issue{ID: "WEB-2", Title: "PrismaClientKnownRequestError: P2022 The column `orders.note` does not exist", Culprit: "POST /api/checkout", Level: "error", EventCount: 3, UserCount: 2}
	before := alarm.Alarm{
		Problem:     problem.Problem{Database: "orders", Kind: problem.SessionsBlocked, Summary: "1 session waits"},
		FirstSeenAt: Noon.Add(30 * time.Second),
	}
	blocked := alarm.Alarm{
		Problem:     problem.Problem{Database: "orders", Kind: problem.SessionsBlocked, Summary: "3 sessions wait"},
		FirstSeenAt: Noon.Add(2 * time.Minute),
	}
	own := []alarm.Alarm{blocked, blocked, blocked}
	own[0].Kind, own[1].Kind = problem.TaskFailing, problem.BackupNotStarted
	own[2].Kind, own[2].Topic = problem.Unreachable, problem.LoginTopic
	for _, tt := range []struct {
		name    string
		issues  FakeIssues
		history trend.History
		alarms  []alarm.Alarm
		after   time.Duration
		want    string // summary on the card
		news    string // part of the thread's message; empty if there is none
	}{
		{"no problem", FakeIssues{}, historyAroundNoon(quiet, quiet), nil, 10 * time.Minute, "Since then: OK, no new errors, the database got no worse so far. dbbot watches until 2026-11-22 12:00:05 UTC", ""},
		{"nothing until the end", FakeIssues{}, historyAroundNoon(quiet, quiet), nil, incidents.FollowUpDuration, "Since then: OK, no new errors, the database got no worse, for 30 minutes", ""},
		{"an error that a migration explains", FakeIssues{Issues: []sentry.Issue{note}}, historyAroundNoon(quiet, quiet), nil, 10 * time.Minute, "Since then: critical, 1 new error, usually 0: 20261201_drop_note dropped orders.note", "20261201_drop_note dropped orders.note"},
		{"one that somebody met once", FakeIssues{Issues: []sentry.Issue{{Title: "TypeError", Level: "error", EventCount: 1}}}, historyAroundNoon(quiet, quiet), nil, 10 * time.Minute, "OK, 1 new error, usually 0", ""},
		{"one that everybody meets", FakeIssues{Issues: []sentry.Issue{{Title: "TypeError: cart", Level: "error", EventCount: 212, UserCount: 97}}}, historyAroundNoon(quiet, quiet), nil, 10 * time.Minute, "critical, 1 new error, usually 0: TypeError: cart", "212 times, 97 people"},
		{"as many as usual", FakeIssues{Issues: make([]sentry.Issue, 4), Usual: 5}, historyAroundNoon(quiet, quiet), nil, 10 * time.Minute, "OK, 4 new errors, usually 5", ""},
		{"nobody counts", FakeIssues{Err: &ops.Error{Message: "Sentry could not be reached."}}, historyAroundNoon(quiet, quiet), nil, 10 * time.Minute, "unknown, the errors of web could not be read, the database got no worse", ""},
		{"alarms about dbbot itself", FakeIssues{}, historyAroundNoon(quiet, quiet), own, 10 * time.Minute, "OK, no new errors, the database got no worse", ""},
		{
			"deadlocks",
			FakeIssues{},
			deadlocked,
			nil,
			10 * time.Minute,
			"warning, 9 deadlocks, usually 0",
			"9 deadlocks",
		},
		{"an alarm of something that began before", FakeIssues{}, historyAroundNoon(quiet, quiet), []alarm.Alarm{before}, 10 * time.Minute, "OK, no new errors, the database got no worse", ""},
		{"an alarm", FakeIssues{}, historyAroundNoon(quiet, quiet), []alarm.Alarm{blocked}, 10 * time.Minute, "critical, 3 sessions wait", "3 sessions wait. Detected"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			s, _ := newAppFixture(t)
			s.Tools.Apps[0].Issues, s.Tools.Trends = &tt.issues, &FakeTrends{History: tt.history}
			r := approval.Request{ID: 12, Command: "migrate up", EncodedCall: "migrate up orders", State: approval.Succeeded, Target: Orders, Requester: Ana.Person.ID, StartedAt: Noon, EndedAt: Noon}
			f, ok := s.Tools.FindProblemsSinceChange(t.Context(), r, noChange, alarm.State{
				ReadAt: Noon.Add(tt.after), Open: []alarm.Incident{{Alarms: tt.alarms}},
			})
			line := answer.View{Parts: []answer.Part{{Section: &f.CardSection}}}.FormatText()
			if !incidents.NeedsFollowUp(r) || !ok || !strings.Contains(line, tt.want) {
				t.Errorf("card = %s\nwant %s", line, tt.want)
			}
			if (f.ThreadView != nil) != (tt.news != "") || f.ThreadView != nil && !strings.Contains(f.ThreadView.FormatText(), tt.news) {
				t.Errorf("thread message = %v, want %q", f.ThreadView, tt.news)
			}
		})
	}
}

// A deployment only affects its own application. Without any reading, there is no result.
func TestFollowUpCheckSkipsOtherAppsAndReadOnlyCommands(t *testing.T) {
	t.Parallel()
	s, _ := newAppFixture(t)
	r := approval.Request{Command: "deploy rollback", State: approval.Succeeded, Target: Orders, EndedAt: Noon, Plan: []byte(`{"app":"admin"}`)}
	s.Tools.Apps[0].Issues = &FakeIssues{}
	if f, ok := s.Tools.FindProblemsSinceChange(t.Context(), r, noChange, alarm.State{ReadAt: Noon}); ok {
		t.Errorf("follow-up = %+v, want none for another application", f)
	}
	r.Command = "migrate status"
	if incidents.NeedsFollowUp(r) {
		t.Error("NeedsFollowUp = true for a question, want false")
	}
}
