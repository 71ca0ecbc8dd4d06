package proposal

import (
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/migrations/review/harm"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/effects"
)

// minJoinedDrops is the number of dropped tables or columns from which one sentence names them all.
const minJoinedDrops = 3

// droppedKinds are the words for the objects of the rules that drop.
var droppedKinds = map[string]string{"drop-table": "tables", "drop-column": "columns"}

// describeLosses has a harm for each loss, but states equal losses and many drops only once.
func describeLosses(r review.Result, losses harm.List, forecast func(harm.Harm) string) []Harm {
	countsByRule := map[string]int{}
	for _, h := range losses {
		countsByRule[h.Finding.Rule]++
	}
	isJoinedDrop := func(f lint.Finding) bool {
		return droppedKinds[f.Rule] != "" && f.Table != "" && countsByRule[f.Rule] >= minJoinedDrops
	}
	groups := ops.GroupBy(losses, func(h harm.Harm) [3]string {
		if isJoinedDrop(h.Finding) {
			return [3]string{h.Finding.Rule, h.Finding.AllowReason, h.Level.String()}
		}
		return [3]string{h.Finding.Message, h.Finding.AllowReason}
	})

	return ops.Map(groups, func(group []harm.Harm) Harm {
		first := group[0]
		f := first.Finding
		_, hasSize := r.Facts.Tables[f.Table]
		switch {
		case len(group) > 1 && isJoinedDrop(f):
			names := joinAll(ops.Map(group, nameDroppedObject), "and")
			f.Message = "The " + droppedKinds[f.Rule] + " " + names + " are dropped."
		case len(group) > 1:
			f.Message += " This holds for each of " + answer.FormatGroupedCount(int64(len(group)), "statement") + "."
		case hasSize && f.Rule == "change-without-where" && r.Rehearsal.Effects == nil:
			f.Message += " The table has " + r.Facts.TableWithPartitions(f.Table).Size() + "."
		}

		note := Note{Topic: DataLossTopic, Level: first.Level, Sentence: describeFinding(f)}
		note.Label = findConsequence(first).label
		if first.Subject.Measure == harm.DeletedRows {
			note.Subject = first.Subject.String()
			note.IsMeasured = first.Amount.IsMeasured
		}
		return Harm{Note: note, Forecast: forecast(first)}
	})
}

func nameDroppedObject(h harm.Harm) string {
	return answer.JoinNonEmpty(".", schema.DisplayName(h.Finding.Table), ops.PrintableName(h.Finding.Name))
}

// describeEarlierLosses warns that a down migration restores only the schema.
func describeEarlierLosses(r review.Result) (lines []answer.Text) {
	for _, s := range r.TracedSteps {
		name := answer.LiteralName(s.Step.Migration.Name)
		if undoesDeletion(s) {
			lines = append(lines, answer.Textf("The data that %v deleted stays lost. Only a backup has it.", name))
		}
		if columns := listOverwrittenColumns(s); len(columns) > 0 {
			const text = "The values of %s that %v replaced were not saved. " +
				"Only its down file or a backup can return them."
			lines = append(lines, answer.Textf(text, answer.JoinNames(columns), name))
		}
	}
	return lines
}

// LeavesEarlierLosses reports whether describeEarlierLosses warns of a step.
func LeavesEarlierLosses(s lint.ParsedStep) bool {
	return undoesDeletion(s) || len(listOverwrittenColumns(s)) > 0
}

// listOverwrittenColumns returns the columns in which a migration may have replaced values, if its own down file undoes
// it. It omits those that the migration has added, or that the down file drops. Unreadable code names no column.
func listOverwrittenColumns(s lint.ParsedStep) (columns []string) {
	if !s.Step.Down || isGenerated(s) || s.Step.Migration.Up == nil {
		return nil
	}

	drops := ops.Filter(effects.NewReader(nil).ReadFile("", s.Script), func(e effects.Effect) bool {
		return e.Is(effects.Drop) && (e.IsOfRelation() || e.Object == effects.Column)
	})

	var tracker effects.Tracker
	for _, e := range effects.NewReader(nil).ReadFile("", s.Step.Migration.Up.Parse()) {
		isDropped := func(drop effects.Effect) bool {
			return drop.TableKey() == e.TableKey() && (drop.IsOfRelation() || drop.Name == e.Name)
		}
		if e.AssignsValues() && !tracker.IsNew(e) && !slices.ContainsFunc(drops, isDropped) {
			columns = append(columns, e.Table.GetRelname()+"."+e.Name)
		}
		tracker.Track(e)
	}
	return ops.SortedUnique(columns)
}
