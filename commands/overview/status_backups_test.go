package overview_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	. "github.com/dbbot/dbbot/commands/wiredtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/tasktest"
)

func TestStatusNamesTheRowsThatTheLatestBackupLeavesOut(t *testing.T) {
	store := &FakeBackupStore{Contents: NightlyBackups()}
	store.Contents.Backups[0].WithoutRows = backup.OmittedTables{{Name: "public.logs"}}

	tools := StatusTools(t)
	tools.Targets = ShopTargets[:1]
	tools.SetStatus(FakeStatus{"orders": HealthyStatus(Orders)})
	tools.Databases = DatabasesWithBackups("orders")
	tools.BackupReader = store
	tools.Requests = SingleRequestStore{}

	const want = "backup 6 h old, without the rows of logs, verified"
	if text := AskAsText(t, AllCommands(tools), "status"); !strings.Contains(text, want) {
		t.Errorf("want %q in:\n%s", want, text)
	}
}

// Backups appear in a database's full status and in its line, and they affect the severity.
func TestBackupProblemsRaiseStatusSeverity(t *testing.T) {
	tools := StatusTools(t)
	tools.Targets = ShopTargets[:1]
	tools.SetStatus(FakeStatus{"orders": HealthyStatus(Orders)})
	tools.Databases = DatabasesWithBackups("orders")
	for what, tt := range map[string]struct {
		modify   func(*FakeBackupStore)
		severity string
		section  string
		line     string
	}{
		"no problem": {
			func(*FakeBackupStore) {}, "OK",
			"Backups: OK, latest verified backup: orders-20261123-030000-7f3a, taken 6 h ago, verified by restoring it", "backup 6 h old, verified",
		},
		"newest backup failed verification": {
			func(f *FakeBackupStore) {
				f.Contents.Backups[0].LastVerification = VerificationDaysAgo(0, "It is cut.")
			}, "critical",
			"Backups: critical, the last backup failed verification: It is cut\n  /db backup show orders-20261123-030000-7f3a", "critical, The last backup failed verification",
		},
		"too old": {
			func(f *FakeBackupStore) { f.Contents.Backups = f.Contents.Backups[3:] }, "critical", // a scheduled backup is missing
			"Backups: warning, latest verified backup: orders-20261120-030000-7f3a, taken 3 days ago, verified by restoring it, but the limit is 1 day 2 h\n  /db backup now orders", "\n  Latest verified backup: ",
		},
		"none": {
			func(f *FakeBackupStore) { f.Contents.Backups = nil }, "critical",
			"Backups: critical, there is no verified backup\n  /db backup now orders\n  0 backups, 0 bytes in s3://backups/orders", "critical, There is no verified backup",
		},
		"a fault": {
			func(f *FakeBackupStore) { f.Contents.Faults = []string{"x has no manifest."} }, "warning",
			"Backups: warning, in the store: x has no manifest", "warning, In the store: x has no manifest",
		},
		"unreadable store": {
			func(f *FakeBackupStore) { f.Err = &ops.Error{Message: "The store does not answer.", Hint: "Is it up?"} }, "unknown",
			"Backups: unknown, The store does not answer\n  Is it up?", "\n  Not checked: backups",
		},
		"unreadable store with an internal error": {
			func(f *FakeBackupStore) { f.Err = errors.New("secret") }, "unknown",
			"Backups: unknown, dbbot could not read the backup store", "backups unknown",
		},
		"recent cluster backup": {
			func(f *FakeBackupStore) {
				f.Contents.ClusterBackup = &service.ClusterBackup{Name: "pgBackRest", NewestBackupAt: BackupsReadAt.Add(-2 * time.Hour)}
			}, "OK",
			"  Point-in-time recovery: pgBackRest, latest backup 2 h ago", "backup 6 h old, verified",
		},
		"old cluster backup": {
			func(f *FakeBackupStore) {
				f.Contents.ClusterBackup = &service.ClusterBackup{Name: "pgBackRest", NewestBackupAt: BackupsReadAt.Add(-30 * time.Hour)}
			}, "warning",
			"Backups: warning, the latest backup of pgBackRest is older than 1 day 2 h", "warning, The latest backup of pgBackRest is older than 1 day 2 h",
		},
		"unreadable cluster backup": {
			func(f *FakeBackupStore) {
				f.Contents.ClusterBackup = &service.ClusterBackup{Name: "pgBackRest", Fault: "It is not installed."}
			}, "unknown",
			"Point-in-time recovery: pgBackRest did not answer. It is not installed.", "\n  Not checked: backups",
		},
	} {
		store := &FakeBackupStore{Contents: NightlyBackups()}
		tt.modify(store)
		tools.BackupReader = store
		tools.Requests = SingleRequestStore{}
		report, screen := AskAsText(t, AllCommands(tools), "status orders"), AskAsText(t, AllCommands(tools), "status")
		if !strings.Contains(report, tt.section) || !strings.Contains(report, "\norders, production: "+tt.severity+"\n") {
			t.Errorf("%s: status = %s\nwant %s with %q", what, report, tt.severity, tt.section)
		}
		if !strings.Contains(screen, tt.line) {
			t.Errorf("%s: overview = %s\nwant %q", what, screen, tt.line)
		}
	}
	tools.SetStatus(FakeStatus{"orders": DownStatus(Orders)})
	tools.BackupReader = BackupTools(NightlyBackups()).BackupReader
	if text := AskAsText(t, AllCommands(tools), "status orders"); !strings.Contains(text, "Backups: OK, latest verified backup:") {
		t.Errorf("status of a database that is down = %s\nwant its backups", text)
	}
}

func TestBackupScheduleShowsNextRunsInItsTimeZone(t *testing.T) {
	tools := BackupTools(NightlyBackups())
	failed := approval.Request{
		ID: 42, Command: "backup now", Target: Orders, State: approval.Failed, StateReason: "The disk is full.",
		StartedAt: BackupsReadAt.Add(-6 * time.Hour), EndedAt: BackupsReadAt.Add(-5 * time.Hour),
	}
	tools.Requests = SingleRequestStore{Request: failed}
	tools.SetRecords(FakeRecords{Failures: []approval.Request{failed}})
	ExpectGolden(t, "backup_schedule.golden", AskAsText(t, AllCommands(tools), "backup schedule orders")+"\n")
	tools.Databases["orders"].Backups.TimeZone = time.FixedZone("CET", 3600)
	text := AskAsText(t, AllCommands(tools), "backup schedule orders")
	if !strings.Contains(text, "2026-11-24 02:00:00 UTC, there Tue 03:00 CET") {
		t.Errorf("schedule = %s\nwant the time in CET, too", text)
	}
}

func TestOnlyBackupIsShownAfterTheProblemThatNoneIsVerified(t *testing.T) {
	request := approval.Request{
		ID: 42, RequestedAt: time.Date(2026, 11, 22, 21, 0, 0, 0, time.UTC), Requester: ops.PersonID{User: "U0ANA"},
	}
	taken := BackupDaysAgo(0, nil)
	taken.ID = "orders-20261123-030000-aaaa"
	taken.By = "U0ANA"
	taken.Why = "before I touch it"
	taken.Request = 42
	taken.RequestedAt = request.RequestedAt

	tools := BackupTools(service.StoreContents{ReadAt: BackupsReadAt, Backups: []backup.Backup{taken}})
	tools.Requests = SingleRequestStore{Request: request}

	ExpectGolden(t, "backup_show_person.golden", AskAsText(t, AllCommands(tools), "backup show orders")+"\n")
}

func TestStatusAnnouncesTheFirstBackupUntilItIsLateOrHasEnded(t *testing.T) {
	const missing = "no verified backup"
	cancelled := approval.Request{State: approval.Cancelled, Requester: ops.PersonID{User: ops.DbbotUser}}
	for name, test := range map[string]struct {
		dueIn   time.Duration
		request approval.Request
		edit    func(*command.BackupRules)
		want    string

		startedAt time.Time
	}{
		"planned":     {dueIn: 8 * time.Minute, want: "starts in 8 min"},
		"due":         {dueIn: -time.Minute, want: "starts soon"},
		"late":        {dueIn: -time.Hour, want: missing},
		"running":     {dueIn: -time.Hour, request: approval.Request{State: approval.Running}, want: "is running"},
		"cancelled":   {request: cancelled, want: missing},
		"no schedule": {dueIn: time.Minute, edit: func(r *command.BackupRules) { r.Schedule = "" }, want: missing},
		"other store": {dueIn: time.Minute, edit: func(r *command.BackupRules) { r.StoreLocation = "" }, want: missing},
		"before the first check": {
			edit:      func(r *command.BackupRules) { r.StoreLocation = "" },
			startedAt: time.Now(), want: "starts in 10 min",
		},
	} {
		tools := newHealthyBackups()
		tools.BackupReader = &FakeBackupStore{Contents: service.StoreContents{ReadAt: BackupsReadAt}}
		tools.TaskRecords = &tasktest.MemoryStore{Clock: func() time.Time { return BackupsReadAt }}
		tools.StartedAt = test.startedAt
		if test.request.State != "" {
			tools.Requests = SingleRequestStore{Request: test.request}
		}

		rules := tools.Databases["orders"].Backups
		key, first := backups.FormatFirstBackupKey("orders", *rules), BackupsReadAt.Add(test.dueIn)
		err := backups.FirstBackups.Write(t.Context(), tools.TaskRecords, key, backups.FirstBackup{DueAt: first})
		testkit.FailOnError(t, err)
		if test.edit != nil {
			test.edit(rules)
		}

		for _, line := range []string{"status", "status orders", "backup list orders"} {
			view := Ask(t, tools, Ana, line).FirstAnswer()
			isCritical := view.Severity == ops.Critical
			if got := view.FormatText(); !strings.Contains(got, test.want) || isCritical != (test.want == missing) {
				t.Errorf("%s, %s: got\n%s\nwant %q", name, line, got, test.want)
			}
		}
	}
}
