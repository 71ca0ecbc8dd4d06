package command

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
)

// PutProblemsFirst begins an answer with those problems of the reports that it does not show itself. The question reads
// the present state of ownTopics.
func (rq ReportQuestion) PutProblemsFirst(view answer.View, reports []Report, ownTopics []ops.Topic) answer.View {
	problems := rq.listMissingProblems(view, reports, ownTopics)
	if len(problems) == 0 {
		return view
	}

	own := view
	if view.Short != nil {
		own = *view.Short
	}
	short := own
	short.Parts, short.Buttons = nil, nil
	others := problems
	takesTitle := problems[0].Severity >= own.Verdict()
	if takesTitle {
		short.Title, _ = problems[0].FormatTitle()
		short.Severity, short.TitleIsSentence, short.Lead, short.Notification = problems[0].Severity, true, nil, nil
		rq.addWorstProblem(&short, problems[0])
		others = problems[1:]
	}

	itemCount := min(len(others), maxProblemItems-1)
	for _, p := range others[:itemCount] {
		rq.addProblem(&short, p)
	}
	nameProblems(&short, others[itemCount:])
	if takesTitle {
		short.AddParagraph(ops.NoSeverity, answer.Text{answer.StrongSpan(own.Title)}, own.Lead)
	}

	short.Parts = append(short.Parts, own.Parts...)
	for _, b := range own.Buttons {
		isListed := func(other answer.Button) bool { return other.Name == b.Name }
		isOfWholeAnswer := b.Call.IsZero() && slices.ContainsFunc(view.Buttons, isListed)
		if !isOfWholeAnswer && !slices.ContainsFunc(short.Buttons, isListed) {
			short.Buttons = append(short.Buttons, b)
		}
	}

	view.Short, view.Parts = &short, slices.Clone(view.Parts)
	view.AddWithSeverity(&answer.Section{
		ID: "present_problems", Title: "Present problems", Severity: problems[0].Severity,
		Summary: problems[0].FullText(), Lines: ops.Map(problems[1:], Problem.FullText),
	})
	return view
}

// listMissingProblems returns the worst first. Among several databases, each problem names its own.
func (rq ReportQuestion) listMissingProblems(view answer.View, reports []Report, ownTopics []ops.Topic) (missing []Problem) {
	text := view.FirstAnswer().FormatText()
	for _, r := range groupReports(reports).troubled {
		for _, p := range r.ListProblems() {
			isReadByQuestion := !p.IsRecorded && (p.Question == rq.Path || slices.Contains(ownTopics, p.Topic))
			isShown := isReadByQuestion || strings.Contains(text, strings.TrimSuffix(p.Headline.String(), "."))
			if isShown && view.Verdict() >= p.Severity {
				continue
			}

			if len(reports) > 1 {
				p = p.withPlace(r)
			}
			missing = append(missing, p)
		}
	}
	SortProblems(missing)
	return missing
}

// withPlace adds the name of the database or server that has the problem.
func (p Problem) withPlace(r Report) Problem {
	if p.Title == "" {
		p.Headline = answer.Textf("%s: %v", r.shortName(), p.Headline)
		return p
	}

	r.Problems = []Problem{p}
	p.Title, p.TitleIsNeeded = describeWorstProblem([]Report{r}), true
	return p
}
