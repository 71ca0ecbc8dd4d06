// Package harmstore keeps what a review has found about older code, for later reverts and rollbacks. It is apart from
// package oldercode, so that the readers do not depend on the whole review. Read store.go first.
//
// Its tests are in commands/releases.
package harmstore

import (
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/release/oldercode"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/migrations/review/harm"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/rules/task"
)

// SaveReview records the harms of merged files before they run, so that no crash can lose them. It does nothing for
// down migrations, or without a store.
func SaveReview(ctx context.Context, store task.Store, database string, result review.Result) error {
	if store == nil || len(result.TracedSteps) == 0 || result.TracedSteps[0].Step.Down {
		return nil
	}

	steps := ops.Map(result.TracedSteps, func(s lint.ParsedStep) oldercode.Step {
		return oldercode.NewStep(s.Step.Migration)
	})
	harms := groupHarmsByFile(result.Harms)
	return oldercode.Records.Update(ctx, store, database, func(record *oldercode.Record, _ time.Time) {
		*record = record.AddPlan(steps, harms, isComplete(result))
	})
}

// isComplete reports whether the catalogues were compared around all statements of the files, and have left no doubt
// about older code.
func isComplete(result review.Result) bool {
	isCompared := result.HasPassedRehearsal() && result.Rehearsal.Comparison != nil
	isDoubt := func(f lint.Finding) bool {
		return f.Level == lint.Note && f.NeedsJudgement && f.HarmKind() == harm.BreaksOlderCode
	}
	if slices.ContainsFunc(result.Findings, isDoubt) {
		return false
	}
	return isCompared && result.Gaps.FindMain() == nil && !result.TracedSteps[0].Step.Resume
}

// groupHarmsByFile returns the harms to older or all code at any level, those with the clearest sentences first.
// It omits what follows from the SQL alone, whose net effect package oldercode computes for the reverted files.
func groupHarmsByFile(all harm.List) map[string][]oldercode.Harm {
	fromRehearsal := ops.Filter(all.OfDetector(harm.Linter), func(h harm.Harm) bool {
		mayBeOfCalls := h.Finding.Rule == "function-dropped" // it also reports changed names of arguments
		return h.Finding.Level != lint.Note && (h.Evidence > harm.Predicted || mayBeOfCalls)
	})
	found := slices.Concat(all.OfDetector(harm.Catalogue), fromRehearsal, all.OfDetector(harm.Statements),
		all.OfDetector(harm.Probes))

	byFile := map[string][]oldercode.Harm{}
	for _, h := range slices.Concat(found.OfKind(harm.BreaksOlderCode), found.OfKind(harm.BreaksQueries)) {
		stored := oldercode.Harm{Table: string(h.Object.Table), Name: h.Object.Name, Sentence: h.Finding.Message}
		if len(h.Statements) > 0 { // their texts may have values of rows
			stored.Sentence = "Statements of older code fail (" + h.Statements[0].Error.Message + ")."
		}
		if len(h.AccessFailures) > 0 {
			failure := h.AccessFailures[0]
			stored.Sentence = "Queries on " + failure.Table.String() + " fail (" + failure.Error.Message + ")."
		}
		stored.BreaksAllCode = h.Kind == harm.BreaksQueries
		byFile[h.File] = append(byFile[h.File], stored)
	}
	return byFile
}
