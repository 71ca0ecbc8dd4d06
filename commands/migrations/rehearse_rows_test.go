package migrations_test

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/migrate/lint/locking"
	"github.com/dbbot/dbbot/ops/migrate/rehearse"
)

// migrateUpRequest is a request for all migrations of a scene.
func migrateUpRequest(t *testing.T, s *MigrationFixture) approval.Request {
	t.Helper()
	return approval.Request{Command: "migrate up", Target: ops.Target{Database: "orders", Environment: "production"}, Plan: s.Plan(t, "migrate up orders").Plan}
}

func TestRehearsalOnRowsResultsMatchGoldenFile(t *testing.T) {
	rewrite := TracedStatement(3200*time.Millisecond, locking.Lock{Relation: "public.orders", Mode: locking.ShareRowExclusive, Scan: true})
	rewrite.Trace.HeldModes = map[string]string{}
	whole := rehearse.Trace{HasRows: true, RowsAt: time.Date(2026, 12, 23, 3, 0, 0, 0, time.UTC), Steps: []rehearse.Step{
		{Statements: []rehearse.Statement{rewrite}}, {Statements: []rehearse.Statement{{Took: 37800 * time.Millisecond}}}, {},
	}}
	refused := rehearse.Failure{
		Step: 1, Line: 1, Code: "23514", Message: `check constraint "paid" of relation "orders" is violated by some row`,
		Rows: &rehearse.OffendingRows{Table: "orders", Count: 3, Keys: []string{"4", "9", "17"}, AreKeysOpaque: true, RepairSQL: "UPDATE orders SET total = … WHERE id IN (4, 9, 17);"},
	}
	named := refused
	named.Rows = &rehearse.OffendingRows{Table: "customers", Count: 1200, Keys: []string{"ada@example.com"}}
	unknown := refused
	unknown.Rows = nil
	var text strings.Builder
	for _, change := range []func(*rehearse.Trace){
		func(*rehearse.Trace) {},
		func(r *rehearse.Trace) { r.Failure = &refused },
		func(r *rehearse.Trace) { r.Failure = &named },
		func(r *rehearse.Trace) { r.Failure = &unknown },
		func(r *rehearse.Trace) {
			r.Steps = []rehearse.Step{{}, {RefusalReason: "Line 2, ALTER ROLE, acts outside the database."}, {}}
		},
		func(r *rehearse.Trace) {
			*r = rehearse.Trace{HasRows: true, RefusalReason: "orders has no verified backup. Take one: /db backup now."}
		},
	} {
		trace := whole
		change(&trace)
		s := NewMigrationFixture(t, migrate.GolangMigrate, MigrationFiles)
		s.Tools.Rehearsals = FakeRehearser{OnRows: trace, IsDisabled: true}
		tools, r := s.Tools.Wire().Migrations, migrateUpRequest(t, s)
		if !tools.CanRehearseOnRows(r) {
			t.Error("CanRehearseOnRows = false, want true")
		}
		section, _ := tools.RehearseOnRows(t.Context(), r)
		text.WriteString(answer.View{Parts: []answer.Part{{Section: &section}}}.FormatText() + "\n")
	}
	ExpectGolden(t, "migrate_up_on_rows.golden", text.String())
}
