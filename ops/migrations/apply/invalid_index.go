package apply

import (
	"context"
	"errors"
	"slices"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	pg_query "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// ConcurrentIndexName returns the name of the index that a statement creates with CONCURRENTLY. It returns "" for other
// statements, and if the statement does not name the index.
func ConcurrentIndexName(s script.Statement) string {
	if n := s.Node.GetIndexStmt(); n.GetConcurrent() {
		return n.GetIdxname()
	}
	return ""
}

// dropHalfBuiltIndexOrSkip prepares a statement that cannot run in a transaction. isAlreadyDone is true if the statement did its
// work before the file failed in it. An invalid index of an earlier attempt is dropped if people have approved that.
func (r *run) dropHalfBuiltIndexOrSkip(ctx context.Context, statementIndex int, p PreparedStep) (isAlreadyDone bool, err error) {
	s := p.Script.Statements[statementIndex]
	failedHere := p.Step.Resume && statementIndex == p.Step.AppliedStatements
	dropped := concurrentlyDroppedIndex(s)
	if failedHere && dropped != "" {
		return r.isRelationGone(ctx, dropped)
	}
	name := ConcurrentIndexName(s)
	mayRemove := slices.Contains(p.IndexesToRemove, name)
	if name == "" || !failedHere && !mayRemove {
		return false, nil
	}
	existing, err := r.findBuiltIndex(ctx, s)
	if err != nil {
		return false, err
	}
	if existing.valid && failedHere {
		return r.matchesExistingIndex(ctx, s, existing.name)
	}
	isLeftover := existing.name != "" && !existing.valid && !existing.isBeingBuilt
	if !isLeftover || !mayRemove {
		return false, nil
	}
	r.reportProgress(p, statementIndex, "dropping the unfinished index "+ops.PrintableName(existing.name))
	return false, r.exec(ctx, "DROP INDEX CONCURRENTLY IF EXISTS "+existing.name)
}

// existingIndex is the index that already has the name of the index that a statement creates.
type existingIndex struct {
	name         string // with its schema, quoted; empty if there is no such index
	valid        bool
	isBeingBuilt bool
}

func (r *run) findBuiltIndex(ctx context.Context, s script.Statement) (index existingIndex, err error) {
	err = r.conn.QueryRow(ctx, `SELECT format('%I.%I', n.nspname, c.relname), i.indisvalid,
		EXISTS (SELECT FROM pg_stat_progress_create_index p WHERE p.index_relid = i.indexrelid)
		FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid JOIN pg_namespace n ON n.oid = c.relnamespace
		WHERE i.indrelid = to_regclass($1) AND c.relname = $2`,
		quoteTable(s.Node.GetIndexStmt().GetRelation()), ConcurrentIndexName(s)).Scan(&index.name, &index.valid, &index.isBeingBuilt)
	if errors.Is(err, pgx.ErrNoRows) {
		return existingIndex{}, nil
	}
	return index, err
}

// errIndexInvalid reports what PostgreSQL says only in a notice: CREATE INDEX IF NOT EXISTS has built nothing.
var errIndexInvalid = errors.New("IF NOT EXISTS found an unfinished index of that name, and built no new one")

// checkIndexValid checks that a successful CREATE INDEX CONCURRENTLY has left a valid index.
func (r *run) checkIndexValid(ctx context.Context, s script.Statement) error {
	if ConcurrentIndexName(s) == "" {
		return nil
	}
	index, err := r.findBuiltIndex(ctx, s)
	if err == nil && index.name != "" && !index.valid {
		err = errIndexInvalid
	}
	return err
}

// matchesExistingIndex reports whether an existing index is the one that the statement creates, and not another one of the same
// name. It creates the wanted index on an empty copy of the table, which nobody else sees, and compares PostgreSQL's
// definitions of both.
func (r *run) matchesExistingIndex(ctx context.Context, s script.Statement, existingName string) (isSame bool, err error) {
	tree, err := pg_query.Parse(s.Text)
	if err != nil {
		return false, err
	}
	wanted := tree.GetStmts()[0].GetStmt().GetIndexStmt()
	table := quoteTable(wanted.GetRelation())
	wanted.Concurrent, wanted.IfNotExists, wanted.Relation.Schemaname = false, false, "pg_temp"
	createSQL, err := pg_query.Deparse(tree)
	if err != nil {
		return false, err
	}
	defer r.rollBack(ctx)
	emptyCopy := quoteTable(wanted.GetRelation())
	if err := r.exec(ctx, "BEGIN; CREATE TABLE "+emptyCopy+" (LIKE "+table+"); "+createSQL); err != nil {
		return false, r.explainTemporaryTableError(err, existingName)
	}
	err = r.conn.QueryRow(ctx, `SELECT count(DISTINCT (indisunique, substring(pg_get_indexdef(indexrelid) FROM ' USING .*'))) = 1
		FROM pg_index WHERE indexrelid = $1::regclass OR indrelid = $2::regclass`, existingName, emptyCopy).Scan(&isSame)
	return isSame, err
}

// explainTemporaryTableError names the missing right if the role may not create temporary tables. Then the file's statement is
// not the reason.
func (c *Conn) explainTemporaryTableError(err error, index string) error {
	pgErr, _ := errors.AsType[*pgconn.PgError](err)
	isTemporaryTableError := pgErr != nil && pgErr.Code == pgerrcode.InsufficientPrivilege && pgErr.Routine == "InitTempTableNamespace"
	if !isTemporaryTableError {
		return err
	}
	return &ops.Error{
		Message: "dbbot could not check whether the index " + ops.PrintableName(index) + " is the expected one: " +
			ops.PrintableName(c.server.Role) + " may not create temporary tables in " + c.options.printableName() + ".",
		Hint:  "GRANT TEMPORARY ON DATABASE " + connect.QuoteIdent(c.server.Database) + " TO " + connect.QuoteIdent(c.server.Role) + "; then try again.",
		Cause: err,
	}
}

// concurrentlyDroppedIndex returns the quoted name of the one index that DROP INDEX CONCURRENTLY removes, or "" for other
// statements.
func concurrentlyDroppedIndex(s script.Statement) string {
	n := s.Node.GetDropStmt()
	if !n.GetConcurrent() || n.GetRemoveType() != pg_query.ObjectType_OBJECT_INDEX || len(n.GetObjects()) != 1 {
		return ""
	}
	return pgx.Identifier(sqltree.NameParts(n.GetObjects()[0])).Sanitize()
}

func (r *run) isRelationGone(ctx context.Context, relation string) (isGone bool, err error) {
	err = r.conn.QueryRow(ctx, "SELECT to_regclass($1) IS NULL", relation).Scan(&isGone)
	return isGone, err
}
