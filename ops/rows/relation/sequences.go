package relation

import (
	"context"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// sequencesSQL lists the sequences that give numbers to columns of a table, with the column.
const sequencesSQL = `SELECT format('%I.%I', n.nspname, s.relname), attname::text, seqincrement > 0,
		pg_catalog.pg_sequence_last_value(s.oid), s.relfilenode::bigint FROM (
		SELECT objid, refobjsubid FROM pg_catalog.pg_depend
			WHERE classid = 'pg_class'::regclass AND refclassid = 'pg_class'::regclass
			AND refobjid = pg_catalog.to_regclass($1) AND deptype IN ('a', 'i')
		UNION SELECT refobjid, adnum FROM pg_catalog.pg_attrdef d
			JOIN pg_catalog.pg_depend ON classid = 'pg_attrdef'::regclass AND objid = d.oid AND refclassid = 'pg_class'::regclass
			WHERE adrelid = pg_catalog.to_regclass($1)) u (sequence, number)
	JOIN pg_catalog.pg_sequence ON seqrelid = sequence JOIN pg_catalog.pg_class s ON s.oid = sequence JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
	JOIN pg_catalog.pg_attribute ON attrelid = pg_catalog.to_regclass($1) AND attnum = number AND atttypid IN (20, 21, 23)
	WHERE has_sequence_privilege(seqrelid, 'SELECT') AND has_sequence_privilege(seqrelid, 'UPDATE')`

// BuildSequencesSQL returns sequencesSQL without a parameter, so that a script can contain it.
func BuildSequencesSQL(tableName string) string {
	return strings.ReplaceAll(sequencesSQL, "$1", ops.QuoteLiteral(tableName))
}

// NumberedColumn is a column that gets its numbers from a sequence.
type NumberedColumn struct {
	Sequence, Name string
	IsAscending    bool
	LastNumber     *int64 // nil if the sequence has issued none
	FileNode       int64  // of the sequence; PostgreSQL gives it a higher one at each restart
}

func listNumberedColumns(ctx context.Context, conn *pgx.Conn, tableName string) ([]NumberedColumn, error) {
	found, _ := conn.Query(ctx, BuildSequencesSQL(tableName))
	return pgx.CollectRows(found, pgx.RowToStructByPos[NumberedColumn])
}

func (n NumberedColumn) HasYetToIssue(number *int64) bool {
	return number != nil && *number != *n.LastNumber && (*number > *n.LastNumber) == n.IsAscending
}

// AdvanceSequences sets the sequences of a table past its rows, so that the next INSERT gets a free number. It never sets one back.
func AdvanceSequences(ctx context.Context, tx *pgx.Conn, tableName string) error {
	columns, err := listNumberedColumns(ctx, tx, tableName)
	for _, c := range columns {
		extreme, isBehind := "max", ">"
		if !c.IsAscending {
			extreme, isBehind = "min", "<"
		}
		const advanceSQL = `SELECT pg_catalog.setval($1::regclass, number)
			FROM (SELECT pg_catalog.%s(%s) AS number FROM %s) used, %s
			WHERE number %s last_value OR number = last_value AND NOT is_called`
		sql := fmt.Sprintf(advanceSQL, extreme, connect.QuoteIdent(c.Name), tableName, c.Sequence, isBehind)
		_, err := tx.Exec(ctx, sql, c.Sequence)
		if err != nil {
			return err
		}
	}
	return err
}

// minAnalysedRows is how many new rows are worth new statistics.
const minAnalysedRows = 1000

// FinishInserts follows the return of deleted rows, and sets the table's sequences past them. It renews the statistics
// of a table that has more than doubled: if they say that it is empty, all its indexes seem equally good.
func (t *Table) FinishInserts(ctx context.Context, tx *pgx.Conn, rows int64) error {
	if rows == 0 {
		return nil
	}

	if hasGrown := rows > max(t.EstimatedRows, minAnalysedRows); hasGrown && t.IsOwned {
		err := connect.ExecScript(ctx, tx,
			"SET LOCAL client_min_messages TO error",
			connect.MarkOwnQuery("ANALYZE (SKIP_LOCKED) "+t.Name),
			"SET LOCAL client_min_messages TO DEFAULT")
		if err != nil {
			return err
		}
	}
	return AdvanceSequences(ctx, tx, t.Name)
}
