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
	for i, t := range s.Tables {
		statements = append(statements, s.listComparisons(t, buildCopyName(i))...)
		if !t.IsCopied() {
			statements = append(statements,
				fmt.Sprintf(growthSQL, s.findOID(t), s.table, t.BuildIsSavedSQL()), "DROP FUNCTION "+buildCopyName(i))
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
	var unsaved []saved.TableName
	for _, oid := range slices.Sorted(maps.Keys(s.writesBefore)) {
		if now, exists := writes[oid]; exists && !s.hasSavedWrites(oid, now, values[fmt.Sprint("growth_", oid)]) {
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
	copied := func(c saved.Column) string {
		if !t.copiesColumn(c) {
			return "NULL"
		}
		return "b." + c.Name
	}
	present := func(c saved.Column) string { return buildTextSQL(c.NameAfter) }
	insertSQL := fmt.Sprintf("INSERT /* dbbot */ INTO %s SELECT 0, %s, ", s.table, t.Name.FormatLiteral())
	key := t.ListKey()

	if t.IsDropped() || !t.IsWritten {
		became := "'{}'"
		if t.IsDropped() {
			became = "NULL"
		}
		return []string{insertSQL + fmt.Sprintf("%s, %s, %s FROM %s b",
			saved.BuildObjectSQL(key, copied), saved.BuildObjectSQL(t.ListDroppedColumns(), copied), became, copyName)}
	}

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
	return ops.Map(s.listJoins(t), func(joinSQL string) string {
		return insertSQL + fmt.Sprintf(compareSQL, keySQL, saved.BuildObjectSQL(t.Columns, copied), wasSQL,
			saved.BuildObjectSQL(surviving, present), buildDifferencesSQL(present), copyName, joinSQL)
	})
}

// listJoins pairs the copy with the rows that may differ. A row that the transaction has written has its id as xmin.
func (s *saver) listJoins(t SavedTable) []string {
	joinSQL := " JOIN ONLY " + string(t.NameAfter) + " t ON " +
		joinMapped(t.ListKey(), " AND ", func(c saved.Column) string {
			if t.IsCopied() {
				return "b." + c.Name + " = " + buildTextSQL(c.NameAfter)
			}
			return c.BuildEqualitySQL("b."+t.buildKeyName(c), "t."+c.NameAfter)
		})

	switch {
	case len(t.ListDroppedColumns()) > 0:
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

// summarize reads what the undo table has. It needs no lock on the application's tables.
func (s *saver) summarize(ctx context.Context, conn *pgx.Conn) error {
	var batch pgx.Batch
	for i := range s.Tables {
		s.Tables[i].QueueSummary(&batch, s.table.String())
	}
	return conn.SendBatch(ctx, &batch).Close()
}
