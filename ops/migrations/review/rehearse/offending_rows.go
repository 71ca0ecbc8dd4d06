package rehearse

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/review/livefacts"
	"github.com/dbbot/dbbot/ops/migrations/rowcheck"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

const (
	// maxOffendingKeys limits the keys of offending rows that people see.
	maxOffendingKeys = 10
	// offendingRowsTimeout limits the search for these rows, because the card shows the failure only afterwards.
	offendingRowsTimeout = 2 * time.Minute
)

// OffendingRows are the rows because of which PostgreSQL refused a statement.
type OffendingRows struct {
	Table         string // as people write it
	Count         int64
	MayBeMore     bool     // the search has stopped after Count rows
	Keys          []string // of the first rows; empty without a primary key
	AreKeysOpaque bool     // the keys are numbers or UUIDs, which say nothing about people
	RepairSQL     string   // corrects the rows, with unknownValue for a value that people must choose; may be empty
	// IsRepairInFile means that earlier statements of the plan use the table. RepairSQL then belongs directly before the failed statement.
	IsRepairInFile bool
}

// findOffendingRows returns nil if the statement failed for another reason than some rows. The linter knows a query for most kinds of conflict.
// For the others, PostgreSQL runs the statement on parts of the table.
func (s *scratchCopy) findOffendingRows(ctx context.Context, steps []lint.ParsedStep, f Failure) *OffendingRows {
	step := steps[f.Step]
	if f.Statement < 0 || f.Statement >= len(step.Script.Statements) || !canBeCausedByRows(f.Code) {
		return nil
	}
	if err := s.repeatRolledBackStatements(ctx, step.Script, f.Statement); err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, offendingRowsTimeout)
	defer cancel()
	failed, earlier := step, step
	failed.Script.Statements, failed.Step.AppliedStatements = step.Script.Statements[f.Statement:f.Statement+1], 0
	earlier.Script.Statements = step.Script.Statements[:f.Statement]
	found := s.queryOffendingRows(ctx, failed, f)
	if probed := s.probeOffendingRows(ctx, failed.Script.Statements[0].Node); probed.Count > found.Count {
		found = probed
	}
	if found.Count == 0 {
		return nil
	}
	_, name := schema.SplitKey(found.Table)
	usedEarlier := lint.MentionedRelations(append(slices.Clone(steps[:f.Step]), earlier))
	found.IsRepairInFile = slices.Contains(usedEarlier, name)
	found.Table = ops.PrintableName(strings.TrimPrefix(found.Table, "public."))
	return &found
}

// canBeCausedByRows reports whether an SQLSTATE is a data exception, a violated constraint, or an exception of a function.
func canBeCausedByRows(code string) bool {
	return strings.HasPrefix(code, "22") || strings.HasPrefix(code, "23") || strings.HasPrefix(code, "P0")
}

// repeatRolledBackStatements gives the copy the state that the failed statement has seen.
func (s *scratchCopy) repeatRolledBackStatements(ctx context.Context, file script.Script, failedStatement int) error {
	if s.conn.PgConn().TxStatus() == 'I' {
		return nil
	}
	first := 0
	for file.Mode != script.InTransaction && file.AtomicGroupEnd(first) <= failedStatement {
		first = file.AtomicGroupEnd(first)
	}
	texts := ops.Map(file.Statements[first:failedStatement], func(s script.Statement) string { return s.Text })
	runner := fileRunner{lockTracer: &lockTracer{conn: s.conn}}
	for _, sql := range slices.Concat([]string{"ROLLBACK", "BEGIN"}, texts) {
		if err := runner.exec(ctx, sql); err != nil {
			return err
		}
	}
	return runner.commitUnlessShared(ctx)
}

// queryOffendingRows runs the linter's queries for a step with one statement. The result is empty if none of them finds a row.
func (s *scratchCopy) queryOffendingRows(ctx context.Context, step lint.ParsedStep, f Failure) OffendingRows {
	c, err := apply.Open(ctx, s.job.options.readerOptions(s.login.URL, "rehearsal_url"))
	if err != nil {
		return OffendingRows{}
	}
	defer c.Close()
	facts, err := livefacts.NewReader(c).ReadFacts(ctx, lint.MentionedRelations([]lint.ParsedStep{step}))
	if err != nil {
		return OffendingRows{}
	}
	for _, requirement := range lint.ListRowRequirements(step, facts) {
		isOtherColumn := f.columnName != "" && len(requirement.Columns) > 0 && !slices.Contains(requirement.Columns, f.columnName)
		if requirement.Code != f.Code || isOtherColumn {
			continue
		}
		table, err := s.readKeyedTable(ctx, sqltree.TableSQL(schema.SplitKey(requirement.Table)))
		if err != nil {
			continue
		}
		query := requirement.OffendingRowsSQL
		// The linter counts duplicates and missing references by value: SELECT a, b, count(*) FROM … GROUP BY a, b.
		if values, rest, isGrouped := strings.Cut(strings.TrimPrefix(query, "SELECT "), ", count(*) FROM "); isGrouped {
			query = fmt.Sprintf("SELECT * FROM %s WHERE (%s) IN (SELECT %[2]s FROM %s)", table.sql, values, rest)
		}
		rows, err := s.readOffendingRows(ctx, table, query)
		if err == nil && rows.Count > 0 {
			_, condition, _ := strings.Cut(query, " WHERE ")
			rows.RepairSQL = rows.buildRepairSQL(table, condition, requirement, facts.Tables[requirement.Table])
			return rows
		}
	}
	return OffendingRows{}
}

// keyedTable is a table of the copy with its primary key.
type keyedTable struct {
	key           string   // "public.orders"
	sql           string   // its name, with the schema only if the search path needs it
	keyColumns    []string // quoted; empty without a primary key
	areKeysOpaque bool
}

const keyedTableSQL = `SELECT n.nspname || '.' || c.relname, c.oid::regclass::text, coalesce(k.columns, '{}'), coalesce(k.are_opaque, false)
	FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace, LATERAL (
		SELECT array_agg(quote_ident(a.attname) ORDER BY k.place) AS columns,
			bool_and(a.atttypid IN ('int2'::regtype, 'int4'::regtype, 'int8'::regtype, 'uuid'::regtype)) AS are_opaque
		FROM pg_catalog.pg_index i, unnest(i.indkey) WITH ORDINALITY k(number, place), pg_catalog.pg_attribute a
		WHERE i.indrelid = c.oid AND i.indisprimary AND k.place <= i.indnkeyatts AND a.attrelid = c.oid AND a.attnum = k.number) k
	WHERE c.oid = $1::text::regclass`

func (s *scratchCopy) readKeyedTable(ctx context.Context, nameSQL string) (t keyedTable, err error) {
	err = s.conn.QueryRow(ctx, keyedTableSQL, nameSQL).Scan(&t.key, &t.sql, &t.keyColumns, &t.areKeysOpaque)
	return t, err
}

// readOffendingRows counts the rows of a query, and reads their first keys.
func (s *scratchCopy) readOffendingRows(ctx context.Context, table keyedTable, query string) (OffendingRows, error) {
	rows := OffendingRows{Table: table.key, AreKeysOpaque: table.areKeysOpaque}
	err := s.conn.QueryRow(ctx, "SELECT count(*) FROM ("+query+") r").Scan(&rows.Count)
	if err != nil || len(table.keyColumns) == 0 {
		return rows, err
	}
	keysSQL := fmt.Sprintf("SELECT array_agg(k) FROM (SELECT concat_ws(', ', %s) AS k FROM (%s) r ORDER BY %[1]s LIMIT %[3]d) k",
		strings.Join(table.keyColumns, ", "), query, maxOffendingKeys)
	_ = s.conn.QueryRow(ctx, keysSQL).Scan(&rows.Keys) // some queries of the linter lack the keys
	if len(table.keyColumns) > 1 {                     // a list must show where each key ends
		rows.Keys = ops.Map(rows.Keys, func(key string) string { return "(" + key + ")" })
	}
	return rows, nil
}

// unknownValue stands for a value that only people know.
const unknownValue = "…"

// buildRepairSQL returns the statement that makes the rows meet a requirement. condition is SQL that is true for them,
// or empty. The result is empty if the wrong columns are unknown, or if no condition selects the rows.
func (o OffendingRows) buildRepairSQL(
	table keyedTable, condition string, requirement rowcheck.Requirement, facts schema.Table,
) string {
	if keys := o.keysConditionSQL(table); keys != "" {
		condition = keys
	}
	if condition == "" || len(requirement.Columns) == 0 {
		return ""
	}
	if requirement.CascadesDeletes {
		return "DELETE FROM " + table.sql + " WHERE " + condition + ";"
	}
	assignments := ops.Map(requirement.Columns, func(name string) string {
		column, _ := facts.Column(name)
		value := unknownValue
		switch {
		case requirement.Code == pgerrcode.NotNullViolation && column.HasDefault:
			value = "DEFAULT"
		case requirement.Code == pgerrcode.ForeignKeyViolation && !column.NotNull:
			value = "NULL"
		}
		return sqltree.QuoteIdentifier(name) + " = " + value
	})
	return fmt.Sprintf("UPDATE %s SET %s WHERE %s;", table.sql, strings.Join(assignments, ", "), condition)
}

// keysConditionSQL selects the rows by their keys. It is empty if there are many, or if the keys may say something
// about people.
func (o OffendingRows) keysConditionSQL(table keyedTable) string {
	hasAllKeys := int64(len(o.Keys)) == o.Count && !o.MayBeMore
	if len(table.keyColumns) != 1 || !o.AreKeysOpaque || !hasAllKeys {
		return ""
	}
	values := ops.Map(o.Keys, func(key string) string {
		isNumber := strings.Trim(key, "-0123456789") == "" && len(key) < 36
		if isNumber {
			return key
		}
		return ops.QuoteLiteral(key)
	})
	return table.keyColumns[0] + " IN (" + strings.Join(values, ", ") + ")"
}
