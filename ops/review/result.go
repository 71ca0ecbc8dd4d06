package review

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/review/lint"
	"github.com/dbbot/dbbot/ops/review/lint/breaking"
	"github.com/dbbot/dbbot/ops/review/lint/locking"
	"github.com/dbbot/dbbot/ops/review/lint/schema"
	"github.com/dbbot/dbbot/ops/review/rehearse"
	"github.com/dbbot/dbbot/ops/sql/script"
	"github.com/dbbot/dbbot/ops/sql/sqltree"
)

// Result is plain data. Its methods only select from it.
type Result struct {
	Findings []lint.Finding // in the order of the files, with those that a comment allows
	Evidence
	Unchecked Unchecked
}

type Evidence struct {
	TracedSteps []lint.ParsedStep      // with the locks that the rehearsal observed
	Rehearsal   rehearse.Trace         // zero if none was begun; otherwise it says itself what it has not tried
	Facts       schema.Facts           // of the real database
	WorkByStep  [][]lint.StatementWork // the work of each statement, after the statements before it
}

// Unchecked says why evidence is missing.
type Unchecked struct {
	DistrustReason    string // why no database got the SQL
	NoRehearsalReason string // why no rehearsal was begun
	FactsErr          error  // why the sizes and the use of the tables are unknown
}

// WillFail needs an answer of PostgreSQL: a rehearsal, or counted rows.
func (r Result) WillFail() bool {
	hasConflictingRows := func(f lint.Finding) bool {
		return f.PredictsRefusal() && (f.Rule == "rows-in-the-way" || f.IsConfirmed)
	}
	f := r.Rehearsal.Failure
	return f != nil && (f.Certain || f.IsOnLiveRows) || slices.ContainsFunc(r.Findings, hasConflictingRows)
}

// MayFail includes the linter's predictions, and failures that the scratch database may have caused.
func (r Result) MayFail() bool {
	return r.Rehearsal.Failure != nil || slices.ContainsFunc(r.Findings, lint.Finding.PredictsRefusal)
}

// FindBreakingChanges returns the changes that can break older code. It ignores down migrations.
func (r Result) FindBreakingChanges() []breaking.Change {
	up := ops.Filter(r.TracedSteps, func(s lint.ParsedStep) bool { return !s.Step.Down })
	changes, _ := breaking.FindChanges(ops.Map(up, func(s lint.ParsedStep) breaking.AppliedFile {
		return breaking.AppliedFile{Name: s.Step.Migration.Name, SQL: s.Step.File().SQL}
	}))
	return changes
}

// HasPassedRehearsal reports whether all statements of all files succeeded in a rehearsal.
func (r Result) HasPassedRehearsal() bool {
	trace := r.Rehearsal
	wasFileSkipped := slices.ContainsFunc(trace.Steps, func(s rehearse.Step) bool { return s.RefusalReason != "" })
	isIncomplete := trace.StopReason != "" || len(trace.Steps) < len(r.TracedSteps)
	return trace.Failure == nil && !isIncomplete && !wasFileSkipped
}

// MayDependOnRows reports whether a statement writes, converts or queries existing rows, so that one of them could make it fail.
// It ignores plain scans for constraints, because the linter counts the rows that conflict with those.
func (r Result) MayDependOnRows() bool {
	hasRows := func(key string) bool { return r.Facts.TableWithPartitions(key).RowCount() > 0 }
	writesRows := func(l locking.Lock) bool { return (l.Rewrite || l.Mode == locking.RowExclusive) && hasRows(l.Relation) }
	isFilled := func(n schema.RelationName) bool { return hasRows(r.Facts.KeyOfNameParts([]string{n.Schema, n.Name})) }
	readsRows := func(s script.Statement) bool {
		return s.Node.GetAlterDomainStmt() != nil || sqltree.UsesPlanner(s.Node) && slices.ContainsFunc(schema.NamesInStatements(s.Node), isFilled)
	}

	for i, work := range r.WorkByStep {
		for n, s := range r.TracedSteps[i].Script.Statements {
			if slices.ContainsFunc(work[n].Locks, writesRows) || slices.ContainsFunc(s.ExecutedStatements(), readsRows) {
				return true
			}
		}
	}
	return false
}

// FindUncheckedStatement returns the first cast or write of a step that was neither counted nor tried on rows.
func (r Result) FindUncheckedStatement(step int) (_ script.Statement, found bool) {
	hasPassedOnRows := r.Rehearsal.HasRows && r.HasPassedRehearsal()
	if hasPassedOnRows || step >= len(r.WorkByStep) {
		return script.Statement{}, false
	}

	for i, work := range r.WorkByStep[step] {
		if work.HasUncheckedRows {
			return r.TracedSteps[step].Script.Statements[i], true
		}
	}
	return script.Statement{}, false
}

// FindingsOfLevel excludes findings that a comment in the file allows.
func (r Result) FindingsOfLevel(level lint.Level) []lint.Finding {
	return ops.Filter(r.Findings, func(f lint.Finding) bool { return f.Level == level && f.AllowReason == "" })
}

func (r Result) StepFindings(step int) []lint.Finding {
	return ops.Filter(r.Findings, func(f lint.Finding) bool { return f.Step == step })
}

func (r Result) LosesData(step int) bool {
	return slices.ContainsFunc(r.Findings, func(f lint.Finding) bool { return f.Step == step && f.LosesData })
}

func (r Result) DataLossFindings() []lint.Finding {
	return ops.Filter(r.Findings, func(f lint.Finding) bool { return f.LosesData })
}

// prismaRowWarnings are the beginnings of Prisma's warnings that existing rows may break a statement.
var prismaRowWarnings = []string{"A unique constraint covering ", "Made the column ", "Added the required column "}

// UncheckedPrismaWarnings omits the warnings about existing rows if the linter has looked at these rows. It cannot do so
// for a fork, or after statements that run other code.
func (r Result) UncheckedPrismaWarnings(step int) []string {
	warnings := r.TracedSteps[step].Script.PrismaWarnings
	runsUnknownCode := func(s lint.ParsedStep) bool {
		return slices.ContainsFunc(s.Script.Statements, schema.RunsUnknownCode)
	}
	isUncounted := r.Unchecked.FactsErr != nil || r.Unchecked.DistrustReason != "" || slices.ContainsFunc(r.TracedSteps[:step+1], runsUnknownCode)
	if isUncounted && !r.Rehearsal.HasPassedOnLiveRows {
		return warnings
	}

	return ops.Filter(warnings, func(warning string) bool {
		return !slices.ContainsFunc(prismaRowWarnings, func(prefix string) bool { return strings.HasPrefix(warning, prefix) })
	})
}
