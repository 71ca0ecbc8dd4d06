package migrations_test

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// The card says which restore point dbbot will create, and afterwards how to return to it.
func TestRestorePointIsCreatedBeforeMigration(t *testing.T) {
	neon := NewFakeNeon()
	s := NewMigrationFixture(t, planner.GolangMigrate, MigrationFiles).WithProvider(neon, nil)
	planned := s.Plan(t, "migrate up 1 orders")
	if text := planned.View.FormatText(); !strings.Contains(text, "Restore point: OK, a snapshot of the branch main of shop at Neon, created first\n  If that fails, nothing is run.") || strings.Contains(text, "Backup:") {
		t.Errorf("plan =\n%s\nwant a snapshot and no backup", text)
	}
	neon.OnChange = func() {
		if s.RanSteps != nil {
			t.Error("the migration ran before the restore point, want it afterwards")
		}
	}
	change := s.ParseChange(t, "migrate up 1 orders")
	view, err := change.Run(t.Context(), SampleRequest, planned.Plan, IgnoreProgress)
	if err != nil || len(s.RanSteps) != 1 || !slices.Equal(neon.Calls, []string{"made dbbot-7-20261220-135500"}) {
		t.Fatalf("got %v, %d steps, calls %q, want 1 step and 1 restore point", err, len(s.RanSteps), neon.Calls)
	}
	if text := view.FormatText(); !strings.Contains(text, "Restore point: OK, dbbot-7-20261220-135500, 2026-12-20 14:00") {
		t.Errorf("outcome =\n%s\nwant the restore point", text)
	}
	outcome, _ := json.Marshal(view)
	done := approval.Request{ID: 7, State: approval.Succeeded, OutcomeView: outcome}
	for button, want := range map[string]string{
		command.ViewPastDataButtonName: "restore copy dbbot-7-20261220-135500 orders request=7",
		command.RestoreDataButtonName:  "",
	} {
		if got := command.FormatCall(requests.FindButtonCall(done, button)); got != want {
			t.Errorf("button %s = %q, want %q", button, got, want)
		}
	}
	if output := change.DescribeDifference(planned.Plan, json.RawMessage(strings.Replace(string(planned.Plan), `"kind":"snapshot"`, `"kind":"time"`, 1))); output != "The restore point is now another one than at the approval." {
		t.Errorf("difference = %q, want another restore point", output)
	}
	s.FakeMigrator.OrphanedRun = apply.OrphanedRun{Outcome: apply.AllStepsDone}
	happened, view, err := change.InspectOrphaned(t.Context(), SampleRequest, planned.Plan)
	if err != nil || happened != command.ChangeDone || !strings.Contains(view.FormatText(), "Restore point: OK, dbbot-7-20261220-135500") {
		t.Errorf("after a crash: got %s, %v\n%s\nwant done, with the restore point", happened, err, view.FormatText())
	}
}

func TestMigrationDoesNotRunIfRestorePointFails(t *testing.T) {
	neon := NewFakeNeon()
	s := NewMigrationFixture(t, planner.GolangMigrate, MigrationFiles).WithProvider(neon, nil)
	planned := s.Plan(t, "migrate up 1 orders")
	neon.ChangeErr = &ops.Error{Message: "Neon has room for no more.", Cause: ops.ErrOutcomeUnclear}
	_, err := s.ParseChange(t, "migrate up 1 orders").Run(t.Context(), SampleRequest, planned.Plan, IgnoreProgress)
	if err == nil || err.Error() != "Nothing was migrated, because the restore point could not be created. Neon has room for no more." || s.RanSteps != nil || errors.Is(err, ops.ErrOutcomeUnclear) {
		t.Errorf("got %v after %d steps, want a clear failure and no step", err, len(s.RanSteps))
	}
	neon.ReadErr = &ops.Error{Message: "Neon could not be reached."}
	if _, err = s.ParseChange(t, "migrate up 1 orders").Plan(t.Context()); err == nil || !strings.Contains(err.Error(), "it cannot be created now: Neon could not be reached.") {
		t.Errorf("plan error = %v, want that the restore point cannot be created", err)
	}
}

// If the provider cannot create a restore point, or if there is no provider, dbbot takes a backup instead.
func TestBackupReplacesRestorePointWithoutProviderSupport(t *testing.T) {
	none := NewFakeNeon()
	none.History.NewPointKind = restorepoint.NoPoint
	for name, neon := range map[string]*FakeProvider{"no provider": nil, "a plan without": none} {
		requiredBackups := &FakeRequiredBackups{}
		s := NewMigrationFixture(t, planner.GolangMigrate, MigrationFiles).WithPolicy(RestorePointRule, requiredBackups)
		if neon != nil {
			s.WithProvider(neon, requiredBackups)
		}
		planned := s.Plan(t, "migrate up 1 orders")
		view, err := s.ParseChange(t, "migrate up 1 orders").Run(t.Context(), SampleRequest, planned.Plan, IgnoreProgress)
		if err != nil || requiredBackups.TakenCount != 1 || len(s.RanSteps) != 1 {
			t.Errorf("%s: got %v and %d backups, want 1 backup and 1 step", name, err, requiredBackups.TakenCount)
		}
		outcome, _ := json.Marshal(view)
		done := approval.Request{State: approval.Succeeded, OutcomeView: outcome}
		look := command.FormatCall(requests.FindButtonCall(done, command.ViewPastDataButtonName))
		back := command.FormatCall(requests.FindButtonCall(done, command.RestoreDataButtonName))
		if look != "restore copy orders-20261123-030000-7f3a orders request=7" || back != "" {
			t.Errorf("%s: buttons = %q, %q, want only the copy", name, look, back)
		}
		s.WithPolicy(RestorePointRule, &FakeRequiredBackups{HasNoStore: true})
		if _, err := s.ParseChange(t, "migrate up 1 orders").Plan(t.Context()); err == nil || !strings.Contains(err.Error(), "no backup store is configured") {
			t.Errorf("%s, without a store: error = %v, want a refusal", name, err)
		}
	}
}
