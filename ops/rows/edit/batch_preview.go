package edit

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/sideeffects"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// BatchPreview says what a run in batches would do. Its Rows are an estimate.
type BatchPreview struct {
	StatementEffect
	Keys        int64 // the rows that the batches will pass, whether they match or not
	GrowthBytes int64 // until the table is vacuumed
	Indexes     int
	RoundTrip   time.Duration

	DeletedTables []string // that lose rows: the statement's own, and then those of cascades
	ClearedTables []string // in which foreign keys change references

	Columns     ops.ColumnSet // that it reads or writes
	TableFamily []string      // its table with the partitions and parents, without schemas and quotes

	ReadsTime          bool // now() differs in each batch
	ReadsOtherRows     bool // in each batch again
	ReadsOwnValues     bool // SET reads a column that it assigns
	ExcludesChangedRow bool // a changed row no longer matches

	Digest        string // identifies the statement
	Position      Position
	OtherRequests []int64 // that have left other statements on this table unfinished
	IsReplaced    bool    // the table has been replaced or rewritten since Position was stored
	HasSameKey    bool    // as at that time
	LastKey       string  // of Position; empty if the policy forbids showing it
}

// PreviewBatches returns an *ops.Error if batches could have another result than one statement. It must be the first
// to use its transaction.
func (s Statement) PreviewBatches(ctx context.Context, tx *pgx.Conn) (p BatchPreview, _ error) {
	startedAt := time.Now()
	if err := connect.ExecScript(ctx, tx, exactTextSQL); err != nil {
		return p, err
	}
	p.RoundTrip = time.Since(startedAt)

	c := newCatalog(tx, MaxRows)
	b, err := s.checkIndependentRows(ctx, c, &p)
	if err != nil {
		return p, err
	}
	if err := b.previewPosition(ctx, tx, s.MayShowKeys, &p); err != nil {
		return p, err
	}

	var after rowValues
	if p.HasSameKey && !s.StartsOver {
		after = p.Position.LastKey
	}
	sampleSQL, err := b.estimateRows(ctx, tx, after, &p)
	if err != nil {
		return p, err
	}

	p.Table = b.table.Name
	p.HasCondition = b.where != nil
	sqltree.Walk(s.Node, func(n *pg.Node) { p.ReadsTime = p.ReadsTime || sqltree.IsPresentTime(n) })
	p.ReadsOtherRows = b.readsOtherRows()
	p.ReadsOwnValues = slices.ContainsFunc(b.assignments, b.readsAssignedColumn)
	p.ExcludesChangedRow, err = b.excludesChangedRows(ctx, tx, sampleSQL)
	if err == nil && p.RepeatsChange() {
		err = b.checkApplicationKeepsKey(ctx, tx)
	}
	return p, err
}

// RepeatsChange reports whether a row that already has its new value would get another one.
func (b BatchPreview) RepeatsChange() bool { return b.ReadsOwnValues && !b.ExcludesChangedRow }

func (b batchedStatement) previewPosition(ctx context.Context, tx *pgx.Conn, mayShowKeys bool, p *BatchPreview) error {
	own, others, err := b.readPositions(ctx, tx)
	p.Position = own
	p.Digest = b.digest
	p.OtherRequests = ops.Map(ops.Filter(others, Position.IsUnfinished), func(o Position) int64 { return o.Request })
	if err != nil || !own.IsUnfinished() {
		return err
	}

	_, hasAllColumns := own.EndKey.list(b.table.KeyColumns)
	p.HasSameKey = hasAllColumns && len(own.EndKey) == len(b.table.KeyColumns)
	if p.HasSameKey {
		p.LastKey = b.formatLastKey(own, mayShowKeys)
	}
	_, p.IsReplaced, err = b.readTableState(ctx, tx, own)
	p.IsReplaced = p.IsReplaced || !p.HasSameKey
	return err
}

func (b batchedStatement) formatLastKey(p Position, mayShowAnyKey bool) string {
	if p.LastKey == nil {
		return ""
	}
	return strings.Join(b.table.formatSampleKeys([]string{p.LastKey.encode(b.table.KeyColumns)}, mayShowAnyKey), "")
}

// readsOtherRows reports whether the statement has a join or a subquery, which runs again in each batch.
func (s statementParts) readsOtherRows() bool {
	hasSubquery := false
	for _, part := range append(slices.Clone(s.assignments), s.where) {
		sqltree.Walk(part, func(n *pg.Node) { hasSubquery = hasSubquery || n.GetSubLink() != nil })
	}
	return hasSubquery || len(s.from) > 0
}

// sampleBytes is how much of a table an estimate reads. The planner's statistics know nothing about a new column.
const sampleBytes = 16 << 20

const tableSizeSQL = `SELECT sum(pg_catalog.pg_relation_size(part))::bigint,
		sum(pg_catalog.pg_total_relation_size(part))::bigint,
		(SELECT pg_catalog.count(*) FROM pg_catalog.pg_index WHERE indrelid = $2::oid)
	FROM pg_catalog.unnest($1::oid[]) part`

// estimateRows estimates the work after a key, which may be nil. It returns its sample as a FROM item.
func (b batchedStatement) estimateRows(
	ctx context.Context, tx *pgx.Conn, after rowValues, p *BatchPreview,
) (sampleSQL string, _ error) {
	var heapBytes, totalBytes int64
	err := tx.QueryRow(ctx, tableSizeSQL, b.table.Parts, b.table.OID).Scan(&heapBytes, &totalBytes, &p.Indexes)
	if err != nil {
		return "", err
	}

	share := min(1, sampleBytes/float64(max(heapBytes, 1)))
	sampleSQL = fmt.Sprintf("%s TABLESAMPLE pg_catalog.system (%g) REPEATABLE (0)", b.sourceSQL(), 100*share)
	isAhead := b.compareKeySQL(b.table.KeyColumns, ">", after)
	const countSQL = "SELECT pg_catalog.count(*), pg_catalog.count(*) FILTER (WHERE %s), (%s) FROM %s"
	sql := fmt.Sprintf(countSQL, isAhead, b.countMatchesSQL(sampleSQL, "AND "+isAhead), sampleSQL)
	var sampled, ahead, matching int64
	if err := tx.QueryRow(ctx, connect.MarkOwnQuery(sql)).Scan(&sampled, &ahead, &matching); err != nil {
		return "", err
	}

	p.Keys = int64(float64(ahead) / share)
	p.Rows = int64(float64(matching) / share)
	p.AffectsEveryRow = matching == ahead && matching > 0
	if p.Rows <= MaxRows && after == nil { // a sample can miss these rows
		err = tx.QueryRow(ctx, b.countMatchesSQL(b.sourceSQL(), fmt.Sprint("LIMIT ", MaxRows+1))).Scan(&p.Rows)
	}
	if b.setColumns != nil && sampled > 0 {
		p.GrowthBytes = int64(float64(totalBytes) * float64(p.Rows) * share / float64(sampled))
	}
	return sampleSQL, err
}

func (s statementParts) readsAssignedColumn(expression *pg.Node) bool {
	return ops.ContainsAny(sqltree.ReferencedColumns(expression), s.setColumns)
}

// excludesChangedRows tries the condition on the values that some rows would get. If it cannot compute those, it
// expects that only of a statement that is harmless to repeat.
func (b batchedStatement) excludesChangedRows(ctx context.Context, tx *pgx.Conn, sampleSQL string) (bool, error) {
	if b.setColumns == nil || b.where == nil || !b.readsAssignedColumn(b.where) {
		return b.setColumns == nil, nil
	}

	newValues := map[string]string{}
	for _, assignment := range b.assignments {
		target := assignment.GetResTarget()
		value := target.GetVal()
		if len(target.GetIndirection()) == 0 && value.GetMultiAssignRef() == nil && value.GetSetToDefault() == nil {
			newValues[target.GetName()] = "(" + sqltree.ExpressionSQL(value) + ")"
		}
	}
	unsafe, err := findSideEffect(ctx, tx, sideeffects.Code{SQL: b.sql, Nodes: b.assignments})
	if err != nil || unsafe != nil || len(b.from) > 0 || len(newValues) < len(b.assignments) {
		return !slices.ContainsFunc(b.assignments, b.readsAssignedColumn), err
	}

	var columns []string
	for _, column := range b.table.Columns {
		value := connect.QuoteIdent(column.Name)
		if newValue, isAssigned := newValues[column.Name]; isAssigned {
			value = newValue + "::" + column.Type + " AS " + value
		}
		columns = append(columns, value)
	}

	_, condition := b.splitText()
	const changedSQL = "(SELECT %s FROM %s WHERE %s LIMIT 1000) %s"
	changed := fmt.Sprintf(changedSQL, strings.Join(columns, ", "), sampleSQL, condition, b.aliasSQL())
	var stillMatching int64
	err = tx.QueryRow(ctx, b.countMatchesSQL(changed, "")).Scan(&stillMatching)
	return stillMatching == 0, err
}
