package edit

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// MaxRows is how many rows one transaction may change, because dbbot saves them all. Batches can change more.
const MaxRows = 100_000

// Statement is an INSERT, UPDATE or DELETE.
type Statement struct {
	Node        *pg.Node
	SQL         string
	MayShowKeys bool // the policy allows messages with keys that say something about people
	StartsOver  bool // a preview of batches ignores how far an earlier run has come

	ApprovedTriggers TriggerEffect // of the preview; the statement fails if triggers change other tables
}

type StatementEffect struct {
	Table             string
	Rows              int64
	SavedBytes        int64              // an estimate; 0 for an INSERT
	SampleKeys        []string           // of the first rows
	ReferencingTables []ReferencingTable // rows of these tables change too
	Triggers          []string           // names of the triggers that run
	TriggerEffect     TriggerEffect
	ValuesSQL         string // a SELECT for the old and new values; empty for many rows

	HasCondition    bool
	AffectsEveryRow bool // of the table, whatever the condition is
	SkipsConflicts  bool // ON CONFLICT DO NOTHING: there may be fewer rows
	IsUpsert        bool // ON CONFLICT DO UPDATE: some of the rows may exist
	HasReturning    bool // dbbot discards the returned rows
}

func (s StatementEffect) TotalRows() int64 { return SumChangedRows(s.ChangedTables()) }

// ChangedTables returns the rows of each table that change.
func (s StatementEffect) ChangedTables() []ChangedTable {
	changed := []ChangedTable{{s.Table, s.Rows}}
	for _, other := range s.ReferencingTables {
		changed = append(changed, ChangedTable{other.Table, other.Rows})
	}
	return changed
}

// Statements run in this order, in one transaction and with one undo table.
type Statements []Statement

// PreviewEffects counts the rows that each statement would change. It returns an *ops.Error if dbbot could not restore them. It runs
// no statement, so each condition sees the rows as they are now.
func (s Statements) PreviewEffects(ctx context.Context, tx *pgx.Conn) (effects []StatementEffect, err error) {
	if err := connect.ExecScript(ctx, tx, exactTextSQL); err != nil {
		return nil, err
	}

	c := newCatalog(tx, MaxRows)
	var rows, bytes int64
	for _, statement := range s {
		preview := statement.previewUpdateOrDelete
		if statement.Node.GetInsertStmt() != nil {
			preview = statement.previewInsert
		}
		effect, err := preview(ctx, c)
		if err != nil {
			return nil, err
		}

		effects, rows = append(effects, effect), rows+effect.TotalRows()
		if rows > MaxRows {
			return nil, tooManyRowsError(MaxRows)
		}
		bytes += effect.SavedBytes
		if err := checkEstimatedBytes(bytes); err != nil {
			return nil, err
		}

		// EXPLAIN finds errors that PostgreSQL reports before it runs a statement.
		if err := connect.ExecScript(ctx, tx, "EXPLAIN "+statement.SQL); err != nil {
			return nil, err
		}
	}
	return effects, nil
}

func (s Statement) previewUpdateOrDelete(ctx context.Context, c *catalog) (effect StatementEffect, err error) {
	if err := s.checkNoUnfinishedBatches(ctx, c); err != nil {
		return effect, err
	}

	parts := s.split()
	if err := parts.checkCondition(ctx, c.conn); err != nil {
		return effect, err
	}
	own, changes, err := parts.findChangedRows(ctx, c)
	if err != nil {
		return effect, err
	}
	effect = StatementEffect{
		Table: own.table.Name, Rows: int64(len(own.keys)), SampleKeys: own.table.formatSampleKeys(own.keys, s.MayShowKeys),
		ReferencingTables: changes.referencingTables(), HasCondition: parts.where != nil, HasReturning: parts.hasReturning,
		ValuesSQL: parts.buildValuesQuery(own),
	}

	effect.Triggers, effect.TriggerEffect, err = s.previewTriggers(ctx, c, changes.tableEvents(), nil)
	if err != nil {
		return effect, err
	}
	if err := changes.checkNotReferenced(effect.TriggerEffect); err != nil {
		return effect, err
	}

	if effect.SavedBytes, err = parts.estimateSavedBytes(ctx, c.conn, changes); err != nil {
		return effect, err
	}

	c.earlier = append(c.earlier, changes)

	const isEveryRowSQL = "SELECT pg_catalog.count(*) = %d FROM (SELECT FROM %s LIMIT %[1]d + 1) found"
	err = c.conn.QueryRow(ctx, fmt.Sprintf(isEveryRowSQL, effect.Rows, effect.Table)).Scan(&effect.AffectsEveryRow)
	return effect, err
}

// SaveRowsThenRunStatements saves the affected rows and runs the statements. It changes nothing if more than maxRows are affected, or
// if a statement changes other rows than those that were saved or approved.
func (u UndoTable) SaveRowsThenRunStatements(statements Statements, maxRows int64, result *ChangeResult) TxFunc {
	return u.recordChange(result, func(ctx context.Context, c *catalog) error {
		c.needsExactRows = true
		if err := connect.ExecScript(ctx, c.conn, u.addKeySQL()); err != nil { // several statements may save one row
			return err
		}

		for _, s := range statements {
			if err := u.runStatement(ctx, c, s, maxRows, result); err != nil {
				return err
			}
		}
		return u.checkOneKeyPerRow(ctx, c)
	})
}

func (u UndoTable) runStatement(ctx context.Context, c *catalog, s Statement, maxRows int64, result *ChangeResult) error {
	watch := u.newTriggerWatch(c, s.ApprovedTriggers)
	if err := watch.start(ctx); err != nil { // locks tables, which after locking rows could cause a deadlock
		return err
	}

	run := u.runUpdateOrDelete
	if s.Node.GetInsertStmt() != nil {
		run = u.runInsert
	}
	if err := run(ctx, watch, s, maxRows, result); err != nil {
		return err
	}
	ops.MarkCrashPoint(ctx, "rows changed")

	changes, err := watch.finish(ctx)
	result.TriggerChanges = append(result.TriggerChanges, changes...)
	return err
}

func (u UndoTable) runUpdateOrDelete(ctx context.Context, watch *triggerWatch, s Statement, maxRows int64, result *ChangeResult) error {
	tx := watch.catalog.conn
	if err := s.split().checkCondition(ctx, tx); err != nil {
		return err
	}
	own, changes, err := s.split().findChangedRows(ctx, watch.catalog)
	if err != nil {
		return err
	}
	result.Rows += int64(len(own.keys) + changes.relatedRows)
	result.Tables = append(result.Tables, ChangedTable{own.table.Name, int64(len(own.keys))})
	result.Cascaded = append(result.Cascaded, changes.listCascadedRows()...)
	if err := checkApprovedRows(result.Rows, maxRows); err != nil {
		return err
	}

	if err := changes.checkNotReferenced(s.ApprovedTriggers); err != nil {
		return err
	}

	watch.catalog.progress.beginPhase(readingPhase, int64(len(own.keys)+changes.relatedRows))
	if err := u.saveCurrentRows(ctx, watch.catalog, own.table, own.keys); err != nil {
		return err
	}
	if err := u.saveRelatedRows(ctx, watch, changes); err != nil {
		return err
	}
	saved, err := locateRows(ctx, tx, own.table, own.keys)
	if err != nil {
		return err
	}
	ops.MarkCrashPoint(ctx, "rows saved")

	watch.catalog.progress.beginPhase(writingPhase, 0)
	results := tx.PgConn().Exec(ctx, s.SQL)
	var changedRows int64
	for results.NextResult() { // discards the rows of RETURNING
		tag, _ := results.ResultReader().Close() // results has the error too
		changedRows = tag.RowsAffected()
	}
	if err := results.Close(); err != nil {
		return err
	}
	return checkOwnRowsChanged(ctx, tx, own, saved, changedRows)
}

// checkOwnRowsChanged returns an error unless a statement has changed the rows that dbbot saved, and has kept their keys.
func checkOwnRowsChanged(ctx context.Context, tx *pgx.Conn, own rowGroup, saved locatedRows, changedRows int64) error {
	const hint = "Request it again. If it fails again, write a migration."
	if changedRows != int64(len(own.keys)) {
		return &ops.Error{
			Message: fmt.Sprintf("It changed %s instead of %d, because of a trigger or a change at the same time. Everything was rolled back.",
				ops.FormatCount(int(changedRows), "row"), len(own.keys)),
			Hint: hint,
		}
	}

	unchanged, err := saved.listUnchangedRows(ctx, tx)
	switch {
	case err != nil:
		return err
	case len(unchanged) > 0:
		return &ops.Error{
			Message: "It changed other rows than dbbot had saved, because of a change at the same time. " +
				"Everything was rolled back.",
			Hint: hint,
		}
	case own.isDeleted():
		return nil
	}

	countSQL := "SELECT pg_catalog.count(*) FROM " + own.table.rowsWithKeysSQL()
	remaining, err := lookUpValue[int](ctx, tx, countSQL, own.keys)
	if err == nil && remaining != len(own.keys) {
		err = &ops.Error{Message: "A trigger deletes the updated rows or changes their keys. Everything was rolled back.", Hint: hint}
	}
	return err
}

// statementParts has the parts that UPDATE and DELETE have in common.
type statementParts struct {
	sql          string
	relation     *pg.RangeVar
	from         []*pg.Node
	where        *pg.Node
	with         *pg.WithClause
	assignments  []*pg.Node
	setColumns   []string // nil for a DELETE
	hasReturning bool
}

func (s Statement) split() statementParts {
	if d := s.Node.GetDeleteStmt(); d != nil {
		return statementParts{
			relation: d.GetRelation(), from: d.GetUsingClause(), where: d.GetWhereClause(), with: d.GetWithClause(),
			sql: s.SQL, hasReturning: len(d.GetReturningList()) > 0,
		}
	}

	u := s.Node.GetUpdateStmt()
	return statementParts{
		relation: u.GetRelation(), from: u.GetFromClause(), where: u.GetWhereClause(), with: u.GetWithClause(),
		assignments: u.GetTargetList(),
		setColumns:  ops.Map(u.GetTargetList(), func(set *pg.Node) string { return set.GetResTarget().GetName() }),
		sql:         s.SQL, hasReturning: len(u.GetReturningList()) > 0,
	}
}

// checkCondition returns an *ops.Error unless dbbot can evaluate the condition a second time.
func (s statementParts) checkCondition(ctx context.Context, tx *pgx.Conn) error {
	return checkNoSideEffects(ctx, tx, s.sql, append(slices.Clone(s.from), s.where, withClauseNode(s.with))...)
}

// findChangedRows returns the statement's own rows in the order of their keys, and all rows that change with them.
// checkCondition must have accepted the statement.
func (s statementParts) findChangedRows(ctx context.Context, c *catalog) (own rowGroup, changes *changeSet, err error) {
	t, err := c.findExistingTable(ctx, sqltree.RangeVarSQL(s.relation))
	if err != nil {
		return own, nil, err
	}
	if err := t.checkKeyStays(s.setColumns); err != nil {
		return own, nil, err
	}

	own = rowGroup{table: t, columns: s.setColumns}
	own.keys, err = s.readOwnKeys(ctx, c, t)
	if err != nil {
		return own, nil, err
	}

	changes = &changeSet{}
	changes.addOwnRows(own)
	return own, changes, changes.addRelatedRows(ctx, c, own)
}

// buildSelectSQL completes a SELECT without FROM, so that it reads the rows of the statement.
func (s statementParts) buildSelectSQL(selectSQL string) (string, error) {
	tree, err := pg.Parse(selectSQL)
	if err != nil {
		return "", err
	}

	query := tree.GetStmts()[0].GetStmt().GetSelectStmt()
	query.FromClause = append([]*pg.Node{{Node: &pg.Node_RangeVar{RangeVar: s.relation}}}, s.from...)
	query.WhereClause, query.WithClause = s.where, s.with
	return pg.Deparse(tree)
}

func (s statementParts) readOwnKeys(ctx context.Context, c *catalog, t *table) ([]string, error) {
	keyColumns := joinWithCommas(t.KeyColumns, func(name string) string { return pgx.Identifier{relationAlias(s.relation), name}.Sanitize() })
	if len(s.from) > 0 { // a join can find a row several times
		keyColumns = "DISTINCT " + keyColumns
	}
	matchingSQL, err := s.buildSelectSQL("SELECT " + keyColumns)
	if err != nil {
		return nil, err
	}

	const keysSQL = "SELECT %s::text FROM (%s LIMIT %d) t ORDER BY %s"
	sql := fmt.Sprintf(keysSQL, t.keySQL(), matchingSQL, MaxRows+1, joinWithCommas(t.KeyColumns, rowColumnSQL))
	keys, err := queryTexts(ctx, c.conn, sql)
	switch {
	case err != nil:
		return nil, err
	case len(keys) > MaxRows:
		return nil, tooManyRowsError(MaxRows)
	case !c.locksRows:
		return keys, nil
	}

	const lockedKeysSQL = "SELECT k.id FROM %s, LATERAL (SELECT FROM %s t WHERE %s OFFSET 0 %s) t"
	lockSQL := fmt.Sprintf(lockedKeysSQL, givenKeysSQL, t.Name, t.hasKeySQL(), c.lockSQL(t, s.setColumns))
	locked, err := pgx.CollectRows(byLookups.query(ctx, c.conn, lockSQL, keys), pgx.RowTo[string])
	if err != nil || !c.needsExactRows || s.where == nil {
		return locked, err
	}

	// Until the lock, the application could change a row so that it no longer matches.
	keys, err = queryTexts(ctx, c.conn, sql)
	isLocked := ops.NewSet(locked)
	return ops.Filter(keys, func(key string) bool { return isLocked[key] }), err
}

// relationAlias returns the name by which a statement refers to its table.
func relationAlias(relation *pg.RangeVar) string {
	return cmp.Or(relation.GetAlias().GetAliasname(), relation.GetRelname())
}
