package reverse

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// Before the commit, the saver moves what differs from its copies into the undo table. PostgreSQL's counters must then
// show that the file has written nothing else.

// unsavedWriteError names tables in which the file has written rows that the saver had not copied.
type unsavedWriteError struct{ tables []saved.TableName }

func (u *unsavedWriteError) Error() string {
	return "writes to " + joinMapped(u.tables, ", ", saved.TableName.Describe)
}

// growthSQL selects by how many rows a table has grown, as the undo table has it.
const growthSQL = `SELECT /* dbbot */ count(*) FILTER (WHERE was IS NULL) - count(*) FILTER (WHERE became IS NULL)
	AS growth_%d FROM %s k WHERE %s`

// finish needs one round trip.
func (s *saver) finish(ctx context.Context, tx *pgx.Conn) error {
	statements := []string{connect.TransactionSettingsSQL(textSettings), writesSQL}
	if s.HasLargeTables() {
		statements = append(statements, listLargeSettings()...)
	}
	for i, t := range s.Tables {
		statements = append(statements, s.listComparisons(t, i)...)
	}
	if s.HasLargeTables() {
		statements = append(statements, "DROP INDEX "+saved.Schema+"."+s.nameUnfinishedIndex(),
			"SELECT /* dbbot */ pg_table_size("+ops.QuoteLiteral(s.UndoTable)+") AS bytes")
	}
	if s.isUnlogged {
		statements = append(statements, "SELECT /* dbbot */ EXISTS (TABLE "+s.UndoTable+") AS has_rows")
	}
	values, err := queryScript(ctx, tx, statements)
	if err != nil {
		return err
	}
	s.HasUnloggedRows = values["has_rows"] == "t"
	if s.HasLargeTables() {
		if err := s.checkSavedBytes(parseCount(values["bytes"])); err != nil {
			return err
		}
	}

	var writes map[uint32]tableWrites
	if err := json.Unmarshal([]byte(values["writes"]), &writes); err != nil {
		return err
	}
	var unsaved []saved.TableName
	for _, oid := range slices.Sorted(maps.Keys(s.writesBefore)) {
		if now, exists := writes[oid]; exists && !s.hasSavedWrites(oid, now, values) {
			unsaved = append(unsaved, s.writesBefore[oid].Name)
		}
	}

	if len(unsaved) == 0 {
		return nil
	}
	reason := newReason("It also wrote rows of %s, which dbbot had not saved.", unsaved[0].Describe())
	reason.Cause = &unsavedWriteError{unsaved}
	return reason
}

// hasSavedWrites takes what the comparisons have selected.
func (s *saver) hasSavedWrites(oid uint32, now tableWrites, values map[string]string) bool {
	before := s.writesBefore[oid]
	isCompared := func(t SavedTable) bool { return t.Name == before.Name && t.IsWritten }
	if slices.ContainsFunc(s.ListLockedTables(), isCompared) {
		return true
	}

	inserts := now.Inserts - before.Inserts
	deletes := now.Deletes - before.Deletes
	updates := now.Updates - before.Updates
	isRewritten := now.FileNode != before.FileNode && !slices.Contains(s.CastTables, before.Name)
	if versions, hasTriggers := values[fmt.Sprint("versions_", oid)]; hasTriggers {
		return versions == fmt.Sprint(inserts+deletes+2*updates) && !isRewritten
	}
	if slices.Contains(s.FilledTables, before.Name) {
		updates = 0
		isRewritten = false
	}

	growth := values[fmt.Sprint("growth_", oid)]
	if growth == "" {
		return inserts+deletes+updates == 0 && !isRewritten
	}
	return deletes+updates <= s.savedWrites[oid] && growth == fmt.Sprint(inserts-deletes) && !isRewritten
}

// listComparisons returns the statements that fill the undo table, and that drop the temporary objects of a table.
func (s *saver) listComparisons(t SavedTable, index int) []string {
	copyName := buildCopyName(index)
	dropSQL := "DROP TABLE " + copyName
	switch {
	case t.isCopiedEarly():
		return s.listEarlyComparisons(t, index)
	case t.hasOwnTriggers():
		return s.listTriggerComparisons(t, index)
	case t.IsDropped() || !t.IsWritten:
		valuesSQL := t.buildDroppedValuesSQL(t.buildCopiedSQL)
		return []string{s.buildInsertSQL(t) + valuesSQL + " FROM " + copyName + " b", dropSQL}
	case t.IsCopied():
		return []string{s.buildComparisonSQL(t, copyName, t.buildFullJoinSQL("ONLY "+string(t.NameAfter))), dropSQL}
	}

	statements := ops.Map(s.listKeyJoins(t), func(joinSQL string) string {
		return s.buildComparisonSQL(t, copyName, joinSQL)
	})
	return append(statements,
		fmt.Sprintf(growthSQL, s.findOID(t), s.table, t.BuildIsSavedSQL()), "DROP FUNCTION "+copyName, dropSQL)
}

// buildInsertSQL lacks the columns key, was and became.
func (s *saver) buildInsertSQL(t SavedTable) string {
	return fmt.Sprintf("INSERT /* dbbot */ INTO %s SELECT 0, %s, ", s.table, t.Name.FormatLiteral())
}

// buildDroppedValuesSQL returns key, was and became for a row that the file has not changed otherwise.
func (s SavedTable) buildDroppedValuesSQL(value func(saved.Column) string) string {
	becameSQL := "'{}'::jsonb"
	if s.IsDropped() {
		becameSQL = "NULL::jsonb"
	}
	return saved.BuildObjectSQL(s.ListKey(), value) + ", " +
		saved.BuildObjectSQL(s.ListDroppedColumns(), value) + ", " + becameSQL
}

func (s SavedTable) buildCopiedSQL(c saved.Column) string {
	if !s.copiesColumn(c) {
		return "NULL"
	}
	return "b." + c.Name
}

// buildPresentSQL returns the value after the file, in the form of the column's earlier type.
func (s SavedTable) buildPresentSQL(c saved.Column) string {
	if s.hasOwnTriggers() && !s.copiesColumn(c) {
		return "NULL"
	}
	return c.Cast.Apply("t."+c.NameAfter) + `::text COLLATE "C"`
}

// buildComparisonSQL saves a deleted or inserted row whole. Of an updated row, it saves the columns that differ. It
// takes the rows b, and their join with the rows t.
func (s *saver) buildComparisonSQL(t SavedTable, beforeSQL, joinSQL string) string {
	copied := t.buildCopiedSQL
	present := t.buildPresentSQL
	key := t.ListKey()
	surviving := t.ListSurvivingColumns()
	buildDifferencesSQL := func(value func(saved.Column) string) string {
		return joinMapped(ops.Filter(surviving, t.copiesColumn), " || ", func(c saved.Column) string {
			together := t.ListAssignedWith(c)
			return fmt.Sprintf("CASE WHEN (%s) IS DISTINCT FROM (%s) THEN %s ELSE '{}'::jsonb END",
				joinMapped(together, ", ", copied), joinMapped(together, ", ", present),
				saved.BuildObjectSQL([]saved.Column{c}, value))
		})
	}
	wasSQL := buildDifferencesSQL(copied)
	if dropped := t.ListDroppedColumns(); len(dropped) > 0 {
		wasSQL += " || " + saved.BuildObjectSQL(dropped, copied)
	}

	const compareSQL = `key, was, became FROM (SELECT %s AS key,
			CASE WHEN t.xmin IS NULL THEN %s WHEN b.dbbot_version IS NOT NULL THEN %s END AS was,
			CASE WHEN b.dbbot_version IS NULL THEN %s WHEN t.xmin IS NOT NULL THEN %s END AS became
		FROM %s b %s OFFSET 0) compared WHERE was IS DISTINCT FROM became`
	keySQL := saved.BuildObjectSQL(key, func(c saved.Column) string {
		return "coalesce(" + copied(c) + ", " + present(c) + ")"
	})
	return s.buildInsertSQL(t) + fmt.Sprintf(compareSQL, keySQL, saved.BuildObjectSQL(t.Columns, copied), wasSQL,
		saved.BuildObjectSQL(surviving, present), buildDifferencesSQL(present), beforeSQL, joinSQL)
}

// buildFullJoinSQL pairs a copy with the rows that may differ. A written row has another xmin.
func (s SavedTable) buildFullJoinSQL(afterSQL string) string {
	joinSQL := "FULL JOIN " + afterSQL + " t ON " + joinMapped(s.ListKey(), " AND ", func(c saved.Column) string {
		return "b." + c.Name + " = " + s.buildPresentSQL(c)
	})
	if len(s.ListDroppedColumns()) > 0 {
		return joinSQL
	}
	return joinSQL + " WHERE b.dbbot_version IS DISTINCT FROM t.xmin"
}

// listKeyJoins finds the rows of some statements. A row that the transaction has written has its id as xmin.
func (s *saver) listKeyJoins(t SavedTable) []string {
	joinSQL := " JOIN ONLY " + string(t.NameAfter) + " t ON " +
		joinMapped(t.ListKey(), " AND ", func(c saved.Column) string {
			return c.BuildEqualitySQL("b."+t.buildKeyName(c), "t."+c.NameAfter)
		})
	if slices.Contains(s.FilledTables, t.Name) {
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

// summarize reads what the undo table has. It needs no lock on the application's tables.
func (s *saver) summarize(ctx context.Context, conn *pgx.Conn) error {
	var batch pgx.Batch
	for i := range s.Tables {
		s.Tables[i].QueueSummary(&batch, s.table.String())
	}
	return conn.SendBatch(ctx, &batch).Close()
}
