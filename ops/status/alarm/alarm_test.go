package alarm

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/dbbot/dbbot/ops/status/problem"
)

func TestIncidentBeginsRemindsEndsAndRecursOnSchedule(t *testing.T) {
	blocked, healthy := []problem.Problem{withProblem("orders", problem.SessionsBlocked)}, []problem.Problem{
		withoutProblem("orders", problem.SessionsBlocked),
	}
	runSteps(t, map[string][]checkStep{
		"it begins, goes on and ends once": {
			{0, blocked, "began 1: orders blocked"},
			{60, blocked, ""},
			{60, healthy, "changed 1: orders blocked (good)"},
			{60, healthy, ""},
			{60, healthy, "ended 1"},
			{60, healthy, ""},
		},
		"a good minute in between is no end": {
			{0, blocked, "began 1: orders blocked"},
			{60, healthy, "changed 1: orders blocked (good)"},
			{60, blocked, "changed 1: orders blocked"},
			{60, blocked, ""},
			{60, healthy, "changed 1: orders blocked (good)"},
			{60, healthy, ""},
			{60, healthy, "ended 1"},
		},
		"one process sees it, another one does not": {
			{0, blocked, "began 1: orders blocked"},
			{10, healthy, ""},
			{5, blocked, ""},
			{10, healthy, ""},
			{5, blocked, ""},
			{19, healthy, ""},
			{1, healthy, "changed 1: orders blocked (good)"},
		},
		"a missing observation does not count as good": {
			{0, blocked, "began 1: orders blocked"}, {60, nil, ""}, {600, nil, ""}, {60, healthy, "changed 1: orders blocked (good)"},
		},
		"no reminder while the condition is good": {
			{0, blocked, "began 1: orders blocked"},
			{3590, healthy, "changed 1: orders blocked (good)"},
			{10, healthy, ""},
			{10, blocked, "again 1: orders blocked"},
		},
		"a recurrence continues the incident and doubles the clear delay": {
			{0, blocked, "began 1: orders blocked"},
			{60, healthy, "changed 1: orders blocked (good)"},
			{110, healthy, "ended 1"},
			{1800, blocked, "back 1: orders blocked"},
			{60, healthy, "changed 1: orders blocked (good)"},
			{219, healthy, ""},
			{1, healthy, "ended 1"},
			{3601, blocked, "began 2: orders blocked"},
		},
		"a momentary condition must be observed twice": {
			{0, []problem.Problem{withProblem("orders", problem.ConnectionsFull)}, ""},
			{60, []problem.Problem{withoutProblem("orders", problem.ConnectionsFull)}, ""},
			{60, []problem.Problem{withProblem("orders", problem.ConnectionsFull)}, ""},
			{59, []problem.Problem{withProblem("orders", problem.ConnectionsFull)}, "began 1: orders connections"},
		},
		"reminders slow down to once a day": {
			{0, blocked, "began 1: orders blocked"},
			{3599, blocked, ""},
			{1, blocked, "again 1: orders blocked"},
			{4 * 3600, blocked, "again 1: orders blocked"},
			{24 * 3600, blocked, "again 1: orders blocked"},
			{240 * 3600, blocked, "again 1: orders blocked"},
			{23 * 3600, blocked, ""},
		},
	})
}

func TestRelatedAlarmsAreGroupedIntoOneIncident(t *testing.T) {
	runSteps(t, map[string][]checkStep{
		"an alarm soon after joins the incident": {
			{0, []problem.Problem{withProblem("orders", problem.SessionsBlocked)}, "began 1: orders blocked"},
			{
				300,
				[]problem.Problem{withProblem("orders", problem.IdleInTransaction)},
				"changed 1: orders blocked, orders idle_in_transaction",
			},
			{299, []problem.Problem{withProblem("orders", problem.ConnectionsFull)}, ""},
			{
				0,
				[]problem.Problem{withProblem("orders", problem.Unreachable)},
				"worse 1: orders unreachable, orders blocked, orders idle_in_transaction",
			},
			{
				60,
				[]problem.Problem{withProblem("orders", problem.ConnectionsFull)},
				"changed 1: orders unreachable, orders connections, orders blocked, orders idle_in_transaction",
			},
		},
		"a later alarm begins its own incident": {
			{0, []problem.Problem{withProblem("orders", problem.BackupTooOld)}, "began 1: orders backup_age"},
			{601, []problem.Problem{withProblem("orders", problem.Unreachable)}, "began 2: orders unreachable"},
		},
		"other conditions of other databases are separate": {
			{
				0,
				[]problem.Problem{
					withProblem("orders", problem.IdleInTransaction),
					withProblem("reporting", problem.TransactionIDsLow),
				},
				"began 1: orders idle_in_transaction; began 2: reporting transaction_ids",
			},
		},
		"the same condition of other databases joins the incident": {
			{
				0,
				[]problem.Problem{
					withProblem("orders", problem.Unreachable), withProblem("reporting", problem.Unreachable),
				},
				"began 1: orders unreachable, reporting unreachable",
			},
			{
				15,
				[]problem.Problem{withProblem("billing", problem.Unreachable)},
				"changed 1: orders unreachable, reporting unreachable, billing unreachable",
			},
			{
				60,
				[]problem.Problem{withoutProblem("orders", problem.Unreachable)},
				"changed 1: orders unreachable (good), reporting unreachable, billing unreachable",
			},
			{
				120,
				[]problem.Problem{withoutProblem("orders", problem.Unreachable)},
				"changed 1: reporting unreachable, billing unreachable",
			},
			{
				60,
				[]problem.Problem{
					withoutProblem("reporting", problem.Unreachable), withoutProblem("billing", problem.Unreachable),
				},
				"changed 1: reporting unreachable (good), billing unreachable (good)",
			},
			{
				120,
				[]problem.Problem{
					withoutProblem("reporting", problem.Unreachable), withoutProblem("billing", problem.Unreachable),
				},
				"ended 1",
			},
		},
	})
}

func TestAlarmsInDifferentChannelsGetSeparateIncidents(t *testing.T) {
	w := newAlarmTest()
	w.channel = func(database string) string { return "C0" + strings.ToUpper(database[:1]) }
	got := w.evaluate(withProblem("orders", problem.Unreachable), withProblem("billing", problem.Unreachable),
		withProblem("online", problem.Unreachable))
	if want := "began 1: orders unreachable, online unreachable; began 2: billing unreachable"; got != want {
		t.Errorf("updates = %q, want %q", got, want)
	}
}

func TestIncidentWithChangingTextIsEditedAtGrowingIntervals(t *testing.T) {
	w, edits := newAlarmTest(), 0
	for minute := range 24 * 60 {
		if updates := w.evaluate(problem.Problem{
			Database: "orders", Kind: problem.SessionsBlocked, Summary: fmt.Sprint("for ", minute, " min"),
		}); strings.HasPrefix(updates, "changed") {
			edits++
		}
		w.now = w.now.Add(time.Minute)
	}
	if edits < 5 || edits > 10 {
		t.Errorf("%d edits in a day, want 5 to 10", edits)
	}
	w.evaluate(problem.Problem{Database: "orders", Kind: problem.SessionsBlocked, Summary: "for a day"})
	w.now = w.now.Add(48 * time.Hour)
	if updates := w.evaluate(problem.Problem{
		Database: "orders", Kind: problem.SessionsBlocked, Summary: w.state.Open[0].Alarms[0].ShownProblem,
	}); strings.HasPrefix(updates, "changed") {
		t.Errorf("updates for an unchanged text = %q, want no edit", updates)
	}
}

// If a condition comes and goes for days while another one lasts, people hear of it once, and the state does not grow.
func TestFlappingAlarmDoesNotGrowOpenIncident(t *testing.T) {
	w := newAlarmTest()
	for minute := range 2 * 24 * 60 {
		idle := withoutProblem("orders", problem.IdleInTransaction)
		if minute%5 == 0 {
			idle = withProblem("orders", problem.IdleInTransaction)
		}
		w.evaluate(withProblem("orders", problem.SessionsBlocked), idle)
		w.now = w.now.Add(time.Minute)
	}
	if open := w.state.Open; len(open) != 1 || len(open[0].Alarms) != 2 {
		t.Errorf("%d incidents, the first of %d alarms; want 1 and 2", len(open), len(open[0].Alarms))
	}
}

// If a single condition comes and goes for days, people get a few messages, not one for each time.
func TestFlappingAlarmCausesFewNotifications(t *testing.T) {
	for _, period := range []int{2, 5, 7, 15, 30} {
		w, notifications := newAlarmTest(), 0
		for minute := range 24 * 60 {
			observation := withoutProblem("orders", problem.SessionsBlocked)
			if minute%period == 0 {
				observation = withProblem("orders", problem.SessionsBlocked)
			}
			if update := w.evaluate(observation); update != "" && !strings.HasPrefix(update, "changed") {
				notifications++
			}
			w.now = w.now.Add(time.Minute)
		}
		if notifications > 12 {
			t.Errorf("flapping every %d minutes: %d notifications in a day, want at most 12", period, notifications)
		}
	}
}

// A snooze continues after the end of the problem, because people who work on a database restart it more than once.
func TestSnoozeContinuesAfterIncidentEnds(t *testing.T) {
	w := newAlarmTest()
	w.evaluate(withProblem("orders", problem.Unreachable))
	w.state, _, _ = w.state.Snooze("token 1", Response{At: w.now}, time.Hour)
	advance := func(elapsed time.Duration, want string, observations ...problem.Problem) {
		t.Helper()
		w.now = w.now.Add(elapsed)
		if got := w.evaluate(observations...); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
	advance(time.Minute, "changed 1: orders unreachable (good)", withoutProblem("orders", problem.Unreachable))
	advance(2*time.Minute, "ended 1", withoutProblem("orders", problem.Unreachable))
	advance(10*time.Minute, "changed 1: orders blocked", withProblem("orders", problem.SessionsBlocked))
	advance(time.Minute, "began 2: reporting unreachable", withProblem("reporting", problem.Unreachable))
	advance(46*time.Minute, "again 1: orders blocked; again 2: reporting unreachable")
}

// During a deployment, processes with different configurations run side by side. No process ends an alarm that another one watches, or
// keeps it from starting. An alarm that no process watches any more ends.
func TestAlarmEndsOnlyWhenNoProcessWatchesIt(t *testing.T) {
	w := newAlarmTest()
	evaluate := func(isWatched bool, want string, observations ...problem.Problem) {
		t.Helper()
		w.ignored[problem.ConnectionsFull] = !isWatched
		if got := w.evaluate(observations...); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
	full := withProblem("orders", problem.ConnectionsFull)
	evaluate(true, "", full)
	for range 4 * 40 {
		w.now = w.now.Add(15 * time.Second)
		evaluate(false, "")
		if len(w.state.Open) > 0 {
			evaluate(true, "")
		} else if w.now.Sub(startTime) > minCheckInterval {
			evaluate(true, "began 1: orders connections", full)
		}
	}
	w.now = w.now.Add(unwatchedTimeout)
	evaluate(false, "")
	w.now = w.now.Add(minCheckInterval)
	evaluate(false, "left 1")
}

// For any sequence of checks, every incident starts once, gets no updates between its end and its return, and ends at last. No alarm is in
// two incidents.
func TestEveryIncidentBeginsOnceAndEventuallyEnds(t *testing.T) {
	databases, conditions := []string{"orders", "reporting", "billing"}, []problem.Kind{
		problem.Unreachable, problem.ConnectionsFull, problem.SessionsBlocked, problem.MigrationUnfinished,
		problem.BackupTooOld,
	}
	rapid.Check(t, func(t *rapid.T) {
		w, lastKinds := newAlarmTest(), map[int64]UpdateKind{}
		check := func(observations []problem.Problem) {
			evaluation := w.state.Evaluate(CheckResult{
				Observations: observations,
				IsWatched:    func(_ string, condition problem.Kind) bool { return !w.ignored[condition] },
				ChannelOf:    w.channel, NewToken: func() string { return "x" },
			}, w.now)
			w.state = evaluation.State
			for _, n := range evaluation.Updates {
				previous, id := lastKinds[n.Incident.ID], n.Incident.ID
				if (n.Kind == IncidentBegan) != (previous == "") || (n.Kind == IncidentRecurred) != (previous == IncidentEnded) ||
					previous == IncidentUnwatched {
					t.Fatalf("update %s after %q, want one beginning and only a recurrence after an end", n, previous)
				}
				lastKinds[id] = n.Kind
			}
			isOpen := map[string]bool{}
			for _, i := range w.state.Open {
				if _, isOver := i.EndedAt(); isOver || lastKinds[i.ID] == IncidentEnded {
					t.Fatalf("ended incident %d is still open, want it closed", i.ID)
				}
				for _, a := range i.OpenAlarms() {
					if key := a.Database + string(a.Kind); isOpen[key] {
						t.Fatalf("%s is in two incidents, want one", key)
					} else {
						isOpen[key] = true
					}
				}
			}
		}
		for range rapid.IntRange(1, 40).Draw(t, "looks") {
			w.now = w.now.Add(time.Duration(rapid.SampledFrom([]int{0, 15, 60, 120, 700, 4000}).Draw(t, "later")) * time.Second)
			w.ignored[problem.BackupTooOld] = rapid.Bool().Draw(t, "off")
			var observations []problem.Problem
			for _, database := range databases {
				for _, condition := range conditions {
					switch rapid.IntRange(0, 2).Draw(t, "sight") {
					case 1:
						observations = append(observations, withProblem(database, condition))
					case 2:
						observations = append(observations, withoutProblem(database, condition))
					}
				}
			}
			check(observations)
		}
		for range 3 { // everything is well for long enough
			var observations []problem.Problem
			for _, database := range databases {
				for _, condition := range conditions {
					observations = append(observations, withoutProblem(database, condition))
				}
			}
			check(observations)
			w.now = w.now.Add(maxClearDelay)
		}
		for id, kind := range lastKinds {
			if kind != IncidentEnded && kind != IncidentUnwatched {
				t.Fatalf("last update of incident %d = %s, want an end", id, kind)
			}
		}
		if len(w.state.Open)+len(w.state.Pending) > 0 {
			t.Fatalf("state = %+v, want nothing open or pending", w.state)
		}
	})
}
