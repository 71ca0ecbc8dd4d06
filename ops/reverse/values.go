package reverse

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// The saved values return through plain SQL, so that approvers read it and the ordinary review rehearses it. The
// statements keep each value that somebody has changed since.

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
	for _, s := range r.Sequences {
		restart := "ALTER SEQUENCE " + s.Name + " RESTART WITH " + s.NextValue
		if s.IsIdentity {
			identities = append(identities, restart)
		} else {
			values = append(values, restart)
		}
	}
	return r.formatSQL(append(values, r.listRowStatements(choices)...), identities)
}

// listRowStatements removes the file's rows twice. They may hold a unique value of a returning row, but rows that
// refer to them must get their old values first.
func (r *Reverse) listRowStatements(choices Choices) []string {
	var disables, enables, removals, inserts, updates, completions []string
	for _, t := range r.Tables {
		if t.Inserted > 0 {
			removals = slices.Insert(removals, 0, r.buildRemovalSQL(t))
		}
		if t.Deleted > 0 {
			inserts = append(inserts, r.buildInsertSQL(t))
		}
		if t.Updated > 0 {
			updates = append(updates, r.buildUpdateSQL(t))
		}

		completing := r.listNewRowUpdates(t, choices.Values)
		if choices.AppliesDeletions {
			completing = append(completing, ops.Map(t.listReturningKeys(), ForeignKey.buildActionSQL)...)
		}
		completions = append(completions, completing...)

		if t.Inserted+t.Deleted+t.Updated == 0 && len(completing) == 0 {
			continue
		}
		for _, trigger := range t.Triggers {
			disables = append(disables, "ALTER TABLE ONLY "+t.Name+" DISABLE TRIGGER "+trigger.Name)
			enables = append(enables, "ALTER TABLE ONLY "+t.Name+" "+trigger.EnableSQL+" TRIGGER "+trigger.Name)
		}
	}

	writes := slices.Concat(removals, inserts, updates)
	if len(inserts)+len(updates) > 0 {
		writes = append(writes, removals...)
	}
	writes = append(writes, completions...)
	if len(writes) > 0 && len(enables)+len(r.Last) > 0 { // ALTER TABLE refuses a table with a pending check
		writes = append(writes, runDeferredSQL)
	}
	return slices.Concat(disables, writes, enables)
}

// buildValueSQL converts a saved text back. field is key, was or became.
func (s SavedColumn) buildValueSQL(field string) string {
	return fmt.Sprintf("(k.%s ->> %s)::%s", field, s.buildFieldSQL(), s.Type)
}

// buildIsUntouchedSQL compares texts, because some types have no equality. Both sides use the session's formats.
func (s SavedColumn) buildIsUntouchedSQL() string {
	return fmt.Sprintf(`t.%s::text COLLATE "C" IS NOT DISTINCT FROM %s::text`, s.Name, s.buildValueSQL("became"))
}

func (s SavedTable) buildIsSavedSQL() string { return "k.relation = " + ops.QuoteLiteral(s.Name) }

func (s SavedTable) buildHasKeySQL() string {
	return joinMapped(s.listKey(), " AND ", func(c SavedColumn) string {
		return "t." + c.Name + " = " + c.buildValueSQL("key")
	})
}

// buildRemovalSQL keeps a row that was edited, or to which another row refers.
func (r *Reverse) buildRemovalSQL(t SavedTable) string {
	conditions := []string{t.buildIsSavedSQL() + " AND k.was IS NULL", t.buildHasKeySQL()}
	for _, c := range t.listSurvivingColumns() {
		if !c.IsKey {
			conditions = append(conditions, c.buildIsUntouchedSQL())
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
	body := "BEGIN LOOP\n" + deleteSQL + ";\nEXIT WHEN NOT FOUND; END LOOP; END"
	if strings.Contains(body, "$loop$") {
		return "DO " + ops.QuoteLiteral(body)
	}
	return "DO $loop$ " + body + " $loop$"
}

func (f ForeignKey) buildMatchSQL(alias, referencedAlias string) string {
	var matches []string
	for i, column := range f.Columns {
		matches = append(matches, alias+"."+column+" = "+referencedAlias+"."+f.ReferencedColumns[i])
	}
	return strings.Join(matches, " AND ")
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
	return sql + fmt.Sprintf("\n  AND NOT EXISTS (SELECT FROM ONLY %s t WHERE %s)", t.Name, t.buildHasKeySQL())
}

func (r *Reverse) buildUpdateSQL(t SavedTable) string {
	const assignmentSQL = `  %s = CASE WHEN NOT k.was ? %s THEN t.%[1]s
    WHEN %[3]s
    THEN %[4]s ELSE t.%[1]s END`
	const updateSQL = `UPDATE ONLY %s t SET
%s
FROM %s k
WHERE %s AND k.was IS NOT NULL AND k.became IS NOT NULL
  AND %s`

	isUpdated := func(c SavedColumn) bool { return slices.Contains(t.UpdatedColumns, ops.UnquoteName(c.Name)) }
	assignments := joinMapped(ops.Filter(t.Columns, isUpdated), ",\n", func(c SavedColumn) string {
		if c.NameAfter == "" {
			return "  " + c.Name + " = " + c.buildValueSQL("was")
		}
		return fmt.Sprintf(assignmentSQL, c.Name, c.buildFieldSQL(), c.buildIsUntouchedSQL(), c.buildValueSQL("was"))
	})
	return fmt.Sprintf(updateSQL, t.Name, assignments, r.UndoTable, t.buildIsSavedSQL(), t.buildHasKeySQL())
}

// listNewRowUpdates gives a dropped column its default in the rows that are newer than the file, or the chosen value.
func (r *Reverse) listNewRowUpdates(t SavedTable, values map[string]string) []string {
	var assignments []string
	for _, c := range t.listDroppedColumns() {
		if value, isChosen := values[t.Label(c)]; isChosen {
			assignments = append(assignments, c.Name+" = "+ops.QuoteLiteral(value))
		} else if c.HasDefault {
			assignments = append(assignments, c.Name+" = DEFAULT")
		}
	}
	if t.isDropped() || len(assignments) == 0 {
		return nil
	}

	const updateSQL = `UPDATE ONLY %s t SET %s
WHERE NOT EXISTS (SELECT FROM %s k
  WHERE %s AND k.was IS NOT NULL AND %s)`
	return []string{fmt.Sprintf(updateSQL,
		t.Name, strings.Join(assignments, ", "), r.UndoTable, t.buildIsSavedSQL(), t.buildHasKeySQL())}
}

// The values of ForeignKey.OnDelete that change the referring row.
const (
	onDeleteCascade = "c"
	onDeleteSetNull = "n"
)

// listReturningKeys returns the foreign keys that were dropped with their columns, and that would have followed a
// deletion. It omits those that would delete a surviving row.
func (s SavedTable) listReturningKeys() []ForeignKey {
	dropped := ops.Map(s.listDroppedColumns(), func(c SavedColumn) string { return c.Name })
	keys := ops.Filter(s.ForeignKeys, func(key ForeignKey) bool {
		survives := slices.ContainsFunc(key.Columns, func(name string) bool { return !slices.Contains(dropped, name) })
		hasAction := key.OnDelete == onDeleteSetNull || (key.OnDelete == onDeleteCascade && s.isDropped())
		return key.Table == s.Name && key.ReferencedTable != "" && !survives && hasAction
	})

	// The references to other tables come first, because their deletions affect those within the table.
	toOthers := ops.Filter(keys, func(key ForeignKey) bool { return key.ReferencedTable != s.Name })
	return append(toOthers, ops.Filter(keys, func(key ForeignKey) bool { return key.ReferencedTable == s.Name })...)
}

func (f ForeignKey) buildActionSQL() string {
	action := "DELETE FROM ONLY " + f.Table + " t"
	if f.OnDelete == onDeleteSetNull {
		action = "UPDATE ONLY " + f.Table + " t SET " + strings.Join(f.Columns, " = NULL, ") + " = NULL"
	}
	sql := fmt.Sprintf("%s\nWHERE (t.%s) IS NOT NULL AND NOT EXISTS (SELECT FROM %s p WHERE %s)",
		action, strings.Join(f.Columns, ", t."), f.ReferencedTable, f.buildMatchSQL("t", "p"))
	if f.ReferencedTable == f.Table {
		return buildLoopSQL(sql)
	}
	return sql
}
