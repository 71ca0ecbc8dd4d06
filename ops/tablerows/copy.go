package tablerows

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
)

// CopyConnection is a connection to a copy of the database from an earlier time.
type CopyConnection struct{ Conn *pgx.Conn }

func (c CopyConnection) Close(ctx context.Context) { _ = c.Conn.Close(ctx) }

// maxCopiedRows is how many rows one request may copy back.
const maxCopiedRows = 1_000_000

// TableDifference compares a live table with the same table of a copy.
type TableDifference struct {
	Table         string
	MissingRows   int64    // the copy has these rows, and the live table does not
	ChangedRows   int64    // both have these rows, with different values
	ClearedRows   int64    // among them, rows whose reference to a missing row was cleared when that row was deleted
	SampleKeys    []string // of the first changed rows, if the keys say nothing about people
	Triggers      []string // triggers that will not run
	SkipReason    string   // half a sentence: why dbbot could not compare the table; empty if it did
	missingKeys   []string
	changedKeys   []string
	table, copied table // with the columns that both have
	isUnrequested bool  // its rows were not compared, and only its cleared references are restored
}

// comparableTablesSQL selects the tables of a copy, without those of migration tools and of dbbot. $1 is the name of one table, or empty.
const comparableTablesSQL = `SELECT c.oid::bigint FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
	WHERE c.relkind IN ('r', 'p') AND NOT c.relispartition AND n.nspname !~ '^pg_'
	AND n.nspname <> ALL ('{information_schema,dbbot,dbbot_migrations,supabase_migrations}')
	AND c.relname <> ALL ('{schema_migrations,_prisma_migrations,__drizzle_migrations}') 
	AND ($1 = '' OR lower($1) IN (lower(c.relname), lower(n.nspname || '.' || c.relname))) ORDER BY n.nspname, c.relname`

// FindMissingRows compares live tables with the copy by their primary keys. It compares one table, or all if the name is empty.
func (c CopyConnection) FindMissingRows(onlyTable string) func(context.Context, *pgx.Conn) ([]TableDifference, error) {
	return func(ctx context.Context, live *pgx.Conn) ([]TableDifference, error) {
		return c.findMissingRows(ctx, live, onlyTable)
	}
}

// textSettingsSQL returns SQL that gives another session the settings that influence how this session converts values to text.
const textSettingsSQL = `SELECT string_agg(
		format('SELECT pg_catalog.set_config(%1$L, %2$L, false) WHERE pg_catalog.current_setting(%1$L) <> %2$L',
			name, setting), ';')
	FROM pg_catalog.pg_settings WHERE name = ANY ('{DateStyle,IntervalStyle,TimeZone,bytea_output,extra_float_digits,lc_monetary,search_path}')`

func (c CopyConnection) findMissingRows(ctx context.Context, live *pgx.Conn, onlyTable string) (differences []TableDifference, err error) {
	if err := c.adoptTextSettings(ctx, live); err != nil {
		return nil, err
	}
	found, _ := c.Conn.Query(ctx, comparableTablesSQL, strings.ReplaceAll(onlyTable, `"`, ""))
	oids, err := pgx.CollectRows(found, pgx.RowTo[int64])
	if err != nil {
		return nil, err
	}
	var skipped []string
	var differentRows int64
	for _, oid := range oids {
		difference, err := c.matchTable(ctx, live, uint32(oid))
		if err == nil && difference.SkipReason == "" {
			err = difference.compareRows(ctx, live, c.Conn)
		}
		if err == nil && difference.MissingRows+difference.ChangedRows > maxCopiedRows {
			err = &ops.Error{
				Message: fmt.Sprintf("%s differs in more than %s.", ops.PrintableName(difference.Table), ops.FormatCount(maxCopiedRows, "row")),
				Hint: "pg_dump --data-only --table='" + difference.Table + "' <URL of the copy> | " +
					"psql <URL of the live database> copies all rows into an empty table.",
			}
		}
		if err != nil {
			return nil, err
		}
		if difference.SkipReason != "" {
			skipped = append(skipped, difference.Table+" ("+difference.SkipReason+")")
		}
		differentRows += difference.MissingRows + difference.ChangedRows
		differences = append(differences, difference)
	}
	if onlyTable != "" && len(differences) == 0 {
		skipped = []string{ops.PrintableName(onlyTable) + " (the copy has no such table)"}
	}
	if differentRows == 0 && len(skipped) > 0 { // dbbot calls no table complete that it did not compare
		return nil, &ops.Error{
			Message: "No row is missing in the compared tables. Not compared: " + ops.JoinNames(skipped, len(skipped)) + ".",
			Hint:    "pg_dump --table='…' <URL of the copy> | psql <URL of the live database> copies a whole table.",
		}
	}
	differences, err = c.addReferringTables(ctx, live, differences)
	if err != nil {
		return nil, err
	}
	differences = sortParentsFirst(differences, func(d TableDifference) table { return d.table })
	return differences, c.countClearedReferences(ctx, live, differences)
}

// adoptTextSettings makes the copy's session convert values to text like the live session, because dbbot compares and copies text.
func (c CopyConnection) adoptTextSettings(ctx context.Context, live *pgx.Conn) error {
	var settings string
	if err := live.QueryRow(ctx, textSettingsSQL).Scan(&settings); err != nil {
		return err
	}
	_, err := c.Conn.Exec(ctx, settings, pgx.QueryExecModeSimpleProtocol)
	return err
}

// matchTable reads the definitions of a table of the copy and of the live table with the same name. It compares no rows.
func (c CopyConnection) matchTable(ctx context.Context, live *pgx.Conn, oid uint32) (d TableDifference, err error) {
	copied, err := readRestorableTable(ctx, c.Conn, oid)
	refusal, isRefused := errors.AsType[*ops.Error](err)
	if err != nil && !isRefused {
		return d, err
	}
	d.Table = copied.Name
	var liveOID *int64
	if err := live.QueryRow(ctx, "SELECT pg_catalog.to_regclass($1)::oid::bigint", copied.Name).Scan(&liveOID); err != nil {
		return d, err
	}
	if liveOID == nil {
		d.SkipReason = "the table no longer exists"
		return d, nil
	}
	if !isRefused {
		d.table, err = readRestorableTable(ctx, live, uint32(*liveOID))
		refusal, isRefused = errors.AsType[*ops.Error](err)
		if err != nil && !isRefused {
			return d, err
		}
	}
	if isRefused {
		d.SkipReason = "it" + strings.TrimSuffix(strings.TrimPrefix(refusal.Message, ops.PrintableName(copied.Name)), ".")
		return d, nil
	}
	if !slices.Equal(d.table.KeyColumns, copied.KeyColumns) {
		d.SkipReason = "its primary key has changed"
		return d, nil
	}
	d.Triggers, d.copied = d.table.Triggers, copied
	d.keepCommonColumns()
	return d, nil
}

// keepCommonColumns removes the columns that only one of the tables has.
func (td *TableDifference) keepCommonColumns() {
	var common []column
	for i, c := range td.copied.Columns {
		at := slices.IndexFunc(td.table.Columns, func(live column) bool { return live.Name == c.Name })
		if at < 0 {
			continue
		}
		if live := td.table.Columns[at]; live.Type != c.Type && !strings.Contains(live.Type, ".") { // the copy may lack a type of the application
			td.copied.Columns[i].convertTo = live.Type
		}
		common = append(common, td.table.Columns[at])
	}
	td.table.Columns = common
	td.copied.Columns = slices.DeleteFunc(td.copied.Columns, func(c column) bool {
		return !slices.ContainsFunc(common, func(live column) bool { return live.Name == c.Name })
	})
}

// sortParentsFirst sorts tables so that each one comes after the tables to which it refers.
func sortParentsFirst[T any](items []T, tableOf func(T) table) (sorted []T) {
	for len(items) > 0 {
		next := slices.IndexFunc(items, func(item T) bool {
			isParent := func(other T) bool { return tableOf(item).refersTo(tableOf(other)) }
			return !slices.ContainsFunc(items, isParent)
		})
		next = max(next, 0) // -1 if all tables refer to each other
		sorted, items = append(sorted, items[next]), slices.Delete(items, next, next+1)
	}
	return sorted
}

// rowDigest has the key of a row and a hash of all its values, as text.
type rowDigest struct{ key, digest string }

// compareRows reads both tables in the order of their keys and compares the rows.
func (td *TableDifference) compareRows(ctx context.Context, live, copied *pgx.Conn) error {
	query := func(conn *pgx.Conn, t table) pgx.Rows {
		const checksumsSQL = `SELECT %s::text COLLATE "C" AS key, pg_catalog.md5(%s::text) FROM %s t ORDER BY key`
		rows, _ := conn.Query(ctx, fmt.Sprintf(checksumsSQL, t.keyJSONSQL(), t.rowJSONSQL(), t.Name))
		return rows
	}
	copiedRows, liveRows := query(copied, td.copied), query(live, td.table)
	defer copiedRows.Close()
	defer liveRows.Close()
	next := func(rows pgx.Rows) (r rowDigest, ok bool, err error) {
		if !rows.Next() {
			return r, false, rows.Err()
		}
		return r, true, rows.Scan(&r.key, &r.digest)
	}
	liveRow, hasLiveRow, err := next(liveRows)
	for err == nil {
		var copiedRow rowDigest
		var hasCopiedRow bool
		copiedRow, hasCopiedRow, err = next(copiedRows)
		if err != nil || !hasCopiedRow || len(td.missingKeys)+len(td.changedKeys) > maxCopiedRows {
			break
		}
		for hasLiveRow && liveRow.key < copiedRow.key && err == nil {
			liveRow, hasLiveRow, err = next(liveRows)
		}
		switch {
		case !hasLiveRow || liveRow.key > copiedRow.key:
			td.missingKeys = append(td.missingKeys, copiedRow.key)
		case liveRow.digest != copiedRow.digest:
			td.changedKeys = append(td.changedKeys, copiedRow.key)
		}
	}
	td.MissingRows, td.ChangedRows = int64(len(td.missingKeys)), int64(len(td.changedKeys))
	if td.table.hasOpaqueKey() {
		for _, key := range td.changedKeys[:min(len(td.changedKeys), maxSampleKeys)] {
			td.SampleKeys = append(td.SampleKeys, formatKey(key))
		}
	}
	return err
}

// formatKey returns the values of a key: "7" or "7, 2".
func formatKey(keyJSON string) string {
	var values map[string]string
	if json.Unmarshal([]byte(keyJSON), &values) != nil {
		return keyJSON
	}
	var parts []string
	for _, name := range slices.Sorted(maps.Keys(values)) {
		parts = append(parts, values[name])
	}
	return strings.Join(parts, ", ")
}

// copyBatchRows is how many rows one query copies.
const copyBatchRows = 500

// CopyMissingRows inserts the rows that the live tables lack, and records them so that UndoChanges can remove them. It also restores the
// references to them that their deletion has cleared. With includeChanged, it gives changed rows their old values, too. If more than maxRows
// are concerned, it changes nothing. No trigger runs, and sequences continue after the copied rows.
func (u UndoTable) CopyMissingRows(from CopyConnection, onlyTable string, includeChanged bool, maxRows int64, result *ChangeResult) TxFunc {
	var differences []TableDifference
	fetchRows := func(ctx context.Context, tx *pgx.Conn) (rows int64, err error) {
		differences, err = from.findMissingRows(ctx, tx, onlyTable)
		if err != nil {
			return 0, err
		}
		for _, difference := range differences {
			keys := difference.missingKeys
			if includeChanged {
				keys = slices.Concat(keys, difference.changedKeys)
			}
			if err := u.addRowsFromCopy(ctx, tx, from.Conn, difference, keys); err != nil {
				return rows, err
			}
		}
		err = from.visitClearedReferences(ctx, differences, func(reference clearedReference) error {
			_, err := tx.Exec(ctx, reference.selectSQL("INSERT INTO "+u.String()+" (relation, key, was, became) SELECT "+ops.QuoteLiteral(reference.child.Name)+
				", key, now, now || reference")+" ON CONFLICT DO NOTHING", reference.keys, reference.values)
			return err
		})
		if err == nil {
			err = tx.QueryRow(ctx, "SELECT count(*) FROM "+u.String()).Scan(&rows)
		}
		return rows, err
	}
	change := func(ctx context.Context, tx *pgx.Conn) (int64, error) {
		conflicts, err := u.insertAndUpdateQuietly(ctx, tx, differences)
		if err != nil {
			return 0, err
		}
		for _, conflict := range conflicts {
			result.Rows -= conflict.rows
			result.Conflicts = append(result.Conflicts, fmt.Sprintf("%s (%s)", ops.PrintableName(conflict.table), ops.FormatCount(int(conflict.rows), "row")))
		}
		return u.saveResultingRows(ctx, tx)
	}
	return u.saveRowsThenChange(maxRows, result, fetchRows, change)
}

// addRowsFromCopy copies rows into the undo table, as the state that the live table will get.
func (u UndoTable) addRowsFromCopy(ctx context.Context, tx, copied *pgx.Conn, m TableDifference, keys []string) error {
	selectSQL := fmt.Sprintf("SELECT %s::text, %s::text FROM %s t WHERE %s", m.copied.keyJSONSQL(), m.copied.rowJSONSQL(), m.Table, m.copied.hasKeySQL("$1"))
	insertSQL := fmt.Sprintf(`INSERT INTO %s (relation, key, was, became) SELECT %s, key, (SELECT %s FROM %s t WHERE %s), state
		FROM (SELECT %[2]s::text AS relation, key::jsonb, state::jsonb
			FROM ROWS FROM (pg_catalog.unnest($1::text[]), pg_catalog.unnest($2::text[])) u(key, state)) k`,
		u, ops.QuoteLiteral(m.Table), m.table.rowJSONSQL(), m.Table, m.table.matchesStoredRowSQL())
	for batch := range slices.Chunk(keys, copyBatchRows) {
		found, _ := copied.Query(ctx, selectSQL, batch)
		var foundKeys, states []string
		var key, state string
		_, err := pgx.ForEachRow(found, []any{&key, &state}, func() error {
			foundKeys, states = append(foundKeys, key), append(states, state)
			return nil
		})
		if err != nil {
			return err
		}
		if _, err := tx.Exec(ctx, insertSQL, foundKeys, states); err != nil {
			return err
		}
	}
	return nil
}

// hasKeySQL returns a condition: the key of t is in the list of JSON texts.
func (t table) hasKeySQL(keysSQL string) string {
	return fmt.Sprintf("(%s) IN (SELECT %s FROM (SELECT pg_catalog.unnest(%s::text[])::jsonb AS key) k)", joinWithCommas(t.KeyColumns, rowColumnSQL),
		joinWithCommas(t.KeyColumns, func(name string) string { return t.storedValueSQL("key", name) }), keysSQL)
}
