package migrations_test

import (
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/migrate/apply"
	"github.com/dbbot/dbbot/ops/reverse"
	"github.com/dbbot/dbbot/ops/review/lint"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/tasktest"
)

const addNoteSQL = "ALTER TABLE orders ADD COLUMN note text;"

// newLoggingFixture has a state database and a log.
func newLoggingFixture(t *testing.T, files map[string]string) (*MigrationFixture, *strings.Builder) {
	t.Helper()
	log := &strings.Builder{}
	s := NewMigrationFixture(t, migrate.GolangMigrate, files)
	s.Tools.TaskRecords = &tasktest.MemoryStore{}
	s.Tools.Log = slog.New(slog.NewTextHandler(log, nil))
	return s, log
}

func newUndoableRequest() approval.Request {
	return approval.Request{ID: 7, Target: Orders, RequestedAt: time.Now()}
}

// reversingRehearser has a reverse for one file.
type reversingRehearser struct{ FakeRehearser }

func (reversingRehearser) FindReverses(string, []lint.ParsedStep) reverse.Set {
	return reverse.Set{Reverses: []*reverse.Reverse{{}}}
}

func TestResultThatRefersToLogHasItsCauseThere(t *testing.T) {
	s, log := newLoggingFixture(t, map[string]string{"3_total.up.sql": "SELECT 1;", "4_note.up.sql": addNoteSQL})
	s.Tools.Rehearsals = reversingRehearser{FakeRehearser{IsDisabled: true}}
	s.Report = apply.Report{FinishedSteps: []apply.FinishedStep{{}}} // the fake migrator calls no recorder
	plan := s.Plan(t, "migrate up orders").Plan

	view, err := s.ParseChange(t, "migrate up orders").Run(t.Context(), newUndoableRequest(), plan, IgnoreProgress)

	testkit.FailOnError(t, err)
	if text := view.Short.FormatText(); !strings.Contains(text, "could not prepare its reverse. See dbbot's log.") {
		t.Errorf("result = %s, want no Undo", text)
	}
	if !strings.Contains(log.String(), `database=orders request=#7 cause="the file has not finished"`) {
		t.Errorf("log = %q, want the request and the cause", log)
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
