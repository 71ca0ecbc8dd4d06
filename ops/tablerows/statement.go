package tablerows

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	pg "github.com/pganalyze/pg_query_go/v6"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/connect"
	"github.com/dbbot/dbbot/ops/sqltree"
)

// MaxRows is how many rows one request may change, because dbbot saves them all. Larger changes belong into a migration that runs in steps.
const MaxRows = 100_000

type StatementEffect struct {
	Table             string
	Rows              int64
	SampleKeys        []string           // of the first rows
	ReferencingTables []ReferencingTable // rows of these tables change too
	Triggers          []string           // names of the triggers that run

	HasCondition    bool
	AffectsEveryRow bool // of the table, whatever the condition is
}

// ReferencingTable is a table whose rows refer to deleted rows, and change with them.
type ReferencingTable struct {
	Table   string
	Rows    int64
	Deleted bool // false if PostgreSQL only sets the referring columns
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

type affectedTable struct {
	table
	where        string
	deleted      bool
	blocksDelete bool // PostgreSQL refuses to delete rows while these rows refer to them
}

// Statement is an INSERT, UPDATE or DELETE.
type Statement struct {
	Node        *pg.Node
	SQL         string
	MayShowKeys bool // the policy allows messages with keys that say something about people
}

// statementParts has the parts that UPDATE and DELETE have in common.
type statementParts struct {
	relation   *pg.RangeVar
	from       []*pg.Node
	where      *pg.Node
	with       *pg.WithClause
	setColumns []string
}

func splitStatement(n *pg.Node) (p statementParts) {
	if d := n.GetDeleteStmt(); d != nil {
		return statementParts{d.GetRelation(), d.GetUsingClause(), d.GetWhereClause(), d.GetWithClause(), nil}
	}
	u := n.GetUpdateStmt()
	p = statementParts{u.GetRelation(), u.GetFromClause(), u.GetWhereClause(), u.GetWithClause(), nil}
	for _, set := range u.GetTargetList() {
		p.setColumns = append(p.setColumns, set.GetResTarget().GetName())
	}
	return p
}

// quoteRelationName returns a relation's name as in the statement, quoted.
func quoteRelationName(r *pg.RangeVar) string {
	if r.GetSchemaname() == "" {
		return connect.QuoteIdent(r.GetRelname())
	}
	return pgx.Identifier{r.GetSchemaname(), r.GetRelname()}.Sanitize()
}

// similarTableSQL finds a hint for a missing table: one whose name differs in capitals (Prisma uses them), in its schema or in a plural s.
const similarTableSQL = `SELECT coalesce('Did you mean '
		|| min(CASE WHEN pg_table_is_visible(c.oid) THEN format('%I', relname) ELSE format('%I.%I', nspname, relname) END)
		|| '? Capitals need quotation marks.', 'See /db tables.')
	FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
	WHERE relkind IN ('r', 'p') AND nspname NOT LIKE 'pg\_%' AND rtrim(lower(relname), 's') = rtrim(lower($1), 's')`

// findStatementTable reads the table that a statement changes.
func findStatementTable(ctx context.Context, tx *pgx.Conn, relation *pg.RangeVar) (table, error) {
	name := quoteRelationName(relation)
	if err := checkRelationExists(ctx, tx, name, relation.GetRelname()); err != nil {
		return table{}, err
	}
	var oid int64
	if err := tx.QueryRow(ctx, "SELECT pg_catalog.to_regclass($1)::oid::bigint", name).Scan(&oid); err != nil {
		return table{}, err
	}
	return readRestorableTable(ctx, tx, uint32(oid))
}

// checkRelationExists returns an *ops.Error for a missing relation. Its hint may name a similar one.
func checkRelationExists(ctx context.Context, tx *pgx.Conn, name, unqualifiedName string) error {
	var exists bool
	if err := tx.QueryRow(ctx, "SELECT pg_catalog.to_regclass($1) IS NOT NULL", name).Scan(&exists); err != nil || exists {
		return err
	}
	var hint string
	if err := tx.QueryRow(ctx, similarTableSQL, unqualifiedName).Scan(&hint); err != nil {
		return err
	}
	return &ops.Error{Message: ops.PrintableName(name) + " does not exist.", Hint: hint}
}

// findAffectedTables returns the rows that a statement changes. The first element is the statement's own table.
func findAffectedTables(ctx context.Context, tx *pgx.Conn, n *pg.Node) ([]affectedTable, error) {
	p := splitStatement(n)
	if err := checkNoSideEffects(ctx, tx, p); err != nil {
		return nil, err
	}
	t, err := findStatementTable(ctx, tx, p.relation)
	if err != nil {
		return nil, err
	}
	changedKey := slices.IndexFunc(p.setColumns, func(name string) bool { return slices.Contains(t.KeyColumns, name) })
	if changedKey >= 0 {
		return nil, &ops.Error{
			Message: "It changes the primary key column " + ops.PrintableName(p.setColumns[changedKey]) + ", so dbbot could not restore the rows.",
			Hint:    "Write a migration for it.",
		}
	}
	where, err := p.buildRowCondition(t)
	if err != nil {
		return nil, err
	}
	affected := []affectedTable{{table: t, where: where, deleted: n.GetDeleteStmt() != nil}}
	if n.GetDeleteStmt() != nil {
		affected, err = followCascades(ctx, tx, affected, affected[0], []string{t.Name})
	}
	if err == nil {
		err = checkNotReferenced(ctx, tx, affected)
	}
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(affected, func(c affectedTable) bool { return c.blocksDelete }), nil
}

// checkNotReferenced returns an error if other rows still refer to the deleted ones, unless the statement deletes those rows too. Without
// this check, people would approve a statement that PostgreSQL refuses.
func checkNotReferenced(ctx context.Context, tx *pgx.Conn, affected []affectedTable) error {
	for _, blocking := range affected {
		isDeletedToo := func(c affectedTable) bool { return c.deleted && c.Name == blocking.Name }
		if !blocking.blocksDelete || slices.ContainsFunc(affected[1:], isDeletedToo) {
			continue
		}
		var rows int
		err := tx.QueryRow(ctx, fmt.Sprintf("SELECT pg_catalog.count(*) FROM %s t WHERE %s", blocking.Name, blocking.where)).Scan(&rows)
		if err != nil {
			return err
		}
		if rows > 0 {
			return &ops.Error{
				Message: ops.FormatCount(rows, "row") + " of " + ops.PrintableName(blocking.Name) + ops.Plural(rows, " refers", " refer") +
					" to the deleted rows, so PostgreSQL would refuse this.",
				Hint: "Delete or change " + ops.Plural(rows, "that row", "those rows") + " first.",
			}
		}
	}
	return nil
}

// buildRowCondition returns a condition on the statement's own table that selects the rows that the statement changes.
func (s statementParts) buildRowCondition(t table) (string, error) {
	alias := s.relation.GetRelname()
	if a := s.relation.GetAlias(); a != nil {
		alias = a.GetAliasname()
	}
	tree, err := pg.Parse("SELECT")
	if err != nil {
		return "", err
	}
	query := tree.GetStmts()[0].GetStmt().GetSelectStmt()
	query.FromClause = append([]*pg.Node{{Node: &pg.Node_RangeVar{RangeVar: s.relation}}}, s.from...)
	query.WhereClause, query.WithClause = s.where, s.with
	for _, name := range t.KeyColumns {
		column := &pg.ColumnRef{Fields: []*pg.Node{pg.MakeStrNode(alias), pg.MakeStrNode(name)}}
		query.TargetList = append(query.TargetList, pg.MakeResTargetNodeWithVal(&pg.Node{Node: &pg.Node_ColumnRef{ColumnRef: column}}, 0))
	}
	sql, err := pg.Deparse(tree)
	return "(" + joinWithCommas(t.KeyColumns, rowColumnSQL) + ") IN (" + sql + ")", err
}

// checkNoSideEffects refuses functions that change something or may return other rows each time, because dbbot counts the rows before
// anybody approves the statement.
func checkNoSideEffects(ctx context.Context, tx *pgx.Conn, p statementParts) error {
	var called []string
	writes := false
	withClause := &pg.Node{Node: &pg.Node_SelectStmt{SelectStmt: &pg.SelectStmt{WithClause: p.with}}}
	for _, n := range append(slices.Clone(p.from), p.where, withClause) {
		sqltree.WalkMessages(n.ProtoReflect(), func(m protoreflect.Message) {
			switch n := m.Interface().(type) {
			case *pg.FuncCall:
				called = append(called, n.GetFuncname()[len(n.GetFuncname())-1].GetString_().GetSval())
			case *pg.UpdateStmt, *pg.DeleteStmt, *pg.InsertStmt, *pg.MergeStmt:
				writes = true
			}
		})
	}
	if writes {
		return &ops.Error{Message: "It contains a second statement that writes.", Hint: "Request one at a time."}
	}
	var volatile *string
	err := tx.QueryRow(ctx, `SELECT min(proname::text) FROM pg_catalog.pg_proc WHERE proname = ANY ($1::text[])
		AND (provolatile = 'v' OR pronamespace <> 'pg_catalog'::pg_catalog.regnamespace)`, append([]string{}, called...)).Scan(&volatile)
	if err != nil || volatile == nil {
		return err
	}
	return &ops.Error{
		Message: "Its condition calls " + ops.PrintableName(*volatile) + "(), which may change something or find other rows each time.",
		Hint:    "dbbot counts the rows before the approval, so use fixed values instead.",
	}
}

// followCascades adds the rows that refer to deleted rows of parent and are deleted or changed with them. path has the tables so far.
func followCascades(
	ctx context.Context, tx *pgx.Conn, affected []affectedTable, parent affectedTable, path []string,
) ([]affectedTable, error) {
	for _, f := range parent.Cascades {
		where := fmt.Sprintf("(%s) IN (SELECT %s FROM %s t WHERE %s)",
			joinWithCommas(f.Columns, rowColumnSQL), joinWithCommas(f.ReferencedColumns, rowColumnSQL), parent.Name, parent.where)
		if f.BlocksDelete {
			if f.Name == parent.Name {
				where += " AND (" + parent.where + ") IS NOT TRUE"
			}
			affected = append(affected, affectedTable{table: table{Name: f.Name}, where: where, blocksDelete: true})
			continue
		}
		child, err := readRestorableTable(ctx, tx, f.Table)
		if err != nil {
			return nil, err
		}
		if slices.Contains(path, child.Name) {
			return nil, &ops.Error{
				Message: "Deleting rows of " + ops.PrintableName(child.Name) +
					" also deletes or changes other rows of the same table, so dbbot could not restore them.",
				Hint: "Write a migration for it.",
			}
		}
		next := affectedTable{table: child, where: where, deleted: f.DeletesRows}
		affected = append(affected, next)
		if f.DeletesRows {
			affected, err = followCascades(ctx, tx, affected, next, append(slices.Clone(path), child.Name))
			if err != nil {
				return nil, err
			}
		}
	}
	return affected, nil
}

// maxSampleKeys is how many rows a plan names.
const maxSampleKeys = 5

func (s Statement) PreviewEffect(ctx context.Context, tx *pgx.Conn) (c StatementEffect, err error) {
	n := s.Node
	if n.GetInsertStmt() != nil {
		return s.previewInsert(ctx, tx)
	}
	affected, err := findAffectedTables(ctx, tx, n)
	if err == nil {
		_, err = tx.Exec(ctx, "EXPLAIN "+s.SQL) // finds errors that PostgreSQL reports before it runs a statement
	}
	if err != nil {
		return c, err
	}
	c.HasCondition = splitStatement(n).where != nil
	for i, t := range affected {
		var rows int64
		const countSQL = "SELECT pg_catalog.count(*) FROM (SELECT FROM %s t WHERE %s LIMIT %d) found"
		err = tx.QueryRow(ctx, fmt.Sprintf(countSQL, t.Name, t.where, MaxRows+1)).Scan(&rows)
		if err != nil {
			return c, err
		}
		c.Triggers = append(c.Triggers, t.Triggers...)
		if i > 0 {
			if rows > 0 {
				c.ReferencingTables = append(c.ReferencingTables, ReferencingTable{t.Name, rows, t.deleted})
			}
			continue
		}
		c.Table, c.Rows = t.Name, rows
		err = tx.QueryRow(ctx, fmt.Sprintf("SELECT pg_catalog.count(*) = $1 FROM (SELECT FROM %s LIMIT $1 + 1) found", t.Name), rows).Scan(&c.AffectsEveryRow)
		if err != nil {
			return c, err
		}
		if s.MayShowKeys || t.hasOpaqueKey() {
			c.SampleKeys, err = t.readSampleKeys(ctx, tx)
		}
	}
	if err == nil && c.TotalRows() > MaxRows {
		err = tooManyRowsError(c.TotalRows())
	}
	return c, err
}

func tooManyRowsError(n int64) error {
	return &ops.Error{
		Message: fmt.Sprintf("This affects more than %s, the most that dbbot can undo.", ops.FormatCount(MaxRows, "row")),
		Hint:    "Change fewer rows at a time, or write a migration that works in steps.",
	}
}

// hasOpaqueKey reports whether the key consists of numbers or UUIDs, which say nothing about people.
func (t table) hasOpaqueKey() bool {
	return !slices.ContainsFunc(t.Columns, func(c column) bool {
		return slices.Contains(t.KeyColumns, c.Name) && !slices.Contains([]string{"smallint", "integer", "bigint", "uuid"}, c.Type)
	})
}

func (a affectedTable) readSampleKeys(ctx context.Context, tx *pgx.Conn) ([]string, error) {
	columns := joinWithCommas(a.KeyColumns, rowColumnSQL)
	const sampleSQL = "SELECT pg_catalog.concat_ws(', ', %s) FROM %s t WHERE %s ORDER BY %s LIMIT %d"
	found, _ := tx.Query(ctx, fmt.Sprintf(sampleSQL, columns, a.Name, a.where, columns, maxSampleKeys))
	return pgx.CollectRows(found, pgx.RowTo[string])
}

// SaveRowsThenRunStatement saves the affected rows and runs the statement. It changes nothing if more than maxRows are affected, or if the statement
// changes other rows than those that were saved.
func (u UndoTable) SaveRowsThenRunStatement(s Statement, maxRows int64, result *ChangeResult) TxFunc {
	if s.Node.GetInsertStmt() != nil {
		return u.runInsert(s, maxRows, result)
	}
	var ownRows int64 // affected rows of the statement's own table
	saveRows := func(ctx context.Context, tx *pgx.Conn) (rows int64, err error) {
		affected, err := findAffectedTables(ctx, tx, s.Node)
		for i, t := range affected {
			const insertSQL = "INSERT INTO %s (relation, key, was) SELECT %s, %s, %s FROM %s t WHERE %s LIMIT %d FOR UPDATE OF t ON CONFLICT DO NOTHING"
			tag, err := tx.Exec(ctx, fmt.Sprintf(insertSQL, u, ops.QuoteLiteral(t.Name), t.keyJSONSQL(), t.rowJSONSQL(), t.Name, t.where, MaxRows+1))
			if err != nil {
				return rows, err
			}
			rows += tag.RowsAffected()
			if i == 0 {
				ownRows = rows
			}
		}
		return rows, err
	}
	runStatement := func(ctx context.Context, tx *pgx.Conn) (int64, error) {
		tag, err := tx.Exec(ctx, strings.TrimSpace(s.SQL), pgx.QueryExecModeSimpleProtocol)
		if err != nil {
			return 0, err
		}
		if tag.RowsAffected() != ownRows {
			return 0, &ops.Error{
				Message: fmt.Sprintf("It changed %s instead of %d, because of a trigger or a change at the same time. Everything was rolled back.",
					ops.FormatCount(int(tag.RowsAffected()), "row"), ownRows),
				Hint: "Request it again. If it fails again, write a migration.",
			}
		}
		_, err = u.saveResultingRows(ctx, tx)
		return 0, err
	}
	return u.saveRowsThenChange(maxRows, result, saveRows, runStatement)
}
