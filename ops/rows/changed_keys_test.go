package rows_test

import (
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/fix"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestStatementThatChangesAsManyOtherRowsIsRolledBack(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, `CREATE SCHEMA dbbot_migrations;
		CREATE TABLE carts (id int PRIMARY KEY, cents int); INSERT INTO carts VALUES (1, 5), (2, 5), (3, 5);
		CREATE TABLE chosen AS SELECT 1 AS id`)
	ctx := ops.WithCrashPoints(t.Context(), func(step string) {
		if step == "rows saved" {
			clustertest.Exec(t, url, "UPDATE chosen SET id = id % 3 + 1")
		}
	})

	conn := clustertest.Connect(t, url)
	for _, sql := range []string{
		"UPDATE carts SET cents = 0 WHERE id IN (SELECT id FROM chosen)",
		"UPDATE carts c SET cents = 0 FROM chosen WHERE c.id = chosen.id",
		"DELETE FROM carts WHERE id IN (SELECT id FROM chosen)",
	} {
		tree, err := pg.Parse(sql)
		testkit.FailOnError(t, err)
		statements := fix.Statements{{Node: tree.GetStmts()[0].GetStmt(), SQL: sql}}
		undoTable := saved.UndoTable{Request: 1, RequestedAt: time.Now()}
		change := fix.SaveRowsThenRun(undoTable, statements, relation.MaxRows, &saved.ChangeResult{})

		err = pgx.BeginFunc(ctx, conn, func(pgx.Tx) error { return change(ctx, conn) })
		if !strings.Contains(ops.ErrorMessage(err, ""), "other rows than dbbot had saved") {
			t.Errorf("%s: error = %v, want a refusal", sql, err)
		}
	}
}
