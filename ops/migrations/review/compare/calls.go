package compare

import (
	_ "embed"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/access"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/probe"
)

//go:embed calls.sql
var callsSQL string

// call is a statement with which code may call a function.
type call struct {
	function     string // without its schema
	sql          string
	isPositional bool // the same call with the names of the arguments is in the list too
	isFunction   bool // and no procedure
	outcome      outcome
}

func scanCall(row pgx.CollectableRow) (c call, err error) {
	err = row.Scan(&c.function, &c.isFunction, &c.sql, &c.isPositional)
	return c, err
}

func (s *Snapshot) callAttempts() (attempts []*attempt) {
	for i, c := range s.calls {
		attempts = append(attempts, &attempt{role: s.application.OwnerRole, sql: c.sql, outcome: &s.calls[i].outcome})
	}
	return attempts
}

// listFailingCalls returns those that worked before the migration, and fail after it. It expects the same calls in both
// lists.
func listFailingCalls(before, after []call) (failing []call) {
	for i, c := range after {
		if c.failsSince(before[i]) {
			failing = append(failing, c)
		}
	}
	return failing
}

// chooseBrokenCalls returns one call for each function. It prefers one that has more than a lost column of its result.
func chooseBrokenCalls(failing []call) []call {
	others := slices.DeleteFunc(slices.Clone(failing), call.lacksResultColumn)
	ordered := append(others, ops.Filter(failing, call.lacksResultColumn)...)
	byFunction := ops.GroupBy(ordered, func(c call) string { return c.function })
	return ops.Map(byFunction, func(calls []call) call { return calls[0] })
}

// wasPrepared reports whether the function still has the call's arguments and columns. PostgreSQL reads the body later.
func (c call) wasPrepared() bool { return len(c.outcome.resultTypes) > 0 }

func (c call) lacksResultColumn() bool {
	return c.outcome.err.Code == pgerrcode.UndefinedColumn && !c.wasPrepared()
}

// explains reports whether the finding of this broken call makes another one for the failure needless.
func (c call) explains(f probe.Failure) bool {
	if f.Table != "" || c.lacksResultColumn() {
		return false
	}

	hasSameBody := f.Function == c.function && c.wasPrepared()
	missesFunction := f.Code == pgerrcode.UndefinedFunction && probe.HasWord(f.Message, c.function)
	return hasSameBody || missesFunction
}

func (c call) describeFailure() lint.Finding {
	name := ops.PrintableName(c.function)
	f := lint.Finding{
		Rule: "function-dropped", Level: lint.Warning, Name: c.function,
		Message: "Calls of " + name + " fail after the migration.",
		Why:     "PostgreSQL says: " + strings.TrimSuffix(c.outcome.err.Message, ".") + ".",
		Plural:  access.NewPlural("After the migration, calls of these functions fail:", "", c.function),
	}
	if c.lacksResultColumn() {
		f.Message = "The result of " + name + " loses a column that code may read."
		f.Plural.Opening = "The results of these functions lose a column that code may read:"
	}
	return f
}

// listBrokenNamedCalls returns the functions that also fail for callers who name the arguments.
func listBrokenNamedCalls(failing []call) []string {
	named := ops.Filter(failing, func(c call) bool { return !c.isPositional })
	return ops.Map(named, func(c call) string { return c.function })
}

// findFunctionCallers returns the IDs of the recorded statements that name each dropped function. It returns nothing
// unless all statements are known. They do not include the calls of procedures.
func findFunctionCallers(workload Workload, failing []call) map[string][]int64 {
	if len(workload.listActiveRoles()) == 0 {
		return nil
	}

	callers := map[string][]int64{}
	for _, c := range failing {
		isDropped := c.outcome.err.Code == pgerrcode.UndefinedFunction && !c.wasPrepared()
		namesIt := func(s RecordedStatement) bool { return probe.HasWord(s.Text, c.function) }
		if isDropped && c.isFunction {
			naming := ops.Filter(workload.Statements, namesIt)
			callers[c.function] = ops.Map(naming, func(s RecordedStatement) int64 { return s.ID })
		}
	}
	return callers
}

func (c call) failsSince(before call) bool {
	oldErr, err := before.outcome.err, c.outcome.err
	if err == nil || oldErr != nil && oldErr.Code == err.Code {
		return false
	}
	return pgerrcode.IsSyntaxErrororAccessRuleViolation(err.Code) || err.Code == pgerrcode.InvalidSchemaName
}
