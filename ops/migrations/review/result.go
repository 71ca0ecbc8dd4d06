package review

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/access"
	"github.com/dbbot/dbbot/ops/migrations/review/compare"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/harm"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/breaking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/locking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// Result says what the files will do. Decisions and cards read Harms and Gaps, and the full plan also shows the
// Evidence. The zero value means that nothing was checked.
type Result struct {
	Harms harm.List
	Gaps  gap.List // includes those of the rehearsal
	Evidence
}

// Evidence is what the detectors have found.
type Evidence struct {
	Findings    []lint.Finding         // in the order of the files, with notes and those that a comment allows
	TracedSteps []lint.ParsedStep      // with the locks that the rehearsal observed
	Rehearsal   rehearse.Observation   // zero if none was begun
	Facts       schema.Facts           // of the real database
	WorkByStep  [][]lint.StatementWork // the work of each statement, after the statements before it

	BreakingChanges               []breaking.Change       // see findBreakingChanges
	LiveFailures, EarlierFailures []compare.LiveStatement // see classifyFailures

	LiveCode      LiveCode
	isNewDatabase bool
}

// ReplaceFindings lists the harms again, for a caller that knows more than the linter.
func (r *Result) ReplaceFindings(findings []lint.Finding) {
	r.Findings = findings
	r.Harms = r.listHarms()
}

// WillFail reports whether PostgreSQL has shown that the files fail, in a rehearsal or by counted rows.
func (r Result) WillFail() bool {
	isObserved := func(h harm.Harm) bool { return h.Evidence == harm.Observed }
	return slices.ContainsFunc(r.Harms.OfKind(harm.Fails), isObserved)
}

// MayFail also counts the linter's predictions, and failures that the scratch database may have caused.
func (r Result) MayFail() bool {
	isRefused := func(h harm.Harm) bool { return h.Detector == harm.Rehearsal || h.Finding.PredictsRefusal() }
	return slices.ContainsFunc(r.Harms.OfKind(harm.Fails).WithRepeats(), isRefused)
}

// HasFailedInUse reports whether the rehearsal has shown harm to statements that PostgreSQL can still plan.
func (r Result) HasFailedInUse() bool {
	changesRows := r.Rehearsal.Comparison != nil && len(r.Rehearsal.Comparison.RowChanges) > 0
	return slices.ContainsFunc(r.Harms.ListWarnings(), func(h harm.Harm) bool {
		breaksCalls := h.Kind == harm.BreaksQueries || h.Finding.Rule == "function-dropped"
		return breaksCalls || h.Kind == harm.ChangesAccess && changesRows
	})
}

// findBreakingChanges returns the changes that break older code if it uses their objects. It ignores down migrations,
// and what still works in the rehearsal.
func (r Result) findBreakingChanges() []breaking.Change {
	up := ops.Filter(r.TracedSteps, func(s lint.ParsedStep) bool { return !s.Step.Down })
	changes, _ := breaking.FindChanges(ops.Map(up, func(s lint.ParsedStep) breaking.AppliedFile {
		return breaking.AppliedFile{Name: s.Step.Migration.Name, SQL: s.Step.File().SQL}
	}))
	return ops.Filter(changes, func(c breaking.Change) bool {
		report := r.Rehearsal.Comparison
		return c.BreaksOlderCode() && (report == nil || !report.StillWorks(c.Table, c.Name))
	})
}

// HasPassedRehearsal reports whether all statements of all files succeeded in a rehearsal.
func (r Result) HasPassedRehearsal() bool {
	trace := r.Rehearsal
	wasFileSkipped := slices.ContainsFunc(trace.Steps, rehearse.Step.WasSkipped)
	isIncomplete := trace.Gaps.Has(gap.Stopped) || len(trace.Steps) < max(1, len(r.TracedSteps))
	return trace.Failure == nil && !isIncomplete && !wasFileSkipped
}

// MayDependOnRows reports whether a statement writes, converts or queries existing rows, which could make it fail.
// It ignores plain scans for constraints, because the linter counts the rows that conflict with those.
func (r Result) MayDependOnRows() bool {
	hasRows := func(key string) bool { return r.Facts.TableWithPartitions(key).RowCount() > 0 }
	writes := func(l locking.Lock) bool { return (l.Rewrite || l.Mode == locking.RowExclusive) && hasRows(l.Relation) }
	isFilled := func(n schema.RelationName) bool { return hasRows(r.Facts.KeyOfNameParts([]string{n.Schema, n.Name})) }
	readsRows := func(s script.Statement) bool {
		return s.Node.GetAlterDomainStmt() != nil ||
			sqltree.UsesPlanner(s.Node) && slices.ContainsFunc(schema.NamesInStatements(s.Node), isFilled)
	}

	for i, work := range r.WorkByStep {
		for n, s := range r.TracedSteps[i].Script.Statements {
			if slices.ContainsFunc(work[n].Locks, writes) || slices.ContainsFunc(s.ExecutedStatements(), readsRows) {
				return true
			}
		}
	}
	return false
}

// MayOverwriteValues is false only if the files provably keep all existing values, whichever rows there are.
// Filling NULL values or new columns keeps them, unless that can fire a trigger.
func (r Result) MayOverwriteValues() bool {
	mayOverwrite := func(work lint.StatementWork) bool { return work.MayOverwrite }
	isUnparsed := func(step lint.ParsedStep) bool { return step.Script.ParseError != "" }
	isFound := slices.ContainsFunc(slices.Concat(r.WorkByStep...), mayOverwrite) ||
		slices.ContainsFunc(r.TracedSteps, isUnparsed)
	return isFound && !r.isNewDatabase
}

// MayDestroyInformation is also true if afterwards nothing would show which values were NULL.
func (r Result) MayDestroyInformation() bool {
	mayFillNulls := func(work lint.StatementWork) bool { return work.MayFillNulls }
	isFound := slices.ContainsFunc(slices.Concat(r.WorkByStep...), mayFillNulls)
	return r.MayOverwriteValues() || (isFound && !r.isNewDatabase)
}

// FindUncheckedStatement returns the first cast or write of a step that was neither counted nor tried on rows.
func (r Result) FindUncheckedStatement(step int) (_ script.Statement, found bool) {
	hasPassedOnRows := r.Rehearsal.Copy.HasRows() && r.HasPassedRehearsal()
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

// These are parts of Prisma's warnings: that existing rows may break a statement, and that something is dropped.
var (
	prismaRowWarnings  = []string{"A unique constraint covering ", "Made the column ", "Added the required column "}
	prismaDropWarnings = []string{"You are about to drop the ", "would be dropped and recreated"}
)

// listUncheckedPrismaWarnings omits the warnings about existing rows if the linter has looked at these rows. It cannot
// do so for a fork, or after statements that run other code. A rehearsal replaces all other warnings, and the linter
// those about drops.
func (r Result) listUncheckedPrismaWarnings(step int) []string {
	runsUnknownCode := func(s lint.ParsedStep) bool {
		return slices.ContainsFunc(s.Script.Statements, schema.RunsUnknownCode)
	}
	isUncounted := r.Gaps.Has(gap.Facts, gap.Untrusted) ||
		slices.ContainsFunc(r.TracedSteps[:step+1], runsUnknownCode)

	return ops.Filter(r.TracedSteps[step].Script.PrismaWarnings, func(warning string) bool {
		isPart := func(part string) bool { return strings.Contains(warning, part) }
		if slices.ContainsFunc(prismaRowWarnings, isPart) {
			return isUncounted && !r.Rehearsal.HasPassedOnLiveRows()
		}
		return !r.HasPassedRehearsal() && (isUncounted || !slices.ContainsFunc(prismaDropWarnings, isPart))
	})
}

// listAffectedGaps returns what the rehearsal has not tried although the migrations affect it.
func (r Result) listAffectedGaps() (gaps gap.List) {
	for i, step := range r.Rehearsal.Steps {
		if step.WasSkipped() && i < len(r.TracedSteps) {
			name := r.TracedSteps[i].Step.Migration.Name
			gaps.Add(gap.File, &gap.Gap{Kind: gap.FileSkipped, File: name, Next: step.Gap})
		}
	}
	if r.Rehearsal.HasPassedOnLiveRows() && r.Rehearsal.Effects == nil {
		gaps.Add(gap.Affected, gap.New(gap.UncomparedValues))
	}

	report := r.Rehearsal.Comparison
	if report == nil {
		return gaps
	}
	changesPolicy := func(f lint.Finding) bool { return f.Effect == access.ChangedPolicy }
	if slices.ContainsFunc(r.Findings, changesPolicy) && len(report.UntriedRoles) > 0 {
		gaps.Add(gap.Affected, gap.New(gap.UntriedPolicies, compare.FormatRoles(report.UntriedRoles)))
	}
	if len(report.MissingObjects) > 0 {
		gaps.Add(gap.Affected, gap.New(gap.MissingCode, report.MissingObjects...))
	}
	if len(report.UntriedCode) > 0 && !r.HasFailedInUse() {
		gaps.Add(gap.Affected, gap.New(gap.UntriedCode, report.UntriedCode...))
	}
	return gaps
}
