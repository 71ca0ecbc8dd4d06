package rows_test

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5"
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/fix"
	"github.com/dbbot/dbbot/ops/rows/fromcopy"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// killedChangeVariable is the environment variable that makes this test binary a process which changes rows and is killed.
const killedChangeVariable = "DBBOT_TEST_TABLEROWS"

// killedChange is a statement, a restore from a copy, or otherwise the undo of the request before UndoTable.
type killedChange struct {
	URL, CopyURL, SQL string
	Triggers          relation.TriggerEffect
	UndoTable         saved.UndoTable
	Steps             int // crash points that the process passes
}

// run ends the process with SIGKILL after some steps. If there are fewer, it returns.
func (k killedChange) run() error {
	ctx := ops.WithCrashPoints(context.Background(), func(string) {
		if k.Steps--; k.Steps < 0 {
			_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
			select {}
		}
	})
	conn, err := pgx.Connect(ctx, k.URL)
	if err != nil {
		return err
	}

	change, err := k.build(ctx)
	if err != nil {
		return err
	}
	err = pgx.BeginFunc(ctx, conn, func(pgx.Tx) error {
		defer ops.MarkCrashPoint(ctx, "written")
		return change(ctx, conn)
	})
	ops.MarkCrashPoint(ctx, "committed")
	return err
}

func (k killedChange) build(ctx context.Context) (relation.TxFunc, error) {
	result := &saved.ChangeResult{}
	switch {
	case k.CopyURL != "":
		copied, err := pgx.Connect(ctx, k.CopyURL)
		return fromcopy.Restore(k.UndoTable, fromcopy.Connection{Conn: copied},
			fromcopy.Selection{IncludeChanged: true}, relation.MaxRows, result), err
	case k.SQL != "":
		tree, err := pg.Parse(k.SQL)
		if err != nil {
			return nil, err
		}
		statement := fix.Statement{Node: tree.GetStmts()[0].GetStmt(), SQL: k.SQL, ApprovedTriggers: k.Triggers}
		return fix.SaveRowsThenRun(k.UndoTable, fix.Statements{statement}, relation.MaxRows, result), nil
	}

	earlier := k.UndoTable
	earlier.Request--
	return saved.Undo{Of: earlier}.Run(k.UndoTable, relation.MaxRows, result), nil
}

func runKilledChange(encoded string) {
	var change killedChange
	if err := errors.Join(json.Unmarshal([]byte(encoded), &change), change.run()); err != nil {
		panic(err)
	}
}

// killAtEachStep starts the change again and again, and kills it one step later each time, until it has committed.
func (o *ownedDatabase) killAtEachStep(change killedChange, wantSteps int) {
	o.t.Helper()
	const objectsSQL = "SELECT count(*)::text FROM pg_tables WHERE schemaname = 'dbbot_migrations'"
	before, objects := o.readState(), o.readText(objectsSQL)
	o.last.Request++
	change.URL, change.UndoTable = o.url, o.last

	for change.Steps = range wantSteps {
		o.expectState("after a kill before the commit", before)
		if got := o.readText(objectsSQL); got != objects {
			o.t.Fatalf("got %s tables of dbbot after %d steps, want %s", got, change.Steps, objects)
		}

		encoded, _ := json.Marshal(change)
		child := exec.CommandContext(o.t.Context(), os.Args[0])
		child.Env = append(os.Environ(), killedChangeVariable+"="+string(encoded))
		output, _ := child.CombinedOutput()
		if status, _ := child.ProcessState.Sys().(syscall.WaitStatus); status.Signal() != syscall.SIGKILL {
			o.t.Fatalf("got %v after %d steps, want SIGKILL: %s", child.ProcessState, change.Steps, output)
		}

		clustertest.WaitUntil(o.t, "the killed transaction has ended", func() bool {
			return o.readText("SELECT count(*)::text FROM pg_stat_activity WHERE usename = current_user") == "1"
		})
	}
}

func TestKillAtAnyStepLeavesAllRowsOrNoneAndNoTriggerDisabled(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	schema := []string{
		prismaSchemaSQL, "CREATE TABLE counts (id int PRIMARY KEY, n int); INSERT INTO counts VALUES (1, 0)",
		createTriggerSQL(`TRIGGER react AFTER INSERT OR DELETE ON "User"`, "UPDATE counts SET n = n + 1"),
	}
	d, copied, reference := newOwnedDatabase(t, schema...), newOwnedDatabase(t, schema...), newOwnedDatabase(t, schema...)
	const sql = `DELETE FROM "User" WHERE id = 'ana'`
	const statementSteps, writerSteps = 4, 5
	effect, _ := reference.run(sql)
	before := d.readState()

	d.killAtEachStep(killedChange{SQL: sql, Triggers: effect.TriggerEffect}, statementSteps)
	d.expectState("after the statement", reference.readState())

	d.killAtEachStep(killedChange{}, writerSteps)
	d.expectState("after the undo", before)

	d.exec(sql)
	d.killAtEachStep(killedChange{CopyURL: copied.url}, writerSteps)
	d.expectState("after the restore", before)
}
