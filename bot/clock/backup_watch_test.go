package clock

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/problems"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// newVerifiedBackup returns a verified backup of the given time.
func newVerifiedBackup(at time.Time, edits ...func(*backup.Backup)) backup.Backup {
	b := backup.Backup{Manifest: backup.Manifest{
		ID: backup.ID(at.Format("orders-20060102-150405")), Started: at, Finished: at.Add(time.Minute), Archive: backup.File{Size: 100 << 20},
		Contents: backup.Inventory{Tables: []backup.Table{{Schema: "public", Name: "orders", Rows: 1000}}},
	}, LastVerification: &backup.Verification{At: at, Method: backup.VerifyByRestoring}}
	for _, edit := range edits {
		edit(&b)
	}
	return b
}

// dbbot posts once when the newest verified backup becomes too old, and once when there is a newer one.
func TestOldVerifiedBackupRaisesAlarmUntilNewerOneIsVerified(t *testing.T) {
	n := newSchedulerFixture(t, func(d *BackupSettings) { d.Schedule = nil; d.Rules.MaxAge = 26 * time.Hour })
	n.storedBackups = []backup.Backup{newVerifiedBackup(n.now)}
	if messages := n.advanceAndTick(t, 26*time.Hour); messages != "" {
		t.Errorf("messages before the limit = %s, want none", messages)
	}
	want := "C0ORDERS: orders has no recent verified backup: critical / The latest verified backup of orders is 1 day 2 h old. The limit is 1 day 2 h. Detected 2026-11-24 02:31:00 UTC. / orders · production"
	if messages := n.advanceAndTick(t, minute); messages != want {
		t.Errorf("messages = %s\nwant\n%s", messages, want)
	}
	n.storedBackups = append([]backup.Backup{newVerifiedBackup(n.now, func(b *backup.Backup) { b.LastVerification = nil })}, n.storedBackups...)
	if messages := n.advanceAndTick(t, minute); messages != "" {
		t.Errorf("messages after an unverified backup = %s, want none", messages)
	}
	n.storedBackups[0].LastVerification = &backup.Verification{}
	want = "C0ORDERS, update: This alarm on orders is resolved: OK / There was no recent verified backup for 2 min, until 2026-11-24 02:33:00 UTC. / The alarm said: “The latest verified backup of orders is 1 day 2 h old. The limit is 1 day 2 h.”\norders · production"
	if messages := n.advanceAndTick(t, minute); messages != want {
		t.Errorf("messages after a verified backup = %s\nwant\n%s", messages, want)
	}
	if messages := n.advanceAndTick(t, minute); messages != "" {
		t.Errorf("messages after the end = %s, want none", messages)
	}
}

// If there never was a backup, the limit counts from the first check.
func TestMissingBackupRaisesAlarmAfterMaxAgeFromFirstCheck(t *testing.T) {
	n := newSchedulerFixture(t, func(d *BackupSettings) { d.Schedule = nil; d.Rules.MaxAge = time.Hour })
	n.advanceAndTick(t, 0)
	if messages := n.advanceAndTick(t, time.Hour); messages != "" {
		t.Errorf("messages before the limit = %s, want none", messages)
	}
	if messages := n.advanceAndTick(t, minute); !strings.HasPrefix(messages, "C0ORDERS: orders has no recent verified backup: critical / There is no verified backup of orders. Detected ") {
		t.Errorf("messages = %s, want that there is no verified backup", messages)
	}
}

func TestUnusuallySmallBackupRaisesWarningUntilNextNormalOne(t *testing.T) {
	n := newSchedulerFixture(t, func(d *BackupSettings) { d.Schedule = nil })
	for night := range 4 {
		n.storedBackups = append(n.storedBackups, newVerifiedBackup(n.now.AddDate(0, 0, -night)))
	}
	if messages := n.advanceAndTick(t, 0); messages != "" {
		t.Errorf("messages = %s, want none", messages)
	}
	n.storedBackups[0].Archive.Size = 1 << 20
	want := "C0ORDERS: The latest backup of orders is unusual: warning / The latest backup of orders is unusual. It is much smaller than usual: 1% of the median of the 3 before it. Until backups are normal again, none is deleted automatically. Detected "
	if messages := n.advanceAndTick(t, minute); !strings.HasPrefix(messages, want) {
		t.Errorf("messages = %s\nwant\n%s", messages, want)
	}
	n.storedBackups = append([]backup.Backup{newVerifiedBackup(n.now)}, n.storedBackups...)
	if messages := n.advanceAndTick(t, minute); !strings.HasPrefix(messages, "C0ORDERS, update: This alarm on orders is resolved: OK / The latest backup was unusual for ") {
		t.Errorf("messages = %s, want that the alarm is resolved", messages)
	}
}

// The alarm about missing data stays open as long as dbbot keeps an old backup because of it. The same holds for a wrong clock.
func TestBackupKeptForLostRowsOrWrongClockRaisesAlarm(t *testing.T) {
	n := newSchedulerFixture(t, func(d *BackupSettings) { d.Schedule = nil })
	empty := func(b *backup.Backup) { b.Contents.Tables[0].Rows = 0 }
	for night := range 9 {
		n.storedBackups = append(n.storedBackups, newVerifiedBackup(n.now.AddDate(0, 0, -night), empty))
	}
	n.storedBackups = append(n.storedBackups, newVerifiedBackup(n.now.AddDate(0, 0, -9), func(b *backup.Backup) {
		b.KeepReason = &backup.KeepReason{By: ops.DbbotUser, Why: "newer backups lack public.orders (0, and 1000 before)"}
	}))
	want := "Data of orders may be lost: warning / The table orders went from 1,000 rows to 0. " +
		"dbbot keeps the backup from "
	if messages := n.advanceAndTick(t, 0) + n.advanceAndTick(t, minute); !strings.Contains(messages, want) {
		t.Errorf("messages = %s\nwant\n%s", messages, want)
	}
	n.storedBackups[9].KeepReason, n.storedBackups[5].Started = nil, n.now.AddDate(0, 1, 0)
	if messages := n.advanceAndTick(t, minute) + n.advanceAndTick(t, minute); !strings.Contains(messages, "A clock was wrong: "+string(n.storedBackups[5].ID)+" has a later date than "+string(n.storedBackups[4].ID)) {
		t.Errorf("messages = %s, want that a clock was wrong", messages)
	}
}

// dbbot warns before the store has no room for the next backup.
func TestNearlyFullBackupStoreRaisesAlarmUntilSpaceIsFree(t *testing.T) {
	full := "Its disk has 2 MB left."
	n := newSchedulerFixture(t, func(d *BackupSettings) {
		d.Schedule = nil
		d.ReadStore = func(context.Context) (service.StoreContents, error) {
			return service.StoreContents{SpaceWarning: full}, nil
		}
	})
	if messages := n.advanceAndTick(t, 0); messages != "" {
		t.Errorf("messages after one check = %s, want none", messages)
	}
	if messages := n.advanceAndTick(t, minute); !strings.Contains(messages, "The backup store of orders will soon be full. Its disk has 2 MB left.") {
		t.Errorf("messages = %s, want that the store will soon be full", messages)
	}
	full = ""
	n.advanceAndTick(t, minute)
	if messages := n.advanceAndTick(t, 2*minute); !strings.Contains(messages, "This alarm on orders is resolved") {
		t.Errorf("messages = %s, want the end of the alarm", messages)
	}
}

// If a store cannot be read, nothing is known about the backups, and dbbot says so after a while.
func TestUnreadableBackupStoreRaisesAlarmAfterTenMinutes(t *testing.T) {
	n := newSchedulerFixture(t, func(d *BackupSettings) { d.Schedule = nil; d.Rules.MaxAge = time.Minute })
	n.advanceAndTick(t, 0)
	n.advanceAndTick(t, 2*minute)
	n.storeErr = &ops.Error{Message: "The bucket is gone."}
	for range 10 {
		if messages := n.advanceAndTick(t, minute); !strings.HasPrefix(messages, " [") {
			t.Errorf("result in the first ten minutes = %s, want an error and no message", messages)
		}
	}
	if messages := n.advanceAndTick(t, minute); !strings.Contains(messages, "The backup store of orders cannot be read: The bucket is gone.") {
		t.Errorf("messages = %s, want that the store cannot be read", messages)
	}
	if open := n.alarms.OpenAlarms("orders"); len(open) != 2 {
		t.Errorf("open alarms = %v, want 2", open)
	}
	n.storeErr, n.storedBackups = nil, []backup.Backup{newVerifiedBackup(n.now)}
	if messages := n.advanceAndTick(t, minute); !strings.Contains(messages, "This alarm on orders is resolved: OK") || len(n.alarms.Open) != 0 {
		t.Errorf("messages = %s, open incidents = %v, want OK and no incident", messages, n.alarms.Open)
	}
}

// If an alarm is turned off, it ends without notifying anybody.
func TestDisabledAlarmEndsWithoutNotification(t *testing.T) {
	n := newSchedulerFixture(t, func(d *BackupSettings) { d.Schedule = nil; d.Rules.MaxAge = minute })
	n.advanceAndTick(t, 0)
	n.advanceAndTick(t, 2*minute)
	if len(n.alarms.Open) != 1 {
		t.Fatalf("open incidents = %v, want 1", n.alarms.Open)
	}
	n.storeErr = errors.New("away")
	if n.advanceAndTick(t, minute); len(n.alarms.Open) != 1 {
		t.Errorf("open incidents while the store is unreadable = %v, want 1", n.alarms.Open)
	}
	n.disabledAlarms = append(n.disabledAlarms, problem.BackupTooOld)
	if messages := n.advanceAndTick(t, 10*minute); !strings.HasPrefix(messages, "C0ORDERS, update: dbbot no longer checks this on orders") || strings.Contains(messages, "thread") || len(n.alarms.Open) != 0 {
		t.Errorf("messages = %s, open incidents = %v, want only an update, and no incident", messages, n.alarms.Open)
	}
}

func TestBackupGaugesShowLastTakenAndLastVerifiedTimes(t *testing.T) {
	n := newSchedulerFixture(t, func(d *BackupSettings) { d.Schedule = nil })
	n.storedBackups = []backup.Backup{newVerifiedBackup(n.now.Add(time.Hour), func(b *backup.Backup) { b.LastVerification = nil }), newVerifiedBackup(n.now)}
	n.advanceAndTick(t, 0)
	if got := testutil.ToFloat64(n.gauges.backupVerifiedAt.WithLabelValues("orders")); got != float64(n.now.Unix()) {
		t.Errorf("time of the last verified backup = %f, want %d", got, n.now.Unix())
	}
	if got := testutil.ToFloat64(n.gauges.backupTakenAt.WithLabelValues("orders")); got != float64(n.now.Add(time.Hour).Unix()) {
		t.Errorf("time of the last backup = %f, want %d", got, n.now.Add(time.Hour).Unix())
	}
}

// dbbot posts the weekly summary once, by its schedule.
func TestWeeklyBackupDigestIsPostedOnceOnSchedule(t *testing.T) {
	n := newSchedulerFixture(t, func(d *BackupSettings) {
		s, err := backup.ParseSchedule("0 9 * * 1", time.UTC)
		if err != nil {
			t.Fatal(err)
		}
		d.DigestSchedule = &s
	})
	n.advanceAndTick(t, 0)
	n.advanceAndTick(t, 91*minute)
	n.finishNewestRequest(t, approval.Failed)
	for night := range 10 {
		n.storedBackups = append(n.storedBackups, newVerifiedBackup(n.now.AddDate(0, 0, -night).Add(-minute)))
	}
	n.storedBackups[2].LastVerification = nil
	failed, _ := n.ListRequests(t.Context(), approval.Filter{})
	records := commandtest.FakeRecords{Failures: failed}
	n.Weekly.Problems = problems.Tools{
		Databases: commandtest.DatabasesWithBackups("orders"), Alarms: records, Failures: records,
	}
	messages := n.advanceAndTick(t, 7*time.Hour) // nine o'clock on a Monday
	for _, want := range []string{
		"C0ORDERS: Last week: 1 thing to do", "The last backup of orders failed. Request #1", "Backups 6 of 7 verified, 1 failed",
		"10 backups stored, 0.98 GB", "next backup 2026-11-24 02:00",
	} {
		if !strings.Contains(messages, want) {
			t.Errorf("digest = %s, want %q in it", messages, want)
		}
	}
	if messages := n.advanceAndTick(t, minute); messages != "" {
		t.Errorf("messages a minute later = %s, want none", messages)
	}
	if messages := n.advanceAndTick(t, 7*24*time.Hour+25*time.Hour); strings.Contains(messages, "Last week") {
		t.Errorf("messages a day too late = %s, want no digest", messages)
	}
}

// The clock may run in another process each time. Together, the processes know how long a store has been unreadable.
func TestInstancesShareHowLongBackupStoreHasBeenUnreadable(t *testing.T) {
	n, other := newSchedulerFixture(t, func(d *BackupSettings) { d.Schedule = nil }), newSchedulerFixture(t, func(d *BackupSettings) { d.Schedule = nil })
	other.StateDB = n.StateDB
	n.storeErr = &ops.Error{Message: "The bucket is gone."}
	other.storeErr = n.storeErr
	for minute := range 11 {
		n.now = n.now.Add(time.Minute)
		instance := []*schedulerFixture{n, other}[minute%2]
		if err := instance.Tick(t.Context()); err == nil {
			t.Error("Tick = nil, want the error of the store")
		}
		if messages := n.takeMessages(); strings.Contains(messages, "The bucket is gone.") != (minute == 10) {
			t.Errorf("messages after %d min = %q, want the alarm only after 10 min", minute, messages)
		}
	}
}
