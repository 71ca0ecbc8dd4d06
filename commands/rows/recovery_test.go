package rows_test

import (
	"context"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/migrations/recovery"
	"github.com/dbbot/dbbot/commands/rows"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/runner"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/rows/batch"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

// schemaStatementRunner runs statements on a FakeMigrator, which has no rows to read.
type schemaStatementRunner struct{ *FakeMigrator }

func (s schemaStatementRunner) RunReadOnly(context.Context, string, relation.TxFunc) (apply.Server, error) {
	return s.Server, nil
}

func (schemaStatementRunner) ConnectToCopy(
	context.Context, string, string, string,
) (none fromcopy.Connection, err error) {
	return none, ops.ErrUnavailable
}

func (schemaStatementRunner) ReadHistoryOfCopy(
	context.Context, string, fromcopy.Connection,
) (planner.History, error) {
	return planner.History{}, ops.ErrUnavailable
}

func (schemaStatementRunner) ReadLiveAndCopiedHistories(
	context.Context, string, fromcopy.Connection,
) (live, earlier toolhistory.State, err error) {
	return live, earlier, ops.ErrUnavailable
}

func (schemaStatementRunner) RunBatches(
	context.Context, runner.Run, batch.Run, func(int64) int64,
) (none runner.BatchResult, _ error) {
	return none, ops.ErrUnavailable
}

func (schemaStatementRunner) DescribeShortage(context.Context, string, int64) (string, error) {
	return "", ops.ErrUnavailable
}

// schemaFixture has a database without a migration tool, on which /db run can change the schema.
type schemaFixture struct {
	*Project
	tools rows.Tools
}

func newSchemaFixture(t *testing.T, rule policy.Rule, required *FakeRequiredBackups) schemaFixture {
	project := NewProject(t, "", nil)
	databases := map[string]command.Database{"orders": {Provider: NewFakeNeon()}}

	rules := NewChangePolicy(rule)
	rules.Entries[0].Run = policy.StatementKinds{"schema"}
	rules.Entries[0].Rules[ops.RiskDestroy] = rules.Entries[0].Rules[ops.RiskChange]

	recoveryPoints := recovery.Taker{
		Databases: databases, Policy: rules, Reader: FakeClockQuerier{}, RequiredBackups: required,
		Backups: backups.Tools{Finder: backups.Finder{Databases: databases}},
	}
	return schemaFixture{project, rows.Tools{
		Databases: databases, Policy: rules, Statements: schemaStatementRunner{project.FakeMigrator},
		RecoveryPoints: recoveryPoints,
	}}
}

func TestStatementThatLosesDataHasBackupOrRestorePoint(t *testing.T) {
	const backupCard, backupResult = "dbbot first takes a backup.", "the backup orders-20261123-030000-7f3a"
	for name, tt := range map[string]struct {
		sql                  string
		rule                 policy.Rule
		hasNoStore           bool
		wantCard, wantResult string // empty if there is no recovery point
	}{
		"table":      {sql: "DROP TABLE orders", wantCard: backupCard, wantResult: backupResult},
		"column":     {sql: "ALTER TABLE orders DROP COLUMN total", wantCard: backupCard, wantResult: backupResult},
		"schema":     {sql: "DROP SCHEMA public CASCADE", wantCard: backupCard, wantResult: backupResult},
		"no store":   {sql: "DROP TABLE orders", hasNoStore: true, wantCard: "dbbot first creates a restore point", wantResult: "at Neon"},
		"turned off": {sql: "DROP TABLE orders", rule: policy.Rule{Backup: policy.NoBackup}},
		"no loss":    {sql: "ALTER TABLE orders ADD COLUMN note text", rule: policy.Rule{Backup: policy.BeforeMigration}},
	} {
		backups := &FakeRequiredBackups{HasNoStore: tt.hasNoStore}
		s, line := newSchemaFixture(t, tt.rule, backups), "run `"+tt.sql+"` orders"
		wantPoint := tt.wantCard != ""

		planned := PlanChange(t, s.tools, line)
		if strings.Contains(string(planned.Plan), `"recovery"`) != wantPoint {
			t.Errorf("%s: plan = %s, want a recovery point: %t", name, planned.Plan, wantPoint)
		}
		for _, card := range []string{planned.View.FormatText(), planned.View.Short.FormatText()} {
			if !strings.Contains(card, tt.wantCard) || strings.Contains(card, "migrated") || strings.Contains(card, "dbbot first") != wantPoint {
				t.Errorf("%s: card =\n%s\nwant %q", name, card, tt.wantCard)
			}
		}

		view, err := ParseChange(t, s.tools, line).Run(
			t.Context(), approval.Request{ID: 7}, planned.Plan, IgnoreProgress,
		)
		if err != nil || len(s.RanSteps) != 1 || (backups.TakenCount == 1) != (tt.wantCard == backupCard) {
			t.Fatalf("%s: got %v, %d steps and %d backups", name, err, len(s.RanSteps), backups.TakenCount)
		}
		if result := view.Short.FormatText(); !strings.Contains(result, tt.wantResult) || strings.Contains(result, "Restore point") != wantPoint {
			t.Errorf("%s: result =\n%s\nwant %q", name, result, tt.wantResult)
		}
	}
}

func TestStatementDoesNotRunIfItsBackupFails(t *testing.T) {
	const line = "run `DROP TABLE orders` orders"
	s := newSchemaFixture(t, policy.Rule{}, &FakeRequiredBackups{TakeErr: &ops.Error{Message: "The disk is full."}})

	planned := PlanChange(t, s.tools, line)
	_, err := ParseChange(t, s.tools, line).Run(t.Context(), approval.Request{ID: 7}, planned.Plan, IgnoreProgress)

	const want = "Nothing was run, because the required backup failed. The disk is full."
	if err == nil || err.Error() != want || s.RanSteps != nil {
		t.Errorf("got %v and %d steps, want %q and no step", err, len(s.RanSteps), want)
	}
}
