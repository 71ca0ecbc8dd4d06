package incidents_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// observationSeries is a series of observations, each some minutes after the previous one: "orders" is down, "+orders" answers, "~orders" has
// waiting sessions, "+~orders" has none any more, "+~~orders" has only a few, and "-orders" is no longer configured.
type observationSeries []struct {
	after    int
	observed string
}

// lastMessages returns the incident's last message, and the new messages about it.
func (o observationSeries) lastMessages() (output string) {
	var alarms alarm.State
	now, removed := BackupsReadAt, []string{}
	for _, look := range o {
		now = now.Add(time.Duration(look.after) * time.Minute)
		var observations []problem.Problem
		for _, word := range strings.Fields(look.observed) {
			name := strings.TrimLeft(word, "+~-")
			s := problem.Problem{Database: name, Kind: problem.Unreachable, Summary: name + " does not answer"}
			if strings.Contains(word, "~") {
				s.Kind, s.Summary = problem.SessionsBlocked, "3 sessions wait"
			}
			if word[0] == '+' {
				s.Summary = ""
			}
			if strings.HasPrefix(word, "+~~") {
				s.Remark = "1 session waits"
			}
			if word[0] == '-' {
				removed = append(removed, name)
				continue
			}
			observations = append(observations, s)
		}
		seen := alarms.Evaluate(alarm.CheckResult{
			Observations: observations,
			IsWatched:    func(database string, _ problem.Kind) bool { return !slices.Contains(removed, database) },
			ChannelOf:    func(string) string { return "C0OPS" }, NewToken: func() string { return "token" },
		}, now)
		alarms = seen.State
		for _, news := range seen.Updates {
			output = incidents.IncidentView(news.Incident).FormatText()
			if !slices.Contains([]alarm.UpdateKind{alarm.IncidentBegan, alarm.IncidentChanged, alarm.IncidentUnwatched}, news.Kind) {
				output += "\n" + incidents.IncidentUpdateView(news, now).FormatText()
			}
		}
	}
	return output
}

// Messages name the databases with a summary, and never call a database OK that nobody has checked.
func TestIncidentMessagesNameOnlyAffectedDatabases(t *testing.T) {
	for name, test := range map[string]struct {
		series       observationSeries
		wantText     string
		unwantedText string
	}{
		"problem returns and ends": {
			observationSeries{{0, "orders"}, {1, "+orders"}, {2, "+orders"}, {20, "orders"}, {1, "+orders"}, {4, "+orders"}},
			"It happened 2 times since 2026-11-23 09:00:00 UTC.", "all",
		},
		"problem returned an hour ago": {
			observationSeries{{0, "orders"}, {1, "+orders"}, {2, "+orders"}, {50, "orders"}, {60, "orders"}},
			"Still, after 1 h: orders does not answer", "1 h 53",
		},
		"one of two databases recovers": {
			observationSeries{{0, "orders billing"}, {59, "+orders billing"}, {1, "+orders billing"}},
			"Still, after 59 min: billing does not answer", "orders and billing",
		},
		"each is named": {
			observationSeries{{0, "~orders ~billing"}, {2, "~orders +~billing"}},
			"Sessions are blocked on orders: critical\n\n3 sessions wait.", "orders and billing",
		},
		"the recovered database is named": {
			observationSeries{{0, "~orders ~billing"}, {2, "~orders +~billing"}},
			"billing: Sessions were blocked for 2 min", "orders: Sessions were",
		},
		"database recovers and then is unreachable": {
			observationSeries{{0, "~orders"}, {1, "+~orders"}, {1, "orders"}},
			"orders does not answer", "were blocked",
		},
		"one database is removed from the configuration": {
			observationSeries{{0, "orders old"}, {1, "orders -old"}, {6, "orders"}},
			"orders does not answer", "did not answer",
		},
		"the remaining database recovers": {
			observationSeries{{0, "orders old"}, {1, "orders -old"}, {6, "orders"}, {1, "+orders"}, {2, "+orders"}},
			"This alarm on orders is resolved: OK\n\nThe database did not answer for 8 min", "old",
		},
		"problem becomes a warning": {
			observationSeries{{0, "~orders"}, {1, "+~~orders"}, {2, "+~~orders"}},
			"Still a warning on orders: 1 session waits.", "is resolved",
		},
		"problem becomes a warning and ends": {
			observationSeries{{0, "~orders"}, {1, "+~~orders"}, {2, "+~orders"}}, "This alarm on orders is resolved: OK\n\nSessions were blocked for 1 min", "Still",
		},
		"the only database is removed": {
			observationSeries{{0, "old"}, {1, "-old"}, {6, ""}},
			"dbbot no longer checks this on old", "OK",
		},
	} {
		if output := test.series.lastMessages(); !strings.Contains(output, test.wantText) || strings.Contains(output, test.unwantedText) {
			t.Errorf("%s: got %s\nwant %q and not %q", name, output, test.wantText, test.unwantedText)
		}
	}
}

func TestReplicationAlarmNamesItsProblemOnce(t *testing.T) {
	for summary, want := range map[string]string{
		"replica b is 2 min behind":                         "Replica b is 2 min behind on orders",
		"slot warehouse keeps 40 GB of WAL":                 "Slot warehouse keeps 40 GB of WAL on orders",
		"every commit waits for 1 more synchronous replica": "Every commit waits for 1 more synchronous replica on orders",
	} {
		observation := problem.Problem{Database: "orders", Kind: problem.ReplicationBehind, Summary: summary}
		view := incidents.IncidentView(alarm.Incident{Alarms: []alarm.Alarm{{Problem: observation, FirstSeenAt: Noon}}})
		if view.Title != want || strings.Contains(view.Lead.String(), summary[1:]) {
			t.Errorf("got %s\nwant the title %q, and the problem only there", view.FormatText(), want)
		}
	}
}
