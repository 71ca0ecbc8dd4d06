package incidents_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/incidents"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// alarmRecorder checks one database once a minute, and keeps the texts of the messages.
type alarmRecorder struct {
	state    alarm.State
	now      time.Time
	messages []string
	tasks    []alarm.TaskResult
}

func (ar *alarmRecorder) check(status postgres.Status, minutes int) {
	for range minutes {
		ar.now = ar.now.Add(time.Minute)
		evaluation := ar.state.Evaluate(alarm.CheckResult{
			Observations: bareTools.ObserveStatus(status),
			IsWatched:    func(string, problem.Kind) bool { return true },
			ChannelOf:    func(string) string { return "C0OPS" }, NewToken: func() string { return "token" },
			TaskResults: ar.tasks,
		}, ar.now)
		ar.state = evaluation.State
		for _, update := range evaluation.Updates {
			ar.record(update)
		}
	}
}

func (ar *alarmRecorder) record(update alarm.IncidentUpdate) {
	isSilent := update.Kind == alarm.IncidentBegan || update.Kind == alarm.IncidentChanged
	if isSilent || update.Kind == alarm.IncidentEnded {
		ar.messages = append(ar.messages, "=== message\n"+incidents.IncidentView(update.Incident).FormatText()+"\n")
	}
	if !isSilent {
		ar.messages = append(ar.messages, "=== reply\n"+incidents.IncidentUpdateView(update, ar.now).FormatText()+"\n")
	}
}

func TestAlarmMessagesOfEveryStateMatchGoldenFile(t *testing.T) {
	recorder := alarmRecorder{now: Noon}
	overloaded := OverloadedStatus(Orders)
	recorder.check(overloaded, 2)

	state, update, _ := recorder.state.Acknowledge("token", alarm.Response{Who: ops.PersonID{User: "U0LEE"}, At: recorder.now})
	recorder.state = state
	recorder.record(update)

	overloaded.LatentRisks.Logins.Value = readOnlyLogins("database")
	recorder.check(overloaded, 11)

	healthy := HealthyStatus(Orders)
	healthy.Load.IsMeasured = true
	recorder.check(healthy, 3)
	ExpectGolden(t, "alarm_states.golden", strings.Join(recorder.messages, "\n"))
}

func TestOnlyFindingsThatStopCustomersRaiseGeneralAlarm(t *testing.T) {
	orders := postgres.NameList{Count: 1, First: []string{"orders"}}
	used := postgres.LaggingSequences{FixableNames: postgres.FixableNames{NameList: orders}, IsAnyUsed: true}
	for name, test := range map[string]struct {
		change func(*postgres.LatentRisks)
		want   string
	}{
		"read-only server": {
			func(r *postgres.LatentRisks) { r.Logins.Value = readOnlyLogins("server") },
			"the server is set to read-only",
		},
		"published table": {
			func(r *postgres.LatentRisks) { r.Defects.Value.PublishedWithoutKey = orders },
			"UPDATE and DELETE fail for orders",
		},
		"sequence is behind":  {func(r *postgres.LatentRisks) { r.NextIDs.Value = used }, ""},
		"seeded table":        {func(r *postgres.LatentRisks) { r.NextIDs.Value.NameList = orders }, ""},
		"no partition":        {func(r *postgres.LatentRisks) { r.NextPartitions.Value = missingPartition(true) }, "events has no partition"},
		"no partition needed": {func(r *postgres.LatentRisks) { r.NextPartitions.Value = missingPartition(false) }, ""},
		"broken configuration file": {func(r *postgres.LatentRisks) {
			r.Defects.Value.InvalidSettingLines = []postgres.SettingLine{{Error: new("syntax error")}}
		}, ""},
	} {
		status := HealthyStatus(Orders)
		test.change(&status.LatentRisks)
		observations := bareTools.ObserveStatus(status)

		i := slices.IndexFunc(observations, func(o problem.Problem) bool { return o.Kind == problem.StatementsFailing })
		if got := observations[i].Summary; !strings.Contains(got, test.want) || (got == "") != (test.want == "") {
			t.Errorf("%s: problem = %q, want %q", name, got, test.want)
		}
	}
}

func readOnlyLogins(level string) postgres.Logins {
	settings := map[string]postgres.LoginSetting{postgres.ReadOnlySetting: {Value: "on", Level: level}}
	return postgres.Logins{Database: "orders", Roles: []postgres.Login{{Name: "app", Settings: settings}}}
}

func missingPartition(isNeededNow bool) []postgres.MissingPartition {
	return []postgres.MissingPartition{{Name: "events", IsCritical: isNeededNow}}
}

func TestRefusedLoginJoinsTheAlarmOfALockedRole(t *testing.T) {
	for name, test := range map[string]struct {
		logins        postgres.Logins
		wantIncidents int
	}{
		"NOLOGIN":          {postgres.Logins{Roles: []postgres.Login{{LacksLogin: true}}}, 1},
		"expired password": {postgres.Logins{Roles: []postgres.Login{{IsExpired: true}}}, 1},
		"no CONNECT":       {postgres.Logins{Roles: []postgres.Login{{LacksConnect: true}}}, 1},
		"another cause":    {readOnlyLogins("database"), 2},
	} {
		refusal := alarm.TaskResult{
			Task: problem.Task{Name: "drift", Database: "orders"}, Problem: "Refused.", Topic: problem.LoginTopic,
		}
		recorder := alarmRecorder{now: Noon, tasks: []alarm.TaskResult{refusal}}
		status := HealthyStatus(Orders)
		status.LatentRisks.Logins.Value = test.logins
		recorder.check(status, 5)

		if open := recorder.state.Open; len(open) != test.wantIncidents || len(recorder.state.OpenAlarms("orders")) != 2 {
			t.Errorf("%s: incidents = %+v, want %d with both alarms", name, open, test.wantIncidents)
		}
	}
}

func TestAlarmStaysOpenWhileItsTopicIsUnread(t *testing.T) {
	recorder := alarmRecorder{now: Noon}
	status := HealthyStatus(Orders)
	status.LatentRisks.Logins.Value = readOnlyLogins("database")
	recorder.check(status, 1)

	status.LatentRisks.Logins = postgres.Reading[postgres.Logins]{Fault: &ops.Error{Message: "not read in time"}}
	recorder.check(status, 5)
	if open := recorder.state.OpenAlarms("orders"); len(open) != 1 || open[0].GoodSince != nil {
		t.Errorf("alarms while the topic is unread = %+v, want an active one", open)
	}

	status = HealthyStatus(Orders)
	status.Statements.Fault = &ops.Error{Message: "no permission"}
	recorder.check(status, 3)
	if open := recorder.state.OpenAlarms("orders"); len(open) != 0 {
		t.Errorf("alarms while another topic is unread = %+v, want none", open)
	}
}

func TestEndedAlarmCountsTheTimeBeforeItsDetection(t *testing.T) {
	status := postgres.Status{ReportHeader: postgres.ReportHeader{Target: Orders, Thresholds: postgres.DefaultThresholds()}}
	status.At = Noon
	status.Activity.Value.LongestIdle = []postgres.Session{{StateAge: 300 * Seconds}}

	var state alarm.State
	for _, now := range []time.Time{Noon, Noon.Add(time.Minute)} {
		state = state.Evaluate(alarm.CheckResult{
			Observations: bareTools.ObserveStatus(status),
			IsWatched:    func(_ string, c problem.Kind) bool { return c == problem.IdleInTransaction },
			ChannelOf:    func(string) string { return "C0" }, NewToken: func() string { return "" },
		}, now).State
		status.Activity.Value.LongestIdle = nil
	}

	if text := incidents.IncidentView(state.Open[0]).FormatText(); !strings.Contains(text, "left open for 6 min") {
		t.Errorf("message = %s, want 6 min", text)
	}
}
