package rehearse

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/reverse"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
)

// The proof of the reverses gets the small tables whole, and a sample of the large ones.

// reverseProof uses scratch databases of its own, so that the saving affects no other check.
type reverseProof struct {
	job    *rehearsal
	result record

	tables        *selectedTables // nil for no rows, or for those of rehearsal_url
	isSampled     bool
	hasFailedFile bool
}

// completeReverses checks the reverses against the rows that the real database has now.
func (r *rehearsal) completeReverses(ctx context.Context, result record, cacheKey string) reverse.Set {
	if result.Reverses.Reverses == nil {
		return result.Reverses
	}
	if result.Effects != nil && result.Effects.HTTPRequests > 0 {
		result.Reverses = result.Reverses.WithObstacle(len(r.steps)-1, actsOutsideReason)
	}

	result.Reverses = r.checkSavedTables(ctx, result.Reverses)
	proof := &reverseProof{job: r, result: result}
	if !slices.ContainsFunc(result.Reverses.Reverses, proof.needsProof) {
		return result.Reverses
	}

	proved, isCached := r.rehearser.provedReverses.find(cacheKey)
	if !isCached {
		var err error
		if proved, err = proof.prove(ctx); err != nil {
			r.explainMissingReverse(err)
			proved = reverse.Set{}.WithObstacle(
				len(r.steps)-1, "dbbot could not try its reverse on a copy of the rows.",
			)
		}
	}
	if countReverses(proved) == countReverses(result.Reverses) { // another attempt may succeed
		r.rehearser.provedReverses.store(cacheKey, proved)
	}
	return r.checkSavedTables(ctx, proved)
}

func (r *rehearsal) checkSavedTables(ctx context.Context, set reverse.Set) reverse.Set {
	limits := reverse.Limits{Room: r.options.Room, CopiedBytes: r.options.MaxCopiedBytes}
	set.Reverses = slices.Clone(set.Reverses)
	for step := range slices.Backward(set.Reverses) {
		if set.Reverses[step] == nil {
			continue
		}
		checked, err := set.Reverses[step].CheckTables(ctx, r.real.Reader, limits)
		set.Reverses[step] = checked
		if _, hasReason := errors.AsType[*ops.Error](err); hasReason {
			set = r.dropReverse(set, step, err)
		} else if err != nil {
			return reverse.Set{}.WithObstacle(step, r.explainMissingReverse(err))
		}
	}
	return set
}

func countReverses(set reverse.Set) int {
	return len(ops.Filter(set.Reverses, func(r *reverse.Reverse) bool { return r != nil }))
}

func (r *reverseProof) needsProof(p *reverse.Reverse) bool {
	hasWrittenRows := r.result.Effects != nil && len(r.result.Effects.Tables) > 0
	return p != nil && (len(p.Tables) > 0 || (p.MayWrite && hasWrittenRows))
}

func (r *reverseProof) prove(ctx context.Context) (reverse.Set, error) {
	ctx, cancel := context.WithTimeout(ctx, smallTablesTimeout)
	defer cancel()

	if r.job.reversedFiles == nil {
		return reverse.Set{}, &ops.Error{Message: "The readings of the rehearsal are no longer stored."}
	}
	previewed, samples, err := r.previewRows(ctx)
	if err == nil {
		previewed = r.job.checkSavedTables(ctx, previewed) // the proof then uses the sources of the real run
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
	file := r.job.reversedFiles[step]
	file.SetScript(r.job.steps[step].Script) // see compareWithoutRowChanges
	file.IsSampled = r.isSampled
	return file
}

func (r *reverseProof) previewRows(ctx context.Context) (set reverse.Set, samples reverse.Samples, err error) {
	set = r.result.Reverses
	set.Reverses = slices.Clone(set.Reverses)
	samples = reverse.Samples{}
	for step, prepared := range set.Reverses {
		if err == nil && r.needsProof(prepared) {
			file := r.getFile(step)
			set.Reverses[step], err = prepared.PreviewRows(ctx, r.job.real.Reader, r.result.settingsSQL, file, samples)
		}
	}
	return set, samples, err
}

func (r *reverseProof) selectTables(ctx context.Context, samples reverse.Samples) (err error) {
	if r.result.Copy.HasRows() && !r.result.HasPassedOnLiveRows() {
		return nil
	}
	if !r.job.options.CopiesSmallTables {
		r.isSampled = true
		return nil
	}

	keys := slices.Clone(r.result.usedTables)
	for name := range samples {
		keys = append(keys, strings.ReplaceAll(name, `"`, ""))
	}
	for _, prepared := range r.result.Reverses.Reverses {
		if prepared != nil {
			keys = append(keys, prepared.ListTableKeys()...)
		}
	}
	if r.tables, err = r.job.selectSmallTables(ctx, keys); err != nil {
		return err
	}

	mayUseOthers := !r.result.HasPassedOnLiveRows() && len(r.tables.listFilled()) > 0
	r.isSampled = r.tables.lacksRows || mayUseOthers
	for _, t := range ops.Filter(r.tables.omitted, func(t liveTable) bool { return t.IsReadable && !t.IsView }) {
		const firstRowsSQL = "ctid = ANY (ARRAY(SELECT ctid FROM ONLY %s LIMIT %d))"
		conditions := append(samples[t.NameSQL], fmt.Sprintf(firstRowsSQL, t.NameSQL, reverse.SampleRows))
		t.sampleSQL = strings.Join(conditions, " OR ")
		r.tables.copied = append(r.tables.copied, t)
	}
	return nil
}

func (r *reverseProof) proveInCopy(ctx context.Context, set reverse.Set) (reverse.Set, error) {
	set.Reverses = slices.Clone(set.Reverses)
	err := r.job.newSchemaSite(r.tables).use(ctx, func(ctx context.Context, db *scratchCopy) error {
		_, err := db.complete(ctx)
		for step := 0; err == nil && slices.ContainsFunc(set.Reverses[step:], r.needsProof); step++ {
			if step > 0 {
				err = runEarlierFile(ctx, db, r.job.steps[step-1])
				r.hasFailedFile = r.hasFailedFile || err != nil
			}
			if err != nil || !r.needsProof(set.Reverses[step]) {
				continue
			}

			proved, proofErr := proveReverse(ctx, db, r.getFile(step), set.Reverses[step])
			set.Reverses[step] = proved
			if proofErr != nil {
				r.hasFailedFile = r.hasFailedFile || errors.Is(proofErr, reverse.ErrFileFailed)
				set = r.job.dropReverse(set, step, proofErr)
			}
		}
		return err
	})
	return set, err
}

func proveReverse(
	ctx context.Context, db *scratchCopy, file reverse.File, prepared *reverse.Reverse,
) (proved *reverse.Reverse, err error) {
	for _, table := range prepared.Tables { // the role may own the copy of a table that is another role's
		name := string(table.Name)
		if lacking := db.job.real.unownedTables[name]; lacking != "" {
			if _, err := db.conn.Exec(ctx, "REVOKE "+lacking+" ON "+name+" FROM CURRENT_USER"); err != nil {
				return nil, err
			}
		}
	}
	if proved, err = reverse.ProveOnRows(ctx, db.conn, db.settingsSQL(), file, prepared); err != nil {
		return nil, err
	}
	return proved, db.checkWritesNoStandIn(proved)
}

func runEarlierFile(ctx context.Context, db *scratchCopy, step lint.ParsedStep) error {
	result, err := db.runStep(ctx, step)
	if err == nil && !result.allStepsPassed() {
		return &ops.Error{Message: "An earlier file failed on the copied rows."}
	}
	return err
}
