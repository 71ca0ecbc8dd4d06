package overview_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// newShopTools returns a team with databases on one server. change makes the status of a database differ from a healthy one.
func newShopTools(count int, change func(i int, s *postgres.Status)) Tools {
	tools, statuses := Tools{}, FakeStatus{}
	for i := range count {
		target := ops.Target{Database: fmt.Sprintf("shop%02d", i), Environment: "production"}
		s := HealthyStatus(target)
		change(i, &s)
		s.Target, s.ServerAddress = target, "db:5432"
		statuses[target.Database], tools.Targets = s, append(tools.Targets, target)
	}
	tools.SetStatus(statuses)
	return tools
}

func keepHealthy(int, *postgres.Status) {}

func TestShortStatusHasTruthfulTitleAndFigures(t *testing.T) {
	down := func(_ int, s *postgres.Status) { *s = DownStatus(s.Target) }
	unread := func(_ int, s *postgres.Status) {
		*s = postgres.Status{ReportHeader: postgres.ReportHeader{Down: &ops.Error{Message: "Not read.", Cause: postgres.ErrNotQueried}}}
	}
	hidden := func(_ int, s *postgres.Status) { s.Activity.Value.Hidden = 4 }
	restarted := func(_ int, s *postgres.Status) { s.Server.Value.Uptime = 10 * Seconds }
	from := func(first int, change func(int, *postgres.Status)) func(int, *postgres.Status) {
		return func(i int, s *postgres.Status) {
			if i >= first {
				change(i, s)
			}
		}
	}

	for _, tt := range []struct {
		count    int
		change   func(int, *postgres.Status)
		severity ops.Severity
		title    string
		text     string
		times    int // how often the text appears
	}{
		{1, keepHealthy, ops.OK, "shop00 is healthy", "Connections 23 of 97\nSize 13 GB", 1},
		{2, keepHealthy, ops.OK, "Both databases are healthy", "23 of 97 connections · 13 GB", 2},
		{60, keepHealthy, ops.OK, "All 60 databases are healthy", "23 of 97", 60},
		{60, keepHealthy, ops.OK, "All 60 databases are healthy", "PostgreSQL 17.6", 1},
		{60, from(59, down), ops.Critical, "shop59 is down", "23 of 97", 59},
		{60, down, ops.Critical, "The server of 60 databases does not answer", "(down)", 60},
		{60, restarted, ops.Warning, "PostgreSQL started 10 s ago on the server of 60 databases", "PostgreSQL started 10 s ago", 1},
		{60, from(20, unread), ops.Unknown, "No problem found in 20 of 60 databases so far", "Not read yet: 40 databases", 1},
		{2, unread, ops.Unknown, "No database is read yet", "down", 0},
		{1, unread, ops.Unknown, "shop00 was not read in time", "down", 0},
		{1, hidden, ops.Unknown, "Not everything about shop00 could be checked", "Slow queries unknown", 1},
		{2, hidden, ops.Unknown, "No problem found, but not everything could be checked", "no slow queries", 0},
	} {
		first := Ask(t, newShopTools(tt.count, tt.change), Ana, "status").FirstAnswer()
		if first.Title != tt.title || first.Severity != tt.severity || strings.Count(first.FormatText(), tt.text) != tt.times {
			t.Errorf("got %s\nwant %q as %s, and %q %d times", first.FormatText(), tt.title, tt.severity, tt.text, tt.times)
		}
	}
}

func TestShortStatusShowsOneItemForEachCause(t *testing.T) {
	forgotten := postgres.Session{
		PID: 7, User: "ben", State: "idle in transaction", TransactionAge: 11 * Minutes, StateAge: 11 * Minutes, SessionStart: &SessionStart,
	}
	for name, tt := range map[string]struct {
		change  func(*postgres.Status)
		title   string
		buttons []string
	}{
		"a forgotten transaction with waiters": {
			func(*postgres.Status) {}, "An idle transaction blocks 2 sessions", []string{"Terminate 4242"},
		},
		"a second forgotten transaction": {
			func(s *postgres.Status) {
				s.Activity.Value.LongestIdle = append(s.Activity.Value.LongestIdle, forgotten)
			},
			"An idle transaction blocks 2 sessions",
			[]string{"Terminate 4242", "Terminate 7"},
		},
		"a forgotten transaction without waiters": {
			func(s *postgres.Status) {
				only := []postgres.Session{forgotten}
				s.Locks.Value, s.Activity.Value = postgres.Locks{}, postgres.Activity{LongestIdle: only, LongestTransactions: only}
			},
			"An idle transaction stays open",
			[]string{"Terminate 7"},
		},
	} {
		tools := newShopTools(1, func(_ int, s *postgres.Status) {
			blocked := BlockedStatus(s.Target)
			s.Locks, s.Activity = blocked.Locks, blocked.Activity
			tt.change(s)
		})
		first := Ask(t, tools, Lee, "status").FirstAnswer()
		buttons := ops.Map(ListButtons(first), func(b string) string { return strings.Split(b, ":")[0] })
		if wantParts := len(tt.buttons) + 1; first.Title != tt.title || len(first.Parts) != wantParts || !slices.Equal(buttons, tt.buttons) {
			t.Errorf("%s: got %s with %q\nwant %q, an item for each of %q, and the figures", name, first.FormatText(), buttons, tt.title, tt.buttons)
		}
	}
}

func TestShortStatusEndsWithOneLineAboutFailingRedis(t *testing.T) {
	tools := newShopTools(2, keepHealthy)
	tools.RedisReader = FakeRedisReport{Down: &ops.Error{Message: "Redis does not answer."}}
	first := Ask(t, tools, Ana, "status").FirstAnswer()

	if want := "Redis does not answer"; first.Title != want || first.Severity != ops.Critical {
		t.Errorf("title = %q, %s; want %q, critical", first.Title, first.Severity, want)
	}
	if got, want := first.Lead.String(), "Both databases are healthy."; got != want {
		t.Errorf("lead = %q, want %q", got, want)
	}
	if last := first.Parts[len(first.Parts)-1].Section; len(last.Lines) != 0 || len(last.Buttons) != 1 || last.Buttons[0].Name != "Show Redis" {
		t.Errorf("last part = %+v, want one line and the button Show Redis", last)
	}
}

func TestWeakSecretColoursChecklistButNotStatus(t *testing.T) {
	tools := Tools{Targets: []ops.Target{Orders}, Readers: newReaders(HealthyStatus(Orders))}
	tools.Configure("orders", func(d *command.Database) {
		d.SecretFindings = []ops.Finding{{Topic: ops.Topic{ID: "secret", Title: "JWT_SECRET"}, Severity: ops.Critical, Summary: "a known default"}}
	})

	status := Ask(t, tools, Ana, "status orders")
	isSecret := func(p answer.Part) bool { return p.Section != nil && p.Section.ID == "secret" }
	if status.Severity != ops.OK || status.FirstAnswer().Severity != ops.OK ||
		slices.ContainsFunc(status.Parts, isSecret) {
		t.Errorf("got %s\nwant OK, without a section about the secret", status.FormatShortAndDetails())
	}
	if check := Ask(t, tools, Ana, "check").FirstAnswer(); check.Severity != ops.Critical {
		t.Errorf("got %s\nwant a critical checklist", check.FormatText())
	}
}

func TestTitleOfSeveralDatabasesNamesWorstProblemAndWhoHasIt(t *testing.T) {
	block := func(s *postgres.Status) {
		blocked := BlockedStatus(s.Target)
		s.Locks, s.Activity = blocked.Locks, blocked.Activity
	}
	for blockedCount, want := range map[int]string{1: "shop00", 2: "shop00 and shop01", 3: "3 databases"} {
		tools := newShopTools(4, func(i int, s *postgres.Status) {
			if i < blockedCount {
				block(s)
			}
		})
		first := Ask(t, tools, Ana, "status").FirstAnswer()
		if want = "An idle transaction blocks 2 sessions on " + want; first.Title != want || strings.Contains(first.FormatText(), "too.") {
			t.Errorf("got %s\nwant the title %q", first.FormatText(), want)
		}
	}
}

func TestWarningOfDatabaseComesBeforeRestartOfItsServer(t *testing.T) {
	tools := newShopTools(2, func(i int, s *postgres.Status) {
		s.Server.Value.Uptime = ops.Duration(10 * time.Second)
		if i == 1 {
			idle := []postgres.Session{{PID: 7, State: "idle in transaction", TransactionAge: 2 * Minutes, StateAge: 2 * Minutes}}
			s.Activity.Value = postgres.Activity{LongestIdle: idle, LongestTransactions: idle}
			s.Thresholds.IdleWarning = 30 * time.Second
		}
	})

	first := Ask(t, tools, Ana, "status").FirstAnswer()
	if first.Severity != ops.Warning || !strings.HasSuffix(first.Title, " on shop01") || !strings.Contains(first.FormatText(), "started 10 s ago") {
		t.Errorf("got %s\nwant the warning of shop01 as the title, and the restart below", first.FormatText())
	}
}
