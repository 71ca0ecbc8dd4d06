package migrations_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/commands/migrations/wording"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestMigrationPlanNamesSizeOfDroppedTableOnce(t *testing.T) {
	t.Parallel()
	s := NewMigrationFixture(t, planner.GolangMigrate, map[string]string{"0003_a.up.sql": "SELECT 1;", "0004_b.up.sql": "DROP TABLE customers;"})
	s.Facts.Tables["public.customers"] = schema.Table{Kind: schema.OrdinaryTable, Rows: 2_000_000, Bytes: 200_000_000}
	text := s.Plan(t, "migrate up orders").View.FormatText()
	const want = "line 1, drop-table: customers is dropped (about 2.0 million rows, 191 MB).\n"
	if !strings.Contains(text, want) {
		t.Errorf("want %q, got %s", want, text)
	}
}

func TestMigrateArgumentsAreParsedOrRefused(t *testing.T) {
	tests := []struct{ line, words string }{
		{"migrate up orders", "migrate up orders"},
		{"migrate up", "refused: Which database? Choose orders or reporting."},
		{"orders migrate up 2", "migrate up 2 orders"},
		{"please migrate the orders database up to 5 -- it is time", "migrate up to 5 orders"},
		{"migrate up to 20260110120000 orders", "migrate up to 20260110120000 orders"},
		{"migrate up to orders 5", "migrate up to 5 orders"},
		{"Migrate UP To 0005_index orders", "migrate up to 0005_index orders"},
		{"migrate up to 20260110_a.b-c orders", "migrate up to 20260110_a.b-c orders"},
		{"migrate up to orders", "refused: “to” needs a value."},
		{"migrate up 2 to 5 orders", "refused: Give either a number of migrations or a version, not both."},
		{"migrate up 0 orders", "refused: The number must be at least 1."},
		{"migrate up -1 orders", "refused: The n must be a whole number, not “-1”."},
		{"migrate up 20260110120000 orders", "refused: The n must be a whole number, not “20260110120000”."},
		{"migrate down orders", "migrate down orders"},
		{"migrate down 1 orders", "migrate down 1 orders"},
		{"migrate down to 3 orders", "migrate down to 3 orders"},
		{"migrate down 1 to 3 orders", "refused: Give either a number of migrations or a version, not both."},
		{"migrate goto orders 5", "migrate goto 5 orders"},
		{"migrate goto 5 on orders", "migrate goto 5 orders"},
		{"migrate goto orders", "refused: “migrate goto” also needs the version."},
		{"migrate force none orders", "migrate force none orders"},
		{"migrate baseline 3 orders", "migrate baseline 3 orders"},
		{"migrate resolve rolled-back 2_a orders", "migrate resolve 2_a rolled-back orders"},
		{"migrate resolve 2_a Applied orders", "migrate resolve 2_a Applied orders"},
		{"migrate resolve 2_a later orders", "refused: Choose applied or rolled-back."},
		{"migrate upp orders", "refused: “migrate upp orders” may mean several things."},
	}
	for _, tt := range tests {
		call, err := AllCommands(migrations.Tools{Targets: ShopTargets}).ParseLine(tt.line)
		switch {
		case err != nil:
			if got := "refused: " + err.Error(); got != tt.words {
				t.Errorf("%q: got %s, want %s", tt.line, got, tt.words)
			}
		case FormatBoundCall(call) != tt.words || call.Targets[0] != Orders:
			t.Errorf("%q: got %q about %v, want %q about orders", tt.line, FormatBoundCall(call), call.Targets, tt.words)
		default:
			again, err := AllCommands(migrations.Tools{Targets: ShopTargets}).ParseLine(FormatBoundCall(call))
			if err != nil || FormatBoundCall(again) != tt.words || again.Path != call.Path {
				t.Errorf("%q: parsing it again gives another call or %v, want the same call", FormatBoundCall(call), err)
			}
		}
	}
}

func TestMigrateUpPlanIsStableAndHidesPasswords(t *testing.T) {
	s := NewMigrationFixture(t, planner.GolangMigrate, MigrationFiles)
	planned := s.Plan(t, "migrate up orders")
	ExpectGolden(t, "migrate_up_plan.golden", planned.View.FormatText()+"\n\n"+string(planned.Plan)+"\n")
	if planned.DatabaseIdentity != (approval.DatabaseIdentity{System: "7291", Database: "shop"}) {
		t.Errorf("database = %+v, want shop on 7291", planned.DatabaseIdentity)
	}
	if strings.Contains(planned.View.FormatText()+string(planned.Plan), "swordfish") {
		t.Error("plan shows the password in the file, want it redacted")
	}
	if want := []string{"orders"}; !slices.Equal(s.FactNames, want) {
		t.Errorf("read facts of %q, want %q", s.FactNames, want)
	}
	s.Facts.Tables = nil
	s.FactsErr = &ops.Error{Message: "no rights"}
	again := s.Plan(t, "migrate up orders")
	if string(again.Plan) != string(planned.Plan) {
		t.Errorf("second plan = %s, want %s", again.Plan, planned.Plan)
	}
	if !strings.Contains(again.View.FormatText(), "could not be read: no rights") {
		t.Error("plan lacks the error of ReadFacts, want it shown")
	}
}

// A message shows a few screens of a long plan; the file in the thread has everything.
func TestPlanOfManyMigrationsIsTruncatedOnCardAndCompleteInFile(t *testing.T) {
	testkit.SkipIfShort(t)
	files := map[string]string{}
	for i := range 300 {
		files[string(rune('a'+i/26))+strings.Repeat("x", i%26)] = ""
	}
	many := map[string]string{}
	n := 1
	for name := range files {
		for _, column := range []string{"a", "b", "c", "d"} {
			many[padVersion(n)+"_"+name+".up.sql"] += "ALTER TABLE orders ADD COLUMN " + column + name + " int DEFAULT random();\n"
		}
		n++
	}
	s := NewMigrationFixture(t, planner.GolangMigrate, many)
	s.History.Rows = nil
	view := s.Plan(t, "migrate up orders").View
	short, whole := answer.TruncateForMessage(view)
	if lines := strings.Count(short.FormatText(), "\n"); lines > 200 || len(short.Parts) > answer.MaxMessageParts+1 {
		t.Errorf("card has %d lines in %d parts, want at most 200 lines and one message", lines, len(short.Parts))
	}
	for m := range many {
		if !strings.Contains(whole, strings.TrimSuffix(m, ".up.sql")) {
			t.Fatalf("the full plan lacks %s, want every migration", m)
		}
	}
	if !strings.Contains(short.FormatText(), "in the file in the thread") {
		t.Error("card does not mention the file in the thread, want a note")
	}
}

// Approvers read all SQL of a plan, whatever its length. dbbot refuses a plan that is too long for that.
func TestMigrationPlanShowsAllSQLToApproversOrIsRefused(t *testing.T) {
	testkit.SkipIfShort(t)
	file := func(size int) string {
		const start, end = "INSERT INTO orders VALUES (1, '", "'); -- the end"
		return start + strings.Repeat("x", size-len(start)-len(end)) + end
	}
	const limit = wording.MaxShownSQLBytes
	approve := policy.Rule{Approve: &policy.RequiredApprovals{Count: 1}}
	tests := []struct {
		sizes []int
		rule  policy.Rule
		want  string // the refusal; if empty, the plan has all SQL
	}{
		{sizes: []int{100}, rule: approve},
		{sizes: []int{limit}, rule: approve},
		{sizes: []int{limit / 2, limit / 2}, rule: approve},
		{sizes: []int{limit + 1}, rule: approve, want: "Approvers can read at most 2 MB. Split 0001_rows.up.sql into several migrations"},
		{sizes: []int{100, 100, limit}, rule: approve, want: "Request only the first 2 migrations."},
	}
	for _, test := range tests {
		files := map[string]string{}
		for i, size := range test.sizes {
			files[fmt.Sprintf("000%d_rows.up.sql", i+1)] = file(size)
		}
		s := NewMigrationFixture(t, planner.GolangMigrate, files)
		s.History.Rows = nil
		s.Tools.Policy.Entries = []policy.Entry{{Environments: []string{"*"}, Rules: map[ops.Risk]policy.Rule{ops.RiskChange: test.rule}}}
		planned, err := s.ParseChange(t, "migrate up orders").Plan(t.Context())
		if test.want != "" {
			if got := ops.ErrorMessageWithHint(err, ""); !strings.Contains(got, test.want) {
				t.Errorf("%v: error = %s, want %q", test.sizes, got, test.want)
			}
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Count(planned.View.FormatText(), "'); -- the end"); got != len(files) {
			t.Errorf("%v: plan has the end of %d files, want %d", test.sizes, got, len(files))
		}
	}
}

// Without approvers, dbbot runs larger files, too. The plan is still small enough to be stored, and says what it leaves out.
func TestPlanOfHugeMigrationFileIsTruncatedWithNote(t *testing.T) {
	testkit.SkipIfShort(t)
	sql := strings.Repeat("UPDATE orders SET total = 1;\n", 5_000) + "-- "
	sql += strings.Repeat("x", wording.MaxShownSQLBytes)
	s := NewMigrationFixture(t, planner.GolangMigrate, map[string]string{"0001_rows.up.sql": sql})
	s.History.Rows = nil
	planned := s.Plan(t, "migrate up orders")
	body, err := json.Marshal(planned.View)
	if err != nil || len(body) > 4<<20 || len(planned.Plan) > 1000 {
		t.Errorf("view of %d bytes, plan of %d, %v, want at most 4 MB and 1000 bytes", len(body), len(planned.Plan), err)
	}
	for _, want := range []string{"more about this file are not shown", "0001_rows.up.sql, sum ", ": the first 2 MB of"} {
		if !strings.Contains(planned.View.FormatText(), want) {
			t.Errorf("plan lacks %q, want it shown", want)
		}
	}
}

func padVersion(n int) string {
	text := "0000" + string(rune('0'+n/100)) + string(rune('0'+n/10%10)) + string(rune('0'+n%10))
	return text[len(text)-4:]
}

func TestImpossibleMigrationsAreRefusedWithReason(t *testing.T) {
	dirty := func(s *MigrationFixture) { s.History.Rows[0].Dirty = true }
	tests := []struct {
		line   string
		modify func(*MigrationFixture)
		want   string
	}{
		{"migrate up orders", func(s *MigrationFixture) { s.History.Rows[0].Version = "6" }, "Nothing is pending: the database is at 6."},
		{"migrate up orders", dirty, "Version 3 is dirty: a migration failed there. golang-migrate runs nothing more."},
		{"migrate up to 9 orders", func(*MigrationFixture) {}, "The folder has no version 9."},
		{"migrate down orders", func(s *MigrationFixture) { s.History.Rows[0].Version = "6" }, "0006_forget has no down file. golang-migrate would mark it as undone and run nothing."},
		{"migrate down to 4 orders", func(*MigrationFixture) {}, "4 is newer than the current version."},
		{"migrate up orders", func(s *MigrationFixture) { s.History.Rows[0].Version = "9" }, "The database is at version 9, which is not in the folder. golang-migrate cannot continue from there."},
		{"migrate up orders", func(s *MigrationFixture) {
			s.HistoryErr = &ops.Error{Message: "orders cannot be reached.", Cause: ops.ErrUnavailable}
		}, "orders cannot be reached."},
		{"migrate up orders", func(s *MigrationFixture) { s.Tools.Databases = nil }, "No folder of migrations is configured for orders."},
		{"migrate up 1 orders", func(s *MigrationFixture) {
			_ = os.WriteFile(filepath.Join(s.Dir, "0004_note.up.sql"), []byte("COPY orders FROM STDIN;"), 0o600)
		}, "0004_note.up.sql cannot be run. "},
		{"migrate force 3 orders", func(*MigrationFixture) {}, "The database is already at 3 and not dirty."},
		{"migrate baseline 3 orders", func(*MigrationFixture) {}, "The database already has a migration history, at 3."},
		{"migrate resolve 0003_total applied orders", func(*MigrationFixture) {}, "The database is already at 3 and not dirty."},
		{"migrate resolve 0002_orders rolled-back orders", func(*MigrationFixture) {}, "The database is at 3, and golang-migrate counts all migrations up to that version."},
	}
	for _, tt := range tests {
		s := NewMigrationFixture(t, planner.GolangMigrate, MigrationFiles)
		tt.modify(s)
		_, err := s.ParseChange(t, tt.line).Plan(t.Context())
		if err == nil || !strings.HasPrefix(err.Error(), tt.want) {
			t.Errorf("%s: %v, want %s", tt.line, err, tt.want)
		}
		if errors.Is(err, ops.ErrUnavailable) != (s.HistoryErr != nil) {
			t.Errorf("%s: error = %v, want ErrUnavailable only for an unreachable database", tt.line, err)
		}
	}
}
