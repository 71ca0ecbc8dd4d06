package migrations_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

func TestMigrateStatusAndHistoryMatchGoldenFiles(t *testing.T) {
	s := NewMigrationFixture(t, planner.GolangMigrate, MigrationFiles)
	s.History.RecordedSteps = []planner.RecordedStep{
		{Request: 42, Name: "0002_orders", From: "1", Sum: "other bytes", At: Noon.Add(time.Minute), Took: 12 * time.Millisecond},
		{Request: 9, Name: "0003_total", From: "2", At: Noon.Add(-time.Hour), Took: time.Second},
	}
	s.Tools.Requests = &FakeRequestStore{Requests: []approval.Request{
		PendingRequest(func(r *approval.Request) { r.ID, r.Command, r.EncodedCall = 43, "migrate down", "migrate down orders" }),
		PendingRequest(func(r *approval.Request) { r.Command, r.EncodedCall = "migrate up", "migrate up orders" }, MarkEnded(approval.Succeeded, "")),
		PendingRequest(func(r *approval.Request) { r.ID = 41 }), // of another kind
	}}
	all := AllCommands(s.Tools)
	ExpectGolden(t, "migrate_status.golden", AskAsText(t, all, "migrate status orders"))
	ExpectGolden(t, "migrate_history.golden", AskAsText(t, all, "migrate history orders"))
	s.History.Rows[0] = planner.HistoryRow{Version: "5", Dirty: true}
	ExpectGolden(t, "migrate_status_dirty.golden", AskAsText(t, all, "migrate status orders"))
	s.Tools.Requests = nil
	if text := AskAsText(t, AllCommands(s.Tools), "migrate history orders"); !strings.Contains(text, "The requesters and approvers could not be read") {
		t.Errorf("history =\n%s\nwant a note that the requests could not be read", text)
	}
	prisma := NewMigrationFixture(t, planner.Prisma, map[string]string{"1_init/migration.sql": "CREATE TABLE a ();", "2_note/migration.sql": "ALTER TABLE a ADD b text;"})
	prisma.History.Rows = []planner.HistoryRow{{Name: "2_note"}}
	ExpectGolden(t, "migrate_status_prisma.golden", AskAsText(t, AllCommands(prisma.Tools), "migrate status orders"))
}

func TestSupabaseMigrateStatusMatchesGoldenFiles(t *testing.T) {
	s := NewMigrationFixture(t, planner.Supabase, map[string]string{"20240101000000_carts.sql": "CREATE TABLE carts ();", "20240102000000_late.sql": "SELECT 2;", "20240103000000_note.sql": "SELECT 3;", "20240104000000_Gift notes.sql": "SELECT 4;", "seed.sql": "SELECT 5;"})
	s.History.Rows = []planner.HistoryRow{{Version: "20240101000000"}, {Version: "20240103000000"}, {Version: "20240103120000"}}
	ExpectGolden(t, "migrate_status_supabase.golden", AskAsText(t, AllCommands(s.Tools), "migrate status orders"))
	s.History.Rows = s.History.Rows[:2]
	ExpectGolden(t, "migrate_plan_supabase.golden", AskAsText(t, AllCommands(s.Tools), "migrate plan orders"))
	s.History.Rows = []planner.HistoryRow{{Version: "20240101000000"}, {Version: "20240104000000", Name: "20240104000000_Gift notes", Dirty: true}}
	s.History.Partial = &planner.PartialMigration{Name: "20240104000000_Gift notes", To: "20240104000000", AppliedStatements: 1, TotalStatements: 2}
	ExpectGolden(t, "migrate_status_supabase_failed.golden", AskAsText(t, AllCommands(s.Tools), "migrate status orders"))
}

// migrate status already shows that a pending file cannot run, with the reason that the plan gives.
func TestMigrateStatusListsFilesThatCannotRun(t *testing.T) {
	s := NewMigrationFixture(t, planner.GolangMigrate, map[string]string{
		"3_at.up.sql": "", "4_fine.up.sql": "SELECT 1;", "5_wide.up.sql": "\xff\xfeS\x00", "6_dump.up.sql": "\\connect shop\nSELECT 1;", "7_rows.up.sql": "SELECT 1;\nCOPY orders FROM stdin;\n1\n\\.\n",
	})
	call, err := AllCommands(s.Tools).ParseLine("migrate status orders")
	if err != nil {
		t.Fatal(err)
	}
	view, err := call.Answer(t.Context(), Ana, call.Targets)
	if err != nil {
		t.Fatal(err)
	}
	document, err := answer.MarshalDocument(view)
	if err != nil {
		t.Fatal(err)
	}
	ExpectGolden(t, "migrate_status_refused.golden", view.FormatText()+"\n\n"+string(document)+"\n")
	_, err = s.ParseChange(t, "migrate up orders").Plan(t.Context())
	output, _ := errors.AsType[*ops.Error](err)
	if lines := answer.FormatTexts(view.Parts[0].Section.Lines); output == nil || !strings.HasSuffix(output.Message, view.Parts[0].Section.Reasons["5_wide"]) || output.Hint != lines[len(lines)-1] {
		t.Errorf("status = %q, error of up = %+v, want the same reason and hint", lines, output)
	}
	s.Plan(t, "migrate up 1 orders") // the hint recommends this
}

func TestStatusSaysWhyDriftWasNotChecked(t *testing.T) {
	s := NewMigrationFixture(t, planner.GolangMigrate, MigrationFiles)
	s.DriftErr = &ops.Error{Message: "Another session has locked a table."}
	want := "could not check for changes outside migrations: Another session"
	if got := AskAsText(t, AllCommands(s.Tools), "migrate status orders"); !strings.Contains(got, want) {
		t.Errorf("got %s, want %q", got, want)
	}
}

func TestStatusSaysThatNothingWasCompared(t *testing.T) {
	s := NewMigrationFixture(t, planner.GolangMigrate, MigrationFiles)
	s.Drift.UncomparedReason = "It has not recorded the schema yet."
	want := "could not check for changes outside migrations: It has not recorded"
	if got := AskAsText(t, AllCommands(s.Tools), "migrate status orders"); !strings.Contains(got, want) {
		t.Errorf("got %s, want %q", got, want)
	}
}
