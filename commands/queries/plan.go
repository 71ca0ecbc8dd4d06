package queries

import (
	"math"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/query"
	"github.com/dbbot/dbbot/ops/status/postgres/explain"
)

// The limits keep a plan within one message, and most of its lines within the width of a phone.
const (
	maxPlanBytes     = 2500
	maxPlanLineRunes = 100
	maxPlanIndent    = 8
)

// planView shows the result of EXPLAIN. Its conditions have no values.
func planView(result query.Result, args queryArgs) (answer.View, error) {
	plan, err := explain.ParsePlan(result.Plan)
	if err != nil {
		return answer.View{}, err
	}

	view := answer.NewShort(ops.NoSeverity, "PostgreSQL expects "+formatRows(plan.Rows))
	summary := answer.PlainText("The query did not run. EXPLAIN ANALYZE measures it.")
	if plan.Passes > 0 {
		view.Title = "The query took " + ops.FormatMilliseconds(plan.TotalTime()) + " for " + formatRows(plan.RowsPerPass)
		summary = summarizeMeasurements(plan)
	}

	findIndex := answer.Button{Name: "Find an index", Call: explainCall(args)}
	view.AddSection(answer.Section{ID: "plan_summary", Summary: summary, Buttons: []answer.Button{findIndex}})
	view.AddCode("", formatSteps(plan))
	return completePrivateView(view, result, args.target, args.copyName), nil
}

func summarizeMeasurements(plan *explain.PlanNode) answer.Text {
	slowest, longestTime := plan, time.Duration(0)
	plan.VisitNodes(func(step, _ *explain.PlanNode) {
		ownTime := step.TotalTime()
		for _, child := range step.Children {
			ownTime -= child.TotalTime()
		}
		if ownTime > longestTime {
			slowest, longestTime = step, ownTime
		}
	})

	text := answer.Textf("The slowest step is %v, with %s. The query read %s, %s of them from the cache.",
		answer.LiteralSpan(ops.Printable(databases.NamePlanStep(slowest), maxPlanLineRunes)), ops.FormatMilliseconds(longestTime),
		answer.FormatGroupedCount(plan.CachedBlocks+plan.UncachedBlocks, "block"), answer.GroupThousands(plan.CachedBlocks))
	if plan.TemporaryBlocks > 0 {
		text = answer.Textf("%v It wrote %s to temporary files.", text, answer.FormatGroupedCount(plan.TemporaryBlocks, "block"))
	}
	return text
}

func formatSteps(plan *explain.PlanNode) string {
	var text strings.Builder
	depths, omittedCount := map[*explain.PlanNode]int{nil: -1}, 0
	plan.VisitNodes(func(step, parent *explain.PlanNode) {
		if text.Len() > maxPlanBytes {
			omittedCount++
			return
		}

		facts := []string{"expects " + formatRows(step.Rows)}
		if plan.Passes > 0 {
			facts = listMeasurements(step)
		}
		depths[step] = min(depths[parent]+1, maxPlanIndent)
		indent := strings.Repeat(" ", depths[step])
		text.WriteString(indent + "→ " + ops.Printable(databases.NamePlanStep(step), maxPlanLineRunes) + "\n")
		for _, fact := range append(facts, step.Conditions()...) {
			text.WriteString(indent + "  " + ops.Printable(fact, maxPlanLineRunes) + "\n")
		}
	})

	if omittedCount > 0 {
		text.WriteString("… and " + ops.FormatCount(omittedCount, "more step"))
	}
	return strings.TrimSpace(text.String())
}

// listMeasurements returns the sums of all passes.
func listMeasurements(step *explain.PlanNode) []string {
	if step.Passes == 0 {
		return []string{"never ran"}
	}

	facts := []string{ops.FormatMilliseconds(step.TotalTime()) + ", " + formatRows(step.RowsPerPass*step.Passes)}
	if step.Passes > 1 {
		facts = append(facts, "ran "+answer.FormatGroupedCount(int64(step.Passes), "time"))
	}
	const misestimateFactor = 10 // fewer rows than expected are normal below a LIMIT
	if step.RowsPerPass > misestimateFactor*step.Rows {
		facts = append(facts, "expected only "+formatRows(step.Rows*step.Passes))
	}
	if removed := step.FilteredPerPass + step.UnmatchedPerPass; removed > 0 {
		facts = append(facts, "discarded "+formatRows(removed*step.Passes))
	}
	return facts
}

func formatRows(count float64) string {
	const maxCount = 1e18 // the estimate of a cross join can exceed an integer
	return answer.FormatGroupedCount(int64(math.Round(min(count, maxCount))), "row")
}
