package databases

import (
	"fmt"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
	"github.com/dbbot/dbbot/ops/status/postgres/checks"
)

func IndexesCommand(read ReadFunc[postgres.IndexReport]) command.Command {
	question := command.ReportQuestion{OKTitle: "No index is invalid, missing or unused"}
	return newReportCommand("Indexes", command.IndexesInfo, question, read, reportIndexes)
}

// maxDetailedIndexes is how many indexes with the same problem have their own lines. The others are in a table.
const maxDetailedIndexes = 5

func reportIndexes(_ command.Asker, x postgres.IndexReport) command.Report {
	r := command.Report{ReportHeader: x.ReportHeader, Fact: "no index is invalid, missing or unused"}
	others := answer.Table{
		ID: "other_indexes", Title: "The others",
		Columns: []answer.Column{
			{ID: "index", Name: "index"},
			{ID: "table", Name: "table"},
			{ID: "size", Name: "size", AlignRight: true},
			{ID: "problem", Name: "what"},
			{ID: "statement", Name: "statement"},
		},
	}
	for _, g := range checks.IndexFindingsByProblem(x) {
		if g.Severity == ops.OK && len(g.Findings) == 0 && g.Note == nil {
			continue
		}
		addIndexFindings(&r, g)
		for _, finding := range g.Findings[min(len(g.Findings), maxDetailedIndexes):] {
			others.Rows = append(others.Rows, []answer.Text{
				answer.NameCell(finding.Index), answer.NameCell(finding.Table), answer.SizeText(finding.Bytes),
				answer.PlainText(string(g.Problem)), finding.Fix,
			})
		}
	}

	r.Tables = []answer.Table{others}
	switch r.Severity() {
	case ops.OK:
	case ops.Unknown:
		r.Fact = "no problem found with the indexes that dbbot could check"
	default:
		r.Fact = "" // the problems count the indexes
	}
	return r
}

// addIndexFindings counts the indexes with one problem. The short answer has the fix for the worst of them.
func addIndexFindings(r *command.Report, g checks.IndexProblemGroup) {
	f := ops.Finding{Topic: ops.Topic{ID: indexProblemIDs[g.Problem], Title: string(g.Problem)}, Severity: g.Severity, Summary: g.Why}
	count := len(g.Findings) + g.MoreCount
	if count > 0 {
		f.Summary = g.Problem.FormatCount(count) + ": " + g.Why
	}

	var savedBytes ops.Bytes
	var lines []answer.Text
	for i, finding := range g.Findings {
		savedBytes += finding.SavedBytes
		if i < maxDetailedIndexes {
			lines = append(lines, indexLine(g.Problem, finding), finding.Fix)
		}
	}
	if savedBytes > 0 {
		f.Summary += fmt.Sprintf(". %s can be freed", savedBytes)
	}
	if hidden := len(g.Findings) - maxDetailedIndexes; hidden > 0 {
		lines = append(lines, answer.Textf("and %d more, below", hidden))
	}
	if g.MoreCount > 0 {
		lines = append(lines, answer.Textf("%d are not listed. Fix these first, then check again", g.MoreCount))
	}

	problem := r.AddFinding(f, command.FindingFacts{AlwaysLines: answer.NonEmptyTexts(append(lines, g.Note)...)})
	problem.Topic.Title += " indexes"
	switch {
	case g.Severity == ops.Unknown:
	case len(g.Findings) == 0:
		r.Short.AddParagraph(ops.NoSeverity, g.Note)
	case g.Severity < ops.Warning:
		r.Fact = "no index needs attention"
		r.Short.AddParagraph(ops.NoSeverity, command.Sentence(f.Summary))
	default:
		example := indexLine(g.Problem, g.Findings[0])
		if count > 1 {
			example = answer.Textf("Begin with %v", example)
		}
		problem.Advice = answer.NonEmptyTexts(example, g.Findings[0].Fix, g.Note)
	}
}

func indexLine(problem checks.IndexProblem, i checks.IndexFinding) answer.Text {
	size := ""
	if i.Bytes > 0 {
		size = ", " + i.Bytes.String()
	}

	line := answer.Textf("%v on %v%s", answer.RelationName(i.Index), answer.RelationName(i.Table), size)
	switch problem {
	case checks.MissingIndex:
		table, related := answer.RelationName(i.Table), answer.RelationName(i.RelatedTo)
		line = answer.Textf("%v (%s), whose %v refers to %v", table, i.Bytes, answer.RelationName(i.Index), related)
	case checks.DuplicateIndex, checks.OverlappingIndex:
		line = answer.Textf("%v: %v does the same", line, answer.RelationName(i.RelatedTo))
	}

	if i.Why == "" {
		return line
	}

	return answer.Textf("%v; %s", line, i.Why)
}

var indexProblemIDs = map[checks.IndexProblem]string{
	checks.InvalidIndex:     "invalid_indexes",
	checks.MissingIndex:     "missing_indexes",
	checks.DuplicateIndex:   "duplicate_indexes",
	checks.UnusedIndex:      "unused_indexes",
	checks.OverlappingIndex: "overlapping_indexes",
	checks.BloatedIndex:     "bloated_indexes",
}
