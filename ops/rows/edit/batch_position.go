package edit

import (
	"context"
	"crypto/sha256"
	_ "embed"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"
	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/proto"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/publication"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// An UPDATE or DELETE of more than MaxRows runs in batches, by ranges of its table's key. Each batch commits together
// with the position, so no row changes twice. batch_preview.go plans such a run, and batch_run.go runs it.

// Position says how far a statement has come. It never expires, because a new start would change rows again.
type Position struct {
	Version      int       `json:"version"`
	Digest       string    `json:"digest"`
	Request      int64     `json:"request"` // only this one can advance it; 0 if there is no position
	FirstRequest int64     `json:"first_request"`
	Batches      int64     `json:"batches"`
	ChangedRows  int64     `json:"changed_rows"`
	LastKey      rowValues `json:"last_key"` // nil before the first batch
	EndKey       rowValues `json:"end_key"`  // the highest key at the start
	TableMarks   []string  `json:"table_marks"`
	IsFinished   bool      `json:"is_finished"`

	// IsLost means that a crash or a failover has emptied the unlogged table. The keys are then unknown, and so are
	// ChangedRows unless the run had finished.
	IsLost bool `json:"-"`
}

// IsUnfinished reports whether a run has begun and not reached the end.
func (p Position) IsUnfinished() bool { return p.Request != 0 && !p.IsFinished }

const positionVersion = 1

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

// batchedStatement is an UPDATE or DELETE with its table.
type batchedStatement struct {
	statementParts
	table  *table
	digest string // does not depend on letter case, spaces, comments, RETURNING, or on naming the schema
	// positions is the quoted name of the table with the positions of all statements on this table. Keys may be
	// personal, so it has the same readers as that table until all runs have finished.
	positions string
}

func (s Statement) prepareBatches(ctx context.Context, c *catalog) (b batchedStatement, err error) {
	b.statementParts = s.split()
	b.table, err = c.findExistingTable(ctx, sqltree.RangeVarSQL(b.relation))
	if err != nil {
		return b, err
	}

	normal := Statement{Node: proto.Clone(s.Node).(*pg.Node)}
	normal.split().relation.Schemaname = b.table.Schema
	if update := normal.Node.GetUpdateStmt(); update != nil {
		update.ReturningList = nil
	} else {
		normal.Node.GetDeleteStmt().ReturningList = nil
	}

	const nameBytes = 8
	tableDigest := sha256.Sum256([]byte(b.table.Name))
	b.positions = pgx.Identifier{undoSchema, fmt.Sprintf("positions_%x", tableDigest[:nameBytes])}.Sanitize()
	b.digest = fmt.Sprintf("%x", sha256.Sum256([]byte(sqltree.Deparse(normal.Node))))
	return b, nil
}

// readPositions returns the statement's own position, which may be zero, and those of other statements on its table.
func (b batchedStatement) readPositions(ctx context.Context, tx *pgx.Conn) (own Position, others []Position, _ error) {
	exists, err := hasTable(ctx, tx, b.positions)
	if err != nil || !exists {
		return own, nil, err
	}

	var all []Position
	var comment string
	const positionsSQL = `SELECT pg_catalog.jsonb_agg(p ORDER BY request),
		coalesce(pg_catalog.obj_description($1::regclass, 'pg_class'), '') FROM `
	sql := connect.MarkOwnQuery(positionsSQL + b.positions + " p")
	if err := tx.QueryRow(ctx, sql, b.positions).Scan(&all, &comment); err != nil {
		return own, nil, err
	}
	all = append(all, listLostPositions(comment, all)...)

	isOwn := func(p Position) bool { return p.Digest == b.digest }
	own, _ = ops.Find(all, isOwn)
	if own.Version > positionVersion {
		return own, nil, &ops.Error{Message: "A newer dbbot has begun this statement.", Hint: "Upgrade dbbot."}
	}
	return own, slices.DeleteFunc(all, isOwn), nil
}

// The comment of the table with the positions names each run, without keys. It is logged even if the table is not.

// listLostPositions ignores a comment that dbbot has not written.
func listLostPositions(comment string, stored []Position) (lost []Position) {
	var named []Position
	if json.Unmarshal([]byte(comment), &named) != nil {
		return nil
	}

	for _, p := range named {
		if !slices.ContainsFunc(stored, func(other Position) bool { return other.Digest == p.Digest }) {
			p.IsLost = true
			lost = append(lost, p)
		}
	}
	return lost
}

// nameRunsInComment follows a write of the positions, in its transaction. It returns them all.
func (b batchedStatement) nameRunsInComment(ctx context.Context, tx *pgx.Conn) ([]Position, error) {
	own, others, err := b.readPositions(ctx, tx)
	if err != nil {
		return nil, err
	}

	all := append(others, own)
	comment, err := json.Marshal(ops.Map(all, func(p Position) Position {
		p.LastKey = nil
		p.EndKey = nil
		p.TableMarks = nil
		return p
	}))
	if err != nil {
		return nil, err
	}
	return all, connect.ExecScript(ctx, tx, "COMMENT ON TABLE "+b.positions+" IS "+ops.QuoteLiteral(string(comment)))
}

// ReadPosition returns the zero value if the statement has never begun in batches.
func (s Statement) ReadPosition(ctx context.Context, tx *pgx.Conn) (Position, error) {
	return s.readPosition(ctx, newCatalog(tx, MaxRows))
}

func (s Statement) readPosition(ctx context.Context, c *catalog) (Position, error) {
	b, err := s.prepareBatches(ctx, c)
	if err != nil {
		return Position{}, err
	}
	position, _, err := b.readPositions(ctx, c.conn)
	return position, err
}

// checkNoUnfinishedBatches precedes any count, because the few rows that still match may include changed ones.
func (s Statement) checkNoUnfinishedBatches(ctx context.Context, c *catalog) error {
	position, err := s.readPosition(ctx, c)
	if err != nil || !position.IsUnfinished() {
		return err
	}
	return &ops.Error{
		Message: fmt.Sprintf("Request #%d has run a part of this statement in batches.", position.Request),
		Hint:    "To continue there, request the statement on its own.",
		Cause:   ErrTooManyRows,
	}
}

//go:embed batch_table.sql
var batchTableSQL string

// tableStateSQL returns a FROM item, live, with the marks and the definition that the table has now.
func (b batchedStatement) tableStateSQL() string {
	const stateSQL = `(SELECT s.* FROM (SELECT %s::text, ARRAY[%s]::name[]) wanted (name, columns),
		LATERAL (%s) s) live`
	columns := joinWithCommas(slices.Concat(b.table.KeyColumns, b.setColumns), ops.QuoteLiteral)
	return fmt.Sprintf(stateSQL, ops.QuoteLiteral(b.table.Name), columns, batchTableSQL)
}

// readTableState also reports whether the table has been replaced or rewritten since the position was stored.
func (b batchedStatement) readTableState(
	ctx context.Context, tx *pgx.Conn, p Position,
) (definition string, isReplaced bool, _ error) {
	var marks []string
	err := tx.QueryRow(ctx, connect.MarkOwnQuery("SELECT * FROM "+b.tableStateSQL())).Scan(&marks, &definition)
	return definition, !containsAll(marks, p.TableMarks), err
}

// BatchStart says where a run begins. It is stored in plans.
type BatchStart struct {
	Earlier   int64 `json:"earlier,omitempty"` // the request that had the position at the approval
	Continues bool  `json:"continues,omitempty"`
}

// StartBatches gives the statement's position to a request. It changes no row of the application.
func (s Statement) StartBatches(request int64, start BatchStart) TxFunc {
	return func(ctx context.Context, tx *pgx.Conn) error {
		b, err := s.prepareBatches(ctx, newCatalog(tx, MaxRows))
		if err != nil {
			return err
		}
		err = connect.ExecScript(ctx, tx, exactTextSQL, fmt.Sprintf(createPositionsSQL, b.positions))
		if err != nil {
			return err
		}
		if _, err := publication.ExcludeTable(ctx, tx, b.positions); err != nil {
			return err
		}

		tag, err := tx.Exec(ctx, b.buildStartSQL(start.Continues), b.digest, request, start.Earlier)
		switch {
		case err != nil:
			return err
		case tag.RowsAffected() == 0:
			return &ops.Error{Message: "Another request has run this statement meanwhile.", Hint: "Request it again."}
		}
		if _, err := b.nameRunsInComment(ctx, tx); err != nil {
			return err
		}
		return setReaders(ctx, tx, b.positions, []string{b.table.Name})
	}
}

// buildStartSQL returns a statement that takes the digest, the request, and the earlier request.
func (b batchedStatement) buildStartSQL(continues bool) string {
	if continues {
		const continueSQL = `UPDATE %s SET request = $2, table_marks = live.marks FROM %s
			WHERE digest = $1 AND request = $3 AND NOT is_finished`
		return fmt.Sprintf(continueSQL, b.positions, b.tableStateSQL())
	}

	const startSQL = `INSERT INTO %s AS p (digest, version, request, first_request, end_key, table_marks)
		SELECT $1::text, %d, $2::bigint, $2::bigint, (SELECT %s FROM %s t ORDER BY %s LIMIT 1), marks FROM %s
		ON CONFLICT (digest) DO UPDATE
		SET (request, first_request, end_key, table_marks) = ($2, $2, excluded.end_key, excluded.table_marks),
			(batches, changed_rows, last_key, is_finished) = (0, 0, NULL, false)
		WHERE p.request = $3`
	descending := joinWithCommas(b.table.KeyColumns, func(name string) string { return rowColumnSQL(name) + " DESC" })
	return fmt.Sprintf(startSQL,
		b.positions, positionVersion, b.table.keySQL(), b.table.Name, descending, b.tableStateSQL())
}

// finishPosition forgets the keys. After the last run, everybody may read the positions, so that no pg_dump fails.
func (b batchedStatement) finishPosition(ctx context.Context, conn *pgx.Conn, request int64) error {
	const finishSQL = `UPDATE %s SET is_finished = true, last_key = NULL, end_key = NULL
		WHERE digest = '%s' AND request = %d`
	err := connect.ExecScript(ctx, conn, connect.BeginSQL, connect.DiscardPointSQL,
		"LOCK "+b.positions+" IN EXCLUSIVE MODE",
		fmt.Sprintf(finishSQL, b.positions, b.digest, request))
	if err != nil {
		return err
	}

	all, err := b.nameRunsInComment(ctx, conn)
	switch {
	case err != nil:
		return err
	case slices.ContainsFunc(all, func(p Position) bool { return p.EndKey != nil }):
		return connect.ExecScript(ctx, conn, "COMMIT")
	}
	return connect.ExecScript(ctx, conn, "GRANT SELECT ON "+b.positions+" TO PUBLIC", "COMMIT")
}
