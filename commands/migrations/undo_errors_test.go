package migrations_test

import (
	"bytes"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/reverse"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/tasktest"
)

const addNoteSQL = "ALTER TABLE orders ADD COLUMN note text;"

// newLoggingFixture has a state database and a log.
func newLoggingFixture(t *testing.T, files map[string]string) (*MigrationFixture, *strings.Builder) {
	t.Helper()
	log := &strings.Builder{}
	s := NewMigrationFixture(t, planner.GolangMigrate, files)
	s.Tools.TaskRecords = &tasktest.MemoryStore{}
	s.Tools.Log = slog.New(slog.NewTextHandler(log, nil))
	return s, log
}

func newUndoableRequest() approval.Request {
	return approval.Request{ID: 7, Target: Orders, RequestedAt: time.Now()}
}

// newReversibleFixture has a pending file whose rehearsal proves a reverse.
func newReversibleFixture(t *testing.T) (*MigrationFixture, *strings.Builder) {
	t.Helper()
	s, log := newLoggingFixture(t, map[string]string{"3_total.up.sql": "SELECT 1;", "4_note.up.sql": addNoteSQL})
	s.Tools.Rehearsals = FakeRehearser{}
	s.Trace = rehearse.Observation{
		Steps:    make([]rehearse.Step, 1),
		Reverses: reverse.Set{Reverses: []*reverse.Reverse{{}}},
	}
	return s, log
}

func TestResultThatRefersToLogHasItsCauseThere(t *testing.T) {
	s, log := newReversibleFixture(t)
	s.Report = apply.Report{FinishedSteps: []apply.FinishedStep{{}}} // the fake migrator calls no recorder
	plan := bytes.Replace(s.Plan(t, "migrate up orders").Plan, []byte(`,"undo":"promised"`), nil, 1)

	view, err := s.ParseChange(t, "migrate up orders").Run(t.Context(), newUndoableRequest(), plan, IgnoreProgress)

	testkit.FailOnError(t, err)
	if text := view.Short.FormatText(); !strings.Contains(text, "could not prepare its reverse. See dbbot's log.") {
		t.Errorf("result = %s, want no Undo", text)
	}
	if !strings.Contains(log.String(), `database=orders request=#7 cause="the file has not finished"`) {
		t.Errorf("log = %q, want the request and the cause", log)
	}
}

func TestPromiseOutlastsOnlyAnIncompleteRehearsal(t *testing.T) {
	s, _ := newReversibleFixture(t)
	approved := s.Plan(t, "migrate up orders").Plan
	recheck := s.ParseChange(t, "migrate up orders").LimitToPlan(approved)
	proved := s.Trace

	s.Trace = rehearse.Observation{Gaps: NewGaps(gap.Refused, "The schema could not be read.")}
	if planned, err := recheck.Plan(t.Context()); err != nil || !bytes.Equal(planned.Plan, approved) {
		t.Errorf("after an incomplete rehearsal: got %s, %v, want %s", planned.Plan, err, approved)
	}

	s.Trace = proved
	s.Trace.Reverses = proved.Reverses.WithObstacle(0, "The table has grown.")
	const want = "The promised Undo is no longer possible. The table has grown."
	if _, err := recheck.Plan(t.Context()); ops.ErrorMessage(err, "") != want {
		t.Errorf("after an obstacle: error = %v, want %q", err, want)
	}
}

func TestOnlyAPromisedUndoSparesTheWarningAboutTheCopy(t *testing.T) {
	for words, want := range map[string]bool{"migrate up orders": false, "migrate up orders no-undo": true} {
		s, _ := newReversibleFixture(t)
		s.WriteFile(t, "4_note.up.sql", "UPDATE orders SET total = 0 WHERE id = 7;")
		database := s.Tools.Databases["orders"]
		database.LocalCopies = &command.LocalCopies{Exist: func() bool { return false }}
		s.Tools.Databases["orders"] = database
		backups := &FakeRequiredBackups{HasNoStore: true, LocalErr: &ops.Error{Message: "The disk is full."}}
		s.WithPolicy(policy.Rule{}, backups)

		if view := s.Plan(t, words).View; (view.Verdict() == ops.Critical) != want {
			t.Errorf("%s: want red = %t, got %s\n%s", words, want, view.Verdict(), view.Short.FormatText())
		}
		backups.LocalErr = nil
		if plan := string(s.Plan(t, words).Plan); !strings.Contains(plan, `"backup":"before"`) {
			t.Errorf("%s: plan = %s, want a backup if there is room", words, plan)
		}
	}
}

func TestOrphanedRunSaysWhetherItKnowsOfAnUndo(t *testing.T) {
	for name, tt := range map[string]struct {
		hasDownFile, isFolderGone bool
		want                      string
	}{
		"down file":         {hasDownFile: true, want: "You can undo this"},
		"no down file":      {want: "interrupted before it could store a reverse"},
		"unreadable folder": {hasDownFile: true, isFolderGone: true, want: "dbbot could not look for an Undo: "},
	} {
		t.Run(name, func(t *testing.T) {
			files := map[string]string{"3_total.up.sql": "SELECT 1;", "4_note.up.sql": addNoteSQL}
			if tt.hasDownFile {
				files["4_note.down.sql"] = "ALTER TABLE orders DROP COLUMN note;"
			}
			s, log := newLoggingFixture(t, files)
			s.OrphanedRun = apply.OrphanedRun{Outcome: apply.AllStepsDone}
			s.OrphanedRun.FinishedSteps = make([]planner.RecordedStep, 1)
			change := s.ParseChange(t, "migrate up orders")
			plan := s.Plan(t, "migrate up orders").Plan
			if tt.isFolderGone {
				testkit.FailOnError(t, os.RemoveAll(s.Dir))
			}

			outcome, view, err := change.InspectOrphaned(t.Context(), newUndoableRequest(), plan)

			text := view.Short.FormatText()
			if err != nil || outcome != command.ChangeDone || !strings.Contains(text, tt.want) {
				t.Errorf("got %s, %v and\n%s\nwant %q", outcome, err, text, tt.want)
			}
			if strings.Contains(log.String(), s.Dir) != tt.isFolderGone {
				t.Errorf("log = %q, want the folder in it: %t", log, tt.isFolderGone)
			}
		})
	}
}
