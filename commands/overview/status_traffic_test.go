package overview_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/overview"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/alarm"
	"github.com/dbbot/dbbot/ops/postgres"
	"github.com/dbbot/dbbot/ops/problem"
)

func TestShortStatusHasTrafficWithItsPeriod(t *testing.T) {
	few := postgres.CounterValues{Commits: 30, Rollbacks: 25}
	recent := postgres.Counters{Recent: &few, RecentPeriod: 5 * Minutes}
	for want, counters := range map[string]postgres.Reading[postgres.Counters]{
		"55 transactions in 5 min, 25 rolled back":  {Value: recent},
		"55 transactions in total, 25 rolled back":  {Value: postgres.Counters{CounterValues: few}},
		"0 transactions in 9 min, none rolled back": {Value: postgres.Counters{SinceReset: 9 * Minutes}},
		"transactions unknown":                      {Fault: &ops.Error{Message: "took too long"}},
	} {
		for count := 1; count <= 2; count++ {
			tools := newShopTools(count, func(_ int, s *postgres.Status) { s.Counters = counters })
			got := Ask(t, tools, Ana, "status").FirstAnswer().FormatText()
			if strings.Count(strings.ToLower(got), want) != count {
				t.Errorf("got %s\nwant %q for each database", got, want)
			}
		}
	}
}

func TestTrafficLineHasSuccessesAndHeadlineSaysIfTheyHaveFallen(t *testing.T) {
	now := time.Date(2026, 11, 22, 14, 10, 0, 0, time.UTC)
	fellAt := now.Add(-5 * time.Minute)
	for _, tt := range []struct {
		successes   problem.Successes
		line, title string
	}{
		{problem.Successes{At: now, Rate: 0.6}, "1 successful statement a minute", "healthy"},
		{
			problem.Successes{At: now, Rate: 1236, UsualRate: 980},
			"1,236 successful statements a minute, 980 before",
			"healthy",
		},
		{
			problem.Successes{At: now, UsualRate: 240, UsualUntil: fellAt, LastSuccessBy: fellAt},
			"0 successful statements a minute, 240 until 14:05 UTC",
			"No statement has succeeded on shop00 since 14:05 UTC",
		},
		{
			problem.Successes{At: now, Rate: 30, UsualRate: 240, UsualUntil: fellAt.AddDate(0, 0, -1)},
			"30 successful statements a minute, 240 until 2026-11-21 14:05 UTC",
			"Far fewer statements have succeeded",
		},
		{
			problem.Successes{At: now.Add(-time.Hour), UsualRate: 240, UsualUntil: fellAt},
			"6,003 transactions",
			"healthy",
		},
	} {
		for count := 1; count <= 2; count++ {
			measured := newShopTools(count, func(_ int, s *postgres.Status) {
				s.At = now
				s.Failures.Successes = tt.successes
			})
			stored := newShopTools(count, func(_ int, s *postgres.Status) { s.At = now })
			stored.SetRecords(FakeRecords{Alarms: alarm.State{
				Successes: map[string]problem.Successes{"shop00": tt.successes},
			}})

			for _, tools := range []Tools{measured, stored} {
				got := Ask(t, tools, Ana, "status").FirstAnswer()
				if !strings.Contains(got.Title, tt.title) || !strings.Contains(got.FormatText(), tt.line) {
					t.Errorf("got %s\nwant the title %q and the line %q", got.FormatText(), tt.title, tt.line)
				}
				if got.Verdict() != ops.OK {
					t.Errorf("verdict = %s, want OK", got.Verdict())
				}
			}
		}
	}
}

func TestTrafficLineKeepsManyRollbacks(t *testing.T) {
	tools := newShopTools(1, func(_ int, s *postgres.Status) {
		s.Failures.Successes = problem.Successes{At: s.At, Rate: 6}
		s.Counters.Value.Recent = &postgres.CounterValues{Commits: 30, Rollbacks: 25}
	})

	const want = "6 successful statements a minute; 55 transactions in 30 s, 25 rolled back"
	if got := Ask(t, tools, Ana, "status").FirstAnswer().FormatText(); !strings.Contains(got, want) {
		t.Errorf("got %s\nwant %q", got, want)
	}
}

func TestFailingStatementOffersOnlyALogThatExists(t *testing.T) {
	for _, hasLog := range []bool{false, true} {
		tools := newShopTools(1, func(_ int, s *postgres.Status) {
			s.Server.Value.HasLogSchema = hasLog
			check := postgres.StatementCheck{Query: "DELETE FROM carts"}
			s.Failures.Statements = []postgres.StoppedStatement{{StatementCheck: check}}
		})

		got := Ask(t, tools, Ana, "status").FirstAnswer()
		if strings.Contains(fmt.Sprint(got.Buttons, *got.Parts[0].Section), "Show logs") != hasLog {
			t.Errorf("got %s\nwant Show logs: %t", got.FormatText(), hasLog)
		}
	}
}

type processOfAge time.Duration

func (p processOfAge) ReadProcessState() overview.ProcessState {
	return overview.ProcessState{StartedAt: time.Now().Add(-time.Duration(p))}
}

func TestNewInstanceSaysThatStatementsWereNotChecked(t *testing.T) {
	for age, want := range map[time.Duration]bool{0: true, time.Hour: false} {
		tools := newShopTools(1, func(_ int, s *postgres.Status) { s.Failures.LacksHistory = true })
		tools.Self = processOfAge(age)

		got := Ask(t, tools, Ana, "status").FirstAnswer().FormatText()
		if strings.Contains(got, "Failing statements were not checked") != want {
			t.Errorf("after %s: got %s\nwant the note: %t", age, got, want)
		}
	}
}
