package incidents_test

import (
	"strings"
	"testing"
	"time"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/problem"
)

func failArchiving(s *postgres.Status) {
	s.LatentRisks.Archiver.Value = postgres.Archiver{On: true, Failing: true}
}

func turnOffAutovacuum(s *postgres.Status) { s.LatentRisks.Autovacuum.Value.On = false }

func TestEachCriticalFindingRaisesOneAlarmUntilItsRepair(t *testing.T) {
	for want, test := range map[string]struct {
		change func(*postgres.Status)
		kind   problem.Kind
	}{
		"no WAL has ever reached the archive": {failArchiving, problem.CriticalFinding},
		"Autovacuum":                          {turnOffAutovacuum, problem.CriticalFinding},
		"syntax error": {func(s *postgres.Status) {
			s.LatentRisks.Defects.Value.InvalidSettingLines = []postgres.SettingLine{{Error: new("syntax error")}}
		}, problem.CriticalFinding},
		"fsync": {func(s *postgres.Status) { s.LatentRisks.Settings.Value.Durable = false }, problem.UnsafeSetup},
		"has crashed": {
			func(s *postgres.Status) { s.Server.Value.SinceCrash = 20 * Seconds }, problem.ServerCrashed,
		},
		"read-only": {
			func(s *postgres.Status) { s.LatentRisks.Logins.Value = readOnlyLogins("server") },
			problem.StatementsFailing,
		},
		"left open": {func(s *postgres.Status) {
			age := ops.Duration(2 * time.Hour)
			idle := []postgres.Session{{PID: 7, State: "idle in transaction", StateAge: age, TransactionAge: age}}
			s.Activity.Value.LongestIdle, s.Activity.Value.LongestTransactions = idle, idle
		}, problem.IdleInTransaction},
	} {
		healthy := HealthyStatus(Orders)
		healthy.LatentRisks.Defects.Value.InvalidSettingLines = []postgres.SettingLine{}
		status := healthy
		test.change(&status)

		recorder := alarmRecorder{now: Noon}
		recorder.check(status, 5)
		open := recorder.state.OpenAlarms("orders")
		isOneAlarm := len(open) == 1 && open[0].Kind == test.kind && len(recorder.messages) == 1
		if !isOneAlarm || !strings.Contains(recorder.messages[0], want) {
			t.Errorf("%s: got %+v and %q, want one alarm of the kind %s", want, open, recorder.messages, test.kind)
		}

		recorder.check(healthy, 3)
		if open := recorder.state.OpenAlarms("orders"); len(open) > 0 {
			t.Errorf("%s: alarms after the repair = %+v, want none", want, open)
		}
	}
}

func TestOldCriticalFindingHidesNoNewOne(t *testing.T) {
	recorder := alarmRecorder{now: Noon}
	status := HealthyStatus(Orders)
	turnOffAutovacuum(&status)
	recorder.check(status, 20)
	failArchiving(&status)
	recorder.check(status, 2)
	if open := recorder.state.Open; len(open) != 2 {
		t.Fatalf("incidents = %+v, want one for each finding", open)
	}

	status = HealthyStatus(Orders)
	status.LatentRisks.Archiver.Fault = &ops.Error{Message: "not read in time"}
	recorder.check(status, 5)
	open := recorder.state.OpenAlarms("orders")
	if len(open) != 1 || open[0].Topic != "archiving" || open[0].GoodSince != nil {
		t.Errorf("alarms = %+v, want only the one whose topic was not read", open)
	}
}

func TestShortFailureAndSettingOfCommandLineRaiseNoAlarm(t *testing.T) {
	recorder := alarmRecorder{now: Noon}
	status := HealthyStatus(Orders)
	failArchiving(&status)
	recorder.check(status, 1)

	status = HealthyStatus(Orders)
	turnOffAutovacuum(&status)
	status.LatentRisks.Settings.Value.CommandLineSettings = []string{"autovacuum"}
	recorder.check(status, 5)
	if len(recorder.messages) > 0 {
		t.Errorf("messages = %q, want none", recorder.messages)
	}
}
