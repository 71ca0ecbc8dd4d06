package review

import (
	"maps"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/compare"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/harm"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
)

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
