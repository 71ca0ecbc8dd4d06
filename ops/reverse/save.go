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
	"github.com/dbbot/dbbot/ops/postgres/connect"
	"github.com/dbbot/dbbot/ops/tablerows"
)

// The saver copies the tables before the file, and compares them afterwards. The copies have only text, so that they
// keep no type or table from being dropped. In all SQL about values, t is a row of the application's table, b a row of
// its copy, and k a row of the undo table.

// addedLockTimeout is short, because other writers queue behind a lock that the file itself would not need.
const addedLockTimeout = "500ms"

// SavedChanges says what the undo table has of a table.
type SavedChanges struct {
	Inserted, Deleted, Updated int64    // rows; a row that loses a column counts as updated
	UpdatedColumns             []string // without quotes
}

// saver saves the values of one file, in that file's transaction. It leaves its settings there.
type saver struct {
	*Reverse
	table        tablerows.UndoTable
	writesBefore map[string]tableWrites // by OID
}

// tableWrites is a value of writesSQL.
type tableWrites struct {
	Name                       string
	InsertsAndDeletes, Updates int64
	FileNode                   int64
}

// writesSQL counts the writes to each table. The counts may include earlier transactions.
const writesSQL = `SELECT /* dbbot */ coalesce(json_object_agg(oid, json_build_object('Name', oid::regclass::text,
		'InsertsAndDeletes', pg_stat_get_xact_tuples_inserted(oid) + pg_stat_get_xact_tuples_deleted(oid),
		'Updates', pg_stat_get_xact_tuples_updated(oid), 'FileNode', relfilenode::bigint)), '{}') AS writes,
		current_setting('track_counts') AS is_counted
	FROM pg_class WHERE relkind = 'r' AND relpersistence <> 't' AND (oid >= 16384 OR relname = 'pg_largeobject')`

func (r *Reverse) listNames() []string {
	return ops.Map(r.Tables, func(t SavedTable) string { return t.Name })
}

// begin needs one round trip from its first lock on.
func (s *saver) begin(ctx context.Context, tx *pgx.Conn) error {
	statements := []string{connect.TransactionSettingsSQL(textSettings)}
	if len(s.Tables) > 0 {
		if err := connect.ExecScript(ctx, tx, statements...); err != nil {
			return err
		}
		if err := s.CheckTables(ctx, connect.Reader{Conn: tx}); err != nil {
			return err
		}
		if err := s.table.CreateForMigration(ctx, tx, s.listNames()); err != nil {
			return err
		}
		s.UndoTable = s.table.String()
		statements = append(statements, s.buildCopySQL()...)
	}

	for i, sequence := range s.Sequences {
		const nextSQL = `SELECT /* dbbot */ last_value + is_called::int * seqincrement::numeric AS sequence_%d
			FROM %s, pg_sequence WHERE seqrelid = %s::regclass`
		statements = append(statements, fmt.Sprintf(nextSQL, i, sequence.Name, ops.QuoteLiteral(sequence.Name)))
	}
	statements = append(statements, "SELECT /* dbbot */ pg_current_xact_id()::xid AS transaction_id", writesSQL)

	values, err := queryScript(ctx, tx, statements)
	if err != nil {
		return err
	}
	if s.MayWrite && values["is_counted"] != "on" {
		return newReason("The server's setting track_counts is off, so dbbot cannot see what the file writes.")
	}

	for i := range s.Sequences {
		s.Sequences[i].NextValue = values[fmt.Sprint("sequence_", i)]
	}
	s.TransactionID = values["transaction_id"]
	return json.Unmarshal([]byte(values["writes"]), &s.writesBefore)
}

// CheckTables returns an *ops.Error if the role cannot save the tables that the database has now.
func (r *Reverse) CheckTables(ctx context.Context, database connect.Reader) error {
	const tablesSQL = `SELECT /* dbbot */ coalesce(sum(pg_table_size(oid)), 0)::bigint,
			coalesce(min(name) FILTER (WHERE row_security_active(oid) OR NOT has_table_privilege(oid, 'SELECT')), '')
		FROM unnest($1::text[]) name, LATERAL (SELECT to_regclass(name)::oid AS oid) found`

	names := r.listNames()
	if len(names) == 0 {
		return nil
	}

	var bytes int64
	var hidden string
	err := database.QueryRow(ctx, tablesSQL, names).Scan(&bytes, &hidden)
	switch {
	case err != nil:
		return err
	case hidden != "":
		return newReason("Row security or a missing right hides rows of %s from dbbot.", describeName(hidden))
	case bytes > MaxSavedBytes:
		return newReason("It changes values in %v of %s, and dbbot saves up to %v.",
			ops.Bytes(bytes), DescribeTables(r.Tables), ops.Bytes(MaxSavedBytes))
	}
	return nil
}

// DescribeTables names the tables for a sentence.
func DescribeTables(tables []SavedTable) string {
	names := ops.Map(tables, func(t SavedTable) string { return describeName(t.Name) })
	slices.Sort(names)
	names = slices.Compact(names)
	return ops.JoinNames(names, len(names))
}

// buildCopySQL takes the file's strongest lock first, because a later upgrade could end a transaction of the
// application. EXCLUSIVE also waits for SELECT FOR UPDATE, whose row locks could otherwise cause a deadlock.
func (s *saver) buildCopySQL() (statements []string) {
	for _, t := range s.Tables {
		if t.BlocksReads {
			statements = append(statements, "LOCK TABLE ONLY "+t.Name+" IN ACCESS EXCLUSIVE MODE")
		}
	}
	for _, t := range s.Tables {
		if !t.BlocksReads {
			statements = append(statements,
				"SET LOCAL lock_timeout = '"+addedLockTimeout+"'", "LOCK TABLE ONLY "+t.Name+" IN EXCLUSIVE MODE")
		}
	}

	for i, t := range s.Tables {
		texts := joinMapped(t.listCopiedColumns(), "", func(c SavedColumn) string {
			return ", " + buildTextSQL(c.Name) + " AS " + c.Name
		})
		const copySQL = `CREATE /* dbbot */ TEMPORARY TABLE %s ON COMMIT DROP
			AS SELECT t.xmin AS dbbot_version%s FROM ONLY %s t`
		statements = append(statements, fmt.Sprintf(copySQL, buildCopyName(i), texts, t.Name))
	}
	return statements
}

func (s SavedTable) listCopiedColumns() []SavedColumn {
	return ops.Filter(s.Columns, func(c SavedColumn) bool { return s.IsWritten || c.IsKey || c.NameAfter == "" })
}

func buildCopyName(index int) string { return fmt.Sprint("pg_temp.dbbot_before_", index) }

// buildTextSQL compares byte by byte, whatever the column's collation is.
func buildTextSQL(column string) string { return "t." + column + `::text COLLATE "C"` }

// unsavedWriteError names tables that the file has written, although the plan did not expect that.
type unsavedWriteError struct{ tables []string }

func (u *unsavedWriteError) Error() string { return "writes to " + strings.Join(u.tables, ", ") }

// finish needs one round trip.
func (s *saver) finish(ctx context.Context, tx *pgx.Conn) error {
	statements := []string{connect.TransactionSettingsSQL(textSettings), writesSQL}
	for i, t := range s.Tables {
		statements = append(statements, s.buildComparisonSQL(t, buildCopyName(i)), "DROP TABLE "+buildCopyName(i))
	}
	values, err := queryScript(ctx, tx, statements)
	if err != nil {
		return err
	}

	var writes map[string]tableWrites
	if err := json.Unmarshal([]byte(values["writes"]), &writes); err != nil {
		return err
	}
	var unsaved []string
	for _, oid := range slices.Sorted(maps.Keys(s.writesBefore)) {
		if now, exists := writes[oid]; exists && !s.expectsWrites(s.writesBefore[oid], now) {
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

func (s *saver) expectsWrites(before, now tableWrites) bool {
	if slices.ContainsFunc(s.Tables, func(t SavedTable) bool { return t.Name == before.Name && t.IsWritten }) {
		return true
	}

	if slices.Contains(s.FilledTables, before.Name) {
		return now.InsertsAndDeletes == before.InsertsAndDeletes
	}
	now.Name = before.Name // the file may have renamed it
	return now == before
}

// buildComparisonSQL saves a deleted or inserted row whole. Of an updated row, it saves the columns that differ.
func (s *saver) buildComparisonSQL(t SavedTable, copyName string) string {
	copied := func(c SavedColumn) string { return "b." + c.Name }
	present := func(c SavedColumn) string { return buildTextSQL(c.NameAfter) }
	insertSQL := fmt.Sprintf("INSERT /* dbbot */ INTO %s SELECT 0, %s, ", s.table, ops.QuoteLiteral(t.Name))
	key := t.listKey()

	switch {
	case t.isDropped():
		return insertSQL + fmt.Sprintf("'{}', %s, NULL FROM %s b", buildObjectSQL(t.Columns, copied), copyName)
	case !t.IsWritten:
		return insertSQL + fmt.Sprintf("%s, %s, '{}' FROM %s b",
			buildObjectSQL(key, copied), buildObjectSQL(t.listDroppedColumns(), copied), copyName)
	}

	surviving := t.listSurvivingColumns()
	buildDifferencesSQL := func(value func(SavedColumn) string) string {
		return joinMapped(surviving, " || ", func(c SavedColumn) string {
			return fmt.Sprintf("CASE WHEN %s IS DISTINCT FROM %s THEN %s ELSE '{}'::jsonb END",
				copied(c), present(c), buildObjectSQL([]SavedColumn{c}, value))
		})
	}

	// A row that the transaction has not written keeps its xmin.
	isChangedSQL := "b.dbbot_version IS DISTINCT FROM t.xmin"
	wasSQL := buildDifferencesSQL(copied)
	if dropped := t.listDroppedColumns(); len(dropped) > 0 {
		isChangedSQL = "true"
		wasSQL += " || " + buildObjectSQL(dropped, copied)
	}

	const compareSQL = `key, was, became FROM (SELECT %s AS key,
			CASE WHEN t.xmin IS NULL THEN %s WHEN b.dbbot_version IS NOT NULL THEN %s END AS was,
			CASE WHEN b.dbbot_version IS NULL THEN %s WHEN t.xmin IS NOT NULL THEN %s END AS became
		FROM %s b FULL JOIN ONLY %s t ON %s WHERE %s OFFSET 0) compared WHERE was IS DISTINCT FROM became`
	return insertSQL + fmt.Sprintf(compareSQL,
		buildObjectSQL(key, func(c SavedColumn) string { return "coalesce(" + copied(c) + ", " + present(c) + ")" }),
		buildObjectSQL(t.Columns, copied), wasSQL,
		buildObjectSQL(surviving, present), buildDifferencesSQL(present),
		copyName, t.NameAfter,
		joinMapped(key, " AND ", func(c SavedColumn) string { return copied(c) + " = " + present(c) }), isChangedSQL)
}

// buildObjectSQL returns a JSON object with a text for each column.
func buildObjectSQL(columns []SavedColumn, value func(SavedColumn) string) string {
	names := joinMapped(columns, ", ", SavedColumn.buildFieldSQL)
	return fmt.Sprintf("jsonb_object(ARRAY[%s]::text[], ARRAY[%s]::text[])", names, joinMapped(columns, ", ", value))
}

func (s SavedColumn) buildFieldSQL() string { return ops.QuoteLiteral(ops.UnquoteName(s.Name)) }

// summarize reads what the undo table has. It needs no lock on the application's tables.
func (s *saver) summarize(ctx context.Context, conn *pgx.Conn) error {
	const summarySQL = `SELECT /* dbbot */ count(*) FILTER (WHERE was IS NULL), count(*) FILTER (WHERE became IS NULL),
			count(*) FILTER (WHERE was IS NOT NULL AND became IS NOT NULL),
			ARRAY(SELECT DISTINCT pg_catalog.jsonb_object_keys(was)
				FROM %[1]s WHERE relation = $1 AND became IS NOT NULL)
		FROM %[1]s WHERE relation = $1`

	var batch pgx.Batch
	for i, t := range s.Tables {
		changes := &s.Tables[i].SavedChanges
		batch.Queue(fmt.Sprintf(summarySQL, s.table), t.Name).
			QueryRow(connect.ScanInto(&changes.Inserted, &changes.Deleted, &changes.Updated, &changes.UpdatedColumns))
	}
	return conn.SendBatch(ctx, &batch).Close()
}

// queryScript runs statements in one round trip, and returns the first row of each result by the names of its columns.
func queryScript(ctx context.Context, conn *pgx.Conn, statements []string) (map[string]string, error) {
	results, err := conn.PgConn().Exec(ctx, strings.Join(statements, ";\n")).ReadAll()
	values := map[string]string{}
	for _, result := range results {
		for i, field := range result.FieldDescriptions {
			if len(result.Rows) > 0 {
				values[field.Name] = string(result.Rows[0][i])
			}
		}
	}
	return values, err
}
