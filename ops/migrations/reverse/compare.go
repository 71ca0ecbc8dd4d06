package reverse

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// Before the commit, the saver moves what differs from its copies into the undo table. PostgreSQL's counters must then
// show that the file has written nothing else.

// SavedChanges says what the undo table has of a table.
type SavedChanges struct {
	Inserted, Deleted, Updated int64    // rows; a row that loses a column counts as updated
	UpdatedColumns             []string // without quotes
	TimeColumns                []string // those of them that got the time of the run, such as updated_at
}

func (s SavedChanges) hasSavedRows() bool { return s.Inserted+s.Deleted+s.Updated > 0 }

// unsavedWriteError names tables in which the file has written rows that the saver had not copied.
type unsavedWriteError struct{ tables []string }

func (u *unsavedWriteError) Error() string { return "writes to " + strings.Join(u.tables, ", ") }

// growthSQL selects by how many rows a table has grown, as the undo table has it.
const growthSQL = `SELECT /* dbbot */ count(*) FILTER (WHERE was IS NULL) - count(*) FILTER (WHERE became IS NULL)
	AS growth_%d FROM %s k WHERE %s`

// finish needs one round trip.
func (s *saver) finish(ctx context.Context, tx *pgx.Conn) error {
	statements := []string{connect.TransactionSettingsSQL(textSettings), writesSQL}
	for i, t := range s.Tables {
		statements = append(statements, s.listComparisons(t, buildCopyName(i))...)
		if !t.IsCopied() {
			statements = append(statements,
				fmt.Sprintf(growthSQL, s.findOID(t), s.table, t.buildIsSavedSQL()), "DROP FUNCTION "+buildCopyName(i))
		}
		statements = append(statements, "DROP TABLE "+buildCopyName(i))
	}
	if s.HasUnloggedRows {
		statements = append(statements, "SELECT /* dbbot */ EXISTS (TABLE "+s.UndoTable+") AS has_rows")
	}
	values, err := queryScript(ctx, tx, statements)
	if err != nil {
		return err
	}
	s.HasUnloggedRows = values["has_rows"] == "t"

	var writes map[uint32]tableWrites
	if err := json.Unmarshal([]byte(values["writes"]), &writes); err != nil {
		return err
	}
	var unsaved []string
	for _, oid := range slices.Sorted(maps.Keys(s.writesBefore)) {
		if now, exists := writes[oid]; exists && !s.hasSavedWrites(oid, now, values[fmt.Sprint("growth_", oid)]) {
			unsaved = append(unsaved, s.writesBefore[oid].Name)
		}
	}

	if len(unsaved) == 0 {
		return nil
	}
	reason := newReason("It also wrote rows of %s, which dbbot had not saved.", describeName(unsaved[0]))
	reason.Cause = &unsavedWriteError{unsaved}
	return reason
}

// hasSavedWrites gets no growth for a table that the saver has copied whole, or not at all.
func (s *saver) hasSavedWrites(oid uint32, now tableWrites, growth string) bool {
	before := s.writesBefore[oid]
	isCompared := func(t SavedTable) bool { return t.Name == before.Name && t.IsWritten }
	if slices.ContainsFunc(s.ListCopiedTables(), isCompared) {
		return true
	}

	inserts := now.Inserts - before.Inserts
	deletes := now.Deletes - before.Deletes
	updates := now.Updates - before.Updates
	isRewritten := now.FileNode != before.FileNode
	if slices.Contains(s.FilledTables, before.Name) {
		updates = 0
		isRewritten = false
	}

	if growth == "" {
		return inserts+deletes+updates == 0 && !isRewritten
	}
	return deletes+updates <= s.savedWrites[oid] && growth == fmt.Sprint(inserts-deletes) && !isRewritten
}

// listComparisons saves a deleted or inserted row whole. Of an updated row, it saves the columns that differ.
func (s *saver) listComparisons(t SavedTable, copyName string) []string {
	copied := func(c SavedColumn) string {
		if !t.copiesColumn(c) {
			return "NULL"
		}
		return "b." + c.Name
	}
	present := func(c SavedColumn) string { return buildTextSQL(c.NameAfter) }
	insertSQL := fmt.Sprintf("INSERT /* dbbot */ INTO %s SELECT 0, %s, ", s.table, ops.QuoteLiteral(t.Name))
	key := t.listKey()

	if t.isDropped() || !t.IsWritten {
		became := "'{}'"
		if t.isDropped() {
			became = "NULL"
		}
		return []string{insertSQL + fmt.Sprintf("%s, %s, %s FROM %s b",
			buildObjectSQL(key, copied), buildObjectSQL(t.listDroppedColumns(), copied), became, copyName)}
	}

	surviving := t.listSurvivingColumns()
	buildDifferencesSQL := func(value func(SavedColumn) string) string {
		return joinMapped(ops.Filter(surviving, t.copiesColumn), " || ", func(c SavedColumn) string {
			together := t.listAssignedWith(c)
			return fmt.Sprintf("CASE WHEN (%s) IS DISTINCT FROM (%s) THEN %s ELSE '{}'::jsonb END",
				joinMapped(together, ", ", copied), joinMapped(together, ", ", present),
				buildObjectSQL([]SavedColumn{c}, value))
		})
	}
	wasSQL := buildDifferencesSQL(copied)
	if dropped := t.listDroppedColumns(); len(dropped) > 0 {
		wasSQL += " || " + buildObjectSQL(dropped, copied)
	}

	const compareSQL = `key, was, became FROM (SELECT %s AS key,
			CASE WHEN t.xmin IS NULL THEN %s WHEN b.dbbot_version IS NOT NULL THEN %s END AS was,
			CASE WHEN b.dbbot_version IS NULL THEN %s WHEN t.xmin IS NOT NULL THEN %s END AS became
		FROM %s b %s OFFSET 0) compared WHERE was IS DISTINCT FROM became`
	keySQL := buildObjectSQL(key, func(c SavedColumn) string {
		return "coalesce(" + copied(c) + ", " + present(c) + ")"
	})
	return ops.Map(s.listJoins(t), func(joinSQL string) string {
		return insertSQL + fmt.Sprintf(compareSQL, keySQL, buildObjectSQL(t.Columns, copied), wasSQL,
			buildObjectSQL(surviving, present), buildDifferencesSQL(present), copyName, joinSQL)
	})
}

// listAssignedWith includes the column itself. A weight that stays NULL is saved with its new unit, so that a later
// weight keeps that unit.
func (s SavedTable) listAssignedWith(c SavedColumn) []SavedColumn {
	return ops.Filter(s.Columns, func(other SavedColumn) bool {
		return other == c || slices.ContainsFunc(s.Assignments, func(columns []string) bool {
			return slices.Contains(columns, c.Name) && slices.Contains(columns, other.Name)
		})
	})
}

// listJoins pairs the copy with the rows that may differ. A row that the transaction has written has its id as xmin.
func (s *saver) listJoins(t SavedTable) []string {
	joinSQL := " JOIN ONLY " + t.NameAfter + " t ON " + joinMapped(t.listKey(), " AND ", func(c SavedColumn) string {
		if t.IsCopied() {
			return "b." + c.Name + " = " + buildTextSQL(c.NameAfter)
		}
		return c.buildEqualitySQL("b."+t.buildKeyName(c), "t."+c.NameAfter)
	})

	switch {
	case len(t.listDroppedColumns()) > 0:
		return []string{"FULL" + joinSQL}
	case t.IsCopied():
		return []string{"FULL" + joinSQL + " WHERE b.dbbot_version IS DISTINCT FROM t.xmin"}
	case slices.Contains(s.FilledTables, t.Name):
		return []string{"LEFT" + joinSQL}
	}

	const isNewSQL = ` WHERE (SELECT pg_stat_get_xact_tuples_inserted(%d) > %d)
		AND t.xmin = '%s' AND b.dbbot_version IS NULL`
	oid := s.findOID(t)
	return []string{
		"LEFT" + joinSQL,
		"RIGHT" + joinSQL + fmt.Sprintf(isNewSQL, oid, s.writesBefore[oid].Inserts, s.TransactionID),
	}
}

// buildObjectSQL returns a JSON object with a text for each column.
func buildObjectSQL(columns []SavedColumn, value func(SavedColumn) string) string {
	names := joinMapped(columns, ", ", SavedColumn.buildFieldSQL)
	return fmt.Sprintf("jsonb_object(ARRAY[%s]::text[], ARRAY[%s]::text[])", names, joinMapped(columns, ", ", value))
}

func (s SavedColumn) buildFieldSQL() string { return ops.QuoteLiteral(ops.UnquoteName(s.Name)) }

// summarySQL takes the undo table. A column with less precision may round the start of the transaction down.
const summarySQL = `SELECT /* dbbot */ count(*) FILTER (WHERE was IS NULL), count(*) FILTER (WHERE became IS NULL),
		count(*) FILTER (WHERE was IS NOT NULL AND became IS NOT NULL),
		ARRAY(SELECT DISTINCT pg_catalog.jsonb_object_keys(was) FROM %[1]s WHERE relation = $1 AND became IS NOT NULL),
		ARRAY(SELECT name FROM %[1]s, pg_catalog.unnest($2::text[]) name
			WHERE relation = $1 AND was IS NOT NULL AND became ? name GROUP BY name
			HAVING bool_and(coalesce((became ->> name)::timestamp
				BETWEEN $3::timestamp - interval '1s' AND now() AT TIME ZONE 'UTC' + interval '1s', false)))
	FROM %[1]s WHERE relation = $1`

// summarize reads what the undo table has. It needs no lock on the application's tables.
func (s *saver) summarize(ctx context.Context, conn *pgx.Conn) error {
	var batch pgx.Batch
	for i, t := range s.Tables {
		timeColumns := []string{}
		for _, c := range t.Columns {
			if strings.HasPrefix(c.Type, "timestamp") && strings.HasSuffix(c.Type, "zone") {
				timeColumns = append(timeColumns, ops.UnquoteName(c.Name))
			}
		}

		changes := &s.Tables[i].SavedChanges
		batch.Queue(fmt.Sprintf(summarySQL, s.table), t.Name, timeColumns, s.StartedAt).QueryRow(connect.ScanInto(
			&changes.Inserted, &changes.Deleted, &changes.Updated, &changes.UpdatedColumns, &changes.TimeColumns))
	}
	return conn.SendBatch(ctx, &batch).Close()
}
