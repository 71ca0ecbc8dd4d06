package commandtest

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
)

// FakeRehearser enables rehearsals. FakeMigrator has the trace of the one on the schema.
type FakeRehearser struct {
	OnRows      rehearse.Trace
	IsDisabled  bool
	Orphaned    []rehearse.OrphanedDatabase
	OrphanedErr error
}

func (f FakeRehearser) CanRehearse(string) bool { return !f.IsDisabled }

func (f FakeRehearser) CanRehearseOnRows(string) bool { return f.OnRows.HasRows }

func (f FakeRehearser) CanRehearseOnBackup(string) bool { return false }

func (f FakeRehearser) NeedsBackup(context.Context, string, []lint.ParsedStep) (bool, error) {
	return false, nil
}

func (f FakeRehearser) RehearseOnRows(context.Context, string, planner.Status, []lint.ParsedStep) rehearse.Trace {
	return f.OnRows
}

func (f FakeRehearser) FindAndDropOrphaned(context.Context, string) ([]rehearse.OrphanedDatabase, error) {
	return f.Orphaned, f.OrphanedErr
}

func TracedStatement(took time.Duration, locks ...locking.Lock) rehearse.Statement {
	return rehearse.Statement{Traced: true, Took: took, Trace: lint.StatementTrace{Locks: locks, HadRows: true}}
}

// SampleRehearsal is what a rehearsal of MigrationFiles observes on a branch with rows.
func SampleRehearsal() rehearse.Trace {
	closed := locking.Lock{Relation: "public.orders", Mode: locking.AccessExclusive}
	return rehearse.Trace{
		Server: "the server of rehearsal_url", HasRows: true, Version: 160003, Took: 1240 * time.Millisecond,
		Missing: []string{"the extension pg_cron"},
		Changes: []rehearse.Change{
			{Action: rehearse.Removed, Kind: "column", Name: "orders.total"},
			{Action: rehearse.Added, Kind: "column", Name: "orders.note"},
			{Action: rehearse.Added, Kind: "index", Name: "orders_note"},
		},
		Steps: []rehearse.Step{
			{Statements: []rehearse.Statement{TracedStatement(2*time.Millisecond, closed)}},
			{RefusalReason: "Line 2, ALTER ROLE, acts outside the database."},
			{
				Statements: []rehearse.Statement{
					TracedStatement(
						312*time.Millisecond,
						locking.Lock{Relation: "public.orders", Mode: locking.AccessExclusive, Rewrite: true},
					),
				},
			},
		},
	}
}
