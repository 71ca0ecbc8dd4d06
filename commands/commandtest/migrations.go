package commandtest

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
	"github.com/dbbot/dbbot/ops/migrations/runner"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/policy"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/testkit"
)

// FakeMigrator is a database with a migration history and facts. It remembers what ran there.
type FakeMigrator struct {
	Server      apply.Server
	History     planner.History
	Watched     toolhistory.State
	Facts       schema.Facts
	Drift       planner.Drift
	Trace       rehearse.Observation // result of Rehearse
	DriftErr    error                // result of ReadDrift
	HistoryErr  error                // result of ReadHistory
	FactsErr    error                // result of ReadFacts
	Report      apply.Report
	RunErr      error // result of RunSteps and EditHistory
	OrphanedRun apply.OrphanedRun
	InspectErr  error // result of InspectOrphanedRun

	FactNames     []string          // names that facts were asked for
	FactSteps     []lint.ParsedStep // steps that facts were asked for
	Origin        review.Origin     // of the last rehearsal
	RanSteps      []apply.PreparedStep
	Identity      approval.DatabaseIdentity
	HistoryWrites []string
}

func (f *FakeMigrator) ReadHistory(context.Context, string) (apply.Server, planner.History, error) {
	return f.Server, f.History, f.HistoryErr
}

// ReadStatements returns the rows of History.
func (f *FakeMigrator) ReadStatements(context.Context, string, []string) ([]planner.HistoryRow, error) {
	return f.History.Rows, f.HistoryErr
}

func (f *FakeMigrator) NewSession(string) runner.Session { return fakeSession{f} }

type fakeSession struct{ migrator *FakeMigrator }

func (f fakeSession) ReadHistory(ctx context.Context) (apply.Server, planner.History, error) {
	return f.migrator.ReadHistory(ctx, "")
}

func (f fakeSession) ReadWatchedHistory(context.Context) (apply.Server, toolhistory.State, error) {
	return f.migrator.Server, f.migrator.Watched, f.migrator.HistoryErr
}

func (f fakeSession) ReadDrift(context.Context) (planner.Drift, error) {
	return f.migrator.Drift, f.migrator.DriftErr
}

func (f fakeSession) TrackDrift(ctx context.Context, _ func() error) (planner.Drift, error) {
	return f.ReadDrift(ctx)
}

func (f fakeSession) ReadFacts(_ context.Context, names []string, steps []lint.ParsedStep) (schema.Facts, error) {
	f.migrator.FactNames, f.migrator.FactSteps = names, steps
	return f.migrator.Facts, f.migrator.FactsErr
}

// RunReadOnly has no rows to read.
func (f fakeSession) RunReadOnly(context.Context, relation.TxFunc) (apply.Server, error) {
	return f.migrator.Server, nil
}

func (f fakeSession) Rehearse(_ context.Context, _ []lint.ParsedStep, origin review.Origin) rehearse.Observation {
	f.migrator.Origin = origin
	return f.migrator.Trace
}

func (fakeSession) Close() {}

func (*FakeMigrator) AwaitTables(context.Context, runner.Run) (apply.Report, error) {
	return apply.Report{}, nil
}

func (f *FakeMigrator) RunSteps(_ context.Context, run runner.Run) (apply.Report, error) {
	f.RanSteps = run.Steps
	f.Identity = run.Identity
	run.Progress("0004: ALTER TABLE, statement 1 of 1", 0, 1)
	return f.Report, f.RunErr
}

func (f *FakeMigrator) InspectOrphanedRun(context.Context, string, approval.Request, int) (apply.OrphanedRun, error) {
	return f.OrphanedRun, f.InspectErr
}

func (f *FakeMigrator) EditHistory(
	ctx context.Context, _ string, _ approval.Request, on approval.DatabaseIdentity, _ ops.Progress,
	do func(context.Context, apply.HistoryWriter) error,
) error {
	f.Identity = on
	if f.RunErr != nil {
		return f.RunErr
	}
	return do(ctx, fakeHistoryWriter{f})
}

type fakeHistoryWriter struct{ migrator *FakeMigrator }

func (f fakeHistoryWriter) ReadHistory(context.Context) (planner.History, error) {
	return f.migrator.History, nil
}

func (f fakeHistoryWriter) AcceptDifferences(_ context.Context, all []planner.Migration) error {
	f.migrator.HistoryWrites = append(f.migrator.HistoryWrites, "accept "+strings.Join(planner.Names(all), " "))
	for _, m := range all {
		a := planner.AcceptedDifference{Name: m.Name}
		if m.Up != nil {
			a.Sum = m.Up.Sum
		}
		f.migrator.History.Accepted = append(f.migrator.History.Accepted, a)
	}
	return nil
}

func (f fakeHistoryWriter) ForceVersion(_ context.Context, version string) error {
	f.migrator.HistoryWrites = append(f.migrator.HistoryWrites, "force "+version)
	return nil
}

func (f fakeHistoryWriter) MarkAppliedOrRolledBack(_ context.Context, m planner.Migration, applied bool) error {
	how := "rolled back"
	if applied {
		how = "applied"
	}
	f.migrator.HistoryWrites = append(f.migrator.HistoryWrites, m.Name+" "+how)
	return nil
}

func (f fakeHistoryWriter) BaselineMigrations(_ context.Context, all []planner.Migration) error {
	f.migrator.HistoryWrites = append(f.migrator.HistoryWrites, "baseline "+strings.Join(planner.Names(all), " "))
	return nil
}

// Project has a folder of migrations, and the database orders at version 3.
type Project struct {
	*FakeMigrator
	Dir       string
	Databases map[string]command.Database
	Apps      []command.App
}

var MigrationFiles = map[string]string{
	"0001_customers.up.sql": "CREATE TABLE customers (id bigint);", "0001_customers.down.sql": "DROP TABLE customers;",
	"0002_orders.up.sql": "CREATE TABLE orders (id bigint);", "0002_orders.down.sql": "DROP TABLE orders;",
	"0003_total.up.sql":   "ALTER TABLE orders ADD COLUMN total numeric;",
	"0003_total.down.sql": "ALTER TABLE orders DROP COLUMN total;",
	"0004_note.up.sql":    "ALTER TABLE orders ADD COLUMN note text;\n", "0004_note.down.sql": "ALTER TABLE orders DROP COLUMN note;",
	"0005_index.up.sql":  "CREATE INDEX orders_note ON orders (note);\nALTER ROLE shop PASSWORD 'swordfish';\n",
	"0006_forget.up.sql": "ALTER TABLE orders DROP COLUMN total;\n", "0007-typo.up.sql": "SELECT 1;",
}

func NewProject(t testing.TB, tool planner.Tool, files map[string]string) *Project {
	t.Helper()
	s := &Project{
		Dir: t.TempDir(),
		FakeMigrator: &FakeMigrator{
			Server: apply.Server{System: "7291", Database: "shop", Schema: "public", Role: "owner", Version: 150018},
		},
	}
	for path, sql := range files {
		s.WriteFile(t, path, sql)
	}
	s.History = planner.History{Tool: tool, Rows: []planner.HistoryRow{{Version: "3"}}}
	s.Facts = schema.Facts{Version: 15, SearchPath: []string{"public"}, Tables: map[string]schema.Table{
		"public.orders": {
			Kind: schema.OrdinaryTable, Rows: 2_400_000, Bytes: 240_000_000, ScansPerSecond: 12, LongestTransaction: 3 * time.Minute,
			Columns: []schema.Column{{Name: "id", Type: "bigint"}, {Name: "total", Type: "numeric"}},
		},
	}}
	s.Databases = map[string]command.Database{"orders": {Migrations: planner.Folder{Tool: tool, Dir: s.Dir}}}
	return s
}

func (p *Project) WriteFile(t testing.TB, path, sql string) {
	t.Helper()
	full := filepath.Join(p.Dir, path)
	testkit.FailOnError(t, os.MkdirAll(filepath.Dir(full), 0o700))
	testkit.FailOnError(t, os.WriteFile(full, []byte(sql), 0o600))
}

// FakeClockQuerier answers the query for the database's current time.
type FakeClockQuerier struct{}

func (FakeClockQuerier) QueryJSON(
	context.Context, string, string,
) (postgres.ReportHeader, postgres.Reading[json.RawMessage]) {
	return postgres.ReportHeader{}, postgres.Reading[json.RawMessage]{
		Value: json.RawMessage(`{"now":"2026-12-20T14:00:00.123456+00:00"}`),
	}
}

var RestorePointRule = policy.Rule{RestorePoint: policy.BeforeMigration}

// NewChangePolicy lets everyone make changes under this rule.
func NewChangePolicy(rule policy.Rule) policy.Policy {
	rule.Allow = []string{policy.Everyone}
	rules := map[ops.Risk]policy.Rule{ops.RiskChange: rule}
	return policy.Policy{Entries: []policy.Entry{{Environments: []string{policy.AnyEnvironment}, Rules: rules}}}
}

// NewSampleFolder has four migrations, and a file with a typo in its name.
func NewSampleFolder(t *testing.T) planner.Folder {
	t.Helper()
	dir := t.TempDir()
	for _, file := range []string{
		"1_customers.up.sql", "2_orders.up.sql", "3_add_total.up.sql", "4_index_customer.up.sql", "5-typo.up.sql",
	} {
		testkit.FailOnError(t, os.WriteFile(filepath.Join(dir, file), []byte("SELECT 1;"), 0o600))
	}
	return planner.Folder{Tool: planner.GolangMigrate, Dir: dir}
}
