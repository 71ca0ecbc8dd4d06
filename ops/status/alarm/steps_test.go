package alarm

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/status/problem"
)

var startTime = time.Date(2026, 11, 23, 3, 0, 0, 0, time.UTC)

// alarmTest evaluates observations one after another.
type alarmTest struct {
	state   State
	now     time.Time
	tokens  int
	ignored map[problem.Kind]bool
	channel func(string) string
}

func newAlarmTest() *alarmTest {
	return &alarmTest{now: startTime, ignored: map[problem.Kind]bool{}, channel: func(string) string { return "C0OPS" }}
}

func (a *alarmTest) evaluate(observations ...problem.Problem) string {
	evaluation := a.state.Evaluate(CheckResult{
		Observations: observations,
		IsWatched:    func(_ string, condition problem.Kind) bool { return !a.ignored[condition] },
		ChannelOf:    a.channel,
		NewToken:     func() string { a.tokens++; return fmt.Sprint("token ", a.tokens) },
	}, a.now)
	a.state = evaluation.State
	var updates []string
	for _, n := range evaluation.Updates {
		updates = append(updates, n.String())
	}
	return strings.Join(updates, "; ")
}

// String returns for example "began 1: orders unreachable, reporting unreachable (good)".
func (i IncidentUpdate) String() string {
	var alarms []string
	for _, a := range i.Incident.OpenAlarms() {
		text := a.Database + " " + string(a.Kind)
		if a.GoodSince != nil {
			text += " (good)"
		}
		alarms = append(alarms, text)
	}
	return strings.TrimSuffix(fmt.Sprintf("%s %d: %s", i.Kind, i.Incident.ID, strings.Join(alarms, ", ")), ": ")
}

func withProblem(database string, condition problem.Kind) problem.Problem {
	return problem.Problem{Database: database, Kind: condition, Summary: "it is wrong"}
}

func withoutProblem(database string, condition problem.Kind) problem.Problem {
	return problem.Problem{Database: database, Kind: condition}
}

// checkStep is a check some seconds after the previous one, with the expected updates.
type checkStep struct {
	after        int
	observations []problem.Problem
	want         string
}

// runSteps runs each case with its own alarmTest.
func runSteps(t *testing.T, cases map[string][]checkStep) {
	t.Helper()
	for name, steps := range cases {
		t.Run(name, func(t *testing.T) {
			w := newAlarmTest()
			for i, s := range steps {
				w.now = w.now.Add(time.Duration(s.after) * time.Second)
				if got := w.evaluate(s.observations...); got != s.want {
					t.Fatalf("check %d: got %q, want %q", i+1, got, s.want)
				}
			}
		})
	}
}
