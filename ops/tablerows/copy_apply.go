package tablerows

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/connect"
)

// quietSQL builds statements that disable and enable the triggers and rules that an INSERT or an UPDATE of a table would run. Foreign keys stay
// enforced.
const quietSQL = `WITH rels AS (SELECT pg_catalog.to_regclass($1)::oid AS relid
		UNION SELECT relid FROM pg_catalog.pg_partition_tree(pg_catalog.to_regclass($1)))
	SELECT format('ALTER TABLE %s DISABLE TRIGGER %I', tgrelid::regclass, tgname),
		format('ALTER TABLE %s ENABLE %s TRIGGER %I', tgrelid::regclass, CASE tgenabled WHEN 'A' THEN 'ALWAYS' END, tgname)
	FROM pg_catalog.pg_trigger JOIN rels ON tgrelid = relid WHERE NOT tgisinternal AND tgparentid = 0 AND tgenabled IN ('O', 'A')
	UNION ALL
	SELECT format('ALTER TABLE %s DISABLE RULE %I', ev_class::regclass, rulename),
		format('ALTER TABLE %s ENABLE %s RULE %I', ev_class::regclass, CASE ev_enabled WHEN 'A' THEN 'ALWAYS' END, rulename)
	FROM pg_catalog.pg_rewrite JOIN rels ON ev_class = relid WHERE ev_type IN ('2', '3') AND ev_enabled IN ('O', 'A')`

// sequencesSQL lists the sequences that give numbers to columns of a table, with the column.
const sequencesSQL = `SELECT format('%I.%I', n.nspname, s.relname), attname::text, seqincrement > 0 FROM (
		SELECT objid, refobjsubid FROM pg_catalog.pg_depend
			WHERE classid = 'pg_class'::regclass AND refclassid = 'pg_class'::regclass
			AND refobjid = pg_catalog.to_regclass($1) AND deptype IN ('a', 'i')
		UNION SELECT refobjid, adnum FROM pg_catalog.pg_attrdef d
			JOIN pg_catalog.pg_depend ON classid = 'pg_attrdef'::regclass AND objid = d.oid AND refclassid = 'pg_class'::regclass
			WHERE adrelid = pg_catalog.to_regclass($1)) u (sequence, number)
	JOIN pg_catalog.pg_sequence ON seqrelid = sequence JOIN pg_catalog.pg_class s ON s.oid = sequence JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
	JOIN pg_catalog.pg_attribute ON attrelid = pg_catalog.to_regclass($1) AND attnum = number AND atttypid IN (20, 21, 23)`

type conflictingRows struct {
	table string
	rows  int64
}

// insertAndUpdateQuietly gives the live tables the rows of the undo table. It skips rows whose unique values somebody else has by now, and the
// rows that refer to them. It removes the skipped rows from the undo table.
func (u UndoTable) insertAndUpdateQuietly(ctx context.Context, tx *pgx.Conn, differences []TableDifference) (conflicts []conflictingRows, err error) {
	tables, err := u.readSavedTables(ctx, tx)
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(tables, func(a, b table) int {
		position := func(t table) int {
			return slices.IndexFunc(differences, func(d TableDifference) bool { return d.Table == t.Name })
		}
		return position(a) - position(b)
	})
	for i, t := range tables {
		enableSQL, err := disableTriggersAndRules(ctx, tx, t.Name)
		if err != nil {
			return nil, err
		}
		skipped, err := u.insertRows(ctx, tx, t, tables[i+1:])
		if update := u.updateRowsSQL(t); err == nil && update != "" {
			_, err = tx.Exec(ctx, update)
		}
		if err == nil {
			err = advanceSequences(ctx, tx, t)
		}
		if err == nil && enableSQL != "" { // PostgreSQL changes no trigger while the check of a foreign key is still to come
			_, err = tx.Exec(ctx, "SET CONSTRAINTS ALL IMMEDIATE; "+enableSQL, pgx.QueryExecModeSimpleProtocol)
		}
		if err != nil {
			return nil, err
		}
		if skipped > 0 {
			conflicts = append(conflicts, conflictingRows{t.Name, skipped})
		}
	}
	return conflicts, nil
}

func disableTriggersAndRules(ctx context.Context, tx *pgx.Conn, tableName string) (enableSQL string, err error) {
	found, _ := tx.Query(ctx, quietSQL, tableName)
	var disable, enable string
	var disables, enables []string
	_, err = pgx.ForEachRow(found, []any{&disable, &enable}, func() error {
		disables, enables = append(disables, disable), append(enables, enable)
		return nil
	})
	if err == nil && disables != nil {
		_, err = tx.Exec(ctx, strings.Join(disables, "; "), pgx.QueryExecModeSimpleProtocol)
	}
	return strings.Join(enables, "; "), err
}

// insertRows inserts the new rows of a table. later are the tables that do not have theirs yet.
func (u UndoTable) insertRows(ctx context.Context, tx *pgx.Conn, t table, later []table) (skippedRows int64, err error) {
	isOfTable := "k.relation = " + ops.QuoteLiteral(t.Name)
	skipRows := func(condition string) error {
		tag, err := tx.Exec(ctx, fmt.Sprintf("DELETE FROM %s k WHERE %s AND %s", u, isOfTable, condition))
		skippedRows += tag.RowsAffected()
		return err
	}
	isComplete := func(parent string) bool {
		return parent != t.Name && !slices.ContainsFunc(later, func(other table) bool { return other.Name == parent })
	}
	if err := skipRows(t.lacksParentSQL(isComplete)); err != nil {
		return skippedRows, err
	}
	names := t.columnNames(func(column) bool { return true })
	insertRowsWhere := func(condition string) (pgconn.CommandTag, error) {
		const insertSQL = "INSERT INTO %s (%s) OVERRIDING SYSTEM VALUE SELECT %s FROM %s k " +
			"WHERE %s AND k.was IS NULL AND %s ORDER BY n ON CONFLICT DO NOTHING"
		columns := joinWithCommas(names, connect.QuoteIdent)
		values := joinWithCommas(names, func(name string) string { return t.storedValueSQL("became", name) })
		return tx.Exec(ctx, fmt.Sprintf(insertSQL, t.Name, columns, values, u, isOfTable, condition))
	}
	lacksOwnParent := t.lacksParentSQL(func(parent string) bool { return parent == t.Name })
	if err := insertAllOrParentsFirst(ctx, tx, insertRowsWhere, lacksOwnParent); err != nil {
		return skippedRows, err
	}

	const notRestoredSQL = "(k.was IS NULL AND NOT EXISTS (SELECT FROM %s t WHERE %s) OR k.was IS NOT NULL AND %s)"
	err = skipRows(fmt.Sprintf(notRestoredSQL, t.Name, t.matchesStoredRowSQL(), lacksOwnParent))
	return skippedRows, err
}

// maxTreeDepth limits the attempts to insert rows that refer to each other. Deeper rows are reported as skipped.
const maxTreeDepth = 100

// insertAllOrParentsFirst tries all rows at once. That fails if one refers to a skipped row of the same table. Then it inserts level by level.
func insertAllOrParentsFirst(ctx context.Context, tx *pgx.Conn, insertRowsWhere func(string) (pgconn.CommandTag, error), lacksOwnParentSQL string) error {
	if _, err := tx.Exec(ctx, "SAVEPOINT dbbot_rows"); err != nil {
		return err
	}
	_, err := insertRowsWhere("true")
	if connect.SQLState(err) != pgerrcode.ForeignKeyViolation {
		return err
	}
	if _, err := tx.Exec(ctx, "ROLLBACK TO dbbot_rows"); err != nil {
		return err
	}
	for range maxTreeDepth {
		tag, err := insertRowsWhere("NOT " + lacksOwnParentSQL)
		if err != nil || tag.RowsAffected() == 0 {
			return err
		}
	}
	return nil
}

// lacksParentSQL returns a condition for the saved row k: it refers to a missing row of a table for which isChecked is true.
func (t table) lacksParentSQL(isChecked func(parent string) bool) string {
	conditions := []string{"false"}
	for _, f := range t.ForeignKeys {
		if !isChecked(f.Parent) || !f.CanReadParent || !t.hasColumns(f.Columns) {
			continue
		}
		var isParent, isSet, isItself []string
		for i, name := range f.Columns {
			value := t.storedValueSQL("became", name)
			isParent = append(isParent, "t."+connect.QuoteIdent(f.ReferencedColumns[i])+" = "+value)
			isSet = append(isSet, value+" IS NOT NULL")
			isItself = append(isItself, "k.became->"+ops.QuoteLiteral(name)+" = k.became->"+ops.QuoteLiteral(f.ReferencedColumns[i]))
		}
		if f.Parent == t.Name {
			isSet = append(isSet, "("+strings.Join(isItself, " AND ")+") IS NOT TRUE")
		}
		parentSQL := fmt.Sprintf("SELECT FROM %s t WHERE %s", f.Parent, strings.Join(isParent, " AND "))
		conditions = append(conditions, fmt.Sprintf("%s AND NOT EXISTS (%s)", strings.Join(isSet, " AND "), parentSQL))
	}
	return "(" + strings.Join(conditions, " OR ") + ")"
}

// advanceSequences sets the sequences of a table past its rows, so that the next INSERT gets a free number.
func advanceSequences(ctx context.Context, tx *pgx.Conn, t table) error {
	found, _ := tx.Query(ctx, sequencesSQL, t.Name)
	type numberedColumn struct {
		Sequence, Column string
		IsAscending      bool
	}
	columns, err := pgx.CollectRows(found, pgx.RowToStructByPos[numberedColumn])
	for _, c := range columns {
		extreme, isBehind := "max", ">"
		if !c.IsAscending {
			extreme, isBehind = "min", "<"
		}
		const advanceSQL = `SELECT pg_catalog.setval($1::regclass, number)
			FROM (SELECT pg_catalog.%s(%s) AS number FROM %s) used, %s
			WHERE number %s last_value OR number = last_value AND NOT is_called`
		sql := fmt.Sprintf(advanceSQL, extreme, connect.QuoteIdent(c.Column), t.Name, c.Sequence, isBehind)
		_, err := tx.Exec(ctx, sql, c.Sequence)
		if err != nil {
			return err
		}
	}
	return err
}
