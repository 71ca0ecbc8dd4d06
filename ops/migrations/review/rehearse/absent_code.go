package rehearse

import (
	"context"
	_ "embed"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/probe"
	"github.com/dbbot/dbbot/ops/migrations/review/standin"
	"github.com/dbbot/dbbot/ops/migrations/snapshot"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

//go:embed gaps.sql
var gapsSQL string

// queueGaps reads the code of the objects that the copied schema lacks. The batch is for the real database.
func (m *missingObjects) queueGaps(batch *pgx.Batch, real *realDatabase, copied snapshot.Schema) {
	_, lost, _ := snapshot.Compare(real.schema, copied)
	lost = slices.DeleteFunc(lost, func(o snapshot.Object) bool { return o.Kind == "extension" })

	keys := append(ops.Map(lost, snapshot.Object.Key), m.defaults...)
	if len(keys) > 0 {
		queueStructs(batch, &m.gaps, gapsSQL, keys, real.providerSchemas)
	}
}

// findGapInWrite returns a missing trigger, rule or default that might have made the refused row valid.
func (f *Failure) findGapInWrite(gaps []probe.Gap) (_ probe.Gap, isFound bool) {
	if !f.isOfWrite || !pgerrcode.IsIntegrityConstraintViolation(f.Code) {
		return probe.Gap{}, false
	}

	return ops.Find(gaps, func(g probe.Gap) bool {
		changesRows := g.Kind == "trigger" || g.Kind == "rule" || g.Kind == "default"
		return changesRows && g.Table == f.serverError.TableName
	})
}

func mayWriteRows(s script.Statement) bool {
	return sqltree.UsesPlanner(s.Node) || s.Node.GetDoStmt() != nil || s.Node.GetCallStmt() != nil
}

// functionsOfWriteSQL is like storedFunctionsSQL, but only the BEFORE triggers of the table $1 count as users.
const functionsOfWriteSQL = `SELECT proname::text, concat(prosrc, pg_get_function_sqlbody(oid)),
		oid IN (SELECT tgfoid FROM pg_trigger JOIN pg_class c ON c.oid = tgrelid WHERE relname = $1 AND tgtype & 2 > 0)
	FROM pg_proc WHERE oid >= 16384 AND probin IS NULL`

// findAbsentData records whether the failed code reads responses, jobs or secrets, which no copy has.
func (f *fileRunner) findAbsentData(ctx context.Context, step lint.ParsedStep, failure *Failure) error {
	statements := step.Script.Statements
	hasExtensions := len(f.replacedExtensions) > 0 || f.hasChangedStandIns
	if !hasExtensions || !failure.isOfWrite || !failure.mayComeFromValue() {
		return nil
	}

	if err := f.exec(ctx, "ROLLBACK"); err != nil {
		return err
	}

	var functions []storedFunction
	var batch pgx.Batch
	batch.Queue(connect.CatalogSettingsSQL)
	queueStructs(&batch, &functions, functionsOfWriteSQL, failure.serverError.TableName)
	if err := f.conn.SendBatch(ctx, &batch).Close(); err != nil {
		return err
	}

	for _, s := range statements[:failure.Statement] { // the rollback has removed their functions
		if created := s.Node.GetCreateFunctionStmt(); created != nil {
			name := sqltree.UnqualifiedName(created.GetFuncname())
			functions = append(functions, storedFunction{Name: name, Body: script.FunctionBody(s.Node)})
		}
	}

	code := sqltree.RemoveComments(removeCommentsFromBody(statements[failure.Statement]))
	reachable := listReachableCode(code+"\n"+failure.serverError.Where, functions)
	failure.absentData = standin.DescribeAbsentData(strings.Join(reachable, "\n"))
	return nil
}

func (f *Failure) mayComeFromValue() bool {
	isRaised := f.serverError != nil && f.serverError.Routine == "exec_stmt_raise"
	isRefusedValue := pgerrcode.IsDataException(f.Code) || pgerrcode.IsIntegrityConstraintViolation(f.Code)
	return isRaised || isRefusedValue || pgerrcode.IsPLpgSQLError(f.Code)
}
