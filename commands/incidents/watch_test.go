package incidents_test

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/endpoint"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/problem"
)

type fakeAlarms alarm.State

func (f fakeAlarms) ReadAlarmState(context.Context) (alarm.State, error) { return alarm.State(f), nil }

// /db watch shows databases with an alarm first. It has the buttons of each incident once, for people who may press them.
func TestWatchListsAlarmsFirstWithPermittedButtons(t *testing.T) {
	at := time.Date(2026, 11, 23, 3, 0, 0, 0, time.UTC)
	down := func(database string) alarm.Alarm {
		return alarm.Alarm{
			FirstSeenAt: at,
			Problem: problem.Problem{
				Database: database, Kind: problem.Unreachable, Summary: database + " does not answer",
			},
		}
	}
	var targets []ops.Target
	for _, name := range []string{"billing", "orders", "reporting"} {
		targets = append(targets, ops.Target{Database: name, Environment: "production"})
	}
	call, err := AllCommands(Tools{Targets: targets, Alarms: fakeAlarms{Open: []alarm.Incident{
		{ID: 1, ButtonToken: "alarm-1", Alarms: []alarm.Alarm{down("orders"), down("reporting")}},
	}}}).ParseLine("watch")
	if err != nil {
		t.Fatal(err)
	}
	for _, may := range []bool{true, false} {
		view, err := call.Answer(t.Context(), command.Asker{CheckPermission: func(ops.Risk, ops.Target) (bool, string) { return may, "" }}, call.Targets)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, part := range view.Parts {
			got = append(got, part.Section.Title)
			for _, b := range part.Section.Buttons {
				got = append(got, b.Name+" "+b.Token)
			}
		}
		want := "orders, reporting, billing"
		if may {
			want = "orders, Acknowledge alarm-1, Snooze 1 h alarm-1, reporting, billing"
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("allowed = %v: got %q, want %s", may, got, want)
		}
	}
}

func TestWatchListsAlarmsThatBelongToNoDatabase(t *testing.T) {
	heartbeat := problem.Task{Name: "heartbeat", Consequence: "An outage of dbbot may go unnoticed"}
	open := problem.Problem{Kind: problem.TaskFailing, Task: heartbeat, Summary: "The monitor answers 500."}
	alarms := fakeAlarms{Open: []alarm.Incident{{Alarms: []alarm.Alarm{{Problem: open, FirstSeenAt: Noon}}}}}

	view := Ask(t, Tools{Targets: ShopTargets, Alarms: alarms}, Ana, "watch")
	got := view.FirstAnswer().FormatText()
	if !strings.HasPrefix(got, "1 alarm on dbbot: warning") || !strings.Contains(got, "The monitor answers 500") {
		t.Errorf("got\n%s\nwant the alarm of the heartbeat", got)
	}
}

// These tests check the alarm conditions of a reading. The tests of ops/status/postgres and cmd/dbbot check that a real server gives
// such readings.
func TestOnlyCriticalReadingsBecomeAlarmProblems(t *testing.T) {
	status := func(modify func(*postgres.Status)) postgres.Status {
		s := postgres.Status{ReportHeader: postgres.ReportHeader{Target: ops.Target{Database: "orders"}, Thresholds: postgres.DefaultThresholds()}}
		s.LatentRisks = HealthyStatus(Orders).LatentRisks
		modify(&s)
		return s
	}
	for name, test := range map[string]struct {
		status postgres.Status
		want   string
	}{
		"no problem": {status(func(*postgres.Status) {}), ""},
		"wraparound": {status(func(s *postgres.Status) { s.Wraparound.Value.XIDAge = 1_700_000_000 }), "transaction_ids: 79% of the transaction ids are used. At 100%, PostgreSQL refuses writes"},
		"lag": {status(func(s *postgres.Status) {
			s.Replication.Value.Replicas = []postgres.Replica{{Name: "b", ReplayLag: ops.Duration(2 * time.Minute)}}
		}), "replication: replica b is 2 min behind"},
		"only a warning": {status(func(s *postgres.Status) { s.Wraparound.Value.XIDAge = 1_200_000_000 }), ""},
		"unfinished migration of Supabase": {status(func(s *postgres.Status) {
			s.MigrationHistory.Value = planner.History{Tool: planner.Supabase, Rows: []planner.HistoryRow{{Version: "20240102000000"}, {Version: "20240103000000", Name: "20240103000000_c", Dirty: true}}}
		}), "migration: migration 20240103000000_c is unfinished, and no other migrations run until this is fixed"},
	} {
		var got []string
		for _, s := range bareTools.ObserveStatus(test.status) {
			if s.Summary != "" {
				got = append(got, string(s.Kind)+": "+s.Summary)
			}
		}
		if strings.Join(got, "; ") != test.want {
			t.Errorf("%s: problems = %q, want %q", name, got, test.want)
		}
	}
	all := len(bareTools.ObserveStatus(status(func(*postgres.Status) {})))
	got := bareTools.ObserveStatus(
		status(func(s *postgres.Status) { s.Wraparound.Fault = &ops.Error{Message: "not read"} }),
	)
	if len(got) != all-1 {
		t.Errorf("with an unread value: observations = %+v, want %d", got, all-1)
	}
	hidden := status(func(s *postgres.Status) {
		s.Activity.Value.Hidden, s.Connections.Value.Hidden, s.Replication.Value.Hidden = 3, 3, 1
	})
	if got := bareTools.ObserveStatus(hidden); len(got) != all {
		t.Errorf("with hidden sessions: observations = %+v, want %d", got, all)
	}
	got = bareTools.ObserveStatus(postgres.Status{ReportHeader: postgres.ReportHeader{Down: &ops.Error{}}})
	if got != nil {
		t.Errorf("database is down: observations = %+v, want none", got)
	}
}

// One failing health endpoint is enough for an alarm. An endpoint with an unknown state raises none.
func TestFailingHealthEndpointBecomesAlarmProblem(t *testing.T) {
	status := http.StatusOK
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
	defer server.Close()
	for _, test := range []struct {
		status      int
		seen, wrong bool
	}{{http.StatusOK, true, false}, {http.StatusServiceUnavailable, true, true}, {http.StatusUnauthorized, false, false}} {
		status = test.status
		answers := FakeEndpoints{"orders": endpoint.NewChecker().CheckAll(t.Context(), []string{server.URL})}
		s, seen := WithEndpoints(Tools{}, answers).ObserveAppEndpoints(t.Context(), Orders)
		const want = "customers cannot use the application: its health endpoint answers 503 in"
		if seen != test.seen || s.IsOpen() != test.wrong || test.wrong && !strings.HasPrefix(s.Summary, want) {
			t.Errorf("status %d: got %+v, %v, want observed %v, problem %v", test.status, s, seen, test.seen, test.wrong)
		}
	}
}

func TestAlarmSaysThatCustomersCannotUseFeaturesButNotServices(t *testing.T) {
	for components, want := range map[string]string{
		"checkout":          "customers cannot use checkout:",
		"database checkout": "customers cannot use checkout:",
		"database":          "customers cannot use the application, because its database fails:",
		"DB Redis":          "customers cannot use the application, because its DB and Redis fail:",
	} {
		failing := HealthyEndpoint()
		failing.Health.Severity = ops.Critical
		failing.Components = ops.Map(strings.Fields(components), func(name string) endpoint.Component {
			return endpoint.Component{Name: name, Severity: ops.Critical}
		})

		tools := WithEndpoints(Tools{}, FakeEndpoints{"orders": {failing}})
		if got, _ := tools.ObserveAppEndpoints(t.Context(), Orders); !strings.HasPrefix(got.Summary, want) {
			t.Errorf("%s: problem = %q, want %q", components, got.Summary, want)
		}
	}
}

// Older versions stored only the problem, the fix and a suggestion.
func TestAlarmStoredByOlderVersionIsShownAndEnds(t *testing.T) {
	const stored = `{"Last":4,"Open":[{"ID":4,"Channel":"C0OPS","Token":"alarm-1","Began":"2026-11-22T11:00:00Z",
		"Drawn":"2026-11-22T11:00:00Z","Alarms":[{"Database":"orders","What":"connections","Wrong":"95 of 97 usable connections are in use",
		"Fix":"End idle sessions.","Told":"95 of 97 usable connections are in use","Since":"2026-11-22T11:00:00Z"}]}]}`
	recorder := alarmRecorder{now: Noon}
	if err := json.Unmarshal([]byte(stored), &recorder.state); err != nil {
		t.Fatal(err)
	}

	text := incidents.IncidentView(recorder.state.Open[0]).FormatText()
	for _, want := range []string{"Connections are running out on orders", "95 of 97 usable", "End idle sessions."} {
		if !strings.Contains(text, want) {
			t.Errorf("got %s\nwant %q", text, want)
		}
	}

	recorder.check(HealthyStatus(Orders), 3)
	if len(recorder.state.Open) != 0 {
		t.Errorf("open incidents = %+v, want none", recorder.state.Open)
	}
}

func TestResetOfStagingRaisesNoAlarm(t *testing.T) {
	for _, isProduction := range []bool{true, false} {
		got := incidents.HasRule(command.Database{IsProduction: isProduction}, problem.DataWiped)
		if got != isProduction {
			t.Errorf("production = %t: has the rule = %t", isProduction, got)
		}
	}
}
