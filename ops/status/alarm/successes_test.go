package alarm

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/problem"
)

func TestStoredFallOfSuccessesOutlastsRestart(t *testing.T) {
	fall := problem.Successes{At: startTime, UsualRate: 240, UsualUntil: startTime, LastSuccessBy: startTime}
	soon := startTime.Add(2 * time.Minute)
	later := startTime.Add(2 * time.Hour)

	for _, tt := range []struct {
		name         string
		afterRestart problem.Successes
		hasFallen    bool
	}{
		{"nothing is known yet", problem.Successes{}, true},
		{"nothing succeeds", problem.Successes{At: later}, true},
		{"little succeeds", problem.Successes{At: soon, Rate: 30, UsualRate: 30}, true},
		{"that has become usual", problem.Successes{At: later, Rate: 30, UsualRate: 30}, false},
		{"the traffic is back", problem.Successes{At: soon, Rate: 200}, false},
	} {
		test := newAlarmTest()
		observation := withoutProblem("shop", problem.StatementsFailing)
		for _, observation.Successes = range []problem.Successes{fall, tt.afterRestart} {
			if updates := test.evaluate(observation); updates != "" {
				t.Errorf("%s: updates = %s, want none", tt.name, updates)
			}
		}

		if got := test.state.Successes["shop"]; got.HasFallen() != tt.hasFallen {
			t.Errorf("%s: stored = %+v, want a fall: %t", tt.name, got, tt.hasFallen)
		}
	}
}

func TestSuccessesOfAnOlderVersionAreContinued(t *testing.T) {
	const stored = `{"Successes":{"shop":{"At":"2026-11-22T14:10:00Z","Rate":0,"UsualRate":240,
		"UsualUntil":"2026-11-22T14:05:00Z","LastSuccessBy":"2026-11-22T14:05:00Z"}}}`
	var state State
	if err := json.Unmarshal([]byte(stored), &state); err != nil {
		t.Fatal(err)
	}

	old := state.Successes["shop"]
	got := problem.Successes{At: old.At.Add(time.Minute), QueueRate: 90}.Continue(old)
	if !got.HasFallen() || got.UsualRate != 240 || len(got.ClientStops) > 0 {
		t.Errorf("got %+v, want the stored fall", got)
	}
}

func TestSuspectedFailureIsAnnouncedAndItsConfirmationShown(t *testing.T) {
	confirmed := withProblem("shop", problem.StatementsFailing)
	suspected := confirmed
	suspected.Variant = problem.SuspectedVariant

	for isAcknowledged, want := range map[bool]string{false: "changed 1: shop failing", true: "worse 1: shop failing"} {
		test := newAlarmTest()
		if got := test.evaluate(suspected); got != "began 1: shop failing" || test.state.Open[0].Channel == "" {
			t.Fatalf("updates = %s, want a message in the channel", got)
		}
		if isAcknowledged {
			test.state, _, _ = test.state.Acknowledge("token 1", Response{At: test.now})
		}

		if got := test.evaluate(confirmed); got != want {
			t.Errorf("acknowledged: %t: updates = %s, want %s", isAcknowledged, got, want)
		}
	}
}

func TestOpenAlarmBecomesMilderOnlyWithEvidence(t *testing.T) {
	fail := func(variant string, calls int64) problem.Problem {
		p := withProblem("shop", problem.StatementsFailing)
		p.Variant = variant
		p.Summary = "the summary of " + variant
		p.Failure = &problem.Failure{Statements: []problem.FailingStatement{{ID: 7, Calls: calls}}}
		p.Traffic = &problem.Traffic{CallsByID: map[int64]int64{7: calls}}
		return p
	}
	readOnly := withProblem("shop", problem.StatementsFailing)

	for _, tt := range []struct {
		name        string
		first, then problem.Problem
		want        ops.Severity
	}{
		{"no refusal is seen", fail("", 100), fail(problem.SuspectedVariant, 100), ops.Critical},
		{"the statement succeeds", fail("", 100), fail(problem.SuspectedVariant, 160), ops.Warning},
		{"the server accepts writes again", readOnly, fail(problem.SuspectedVariant, 100), ops.Warning},
	} {
		test := newAlarmTest()
		for _, observation := range []problem.Problem{tt.first, tt.then, tt.then} {
			test.evaluate(observation)
		}

		got := test.state.ListProblems("shop")[0]
		if got.Severity() != tt.want || (got.Summary == tt.first.Summary) != (tt.want == ops.Critical) {
			t.Errorf("%s: got %s, %q; want %s with its words", tt.name, got.Severity(), got.Summary, tt.want)
		}
	}
}

func TestCriticalAlarmComesBeforeSuspectedFailureAndNotifiesAgain(t *testing.T) {
	suspected := withProblem("shop", problem.StatementsFailing)
	suspected.Variant = problem.SuspectedVariant
	confirmed := withProblem("billing", problem.StatementsFailing)

	runSteps(t, map[string][]checkStep{"two databases": {
		{0, []problem.Problem{suspected}, "began 1: shop failing"},
		{10, []problem.Problem{suspected, confirmed}, "worse 1: billing failing, shop failing"},
	}})
}

func TestFailureLastsWhileItsTextsAreRefused(t *testing.T) {
	const outageText = 1
	const exporterText = 2
	for refusedText, wantRecovery := range map[int64]bool{outageText: false, exporterText: true} {
		known := withProblem("shop", problem.StatementsFailing)
		known.Failure = &problem.Failure{
			Counters:     problem.Counters{At: startTime},
			Statements:   []problem.FailingStatement{{ID: 7}},
			RefusedTexts: []int64{outageText},
		}

		hasRecovered := false
		for minute := int64(1); minute <= 5; minute++ {
			now := startTime.Add(time.Duration(minute) * time.Minute)
			traffic := problem.Traffic{
				Counters: problem.Counters{At: now, Commits: 100 * minute},
				Refusals: []problem.Attempt{{TextHash: refusedText, At: now}},
			}
			known, hasRecovered = problem.Problem{Traffic: &traffic}.JudgeRecovery(known)
		}
		if hasRecovered != wantRecovery {
			t.Errorf("text %d: recovered = %t, want %t", refusedText, hasRecovered, wantRecovery)
		}
	}
}
