package command

import (
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
)

// PutProblemsFirst begins an answer with those problems of the reports that it does not show itself. The question reads
// the present state of ownTopics.
func (rq ReportQuestion) PutProblemsFirst(view answer.View, reports []Report, ownTopics []ops.Topic) answer.View {
	isShown := rq.matchShownProblems(view, ownTopics)
	all := listProblemsOfAll(reports)
	problems := slices.DeleteFunc(slices.Clone(all), isShown)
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
	takesTitle := !isShown(all[0]) && problems[0].Severity >= own.Verdict()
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
	if takesTitle && own.Title != "" {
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
		Summary: problems[0].FullText(), Lines: ops.Map(problems[1:], Item.FullText),
	})
	return view
}

// PutCaveatFirst begins an answer with a caveat of the reports that may be an outage. A problem keeps the title.
func PutCaveatFirst(view answer.View, reports []Report) answer.View {
	caveat := FindCaveat(reports)
	if !caveat.MayBeOutage {
		return view
	}

	own := view
	if view.Short != nil {
		own = *view.Short
	}
	short := own
	short.Parts = nil
	if view.Verdict() >= ops.Warning {
		short.Parts = slices.Clone(own.Parts)
		caveat.MentionIn(&short)
	} else {
		short.Severity = ops.Unknown
		short.TitleIsSentence = true
		short.Lead = nil
		caveat.UseAsTitle(&short)
		short.AddParagraph(ops.NoSeverity, answer.Text{answer.StrongSpan(own.Title)}, own.Lead)
		short.Parts = append(short.Parts, own.Parts...)
	}

	if view.Short == nil { // the answer adds these to those of its short form
		short.Buttons = ops.Filter(own.Buttons, func(b answer.Button) bool { return !b.Call.IsZero() })
	}
	view.Short = &short
	return view
}

// matchShownProblems returns a function that reports whether an answer has a problem already.
func (rq ReportQuestion) matchShownProblems(view answer.View, ownTopics []ops.Topic) func(Item) bool {
	shownTopics := slices.Concat(ownTopics, view.ProblemTopics, view.FirstAnswer().ProblemTopics)
	return func(p Item) bool {
		isRead := p.Question == rq.Path || slices.Contains(shownTopics, p.Topic)
		return isRead && p.Kind == "" && view.Verdict() >= p.Severity
	}
}

// MentionCriticalProblem ends an answer with one line about the worst critical problem that it does not show itself.
// The title and its colour stay, except that it is no longer green.
func (rq ReportQuestion) MentionCriticalProblem(view answer.View, reports []Report) answer.View {
	isShown := rq.matchShownProblems(view, nil)
	critical := ops.Filter(listProblemsOfAll(reports), func(p Item) bool {
		return p.Severity == ops.Critical && !isShown(p)
	})
	if len(critical) == 0 {
		return view
	}

	first := &view
	if view.Short != nil {
		view.Short = new(*view.Short)
		first = view.Short
	}
	if view.Verdict() == ops.OK {
		first.Severity = ops.NoSeverity
	}

	first.Parts = slices.Clone(first.Parts)
	line := first.AddParagraph(ops.Critical, answer.Textf("Also: %v", critical[0].FullText()))
	line.IsAside = true
	line.Buttons = []answer.Button{CallButton(StatusInfo.Call())}
	return view
}

// listProblemsOfAll returns the worst first. Among several databases, each problem names its own.
func listProblemsOfAll(reports []Report) (all []Item) {
	for _, r := range groupReports(reports).troubled {
		for _, p := range r.ListProblems() {
			if len(reports) > 1 {
				p = p.withPlace(r)
			}
			all = append(all, p)
		}
	}
	SortProblems(all)
	return all
}

// withPlace adds the name of the database or server that has the problem.
func (i Item) withPlace(r Report) Item {
	if i.Title == "" {
		i.Headline = answer.Textf("%s: %v", r.shortName(), i.Headline)
		return i
	}

	r.Problems = []Item{i}
	i.Title, i.TitleIsNeeded = describeWorstProblem([]Report{r}), true
	return i
}
