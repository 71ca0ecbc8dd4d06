package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/audit"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// newSecondInstance returns another folder with the same databases and workspace, and with more settings.
func (i *installation) newSecondInstance(settings string) *installation {
	second := *i
	second.dir = i.t.TempDir()
	second.httpAddress = fmt.Sprintf("127.0.0.1:%d", clustertest.FreePort(i.t))
	testkit.FailOnError(i.t, os.CopyFS(second.dir, os.DirFS(i.dir)))
	second.writeFile("dbbot.yml", strings.Replace(i.readConfig(), i.httpAddress, second.httpAddress, 1)+settings)
	return &second
}

func (i *installation) readConfig() string {
	text, err := os.ReadFile(filepath.Join(i.dir, "dbbot.yml"))
	testkit.FailOnError(i.t, err)
	return string(text)
}

func (i *installation) waitForState(what, conditionSQL string) {
	i.t.Helper()
	clustertest.WaitUntil(i.t, what, func() bool {
		return clustertest.QueryText(i.t, i.stateURL, "SELECT EXISTS (SELECT FROM "+conditionSQL+")::text") == "true"
	})
}

func TestLastReleaseAndThisVersionShareTicksAnAlarmAndABackup(t *testing.T) {
	t.Parallel()
	release := lastRelease(t)
	var heartbeats atomic.Int32
	monitor := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { heartbeats.Add(1) }))
	defer monitor.Close()

	older := newInstallation(t)
	schedule := fmt.Sprintf("backup: {schedule: '0 %d * * *', ", time.Now().UTC().Add(-6*time.Hour).Hour())
	older.writeFile("dbbot.yml", strings.Replace(older.readConfig(), "backup: {", schedule, 1))

	// The older instance ticks less often, so that the newer one is sure to get a turn.
	newer := older.newSecondInstance("check_every: 1s\nheartbeat_url: " + monitor.URL + "/ping\n")
	older.writeFile("dbbot.yml", older.readConfig()+"check_every: 2s\n")

	const backdateSQL = "UPDATE dbbot.schedules SET since = since - interval '3 days' WHERE key = "
	const ageAlarmSQL = "dbbot.audit WHERE detail LIKE '%backup_age%' AND event = '" + audit.AlarmRaised + "'"
	older.serve(release, func() {
		older.waitForState("the first tick", "dbbot.schedules WHERE key = 'age shop'")
		clustertest.Exec(t, older.stateURL, backdateSQL+"'age shop'")
		older.waitForState("the alarm", ageAlarmSQL)

		newer.serve(thisVersion, func() {
			newer.waitForState("a tick of this version", `dbbot.board WHERE alarms LIKE '%"statuses"%'`)
			if heartbeats.Load() > 0 {
				t.Error("got a heartbeat, want none during the alarm of the older version")
			}

			clustertest.Exec(t, older.stateURL, backdateSQL+"'backup shop'")
			newer.waitForState("the backup", "dbbot.requests WHERE state = 'succeeded'")
			newer.waitForState("the end of the alarm", "dbbot.board WHERE NOT alarms::jsonb @? '$.Open[*].ID'")
		})
		newer.serve(thisVersion, func() {
			clustertest.WaitUntil(t, "a heartbeat", func() bool { return heartbeats.Load() > 0 })
		})
	})

	for _, rows := range []string{"dbbot.requests", ageAlarmSQL} {
		if got := clustertest.QueryText(t, older.stateURL, "SELECT count(*)::text FROM "+rows); got != "1" {
			t.Errorf("%s: %s rows, want 1", rows, got)
		}
	}
	older.run(release, "audit", "verify")
}
