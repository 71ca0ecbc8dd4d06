package rehearse

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/reverse"
)

// The proof of the reverses gets the small tables whole, and a sample of the large ones.

// proveReversesOnRows uses scratch databases of its own, so that the saving affects no other check.
func (r *rehearsalRun) proveReversesOnRows(ctx context.Context, needsProof func(*reverse.Reverse) bool) reverse.Set {
	ctx, cancel := context.WithTimeout(ctx, smallTablesTimeout)
	defer cancel()

	proof := &reverseProof{rehearsalRun: r, needsProof: needsProof}
	set, err := proof.prove(ctx)
	if err != nil {
		r.explainMissingReverse(err)
		return reverse.Set{}.WithObstacle(len(r.steps)-1, "dbbot could not try its reverse on a copy of the rows.")
	}
	return set
}

type reverseProof struct {
	*rehearsalRun
	needsProof func(*reverse.Reverse) bool

	tables        *selectedTables // nil for no rows, or for those of rehearsal_url
	isSampled     bool
	hasFailedFile bool
}

func (r *reverseProof) prove(ctx context.Context) (reverse.Set, error) {
	if r.trace.reversedFiles == nil {
		return reverse.Set{}, &ops.Error{Message: "The readings of the rehearsal are no longer stored."}
	}
	previewed, samples, err := r.previewRows(ctx)
	if err == nil {
		err = r.selectTables(ctx, samples)
	}
	if err != nil {
		return previewed, err
	}

	set, err := r.proveInCopy(ctx, previewed)
	if r.hasFailedFile && r.isSampled && r.tables != nil { // a file may need rows that the sample lacks
		r.tables = nil
		return r.proveInCopy(ctx, previewed)
	}
	return set, err
}

func (r *reverseProof) getFile(step int) reverse.File {
	file := r.trace.reversedFiles[step]
	file.Script = r.steps[step].Script // see compareWithoutRowChanges
	file.IsSampled = r.isSampled
	return file
}

func (r *reverseProof) previewRows(ctx context.Context) (set reverse.Set, samples reverse.Samples, err error) {
	set = r.trace.Reverses
	set.Reverses = slices.Clone(set.Reverses)
	samples = reverse.Samples{}
	for step, prepared := range set.Reverses {
		if err == nil && r.needsProof(prepared) {
			file := r.getFile(step)
			set.Reverses[step], err = prepared.PreviewRows(ctx, r.real.Reader, r.settingsSQL(), file, samples)
		}
	}
	return set, samples, err
}

func (r *reverseProof) selectTables(ctx context.Context, samples reverse.Samples) (err error) {
	if r.trace.Copy.HasRows() && !r.trace.HasPassedOnLiveRows() {
		return nil
	}
	if !r.options.CopiesSmallTables {
		r.isSampled = true
		return nil
	}

	keys := slices.Clone(r.trace.usedTables)
	for name := range samples {
		keys = append(keys, strings.ReplaceAll(name, `"`, ""))
	}
	for _, prepared := range r.trace.Reverses.Reverses {
		if prepared != nil {
			keys = append(keys, prepared.ListTableKeys()...)
		}
	}
	if r.tables, err = r.selectSmallTables(ctx, keys); err != nil {
		return err
	}

	mayUseOthers := !r.trace.HasPassedOnLiveRows() && len(r.tables.listFilled()) > 0
	r.isSampled = r.tables.lacksRows || mayUseOthers
	for _, t := range ops.Filter(r.tables.omitted, func(t liveTable) bool { return t.IsReadable && !t.IsView }) {
		const firstRowsSQL = "ctid = ANY (ARRAY(SELECT ctid FROM ONLY %s LIMIT %d))"
		conditions := append(samples[t.NameSQL], fmt.Sprintf(firstRowsSQL, t.NameSQL, reverse.SampleRows))
		r.tables.addSample(t, strings.Join(conditions, " OR "))
	}
	return nil
}

func (r *reverseProof) proveInCopy(ctx context.Context, set reverse.Set) (reverse.Set, error) {
	set.Reverses = slices.Clone(set.Reverses)
	attempt := r.newAttempt(r.steps)
	attempt.smallTables = r.tables

	err := attempt.useScratchDatabase(ctx, func(ctx context.Context, _ *scratchDatabase) error {
		_, err := attempt.completeCopy(ctx)
		for step := 0; err == nil && slices.ContainsFunc(set.Reverses[step:], r.needsProof); step++ {
			if step > 0 {
				err = attempt.runOneStep(ctx, step-1)
				r.hasFailedFile = r.hasFailedFile || err != nil
			}
			if err != nil || !r.needsProof(set.Reverses[step]) {
				continue
			}

			proved, proofErr := attempt.proveReverse(ctx, r.getFile(step), set.Reverses[step])
			set.Reverses[step] = proved
			if proofErr != nil {
				r.hasFailedFile = r.hasFailedFile || errors.Is(proofErr, reverse.ErrFileFailed)
				set = r.dropReverse(set, step, proofErr)
			}
		}
		return err
	})
	return set, err
}
