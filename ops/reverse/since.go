package reverse

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/postgres/connect"
	"github.com/dbbot/dbbot/ops/toolhistory"
)

// countTimeoutSQL limits each count, because people wait for an undo during an outage.
const countTimeoutSQL = "SET LOCAL statement_timeout = '5s'"

// LaterWrites says what the application has written since some files ran.
type LaterWrites struct {
	Destroyed []Count // in new tables and columns, which the undo drops
	Kept      []Count // later edits and deletions of saved rows
	NewRows   []Count // they have no saved value for a dropped column
	Orphans   []Count // saved rows that refer to rows which were deleted since
}

// Count is a number of rows that is not zero.
type Count struct {
	Table, Column string // for people; Column may be empty
	Rows          int64
	IsUnknown     bool // PostgreSQL could not count them in time

	Label      string // of a column of NewRows
	HasDefault bool
	IsRequired bool
	IsDeleted  bool // an orphan does not return; otherwise it loses its reference
}

// ReadLaterWrites returns a function for a read-only transaction. The reverses are sorted newest first. The function
// returns an *ops.Error if they no longer fit the database.
func ReadLaterWrites(
	history toolhistory.TableName, reverses []*Reverse,
) func(context.Context, *pgx.Conn) (LaterWrites, error) {
	return func(ctx context.Context, tx *pgx.Conn) (LaterWrites, error) {
		if err := checkUnchanged(ctx, tx, history, reverses); err != nil {
			return LaterWrites{}, err
		}

		ids := joinMapped(reverses, ", ", func(r *Reverse) string { return ops.QuoteLiteral(r.TransactionID) })
		c := &counter{tx: tx, isLaterSQL: "t.xmin::text NOT IN (" + ids + ")"}
		settingsSQL := connect.TransactionSettingsSQL(textSettings)
		if err := connect.ExecScript(ctx, tx, settingsSQL, countTimeoutSQL); err != nil {
			return LaterWrites{}, err
		}

		for _, r := range slices.Backward(reverses) {
			c.countAdditions(ctx, r)
			for _, t := range r.Tables {
				c.countSavedRows(ctx, r, t)
				c.countOrphans(ctx, r, t)
			}
		}
		return c.since, c.err
	}
}

func checkUnchanged(ctx context.Context, tx *pgx.Conn, history toolhistory.TableName, reverses []*Reverse) error {
	present, err := ReadSums(ctx, tx, history, reverses...)
	if err != nil {
		return err
	}
	if key := findFirstDifference(present, reverses, func(r *Reverse) map[string]string { return r.After }); key != "" {
		return &ops.Error{
			Message: "Somebody has changed " + describeKey(key) + " since, so the reverse no longer fits.",
			Hint:    "Take that change back first, or merge a file that corrects the migration.",
		}
	}

	for _, r := range ops.Filter(reverses, func(r *Reverse) bool { return r.UndoTable != "" }) {
		var exists bool
		err := tx.QueryRow(ctx, "SELECT pg_catalog.to_regclass($1) IS NOT NULL", r.UndoTable).Scan(&exists)
		if err != nil {
			return err
		}
		if !exists {
			return &ops.Error{
				Message: "The saved values of the migration are gone. Backups and restored databases do not have them.",
				Hint:    "Get the old values from a backup, with /db restore.",
			}
		}
	}
	return nil
}

// findFirstDifference judges each object by the first reverse that relies on it.
func findFirstDifference(present Reading, reverses []*Reverse, getSums func(*Reverse) map[string]string) string {
	judged := map[string]string{}
	for _, r := range reverses {
		if key := r.findDifference(present, getSums(r), judged); key != "" {
			return key
		}
		maps.Copy(judged, r.Before)
		maps.Copy(judged, r.After)
		for _, key := range r.AddedKeys {
			judged[key] = ""
		}
	}
	return ""
}

// FindRemainingDifference returns a function that names an object which an undo has not returned, or returns "".
// The reverses are sorted newest first.
func FindRemainingDifference(
	history toolhistory.TableName, reverses []*Reverse,
) func(context.Context, *pgx.Conn) (string, error) {
	return func(ctx context.Context, tx *pgx.Conn) (string, error) {
		present, err := ReadSums(ctx, tx, history, reverses...)
		if err != nil {
			return "", err
		}

		oldestFirst := slices.Clone(reverses)
		slices.Reverse(oldestFirst)
		key := findFirstDifference(present, oldestFirst, func(r *Reverse) map[string]string { return r.Before })
		return describeKey(key), nil
	}
}

type counter struct {
	tx         *pgx.Conn
	isLaterSQL string // t was written after the files
	since      LaterWrites
	err        error
}

// count appends found with the number of rows of fromSQL, unless that is zero. A later file may have renamed a table.
func (c *counter) count(ctx context.Context, counts *[]Count, found Count, fromSQL string) {
	if c.err != nil {
		return
	}

	var batch pgx.Batch
	batch.Queue("SAVEPOINT dbbot_count")
	batch.Queue("SELECT /* dbbot */ count(*) FROM " + fromSQL).QueryRow(connect.ScanInto(&found.Rows))
	if err := c.tx.SendBatch(ctx, &batch).Close(); err != nil {
		found.IsUnknown = true
		c.err = connect.ExecScript(ctx, c.tx, "ROLLBACK TO dbbot_count")
	}
	if found.Rows > 0 || found.IsUnknown {
		*counts = append(*counts, found)
	}
}

// hasOwnValueSQL takes a column. It is false for the value that ADD COLUMN has given all rows.
const hasOwnValueSQL = `CASE WHEN initial IS NULL THEN num_nonnulls(t.%[1]s) > 0
	ELSE num_nulls(t.%[1]s) > 0 OR concat(t.%[1]s) <> initial END`

func (c *counter) countAdditions(ctx context.Context, r *Reverse) {
	const initialSQL = `(SELECT (attmissingval::text::text[])[1] AS initial FROM pg_attribute
		WHERE attrelid = %s::regclass AND quote_ident(attname) = %s) added`

	for _, a := range r.Additions {
		fromSQL := "ONLY " + a.Table + " t WHERE " + c.isLaterSQL
		if a.Column != "" {
			fromSQL = fmt.Sprintf(initialSQL, ops.QuoteLiteral(a.Table), ops.QuoteLiteral(a.Column)) +
				", " + a.Table + " t WHERE " + c.isLaterSQL + " AND " + fmt.Sprintf(hasOwnValueSQL, a.Column)
		}
		c.count(ctx, &c.since.Destroyed, Count{Table: describeName(a.Table), Column: describeName(a.Column)}, fromSQL)
	}
}

func (c *counter) countSavedRows(ctx context.Context, r *Reverse, t SavedTable) {
	if t.isDropped() {
		return
	}

	hasKeySQL := joinMapped(t.listKey(), " AND ", func(column SavedColumn) string {
		return buildTextSQL(column.NameAfter) + " = k.key ->> " + column.buildFieldSQL()
	})
	if t.IsWritten {
		isEditedSQL := joinMapped(t.listSurvivingColumns(), " OR ", func(column SavedColumn) string {
			return fmt.Sprintf("(k.became ? %s AND %s IS DISTINCT FROM k.became ->> %[1]s)",
				column.buildFieldSQL(), buildTextSQL(column.NameAfter))
		})
		const keptSQL = `%s k LEFT JOIN ONLY %s t ON %s WHERE %s AND CASE
			WHEN t.xmin IS NULL THEN k.was IS NOT NULL AND k.became <> '{}'
			ELSE (%s AND (k.became IS NULL OR %s)) OR (k.was IS NULL AND (%s)) END`
		c.count(ctx, &c.since.Kept, Count{Table: describeName(t.Name)}, fmt.Sprintf(keptSQL,
			r.UndoTable, t.NameAfter, hasKeySQL, t.buildIsSavedSQL(), c.isLaterSQL, isEditedSQL, c.buildIsUsedSQL(t)))
	}

	for _, column := range t.listDroppedColumns() {
		found := Count{
			Table:      describeName(t.Name),
			Column:     describeName(column.Name),
			Label:      t.Label(column),
			HasDefault: column.HasDefault,
			IsRequired: column.IsRequired,
		}
		const newSQL = "ONLY %s t WHERE %s AND NOT EXISTS (SELECT FROM %s k WHERE %s AND %s)"
		c.count(ctx, &c.since.NewRows, found,
			fmt.Sprintf(newSQL, t.NameAfter, c.isLaterSQL, r.UndoTable, t.buildIsSavedSQL(), hasKeySQL))
	}
}

// buildIsUsedSQL returns whether a later row refers to t.
func (c *counter) buildIsUsedSQL(t SavedTable) string {
	conditions := []string{"false"}
	for _, key := range t.ForeignKeys {
		if key.ReferencedTable == t.Name && t.Inserted > 0 {
			isLaterSQL := strings.Replace(c.isLaterSQL, "t.", "c.", 1)
			conditions = append(conditions, fmt.Sprintf("EXISTS (SELECT FROM %s c WHERE %s AND %s)",
				key.Table, key.buildMatchSQL("c", "t"), isLaterSQL))
		}
	}
	return strings.Join(conditions, " OR ")
}

// countOrphans omits the references to tables that return with the same reverse.
func (c *counter) countOrphans(ctx context.Context, r *Reverse, t SavedTable) {
	for _, key := range t.listReturningKeys() {
		isDroppedParent := func(t SavedTable) bool { return t.Name == key.ReferencedTable && t.isDropped() }
		if slices.ContainsFunc(r.Tables, isDroppedParent) {
			continue
		}

		var conditions, matches []string
		for i, name := range key.Columns {
			column, _ := ops.Find(t.Columns, func(column SavedColumn) bool { return column.Name == name })
			conditions = append(conditions, "k.was ->> "+column.buildFieldSQL()+" IS NOT NULL")
			matches = append(matches, "p."+key.ReferencedColumns[i]+" = "+column.buildValueSQL("was"))
		}
		found := Count{Table: describeName(t.Name), IsDeleted: key.OnDelete == onDeleteCascade}
		const orphansSQL = "%s k WHERE %s AND %s AND NOT EXISTS (SELECT FROM %s p WHERE %s)"
		c.count(ctx, &c.since.Orphans, found, fmt.Sprintf(orphansSQL,
			r.UndoTable, t.buildIsSavedSQL(), strings.Join(conditions, " AND "), key.ReferencedTable,
			strings.Join(matches, " AND ")))
	}
}
