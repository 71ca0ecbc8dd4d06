package migrations_test

import (
	"strings"
	"testing"

	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
)

func TestCopyOfAppliedFileGetsWarning(t *testing.T) {
	const sql = "CREATE TABLE IF NOT EXISTS notes (id bigint PRIMARY KEY);"
	const want = "4_again has the same SQL as 3_notes, which is already applied."
	s := NewMigrationFixture(t, planner.GolangMigrate, map[string]string{"3_notes.up.sql": sql, "4_again.up.sql": sql})

	plan := s.Plan(t, "migrate up orders").View
	if text := plan.FormatText(); !strings.Contains(text, want) {
		t.Errorf("plan = %s, want %q", text, want)
	}
	if text := plan.Short.FormatText(); !strings.Contains(text, want) {
		t.Errorf("card = %s, want %q", text, want)
	}
	if plan.Severity != ops.Warning {
		t.Errorf("severity = %v, want a warning", plan.Severity)
	}
	if text := AskAsText(t, AllCommands(s.Tools), "migrate plan orders"); !strings.Contains(text, want) {
		t.Errorf("answer = %s, want %q", text, want)
	}
}
