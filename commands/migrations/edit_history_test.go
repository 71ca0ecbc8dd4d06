package migrations_test

import (
	"slices"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

func TestMigrateForceBaselineAndResolveWriteMigrationHistory(t *testing.T) {
	later := time.Date(2026, 11, 22, 12, 0, 0, 0, time.UTC)
	prisma := map[string]string{"1_init/migration.sql": "CREATE TABLE a ();", "2_note/migration.sql": "ALTER TABLE a ADD b text;", "3_more/migration.sql": "SELECT 3;"}
	failed := func(s *MigrationFixture) {
		s.History.Rows = []planner.HistoryRow{{Name: "1_init", Finished: &later}, {Name: "2_note"}}
	}
	tests := []struct {
		name      string
		tool      planner.Tool
		files     map[string]string
		state     func(*MigrationFixture)
		line      string
		wantWrite string
	}{
		{"force", planner.GolangMigrate, MigrationFiles, func(s *MigrationFixture) { s.History.Rows[0] = planner.HistoryRow{Version: "4", Dirty: true} }, "migrate force 3 orders", "force 3"},
		{"force_none", planner.GolangMigrate, MigrationFiles, func(s *MigrationFixture) { s.History.Rows[0] = planner.HistoryRow{Version: "1", Dirty: true} }, "migrate force none orders", "force "},
		{"baseline", planner.GolangMigrate, MigrationFiles, func(s *MigrationFixture) {
			s.History.Rows, s.History.TableMissing, s.History.HasApplicationTables = nil, true, true
		}, "migrate baseline 2 orders", "baseline 0001_customers 0002_orders"},
		{"resolve_version", planner.GolangMigrate, MigrationFiles, func(s *MigrationFixture) { s.History.Rows[0] = planner.HistoryRow{Version: "4", Dirty: true} }, "migrate resolve 0004_note rolled-back orders", "force 3"},
		{"resolve_applied", planner.Prisma, prisma, failed, "migrate resolve 2_note applied orders", "2_note applied"},
		{
			"resolve_supabase", planner.Supabase,
			map[string]string{"1_init.sql": "CREATE TABLE a ();", "2_note.sql": "ALTER TABLE a ADD b text;"},
			func(s *MigrationFixture) {
				s.History.Rows = []planner.HistoryRow{{Version: "1"}, {Version: "2", Name: "2_note", Dirty: true}}
			}, "migrate resolve 2_note applied orders", "2_note applied",
		},
		{"resolve_rolled_back", planner.Prisma, prisma, failed, "migrate resolve rolled-back 2_note orders", "2_note rolled back"},
	}
	for _, tt := range tests {
		s := NewMigrationFixture(t, tt.tool, tt.files)
		tt.state(s)
		change, planned := s.ParseChange(t, tt.line), s.Plan(t, tt.line)
		ExpectGolden(t, "migrate_"+tt.name+".golden", planned.View.FormatText()+"\n\n"+string(planned.Plan)+"\n")
		view, err := change.Run(t.Context(), approval.Request{}, planned.Plan, IgnoreProgress)
		if err != nil || view.Title != "History updated" || !slices.Equal(s.HistoryWrites, []string{tt.wantWrite}) || s.Identity != planned.DatabaseIdentity {
			t.Errorf("%s: got %q, %v, wrote %q, want %q", tt.name, view.Title, err, s.HistoryWrites, tt.wantWrite)
		}
		if outcome, _, err := change.InspectOrphaned(t.Context(), approval.Request{}, planned.Plan); outcome != command.ChangeNotDone || err != nil {
			t.Errorf("%s: outcome with an unchanged history = %s, %v, want not done", tt.name, outcome, err)
		}
		s.HistoryWrites, s.History.Rows = nil, []planner.HistoryRow{{Version: "6", Name: "3_more", Finished: &later}}
		if _, err := change.Run(t.Context(), approval.Request{}, planned.Plan, IgnoreProgress); err == nil || s.HistoryWrites != nil {
			t.Errorf("%s, changed history: wrote %q, %v, want an error and no write", tt.name, s.HistoryWrites, err)
		}
	}
}

func TestMigrateForceInspectsHistoryAndRefusesChangedFiles(t *testing.T) {
	s := NewMigrationFixture(t, planner.GolangMigrate, MigrationFiles)
	s.History.Rows[0] = planner.HistoryRow{Version: "4", Dirty: true}
	change, planned := s.ParseChange(t, "migrate force 3 orders"), s.Plan(t, "migrate force 3 orders")
	for _, tt := range []struct {
		now  planner.HistoryRow
		want command.ChangeOutcome
	}{
		{planner.HistoryRow{Version: "3"}, command.ChangeDone}, {planner.HistoryRow{Version: "4", Dirty: true}, command.ChangeNotDone}, {planner.HistoryRow{Version: "5"}, command.ChangeUnclear},
	} {
		s.History.Rows[0] = tt.now
		if outcome, _, err := change.InspectOrphaned(t.Context(), approval.Request{}, planned.Plan); outcome != tt.want || err != nil {
			t.Errorf("at %+v: outcome = %s, %v, want %s", tt.now, outcome, err, tt.want)
		}
	}
	s.WriteFile(t, "0003_total.up.sql", "SELECT 'another';")
	s.History.Rows[0] = planner.HistoryRow{Version: "4", Dirty: true}
	if _, err := change.Run(t.Context(), approval.Request{}, planned.Plan, IgnoreProgress); err == nil || s.HistoryWrites != nil {
		t.Errorf("changed file: wrote %q, %v, want an error and no write", s.HistoryWrites, err)
	}
}
