package backups_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/dump"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// fakeBackupTaker takes backups into a fake store, returns the given results, and records its calls.
type fakeBackupTaker struct {
	backups.BackupEditor // for the methods that no test calls

	needed            []backup.ID
	store             *FakeBackupStore
	preview           dump.Preview
	preflightErr      error  // result of Preflight
	changeErr         error  // result of taking or changing a backup
	otherSystemID     string // takes the backup of this other server
	verifyProblems    []string
	notRestoredReason string // the verification only reads
	verifyErr         error  // result of VerifyAndRecord
	pruneErr          error
	spared            []string
	removed           []string
	calls             []string
}

func (f *fakeBackupTaker) Preflight(context.Context, string) (dump.Preview, error) {
	return f.preview, f.preflightErr
}

func (f *fakeBackupTaker) TakeAndVerify(ctx context.Context, database string, j service.Origin, progress ops.Progress) (backup.Backup, error) {
	f.calls = append(f.calls, "take "+database)
	progress("copying", 1, 2)
	b := BackupDaysAgo(0, nil)
	b.ID, b.Started, b.Finished, b.Request, b.RequestedAt = "orders-20261123-090000-beef", BackupsReadAt, BackupsReadAt.Add(80*time.Second), j.Request, j.RequestedAt
	b.Server.SystemID, b.Server.DatabaseName = cmp.Or(f.otherSystemID, f.preview.Server.SystemID), f.preview.Server.DatabaseName
	if f.changeErr != nil {
		return backup.Backup{}, f.changeErr
	}
	f.store.Contents.Backups = append([]backup.Backup{b}, f.store.Contents.Backups...)
	if *j.ApprovedDatabase != (approval.DatabaseIdentity{System: b.Server.SystemID, Database: b.Server.DatabaseName}) {
		return b, service.ErrOtherDatabase
	}
	v, err := f.VerifyAndRecord(ctx, database, b.ID, backup.VerifyByRestoring, j, progress)
	if err == nil {
		b.LastVerification = &v
	}
	return b, err
}

func (f *fakeBackupTaker) VerifyAndRecord(_ context.Context, _ string, id backup.ID, how backup.VerifyMethod, _ service.Origin, progress ops.Progress) (backup.Verification, error) {
	f.calls = append(f.calls, fmt.Sprintf("verify %s: %s", id, how))
	progress("restoring into a scratch database", 1, 2)
	v := backup.Verification{At: BackupsReadAt.Add(3 * time.Minute), Took: 95 * time.Second, Method: how, Problems: f.verifyProblems}
	if f.notRestoredReason != "" {
		v.Method, v.NotRestoredReason = backup.VerifyByReading, f.notRestoredReason
	}
	for i, b := range f.store.Contents.Backups {
		if b.ID == id && f.verifyErr == nil {
			f.store.Contents.Backups[i].LastVerification = &v
		}
	}
	return v, f.verifyErr
}

func (f *fakeBackupTaker) Prune(_ context.Context, _ string, needed []backup.ID) ([]backup.ID, []string, error) {
	f.needed = needed
	f.calls = append(f.calls, "prune")
	return []backup.ID{"orders-20261120-030000-7f3a"}, f.spared, f.pruneErr
}

func (f *fakeBackupTaker) CleanUpOrphanedJob(context.Context, string, service.Origin) ([]string, error) {
	return f.removed, nil
}

func (f *fakeBackupTaker) Keep(_ context.Context, _ string, id backup.ID, as backup.KeepReason) error {
	f.calls = append(f.calls, fmt.Sprintf("keep %s for %s: %s", id, as.By, as.Why))
	return f.changeErr
}

func (f *fakeBackupTaker) StopKeeping(_ context.Context, _ string, id backup.ID) error {
	f.calls = append(f.calls, "release "+string(id))
	return f.changeErr
}

func (f *fakeBackupTaker) Delete(_ context.Context, _ string, id backup.ID) error {
	f.calls = append(f.calls, "delete "+string(id))
	return f.changeErr
}

func backupTakerTools(s service.StoreContents) (*fakeBackupTaker, backups.Tools) {
	f := &fakeBackupTaker{
		store:   &FakeBackupStore{Contents: s},
		preview: dump.Preview{Server: backup.Server{SystemID: "7291", DatabaseName: "shop", Version: "15.18"}, DumpProgram: "pg_dump (PostgreSQL) 15.18", TableCount: 12, TableBytes: 1500 << 20},
	}
	tools := BackupTools(s)
	tools.BackupReader = f.store
	tools.BackupTaker = f
	tools.BackupEditor = f
	return f, tools
}

func TestBackupNowPlanShowsSettingsOrRefuses(t *testing.T) {
	_, tools := backupTakerTools(NightlyBackups())
	ExpectGolden(t, "backup_now_plan.golden", PlanAsText(t, tools, "backup now orders -- before I touch it"))
	f, first := backupTakerTools(service.StoreContents{ReadAt: BackupsReadAt})
	rules := first.Databases["orders"].Backups
	rules.Recipients, rules.VerifyPolicy = nil, "never"
	ExpectGolden(t, "backup_now_first.golden", PlanAsText(t, first, "backup now orders"))
	rules.Recipients, rules.HasKey = []string{AgeRecipient}, false
	output := PlanAsText(t, first, "backup now orders")
	if !strings.Contains(output, "Verification: checksum only, because dbbot has no key to decrypt it") {
		t.Errorf("plan without a key = %s, want verification by checksum only", output)
	}
	f.preflightErr = &ops.Error{Message: "PostgreSQL 15's pg_dump is not installed here.", Hint: "Install it."}
	for line, want := range map[string]string{
		"backup now orders":    "refused: PostgreSQL 15's pg_dump is not installed here. Install it.",
		"backup now reporting": "refused: No backups are configured for reporting. Add backup: {store: file:///var/backups/reporting} to the database in dbbot.yml. s3://, gs:// and azblob:// work too.",
	} {
		if got := PlanAsText(t, first, line); got != want {
			t.Errorf("%s: got %s, want %s", line, got, want)
		}
	}
}

// Another configuration or another server leads to another plan.
func TestBackupPlanChangesWithServerOrConfiguration(t *testing.T) {
	_, tools := backupTakerTools(NightlyBackups())
	base := PlanAsText(t, tools, "backup now orders")
	for what, modify := range map[string]func(*fakeBackupTaker, *command.BackupRules){
		"another server":    func(f *fakeBackupTaker, _ *command.BackupRules) { f.preview.Server.SystemID = "7292" },
		"another version":   func(f *fakeBackupTaker, _ *command.BackupRules) { f.preview.Server.Version = "15.19" },
		"another client":    func(f *fakeBackupTaker, _ *command.BackupRules) { f.preview.DumpProgram = "pg_dump (PostgreSQL) 16.4" },
		"another store":     func(_ *fakeBackupTaker, r *command.BackupRules) { r.StoreLocation = "file:///tmp" },
		"other recipients":  func(_ *fakeBackupTaker, r *command.BackupRules) { r.Recipients = nil },
		"less verified":     func(_ *fakeBackupTaker, r *command.BackupRules) { r.VerifyPolicy = "never" },
		"others deleted":    func(_ *fakeBackupTaker, r *command.BackupRules) { r.Retention.Last = 1 },
		"another format":    func(_ *fakeBackupTaker, r *command.BackupRules) { r.DumpSessions = 4 },
		"nothing: a size":   func(f *fakeBackupTaker, _ *command.BackupRules) { f.preview.TableBytes++ },
		"nothing: a table":  func(f *fakeBackupTaker, _ *command.BackupRules) { f.preview.TableCount++ },
		"nothing: schedule": func(_ *fakeBackupTaker, r *command.BackupRules) { r.Schedule = "" },
	} {
		f, tools := backupTakerTools(NightlyBackups())
		modify(f, tools.Databases["orders"].Backups)
		last := func(s string) string {
			lines := strings.Split(strings.TrimSpace(s), "\n")
			return strings.Join(lines[len(lines)-2:], "\n")
		}
		same := last(PlanAsText(t, tools, "backup now orders")) == last(base)
		if same != strings.HasPrefix(what, "nothing") {
			t.Errorf("%s: plans are equal = %v, want %v", what, same, !same)
		}
	}
}

func TestBackupNowTakesVerifiesPrunesAndReportsFailures(t *testing.T) {
	f, tools := backupTakerTools(NightlyBackups())
	output, err := RunAsText(t, tools, "backup now orders")
	if want := []string{"take orders", "verify orders-20261123-090000-beef: restored", "prune"}; err != nil || !reflect.DeepEqual(f.calls, want) {
		t.Errorf("calls = %q, %v, want %q", f.calls, err, want)
	}
	ExpectGolden(t, "backup_now_ran.golden", output)

	f, tools = backupTakerTools(NightlyBackups())
	f.verifyProblems = []string{"public.lines has 9,099,998 rows, and had 9,100,000.", "The index lines_order is missing."}
	output, err = RunAsText(t, tools, "backup now orders")
	if want := 2; err == nil || len(f.calls) != want {
		t.Errorf("failed verification: calls = %q, %v, want 2 calls and an error", f.calls, err)
	}
	ExpectGolden(t, "backup_now_bad.golden", output)

	f, tools = backupTakerTools(NightlyBackups())
	f.verifyErr = &ops.Error{Message: "The server for scratch databases does not answer."}
	output, err = RunAsText(t, tools, "backup now orders")
	if err == nil || len(f.calls) != 2 {
		t.Errorf("verification error: calls = %q, %v, want 2 calls and an error", f.calls, err)
	}
	ExpectGolden(t, "backup_now_unverified.golden", output)

	f, tools = backupTakerTools(NightlyBackups())
	f.changeErr = fmt.Errorf("stopped: %w", context.Canceled)
	output, err = RunAsText(t, tools, "backup now orders")
	if !errors.Is(err, context.Canceled) || !strings.Contains(output, "There is no new backup.") || len(f.calls) != 1 {
		t.Errorf("cancelled: calls = %q, %s, %v, want 1 call, no new backup and context.Canceled", f.calls, output, err)
	}
	f.changeErr, f.otherSystemID = nil, "9000"
	output, err = RunAsText(t, tools, "backup now orders")
	if err == nil || !strings.Contains(err.Error(), "another server") ||
		!strings.Contains(output, "Backup taken from another database: warning") ||
		strings.Contains(output, "no new backup") {
		t.Errorf("backup of another server: got %s, %v, want a warning and an error", output, err)
	}

	f, tools = backupTakerTools(NightlyBackups())
	f.pruneErr, f.spared = &ops.Error{Message: "The store is full."}, []string{"Backup x was not deleted: it is being read."}
	output, err = RunAsText(t, tools, "backup now orders")
	if err != nil || !strings.Contains(output, "Not deleted: warning, Backup x was not deleted: it is being read. The store is full.") {
		t.Errorf("pruning fails: got %s, %v, want a warning and no error", output, err)
	}
}

func TestBackupNoticeSaysWhyThereWasNoTestRestore(t *testing.T) {
	f, tools := backupTakerTools(NightlyBackups())
	f.notRestoredReason = "A test restore needs about 312 MB, and the server has 231 MB left."
	output, err := RunAsText(t, tools, "backup now orders")
	short, _, _ := strings.Cut(output, "--- Details ---")
	if err != nil || !strings.Contains(short, "read, not restored") || !strings.Contains(short, f.notRestoredReason) {
		t.Errorf("notice = %s, %v, want the reason", short, err)
	}
}

func TestOrphanedBackupIsDoneIfStoreHasItsBackup(t *testing.T) {
	for what, tt := range map[string]struct {
		modify   func(*backup.Backup)
		outcome  command.ChangeOutcome
		wantText string
	}{
		"verified":      {func(b *backup.Backup) { b.LastVerification = VerificationDaysAgo(0) }, command.ChangeDone, "The backup exists: OK\n\norders-20261123-030000-7f3a was taken and verified by restoring it.\n\nRemoved: a session"},
		"not good":      {func(b *backup.Backup) { b.LastVerification = VerificationDaysAgo(0, "It is cut.") }, command.ChangeDone, "The backup exists: critical\n\norders-20261123-030000-7f3a was taken, but failed verification: It is cut.\n\nRemoved: a session"},
		"not verified":  {func(*backup.Backup) {}, command.ChangeDone, "The backup exists: warning\n\norders-20261123-030000-7f3a was taken, but not verified, because dbbot stopped.\n\nNot verified: warning, Verify it with /db backup verify orders-20261123-030000-7f3a\n\nRemoved: a session"},
		"another's":     {func(b *backup.Backup) { b.Request = 41 }, command.ChangeNotDone, "No backup was taken\n\nThe store has no files of it.\n\nRemoved: a session"},
		"another state": {func(b *backup.Backup) { b.RequestedAt = BackupsReadAt.Add(1) }, command.ChangeNotDone, "No backup was taken\n\nThe store has no files of it.\n\nRemoved: a session"},
	} {
		b := BackupDaysAgo(0, nil)
		b.Request, b.RequestedAt = 42, BackupsReadAt
		tt.modify(&b)
		f, tools := backupTakerTools(service.StoreContents{ReadAt: BackupsReadAt, Backups: []backup.Backup{b}})
		f.removed = []string{"a session"}
		change := ParseChange(t, tools, "backup now orders")
		planned, err := change.Plan(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		outcome, view, err := change.InspectOrphaned(t.Context(), approval.Request{ID: 42, RequestedAt: BackupsReadAt}, planned.Plan)
		if outcome != tt.outcome || view.FormatText() != tt.wantText || err != nil {
			t.Errorf("%s: got %s, %v:\n%s\nwant %s:\n%s", what, outcome, err, view.FormatText(), tt.outcome, tt.wantText)
		}
		f.store.Err = errors.New("away")
		if outcome, _, err = change.InspectOrphaned(t.Context(), approval.Request{}, planned.Plan); outcome != command.ChangeUnclear || !errors.Is(err, ops.ErrUnavailable) {
			t.Errorf("%s, unreadable store: got %s, %v, want unclear and ErrUnavailable", what, outcome, err)
		}
	}
}
