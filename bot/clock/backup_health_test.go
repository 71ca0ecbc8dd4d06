package clock

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/problem"
	"github.com/dbbot/dbbot/ops/testkit"
)

// nights has the verification of each night's backup, the last night first. nil stands for no backup.
type nights []*backup.Verification

var (
	restored     = &backup.Verification{Method: backup.VerifyByRestoring}
	onlyRead     = &backup.Verification{Method: backup.VerifyByReading}
	noRoom       = &backup.Verification{Method: backup.VerifyByReading, NotRestoredReason: "The disk is too small."}
	onlyChecksum = &backup.Verification{Method: backup.VerifyByChecksum}
	atTerminal   = &backup.Verification{Method: backup.VerifyByRestoring, By: "terminal"}
	damaged      = &backup.Verification{Method: backup.VerifyByRestoring, Problems: []string{"It is cut."}}
)

const noNight = -1

type backupHealthCase struct {
	nights   nights
	verify   string // the setting
	lacksKey bool

	// What the status, the list and the weekly message say.
	severity ops.Severity
	words    string

	weeklyFigure  string
	verifiedNight int // the index in nights of the backup that the metric shows
	alarms        []problem.Kind
	stopsBeat     bool
}

var backupHealthCases = map[string]backupHealthCase{
	"verify: each": {
		nights: nights{restored, restored}, verify: "each", severity: ops.OK, weeklyFigure: "2 of 2 verified",
	},
	"verify: weekly": {
		nights: nights{onlyRead, onlyRead, onlyRead, restored}, verify: "weekly",
		severity: ops.OK, weeklyFigure: "1 of 4 verified (3 read, not restored)",
	},
	"verify: never": {
		nights: nights{onlyRead, onlyRead}, verify: "never", severity: ops.OK,
		weeklyFigure: "0 of 2 verified (2 read, not restored)",
	},
	"no room for a test restore": {
		nights: nights{noRoom, noRoom, restored}, verify: "each", severity: ops.OK,
		weeklyFigure: "1 of 3 verified (2 read, not restored)",
	},
	"offline key": {
		nights: nights{onlyChecksum, onlyChecksum}, lacksKey: true,
		severity: ops.Warning, words: "dbbot has no key", weeklyFigure: "0 of 2 verified", verifiedNight: noNight,
	},
	"offline key that somebody has tested": {
		nights: nights{onlyChecksum, onlyChecksum, atTerminal}, lacksKey: true,
		severity: ops.Warning, words: "dbbot has no key", weeklyFigure: "1 of 3 verified", verifiedNight: 2,
	},
	"offline key, and backups have stopped": {
		nights: nights{nil, nil, onlyChecksum}, lacksKey: true,
		severity: ops.Warning, words: "1 day 2 h", weeklyFigure: "0 of 1 verified", verifiedNight: noNight,
		alarms: []problem.Kind{problem.BackupTooOld}, stopsBeat: true,
	},
	"key lost today": {
		nights: nights{restored}, lacksKey: true,
		severity: ops.Warning, words: "no longer has the key", weeklyFigure: "1 of 1 verified",
		alarms: []problem.Kind{problem.BackupKeyLost},
	},
	"key lost two days ago": {
		nights: nights{onlyChecksum, onlyChecksum, restored}, lacksKey: true,
		severity: ops.Warning, words: "no longer has the key", weeklyFigure: "1 of 3 verified", verifiedNight: 2,
		alarms: []problem.Kind{problem.BackupKeyLost},
	},
	"key is back": {
		nights:   nights{onlyChecksum, onlyChecksum, restored},
		severity: ops.Warning, words: "only its checksum", weeklyFigure: "1 of 3 verified", verifiedNight: 2,
	},
	"failed verification": {
		nights:   nights{damaged, restored},
		severity: ops.Critical, words: "failed verification", weeklyFigure: "1 of 2 verified", verifiedNight: 1,
		alarms: []problem.Kind{problem.BackupTooOld}, stopsBeat: true,
	},
	"failed verification the night before": {
		nights: nights{restored, damaged}, severity: ops.OK, weeklyFigure: "1 of 2 verified",
	},
	"too old": {
		nights:   nights{nil, nil, restored},
		severity: ops.Warning, words: "1 day 2 h", weeklyFigure: "1 of 1 verified", verifiedNight: 2,
		alarms: []problem.Kind{problem.BackupTooOld}, stopsBeat: true,
	},
	"no backup": {
		severity: ops.Critical, words: "no verified backup", weeklyFigure: "none", verifiedNight: noNight,
		alarms: []problem.Kind{problem.BackupTooOld}, stopsBeat: true,
	},
}

func TestStatusListAlarmWeeklyMessageMetricAndHeartbeatAgreeOnBackups(t *testing.T) {
	for name, tt := range backupHealthCases {
		t.Run(name, func(t *testing.T) {
			tt.checkAnswers(t)
			synctest.Test(t, tt.checkBackgroundWork)
		})
	}
}

func (bhc backupHealthCase) buildRules() *command.BackupRules {
	rules := commandtest.OrdersBackupRules()
	rules.Schedule = ""
	rules.HasKey = !bhc.lacksKey
	rules.VerifyPolicy = bhc.verify
	return rules
}

func (bhc backupHealthCase) listBackups() (stored []backup.Backup) {
	for daysAgo, verification := range bhc.nights {
		if verification != nil {
			stored = append(stored, commandtest.BackupDaysAgo(daysAgo, verification))
		}
	}
	return stored
}

func (bhc backupHealthCase) checkAnswers(t *testing.T) {
	contents := service.StoreContents{Backups: bhc.listBackups(), ReadAt: commandtest.BackupsReadAt}
	tools := wiredtest.StatusTools(t)
	tools.Targets = []ops.Target{commandtest.Orders}
	tools.SetStatus(commandtest.FakeStatus{"orders": commandtest.HealthyStatus(commandtest.Orders)})
	tools.Databases = map[string]command.Database{"orders": {Backups: bhc.buildRules()}}
	tools.BackupReader = commandtest.FakeBackupStore{Contents: contents}

	for _, question := range []string{"status orders", "backup list orders"} {
		view := commandtest.Ask(t, tools, commandtest.Ana, question)
		text := view.FirstAnswer().FormatText()
		if view.Severity != bhc.severity || view.FirstAnswer().Severity != bhc.severity {
			t.Errorf("%s: want %s, got %s in the details of\n%s", question, bhc.severity, view.Severity, text)
		}
		if !strings.Contains(text, bhc.words) {
			t.Errorf("%s: want %q in\n%s", question, bhc.words, text)
		}
	}
}

func (bhc backupHealthCase) checkBackgroundWork(t *testing.T) {
	mondays, err := backup.ParseSchedule("0 9 * * 1", time.UTC)
	testkit.FailOnError(t, err)
	n := newSchedulerFixture(t, func(d *BackupSettings) {
		d.Schedule = nil
		d.DigestSchedule = &mondays
		d.OnlyFailures = true
		d.Rules = *bhc.buildRules()
	})
	n.Heartbeat = newWorkingHeartbeat()

	const runsSince = 48 * time.Hour
	n.now = commandtest.BackupsReadAt.Add(-runsSince)
	n.advanceAndTick(t, 0)
	n.storedBackups = bhc.listBackups()
	messages := n.advanceAndTick(t, runsSince)

	bhc.checkWeeklyMessage(t, messages)

	kinds := ops.Map(n.alarms.OpenAlarms("orders"), func(a alarm.Alarm) problem.Kind { return a.Kind })
	if !slices.Equal(kinds, bhc.alarms) {
		t.Errorf("alarms = %v, want %v", kinds, bhc.alarms)
	}
	if isPosted := strings.Contains(messages, "Detected"); isPosted != (len(bhc.alarms) > 0) {
		t.Errorf("want the alarms %v in the channel, got\n%s", bhc.alarms, messages)
	}

	var wantMetric int64
	if bhc.verifiedNight != noNight {
		wantMetric = commandtest.BackupDaysAgo(bhc.verifiedNight, nil).Started.Unix()
	}
	if got := int64(testutil.ToFloat64(n.gauges.backupVerifiedAt.WithLabelValues("orders"))); got != wantMetric {
		t.Errorf("metric = %d, want %d", got, wantMetric)
	}

	if count := n.countHeartbeats(t); (count == 0) != bhc.stopsBeat {
		t.Errorf("%d heartbeats, want them to stop: %t", count, bhc.stopsBeat)
	}
}

func (bhc backupHealthCase) checkWeeklyMessage(t *testing.T, messages string) {
	title := "1 thing to do: "
	if bhc.severity == ops.OK {
		title = "nothing to do: "
	}

	_, weekly, _ := strings.Cut(messages, "Last week: ")
	weekly, _, _ = strings.Cut(weekly, "C0ORDERS")
	for _, want := range []string{title + bhc.severity.String(), bhc.words, "Backups " + bhc.weeklyFigure} {
		if !strings.Contains(weekly, want) {
			t.Errorf("weekly message: want %q in\n%s", want, messages)
		}
	}
}
