// Package explain shows the plan of a statement without running the statement, or any code of the database's users, and
// remarks on what makes it slow. Read explain.go first.
package explain

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/ask"
)

// Explainer plans statements over the connections of a Reader.
type Explainer struct {
	reader *postgres.Reader
}

func New(reader *postgres.Reader) *Explainer { return &Explainer{reader: reader} }

// Report is the plan of a statement, or the reason why there is none.
type Report struct {
	postgres.ReportHeader
	GivenAsSQL  bool             // the statement was typed as SQL, and not named by its id
	Matches     []StatementMatch // statements with this id; several if a shortened id is ambiguous
	Fault       *ops.Error       // why there is no plan
	AsOwner     bool             // planned over migrate_url, whose role may read the tables; the plan is for any values
	Plan        *PlanNode        // nil if there is a Fault
	PlanContext PlanContext

	hasPolicies   bool // the plan includes the row policies of the role that runs the statement
	offset        pageOffset
	unusedIndexes []string // the SQL of indexes that the planner has not used in a trial
}

// StatementMatch is a statement that pg_stat_statements has counted.
type StatementMatch struct {
	ID        int64                        `json:"id"`
	Calls     int64                        `json:"calls"`
	TotalTime postgres.MillisecondDuration `json:"ms"`
	Rows      int64                        `json:"rows"`
	Blocks    int64                        `json:"blocks"` // that all calls have read, from the cache or not
	JITTime   postgres.MillisecondDuration `json:"jit"`    // part of TotalTime that JIT compilation took; 0 before PostgreSQL 15
	IsDbbots  bool                         `json:"own"`    // a statement of dbbot itself
	Query     postgres.NormalizedSQL       `json:"-"`
}

func (s StatementMatch) MeanTime() ops.Duration {
	return ops.Duration(s.TotalTime) / ops.Duration(max(s.Calls, 1))
}

// The limits from which a statement reads too much. An index finds a row in three or four blocks, and a hundred blocks
// take about a millisecond.
const (
	minCostlyBlocksPerCall = 100
	minCostlyBlocksPerRow  = 5
)

func (s StatementMatch) BlocksPerCall() float64 { return float64(s.Blocks) / float64(max(s.Calls, 1)) }

func (s StatementMatch) RowsPerCall() float64 { return float64(s.Rows) / float64(max(s.Calls, 1)) }

// ReadsFarMoreThanItReturns judges by the calls that PostgreSQL has counted. Without these, it returns false.
func (r Report) ReadsFarMoreThanItReturns() bool {
	return len(r.Matches) == 1 && r.Matches[0].BlocksPerCall() >= max(minCostlyBlocksPerCall, minCostlyBlocksPerRow*r.Matches[0].RowsPerCall())
}

// IsMeasuredAsCheap reports whether PostgreSQL has counted calls, and these have read little.
func (r Report) IsMeasuredAsCheap() bool {
	return len(r.Matches) == 1 && r.Matches[0].BlocksPerCall() < minCostlyBlocksPerCall
}

// statementMatchText is a StatementMatch with the text that the server has.
type statementMatchText struct {
	StatementMatch
	Text          string `json:"text"` // may contain values, so it is never shown
	SearchPathSQL string `json:"path"` // the statement that sets the search path of the role that runs it
	RoleOID       string `json:"role"`

	UsesTempTables bool `json:"temporary"`
}

// statementIDPattern matches a queryid as PostgreSQL writes it, or the beginning of its hexadecimal digits.
var statementIDPattern = lazyregexp.New(`^(-?[0-9]{1,20}|[0-9a-f]{4,16})$`)

// Explain plans a statement. sqlOrStatementID is SQL that somebody typed, or the id of a statement from pg_stat_statements or
// pg_stat_activity, which ShortStatementID may have shortened. Explain never runs the statement, for three reasons: parsePlannable
// writes the SQL anew from the parse tree, the plan is only made if PlanContext.UserCode is empty, and the transaction cannot
// write. Explain never fails, and never takes longer than ctx.
func (e *Explainer) Explain(ctx context.Context, databaseName, sqlOrStatementID string) (report Report) {
	if postgres.NormalizedSQL(sqlOrStatementID).IsPlannable() {
		return e.explainGivenSQL(ctx, databaseName, sqlOrStatementID)
	}
	sqlOrStatementID = strings.ToLower(sqlOrStatementID)
	if !statementIDPattern.MatchString(sqlOrStatementID) {
		report.Target = ops.Target{Database: databaseName}
		report.Fault = &ops.Error{
			Message: "“" + ops.PrintableName(sqlOrStatementID) + "” is not a statement id.",
			Hint:    "/db slow lists statements with their ids.",
		}
		return report
	}
	var matches postgres.Reading[[]statementMatchText]
	report.ReportHeader = e.reader.RunQueries(ctx, databaseName, postgres.QueryInto("statement", &matches).WithArgs(sqlOrStatementID))
	report.Fault = cmp.Or(report.Down, matches.Fault)
	if report.Fault != nil {
		return report
	}
	for _, m := range matches.Value {
		m.Query = postgres.NormalizeSQL(m.Text)
		report.Matches = append(report.Matches, m.StatementMatch)
	}
	if len(report.Matches) != 1 {
		return report
	}
	p, fault := parsePlannable(matches.Value[0].Text)
	if fault != nil {
		report.Fault = fault
		return report
	}
	p.searchPathSQL, p.roleOID = matches.Value[0].SearchPathSQL, matches.Value[0].RoleOID
	report.planAsReaderOrOwner(ctx, e.reader, p)
	return report
}

func (e *Explainer) explainGivenSQL(ctx context.Context, name, sql string) (report Report) {
	report.GivenAsSQL = true
	report.ReportHeader = e.reader.RunQueries(ctx, name)
	if report.Down != nil {
		report.Fault = report.Down
		return report
	}
	p, fault := parsePlannable(sql)
	if fault != nil {
		if fault.Cause != nil {
			fault.Message = "PostgreSQL's parser rejects it: " + ops.RedactedExcerpt(fault.Cause.Error())
			fault.Hint = "Type one statement, as in psql."
		}
		report.Fault = fault
		return report
	}
	report.planAsReaderOrOwner(ctx, e.reader, p)
	return report
}

// planAsReaderOrOwner plans a statement as the role of url. If that role may not read all rows, it tries the role of
// migrate_url.
func (r *Report) planAsReaderOrOwner(ctx context.Context, reader *postgres.Reader, p plannableStatement) {
	r.offset = p.offset
	r.planStatement(ctx, reader, ask.AsReader, p)
	if !r.hasFailedWith(pgerrcode.InsufficientPrivilege) && !r.PlanContext.isFiltered() {
		return
	}
	if _, conns, fault := reader.FindDatabase(r.Target.Database); fault != nil || conns.Owner == nil {
		return
	}

	r.AsOwner, r.Plan, r.unusedIndexes = true, nil, nil
	p, r.Fault = p.replaceConstants()
	if r.Fault == nil {
		r.planStatement(ctx, reader, ask.AsOwner, p)
	}
	if r.HidesRowCounts() && r.Plan != nil {
		r.Plan.VisitNodes(func(node, _ *PlanNode) { node.Rows, node.TotalCost, node.Width = 0, 0, 0 })
	}
}

// HidesRowCounts reports whether the plan is shown without numbers of rows. These numbers could tell the person who typed the
// statement about tables that dbbot's reading role may not read, for example how many rows have no value in a column.
func (r *Report) HidesRowCounts() bool { return r.AsOwner && r.GivenAsSQL }

// maxTypeGuesses limits how many parameters without a known type are cast to text, one after another.
const maxTypeGuesses = 8

// planStatement makes the plan. A client may use another search path than its role's default one. If a table is not found,
// planStatement tries again with the schema that has it.
func (r *Report) planStatement(ctx context.Context, reader *postgres.Reader, role ask.Role, p plannableStatement) {
	r.planOnSearchPath(ctx, reader, role, p)
	if r.LacksTable() && r.PlanContext.SearchPathSQL != "" {
		p.searchPathSQL = r.PlanContext.SearchPathSQL
		r.planOnSearchPath(ctx, reader, role, p)
	}
}

func (r *Report) planOnSearchPath(ctx context.Context, reader *postgres.Reader, role ask.Role, p plannableStatement) {
	var planContext postgres.Reading[PlanContext]
	contextQuery := p.buildContextQuery(&planContext)
	header := reader.RunQueriesAs(ctx, r.Target.Database, role, contextQuery)
	r.Took += header.Took
	r.Fault = cmp.Or(header.Down, planContext.Fault)
	if r.Fault != nil {
		return
	}
	r.PlanContext = planContext.Value
	if p.searchPathSQL == "" && r.PlanContext.SearchPathSQL != "" { // typed SQL has no search path yet, and would fail
		p.searchPathSQL = r.PlanContext.SearchPathSQL
		r.planOnSearchPath(ctx, reader, role, p)
		return
	}
	if len(r.PlanContext.UserCode) > 0 {
		code := strings.Join(ops.Map(r.PlanContext.UserCode, ops.PrintableName), ", ")
		r.Fault = &ops.Error{
			Message: "To plan this statement, PostgreSQL might run code of this database: " + code +
				". dbbot runs no such code, so there is no plan.",
		}
		if r.PlanContext.isFiltered() {
			r.Fault.Hint = "If a row policy calls it, dbbot needs a migrate_url whose role has BYPASSRLS."
		}
		return
	}
	if r.PlanContext.forbidsAllTables() { // the server would log its refusal
		refusal := &ops.Error{Cause: &pgconn.PgError{Code: pgerrcode.InsufficientPrivilege}}
		r.Fault = r.explainPlanError(refusal, header.Server.Value.User)
		return
	}
	if r.planUnderPolicies(ctx, reader, role, p) {
		return
	}

	for range maxTypeGuesses {
		var plan postgres.Reading[explainOutput]
		p.preparedName = "dbbot_plan_" + ops.NewReference()
		header = reader.RunQueriesAs(ctx, r.Target.Database, role,
			postgres.GeneratedQuery("plan", &plan, p.buildExplainStatements),
			postgres.GeneratedQuery("plan left", new(postgres.Reading[any]), p.deallocateStatements))
		r.Took += header.Took
		r.Fault = cmp.Or(header.Down, plan.Fault)
		if r.Fault == nil && len(plan.Value) == 1 {
			r.Plan = plan.Value[0].Plan
			r.tryIndexes(ctx, reader, role, p)
			return
		}
		parameter := findUntypedParameter(r.Fault)
		if parameter == "" {
			break
		}
		p = p.castParameterToText(parameter)
	}
	r.Fault = r.explainPlanError(r.Fault, header.Server.Value.User)
}

// findUntypedParameter returns the parameter, such as $1, whose type PostgreSQL could not determine. It returns an empty string
// for any other error.
func findUntypedParameter(err error) string {
	refusal, isRefusal := errors.AsType[*pgconn.PgError](err)
	if isRefusal && refusal.Code == pgerrcode.IndeterminateDatatype {
		return parameterPattern.FindString(refusal.Message)
	}
	return ""
}

func (r *Report) explainPlanError(fault *ops.Error, role string) *ops.Error {
	refusal, isRefusal := errors.AsType[*pgconn.PgError](fault)
	if !isRefusal {
		return fault
	}
	isSyntaxOrNameError := strings.HasPrefix(refusal.Code, "42") || strings.HasPrefix(refusal.Code, "3F")
	switch {
	case refusal.Code == pgerrcode.InsufficientPrivilege:
		return ops.NewError(ops.Words("no permission to read the tables of this statement"), r.grantReadSQL(role), fault.Cause)
	case refusal.Code == pgerrcode.LockNotAvailable:
		fault.Message = "another session locks a table of this statement. dbbot stopped waiting after " + ops.Duration(ask.LockTimeout).String()
		fault.Hint = "To see who: /db locks"
	case refusal.Code == pgerrcode.UndefinedColumn, refusal.Code == pgerrcode.UndefinedTable:
		fault.Message = "PostgreSQL cannot plan it: " + ops.RedactedExcerpt(refusal.Message)
		fault.Hint = "Check the name, and whether a migration is pending."
	case isSyntaxOrNameError, refusal.Code == pgerrcode.ObjectNotInPrerequisiteState, refusal.Code == pgerrcode.ReadOnlySQLTransaction:
		fault.Message = "PostgreSQL cannot plan it without its values: " + ops.RedactedExcerpt(refusal.Message)
		fault.Hint = "Run EXPLAIN yourself, with values instead of $1, $2 …"
	}
	return fault
}

// LacksColumn reports whether the statement names a column that does not exist.
func (r Report) LacksColumn() bool { return r.hasFailedWith(pgerrcode.UndefinedColumn) }

// LacksTable reports whether the statement names a table that does not exist.
func (r Report) LacksTable() bool { return r.hasFailedWith(pgerrcode.UndefinedTable) }

func (r Report) hasFailedWith(code string) bool {
	return r.Fault != nil && connect.SQLState(r.Fault) == code
}

func (r *Report) grantReadSQL(role string) ops.Text {
	var schemas, tables []string
	for _, t := range r.PlanContext.Tables {
		schema := postgres.PrintableIdent(t.Schema)
		if t.IsNamed && !t.MayUseSchema && !slices.Contains(schemas, schema) {
			schemas = append(schemas, schema)
		}
		if t.IsNamed && !t.MayRead {
			tables = append(tables, ops.PrintableName(t.SQL))
		}
	}
	var grants []string
	if len(schemas) > 0 {
		grants = append(grants, postgres.GrantUsageSQL(strings.Join(schemas, ", "), role))
	}
	if len(tables) > 0 {
		grants = append(grants, postgres.GrantSelectSQL(strings.Join(tables, ", "), role))
	}
	return ops.SQL(grants...)
}
