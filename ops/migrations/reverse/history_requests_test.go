package reverse_test

import (
	"context"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/rows/batch"
	"github.com/dbbot/dbbot/ops/rows/fix"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// This file runs the requests of a history.

// listNamedRows returns "items 7" for each key.
func listNamedRows(outcome saved.Outcome) (rows []string) {
	for _, count := range outcome.Named {
		for _, key := range count.Keys {
			rows = append(rows, count.Table.Describe()+" "+key)
		}
	}
	return rows
}

type migrationChange struct{}

// runMigration returns nil if the writers have kept the file from being saved.
func (h *history) runMigration(sql string) change {
	h.removeFiles()
	set := h.rehearse(sql)

	var reason string
	h.killAt(migrationKills[h.random.IntN(len(migrationKills))])
	h.writeDuring(func() { reason = h.apply(set) })
	if reason != "" {
		h.shop.t.Logf("no undo: %s", reason)
		return nil
	}
	return migrationChange{}
}

func (h *history) runMigrationAlone(sql string) change {
	h.migrate(sql)
	return migrationChange{}
}

func (migrationChange) undo(h *history) (_ saved.Outcome, redo change) {
	if h.random != nil {
		h.killAt(undoKills[h.random.IntN(len(undoKills))])
	}
	h.shop.undo(nil)
	return h.readOutcome(), nil
}

// runRequest repeats a transaction that the application has disturbed, as the runner or the requester would.
func (h *history) runRequest(build func(saved.UndoTable) relation.TxFunc) (own saved.UndoTable) {
	t := h.shop.t
	clustertest.Exec(t, h.url, "CREATE SCHEMA IF NOT EXISTS "+saved.Schema)
	conn := clustertest.Connect(t, h.url+"&default_query_exec_mode=exec")
	own = saved.UndoTable{Request: 1000, RequestedAt: time.Now()}

	var err error
	for range 3 {
		err = pgx.BeginFunc(t.Context(), conn, func(pgx.Tx) error { return build(own)(t.Context(), conn) })
		if err == nil {
			break
		}
		t.Logf("another attempt after: %s", ops.ErrorMessage(err, err.Error()))
	}
	testkit.FailOnError(t, err)
	return own
}

func parseStatements(sql string) fix.Statements {
	return ops.Map(script.Parse([]byte(sql)).Statements, func(s script.Statement) fix.Statement {
		return fix.Statement{Node: s.Node, SQL: strings.TrimSuffix(s.Text, ";")}
	})
}

type rowChange struct{ table saved.UndoTable }

func (h *history) runFix(sql string) change {
	statements := parseStatements(sql)
	return rowChange{h.runRequest(func(own saved.UndoTable) relation.TxFunc {
		return func(ctx context.Context, tx *pgx.Conn) error {
			effects, err := statements.PreviewEffects(ctx, tx)
			if err != nil {
				return err
			}
			for i, effect := range effects {
				statements[i].ApprovedTriggers = effect.TriggerEffect
			}
			return fix.SaveRowsThenRun(own, statements, relation.MaxRows, &saved.ChangeResult{})(ctx, tx)
		}
	})}
}

func (r rowChange) undo(h *history) (_ saved.Outcome, redo change) {
	var result saved.ChangeResult
	own := h.runRequest(func(own saved.UndoTable) relation.TxFunc {
		return saved.Undo{Of: r.table}.Run(own, relation.MaxRows, &result)
	})
	return result.Outcome, rowChange{own}
}

func (h *history) runBatches(sql string) {
	statement := parseStatements(sql)[0]
	own := h.runRequest(func(own saved.UndoTable) relation.TxFunc {
		return batch.StartRun(statement, own.Request, batch.Start{})
	})

	_, err := batch.Run{
		Statement:   statement,
		Request:     own.Request,
		Connect:     func(ctx context.Context) (*pgx.Conn, error) { return pgx.Connect(ctx, h.url) },
		CheckServer: func(context.Context, int64) (string, error) { return "", nil },
		Report:      func(fix.Position, int64, string) {},
	}.Run(h.shop.t.Context())
	testkit.FailOnError(h.shop.t, err)
}
