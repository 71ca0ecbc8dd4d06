package migrations_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/rules/task"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/tasktest"
)

// newRenumberedFixture lets dbbot see 3_cents as applied, and then renames it to 4_cents.
func newRenumberedFixture(t *testing.T) *MigrationFixture {
	t.Helper()
	sql := planner.Goose.FormatMigration("UPDATE orders SET total = total * 100 WHERE id < 50;")
	s := NewMigrationFixture(t, planner.Goose, map[string]string{"3_cents.sql": sql})
	s.Tools.TaskRecords = &tasktest.MemoryStore{}

	testkit.FailOnError(t, s.Tools.RememberAppliedFiles(t.Context(), Orders))
	testkit.FailOnError(t, os.Rename(filepath.Join(s.Dir, "3_cents.sql"), filepath.Join(s.Dir, "4_cents.sql")))
	return s
}

func TestRenumberedSeenFileIsRefusedWithBothWaysOut(t *testing.T) {
	_, err := newRenumberedFixture(t).ParseChange(t, "migrate up orders").Plan(t.Context())

	got := ops.ErrorMessageWithHint(err, "")
	for _, want := range []string{"same SQL as 3_cents", "resolve 4_cents applied", "resolve 3 rolled-back"} {
		if !strings.Contains(got, want) {
			t.Errorf("refusal = %s, want %q", got, want)
		}
	}
}

type unavailableStore struct{ task.Store }

func (unavailableStore) ReadTaskRecord(context.Context, task.ID) (string, time.Time, error) {
	return "", time.Time{}, ops.ErrUnavailable
}

func TestQuestionsSayThatSeenFilesAreUnread(t *testing.T) {
	s := newRenumberedFixture(t)
	s.Tools.TaskRecords = unavailableStore{}

	for _, line := range []string{"migrate status orders", "migrate plan orders"} {
		text := AskAsText(t, AllCommands(s.Tools), line)
		if !strings.Contains(text, "4_cents") {
			t.Errorf("%s = %s, want the pending file", line, text)
		}
		if !strings.Contains(text, "may miss renumbered files") {
			t.Errorf("%s = %s, want what dbbot could not check", line, text)
		}
	}
}

func TestNothingIsRequestedWhileSeenFilesAreUnread(t *testing.T) {
	s := newRenumberedFixture(t)
	s.Tools.TaskRecords = unavailableStore{}

	_, err := s.ParseChange(t, "migrate up orders").Plan(t.Context())
	if !errors.Is(err, ops.ErrUnavailable) {
		t.Fatalf("error = %v, want one that allows another attempt", err)
	}
	if !strings.Contains(err.Error(), "which files the applied migrations had") {
		t.Errorf("error = %v, want the reason", err)
	}
}
