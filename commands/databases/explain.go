package databases

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/explain"
)

// ExplainFunc plans a statement without running it.
type ExplainFunc func(ctx context.Context, database, statement string) explain.Report

func ExplainCommand(explain ExplainFunc) command.Command {
	return command.QuestionCommand(command.Question[string]{
		CommandInfo: command.ExplainInfo,
		Parse:       func(v command.Values) (string, []ops.Target, error) { return v.Word("statement"), v.Databases(), nil },
		Answer: func(ctx context.Context, _ command.Asker, id string, targets []ops.Target) (answer.View, error) {
			return explainView(id, explain(ctx, targets[0].Database, id)), nil
		},
	})
}

const (
	maxPlanLines     = 60 // lines of a plan; partitions may cause hundreds
	maxPlanLineRunes = 160
	maxPlanRemarks   = 5
)

// explainView shows the statement, what is wrong with its plan, and the fix. The details also have the plan.
func explainView(statement string, e explain.Report) answer.View {
	view := answer.View{Title: "Explain " + answer.ShortName(statement) + " of " + e.Target.Database, Buttons: answer.RefreshAndShareButtons()}
	if !e.At.IsZero() {
		view.Notes = []answer.Text{command.ReadingNote(e.At, e.Took)}
	}
	if e.Fault == nil && !e.GivenAsSQL && len(e.Matches) != 1 {
		offerStatements(&view, e)
		return view
	}

	view.Short = answer.NewShort(judgePlan(e))
	view.Short.Notes = []answer.Text{answer.PlainText(answer.FormatTarget(e.Target) + " · nothing was run")}
	switch {
	case e.GivenAsSQL:
		view.Title, view.Lead = "Explain a statement on "+e.Target.Database, answer.Text{literalQuery(postgres.NormalizedSQL(statement))}
		view.Short.AddCode("", AbbreviateStatement(postgres.NormalizedSQL(statement)))
	case len(e.Matches) == 1:
		match := e.Matches[0]
		view.Lead = answer.Textf("%s of %s: %v", ops.FormatCount(int(match.Calls), "call"), match.MeanTime(), literalQuery(match.Query))
		view.Short.AddCode("", AbbreviateStatement(match.Query))
		view.Short.AddParagraph(ops.NoSeverity, answer.Textf("%s a call, %s so far. %s",
			match.MeanTime(), answer.FormatGroupedCount(match.Calls, "call"), describeBlocksRead(match)))
	}

	view.Severity = view.Short.Severity
	if e.Fault != nil {
		view.AddToBothLevels(answer.Section{
			ID: "no_plan", Title: "No plan", Summary: command.Sentence(e.Fault.Message), Lines: answer.FormatFixLines(e.Fault.HintText()),
		})
		return view
	}

	addPlan(&view, e)
	return view
}

// offerStatements is for an id that names no statement, or several.
func offerStatements(view *answer.View, e explain.Report) {
	view.Lead = answer.PlainText("Several statement ids begin like this. Which one?")
	if len(e.Matches) == 0 {
		view.Lead = answer.PlainText("No statement has this id. PostgreSQL forgets rare ones. /db slow shows the important ones.")
	}

	for _, match := range e.Matches {
		id := fmt.Sprint(match.ID)
		view.AddSection(answer.Section{
			ID: "statement", Title: id, Lines: []answer.Text{{literalQuery(match.Query)}},
			Buttons: []answer.Button{{Name: "Explain " + id, Call: command.ExplainInfo.Call(id, e.Target.Database)}},
		})
	}
}

func judgePlan(e explain.Report) (_ ops.Severity, title string) {
	remarks, index := e.Remarks(), e.MissingIndex()
	switch {
	case e.Fault != nil:
		return ops.Unknown, "dbbot has no plan for this statement"
	case index.SQL != "":
		return ops.Warning, "An " + DescribeMissingIndex(index)
	case len(remarks) == 1 && remarks[0].IsIndexUncertain:
		return ops.NoSeverity, "An index may help"
	case len(remarks) > 0:
		return ops.Warning, remarks[0].Title
	case e.HidesRowCounts():
		return ops.NoSeverity, "dbbot can show this plan only without row counts"
	case e.IsMeasuredAsCheap() && e.Matches[0].MeanTime() < minSlowCallTime:
		return ops.OK, "This statement is fast, and reads little"
	}
	return ops.NoSeverity, noIndexHelps
}

const noIndexHelps = "dbbot found no index that would help"

func addPlan(view *answer.View, e explain.Report) {
	remarks := e.Remarks()
	for _, remark := range remarks[:min(len(remarks), maxPlanRemarks)] {
		view.AddToBothLevels(answer.Section{ID: "remark", Summary: answer.PlainText(remark.Problem), Lines: remark.Fix.Lines()})
	}

	switch {
	case e.HidesRowCounts(): // the advice is no GRANT, because the role of url must not read rows
		advice := answer.Textf("For row counts and advice, find the statement in %v and explain it by its id.", command.SlowInfo.Literal(e.Target.Database))
		view.AddSection(answer.Section{
			ID: "hidden_row_counts", Lines: []answer.Text{advice},
			Summary: answer.PlainText("Row counts are hidden, because dbbot's role has no permission to read these tables."),
		})
		if len(remarks) == 0 {
			view.Short.AddParagraph(ops.NoSeverity, describeTableReads(e.Plan), advice)
		}
	case len(remarks) == 0:
		view.AddSection(answer.Section{ID: "no_problems", Summary: answer.PlainText(noIndexHelps + ".")})
		view.Short.AddParagraph(ops.NoSeverity, describeTableReads(e.Plan))
	}
	if policies := e.ListOmittedPolicies(); len(policies) > 0 {
		text := answer.Textf("This plan is without the row policies (%v). If they apply, the index may need their columns too.",
			answer.TruncatedLiteralNames(policies, maxPlanRemarks))
		view.AddToBothLevels(answer.Section{ID: "remark", Summary: text})
	}
	view.AddCode("Plan", strings.Join(formatQueryPlan(e.Plan), "\n"))

	note := "Nothing was run."
	if !e.GivenAsSQL || e.AsOwner {
		note += " This plan is for any values. For specific values, PostgreSQL may choose another plan."
	}
	view.Notes = append(view.Notes, answer.PlainText(note))
}

// formatQueryPlan has a line for each step. Inner steps are indented.
func formatQueryPlan(plan *explain.PlanNode) []string {
	var lines []string
	depth := map[*explain.PlanNode]int{}
	plan.VisitNodes(func(step, parent *explain.PlanNode) {
		if parent != nil {
			depth[step] = depth[parent] + 1
		}
		indent := strings.Repeat("  ", depth[step])
		lines = append(lines, indent+ops.Printable(formatPlanNode(step), maxPlanLineRunes))
		for _, condition := range step.Conditions() {
			lines = append(lines, indent+"    "+ops.Printable(condition, maxPlanLineRunes))
		}
	})
	if more := len(lines) - maxPlanLines; more > 0 {
		lines = append(lines[:maxPlanLines], fmt.Sprintf("… and %s", ops.FormatCount(more, "line")))
	}
	return lines
}

// NamePlanStep returns text like "Seq Scan on orders".
func NamePlanStep(p *explain.PlanNode) string {
	nodeType := p.NodeType
	if p.Parallel {
		nodeType = "Parallel " + nodeType
	}

	text := cmp.Or(p.Operation, nodeType)
	if p.SubplanName != "" {
		text = p.SubplanName + ": " + text
	}
	if p.JoinType != "" && p.JoinType != "Inner" {
		text += " (" + strings.ToLower(p.JoinType) + ")"
	}
	if p.Index != "" {
		text += " by " + p.Index
	}
	if p.Table != "" {
		text += " on " + p.Table
	}
	return text
}

// formatPlanNode returns text like "Seq Scan on orders: 40 rows, cost 12 thousand".
func formatPlanNode(p *explain.PlanNode) string {
	text := NamePlanStep(p)
	if p.Rows == 0 && p.TotalCost == 0 {
		return text
	}

	rows := ops.FormatRounded(p.Rows) + " rows"
	if p.Rows == 1 {
		rows = "1 row"
	}

	return text + ": " + rows + ", cost " + ops.FormatRounded(p.TotalCost)
}

// describeBlocksRead returns a sentence like "A call reads 1,622 blocks for 20 rows."
func describeBlocksRead(match explain.StatementMatch) string {
	return fmt.Sprintf("A call reads %s for %s.", answer.FormatGroupedCount(int64(math.Round(match.BlocksPerCall())), "block"),
		answer.FormatGroupedCount(int64(math.Round(match.RowsPerCall())), "row"))
}

// describeTableReads says how the plan reads its first tables: "It reads orders with the index orders_pkey."
func describeTableReads(plan *explain.PlanNode) answer.Text {
	const maxReads = 4
	var reads []answer.Text
	plan.VisitNodes(func(node, _ *explain.PlanNode) {
		switch {
		case node.Table == "" || node.NodeType == "ModifyTable":
		case node.Index != "" && node.IndexCondition == "":
			reads = append(reads, answer.Textf("%v in the order of the index %v", answer.LiteralName(node.Table), answer.LiteralName(node.Index)))
		case node.Index != "":
			reads = append(reads, answer.Textf("%v with the index %v", answer.LiteralName(node.Table), answer.LiteralName(node.Index)))
		case node.NodeType == "Seq Scan":
			reads = append(reads, answer.Textf("all rows of %v", answer.LiteralName(node.Table)))
		default:
			reads = append(reads, answer.Textf("a part of %v", answer.LiteralName(node.Table)))
		}
	})
	if len(reads) == 0 {
		return answer.PlainText("It reads no table.")
	}

	text := answer.Textf("It reads %v.", answer.JoinTexts(", ", reads[:min(len(reads), maxReads)]...))
	if len(reads) > maxReads {
		text = answer.Textf("%v The plan in the details has all %d reads.", text, len(reads))
	}
	return text
}
