package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/dump"
	"github.com/dbbot/dbbot/ops/backup/service"
)

// fakeDumps takes backups into a fake store, returns the given results, and records its calls.
type fakeDumps struct {
	needed    []backup.ID
	store     *fakeStores
	ready     dump.Preview
	refuses   error  // result of Preflight
	fails     error  // result of Take
	elsewhere string // takes the backup of this other server
	found     []string
	broken    error // result of Verify
	pruning   error
	spared    []string
	swept     []string
	done      []string
}

func (f *fakeDumps) Preflight(context.Context, string) (dump.Preview, error) {
	return f.ready, f.refuses
}

func (f *fakeDumps) TakeBackup(_ context.Context, database string, j service.Origin, progress ops.Progress) (backup.Manifest, error) {
	f.done = append(f.done, "take "+database)
	progress("copying", 1, 2)
	b := taken(0, nil)
	b.ID, b.Started, b.Finished, b.Request, b.RequestedAt = "orders-20261123-090000-beef", lookedAt, lookedAt.Add(80*time.Second), j.Request, j.RequestedAt
	b.Server.SystemID, b.Server.DatabaseName = cmp.Or(f.elsewhere, f.ready.Server.SystemID), f.ready.Server.DatabaseName
	if f.fails == nil {
		f.store.store.Backups = append([]backup.Backup{b}, f.store.store.Backups...)
	}
	return b.Manifest, f.fails
}

func (f *fakeDumps) VerifyAndRecord(_ context.Context, _ string, id backup.ID, how backup.VerifyMethod, _ service.Origin, progress ops.Progress) (backup.Verification, error) {
	f.done = append(f.done, fmt.Sprintf("verify %s: %s", id, how))
	progress("restoring into a scratch database", 1, 2)
	v := backup.Verification{At: lookedAt.Add(3 * time.Minute), Took: 95 * time.Second, Method: how, Problems: f.found}
	for i, b := range f.store.store.Backups {
		if b.ID == id && f.broken == nil {
			f.store.store.Backups[i].LastVerification = &v
		}
	}
	return v, f.broken
}

func (f *fakeDumps) Prune(_ context.Context, _ string, needed []backup.ID) ([]backup.ID, []string, error) {
	f.needed = needed
	f.done = append(f.done, "prune")
	return []backup.ID{"orders-20261120-030000-7f3a"}, f.spared, f.pruning
}

func (f *fakeDumps) CleanUpOrphanedJob(context.Context, string, service.Origin) ([]string, error) {
	return f.swept, nil
}

func (f *fakeDumps) Keep(_ context.Context, _ string, id backup.ID, as backup.KeepReason) error {
	f.done = append(f.done, fmt.Sprintf("keep %s for %s: %s", id, as.By, as.Why))
	return f.fails
}

func (f *fakeDumps) StopKeeping(_ context.Context, _ string, id backup.ID) error {
	f.done = append(f.done, "release "+string(id))
	return f.fails
}

func (f *fakeDumps) Delete(_ context.Context, _ string, id backup.ID) error {
	f.done = append(f.done, "delete "+string(id))
	return f.fails
}

func dumpTools(s service.StoreContents) (*fakeDumps, Tools) {
	f := &fakeDumps{
		store: &fakeStores{store: s},
		ready: dump.Preview{Server: backup.Server{SystemID: "7291", DatabaseName: "shop", Version: "15.18"}, DumpProgram: "pg_dump (PostgreSQL) 15.18", TableCount: 12, TableBytes: 1500 << 20},
	}
	return f, Tools{Targets: shop, Databases: backedUp("orders"), BackupReader: f.store, BackupTaker: f, BackupEditor: f}
}

func changes(t *testing.T, tools Tools, line string) askedChange {
	t.Helper()
	call, err := All(tools).ParseLine(line)
	if err != nil || call.Change == nil {
		t.Fatalf("%q: %v", line, err)
	}
	return askedChange{call.Change, typedAs(call), call.Call.Reason}
}

// askedChange is a change with the text that people would type.
type askedChange struct {
	*command.BoundChange
	Words, Reason string
}

// plannedAs returns the plan as text and as data, or the error with its hint.
func plannedAs(t *testing.T, tools Tools, line string) string {
	t.Helper()
	planned, err := changes(t, tools, line).Plan(t.Context())
	if marked, ok := errors.AsType[*ops.Error](err); ok {
		return "refused: " + marked.Message + " " + marked.Hint
	}
	if err != nil {
		t.Fatal(err)
	}
	again, err := changes(t, tools, line).Plan(t.Context())
	if err != nil || string(again.Plan) != string(planned.Plan) {
		t.Errorf("%s: the same request has another plan: %s, %v", line, again.Plan, err)
	}
	return fmt.Sprintf("%s\n\n%s\n%+v\n", planned.View.FormatText(), planned.Plan, planned.DatabaseIdentity)
}

// ranAs plans and runs a change. It returns the phases and the result.
func ranAs(t *testing.T, tools Tools, line string) (said string, fault error) {
	t.Helper()
	change := changes(t, tools, line)
	planned, err := change.Plan(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var phases []string
	r := approval.Request{ID: 42, RequestedAt: lookedAt, StartedAt: lookedAt, Requester: anaID, Reason: change.Reason}
	view, fault := change.Run(t.Context(), r, planned.Plan, func(phase string, done, total int64) {
		phases = append(phases, fmt.Sprintf("%s %d/%d", phase, done, total))
	})
	said = fmt.Sprintf("%s\n\n%s\n", strings.Join(phases, "; "), view.FormatText())
	if marked, ok := errors.AsType[*ops.Error](fault); ok {
		said += "\nerror: " + marked.Message + " " + marked.Hint + "\n"
	}
	return said, fault
}

func TestBackupNowIsPlanned(t *testing.T) {
	_, tools := dumpTools(nights())
	golden(t, "backup_now_plan.golden", plannedAs(t, tools, "backup now orders -- before I touch it"))
	f, first := dumpTools(service.StoreContents{ReadAt: lookedAt})
	rules := first.Databases["orders"].Backups
	rules.Recipients, rules.VerifyPolicy = nil, "never"
	golden(t, "backup_now_first.golden", plannedAs(t, first, "backup now orders"))
	rules.Recipients, rules.HasKey = []string{recipient}, false
	if said := plannedAs(t, first, "backup now orders"); !strings.Contains(said, "Verification: checksum only, because dbbot has no key to decrypt it") {
		t.Errorf("without a key: %s", said)
	}
	f.refuses = &ops.Error{Message: "PostgreSQL 15's pg_dump is not installed here.", Hint: "Install it."}
	for line, want := range map[string]string{
		"backup now orders":    "refused: PostgreSQL 15's pg_dump is not installed here. Install it.",
		"backup now reporting": "refused: No backups are configured for reporting. Add backup: {store: file:///var/backups/reporting} to the database in dbbot.yml. s3://, gs:// and azblob:// work too.",
	} {
		if got := plannedAs(t, first, line); got != want {
			t.Errorf("%s: %s", line, got)
		}
	}
}

// Another configuration or another server leads to another plan.
func TestBackupPlansDiffer(t *testing.T) {
	_, tools := dumpTools(nights())
	base := plannedAs(t, tools, "backup now orders")
	for what, spoil := range map[string]func(*fakeDumps, *command.BackupRules){
		"another server":    func(f *fakeDumps, _ *command.BackupRules) { f.ready.Server.SystemID = "7292" },
		"another version":   func(f *fakeDumps, _ *command.BackupRules) { f.ready.Server.Version = "15.19" },
		"another client":    func(f *fakeDumps, _ *command.BackupRules) { f.ready.DumpProgram = "pg_dump (PostgreSQL) 16.4" },
		"another store":     func(_ *fakeDumps, r *command.BackupRules) { r.StoreLocation = "file:///tmp" },
		"other recipients":  func(_ *fakeDumps, r *command.BackupRules) { r.Recipients = nil },
		"less verified":     func(_ *fakeDumps, r *command.BackupRules) { r.VerifyPolicy = "never" },
		"others deleted":    func(_ *fakeDumps, r *command.BackupRules) { r.Retention.Last = 1 },
		"another format":    func(_ *fakeDumps, r *command.BackupRules) { r.DumpSessions = 4 },
		"nothing: a size":   func(f *fakeDumps, _ *command.BackupRules) { f.ready.TableBytes++ },
		"nothing: a table":  func(f *fakeDumps, _ *command.BackupRules) { f.ready.TableCount++ },
		"nothing: schedule": func(_ *fakeDumps, r *command.BackupRules) { r.Schedule = "" },
	} {
		f, tools := dumpTools(nights())
		spoil(f, tools.Databases["orders"].Backups)
		last := func(s string) string {
			lines := strings.Split(strings.TrimSpace(s), "\n")
			return strings.Join(lines[len(lines)-2:], "\n")
		}
		if same := last(plannedAs(t, tools, "backup now orders")) == last(base); same != strings.HasPrefix(what, "nothing") {
			t.Errorf("%s: the same plan: %v", what, same)
		}
	}
}

func TestBackupNowRuns(t *testing.T) {
	f, tools := dumpTools(nights())
	said, err := ranAs(t, tools, "backup now orders")
	if want := []string{"take orders", "verify orders-20261123-090000-beef: restored", "prune"}; err != nil || !reflect.DeepEqual(f.done, want) {
		t.Errorf("did %q, %v", f.done, err)
	}
	golden(t, "backup_now_ran.golden", said)

	f, tools = dumpTools(nights())
	f.found = []string{"public.lines has 9,099,998 rows, and had 9,100,000.", "The index lines_order is missing."}
	said, err = ranAs(t, tools, "backup now orders")
	if want := 2; err == nil || len(f.done) != want {
		t.Errorf("not good: did %q, %v", f.done, err)
	}
	golden(t, "backup_now_bad.golden", said)

	f, tools = dumpTools(nights())
	f.broken = &ops.Error{Message: "The server for scratch databases does not answer."}
	said, err = ranAs(t, tools, "backup now orders")
	if err == nil || len(f.done) != 2 {
		t.Errorf("not verified: did %q, %v", f.done, err)
	}
	golden(t, "backup_now_unverified.golden", said)

	f, tools = dumpTools(nights())
	f.fails = fmt.Errorf("stopped: %w", context.Canceled)
	if said, err = ranAs(t, tools, "backup now orders"); !errors.Is(err, context.Canceled) || !strings.Contains(said, "There is no new backup.") || len(f.done) != 1 {
		t.Errorf("stopped: did %q, %s, %v", f.done, said, err)
	}
	f.fails, f.elsewhere = nil, "9000"
	if said, err = ranAs(t, tools, "backup now orders"); err == nil || !strings.Contains(err.Error(), "another server") || !strings.Contains(said, "Backup taken from another database: warning") || strings.Contains(said, "no new backup") {
		t.Errorf("of another server: %s, %v", said, err)
	}

	f, tools = dumpTools(nights())
	f.pruning, f.spared = &ops.Error{Message: "The store is full."}, []string{"Backup x was not deleted: it is being read."}
	said, err = ranAs(t, tools, "backup now orders")
	if err != nil || !strings.Contains(said, "Not deleted: warning, Backup x was not deleted: it is being read. The store is full.") {
		t.Errorf("pruning fails: %s, %v", said, err)
	}
}

func TestWhatCameOfALostBackup(t *testing.T) {
	for what, tt := range map[string]struct {
		spoil    func(*backup.Backup)
		happened command.ChangeOutcome
		says     string
	}{
		"good":          {func(b *backup.Backup) { b.LastVerification = restored(0) }, command.ChangeDone, "The backup exists: OK\n\norders-20261123-030000-7f3a was taken and verified by restoring it.\n\nRemoved: a session"},
		"not good":      {func(b *backup.Backup) { b.LastVerification = restored(0, "It is cut.") }, command.ChangeDone, "The backup exists: critical\n\norders-20261123-030000-7f3a was taken, but failed verification: It is cut.\n\nRemoved: a session"},
		"not verified":  {func(*backup.Backup) {}, command.ChangeDone, "The backup exists: warning\n\norders-20261123-030000-7f3a was taken, but not verified, because dbbot stopped.\n\nNot verified: warning, Verify it with /db backup verify orders-20261123-030000-7f3a\n\nRemoved: a session"},
		"another's":     {func(b *backup.Backup) { b.Request = 41 }, command.ChangeNotDone, "No backup was taken\n\nThe store has no files of it.\n\nRemoved: a session"},
		"another state": {func(b *backup.Backup) { b.RequestedAt = lookedAt.Add(1) }, command.ChangeNotDone, "No backup was taken\n\nThe store has no files of it.\n\nRemoved: a session"},
	} {
		b := taken(0, nil)
		b.Request, b.RequestedAt = 42, lookedAt
		tt.spoil(&b)
		f, tools := dumpTools(service.StoreContents{ReadAt: lookedAt, Backups: []backup.Backup{b}})
		f.swept = []string{"a session"}
		change := changes(t, tools, "backup now orders")
		planned, err := change.Plan(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		happened, view, err := change.InspectOrphaned(t.Context(), approval.Request{ID: 42, RequestedAt: lookedAt}, planned.Plan)
		if happened != tt.happened || view.FormatText() != tt.says || err != nil {
			t.Errorf("%s: %s, %v:\n%s", what, happened, err, view.FormatText())
		}
		f.store.err = errors.New("away")
		if happened, _, err = change.InspectOrphaned(t.Context(), approval.Request{}, planned.Plan); happened != command.ChangeUnclear || !errors.Is(err, ops.ErrUnavailable) {
			t.Errorf("%s, and an unreadable store: %s, %v", what, happened, err)
		}
	}
}
