package probe

import (
	"cmp"
	"slices"
	"strings"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/migrations/review/namegraph"
	"github.com/dbbot/dbbot/ops/migrations/review/standin"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/script"
)

// Failure is an error that the migration causes.
type Failure struct {
	Role          string
	Table         string // empty for a function that is no trigger
	Command       string
	Function      string // in which the error arose, without its schema; may be empty
	Code, Message string // of PostgreSQL; empty if a trigger skips the row
	IsCertain     bool   // it does not depend on the made-up values
	NeedsRows     bool
	NeedsLiveUse  bool // it only matters if the application sends such a statement
}

// probePair is the same statement before and after the migration.
type probePair struct {
	subject
	before, after result // before is zero if the caller could not send the statement
}

func (r result) hasWorked() bool { return r.Command != "" && r.Code == "" }

// ListNewFailures returns those that statements have met, and then those of planned bodies.
func (e *Examination) ListNewFailures(before *Examination) []Failure {
	var met, planned []Failure
	for _, s := range e.subjects {
		for _, r := range e.results[s] {
			if s.isBody {
				planned = append(planned, e.judgeBody(before, s, r)...)
			} else if !before.hasSkipped(s) {
				met = append(met, e.judgeStatement(before, probePair{s, before.findResult(s, r), r})...)
			}
		}
	}
	return append(met, planned...)
}

func (e *Examination) hasSkipped(s subject) bool {
	return e.results[s] == nil && slices.Contains(e.subjects, s)
}

// findResult returns the result of the same statement as in other.
func (e *Examination) findResult(s subject, other result) result {
	r, _ := ops.Find(e.results[s], func(r result) bool { return r.Command == other.Command && r.Variant == other.Variant })
	return r
}

func (c *Catalogue) findFunction(signature string) catalog.Function {
	f, _ := ops.Find(c.Functions, func(f catalog.Function) bool { return f.Signature == signature })
	return f
}

func (e *Examination) judgeBody(before *Examination, s subject, r result) []Failure {
	f := e.findFunction(s.signature)
	if slices.Contains(before.results[s], r) || !e.isBodyFault(f, r) {
		return nil
	}
	return []Failure{{Table: s.table, Command: CommandPlan, Function: f.Name, Code: r.Code, Message: r.Message, IsCertain: true}}
}

// judgeStatement returns at most one failure.
func (e *Examination) judgeStatement(before *Examination, p probePair) []Failure {
	r := p.after
	f := Failure{
		Role: p.Role, Table: p.table, Command: r.Command, Function: r.findFunctionName(), Code: r.Code, Message: r.Message,
		NeedsRows: !r.FailsInPlan, NeedsLiveUse: p.table == UsersTable && r.Command == "DELETE",
	}
	hadSameError := slices.ContainsFunc(before.results[p.subject], func(old result) bool {
		return old.Message == r.Message && (old.Command == r.Command || p.before.Command == "")
	})

	isReported := false
	switch {
	case r.Variant == "returning":
		worksOtherwise := e.findResult(p.subject, result{Command: "INSERT"}).reachesRow()
		isReported = worksOtherwise && before.couldReturnRow(p) && r.Code == pgerrcode.InsufficientPrivilege && !r.FailsInPlan
		f.Command, f.NeedsLiveUse = CommandReturning, true
	case r.Code == "":
		isReported = e.isRowSkipped(before, p)
	case e.isDeleteBlocked(p):
		isReported, f.NeedsLiveUse = true, true
	case hadSameError, r.isRaised(), r.Command == CommandCall && e.mayDependOnArguments(r):
	case e.isFault(r):
		isReported, f.IsCertain = true, true
	case r.Code == pgerrcode.InsufficientPrivilege:
		isReported, f.IsCertain = e.lacksNeededRight(before, p), r.FailsInPlan || r.Command == "SELECT"
		f.NeedsLiveUse = f.NeedsLiveUse || r.Command == CommandCall && !strings.Contains(e.findFunction(p.signature).Definition, "auth.uid()")
	case p.IsStranger && !p.before.hasWorked(): // a policy may refuse the row after its trigger
	case f.Function != "":
		isReported = e.failsWithAnyValues(p)
	case p.before.hasWorked():
		isReported = r.Command == "INSERT" && r.ChecksOnlyDefaults
		f.NeedsLiveUse = true
	}

	if !isReported {
		return nil
	}
	return []Failure{f}
}

// couldReturnRow is also true for a table without row security, where the probes ask for no row.
func (e *Examination) couldReturnRow(p probePair) bool {
	return p.before.reachesRow() || p.before.Command == "" && e.findRelation(p.table).OID != 0
}

// isFault reports whether an error depends neither on values nor on the caller's rights.
func (c *Catalogue) isFault(r result) bool {
	switch r.Code {
	case pgerrcode.InsufficientPrivilege, pgerrcode.UndefinedParameter, pgerrcode.DuplicateTable, pgerrcode.DuplicateObject,
		pgerrcode.DuplicateSchema, pgerrcode.DuplicateColumn, pgerrcode.DuplicateFunction:
		return false
	case pgerrcode.UndefinedObject: // otherwise it may be a setting
		return strings.HasPrefix(r.Message, "type ") || strings.HasPrefix(r.Message, "constraint ")
	case pgerrcode.UndefinedTable:
		return !c.isCreatedByFunction(r.Message)
	case pgerrcode.InvalidSchemaName, pgerrcode.StatementTooComplex, pgerrcode.FeatureNotSupported, pgerrcode.FunctionExecutedNoReturnStatement:
		return true
	}
	return strings.HasPrefix(r.Code, "42")
}

var (
	// functionFrame matches a function in the context of an error. The innermost one comes first.
	functionFrame    = lazyregexp.New(`(?m)^(?:compilation of )?(?:PL/pgSQL|SQL) function (?:(?:\w+|"[^"]+")\.)?"?([^"(]+)`)
	raiseFrame       = lazyregexp.New(`^.* (RAISE|ASSERT)\n`)
	dynamicSQL       = lazyregexp.New(`(?i)\bexecute\b`)
	insertByPosition = lazyregexp.New(`(?i)\binsert\s+into\s+[^\s(]+\s+(values|select)\b`)
	readOfTable      = lazyregexp.New(`(?is)\bselect\b[^;]*\bfrom\b`)
)

func (r result) findFunctionName() string { return FindFunctionName(r.Context) }

// FindFunctionName returns "" if the error arose outside the application's functions.
func FindFunctionName(errorContext string) string {
	found := functionFrame.FindStringSubmatch(errorContext)
	if found == nil || strings.HasPrefix(found[1], "dbbot_") {
		return ""
	}
	return found[1]
}

// isRaised reports whether a function refuses on purpose. It can choose any code for that.
func (r result) isRaised() bool { return raiseFrame.MatchString(r.Context) }

// mayDependOnArguments reports whether a call may have failed because it is not one that an application would make.
func (e *Examination) mayDependOnArguments(r result) bool {
	name := r.findFunctionName()
	return name == "" || r.Code == pgerrcode.FunctionExecutedNoReturnStatement ||
		strings.Contains(r.Message, "0000000") || dynamicSQL.MatchString(e.findSource(name))
}

// lacksNeededRight is true if the caller may send the statement, but may not do what its policies and functions then do.
func (e *Examination) lacksNeededRight(before *Examination, p probePair) bool {
	switch {
	case p.after.findFunctionName() == "" && !p.after.FailsInPlan: // a policy refuses the row
		return false
	case p.after.Command == CommandCall:
		return !p.IsStranger && p.Role != e.options.OwnerRole
	case p.before.Command != "":
		return p.before.Code != pgerrcode.InsufficientPrivilege || !p.before.FailsInPlan && p.after.FailsInPlan
	case p.IsStranger && !p.after.FailsInPlan:
		return false
	}

	// Default privileges give a new table to roles that are not meant to use it, such as anon.
	return !slices.ContainsFunc(e.subjects, func(other subject) bool {
		if other.table != p.table || other.Role == p.Role || other.Role == before.options.OwnerRole || other.Role == "anon" {
			return false
		}
		r := e.findResult(other, p.after)
		return r.Command != "" && r.Message != p.after.Message
	})
}

// failsWithAnyValues judges an error inside a function. It is false if made-up values or the missing rows of another table
// can explain the error.
func (e *Examination) failsWithAnyValues(p probePair) bool {
	r, source := p.after, e.findSource(p.after.findFunctionName())
	isTrigger := r.Command != CommandCall && r.Variant != "replacement"

	switch r.Code {
	case pgerrcode.NotNullViolation:
		isOmitted := !HasWord(source, r.Column) && !insertByPosition.MatchString(source)
		mayBeLookedUp := readOfTable.MatchString(source) && !(p.table == UsersTable && r.IsFreeText)
		return isOmitted || isTrigger && !mayBeLookedUp && !standin.WaitsForResponse(source)
	case pgerrcode.ForeignKeyViolation: // the trigger refers to its own row, too early or too late
		return isTrigger && r.ReferencedOID == e.findRelation(p.table).OID
	case pgerrcode.CheckViolation:
		return isTrigger && r.ChecksList
	case pgerrcode.UniqueViolation: // only a new user has no rows yet
		return isTrigger && p.table == UsersTable && r.Command == "INSERT"
	case pgerrcode.UndefinedObject: // a setting
		return isTrigger && p.before.hasWorked()
	}
	return false
}

// isRowSkipped finds a trigger that begins to return NULL. An UPDATE without a change may be skipped on purpose.
func (e *Examination) isRowSkipped(before *Examination, p probePair) bool {
	isWrite := p.after.Command == "INSERT" || p.after.Command == "DELETE" || p.after.Variant == "changes"
	hasNoPolicy := p.Role == e.options.OwnerRole || p.Role == authRole
	if !isWrite || !hasNoPolicy || p.after.RowCount > 0 || p.before.hasWorked() && p.before.RowCount == 0 {
		return false
	}
	return before.hasRow(p.table) && e.hasRow(p.table) && e.findResult(p.subject, result{Command: "SELECT"}).RowCount > 0
}

// ListUntried returns the tables and functions that have reached a limit or could not be parsed, if the migration is
// the reason or can affect them.
func (e *Examination) ListUntried(before *Examination, changedTables []string) (names []string) {
	for _, s := range e.subjects {
		hasUnjudgedFault := !s.isBody && slices.ContainsFunc(e.results[s], e.isFault) && before.hasSkipped(s)
		wasTried := e.results[s] != nil && !hasUnjudgedFault
		if wasTried || slices.Contains(e.UntriedRoles, s.Role) {
			continue
		}

		f := e.findFunction(s.signature)
		mayBeAffected := slices.ContainsFunc(changedTables, func(name string) bool { return HasWord(s.table+" "+f.Definition, name) })
		if !s.isBody && e.isAffected(cmp.Or(f.Name, e.findRelation(s.table).Name)) {
			mayBeAffected = true
		}
		if mayBeAffected || !before.hasSkipped(s) || before.findFunction(s.signature).Definition != f.Definition {
			names = append(names, cmp.Or(f.Name, strings.TrimPrefix(s.table, "public.")))
		}
	}
	return ops.SortedUnique(names)
}

// foreignKeyAction matches the statement with which PostgreSQL cascades a delete, in the context of an error.
var foreignKeyAction = lazyregexp.New(`(?m)^SQL statement "(DELETE FROM|UPDATE) ONLY `)

// isDeleteBlocked reports whether the rows that refer to a row now keep it from being deleted. Their foreign key may
// forbid that, or their constraints and triggers may refuse its action.
func (e *Examination) isDeleteBlocked(p probePair) bool {
	r := p.after
	if r.Command != "DELETE" || !p.before.hasWorked() {
		return false
	}

	if r.findFunctionName() == "" {
		return pgerrcode.IsIntegrityConstraintViolation(r.Code)
	}
	if !r.isRaised() && (e.isFault(r) || r.Code == pgerrcode.InsufficientPrivilege) {
		return false // these errors are reported without a recorded statement
	}

	isOfAction := foreignKeyAction.MatchString(r.Context) || e.isInTriggerOfOtherTable(p)
	return isOfAction && (r.isRaised() || !e.failsWithAnyValues(p))
}

// isInTriggerOfOtherTable finds an AFTER trigger. It runs when the action has ended, so its context lacks the action.
func (e *Examination) isInTriggerOfOtherTable(p probePair) bool {
	var tables []string
	for _, frame := range functionFrame.FindAllStringSubmatch(p.after.Context, -1) {
		for _, f := range ops.Filter(e.Functions, func(f catalog.Function) bool { return f.Name == frame[1] }) {
			for _, t := range e.triggers[f.OID] {
				tables = append(tables, t.Table)
			}
		}
	}
	return len(tables) > 0 && !slices.Contains(tables, p.table)
}

// Gap is an object of the application that the scratch database lacks. Its names have no schema.
type Gap struct {
	Kind  string // "trigger"
	Name  string
	Table string // to which it belongs; empty for a function, view or table
	Code  string // names what it uses, and may contain secrets
}

// Describe returns a text such as "the trigger notify of orders".
func (g Gap) Describe() string {
	description := "the " + g.Kind + " " + ops.PrintableName(g.Name)
	if g.Table == "" {
		return description
	}
	return description + " of " + ops.PrintableName(g.Table)
}

// findNode returns the name under which the graph has the gap.
func (g Gap) findNode() string { return namegraph.FindFirstWord(cmp.Or(g.Table, g.Name)) }

// RemoveNamesakes removes a missing table such as stripe.customers if the copy has public.customers. Words cannot tell
// the two apart, so only the errors of probes show who needs the missing one.
func (c *Catalogue) RemoveNamesakes(gaps []Gap) []Gap {
	return ops.Filter(gaps, func(g Gap) bool {
		_, hasNamesake := c.Code[g.Name]
		return g.Kind != "table" || !hasNamesake
	})
}

// Coverage says what the gaps of a scratch database keep from being tried.
type Coverage struct {
	gaps     []Gap
	affected []string // by the migration
	ofWrites []string // a write that names one of these may reach a gap
	ofReads  []string // so may any statement
}

// FindCoverage takes the changed tables without their schemas.
func (c *Catalogue) FindCoverage(gaps []Gap, migration []script.Statement, changedTables []string) Coverage {
	names := collectNames(migration)
	names.changed = append(names.changed, ops.Map(changedTables, namegraph.FindFirstWord)...)

	nodes := ops.Map(gaps, Gap.findNode)
	graph := c.buildNameGraph(slices.Concat(names.functions, nodes))
	for _, g := range gaps {
		graph.AddUses(g.findNode(), namegraph.ListWords(g.Code))
	}

	coverage := Coverage{gaps: gaps, affected: namegraph.ListReachable(names.changed, graph.Users)}
	coverage.ofWrites = namegraph.ListReachable(nodes, graph.Users)
	coverage.ofReads = ops.Filter(coverage.ofWrites, func(name string) bool {
		isItsPolicy := func(g Gap) bool { return g.Kind == "policy" && g.findNode() == name }
		return !slices.Contains(graph.tables, name) || slices.ContainsFunc(gaps, isItsPolicy)
	})
	return coverage
}

// ListAffectedGaps returns those that the migration may change or break.
func (c Coverage) ListAffectedGaps() []Gap {
	return ops.Filter(c.gaps, func(g Gap) bool { return slices.Contains(c.affected, g.findNode()) })
}

// MayReachGap reports whether a statement may do more in the real database than in the scratch database.
func (c Coverage) MayReachGap(statement string) bool {
	if len(c.gaps) == 0 {
		return false
	}

	words := namegraph.ListWords(statement)
	mayWrite := ops.ContainsAny(words, []string{"insert", "update", "delete", "merge"})
	return ops.ContainsAny(words, c.ofReads) || (mayWrite && ops.ContainsAny(words, c.ofWrites))
}

// ListMissedNames returns the objects whose absence has stopped a probe of something that the migration affects.
// findMissing returns the name of such an object in an error, or "".
func (e *Examination) ListMissedNames(c Coverage, findMissing func(code, message string) string) (names []string) {
	for _, s := range e.subjects {
		for _, r := range e.results[s] {
			missing := findMissing(r.Code, r.Message)
			if missing == "" {
				continue
			}

			name := cmp.Or(e.findFunction(s.signature).Name, e.findRelation(s.table).Name)
			if slices.Contains(c.affected, namegraph.FindFirstWord(name)) {
				names = append(names, strings.TrimPrefix(missing, "public."))
			}
		}
	}
	return ops.SortedUnique(names)
}
