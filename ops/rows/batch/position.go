package batch

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/publication"
	"github.com/dbbot/dbbot/ops/rows/fix"
	"github.com/dbbot/dbbot/ops/rows/relation"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

const createPositionsSQL = `CREATE TABLE IF NOT EXISTS %s (
	digest text PRIMARY KEY,
	version int NOT NULL,
	request bigint NOT NULL,
	first_request bigint NOT NULL,
	batches bigint NOT NULL DEFAULT 0,
	changed_rows bigint NOT NULL DEFAULT 0,
	last_key jsonb,
	end_key jsonb,
	table_marks text[] NOT NULL,
	is_finished boolean NOT NULL DEFAULT false)`

// batchedStatement is an UPDATE or DELETE that runs in batches.
type batchedStatement struct{ fix.TrackedStatement }

func prepareBatches(ctx context.Context, s fix.Statement, c *relation.Catalog) (batchedStatement, error) {
	tracked, err := s.Track(ctx, c)
	return batchedStatement{tracked}, err
}

// nameRunsInComment follows a write of the positions, in its transaction. It returns them all.
func (b batchedStatement) nameRunsInComment(ctx context.Context, tx *pgx.Conn) ([]fix.Position, error) {
	own, others, err := b.ReadPositions(ctx, tx)
	if err != nil {
		return nil, err
	}

	all := append(others, own)
	comment, err := json.Marshal(ops.Map(all, func(p fix.Position) fix.Position {
		p.LastKey = nil
		p.EndKey = nil
		p.TableMarks = nil
		return p
	}))
	if err != nil {
		return nil, err
	}
	return all, connect.ExecScript(ctx, tx, "COMMENT ON TABLE "+b.Positions+" IS "+ops.QuoteLiteral(string(comment)))
}

//go:embed table.sql
var batchTableSQL string

// tableStateSQL returns a FROM item, live, with the marks and the definition that the table has now.
func (b batchedStatement) tableStateSQL() string {
	const stateSQL = `(SELECT s.* FROM (SELECT %s::text, ARRAY[%s]::name[]) wanted (name, columns),
		LATERAL (%s) s) live`
	columns := relation.JoinWithCommas(slices.Concat(b.Table.KeyColumns, b.SetColumns), ops.QuoteLiteral)
	return fmt.Sprintf(stateSQL, ops.QuoteLiteral(b.Table.Name), columns, batchTableSQL)
}

// readTableState also reports whether the table has been replaced or rewritten since the position was stored.
func (b batchedStatement) readTableState(
	ctx context.Context, tx *pgx.Conn, p fix.Position,
) (definition string, isReplaced bool, _ error) {
	var marks []string
	err := tx.QueryRow(ctx, connect.MarkOwnQuery("SELECT * FROM "+b.tableStateSQL())).Scan(&marks, &definition)
	return definition, !relation.ContainsAll(marks, p.TableMarks), err
}

// Start says where a run begins. It is stored in plans.
type Start struct {
	Earlier   int64 `json:"earlier,omitempty"` // the request that had the position at the approval
	Continues bool  `json:"continues,omitempty"`
}

// StartRun gives the statement's position to a request. It changes no row of the application.
func StartRun(s fix.Statement, request int64, start Start) relation.TxFunc {
	return func(ctx context.Context, tx *pgx.Conn) error {
		b, err := prepareBatches(ctx, s, relation.NewCatalog(tx, relation.MaxRows))
		if err != nil {
			return err
		}
		err = connect.ExecScript(ctx, tx, relation.ExactTextSQL, fmt.Sprintf(createPositionsSQL, b.Positions))
		if err != nil {
			return err
		}
		if _, err := publication.ExcludeTable(ctx, tx, b.Positions); err != nil {
			return err
		}

		tag, err := tx.Exec(ctx, b.buildStartSQL(start.Continues), b.Digest, request, start.Earlier)
		switch {
		case err != nil:
			return err
		case tag.RowsAffected() == 0:
			return &ops.Error{Message: "Another request has run this statement meanwhile.", Hint: "Request it again."}
		}
		if _, err := b.nameRunsInComment(ctx, tx); err != nil {
			return err
		}
		return saved.SetReaders(ctx, tx, b.Positions, []string{b.Table.Name})
	}
}

// buildStartSQL returns a statement that takes the digest, the request, and the earlier request.
func (b batchedStatement) buildStartSQL(continues bool) string {
	if continues {
		const continueSQL = `UPDATE %s SET request = $2, table_marks = live.marks FROM %s
			WHERE digest = $1 AND request = $3 AND NOT is_finished`
		return fmt.Sprintf(continueSQL, b.Positions, b.tableStateSQL())
	}

	const startSQL = `INSERT INTO %s AS p (digest, version, request, first_request, end_key, table_marks)
		SELECT $1::text, %d, $2::bigint, $2::bigint, (SELECT %s FROM %s t ORDER BY %s LIMIT 1), marks FROM %s
		ON CONFLICT (digest) DO UPDATE
		SET (request, first_request, end_key, table_marks) = ($2, $2, excluded.end_key, excluded.table_marks),
			(batches, changed_rows, last_key, is_finished) = (0, 0, NULL, false)
		WHERE p.request = $3`
	descending := relation.JoinWithCommas(b.Table.KeyColumns, func(name string) string {
		return relation.RowColumnSQL(name) + " DESC"
	})
	return fmt.Sprintf(startSQL,
		b.Positions, fix.PositionVersion, b.Table.KeySQL(), b.Table.Name, descending, b.tableStateSQL())
}

// finishPosition forgets the keys. After the last run, everybody may read the positions, so that no pg_dump fails.
func (b batchedStatement) finishPosition(ctx context.Context, conn *pgx.Conn, request int64) error {
	const finishSQL = `UPDATE %s SET is_finished = true, last_key = NULL, end_key = NULL
		WHERE digest = '%s' AND request = %d`
	err := connect.ExecScript(ctx, conn, connect.BeginSQL, connect.DiscardPointSQL,
		"LOCK "+b.Positions+" IN EXCLUSIVE MODE",
		fmt.Sprintf(finishSQL, b.Positions, b.Digest, request))
	if err != nil {
		return err
	}

	all, err := b.nameRunsInComment(ctx, conn)
	switch {
	case err != nil:
		return err
	case slices.ContainsFunc(all, func(p fix.Position) bool { return p.EndKey != nil }):
		return connect.ExecScript(ctx, conn, "COMMIT")
	}
	return connect.ExecScript(ctx, conn, "GRANT SELECT ON "+b.Positions+" TO PUBLIC", "COMMIT")
}
