package reverse

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/catalog/ownership"
	"github.com/dbbot/dbbot/ops/postgres/connect"
	"github.com/dbbot/dbbot/ops/sql/script"
	"github.com/dbbot/dbbot/ops/tablerows"
)

// ProveOnRows runs a file and its reverse in a copy with rows, compares the rows, and rolls all that back. It returns
// a reverse that also saves the tables which the file's triggers and foreign keys write. settingsSQL gives the session
// the settings of a file. The message of an *ops.Error says why there is no reverse.
func ProveOnRows(ctx context.Context, conn *pgx.Conn, settingsSQL string, file File, r *Reverse) (*Reverse, error) {
	const maxAttempts = 2 // the first one finds all written tables
	for attempt := 1; ; attempt++ {
		err := runAndCompareRows(ctx, conn, settingsSQL, file.Script, r.clone())
		err = cmp.Or(err, connect.ExecScript(ctx, conn, "ROLLBACK"))

		unsaved, hasUnsaved := errors.AsType[*unsavedWriteError](err)
		if !hasUnsaved || attempt == maxAttempts {
			return r, err
		}
		if r, err = r.withWrittenTables(file, unsaved.tables); err != nil {
			return nil, err
		}
	}
}

// clone returns a reverse whose fields a run may set.
func (r *Reverse) clone() *Reverse {
	cloned := *r
	cloned.Tables = slices.Clone(r.Tables)
	cloned.Sequences = slices.Clone(r.Sequences)
	return &cloned
}

func (r *Reverse) withWrittenTables(file File, names []string) (*Reverse, error) {
	extended := r.clone()
	for _, name := range names {
		table := file.Before["TABLE "+name]
		if table == nil {
			return nil, newReason("It writes rows of %s, which dbbot cannot save.", describeName(name))
		}

		extended.Tables = slices.DeleteFunc(extended.Tables, func(t SavedTable) bool { return t.Name == name })
		if err := extended.addTable(file, table, true); err != nil {
			return nil, err
		}
	}
	extended.completeTables(file)
	return extended, nil
}

func runAndCompareRows(ctx context.Context, conn *pgx.Conn, settingsSQL string, file script.Script, r *Reverse) error {
	resetSQL := "RESET ROLE; RESET ALL; " + settingsSQL
	s := &saver{Reverse: r, table: tablerows.UndoTable{}}
	checksumsSQL := append([]string{connect.TransactionSettingsSQL(textSettings)}, r.listChecksumQueries()...)

	err := connect.ExecScript(ctx, conn, "BEGIN", resetSQL, "CREATE SCHEMA IF NOT EXISTS "+ownership.RecordSchema)
	if err != nil {
		return err
	}
	before, err := queryScript(ctx, conn, checksumsSQL)
	if err != nil {
		return err
	}
	if err := s.begin(ctx, conn); err != nil {
		return err
	}

	statements := []string{resetSQL}
	for _, statement := range file.Statements {
		if statement.Node.GetTransactionStmt() == nil {
			statements = append(statements, statement.Text+"\n") // it may end with a comment
		}
	}
	if err := connect.ExecScript(ctx, conn, append(statements, runDeferredSQL, resetSQL)...); err != nil {
		return &ops.Error{Message: "It failed on a copy of the rows.", Cause: err}
	}
	if err := s.finish(ctx, conn); err != nil {
		return err
	}
	if err := s.summarize(ctx, conn); err != nil {
		return err
	}

	if err := connect.ExecScript(ctx, conn, resetSQL, r.FormatSQL(Choices{}), runDeferredSQL); err != nil {
		return &ops.Error{Message: "Its reverse failed on a copy of the rows.", Cause: err}
	}
	after, err := queryScript(ctx, conn, checksumsSQL)
	for i, t := range r.Tables {
		if name := fmt.Sprint("checksum_", i); err == nil && before[name] != after[name] {
			return newReason("Its reverse did not return the values of %s in the rehearsal.", describeName(t.Name))
		}
	}
	return err
}

// runDeferredSQL runs the triggers and checks that would otherwise wait for the commit.
const runDeferredSQL = "SET CONSTRAINTS ALL IMMEDIATE"

func (r *Reverse) listChecksumQueries() (queries []string) {
	const checksumSQL = "SELECT (count(*), sum(hashtextextended(ROW(%s)::text, 0))) AS checksum_%d FROM ONLY %s t"
	for i, t := range r.Tables {
		columns := joinMapped(t.Columns, ", ", func(c SavedColumn) string { return "t." + c.Name })
		queries = append(queries, fmt.Sprintf(checksumSQL, columns, i, t.Name))
	}
	return queries
}
