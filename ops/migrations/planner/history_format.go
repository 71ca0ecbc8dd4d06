package planner

import (
	"strings"
	"time"
)

// HistoryFormat is the SQL that reads a tool's history table, and writes it exactly as the tool does. All names of
// tables and schemas are quoted for SQL.
type HistoryFormat interface {
	DescribeTable(options ReadOptions) TableFormat

	// LockKeys returns the keys of the advisory locks that the tool holds while it migrates. table is not quoted.
	LockKeys(database string, table HistoryTable) []int64
	CreateTableSQL(schema, table string) string

	// StartCheck checks that the history is where the step begins, and locks that row until the end of the transaction.
	StartCheck(s HistoryStep) HistoryStatement
	// Start returns what the tool writes before a file, in the file's own transaction.
	Start(s HistoryStep) []HistoryStatement
	// VisibleStart returns what the tool writes before a file, in a transaction that is committed before the file runs.
	VisibleStart(s HistoryStep) []HistoryStatement
	// StartRemoval undoes VisibleStart, as if the file had never begun.
	StartRemoval(s HistoryStep) []HistoryStatement
	// UnfinishedRow locks the row that VisibleStart wrote, and checks that nobody has changed it.
	UnfinishedRow(s HistoryStep) HistoryStatement
	// Failure returns what the tool writes after a file that failed outside a transaction.
	Failure(s HistoryStep, reason string) []HistoryStatement
	// End returns what the tool writes after a file.
	End(s HistoryStep) []HistoryStatement

	// MarkApplied returns what marks a migration as applied without running it.
	MarkApplied(table string, m Migration) []HistoryStatement
	// MarkRolledBack returns what marks a migration as not applied. With StoresOnlyVersion that is impossible, and
	// callers set the version instead.
	MarkRolledBack(table string, m Migration) []HistoryStatement
}

// TableFormat says how to recognize and read one kind of table. In its SQL, {table} stands for that table, and {chosen}
// for a string with the quoted name of the tool's table.
type TableFormat struct {
	Columns         []string
	OptionalColumns []string // that only some versions have. In RowsSQL, a missing one is the NULL of the outer query
	ForeignColumns  []string // that only the table of another tool has
	RowsSQL         string   // an expression with all rows as a JSON array; NULL if there are none
}

// ReadOptions say how much of a history is read.
type ReadOptions struct {
	IsBrief         bool // without the checksums that the server must compute
	ReadsFailureLog bool
	StatementsOf    []string // the versions whose rows get their statements
}

type HistoryStep struct {
	Step
	Table string // the tool's table, quoted for SQL
	// UndoneFinishedAt is when the migration was applied that a down step undoes. StartCheck sets it, for tools that
	// have such a time.
	UndoneFinishedAt *time.Time
	// SkippedOperations are the indexes of the operations that had nothing to do.
	SkippedOperations []int
}

// HistoryStatement is one statement for a tool's history table. It is nothing to run if SQL is empty.
type HistoryStatement struct {
	SQL    string
	Args   []any
	Rows   RowCount   // how many rows must be affected; any other number means that somebody has changed the history
	Result *time.Time // receives the only value, which is JSON because a file may have any DateStyle; may be nil
}

// buildChange returns a single statement that may affect any number of rows.
func buildChange(sql string, args ...any) []HistoryStatement {
	return []HistoryStatement{{SQL: sql, Args: args}}
}

// RowCount is the number of rows that a HistoryStatement must affect.
type RowCount int

const (
	AnyRows RowCount = iota
	NoRow
	OneRow
)

func (r RowCount) Allows(n int64) bool {
	return r == AnyRows || r == NoRow && n == 0 || r == OneRow && n == 1
}

// noHistory writes nothing. Other formats embed it for what their tools do not write.
type noHistory struct{}

func (noHistory) LockKeys(string, HistoryTable) []int64               { return nil }
func (noHistory) CreateTableSQL(string, string) string                { return "" }
func (noHistory) StartCheck(HistoryStep) (none HistoryStatement)      { return none }
func (noHistory) Start(HistoryStep) []HistoryStatement                { return nil }
func (noHistory) VisibleStart(HistoryStep) []HistoryStatement         { return nil }
func (noHistory) StartRemoval(HistoryStep) []HistoryStatement         { return nil }
func (noHistory) UnfinishedRow(HistoryStep) (none HistoryStatement)   { return none }
func (noHistory) Failure(HistoryStep, string) []HistoryStatement      { return nil }
func (noHistory) End(HistoryStep) []HistoryStatement                  { return nil }
func (noHistory) MarkApplied(string, Migration) []HistoryStatement    { return nil }
func (noHistory) MarkRolledBack(string, Migration) []HistoryStatement { return nil }

func (noHistory) DescribeTable(ReadOptions) TableFormat { return TableFormat{RowsSQL: "NULL::json"} }

// lockHistoryTable keeps a tool without a lock of its own away until the end of the transaction. The first lock waits
// for a run that has recorded a migration. The second one makes a new run wait, which begins with reading the table.
// It also waits for pg_dump, so that dbbot soon goes on without it.
func lockHistoryTable(table string) []HistoryStatement {
	const lockSQL = `DO $lock$
DECLARE usual text := current_setting('lock_timeout');
BEGIN
  PERFORM set_config('lock_timeout', '300ms', true);
  LOCK TABLE TABLE_NAME IN ACCESS EXCLUSIVE MODE;
  PERFORM set_config('lock_timeout', usual, true);
EXCEPTION WHEN lock_not_available THEN NULL;
END $lock$`
	return []HistoryStatement{
		{SQL: "LOCK TABLE " + table + " IN SHARE ROW EXCLUSIVE MODE"},
		{SQL: strings.Replace(lockSQL, "TABLE_NAME", table, 1)},
	}
}
