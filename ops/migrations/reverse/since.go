package reverse

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// countTimeoutSQL limits each count, because people wait for an undo during an outage.
const countTimeoutSQL = "SET LOCAL statement_timeout = '5s'"

// LaterWrites says what the application has written since some files ran.
type LaterWrites struct {
	Destroyed []Count // in new tables and columns, which the undo drops
	Removed   []Count // what the files had written there, or into other tables, and what is gone since
	Kept      []Count // later edits and deletions of saved rows
	Taken     []Count // saved rows whose unique values other rows have now
	NewRows   []Count // they have no saved value for a dropped column
	Orphans   []Count // saved rows that refer to rows which were deleted since
}

// ListUnreturned returns the saved rows that the undo will not return whole.
func (l LaterWrites) ListUnreturned() []Count { return slices.Concat(l.Kept, l.Taken, l.Orphans) }

// Count is a number of rows that is not zero.
type Count struct {
	Table, Column string // for people; Column may be empty
	Rows          int64
	IsUnknown     bool // PostgreSQL could not count them in time
	IsUpperLimit  bool // it includes rows of which only other columns were edited

	Keys      []string // of the first saved rows; empty if keys may say something about people
	ValuesSQL string   // selects the old, migrated and present values of saved rows; see JoinValueQueries

	Label      string // of a column of NewRows
	HasDefault bool
	IsRequired bool
	IsDeleted  bool // an orphan does not return; otherwise it loses its reference
	IsDangling bool // it may keep a reference to no row, and its foreign key then returns as NOT VALID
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

		c := &counter{tx: tx, reverses: reverses}
		if err := c.begin(ctx); err != nil {
			return LaterWrites{}, err
		}

		for _, r := range slices.Backward(reverses) {
			c.countAdditions(ctx, r)
			for _, t := range r.Tables {
				c.countSavedRows(ctx, r, t)
				c.countRemovedRows(ctx, r, t)
				c.countNewRows(ctx, r, t)
				c.countTakenValues(ctx, r, t)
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
		if err := r.checkSavedRowsExist(ctx, tx); err != nil {
			return err
		}
	}
	return nil
}

const lostRowsMessage = "A crash or failover has lost the saved values of the migration."

func (r *Reverse) checkSavedRowsExist(ctx context.Context, tx *pgx.Conn) error {
	var exists bool
	err := tx.QueryRow(ctx, "SELECT pg_catalog.to_regclass($1) IS NOT NULL", r.UndoTable).Scan(&exists)
	switch {
	case err != nil:
		return err
	case !exists:
		return &ops.Error{
			Message: "The saved values of the migration are gone. Backups and restored databases do not have them.",
			Hint:    "Get the old values from a backup, with /db restore.",
		}
	case !r.HasUnloggedRows:
		return nil
	}

	if err := tx.QueryRow(ctx, "SELECT EXISTS (TABLE "+r.UndoTable+")").Scan(&exists); err != nil || exists {
		return err
	}
	return &ops.Error{Message: lostRowsMessage, Hint: saved.LostRowsHint}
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
	tx       *pgx.Conn
	reverses []*Reverse
	since    LaterWrites

	isAfterUndo bool
	err         error
}

func (c *counter) begin(ctx context.Context) error {
	return connect.ExecScript(ctx, c.tx, connect.TransactionSettingsSQL(textSettings), countTimeoutSQL)
}

func (c *counter) listTransactions() []string {
	return ops.Map(c.reverses, func(r *Reverse) string { return r.TransactionID })
}

// buildIsLaterSQL returns a condition: the row was written after the files.
func (c *counter) buildIsLaterSQL(alias string) string {
	return buildIsLaterSQL(alias, c.listTransactions())
}

// tryQuery reports whether a query has succeeded. It may reach the time limit, or miss a table that was renamed later.
func (c *counter) tryQuery(ctx context.Context, sql string, values ...any) bool {
	if c.err != nil {
		return false
	}

	var batch pgx.Batch
	batch.Queue("SAVEPOINT dbbot_count")
	batch.Queue(connect.MarkOwnQuery(sql)).QueryRow(connect.ScanInto(values...))
	err := c.tx.SendBatch(ctx, &batch).Close()
	if err != nil {
		c.err = connect.ExecScript(ctx, c.tx, "ROLLBACK TO dbbot_count")
	}
	return err == nil
}

// count appends found with the number of rows of fromSQL, unless that is zero.
func (c *counter) count(ctx context.Context, counts *[]Count, found Count, fromSQL string) {
	found.IsUnknown = !c.tryQuery(ctx, "SELECT count(*) FROM "+fromSQL, &found.Rows)
	appendCount(counts, found)
}

func appendCount(counts *[]Count, found Count) {
	if found.Rows > 0 || found.IsUnknown {
		*counts = append(*counts, found)
	}
}

// countSavedRows counts the rows that the undo leaves as they are.
func (c *counter) countSavedRows(ctx context.Context, r *Reverse, t SavedTable) {
	if t.isDropped() || !t.IsWritten || !t.hasSavedRows() {
		return
	}

	const keptSQL = `%s k LEFT JOIN ONLY %s t ON %s WHERE %s AND CASE
		WHEN t.xmin IS NULL THEN k.was IS NOT NULL AND k.became <> '{}'
		ELSE (%s AND (k.became IS NULL OR NOT (%s) OR (k.was IS NULL AND NOT (%s)))) OR (k.was IS NULL AND (%s)) END`

	whole := t
	whole.TimeColumns = nil // an inserted row stays after any edit
	c.nameRows(ctx, &c.since.Kept, Count{}, r, t, fmt.Sprintf(keptSQL,
		r.UndoTable, t.NameAfter, t.buildKeyMatchSQL("t", getNameAfter), t.buildIsSavedSQL(), c.buildIsLaterSQL("t"),
		t.buildMatchesSQL(t.listUpdatedColumns(), getNameAfter, "became"),
		whole.buildMatchesSQL(t.listSurvivingColumns(), getNameAfter, "became"), c.buildIsUsedSQL(t)))
}

// buildIsUsedSQL returns whether a later row refers to t.
func (c *counter) buildIsUsedSQL(t SavedTable) string {
	conditions := []string{"false"}
	for _, key := range t.ForeignKeys {
		if key.ReferencedTable == t.Name && t.Inserted > 0 {
			conditions = append(conditions, fmt.Sprintf("EXISTS (SELECT FROM %s c WHERE %s AND %s)",
				key.Table, key.buildMatchSQL("c", "t"), c.buildIsLaterSQL("c")))
		}
	}
	return strings.Join(conditions, " OR ")
}

// countRemovedRows counts the inserted rows that are gone. Their old form may return, unless the files have only added.
func (c *counter) countRemovedRows(ctx context.Context, r *Reverse, t SavedTable) {
	returnsValues := func(r *Reverse) bool {
		return slices.ContainsFunc(r.Tables, func(t SavedTable) bool { return t.Deleted+t.Updated > 0 })
	}
	if t.Inserted == 0 || !slices.ContainsFunc(c.reverses, returnsValues) {
		return
	}

	const removedSQL = "%s k WHERE %s AND k.was IS NULL AND NOT EXISTS (SELECT FROM ONLY %s t WHERE %s)"
	c.count(ctx, &c.since.Removed, Count{Table: describeName(t.Name)},
		fmt.Sprintf(removedSQL, r.UndoTable, t.buildIsSavedSQL(), t.NameAfter, t.buildKeyMatchSQL("t", getNameAfter)))
}

func (c *counter) countNewRows(ctx context.Context, r *Reverse, t SavedTable) {
	if t.isDropped() {
		return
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
		c.count(ctx, &c.since.NewRows, found, fmt.Sprintf(newSQL, t.NameAfter, c.buildIsLaterSQL("t"),
			r.UndoTable, t.buildIsSavedSQL(), t.buildKeyMatchSQL("t", getNameAfter)))
	}
}

func buildOldValueSQL(c SavedColumn) string { return c.buildValueSQL("was") }

// countTakenValues sees only unique keys whose values were all saved. The result of the undo names any others.
func (c *counter) countTakenValues(ctx context.Context, r *Reverse, t SavedTable) {
	var searches []string
	for _, key := range t.UniqueKeys {
		if t.IsWritten && t.Deleted+t.Updated > 0 && t.survive(key.Columns) {
			isTakenSQL := t.buildIsTakenSQL(key, t.NameAfter, getNameAfter, buildOldValueSQL, c.listTransactions())
			searches = append(searches,
				fmt.Sprintf("SELECT k.ctid FROM %s k WHERE %s AND %s", r.UndoTable, t.buildIsSavedSQL(), isTakenSQL))
		}
	}

	if len(searches) > 0 {
		fromSQL := r.UndoTable + " k WHERE k.ctid IN (" + strings.Join(searches, " UNION ") + ")"
		c.nameRows(ctx, &c.since.Taken, Count{}, r, t, fromSQL)
	}
}

// countOrphans omits the references to rows that return with the same undo.
func (c *counter) countOrphans(ctx context.Context, r *Reverse, t SavedTable) {
	for _, key := range t.ForeignKeys {
		isReturning := slices.ContainsFunc(t.listReturningKeys(), func(k ForeignKey) bool { return k.Rule == key.Rule })
		isOfSavedRows := key.Table == t.Name && key.ReferencedTable != "" && t.IsWritten && t.survive(key.Columns)
		if t.Deleted+t.Updated == 0 || !(isReturning || isOfSavedRows) {
			continue
		}

		if fromSQL := c.buildOrphansSQL(r, t, key); fromSQL != "" {
			isUpdated := func(c SavedColumn) bool { return slices.Contains(key.Columns, c.Name) }
			mayStay := !t.hasAction(key) || slices.ContainsFunc(t.listUpdatedColumns(), isUpdated)
			found := Count{IsDeleted: t.leavesOutOrphans(key), IsDangling: key.ReturnsLast && mayStay}
			c.nameRows(ctx, &c.since.Orphans, found, r, t, fromSQL)
		}
	}
}

// buildOrphansSQL returns "" if the whole parent returns.
func (c *counter) buildOrphansSQL(r *Reverse, t SavedTable, key ForeignKey) string {
	isOrphanSQL := t.buildIsOrphanSQL(key, buildOldValueSQL)
	sql := fmt.Sprintf("%s k WHERE %s AND %s", r.UndoTable, t.buildIsSavedSQL(), isOrphanSQL)
	for _, other := range c.reverses {
		parent, isSaved := ops.Find(other.Tables, func(t SavedTable) bool { return t.Name == key.ReferencedTable })
		if !isSaved {
			continue
		}
		if !parent.survive(key.ReferencedColumns) {
			return ""
		}

		selectValues := func(alias string, columns []string) string {
			return joinMapped(columns, ", ", func(name string) string {
				return alias + ".was ->> " + ops.QuoteLiteral(ops.UnquoteName(name))
			})
		}
		sql += fmt.Sprintf(" AND NOT EXISTS (SELECT FROM %s p WHERE p.relation = %s AND (%s) = (%s))", other.UndoTable,
			ops.QuoteLiteral(parent.Name), selectValues("p", key.ReferencedColumns), selectValues("k", key.Columns))
	}
	return sql
}
