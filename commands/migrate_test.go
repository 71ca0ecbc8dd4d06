package commands

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/approval"
	"github.com/dbbot/dbbot/ops/migrate"
	"github.com/dbbot/dbbot/ops/migrate/apply"
	"github.com/dbbot/dbbot/ops/migrate/lint"
	"github.com/dbbot/dbbot/ops/migrate/lint/schema"
	"github.com/dbbot/dbbot/ops/policy"
)

// fakeMigrator is a database with a migration history and facts. It remembers what ran there.
type fakeMigrator struct {
	server      apply.Server
	history     migrate.History
	facts       schema.Facts
	historyErr  error // result of ReadHistory
	factsErr    error // result of ReadFacts
	report      apply.Report
	runErr      error // result of RunSteps and EditHistory
	orphanedRun apply.OrphanedRun
	inspectErr  error // result of InspectOrphanedRun

	factNames     []string // names that facts were asked for
	ranSteps      []apply.PreparedStep
	identity      approval.DatabaseIdentity
	historyWrites []string
}

func (f *fakeMigrator) ReadHistory(context.Context, string) (apply.Server, migrate.History, error) {
	return f.server, f.history, f.historyErr
}

func (f *fakeMigrator) ReadFacts(_ context.Context, _ string, names []string, _ []lint.ParsedStep) (schema.Facts, error) {
	f.factNames = names
	return f.facts, f.factsErr
}

func (f *fakeMigrator) RunSteps(_ context.Context, _ string, _ approval.Request, on approval.DatabaseIdentity, steps []apply.PreparedStep, progress ops.Progress) (apply.Report, error) {
	f.ranSteps, f.identity = steps, on
	progress("0004: ALTER TABLE, statement 1 of 1", 0, 1)
	return f.report, f.runErr
}

func (f *fakeMigrator) InspectOrphanedRun(context.Context, string, approval.Request, int) (apply.OrphanedRun, error) {
	return f.orphanedRun, f.inspectErr
}

func (f *fakeMigrator) EditHistory(ctx context.Context, _ string, _ approval.Request, on approval.DatabaseIdentity, _ ops.Progress, do func(context.Context, apply.HistoryWriter) error) error {
	f.identity = on
	if f.runErr != nil {
		return f.runErr
	}
	return do(ctx, fakeHistoryWriter{f})
}

type fakeHistoryWriter struct{ f *fakeMigrator }

func (o fakeHistoryWriter) ReadHistory(context.Context) (migrate.History, error) {
	return o.f.history, nil
}

func (o fakeHistoryWriter) AcceptDifferences(_ context.Context, all []migrate.Migration) error {
	o.f.historyWrites = append(o.f.historyWrites, "accept "+strings.Join(migrate.Names(all), " "))
	for _, m := range all {
		a := migrate.AcceptedDifference{Name: m.Name}
		if m.Up != nil {
			a.Sum = m.Up.Sum
		}
		o.f.history.Accepted = append(o.f.history.Accepted, a)
	}
	return nil
}

func (o fakeHistoryWriter) ForceVersion(_ context.Context, version string) error {
	o.f.historyWrites = append(o.f.historyWrites, "force "+version)
	return nil
}

func (o fakeHistoryWriter) MarkAppliedOrRolledBack(_ context.Context, m migrate.Migration, applied bool) error {
	how := "rolled back"
	if applied {
		how = "applied"
	}
	o.f.historyWrites = append(o.f.historyWrites, m.Name+" "+how)
	return nil
}

func (o fakeHistoryWriter) BaselineMigrations(_ context.Context, all []migrate.Migration) error {
	o.f.historyWrites = append(o.f.historyWrites, "baseline "+strings.Join(migrate.Names(all), " "))
	return nil
}

// migrationFixture is a folder with six migrations and a database at version 3.
type migrationFixture struct {
	*fakeMigrator
	dir   string
	tools Tools
}

var migrationFiles = map[string]string{
	"0001_customers.up.sql": "CREATE TABLE customers (id bigint);", "0001_customers.down.sql": "DROP TABLE customers;",
	"0002_orders.up.sql": "CREATE TABLE orders (id bigint);", "0002_orders.down.sql": "DROP TABLE orders;",
	"0003_total.up.sql": "ALTER TABLE orders ADD COLUMN total numeric;", "0003_total.down.sql": "ALTER TABLE orders DROP COLUMN total;",
	"0004_note.up.sql": "ALTER TABLE orders ADD COLUMN note text;\n", "0004_note.down.sql": "ALTER TABLE orders DROP COLUMN note;",
	"0005_index.up.sql":  "CREATE INDEX orders_note ON orders (note);\nALTER ROLE shop PASSWORD 'swordfish';\n",
	"0006_forget.up.sql": "ALTER TABLE orders DROP COLUMN total;\n", "0007-typo.up.sql": "SELECT 1;",
}

func newMigrationFixture(t testing.TB, tool migrate.Tool, files map[string]string) *migrationFixture {
	t.Helper()
	s := &migrationFixture{dir: t.TempDir(), fakeMigrator: &fakeMigrator{server: apply.Server{System: "7291", Database: "shop", Schema: "public", Role: "owner", Version: 150018}}}
	for path, sql := range files {
		s.writeFile(t, path, sql)
	}
	s.history = migrate.History{Tool: tool, Rows: []migrate.HistoryRow{{Version: "3"}}}
	s.facts = schema.Facts{Version: 15, SearchPath: []string{"public"}, Tables: map[string]schema.Table{
		"public.orders": {Kind: schema.OrdinaryTable, Rows: 2_400_000, Bytes: 240_000_000, ScansPerSecond: 12, LongestTransaction: 3 * time.Minute, Columns: []schema.Column{{Name: "id", Type: "bigint"}, {Name: "total", Type: "numeric"}}},
	}}
	s.tools = Tools{Targets: shopTargets, Migrator: s.fakeMigrator, Databases: map[string]command.Database{"orders": {Migrations: migrate.Folder{Tool: tool, Dir: s.dir}}}}
	return s
}

func (s *migrationFixture) writeFile(t testing.TB, path, sql string) {
	t.Helper()
	full := filepath.Join(s.dir, path)
	if err := os.MkdirAll(filepath.Dir(full), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(full, []byte(sql), 0o600); err != nil {
		t.Fatal(err)
	}
}

func (s *migrationFixture) parseChange(t *testing.T, line string) *command.BoundChange {
	t.Helper()
	call, err := All(s.tools).ParseLine(line)
	if err != nil || call.Change == nil {
		t.Fatalf("%q: got %+v, %v, want a change", line, call, err)
	}
	return call.Change
}

func (s *migrationFixture) plan(t *testing.T, line string) command.PlannedChange[json.RawMessage] {
	t.Helper()
	planned, err := s.parseChange(t, line).Plan(t.Context())
	if err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	return planned
}

func TestPlanNamesSizeOfDroppedTableOnce(t *testing.T) {
	t.Parallel()
	s := newMigrationFixture(t, migrate.GolangMigrate, map[string]string{"0003_a.up.sql": "SELECT 1;", "0004_b.up.sql": "DROP TABLE customers;"})
	s.facts.Tables["public.customers"] = schema.Table{Kind: schema.OrdinaryTable, Rows: 2_000_000, Bytes: 200_000_000}
	text := s.plan(t, "migrate up orders").View.FormatText()
	if want := "0004_b, line 1: customers is dropped (about 2.0 million rows, 191 MB).\n"; !strings.Contains(text, want) {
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
		call, err := All(Tools{Targets: shopTargets}).ParseLine(tt.line)
		switch {
		case err != nil:
			if got := "refused: " + err.Error(); got != tt.words {
				t.Errorf("%q: got %s, want %s", tt.line, got, tt.words)
			}
		case formatBoundCall(call) != tt.words || call.Targets[0] != orders:
			t.Errorf("%q: got %q about %v, want %q about orders", tt.line, formatBoundCall(call), call.Targets, tt.words)
		default:
			again, err := All(Tools{Targets: shopTargets}).ParseLine(formatBoundCall(call))
			if err != nil || formatBoundCall(again) != tt.words || again.Path != call.Path {
				t.Errorf("%q: parsing it again gives another call or %v, want the same call", formatBoundCall(call), err)
			}
		}
	}
}

func TestMigrateUpPlanIsStableAndHidesPasswords(t *testing.T) {
	s := newMigrationFixture(t, migrate.GolangMigrate, migrationFiles)
	planned := s.plan(t, "migrate up orders")
	expectGolden(t, "migrate_up_plan.golden", planned.View.FormatText()+"\n\n"+string(planned.Plan)+"\n")
	if planned.DatabaseIdentity != (approval.DatabaseIdentity{System: "7291", Database: "shop"}) {
		t.Errorf("database = %+v, want shop on 7291", planned.DatabaseIdentity)
	}
	if strings.Contains(planned.View.FormatText()+string(planned.Plan), "swordfish") {
		t.Error("plan shows the password in the file, want it redacted")
	}
	if want := []string{"orders"}; !slices.Equal(s.factNames, want) {
		t.Errorf("read facts of %q, want %q", s.factNames, want)
	}
	s.facts.Tables = nil
	s.factsErr = &ops.Error{Message: "no rights"}
	again := s.plan(t, "migrate up orders")
	if string(again.Plan) != string(planned.Plan) {
		t.Errorf("second plan = %s, want %s", again.Plan, planned.Plan)
	}
	if !strings.Contains(again.View.FormatText(), "could not be read: no rights") {
		t.Error("plan lacks the error of ReadFacts, want it shown")
	}
}

// A message shows a few screens of a long plan; the file in the thread has everything.
func TestPlanOfManyFilesIsTruncatedOnCardAndCompleteInFile(t *testing.T) {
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
	s := newMigrationFixture(t, migrate.GolangMigrate, many)
	s.history.Rows = nil
	view := s.plan(t, "migrate up orders").View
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
func TestPlanShowsAllSQLToApproversOrIsRefused(t *testing.T) {
	file := func(size int) string {
		const start, end = "INSERT INTO orders VALUES (1, '", "'); -- the end"
		return start + strings.Repeat("x", size-len(start)-len(end)) + end
	}
	const limit = migrations.MaxShownSQLBytes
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
		s := newMigrationFixture(t, migrate.GolangMigrate, files)
		s.history.Rows = nil
		s.tools.Policy.Entries = []policy.Entry{{Environments: []string{"*"}, Rules: map[ops.Risk]policy.Rule{ops.RiskChange: test.rule}}}
		planned, err := s.parseChange(t, "migrate up orders").Plan(t.Context())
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
func TestPlanOfHugeFileIsTruncatedWithNote(t *testing.T) {
	s := newMigrationFixture(t, migrate.GolangMigrate, map[string]string{"0001_rows.up.sql": strings.Repeat("UPDATE orders SET total = 1;\n", 5_000) + "-- " + strings.Repeat("x", migrations.MaxShownSQLBytes)})
	s.history.Rows = nil
	planned := s.plan(t, "migrate up orders")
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
	dirty := func(s *migrationFixture) { s.history.Rows[0].Dirty = true }
	tests := []struct {
		line   string
		modify func(*migrationFixture)
		want   string
	}{
		{"migrate up orders", func(s *migrationFixture) { s.history.Rows[0].Version = "6" }, "Nothing is pending: the database is at 6."},
		{"migrate up orders", dirty, "Version 3 is dirty: a migration failed there. golang-migrate runs nothing more."},
		{"migrate up to 9 orders", func(*migrationFixture) {}, "The folder has no version 9."},
		{"migrate down orders", func(s *migrationFixture) { s.history.Rows[0].Version = "6" }, "0006_forget has no down file. golang-migrate would mark it as undone and run nothing."},
		{"migrate down to 4 orders", func(*migrationFixture) {}, "4 is newer than the current version."},
		{"migrate up orders", func(s *migrationFixture) { s.history.Rows[0].Version = "9" }, "The database is at version 9, which is not in the folder. golang-migrate cannot continue from there."},
		{"migrate up orders", func(s *migrationFixture) {
			s.historyErr = &ops.Error{Message: "orders cannot be reached.", Cause: ops.ErrUnavailable}
		}, "orders cannot be reached."},
		{"migrate up orders", func(s *migrationFixture) { s.tools.Databases = nil }, "No folder of migrations is configured for orders."},
		{"migrate up 1 orders", func(s *migrationFixture) {
			_ = os.WriteFile(filepath.Join(s.dir, "0004_note.up.sql"), []byte("COPY orders FROM STDIN;"), 0o600)
		}, "0004_note.up.sql cannot be run. "},
		{"migrate force 3 orders", func(*migrationFixture) {}, "The database is already at 3 and not dirty."},
		{"migrate baseline 3 orders", func(*migrationFixture) {}, "The database already has a migration history, at 3."},
		{"migrate resolve 0003_total applied orders", func(*migrationFixture) {}, "The database is already at 3 and not dirty."},
		{"migrate resolve 0002_orders rolled-back orders", func(*migrationFixture) {}, "The database is at 3, and golang-migrate counts all migrations up to that version."},
	}
	for _, tt := range tests {
		s := newMigrationFixture(t, migrate.GolangMigrate, migrationFiles)
		tt.modify(s)
		_, err := s.parseChange(t, tt.line).Plan(t.Context())
		if err == nil || !strings.HasPrefix(err.Error(), tt.want) {
			t.Errorf("%s: %v, want %s", tt.line, err, tt.want)
		}
		if errors.Is(err, ops.ErrUnavailable) != (s.historyErr != nil) {
			t.Errorf("%s: error = %v, want ErrUnavailable only for an unreachable database", tt.line, err)
		}
	}
}
