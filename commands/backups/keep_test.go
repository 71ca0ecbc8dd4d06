package backups_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

func TestBackupKeepReleaseAndDeleteCallStoreAndReturnItsErrors(t *testing.T) {
	for line, want := range map[string]string{
		"backup keep latest orders -- before the move": "keep orders-20261123-030000-7f3a for U0ANA: before the move",
		"backup release orders-20261114":               "release orders-20261114-030000-7f3a",
		"backup delete orders-20261120":                "delete orders-20261120-030000-7f3a",
	} {
		f, tools := backupTakerTools(NightlyBackups())
		word, _, _ := strings.Cut(strings.TrimPrefix(line, "backup "), " ")
		ExpectGolden(t, "backup_"+word+"_plan.golden", PlanAsText(t, tools, line))
		output, err := RunAsText(t, tools, line)
		if err != nil || len(f.calls) != 1 || f.calls[0] != want {
			t.Errorf("%s: calls = %q, %v, want %q", line, f.calls, err, want)
		}
		if !strings.Contains(output, "--- Details ---\n\nDone: OK") {
			t.Errorf("%s: got %s, want Done: OK", line, output)
		}
		f.changeErr = &ops.Error{Message: "The store is away."}
		if _, err := RunAsText(t, tools, line); err == nil {
			t.Errorf("%s: got no error, want the error of the store", line)
		}
	}
}

func TestInvalidBackupKeepReleaseAndDeleteAreRefused(t *testing.T) {
	for line, want := range map[string]string{
		"backup keep orders-20261114": "refused: orders-20261114-030000-7f3a is kept already. " +
			"/db backup release orders-20261114-030000-7f3a applies the retention rules again.",
		"backup release latest orders": "refused: orders-20261123-030000-7f3a is not kept by anyone. " +
			"The retention rules already apply. /db backup schedule shows what they will delete.",
		"backup delete latest orders": "refused: orders-20261123-030000-7f3a is the latest good backup of orders, " +
			"so dbbot does not delete it. Take a newer backup first: /db backup now orders.",
		"backup delete orders-20261114":  "refused: orders-20261114-030000-7f3a is kept, so dbbot does not delete it. First release it: /db backup release orders-20261114-030000-7f3a",
		"backup delete orders-20261122":  "refused: orders-20261122-030000-7f3a is in use, so dbbot does not delete it. In use by restore of #41, until 2026-11-23 10:00:00 UTC at the latest.",
		"backup delete orders-20251122":  "refused: There is no backup “orders-20251122” of orders. Did you mean orders-20261123-030000-7f3a, or orders-20261122-030000-7f3a, or orders-20261121-030000-7f3a? /db backup list orders shows all.",
		"backup delete latest reporting": "refused: No backups are configured for reporting. Add backup: {store: file:///var/backups/reporting} to the database in dbbot.yml. s3://, gs:// and azblob:// work too.",
	} {
		_, tools := backupTakerTools(NightlyBackups())
		if got := PlanAsText(t, tools, line); got != want {
			t.Errorf("%s: got %s, want %s", line, got, want)
		}
	}
}

// While a request to restore a backup waits for approval, nobody may delete this backup, and the retention rules keep it.
func TestBackupOfOpenRestoreRequestCannotBeDeleted(t *testing.T) {
	f, tools := backupTakerTools(NightlyBackups())
	one := f.store.Contents.Backups[3].ID
	tools.Requests = SingleRequestStore{Request: approval.Request{
		ID: 12, Command: "restore", State: approval.Pending, ExpiresAt: BackupsReadAt.Add(time.Hour), Plan: fmt.Appendf(nil, `{"alias":"orders","id":%q}`, one),
	}}
	got := PlanAsText(t, tools, "backup delete "+string(one))
	if !strings.Contains(got, "is in use, so dbbot does not delete it. In use by #12, until") {
		t.Errorf("plan = %s, want a refusal that names request #12", got)
	}
	if got := AskAsText(t, AllCommands(tools), "backup schedule orders"); strings.Contains(got, string(one)) {
		t.Errorf("schedule = %s, want it not to delete %s", got, one)
	}
	if _, err := RunAsText(t, tools, "backup now orders"); err != nil || !slices.Equal(f.needed, []backup.ID{one}) {
		t.Errorf("needed backups = %q, %v, want %s", f.needed, err, one)
	}
}

// An orphaned run counts as done if the backup is in the wanted state, whoever brought it there.
func TestOrphanedBackupKeepOrDeleteIsDoneIfBackupHasWantedState(t *testing.T) {
	for _, tt := range []struct {
		line  string
		apply func(*backup.Backup) bool // returns false if the backup is deleted
		want  command.ChangeOutcome
	}{
		{"backup keep latest orders", func(b *backup.Backup) bool { b.KeepReason = &backup.KeepReason{}; return true }, command.ChangeDone},
		{"backup keep latest orders", func(*backup.Backup) bool { return true }, command.ChangeNotDone},
		{"backup keep latest orders", func(*backup.Backup) bool { return false }, command.ChangeNotDone},
		{"backup release orders-20261114", func(b *backup.Backup) bool { b.KeepReason = nil; return true }, command.ChangeDone},
		{"backup release orders-20261114", func(*backup.Backup) bool { return true }, command.ChangeNotDone},
		{"backup delete orders-20261120", func(*backup.Backup) bool { return false }, command.ChangeDone},
		{"backup delete orders-20261120", func(*backup.Backup) bool { return true }, command.ChangeNotDone},
	} {
		f, tools := backupTakerTools(NightlyBackups())
		change := ParseChange(t, tools, tt.line)
		planned, err := change.Plan(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		var left []backup.Backup
		for _, b := range f.store.Contents.Backups {
			if string(b.ID) != planned.DatabaseIdentity.Database || tt.apply(&b) {
				left = append(left, b)
			}
		}
		f.store.Contents.Backups = left
		if outcome, _, err := change.InspectOrphaned(t.Context(), approval.Request{}, planned.Plan); outcome != tt.want || err != nil {
			t.Errorf("%s: outcome = %s, %v, want %s", tt.line, outcome, err, tt.want)
		}
		f.store.Err = errors.New("away")
		if outcome, _, err := change.InspectOrphaned(t.Context(), approval.Request{}, planned.Plan); outcome != command.ChangeUnclear || !errors.Is(err, ops.ErrUnavailable) {
			t.Errorf("%s, unreadable store: got %s, %v, want unclear and ErrUnavailable", tt.line, outcome, err)
		}
	}
}

func TestBackupPlanDiffersWhenLatestResolvesToAnotherBackup(t *testing.T) {
	f, tools := backupTakerTools(NightlyBackups())
	change := ParseChange(t, tools, "backup keep latest orders")
	before, err := change.Plan(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	f.store.Contents.Backups = f.store.Contents.Backups[1:]
	after, err := change.Plan(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	want := "The request now means backup orders-20261122-030000-7f3a. When it was approved, it meant orders-20261123-030000-7f3a."
	if got := change.DescribeDifference(before.Plan, after.Plan); got != want || string(before.Plan) == string(after.Plan) {
		t.Errorf("difference = %q, want %q", got, want)
	}
	if got := change.DescribeDifference(before.Plan, before.Plan); got != "" {
		t.Errorf("difference of equal plans = %q, want none", got)
	}
}
