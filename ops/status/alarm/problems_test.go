package alarm

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/testkit"
)

// releasedAlarm has every key of a problem that release 28f10298 keeps when it rewrites the state.
const releasedAlarm = `{
	"Database": "shop", "What": "blocked", "Wrong": "3 sessions wait", "Fix": "End it.", "Still": "a remark",
	"Next": {"Name": "Show locks", "Call": {"command": "locks"}, "Warning": ""},
	"Statement": "SELECT 1", "Cause": "Requests fail.", "FixSQL": "SELECT 2;", "Topic": "locks", "Culprit": "7",
	"Task": {"Name": "drift", "Activity": "Comparing", "Consequence": "No notice"},
	"Told": "2 sessions wait", "Since": "2026-11-22T12:00:00Z", "BeganAt": "2026-11-22T11:00:00Z"
}`

func TestOpenAlarmOfEarlierReleaseIsAProblemAndKeepsItsKeys(t *testing.T) {
	var state State
	testkit.FailOnError(t, json.Unmarshal([]byte(`{"Open": [{"Alarms": [`+releasedAlarm+`]}]}`), &state))

	p, _ := state.FindProblem("shop", problem.SessionsBlocked)
	if p.Summary != "3 sessions wait" || p.Consequence != "Requests fail." || p.Since.Hour() != 11 {
		t.Errorf("got %+v, want the stored problem", p)
	}

	var got, want map[string]any
	written, err := json.Marshal(state.Open[0].Alarms[0])
	testkit.FailOnError(t, err)
	testkit.FailOnError(t, json.Unmarshal(written, &got))
	testkit.FailOnError(t, json.Unmarshal([]byte(releasedAlarm), &want))
	if !maps.EqualFunc(got, want, reflect.DeepEqual) {
		t.Errorf("got %s, want %s", written, releasedAlarm)
	}
}

func TestAlarmStaysOpenBesideAnInstanceThatDoesNotKnowItsKind(t *testing.T) {
	older := CheckResult{IsComplete: true, IsWatched: func(string, problem.Kind) bool { return false }}
	newer := CheckResult{
		Observations: []problem.Problem{{Database: "shop", Kind: "new", Summary: "it is wrong"}},
		IsWatched:    func(string, problem.Kind) bool { return true },
		ChannelOf:    func(string) string { return "C0" },
		NewToken:     func() string { return "" },
	}

	now := time.Date(2026, 11, 22, 12, 0, 0, 0, time.UTC)
	state := State{}.Evaluate(newer, now).State
	newer.Observations = nil // the older instance runs all complete checks from now on

	for _, result := range slices.Repeat([]CheckResult{older, newer}, 20) {
		now = now.Add(30 * time.Second)
		evaluation := state.Evaluate(result, now)
		state = evaluation.State

		if len(evaluation.Updates) > 0 || len(state.ListProblems("shop")) != 1 {
			t.Fatalf("got %+v, want an open problem and no message", evaluation)
		}
	}
}

func TestEachDatabaseGetsItsOwnAlarmAboutALoss(t *testing.T) {
	for _, kind := range []problem.Kind{problem.DataWiped, problem.PrivilegeLost, problem.SchemaChanged} {
		alarms := newAlarmTest()
		alarms.evaluate(withProblem("orders", kind), withProblem("reporting", kind))

		if got := len(alarms.state.Open); got != 2 {
			t.Errorf("%s: got %d messages, want one for each database", kind, got)
		}
	}
}

func TestReminderOfLostDataWaitsForItsCheck(t *testing.T) {
	lost := []problem.Problem{withProblem("orders", problem.DataWiped)}
	back := []problem.Problem{withoutProblem("orders", problem.DataWiped)}
	begin := checkStep{0, lost, "began 1: orders wiped"}
	otherCheck := checkStep{int(customerReminderDelay.Seconds()), nil, ""}

	runSteps(t, map[string][]checkStep{
		"restored":        {begin, otherCheck, {1, back, "ended 1"}},
		"still lost":      {begin, otherCheck, {1, lost, "again 1: orders wiped"}},
		"its check fails": {begin, otherCheck, {90, nil, "again 1: orders wiped"}},
	})
}
