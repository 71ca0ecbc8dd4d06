package review

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/access"
	"github.com/dbbot/dbbot/ops/migrations/review/compare"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/harm"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/breaking"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
)

// listHarms converts the results of all detectors, and merges them. Their order decides between equal evidence.
func (r Result) listHarms() harm.List {
	first, second := r.listLinterHarms(), r.listRehearsalHarms()
	if f := r.Rehearsal.Failure; f != nil && f.Certain { // otherwise the linter's count of rows says more
		first, second = second, first
	}
	found := slices.Concat(first, second)
	found = slices.Concat(found, r.listPrismaHarms(found), r.listComparedHarms(), r.listNameHarms())

	for i, h := range found {
		if step := h.Finding.Step; step != anyStep || len(r.TracedSteps) == 1 {
			found[i].File = r.TracedSteps[max(step, 0)].Step.Migration.Name
		}
	}
	return harm.Merge(found)
}

// anyStep is the step of a harm that shows only after all files have run.
const anyStep = -1

func newFinding(step int, message string) lint.Finding {
	return lint.Finding{Step: step, Statement: -1, Message: message}
}

// listLinterHarms converts the linter's warnings. A loss, and a file that dbbot cannot read, warn even if allowed.
func (r Result) listLinterHarms() (found harm.List) {
	for _, f := range r.Findings {
		h := harm.Harm{Kind: f.HarmKind(), Evidence: harm.Predicted, Detector: harm.Linter, Finding: f}
		h.Object = compare.Object{Table: compare.TableKey(f.Table), Name: f.Name}
		if f.AllowReason == "" {
			h.Level = f.Level.ToSeverity()
		}
		if f.LosesData || f.Rule == "not-understood" {
			h.Level = max(h.Level, ops.Warning)
		}

		switch isCounted := f.PredictsRefusal() && (f.Rule == "rows-in-the-way" || f.IsConfirmed); {
		case isCounted, f.IsFromRehearsal && (f.Rule == lint.SideEffectsRule || f.Rule == lint.BrokenCodeRule):
			h.Evidence = harm.Observed
		case f.IsFromRehearsal:
			h.Evidence = harm.Compared
		}
		r.addEstimate(&h)
		if f.Level != lint.Note || f.LosesData || f.AllowReason != "" {
			found = append(found, h)
		}
	}
	return found
}

func (r Result) listRehearsalHarms() (found harm.List) {
	if f := r.Rehearsal.Failure; f != nil {
		h := newFailureHarm(f)
		if f.Certain || f.IsOnLiveRows {
			h.Evidence = harm.Observed
		}
		found = append(found, h)
	}

	if slow := r.Rehearsal.Gaps.FindKind(gap.LongLocks); slow != nil {
		h := harm.Harm{Kind: harm.Blocks, Level: ops.Warning, Evidence: harm.Observed, Detector: harm.Rehearsal}
		h.Finding = newFinding(anyStep, slow.String())
		found = append(found, h)
	}
	return found
}

// listPrismaHarms repeats Prisma's warnings for files without one of the linter. A new database has nothing to lose.
func (r Result) listPrismaHarms(known harm.List) (found harm.List) {
	if r.isNewDatabase && !r.Gaps.Has(gap.Facts) && !known.NeedsBackup() {
		return nil
	}

	const maxWarningRunes = 300
	for step := range r.TracedSteps {
		if lint.WorstUnallowedLevel(r.StepFindings(step)).ToSeverity() >= ops.Warning {
			continue
		}
		for _, warning := range r.listUncheckedPrismaWarnings(step) {
			h := harm.Harm{Kind: harm.Other, Level: ops.Warning, Evidence: harm.Predicted, Detector: harm.Comments}
			h.Finding = newFinding(step, "Prisma warns: "+ops.Printable(warning, maxWarningRunes))
			found = append(found, h)
		}
	}
	return found
}

// listNameHarms finds what the SQL drops, renames or requires. That warns if a live release is older than the file.
func (r Result) listNameHarms() (found harm.List) {
	for _, change := range r.BreakingChanges {
		h := harm.Harm{Kind: harm.BreaksOlderCode, Evidence: harm.Predicted, Detector: harm.Names}
		h.Object = compare.Object{Table: compare.TableKey(change.Table), Name: cmp.Or(change.Name, change.Column)}

		subject, verb := "Older code", " may use"
		if apps := r.LiveCode.ListAppsOlderThan(change.Migration); len(apps) > 0 {
			h.Level = ops.Warning
			subject = "The live code of " + ops.JoinNames(apps, len(apps))
		}
		if change.Kind == breaking.Required {
			verb = " may leave out"
		}

		isOwnStep := func(s lint.ParsedStep) bool { return s.Step.Migration.Name == change.Migration }
		h.Finding = newFinding(slices.IndexFunc(r.TracedSteps, isOwnStep), subject+verb+" "+change.Object+".")
		h.Finding.Statement = change.Statement
		h.Finding.Plural = access.NewPlural(subject+verb, "", change.Object)
		found = append(found, h)
	}
	return found
}

// listComparedHarms converts what the rehearsal has shown about the application.
func (r Result) listComparedHarms() (found harm.List) {
	report := r.Rehearsal.Comparison
	if report == nil {
		return nil
	}

	found = ListProbedHarms(report.AccessFailures)
	found = append(found, r.listFailureHarms(found)...)
	for _, key := range report.LostKeys {
		h := newComparedHarm(harm.Catalogue, key.Object(), key.DescribeFailure())
		h.Level = ops.Warning
		if !key.StopsRefresh {
			const opening = "Upserts fail, because these unique keys are dropped:"
			h.Finding.Plural = access.NewPlural(opening, "", key.String())
		}
		found = append(found, h)
		if key.AllowsDuplicates {
			h.Kind, h.Finding.Message = harm.Other, "Duplicates of "+key.String()+" are then possible."
			h.Finding.Plural = access.NewPlural("Duplicates are then possible in", "", key.String())
			found = append(found, h)
		}
	}
	for _, object := range report.LostViewColumns {
		found = append(found, newComparedHarm(harm.Catalogue, object, "Older code may read "+object.String()+"."))
	}
	for _, object := range report.RequiredColumns {
		found = append(found, newComparedHarm(harm.Catalogue, object, "Older code may leave out "+object.String()+"."))
	}

	for _, restriction := range ops.Filter(report.Restrictions, compare.Restriction.MayRefuseValues) {
		h := newComparedHarm(harm.Restrictions, restriction.Object, restriction.DescribeRisk())
		if restriction.Kind == compare.NewEnum && restriction.IsUsed { // free text of live code must now match
			h.Level = ops.Warning
		}
		found = append(found, h)
	}
	return found
}

func newComparedHarm(detector harm.Detector, object compare.Object, message string) harm.Harm {
	return harm.Harm{
		Kind: harm.BreaksOlderCode, Object: object, Evidence: harm.Compared, Detector: detector,
		Finding: newFinding(anyStep, message),
	}
}

// ListProbedHarms has one harm for each error, because one policy can break many tables.
func ListProbedHarms(failures []compare.AccessFailure) (found harm.List) {
	for _, group := range ops.GroupBy(failures, func(f compare.AccessFailure) compare.ServerError { return f.Error }) {
		h := harm.Harm{
			Kind: harm.BreaksQueries, Object: compare.Object{Table: group[0].Table}, Level: ops.Warning,
			Evidence: harm.Observed, Detector: harm.Probes, Finding: newFinding(anyStep, ""), AccessFailures: group,
		}
		if group[0].IsOutage() {
			h.Level = ops.Critical
		}
		found = append(found, h)
	}
	return found
}

// listFailureHarms warns only about live statements. The others still show that the files break older code, which
// matters for a revert or a rollback. Statements that all ran only once show nothing.
func (r Result) listFailureHarms(probed harm.List) harm.List {
	switch {
	case slices.ContainsFunc(r.LiveFailures, compare.LiveStatement.IsRepeated):
		live := listStatementHarms(r.LiveFailures, ops.Warning, probed)
		return append(live, listStatementHarms(r.EarlierFailures, ops.NoSeverity, probed)...)
	case slices.ContainsFunc(r.EarlierFailures, compare.LiveStatement.IsRepeated):
		return listStatementHarms(slices.Concat(r.LiveFailures, r.EarlierFailures), ops.NoSeverity, probed)
	}
	return nil
}

// listStatementHarms has one harm for each cause.
func listStatementHarms(failing []compare.LiveStatement, level ops.Severity, probed harm.List) (found harm.List) {
	byCalls := func(a, b compare.LiveStatement) int { return cmp.Compare(b.Calls, a.Calls) }
	failing = slices.SortedStableFunc(slices.Values(failing), byCalls)
	for _, group := range ops.GroupBy(failing, compare.LiveStatement.IdentifyFailure) {
		h := harm.Harm{
			Kind:       harm.BreaksOlderCode,
			Object:     group[0].Error.Cause,
			Level:      level,
			Evidence:   harm.Observed,
			Detector:   harm.Statements,
			Finding:    newFinding(anyStep, ""),
			Statements: group,
		}
		hasSameError := func(other harm.Harm) bool { return other.AccessFailures[0].Error == group[0].Error }
		if other, isProbed := ops.Find(probed, hasSameError); isProbed {
			h.Kind, h.Object = other.Kind, other.Object
		}
		found = append(found, h)
	}
	return found
}

// minNotableWait is the shortest wait of other sessions that is worth naming.
const minNotableWait = 100 * time.Millisecond

// ListMeasuredHarms converts a rehearsal on all rows. Each harm replaces the estimates of Run with the same Subject.
// One with the level OK is a harmless fact, and one without a level only withdraws its estimates. If the files fail,
// that is the only harm. The list is empty if the rehearsal has stopped.
func ListMeasuredHarms(o rehearse.Observation, steps []lint.ParsedStep) (found harm.List) {
	if o.Gaps.Has(gap.Refused, gap.Stopped) {
		return nil
	}
	if o.Failure != nil {
		h := newFailureHarm(o.Failure)
		h.Evidence = harm.Observed
		h.DependsOnRows = true
		h.File = steps[o.Failure.Step].Step.Migration.Name
		return harm.List{h}
	}

	if o.Comparison != nil { // the rehearsal on the schema has found the other failures
		needsRows := func(f compare.AccessFailure) bool { return f.NeedsRows }
		found = ListProbedHarms(ops.Filter(o.Comparison.AccessFailures, needsRows))
	}
	return slices.Concat(found, listWaitHarms(o), listRowHarms(o.WrittenRows))
}

func newFailureHarm(f *rehearse.Failure) harm.Harm {
	return harm.Harm{
		Kind:          harm.Fails,
		Level:         ops.Critical,
		Evidence:      harm.Predicted,
		Detector:      harm.Rehearsal,
		DependsOnRows: f.DependsOnRows,
		Subject:       harm.Subject{Measure: harm.Failure, Step: f.Step, Statement: f.Statement},
		Finding:       lint.Finding{Step: f.Step, Statement: f.Statement},
		Failure:       f,
	}
}

func newMeasuredHarm(kind harm.Kind, measure harm.Measure, table string) harm.Harm {
	h := harm.Harm{Kind: kind, Evidence: harm.Observed, Detector: harm.Rehearsal, Finding: newFinding(anyStep, "")}
	h.Object.Table = compare.TableKey(table)
	h.Subject = harm.Subject{Measure: measure, Table: h.Object.Table}
	h.Amount.IsMeasured = true
	return h
}

// listWaitHarms returns the longest wait first.
func listWaitHarms(o rehearse.Observation) harm.List {
	return ops.Map(o.TableWaits(), func(wait rehearse.TableWait) harm.Harm {
		h := newMeasuredHarm(harm.Blocks, harm.Wait, wait.Relation)
		h.Amount.Duration = wait.Duration
		h.Amount.Access = wait.Access
		if wait.Duration >= lint.MinWarningWait {
			h.Level = ops.Warning
		} else if wait.Duration >= minNotableWait {
			h.Level = ops.OK
		}
		return h
	})
}

// listRowHarms returns three harms for each written table. Only deleted rows warn.
func listRowHarms(written map[string]lint.WrittenRows) (found harm.List) {
	add := func(measure harm.Measure, table string, rows int64) {
		h := newMeasuredHarm(harm.Other, measure, table)
		h.Amount.Rows = rows
		if rows > 0 && measure == harm.DeletedRows {
			h.Kind = harm.LosesData
			h.Level = lint.JudgeLoss(rows).ToSeverity()
		} else if rows > 0 {
			h.Level = ops.OK
		}
		found = append(found, h)
	}

	for _, table := range slices.Sorted(maps.Keys(written)) {
		add(harm.DeletedRows, table, written[table].Deleted)
		add(harm.UpdatedRows, table, written[table].Updated)
		add(harm.InsertedRows, table, written[table].Inserted)
	}
	return found
}

// addEstimate gives a harm of the linter the Subject and the Amount that a rehearsal on all rows can measure.
func (r Result) addEstimate(h *harm.Harm) {
	f := h.Finding
	switch {
	case h.Kind == harm.Fails:
		h.Subject = harm.Subject{Measure: harm.Failure, Step: f.Step, Statement: f.Statement}
	case f.Rows != nil:
		h.Subject = harm.Subject{Measure: harm.UpdatedRows, Table: findRootTable(r.Facts, f.Table)}
		if f.Rows.AreDeleted {
			h.Subject.Measure = harm.DeletedRows
		}
		h.Amount = harm.Amount{Rows: f.Rows.Count, IsMeasured: f.Rows.IsCounted}
	case h.Kind == harm.Blocks && f.Table != "" && f.Holder == nil:
		h.Subject = harm.Subject{Measure: harm.Wait, Table: compare.TableKey(f.Table)}
	}
}

func findRootTable(facts schema.Facts, key string) compare.TableKey {
	if parent := facts.Tables[key].Parent; facts.IsPartition(parent, key) {
		return findRootTable(facts, parent)
	}
	return compare.TableKey(key)
}
