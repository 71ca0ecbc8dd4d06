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

func (s *Snapshot) callAttempts() (attempts []attempt) {
	for i, c := range s.calls {
		attempts = append(attempts, attempt{role: s.application.OwnerRole, sql: c.sql, outcome: &s.calls[i].outcome})
	}
	return attempts
}

// listBrokenCalls returns one call for each function of which a call worked before the migration, and fails after it.
// It expects the same calls in both lists.
func listBrokenCalls(before, after []call) (broken []call) {
	var failing, lackingColumn []call
	for i, c := range after {
		switch {
		case !c.failsSince(before[i]):
		case c.lacksResultColumn():
			lackingColumn = append(lackingColumn, c)
		default:
			failing = append(failing, c)
		}
	}

	for _, c := range slices.Concat(failing, lackingColumn) {
		if !slices.ContainsFunc(broken, func(other call) bool { return other.function == c.function }) {
			broken = append(broken, c)
		}
	}
	return broken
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
func listBrokenNamedCalls(before, after []call) (functions []string) {
	for i, c := range after {
		if !c.isPositional && c.failsSince(before[i]) {
			functions = append(functions, c.function)
		}
	}
	return functions
}

// findFunctionCallers returns the IDs of the recorded statements that name each dropped function. It returns nothing
// unless all statements are known. They do not include the calls of procedures.
func findFunctionCallers(workload Workload, before, after []call) map[string][]int64 {
	if len(workload.listActiveRoles()) == 0 {
		return nil
	}

	callers := map[string][]int64{}
	for i, c := range after {
		if !c.failsSince(before[i]) || !c.isFunction {
			continue
		}

		isDropped := c.outcome.err.Code == pgerrcode.UndefinedFunction && !c.wasPrepared()
		namesIt := func(s RecordedStatement) bool { return probe.HasWord(s.Text, c.function) }
		if isDropped {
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
