package overview_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/problem"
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
	stoppedRoles := []problem.ClientStop{
		{Client: problem.Client{Role: "anon"}, UsualRate: 40, UsualUntil: fellAt},
		{Client: problem.Client{Role: "web"}, UsualRate: 200, UsualUntil: fellAt},
	}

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
			problem.Successes{At: now, UsualRate: 240, UsualUntil: fellAt, LastSuccessBy: fellAt, QueueRate: 90},
			"0 successful statements a minute, 240 until 14:05 UTC",
			"No statement has succeeded on shop00 since 14:05 UTC, apart from the job queue",
		},
		{
			problem.Successes{At: now, Rate: 60, UsualRate: 60, ClientStops: stoppedRoles},
			"60 successful statements a minute; 0 by the roles anon, web, 240 until 14:05 UTC",
			"No statement of the roles anon, web has succeeded on shop00 since 14:05 UTC",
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
				view := Ask(t, tools, Ana, "status")
				got := view.FirstAnswer()
				if !strings.Contains(got.Title, tt.title) || !strings.Contains(got.FormatText(), tt.line) {
					t.Errorf("got %s\nwant the title %q and the line %q", got.FormatText(), tt.title, tt.line)
				}
				if view.Verdict() != ops.OK {
					t.Errorf("verdict for scripts = %s, want OK", view.Verdict())
				}

				headline, _ := view.NotificationLines()
				hasGreenMark := got.Severity == ops.OK || view.Details().Severity == ops.OK
				isGreen := hasGreenMark || strings.Contains(headline, "OK")
				hasNextStep := strings.Contains(got.FormatText(), "check the deployment")
				if isHealthy := tt.title == "healthy"; isGreen != isHealthy || hasNextStep == isHealthy {
					t.Errorf("got %s\nwant green: %t, and otherwise a next step", got.FormatText(), isHealthy)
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

func stopTraffic(s *postgres.Status) {
	stoppedAt := s.At.Add(-5 * time.Minute)
	s.Failures.Successes = problem.Successes{At: s.At, UsualRate: 240, UsualUntil: stoppedAt, LastSuccessBy: stoppedAt}
}

func TestComplaintBeginsWithStoppedTraffic(t *testing.T) {
	tools := newShopTools(1, func(_ int, s *postgres.Status) { stopTraffic(s) })
	for _, line := range []string{"the site is down", "customers cannot check out"} {
		got := Ask(t, tools, Ana, line).FirstAnswer()
		hasNextStep := strings.Count(got.FormatText(), "check the deployment") == 1
		if !strings.HasPrefix(got.Title, "No statement has succeeded") || got.Severity != ops.Unknown || !hasNextStep {
			t.Errorf("%s: got %s\nwant the stop in grey, with its next step", line, got.FormatText())
		}
	}
}

func TestAnswerAboutAnotherSubjectShowsStoppedTraffic(t *testing.T) {
	reports := []command.Report{{Caveat: command.Caveat{Title: "No statement has succeeded", MayBeOutage: true}}}
	for severity, wantTitle := range map[ops.Severity]string{
		ops.NoSeverity: "No statement has succeeded",
		ops.OK:         "No statement has succeeded",
		ops.Warning:    "3 slow statements",
	} {
		view := answer.View{Severity: severity, Short: answer.NewShort(severity, "3 slow statements")}

		got := command.PutCaveatFirst(view, reports).FirstAnswer()
		text := got.FormatText()
		hasBoth := strings.Contains(text, "No statement has succeeded") && strings.Contains(text, "3 slow statements")
		if got.Title != wantTitle || got.Severity <= ops.OK || !hasBoth {
			t.Errorf("got %s\nwant the title %q, both facts and no green", text, wantTitle)
		}
	}
}

func TestUnrelatedWarningDoesNotHideStoppedTraffic(t *testing.T) {
	for count := 1; count <= 2; count++ {
		tools := newShopTools(count, func(_ int, s *postgres.Status) {
			stopTraffic(s)
			s.Server.Value.Uptime = ops.Duration(time.Minute)
		})

		got := Ask(t, tools, Ana, "status").FirstAnswer()
		if got.Severity != ops.Warning || !strings.Contains(got.FormatText(), "No statement has succeeded on shop00") {
			t.Errorf("got %s\nwant the warning and the stop", got.FormatText())
		}
	}
}

func TestStoppedProductionComesBeforeAWarningAboutStaging(t *testing.T) {
	staging := ops.Target{Database: "preview", Environment: "staging"}
	restarted := HealthyStatus(staging)
	restarted.Server.Value.Uptime = ops.Duration(time.Minute)
	stopped := HealthyStatus(Orders)
	stopTraffic(&stopped)
	tools := NewStatusTools(FakeStatus{Orders.Database: stopped, "preview": restarted}, Orders, staging)

	got := Ask(t, tools, Ana, "status").FirstAnswer()
	hasWarning := strings.Contains(got.FormatText(), "warning: PostgreSQL started")
	if !strings.HasPrefix(got.Title, "No statement has succeeded on orders") || !hasWarning {
		t.Errorf("got %s\nwant the stop first, and then the warning", got.FormatText())
	}
}

func TestIdleStagingDoesNotTurnTheOverviewGrey(t *testing.T) {
	staging := ops.Target{Database: "preview", Environment: "staging"}
	idle := HealthyStatus(staging)
	stopTraffic(&idle)
	tools := NewStatusTools(FakeStatus{Orders.Database: HealthyStatus(Orders), "preview": idle}, Orders, staging)

	got := Ask(t, tools, Ana, "status").FirstAnswer()
	if got.Severity != ops.OK || got.Title != "No problem found on both databases" {
		t.Errorf("got %s\nwant green, without the word healthy", got.FormatText())
	}
	if got := Ask(t, tools, Ana, "status preview").FirstAnswer(); got.Severity != ops.Unknown {
		t.Errorf("got %s\nwant grey for staging alone", got.FormatText())
	}
}
