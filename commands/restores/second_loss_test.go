package restores_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/loss"
	"github.com/dbbot/dbbot/ops/status/alarm"
	"github.com/dbbot/dbbot/ops/status/problem"
)

func TestRestoreOffersTheBackupBeforeEachOpenLoss(t *testing.T) {
	contents, _ := backupsAfterLoss()
	var alarms []alarm.Alarm
	for i, table := range map[int]string{1: "Order", 2: "Poll"} {
		kept := &contents.Backups[i]
		lost := []loss.LostTable{{Name: loss.TableName("public." + table)}}
		kept.KeepReason = &backup.KeepReason{By: ops.DbbotUser, LostTables: lost}

		wipe := problem.Problem{Database: "orders", Kind: problem.DataWiped, Summary: "Rows are gone"}
		wipe.Since = kept.Started.Add(time.Hour)
		wipe.EmptiedTables = []string{`public."` + table + `"`}
		if table == "Order" { // an older version has found the other loss
			wipe.LossFoundAt = wipe.Since.Add(time.Minute)
		}
		alarms = append(alarms, alarm.Alarm{Problem: wipe})
	}

	tools := BackupTools(contents)
	tools.Alarms = FakeRecords{Alarms: alarm.State{Open: []alarm.Incident{{Alarms: alarms}}}}
	view := Ask(t, tools, Ana, "restore orders").FirstAnswer()

	isOffer := func(b answer.Button) bool { return b.Name == command.ViewPastDataButtonName }
	offers := ops.Filter(listButtons(view), isOffer)
	if len(offers) != 2 {
		t.Fatalf("offers = %+v, want one for each loss", offers)
	}
	for i, table := range []string{"Order", "Poll"} {
		if got := command.FormatCall(offers[i].Call); !strings.Contains(got, string(contents.Backups[i+1].ID)) {
			t.Errorf("offer for %s = %q, want %s", table, got, contents.Backups[i+1].ID)
		}
		if !strings.Contains(view.FormatText(), "for the loss of "+table) {
			t.Errorf("want the loss of %s in:\n%s", table, view.FormatText())
		}
	}
}
