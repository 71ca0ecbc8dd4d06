package compare

import (
	"cmp"
	_ "embed"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/migrations/review/access"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/probe"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// addBrokenCalls adds a finding for each call. A lost result column is only a note if its function fails anyway.
func (r *Report) addBrokenCalls(brokenCalls []call, failures []probe.Failure) {
	for _, c := range brokenCalls {
		failsInBody := func(f probe.Failure) bool { return f.Function == c.function && f.Table == "" && f.IsCertain }

		finding := c.describeFailure()
		if c.lacksResultColumn() && slices.ContainsFunc(failures, failsInBody) {
			finding.Level = lint.Note
		}
		r.Findings = append(r.Findings, finding)
	}
}

// addBrokenCode adds one finding for failures with the same cause. It names what people do, if a statement has met the error.
// A function gets only one finding, because its errors often follow from each other.
func (r *Report) addBrokenCode(failures []probe.Failure, brokenCalls []call) {
	if ofTables := ops.Filter(failures, usesTable); len(ofTables) > 0 {
		failures = ofTables
	}
	first := failures[0]
	isKnown := func(f lint.Finding) bool {
		return f.Rule == lint.BrokenCodeRule && f.Name == first.Function && f.Name != ""
	}
	isExplained := slices.ContainsFunc(brokenCalls, func(c call) bool { return c.explains(first) })
	if isExplained || slices.ContainsFunc(r.Findings, isKnown) {
		return
	}

	f := lint.Finding{Rule: lint.BrokenCodeRule, Level: lint.Warning, Table: first.Table, Name: first.Function}
	forecast, name, message := "will fail", ops.PrintableName(first.Function), ops.RedactedExcerpt(first.Message)
	if !first.IsCertain {
		forecast, f.Why = "may fail", "It failed with made-up values."
	}

	switch {
	case first.Code == "":
		f.Message, f.Why = describeActions(failures)+" may do nothing: a trigger skips the row.", "PostgreSQL reports no error for that."
	case usesTable(first):
		f.Message = fmt.Sprintf("%s %s: %s.", describeActions(failures), forecast, cmp.Or(describeCause(first), message))
	case first.Table != "":
		f.Message = fmt.Sprintf("A trigger on %s has a statement that will fail: %s.", TableKey(first.Table), describeCause(first))
	default:
		f.Message = fmt.Sprintf("Calls of %s %s: %s.", name, forecast, message)
		if first.Command == probe.CommandPlan {
			f.Message = fmt.Sprintf("%s has a statement that will fail: %s.", name, message)
		}
		f.Plural = access.NewPlural(fmt.Sprintf("These functions %s (%s):", forecast, message), f.Why, first.Function)
	}
	r.Findings = append(r.Findings, f)
}

var (
	userActions  = map[string]string{"INSERT": "Sign-up", "UPDATE": "Updating a user's account", "DELETE": "Deleting a user"}
	tableActions = map[string]string{
		"SELECT": "Reads of ", "INSERT": "Inserts into ", "UPDATE": "Updates of ", "DELETE": "Deletes from ",
		probe.CommandReturning: "Inserts that return the new row of ",
	}
)

// describeActions names the failing statements in the terms of the application.
func describeActions(failures []probe.Failure) string {
	var tables, commands []string
	for _, f := range failures {
		if f.Table == probe.UsersTable {
			return userActions[f.Command]
		}
		tables = ops.AppendNew(tables, TableKey(f.Table).String())
		commands = ops.AppendNew(commands, f.Command)
	}

	if len(commands) > 1 {
		return "Writes to " + ops.JoinNames(tables, len(tables))
	}
	return tableActions[commands[0]] + ops.JoinNames(tables, len(tables))
}

var missingObject = lazyregexp.New(`^(?:function ([^(]+\(.*\))|(?:relation|type) "(.+)") does not exist$`)

// describeCause returns "" for an error outside functions. An object that a function misses often exists, but not on its
// search path.
func describeCause(f probe.Failure) string {
	name, message := ops.PrintableName(f.Function), strings.TrimSuffix(ops.RedactedExcerpt(f.Message), ".")
	missing := missingObject.FindStringSubmatch(message)
	switch {
	case f.Function == "":
		return ""
	case f.Code == pgerrcode.StatementTooComplex:
		return name + " is called in an endless recursion"
	case missing == nil:
		return "in " + name + ", " + message
	case missing[1] != "":
		return name + " calls " + missing[1] + ", which it cannot find"
	}
	return name + " uses " + missing[2] + ", which it cannot find"
}

// findOldNamesInTriggers returns the dropped and renamed columns that a trigger still names in a string, for example
// as a key of JSON. PostgreSQL raises no error for that. It omits a table whose trigger is known to fail.
func (t tablePair) findOldNamesInTriggers(known []lint.Finding) (findings []lint.Finding) {
	key := string(t.after.Key)
	isFailure := func(f lint.Finding) bool { return f.Rule == lint.BrokenCodeRule && f.Table == key }
	if slices.ContainsFunc(known, isFailure) {
		return nil
	}

	for _, old := range t.before.Columns {
		newName := t.findColumnAfter(old.Number).Name
		needsColumn := func(trigger catalog.Trigger) bool { return needsOldName(trigger, old.Name, newName) }
		if newName == old.Name || !slices.ContainsFunc(t.after.Triggers, needsColumn) {
			continue
		}

		name := ops.PrintableName(old.Name)
		f := lint.Finding{Rule: lint.BrokenCodeRule, Level: lint.Warning, Table: key, Name: old.Name}
		f.Message = fmt.Sprintf("A trigger on %s still names %s in a string.", t.after.Key, name)
		f.Why = "It may stop working without an error."
		findings = append(findings, f)
	}
	return findings
}

// needsOldName gets an empty new name for a dropped column. That only matters to code that reads its value.
func needsOldName(trigger catalog.Trigger, oldName, newName string) bool {
	_, arguments, _ := strings.Cut(trigger.Definition, " EXECUTE FUNCTION ")
	code := arguments + " " + sqltree.RemoveComments(trigger.FunctionSource)
	literal := ops.QuoteLiteral(oldName)

	switch {
	case !trigger.IsEnabled || !strings.Contains(code, literal):
		return false
	case newName != "":
		return !probe.HasWord(code, newName)
	}

	isRead, _ := regexp.MatchString(`(->>?|\?) ?`+regexp.QuoteMeta(literal), code)
	return isRead || strings.Contains(arguments, literal)
}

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
		Rule:    "function-dropped",
		Level:   lint.Warning,
		Name:    c.function,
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
	oldErr := before.outcome.err
	err := c.outcome.err
	if err == nil || (oldErr != nil && oldErr.Code == err.Code) {
		return false
	}
	return pgerrcode.IsSyntaxErrororAccessRuleViolation(err.Code) || err.Code == pgerrcode.InvalidSchemaName
}
