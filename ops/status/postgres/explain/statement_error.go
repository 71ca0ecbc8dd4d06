package explain

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5/pgconn"
	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/sideeffects"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/ask"
)

// statementTrial is a statement of the application that PostgreSQL prepares and plans, but never runs.
type statementTrial struct {
	plannableStatement
	reader   *postgres.Reader
	database string
	role     ask.Role

	usesTempTables bool
	setRoleSQL     string // empty if dbbot may not act as the application's role
	context        PlanContext
}

// CheckStatement asks PostgreSQL whether it refuses a statement of pg_stat_statements. It is as safe as Explain. An
// error means that dbbot could not ask.
func (e *Explainer) CheckStatement(ctx context.Context, database string, id int64) (postgres.StatementCheck, error) {
	var matches postgres.Reading[[]statementMatchText]
	query := postgres.QueryInto("statement", &matches).WithArgs(strconv.FormatInt(id, 10))
	header := e.reader.RunQueries(ctx, database, query)
	if fault := cmp.Or(header.Down, matches.Fault); fault != nil {
		return postgres.StatementCheck{}, fault
	}

	match, _ := ops.Find(matches.Value, func(m statementMatchText) bool { return m.ID == id })
	check := postgres.StatementCheck{Query: postgres.NormalizeSQL(match.Text)}
	if match.IsDbbots || !check.Query.IsPlannable() {
		return postgres.StatementCheck{}, nil
	}

	trial, isPossible := e.newTrial(database, match)
	if !isPossible {
		return check, nil
	}

	var err error
	check.Error, err = trial.findError(ctx)
	return check, err
}

// newTrial removes all constants, because PostgreSQL may run the checks of a domain to read one.
func (e *Explainer) newTrial(database string, match statementMatchText) (_ *statementTrial, isPossible bool) {
	statement, fault := parsePlannable(sqltree.RepairRecordedSyntax(match.Text))
	if fault != nil {
		return nil, false
	}

	statement.searchPathSQL, statement.roleOID = match.SearchPathSQL, match.RoleOID
	statement, fault = statement.replaceConstants()
	if fault != nil {
		return nil, false
	}

	trial := &statementTrial{
		plannableStatement: statement, reader: e.reader, database: database, role: ask.AsReader,
		usesTempTables: match.UsesTempTables,
	}
	if _, conns, fault := e.reader.FindDatabase(database); fault == nil && conns.Owner != nil {
		trial.role = ask.AsOwner
	}
	return trial, true
}

// findError returns an empty message unless the application must get the same error.
func (st *statementTrial) findError(ctx context.Context) (message string, _ error) {
	var setRole postgres.Reading[string]
	if fault := st.runQuery(ctx, postgres.QueryInto("set_role", &setRole).WithArgs(st.roleOID)); fault != nil {
		return "", fault
	}
	if setRole.Fault != nil {
		return "", setRole.Fault
	}
	st.setRoleSQL = setRole.Value

	if fault := st.readContext(ctx); fault != nil {
		return "", fault
	}

	fault := st.prepareAndPlan(ctx)
	if fault == nil {
		return "", nil
	}

	refusal, isRefusal := errors.AsType[*pgconn.PgError](fault)
	switch {
	case !isRefusal, refusal.Code == pgerrcode.LockNotAvailable, refusal.Code == pgerrcode.QueryCanceled:
		return "", fault
	case st.isErrorOfApplication(refusal):
		return ops.RedactedExcerpt(refusal.Message), nil
	case refusal.Code == pgerrcode.UndefinedFunction && refusal.Routine == "ParseFuncOrColumn":
		return st.confirmMissingFunction(ctx, refusal)
	}
	return "", nil
}

// confirmMissingFunction returns the message only if neither the types of the values nor the search path can cause it.
func (st *statementTrial) confirmMissingFunction(ctx context.Context, refusal *pgconn.PgError) (string, error) {
	tree, err := pg.Parse(st.sql)
	if err != nil || st.usesTempTables {
		return "", nil
	}

	var names, argumentCounts []string
	sqltree.Walk(tree.GetStmts()[0].GetStmt(), func(n *pg.Node) {
		name := sqltree.UnqualifiedName(n.GetFuncCall().GetFuncname())
		if name != "" && strings.Contains(refusal.Message, name+"(") {
			names = append(names, name)
			argumentCounts = append(argumentCounts, strconv.Itoa(len(n.GetFuncCall().GetArgs())))
		}
	})

	var isMissing postgres.Reading[bool]
	down := st.runQuery(ctx, postgres.QueryInto("missing_function", &isMissing).WithListArgs(names, argumentCounts))
	if fault := cmp.Or(down, isMissing.Fault); fault != nil {
		return "", fault
	}
	if !isMissing.Value {
		return "", nil
	}
	return ops.RedactedExcerpt(refusal.Message), nil
}

func (st *statementTrial) runQuery(ctx context.Context, queries ...postgres.Query) (down *ops.Error) {
	return st.reader.RunQueriesAs(ctx, st.database, st.role, queries...).Down
}

// actAsApplication puts the change of the role before statements. It lasts until the end of their query.
func (st *statementTrial) actAsApplication(statements ...string) []string {
	if st.setRoleSQL == "" {
		return statements
	}
	return append([]string{st.setRoleSQL}, statements...)
}

func (st *statementTrial) readContext(ctx context.Context) *ops.Error {
	var reading postgres.Reading[PlanContext]
	query := st.buildContextQuery(&reading, st.actAsApplication()...)
	down := st.runQuery(ctx, query)

	st.context = reading.Value
	return cmp.Or(down, reading.Fault)
}

// buildContextQuery reads the tables of a statement, and the code that its plan might run.
func (p plannableStatement) buildContextQuery(into *postgres.Reading[PlanContext], preludes ...string) postgres.Query {
	const safePathSQL = "SET LOCAL search_path TO pg_catalog, pg_temp"

	return postgres.QueryInto("reach", into).
		WithListArgs(p.names, p.calledNames, p.qualifiedNames).
		WithArgs(strconv.FormatBool(p.writes), p.roleOID).
		WithPreludes(append(preludes, p.searchPathSQL, sideeffects.SaveSearchPathSQL, safePathSQL)...)
}

// prepareAndPlan only prepares a statement whose plan might run code of the database's users.
func (st *statementTrial) prepareAndPlan(ctx context.Context) (fault *ops.Error) {
	for range maxTypeGuesses {
		st.preparedName = "dbbot_plan_" + ops.NewReference()
		statements := st.buildExplainStatements(0)
		if len(st.context.UserCode) > 0 {
			statements[len(statements)-1] = "SELECT '[]'"
		}

		var plan postgres.Reading[any]
		down := st.runQuery(ctx,
			postgres.GeneratedQuery("plan", &plan, func(int) []string { return st.actAsApplication(statements...) }),
			postgres.GeneratedQuery("plan left", new(postgres.Reading[any]), st.deallocateStatements))

		fault = cmp.Or(down, plan.Fault)
		if fault == nil {
			return nil
		}

		parameter := findUntypedParameter(fault)
		if parameter == "" {
			break
		}
		st.plannableStatement = st.castParameterToText(parameter)
	}
	return fault
}

// errorsOfAnySession do not depend on the role, or on the values and their types, which dbbot does not know.
var errorsOfAnySession = []string{pgerrcode.UndefinedColumn, pgerrcode.InvalidSchemaName}

func (st *statementTrial) isErrorOfApplication(refusal *pgconn.PgError) bool {
	if st.usesTempTables { // only the application's sessions see them
		return false
	}

	switch refusal.Code {
	case pgerrcode.UndefinedTable: // the application may have set another search path
		return st.context.SearchPathSQL == ""
	case pgerrcode.InsufficientPrivilege, pgerrcode.InvalidObjectDefinition: // the latter is a recursive policy
		return st.setRoleSQL != ""
	case pgerrcode.InvalidColumnReference:
		return refusal.Routine == "infer_arbiter_indexes" && !hasValuesInConflictTarget(st.sql)
	}
	return slices.Contains(errorsOfAnySession, refusal.Code)
}

// hasValuesInConflictTarget reports whether ON CONFLICT may fit its index only with the values that dbbot lacks.
func hasValuesInConflictTarget(sql string) (has bool) {
	tree, err := pg.Parse(sql)
	if err != nil {
		return true
	}

	isExpression := func(key *pg.Node) bool { return key.GetIndexElem().GetExpr() != nil }
	sqltree.Walk(tree.GetStmts()[0].GetStmt(), func(n *pg.Node) {
		target := n.GetInsertStmt().GetOnConflictClause().GetInfer()
		has = has || target.GetWhereClause() != nil || slices.ContainsFunc(target.GetIndexElems(), isExpression)
	})
	return has
}
