package saved

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// This file returns updated and deleted rows. PostgreSQL decides which of them can return, by all rules of the tables.

// refusalField is the field of was that gets the constraint which has refused the row.
const refusalField = "dbbot: refused by"

// returnSQL takes the undo table, a statement for its rows dbbot_part, a query for the rows that need other saved
// rows, and refusalField. A refused row gets further passes in alternating order, because it may need another row.
const returnSQL = `-- Returns all rows at once. After a conflict, it tries smaller parts, and skips the refused rows.
DECLARE
  dbbot_waiting tid[] := ARRAY(SELECT k.ctid FROM %[1]s k WHERE k.was IS NOT NULL AND k.became IS DISTINCT FROM '{}');
  dbbot_part tid[];
  dbbot_refused tid[];
  dbbot_orphans tid[];
  dbbot_noted tid[];
  dbbot_rules text[];
  dbbot_rule text;
  dbbot_column text;
  dbbot_done int;
  dbbot_size int;
  dbbot_rows bigint;
BEGIN
  FOR dbbot_pass IN 1..20 LOOP
    dbbot_refused := '{}';
    dbbot_orphans := '{}';
    dbbot_done := 0;
    dbbot_size := cardinality(dbbot_waiting);
    WHILE dbbot_done < cardinality(dbbot_waiting) LOOP
      dbbot_part := dbbot_waiting[dbbot_done + 1 : dbbot_done + dbbot_size];
      BEGIN
%[2]s;
        SET CONSTRAINTS ALL IMMEDIATE;
        dbbot_done := dbbot_done + dbbot_size;
        dbbot_size := dbbot_size * 2;
      EXCEPTION WHEN integrity_constraint_violation THEN
        IF dbbot_size = 1 THEN
          GET STACKED DIAGNOSTICS dbbot_rule := CONSTRAINT_NAME, dbbot_column := COLUMN_NAME;
          dbbot_refused := array_append(dbbot_refused, dbbot_part[1]);
          dbbot_noted := array_append(dbbot_noted, dbbot_part[1]);
          dbbot_rules := array_append(dbbot_rules, coalesce(nullif(dbbot_rule, ''), dbbot_column || ' NOT NULL'));
          IF SQLSTATE = '23503' THEN
            dbbot_orphans := array_append(dbbot_orphans, dbbot_part[1]);
          END IF;
          dbbot_done := dbbot_done + 1;
        END IF;
        dbbot_size := greatest(dbbot_size / 2, 1);
      END;
    END LOOP;

    -- Rows that refer to each other return only together, and without those that need a refused row.
    IF cardinality(dbbot_refused) = cardinality(dbbot_waiting) THEN
      SET LOCAL enable_nestloop TO off;
      dbbot_refused := ARRAY(WITH RECURSIVE needs (place, needed) AS MATERIALIZED (%[3]s),
        open AS (SELECT * FROM needs WHERE place IN (SELECT unnest(dbbot_orphans))
          AND needed IN (SELECT unnest(dbbot_waiting))),
        blocked (place) AS ((SELECT unnest(dbbot_waiting) EXCEPT SELECT place FROM open)
          UNION SELECT open.place FROM open JOIN blocked ON blocked.place = open.needed)
        SELECT place FROM open EXCEPT SELECT place FROM blocked);
      SET LOCAL enable_nestloop TO DEFAULT;
    END IF;
    EXIT WHEN cardinality(dbbot_refused) IN (0, cardinality(dbbot_waiting));
    dbbot_waiting := ARRAY(SELECT place FROM unnest(dbbot_refused) WITH ORDINALITY given (place, n) ORDER BY n DESC);
  END LOOP;

  UPDATE %[1]s k SET was = k.was || jsonb_build_object('%[4]s', noted.rule)
  FROM (SELECT DISTINCT ON (place) * FROM unnest(dbbot_noted, dbbot_rules) WITH ORDINALITY given (place, rule, n)
    ORDER BY place, n DESC) noted
  WHERE k.ctid = noted.place;
END`

// buildReturnSQL returns "" if the change has only added or dropped something.
func (r Rows) buildReturnSQL() string {
	var updates, inserts []string
	for _, t := range r.Tables {
		if len(t.listUpdatedColumns()) > 0 {
			updates = append(updates, r.buildUpdateSQL(t))
		}
		if t.Deleted > 0 && !t.IsDropped() {
			inserts = append(inserts, r.buildInsertSQL(t)+"\n  AND "+isInPartSQL)
		}
	}
	if len(updates)+len(inserts) == 0 {
		return ""
	}

	writeSQL := joinWrites(slices.Concat(updates, inserts))
	return BuildBlockSQL(fmt.Sprintf(returnSQL, r.UndoTable, writeSQL, r.buildReturningParentsSQL(), refusalField))
}

const isInPartSQL = "k.ctid = ANY (dbbot_part)"

// joinWrites returns one statement, at whose end PostgreSQL checks the foreign keys. It checks unique values at once,
// so the writes keep their order.
func joinWrites(writes []string) string {
	if len(writes) == 1 {
		return writes[0]
	}

	var parts, counts []string
	for i, sql := range writes {
		parts = append(parts, fmt.Sprintf("write_%d AS (%s\nRETURNING 1)", i, sql))
		counts = append(counts, fmt.Sprintf("(SELECT count(*) FROM write_%d)", i))
	}
	return "WITH " + strings.Join(parts, ",\n") + "\nSELECT " + strings.Join(counts, " + ") + " INTO dbbot_rows"
}

// buildInsertSQL omits a row whose key is in use again.
func (r Rows) buildInsertSQL(t Table) string {
	const insertSQL = `INSERT INTO %s (%s) OVERRIDING SYSTEM VALUE
SELECT %s
FROM %s AND k.became IS NULL`

	columns := ops.Filter(t.Columns, func(c Column) bool { return !c.isUnsaved })
	sql := fmt.Sprintf(insertSQL, t.Name, joinMapped(columns, ", ", getName),
		joinMapped(columns, ",\n  ", buildOldValueSQL), r.buildFromSQL(t))
	if t.IsDropped() {
		return sql
	}
	return sql + "\n  AND NOT EXISTS (" + t.buildLookupSQL("") + ")" + r.buildLastRulesSQL(t, buildOldValueSQL)
}

// updateSQL finds each row by its address, which its lock keeps valid.
const updateSQL = `UPDATE %s t SET
%s
FROM (SELECT k.*, t.tableoid AS dbbot_table, t.ctid AS dbbot_address FROM %s k, LATERAL (%s) t
  WHERE %s AND %s AND %s OFFSET 0) k
WHERE t.ctid = k.dbbot_address AND t.tableoid = k.dbbot_table`

// buildUpdateSQL returns the changed columns of a row together, or not at all.
func (r Rows) buildUpdateSQL(t Table) string {
	buildWantedSQL := func(c Column) string {
		returnsSQL := "k.was ? " + c.BuildFieldSQL()
		if c.isEditTime() && !r.OverwritesEdits {
			returnsSQL += " AND " + t.buildHasValueSQL(c, "became")
		}
		return fmt.Sprintf("CASE WHEN %s THEN %s ELSE t.%s END", returnsSQL, buildOldValueSQL(c), c.Name)
	}

	columns := t.listUpdatedColumns()
	assignments := joinMapped(columns, ",\n", func(c Column) string {
		return "  " + c.Name + " = " + buildWantedSQL(c)
	})
	sql := fmt.Sprintf(updateSQL, t.nameLiveTable(), assignments, r.UndoTable, t.buildLookupSQL(""),
		t.BuildIsSavedSQL(), isUpdatedSQL, isInPartSQL)

	if !r.OverwritesEdits {
		sql += "\n  AND " + t.buildMatchesSQL(columns, "became")
	}
	if len(t.listClearingKeys()) > 0 {
		sql += "\n  AND NOT (" + t.buildClearsOthersSQL() + ")"
	}
	return sql + r.buildLastRulesSQL(t, buildWantedSQL)
}

// buildLastRulesSQL returns conditions for the rules that PostgreSQL cannot check yet. wanted is a value of the row.
func (r Rows) buildLastRulesSQL(t Table, wanted func(Column) string) (sql string) {
	for _, key := range t.UniqueKeys {
		if key.ReturnsLast && t.mayReturnValuesOf(key) {
			sql += "\n  AND NOT " + r.buildIsTakenSQL(t, key, wanted)
		}
	}

	for _, key := range t.listOwnKeys() {
		parent, isSaved := r.findTable(key.ReferencedTable)
		isParentComplete := !isSaved || parent.IsDropped() || parent.Deleted+parent.Updated == 0
		switch {
		case !key.ReturnsLast || !t.survive(key.Columns):
		case isParentComplete:
			sql += "\n  AND NOT (" + t.buildIsOrphanSQL(key, wanted) + ")"
		case key.ReferencedTable != t.Name: // the same statement may return the parent
			sql += "\n  AND NOT (" + t.buildIsOrphanSQL(key, wanted) + r.buildLacksReturningParentSQL(t, key) + ")"
		}
	}
	return sql
}
