package reverse

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// The saved values return through plain SQL, so that approvers read it and the ordinary review rehearses it. The
// statements leave out each row that somebody has edited since, or that PostgreSQL refuses. Such rows stay saved.

// Choices adapt a reverse to what has happened since its file.
type Choices struct {
	// Values are for the rows that are newer than the file, by the Label of a dropped column. They are constants.
	Values map[string]string
	// AppliesDeletions gives the returning rows what their foreign keys would have done after later deletions.
	AppliesDeletions bool
}

// Label names a column as people type it, such as orders.note.
func (s SavedTable) Label(c SavedColumn) string {
	return strings.ReplaceAll(strings.TrimPrefix(s.Name, "public.")+"."+c.Name, `"`, "")
}

// FormatSQL returns the whole reverse of a file that has run.
func (r *Reverse) FormatSQL(choices Choices) string {
	var values, identities []string
	if r.HasUnloggedRows { // a crash may follow the last check before the run
		const checkSQL = "BEGIN IF NOT EXISTS (TABLE %s) THEN RAISE '%s'; END IF; END"
		values = append(values, buildBlockSQL(fmt.Sprintf(checkSQL, r.UndoTable, lostRowsMessage)))
	}
	for _, s := range r.Sequences {
		restart := "ALTER SEQUENCE " + s.Name + " RESTART WITH " + s.NextValue
		if s.IsIdentity {
			identities = append(identities, restart)
		} else {
			values = append(values, restart)
		}
	}
	values = append(values, r.listRowStatements(choices)...)

	if choices.AppliesDeletions {
		r = r.clone()
		r.Last = ops.Map(r.Last, tolerateOrphans)
	}
	return r.formatSQL(values, identities)
}

func addsForeignKey(sql string) bool {
	return strings.HasPrefix(sql, "ALTER TABLE ") && strings.Contains(sql, " FOREIGN KEY (")
}

// tolerateOrphans lets a foreign key return although a row without its parent must stay. It then checks only new rows.
func tolerateOrphans(sql string) string {
	if !addsForeignKey(sql) {
		return sql
	}
	return buildBlockSQL("BEGIN\n" + sql + ";\nEXCEPTION WHEN foreign_key_violation THEN\n" + sql + " NOT VALID;\nEND")
}

// listRowStatements removes the file's rows twice. They may hold a unique value of a returning row, but rows that
// refer to them must get their old values first.
func (r *Reverse) listRowStatements(choices Choices) []string {
	var disables, enables, removals, refills, inserts, updates, completions, cleanups []string
	for _, t := range r.Tables {
		if t.Inserted > 0 {
			removals = slices.Insert(removals, 0, r.buildRemovalSQL(t))
		}
		switch {
		case t.Deleted > 0 && t.isDropped():
			refills = append(refills, r.buildInsertSQL(t))
		case t.Deleted > 0:
			inserts = append(inserts, r.buildInsertSQL(t))
		}
		if len(t.listUpdatedColumns()) > 0 {
			updates = append(updates, r.buildUpdateSQL(t))
		}

		completing := r.listDroppedColumnUpdates(t, choices.Values)
		if choices.AppliesDeletions {
			keys := ops.Filter(t.listReturningKeys(), t.hasAction)
			completing = append(completing, ops.Map(keys, t.buildActionSQL)...)
		}
		completions = append(completions, completing...)

		if !t.hasSavedRows() && len(completing) == 0 {
			continue
		}
		cleanups = append(cleanups, r.listCleanups(t, choices)...)
		for _, trigger := range t.Triggers {
			disables = append(disables, "ALTER TABLE ONLY "+t.Name+" DISABLE TRIGGER "+trigger.Name)
			enables = append(enables, "ALTER TABLE ONLY "+t.Name+" "+trigger.EnableSQL+" TRIGGER "+trigger.Name)
		}
	}

	writes := slices.Concat(removals, refills)
	if len(inserts)+len(updates) > 0 {
		writes = slices.Concat(writes, []string{r.buildReturnSQL(append(inserts, updates...))}, removals)
	}
	writes = append(writes, completions...)
	if len(writes) > 0 && len(enables)+len(r.Last) > 0 { // ALTER TABLE refuses a table with a pending check
		writes = append(writes, runDeferredSQL)
	}
	if r.StartedAt == "" && len(cleanups) > 0 { // see CreateForMigration
		disables = append(disables, "ALTER TABLE "+r.UndoTable+" REPLICA IDENTITY FULL")
	}
	return slices.Concat(disables, writes, enables, cleanups)
}

// returnSQL takes the undo table, and statements for its rows k. A refused row gets further passes, because it may
// need a row that follows it.
const returnSQL = `-- Returns all rows at once. After a conflict, it tries smaller parts, and skips the refused rows.
DECLARE
  dbbot_waiting tid[] := ARRAY(SELECT k.ctid FROM %s k WHERE k.was IS NOT NULL AND k.became IS DISTINCT FROM '{}');
  dbbot_part tid[];
  dbbot_refused tid[];
  dbbot_done int;
  dbbot_size int;
BEGIN
  FOR dbbot_pass IN 1..10 LOOP
    dbbot_refused := '{}';
    dbbot_done := 0;
    dbbot_size := cardinality(dbbot_waiting);
    WHILE dbbot_done < cardinality(dbbot_waiting) LOOP
      dbbot_part := dbbot_waiting[dbbot_done + 1 : dbbot_done + dbbot_size];
      BEGIN
%s
        SET CONSTRAINTS ALL IMMEDIATE;
        dbbot_done := dbbot_done + dbbot_size;
        dbbot_size := dbbot_size * 2;
      EXCEPTION WHEN integrity_constraint_violation THEN
        IF dbbot_size = 1 THEN
          dbbot_refused := array_append(dbbot_refused, dbbot_part[1]);
          dbbot_done := dbbot_done + 1;
        END IF;
        dbbot_size := greatest(dbbot_size / 2, 1);
      END;
    END LOOP;
    EXIT WHEN cardinality(dbbot_refused) IN (0, cardinality(dbbot_waiting));
    dbbot_waiting := dbbot_refused;
  END LOOP;
END`

// buildReturnSQL lets PostgreSQL decide which rows can return, by all the rules that the tables have.
func (r *Reverse) buildReturnSQL(statements []string) string {
	partSQL := joinMapped(statements, "\n", func(sql string) string {
		return sql + "\n  AND k.ctid = ANY (dbbot_part);"
	})
	return buildBlockSQL(fmt.Sprintf(returnSQL, r.UndoTable, partSQL))
}

func buildBlockSQL(body string) string {
	if strings.Contains(body, "$loop$") {
		return "DO " + ops.QuoteLiteral(body)
	}
	return "DO $loop$ " + body + " $loop$"
}

// buildRemovalSQL keeps a row that was edited, or to which another row refers.
func (r *Reverse) buildRemovalSQL(t SavedTable) string {
	conditions := []string{t.buildIsSavedSQL() + " AND k.was IS NULL", t.buildHasKeySQL()}
	for _, c := range t.listSurvivingColumns() {
		if !c.IsKey {
			conditions = append(conditions, c.buildHasValueSQL(c.Name, "became"))
		}
	}

	refersToItself := false
	for _, key := range t.ForeignKeys {
		if key.ReferencedTable != t.Name {
			continue
		}
		match := key.buildMatchSQL("c", "t")
		if key.Table == t.Name {
			refersToItself = true
			match += " AND c.ctid <> t.ctid"
		}
		conditions = append(conditions, "NOT EXISTS (SELECT FROM "+key.Table+" c WHERE "+match+")")
	}

	const deleteSQL = "DELETE FROM ONLY %s t USING %s k\nWHERE %s"
	sql := fmt.Sprintf(deleteSQL, t.Name, r.UndoTable, strings.Join(conditions, "\n  AND "))
	if refersToItself {
		return buildLoopSQL(sql)
	}
	return sql
}

// buildLoopSQL repeats a deletion until it finds no row.
func buildLoopSQL(deleteSQL string) string {
	return buildBlockSQL("BEGIN LOOP\n" + deleteSQL + ";\nEXIT WHEN NOT FOUND; END LOOP; END")
}

func (f ForeignKey) buildMatchSQL(alias, referencedAlias string) string {
	values := ops.Map(f.Columns, func(column string) string { return alias + "." + column })
	return f.buildReferenceSQL(values, referencedAlias)
}

// buildInsertSQL omits a row whose key is in use again.
func (r *Reverse) buildInsertSQL(t SavedTable) string {
	const insertSQL = `INSERT INTO %s (%s) OVERRIDING SYSTEM VALUE
SELECT %s
FROM %s k WHERE %s AND k.became IS NULL`

	sql := fmt.Sprintf(insertSQL,
		t.Name, joinMapped(t.Columns, ", ", func(c SavedColumn) string { return c.Name }),
		joinMapped(t.Columns, ",\n  ", func(c SavedColumn) string { return c.buildValueSQL("was") }),
		r.UndoTable, t.buildIsSavedSQL())
	if t.isDropped() {
		return sql
	}
	sql += fmt.Sprintf("\n  AND NOT EXISTS (SELECT FROM ONLY %s t WHERE %s)", t.Name, t.buildHasKeySQL())
	return sql + r.buildLastRulesSQL(t, func(c SavedColumn) string { return c.buildValueSQL("was") })
}

// buildUpdateSQL returns the changed columns of a row together, or not at all.
func (r *Reverse) buildUpdateSQL(t SavedTable) string {
	const updateSQL = `UPDATE ONLY %s t SET
%s
FROM %s k
WHERE %s AND k.was IS NOT NULL AND k.became <> '{}'
  AND %s
  AND %s`

	buildWantedSQL := func(c SavedColumn) string {
		returnsSQL := "k.was ? " + c.buildFieldSQL()
		if t.isTimeColumn(c) {
			returnsSQL += " AND " + c.buildHasValueSQL(c.Name, "became")
		}
		return fmt.Sprintf("CASE WHEN %s THEN %s ELSE t.%s END", returnsSQL, c.buildValueSQL("was"), c.Name)
	}

	columns := t.listUpdatedColumns()
	assignments := joinMapped(columns, ",\n", func(c SavedColumn) string {
		return "  " + c.Name + " = " + buildWantedSQL(c)
	})
	sql := fmt.Sprintf(updateSQL, t.Name, assignments, r.UndoTable, t.buildIsSavedSQL(), t.buildHasKeySQL(),
		t.buildMatchesSQL(columns, getNameBefore, "became"))
	return sql + r.buildLastRulesSQL(t, buildWantedSQL)
}

// buildLastRulesSQL returns conditions for the rules that PostgreSQL cannot check yet. wanted is a value of the row.
func (r *Reverse) buildLastRulesSQL(t SavedTable, wanted func(SavedColumn) string) (sql string) {
	for _, key := range t.UniqueKeys {
		if key.ReturnsLast && t.survive(key.Columns) {
			sql += "\n  AND NOT " + t.buildIsTakenSQL(key, t.Name, getNameBefore, wanted, []string{r.TransactionID})
		}
	}

	findPosition := func(name string) int {
		return slices.IndexFunc(r.Tables, func(other SavedTable) bool { return other.Name == name })
	}
	for _, key := range t.ForeignKeys {
		isParentComplete := key.ReferencedTable != "" && findPosition(key.ReferencedTable) < findPosition(t.Name)
		if key.ReturnsLast && key.Table == t.Name && t.survive(key.Columns) && isParentComplete {
			sql += "\n  AND NOT (" + t.buildIsOrphanSQL(key, wanted) + ")"
		}
	}
	return sql
}

// listDroppedColumnUpdates returns the dropped values, also to edited rows. The rows that are newer than the file get
// the column's default, or the chosen value.
func (r *Reverse) listDroppedColumnUpdates(t SavedTable, values map[string]string) (updates []string) {
	if t.isDropped() || len(t.listDroppedColumns()) == 0 {
		return nil
	}

	if t.Updated > 0 {
		const updateSQL = `UPDATE ONLY %s t SET
%s
FROM %s k
WHERE %s AND k.was IS NOT NULL AND k.became IS NOT NULL
  AND %s`
		assignments := joinMapped(t.listDroppedColumns(), ",\n", func(c SavedColumn) string {
			return "  " + c.Name + " = " + c.buildValueSQL("was")
		})
		updates = append(updates,
			fmt.Sprintf(updateSQL, t.Name, assignments, r.UndoTable, t.buildIsSavedSQL(), t.buildHasKeySQL()))
	}

	var assignments []string
	for _, c := range t.listDroppedColumns() {
		if value, isChosen := values[t.Label(c)]; isChosen {
			assignments = append(assignments, c.Name+" = "+ops.QuoteLiteral(value))
		} else if c.HasDefault {
			assignments = append(assignments, c.Name+" = DEFAULT")
		}
	}
	if len(assignments) == 0 {
		return updates
	}

	const updateSQL = `UPDATE ONLY %s t SET %s
WHERE NOT EXISTS (SELECT FROM %s k
  WHERE %s AND k.was IS NOT NULL AND %s)`
	return append(updates, fmt.Sprintf(updateSQL,
		t.Name, strings.Join(assignments, ", "), r.UndoTable, t.buildIsSavedSQL(), t.buildHasKeySQL()))
}

// onDeleteSetNull is a value of ForeignKey.OnDelete.
const onDeleteSetNull = "n"

// leavesOutOrphans reports whether a returning row without its parent stays out. Otherwise it loses its reference.
func (s SavedTable) leavesOutOrphans(key ForeignKey) bool {
	return s.survive(key.Columns) || (s.isDropped() && key.OnDelete != onDeleteSetNull)
}

// hasAction is false for a required column that returns. Its row keeps the reference to the missing parent.
func (s SavedTable) hasAction(key ForeignKey) bool {
	isRequired := func(name string) bool { return s.findColumn(name).IsRequired }
	return s.leavesOutOrphans(key) || !slices.ContainsFunc(key.Columns, isRequired)
}

// listReturningKeys returns the foreign keys that were dropped with all their columns.
func (s SavedTable) listReturningKeys() []ForeignKey {
	dropped := ops.Map(s.listDroppedColumns(), getNameBefore)
	keys := ops.Filter(s.ForeignKeys, func(key ForeignKey) bool {
		survives := slices.ContainsFunc(key.Columns, func(name string) bool { return !slices.Contains(dropped, name) })
		return key.Table == s.Name && key.ReferencedTable != "" && !survives
	})

	// The references to other tables come first, because their deletions affect those within the table.
	toOthers := ops.Filter(keys, func(key ForeignKey) bool { return key.ReferencedTable != s.Name })
	return append(toOthers, ops.Filter(keys, func(key ForeignKey) bool { return key.ReferencedTable == s.Name })...)
}

func (s SavedTable) buildActionSQL(f ForeignKey) string {
	action := "DELETE FROM ONLY " + f.Table + " t"
	if !s.leavesOutOrphans(f) {
		action = "UPDATE ONLY " + f.Table + " t SET " + strings.Join(f.Columns, " = NULL, ") + " = NULL"
	}
	sql := fmt.Sprintf("%s\nWHERE (t.%s) IS NOT NULL AND NOT EXISTS (SELECT FROM %s p WHERE %s)",
		action, strings.Join(f.Columns, ", t."), f.ReferencedTable, f.buildMatchSQL("t", "p"))
	if f.ReferencedTable == f.Table {
		return buildLoopSQL(sql)
	}
	return sql
}
