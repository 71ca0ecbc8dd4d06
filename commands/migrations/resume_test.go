package migrations_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/testkit"
)

const stepwiseSQL = "ALTER TABLE orders ADD COLUMN note text;\nCREATE INDEX CONCURRENTLY orders_note ON orders (note);\nALTER TABLE orders ADD COLUMN sum int;\n"

// newDirtyFixture is a dirty database at version 4. The given number of statements of the failed file are applied.
func newDirtyFixture(t *testing.T, applied int) *MigrationFixture {
	t.Helper()
	s := NewMigrationFixture(t, planner.GolangMigrate, map[string]string{
		"0003_total.up.sql": "SELECT 1;", "0003_total.down.sql": "SELECT 2;", "0004_note.up.sql": stepwiseSQL, "0005_more.up.sql": "SELECT 3;",
	})
	set, err := s.Tools.Databases["orders"].Migrations.Load()
	if err != nil {
		t.Fatal(err)
	}
	s.History.Rows = []planner.HistoryRow{{Version: "4", Dirty: true}}
	s.History.Partial = &planner.PartialMigration{Name: "0004_note", Sum: set.Migrations[1].Up.Sum, From: "3", To: "4", AppliedStatements: applied, TotalStatements: 3}
	return s
}

func TestFailedMigrationResumesAtFirstUnappliedStatement(t *testing.T) {
	for applied, want := range []string{
		"0004_note: critical, it failed in its first statement and starts there again: 3 statements, one by one, outside a transaction",
		"0004_note: critical, it failed and continues at statement 2 of 3, line 2. Earlier statements do not run again",
		"0004_note: critical, it failed and continues at statement 3 of 3, line 3. Earlier statements do not run again",
		"0004_note: critical, it failed after all 3 statements: only the migration history is corrected",
	} {
		s := newDirtyFixture(t, applied)
		planned := s.Plan(t, "migrate up orders")
		if text := planned.View.FormatText(); !strings.Contains(text, want[len("0004_note: critical, "):]) {
			t.Errorf("%d statements applied: plan =\n%s\nwant %q", applied, text, want)
		}
		change := s.ParseChange(t, "migrate up orders")
		if _, err := change.Run(t.Context(), approval.Request{ID: 7}, planned.Plan, IgnoreProgress); err != nil || len(s.RanSteps) != 2 {
			t.Fatalf("%d statements applied: ran %d steps, %v, want 2", applied, len(s.RanSteps), err)
		}
		if step := s.RanSteps[0].Step; !step.Resume || step.AppliedStatements != applied || step.From != "3" || step.To != "4" || s.RanSteps[1].Step.Resume {
			t.Errorf("%d statements applied: first step = %+v, want it to resume from 3 to 4", applied, step)
		}
		s.History.Partial.AppliedStatements = (applied + 1) % 4
		if output := change.DescribeDifference(planned.Plan, s.Plan(t, "migrate up orders").Plan); output != "The applied part of 0004_note has changed since the approval." {
			t.Errorf("%d statements applied: difference = %q, want a changed applied part", applied, output)
		}
	}
}

// A run that broke off may leave a valid index. The rest can still run.
func TestMigrationResumeIsPlannedDespiteExistingValidIndex(t *testing.T) {
	s := newDirtyFixture(t, 1)
	table := s.Facts.Tables["public.orders"]
	table.Indexes = []schema.Index{{Name: "orders_note", Valid: true}}
	s.Facts.Tables["public.orders"] = table
	s.Plan(t, "migrate up 1 orders")
}

// People approve the removal of a half-built index.
func TestMigrationResumeDropsUnfinishedIndexFirst(t *testing.T) {
	s := newDirtyFixture(t, 1)
	was := s.Plan(t, "migrate up 1 orders")
	table := s.Facts.Tables["public.orders"]
	table.Indexes = []schema.Index{{Name: "orders_note"}, {Name: "orders_other"}, {Name: "orders_pkey", Valid: true}}
	s.Facts.Tables["public.orders"] = table
	planned, change := s.Plan(t, "migrate up 1 orders"), s.ParseChange(t, "migrate up 1 orders")
	if !strings.Contains(planned.View.FormatText(), "dbbot first drops the unfinished index orders_note of an earlier attempt.") || !strings.Contains(string(planned.Plan), `"removes":["orders_note"]`) {
		t.Errorf("got %s\n%s\nwant the removal of orders_note", planned.Plan, planned.View.FormatText())
	}
	if output := change.DescribeDifference(was.Plan, planned.Plan); output != "The unfinished indexes have changed since the approval." {
		t.Errorf("difference = %q, want changed unfinished indexes", output)
	}
	if _, err := change.Run(t.Context(), approval.Request{}, planned.Plan, IgnoreProgress); err != nil || len(s.RanSteps) != 1 || strings.Join(s.RanSteps[0].IndexesToRemove, " ") != "orders_note" {
		t.Errorf("ran %+v, %v, want one step that removes orders_note", s.RanSteps, err)
	}
}

// After an unclear run, dbbot shows the possible states, with a button for each.
func TestUnclearMigrationOffersResumeAndForceButtons(t *testing.T) {
	s := newDirtyFixture(t, 1)
	s.History.Rows[0] = planner.HistoryRow{Version: "3"}
	left := s.History.Partial
	s.History.Partial = nil
	change, planned := s.ParseChange(t, "migrate up 1 orders"), s.Plan(t, "migrate up 1 orders")
	s.History.Rows[0], s.History.Partial = planner.HistoryRow{Version: "4", Dirty: true}, left
	s.Report = apply.Report{Failure: &apply.Failure{Name: "0004_note", Path: "0004_note.up.sql", Statement: 1, Line: 2, AppliedStatements: 1}}
	s.RunErr = &ops.Error{Message: "0004_note.up.sql, line 2 failed."}
	view, err := change.Run(t.Context(), approval.Request{}, planned.Plan, IgnoreProgress)
	if err == nil {
		t.Fatal("got no error, want the failure of the step")
	}
	check := func(view answer.View) {
		t.Helper()
		ExpectGolden(t, "migrate_truths.golden", view.Parts[len(view.Parts)-1].Section.Title+"\n"+view.FormatText()+"\n"+formatButtonsWithConfirmations(view))
	}
	check(answer.View{Parts: view.Parts[len(view.Parts)-1:]})

	s.OrphanedRun = apply.OrphanedRun{Outcome: apply.OutcomeUnclear, Interrupted: &apply.InterruptedStep{Name: "0004_note", AppliedStatements: 1, TotalStatements: 3}}
	happened, view, err := change.InspectOrphaned(t.Context(), approval.Request{RequestedAt: time.Now()}, planned.Plan)
	if err != nil || happened != command.ChangeUnclear {
		t.Fatalf("outcome = %s, %v, want unclear", happened, err)
	}
	check(answer.View{Parts: view.Parts[len(view.Parts)-1:]})

	outcome, _ := json.Marshal(view)
	r := approval.Request{State: approval.Interrupted, OutcomeView: outcome, EncodedCall: "migrate up 1 orders"}
	if words := command.FormatCall(requests.FindButtonCall(r, "resume")); words != "migrate up 1 orders" {
		t.Errorf("resume button = %s, want migrate up 1 orders", words)
	}
	if words := command.FormatCall(requests.FindButtonCall(r, "force 3")); words != "migrate force 3 orders" {
		t.Errorf("force button = %s, want migrate force 3 orders", words)
	}
	s.History.Partial = nil
	_, view, _ = change.InspectOrphaned(t.Context(), approval.Request{}, planned.Plan)
	if strings.Contains(formatButtonsWithConfirmations(view), "Resume") {
		t.Error("got a button to resume, want none while the progress is unknown")
	}
	s.History.Rows[0].Dirty = false
	if _, view, _ = change.InspectOrphaned(t.Context(), approval.Request{}, planned.Plan); formatButtonsWithConfirmations(view) != "" {
		t.Error("got buttons, want none for a clean history")
	}
}

// formatButtonsWithConfirmations lists the buttons of all sections, with the commands that they run.
func formatButtonsWithConfirmations(v answer.View) string {
	var all []string
	for _, part := range v.Parts {
		if part.Section != nil {
			for _, b := range part.Section.Buttons {
				all = append(all, "["+b.Name+"] "+command.FormatCall(b.Call)+" — "+b.Confirm.Title+" "+b.Confirm.Text+"\n")
			}
		}
	}
	return strings.Join(all, "")
}

const (
	batchesSQL = "DO $$ BEGIN UPDATE orders SET total = total * 100 WHERE id < 9; COMMIT; END $$;\n"
	indexSQL   = "CREATE INDEX CONCURRENTLY orders_total ON orders (total);\n"
)

// newInterruptedFixture is like newDirtyFixture. The file had total statements when it failed.
func newInterruptedFixture(t *testing.T, sql string, applied, total int) *MigrationFixture {
	t.Helper()
	s := NewMigrationFixture(t, planner.GolangMigrate, map[string]string{
		"0003_total.up.sql": "SELECT 1;",
		"0004_cents.up.sql": sql,
		"0005_more.up.sql":  "SELECT 3;",
	})
	s.History.Rows = []planner.HistoryRow{{Version: "4", Dirty: true}}
	s.History.Partial = &planner.PartialMigration{
		Name:              "0004_cents",
		Sum:               mustLoad(t, s.Tools.Databases["orders"].Migrations).Migrations[1].Up.Sum,
		From:              "3",
		To:                "4",
		AppliedStatements: applied,
		TotalStatements:   total,
	}
	return s
}

func TestInterruptedStatementThatCommitsRunsAgainOnlyByName(t *testing.T) {
	for name, tt := range map[string]struct {
		sql            string
		applied, total int
		isHeld         bool
	}{
		"block":                     {batchesSQL, 0, 1, true},
		"procedure":                 {"CALL convert_totals();", 0, 1, true},
		"block after an index":      {indexSQL + batchesSQL, 1, 2, true},
		"setting inserted later":    {indexSQL + "SET lock_timeout = 0;\n" + batchesSQL, 1, 2, true},
		"index before a block":      {indexSQL + batchesSQL, 0, 2, false},
		"index after a block":       {batchesSQL + indexSQL, 1, 2, false},
		"block without a commit":    {indexSQL + "DO $$ BEGIN UPDATE orders SET total = 1; END $$;", 1, 2, false},
		"only the record is absent": {batchesSQL, 1, 1, false},
	} {
		s := newInterruptedFixture(t, tt.sql, tt.applied, tt.total)
		for _, line := range []string{"migrate up orders", "migrate up 1 orders", "migrate up to 5 orders"} {
			_, err := s.ParseChange(t, line).Plan(t.Context())
			if isRefused := err != nil && strings.Contains(err.Error(), "Some rows may have"); isRefused != tt.isHeld {
				t.Errorf("%s: %s: got %v, want a refusal: %t", name, line, err, tt.isHeld)
			}
		}

		status := answerOrRefusalWithHint(t, s, "migrate status orders")
		if strings.Contains(status, "/db migrate up 1 orders") == tt.isHeld {
			t.Errorf("%s: want a way to resume: %t, got:\n%s", name, !tt.isHeld, status)
		}

		card := s.Plan(t, "migrate up to 0004_cents orders").View.Short
		hasWarning := strings.Contains(card.FormatText(), "May change rows twice") && card.Verdict() >= ops.Warning
		if hasWarning != tt.isHeld {
			t.Errorf("%s: want a warning: %t, got:\n%s", name, tt.isHeld, card.FormatText())
		}
	}
}

func TestCardOfInterruptedBatchesHasNoButtonThatRepeatsThem(t *testing.T) {
	const line = "migrate up to 4 orders"
	s := newInterruptedFixture(t, batchesSQL, 0, 1)
	s.OrphanedRun = apply.OrphanedRun{
		Outcome:     apply.OutcomeUnclear,
		Interrupted: &apply.InterruptedStep{Name: "0004_cents", TotalStatements: 1},
	}
	_, view, err := s.ParseChange(t, line).InspectOrphaned(t.Context(), approval.Request{}, s.Plan(t, line).Plan)
	testkit.FailOnError(t, err)
	outcome, err := json.Marshal(view)
	testkit.FailOnError(t, err)

	r := approval.Request{State: approval.Interrupted, OutcomeView: outcome, EncodedCall: line}
	for button, want := range map[string]bool{"resume": false, "retry": false, "force 4": true} {
		if call := requests.FindButtonCall(r, button); (call.Path != "") != want {
			t.Errorf("%s: got %v, want such a button: %t", button, call, want)
		}
	}
}
