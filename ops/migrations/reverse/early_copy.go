package reverse

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rows/saved"
)

// An early copy is made before the file, without blocking anybody. It goes by parts of a few pages, each with a
// checksum of the transactions that have written its rows. Under the file's lock, the saver copies only those parts
// again whose checksums have changed. That covers new, edited and deleted rows, and changed keys.
//
// Dropped values go straight into the undo table, whose column n has their part. If the file also changes values, a
// temporary table gets them, and the saver compares the parts that the file has changed.

const (
	// Larger parts are searched faster, and smaller ones are copied again faster.
	rowsPerPart     = 128
	minPagesPerPart = 4
	maxPagesPerPart = 32

	partsPerStatement = 1024 // the saver checks the size after each statement

	// The copy is repeated until fewer parts have changed meanwhile.
	fewChangedParts = 100
	maxCatchUps     = 4
)

func (s SavedTable) getPagesPerPart() int64 { return max(s.PagesPerPart, minPagesPerPart) }

// buildIsInPartSQL returns a condition for a row t and a number part.
func (s SavedTable) buildIsInPartSQL() string {
	const inPartSQL = `t.ctid >= format('(%%s,0)', part * %d)::tid
		AND t.ctid < format('(%%s,0)', (part + 1) * %[1]d)::tid`
	return fmt.Sprintf(inPartSQL, s.getPagesPerPart())
}

// buildPartsSQL selects the parts from first to last with their checksums, which are NULL without rows. A rewrite of
// the table changes all of them. The age is relative to a fixed transaction, because xid has no hash function.
func (s SavedTable) buildPartsSQL(table saved.TableName, transaction, firstSQL, lastSQL string) string {
	const partsSQL = `SELECT part, (SELECT pg_relation_filenode(%[1]s))::bigint + (
			SELECT sum(hashint8(age(t.xmin)::bigint - (SELECT age('%[3]s'::xid)))) FROM ONLY %[2]s t WHERE %[4]s
		) AS checksum FROM generate_series(%[5]s, %[6]s) part`
	return fmt.Sprintf(partsSQL, table.FormatLiteral(), table, transaction, s.buildIsInPartSQL(), firstSQL, lastSQL)
}

func buildPagesSQL(table string) string {
	return "(pg_relation_size(" + ops.QuoteLiteral(table) + ") / current_setting('block_size')::int)"
}

// buildTimedSearchSQL selects the time for some pages, their number, and that of all pages.
func (s SavedTable) buildTimedSearchSQL() string {
	const timedSQL = `SELECT /* dbbot */ clock_timestamp() - statement_timestamp(), least(%d, %s), %[2]s
		FROM (SELECT count(checksum) FROM (%s) parts OFFSET 0) searched`
	pagesSQL := buildPagesSQL(string(s.Name))
	lastSQL := fmt.Sprintf("least(%d, %s) / %d", timedPages, pagesSQL, s.getPagesPerPart())
	return fmt.Sprintf(timedSQL, timedPages, pagesSQL, s.buildPartsSQL(s.Name, "3", "0", lastSQL))
}

func buildChecksumsName(index int) string { return fmt.Sprint("pg_temp.dbbot_parts_", index) }

// isComparedWithEarlyCopy reports whether the early copy has a temporary table.
func (s SavedTable) isComparedWithEarlyCopy() bool {
	return s.isCopiedEarly() && s.IsWritten && !s.IsDropped()
}

// savesDroppedValuesEarly is false if the comparison would replace all of them.
func (s SavedTable) savesDroppedValuesEarly() bool {
	return len(s.ListDroppedColumns()) > 0 && !(s.isComparedWithEarlyCopy() && s.IsRewritten)
}

// listEarlyTables returns the statements that create the temporary tables of an early copy.
func (s SavedTable) listEarlyTables(index int) []string {
	const checksumsSQL = "CREATE /* dbbot */ TEMPORARY TABLE %s (part bigint PRIMARY KEY, checksum bigint)"
	statements := []string{fmt.Sprintf(checksumsSQL, buildChecksumsName(index))}
	if !s.isComparedWithEarlyCopy() {
		return statements
	}

	const copySQL = `CREATE /* dbbot */ TEMPORARY TABLE %s AS
		SELECT 0::bigint AS dbbot_part, * FROM (%s) b WITH NO DATA`
	return append(statements,
		fmt.Sprintf(copySQL, buildCopyName(index), s.buildRowsSQL()),
		"CREATE INDEX ON "+buildCopyName(index)+" (dbbot_part)")
}

// buildChangedPartsSQL selects those of some parts that differ from the copy, with their new checksums.
func (s *saver) buildChangedPartsSQL(table saved.TableName, index int, firstSQL, lastSQL string) string {
	const changedSQL = `SELECT part, present.checksum FROM (%s OFFSET 0) present LEFT JOIN %s copied USING (part)
		WHERE present.checksum IS DISTINCT FROM copied.checksum`
	partsSQL := s.Tables[index].buildPartsSQL(table, s.firstTransaction, firstSQL, lastSQL)
	return fmt.Sprintf(changedSQL, partsSQL, buildChecksumsName(index))
}

// buildLastPartSQL includes the pages that VACUUM or the file has cut off since the copy.
func (s *saver) buildLastPartSQL(table saved.TableName, index int) string {
	return fmt.Sprintf("greatest(%s / %d, (SELECT max(part) FROM %s))",
		buildPagesSQL(string(table)), s.Tables[index].getPagesPerPart(), buildChecksumsName(index))
}

// catchUpSQL is one statement, so that the checksums and the rows are from the same moment.
const (
	catchUpSQL = `WITH /* dbbot */ changed AS MATERIALIZED (%s),
		noted AS (INSERT INTO %s TABLE changed ON CONFLICT (part) DO UPDATE SET checksum = excluded.checksum)%s
		SELECT count(*) AS changed_parts FROM changed`

	// replaceSQL takes a name, a table, a condition for its outdated rows, and a query for the rows of a part.
	replaceSQL = `,
		outdated_%[1]s AS (DELETE FROM %[2]s k WHERE %[3]s = ANY (ARRAY(SELECT part FROM changed))),
		present_%[1]s AS (INSERT INTO %[2]s SELECT part, b.* FROM changed, LATERAL (%[4]s WHERE %[5]s OFFSET 0) b)`
)

func (s *saver) buildCatchUpSQL(t SavedTable, index int, firstSQL, lastSQL string) string {
	var replacements string
	if t.savesDroppedValuesEarly() {
		valuesSQL := t.buildDroppedValuesSQL(buildOldTextSQL)
		rowsSQL := fmt.Sprintf("SELECT %s, %s FROM ONLY %s t", t.Name.FormatLiteral(), valuesSQL, t.Name)
		replacements += fmt.Sprintf(replaceSQL,
			"values", s.table, t.BuildIsSavedSQL()+" AND n", rowsSQL, t.buildIsInPartSQL())
	}
	if t.isComparedWithEarlyCopy() {
		replacements += fmt.Sprintf(replaceSQL,
			"rows", buildCopyName(index), "dbbot_part", t.buildRowsSQL(), t.buildIsInPartSQL())
	}

	changedSQL := s.buildChangedPartsSQL(t.Name, index, firstSQL, lastSQL)
	return fmt.Sprintf(catchUpSQL, changedSQL, buildChecksumsName(index), replacements)
}

// listLargeSettings keeps PostgreSQL from reading a whole table for each part, whatever its statistics say.
func listLargeSettings() []string {
	return []string{
		connect.TransactionSettingsSQL(textSettings),
		"SET LOCAL enable_seqscan = off",
		"SET LOCAL work_mem = '64MB'",
	}
}

// listCatchUps returns the statements that bring all early copies up to date.
func (s *saver) listCatchUps() (statements []string) {
	for i, t := range s.Tables {
		if t.isCopiedEarly() {
			statements = append(statements, s.buildCatchUpSQL(t, i, "0", s.buildLastPartSQL(t.Name, i)))
		}
	}
	return statements
}

// copyEarly copies the tables, until few of their parts change meanwhile. It takes no lock that blocks the application.
func (s *saver) copyEarly(ctx context.Context, conn *pgx.Conn, report func(activity string)) error {
	for i, t := range s.Tables {
		for pass := 0; t.isCopiedEarly() && pass <= maxCatchUps; pass++ {
			changedParts, err := s.copyChangedParts(ctx, conn, i, func(percent int64) {
				if pass == 0 {
					report(fmt.Sprintf("saving the values of %s: %d%%", t.Name.Describe(), percent))
				}
			})
			if err != nil {
				return err
			}
			if changedParts < fewChangedParts {
				break
			}
		}
	}
	return nil
}

func (s *saver) copyChangedParts(
	ctx context.Context, conn *pgx.Conn, index int, report func(percent int64),
) (changedParts int64, _ error) {
	t := s.Tables[index]
	lastSQL := s.buildLastPartSQL(t.Name, index)
	for first := int64(0); ; first += partsPerStatement {
		endSQL := fmt.Sprintf("least(%d, %s)", first+partsPerStatement-1, lastSQL)
		values, err := queryScript(ctx, conn, append(listLargeSettings(),
			s.buildCatchUpSQL(t, index, fmt.Sprint(first), endSQL),
			"SELECT /* dbbot */ "+lastSQL+" AS last_part, "+s.buildSavedBytesSQL()+" AS bytes"))
		if err != nil {
			return 0, err
		}
		if err := s.checkSavedBytes(parseCount(values["bytes"])); err != nil {
			return 0, err
		}

		changedParts += parseCount(values["changed_parts"])
		last := parseCount(values["last_part"])
		if first+partsPerStatement > last {
			return changedParts, nil
		}
		report(100 * (first + partsPerStatement) / last)
	}
}

// parseCount takes the text of a bigint that is not NULL.
func parseCount(text string) int64 {
	count, _ := strconv.ParseInt(text, 10, 64) // PostgreSQL has written it
	return count
}

// buildSavedBytesSQL adds up the undo table and the temporary tables of the early copies.
func (s *saver) buildSavedBytesSQL() string {
	sizes := []string{"pg_table_size(" + ops.QuoteLiteral(s.table.String()) + ")"}
	for i, t := range s.Tables {
		if t.isComparedWithEarlyCopy() {
			sizes = append(sizes, "pg_table_size('"+buildCopyName(i)+"')")
		}
	}
	return "greatest(" + strings.Join(sizes, ", ") + ")"
}

// listEarlyComparisons replaces the saved rows of the parts that the file has changed.
func (s *saver) listEarlyComparisons(t SavedTable, index int) []string {
	if !t.isComparedWithEarlyCopy() {
		return nil
	}

	const changed = "pg_temp.dbbot_changed"
	const isChangedSQL = " = ANY (ARRAY(SELECT part FROM " + changed + "))"
	changedSQL := s.buildChangedPartsSQL(t.NameAfter, index, "0", s.buildLastPartSQL(t.NameAfter, index))
	beforeSQL := "(SELECT * FROM " + buildCopyName(index) + " WHERE dbbot_part" + isChangedSQL + " OFFSET 0)"
	afterSQL := fmt.Sprintf("(SELECT t.* FROM %s, LATERAL (SELECT t.xmin, %s FROM ONLY %s t WHERE %s OFFSET 0) t)",
		changed, joinMapped(t.ListSurvivingColumns(), ", ", getNameAfter), t.NameAfter, t.buildIsInPartSQL())

	return []string{
		"CREATE /* dbbot */ TEMPORARY TABLE " + changed + " AS " + changedSQL,
		fmt.Sprintf("DELETE /* dbbot */ FROM %s k WHERE %s AND n%s", s.table, t.BuildIsSavedSQL(), isChangedSQL),
		s.buildComparisonSQL(t, beforeSQL, t.buildFullJoinSQL(afterSQL)),
		"DROP TABLE " + changed,
	}
}

func buildOldTextSQL(c saved.Column) string { return buildTextSQL(c.Name) }

func getNameAfter(c saved.Column) string { return c.NameAfter }
