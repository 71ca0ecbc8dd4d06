package overview_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/overview"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres"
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
