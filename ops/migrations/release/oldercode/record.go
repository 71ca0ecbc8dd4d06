package oldercode

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/rules/task"
)

// Records has a Record for each database. They are no part of any plan, so they cannot invalidate an approval.
var Records = task.Kind[Record]{Name: "older_code_harms", Version: 1}

// maxReviews limits a record. Older files are judged by their text.
const maxReviews = 500

// Record says what the reviews of a database's files have found about older code. It is stored as JSON.
type Record struct {
	Reviews []Review `json:",omitempty"` // the newest last
}

// Review has the harms of one file, also those that it allows, and those that affected no live code.
type Review struct {
	Name, Sum string
	Harms     []Harm `json:",omitempty"`

	// IsComplete means that dbbot has compared the catalogues directly before and after this file, without a gap. Only
	// then is the lack of a harm evidence.
	IsComplete bool `json:",omitempty"`
	// CoversDefaults is false in the reviews of version 0.17 and older, which did not store a changed default.
	CoversDefaults bool `json:",omitempty"`
}

// Harm is one way in which a file breaks older code.
type Harm struct {
	Table    string `json:",omitempty"` // such as "public.orders"; empty for a function, or if it is unknown
	Name     string `json:",omitempty"` // of a column, a key or a function
	Sentence string

	BreaksAllCode bool `json:",omitempty"` // a function, a trigger or a policy fails, whichever code uses it
}

// AddPlan returns the record with the review of steps that are to run together. harms has them by the names of their
// steps, and under "" if the step is unknown. A file keeps the harms of its earlier reviews, because the statements
// that showed them may no longer run.
func (r Record) AddPlan(steps []Step, harms map[string][]Harm, isComplete bool) Record {
	assigned := assignHarms(steps, harms[""])
	for _, step := range steps {
		last, _ := r.findReview(step)
		review := Review{
			Name:           step.Name,
			Sum:            step.File.Sum,
			Harms:          removeRepeats(slices.Concat(last.Harms, harms[step.Name], assigned[step.Name])),
			IsComplete:     isComplete && len(steps) == 1,
			CoversDefaults: true,
		}
		r.Reviews = append(ops.Filter(r.Reviews, func(old Review) bool { return old.Name != step.Name }), review)
	}

	r.Reviews = r.Reviews[max(len(r.Reviews)-maxReviews, 0):]
	return r
}

// assignHarms gives each harm to the steps whose SQL explains it, else to those that name its object, else to all.
func assignHarms(steps []Step, harms []Harm) map[string][]Harm {
	assigned := map[string][]Harm{}
	if len(harms) == 0 {
		return assigned
	}

	breaks := slices.Concat(ops.Map(steps, func(s Step) []Break { return listOwnBreaks(nil, s) })...)
	for _, h := range harms {
		explaining := ops.Filter(breaks, h.isExplainedBy)
		suspects := ops.Filter(steps, func(s Step) bool {
			return slices.ContainsFunc(explaining, func(b Break) bool { return b.Migration == s.Name })
		})
		if len(suspects) == 0 {
			suspects = ops.Filter(steps, h.isNamedIn)
		}
		if len(suspects) == 0 {
			suspects = steps
		}

		for _, step := range suspects {
			assigned[step.Name] = append(assigned[step.Name], h)
		}
	}
	return assigned
}

// removeRepeats keeps the first harm of each object. One about a whole table repeats those about its columns.
func removeRepeats(harms []Harm) (kept []Harm) {
	for _, h := range harms {
		isSame := func(other Harm) bool { return other.Table == h.Table && (other.Name == h.Name || h.Name == "") }
		if !slices.ContainsFunc(kept, isSame) {
			kept = append(kept, h)
		}
	}
	return kept
}

func (r Record) findReview(step Step) (_ Review, isStored bool) {
	return ops.Find(r.Reviews, func(review Review) bool {
		return step.File != nil && review.Name == step.Name && review.Sum == step.File.Sum
	})
}

// listOwnBreaks judges the text of one step, whatever other steps do.
func listOwnBreaks(earlier []planner.Migration, step Step) []Break {
	return judgeText(newTracker(earlier), []Step{step}).Breaks
}

// isExplainedBy reports whether a break is about the harm's object. Only a certain one explains a harm without object.
func (h Harm) isExplainedBy(b Break) bool {
	if h.Table == "" && h.Name == "" {
		return b.IsCertain
	}

	isAboutWholeTable := h.Table != "" && h.Table == b.part.relation && (h.Name == "" || b.part.name == "")
	return isAboutWholeTable || b.part.hasSameName(part{kind: b.part.kind, relation: h.Table, name: h.Name})
}

// isNamedIn reports whether a step may concern the harm's object. That is true of every step if the object is unknown.
func (h Harm) isNamedIn(step Step) bool {
	_, table := schema.SplitKey(h.Table)
	return bytes.Contains(step.File.SQL, []byte(cmp.Or(h.Name, table)))
}

// listLastingHarms returns the harms of a step that still concern the older code after all steps, which leave these
// breaks. If the text does not show a harm, only a repair that defines its object again ends it.
func (t *tracker) listLastingHarms(step Step, review Review, breaks []Break) []Harm {
	if len(review.Harms) == 0 {
		return nil
	}

	own := listOwnBreaks(t.earlier.migrations, step)
	return ops.Filter(review.Harms, func(h Harm) bool {
		if h.BreaksAllCode && h.isChangedAfter(step, t.steps) {
			return false
		}
		if slices.ContainsFunc(own, h.isExplainedBy) {
			return slices.ContainsFunc(breaks, h.isExplainedBy)
		}
		return !t.isUnknownToOlderCode(h.Table) && !slices.ContainsFunc(t.repairs, h.isRepairedBy)
	})
}

// applyReview adds the harms of one file to the breaks from the text. The review replaces only the guesses about its
// removed keys, defaults and views: those that it confirms, and all of them if it is complete.
func applyReview(breaks []Break, review Review, harms []Harm) []Break {
	fromText := ops.Filter(breaks, func(b Break) bool {
		isConfirmed := slices.ContainsFunc(harms, func(h Harm) bool { return h.isExplainedBy(b) })
		isCovered := review.IsComplete && (review.CoversDefaults || b.part.kind != columnDefault)
		isReplaced := b.Migration == review.Name && b.isComparable && (isCovered || isConfirmed)
		return !isReplaced
	})

	var added []Break
	for _, h := range harms {
		isStated := func(b Break) bool { return b.Migration == review.Name && h.isExplainedBy(b) }
		if !slices.ContainsFunc(fromText, isStated) {
			sentence := "The review of " + ops.PrintableName(review.Name) + " found: " + h.Sentence
			found := Break{Migration: review.Name, Sentence: sentence, IsCertain: true, BreaksAllCode: h.BreaksAllCode}
			added = append(added, found)
		}
	}
	return slices.Concat(fromText, added)
}
