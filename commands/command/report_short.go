package command

import (
	"context"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
)

// ReportQuestion is a question whose answer is made from a Report of each database.
type ReportQuestion struct {
	Path string
	// OKTitle is the title for several databases without a problem. "{databases}" becomes "both databases" or "all 5
	// databases".
	OKTitle string
	Columns []answer.Column // of Report.Cells; without them, a table of many databases has their facts
	// IsChecklist means that the short answer explains only the worst problem, and has each topic only once.
	IsChecklist bool
}

// Command returns the command that reads its databases in parallel. title is that of the details.
func (rq ReportQuestion) Command(title string, about CommandInfo, readReport func(context.Context, Asker, ops.Target) Report) Command {
	rq.Path = about.Path
	return DatabasesQuestion(about, func(ctx context.Context, asker Asker, targets []ops.Target) (answer.View, error) {
		reports := rq.ReadReports(asker, targets, func(target ops.Target) Report {
			r := readReport(ctx, asker, target)
			if r.Down != nil {
				return Report{ReportHeader: r.ReportHeader}
			}
			return r
		})
		if len(reports) == 1 {
			return rq.ViewOfOne(title, reports[0]), nil
		}
		return rq.ViewOfSeveral(title, reports), nil
	})
}

// maxProblemItems is how many problems of a database have a paragraph of their own.
const maxProblemItems = 3

// answerAboutOne shows the worst problem, then the fact that was asked for, then the other problems.
func (rq ReportQuestion) answerAboutOne(r Report) *answer.View {
	problems, unknown, fact := r.ListProblems(), r.unknownChecks(), Sentence(r.Fact)
	short := answer.NewShort(r.Severity(), "")
	short.Notes = answer.NonEmptyLines(answer.JoinNonEmpty(" · ", answer.FormatTarget(r.Target), r.Footnote))
	if r.Server.Value.Replica {
		short.Notes = append(short.Notes, AnsweringServerNotes(r.Server)...)
	}

	switch {
	case len(problems) > 0:
		short.Title, _ = problems[0].FormatTitle()
		rq.addWorstProblem(short, problems[0])
		r.Caveat.MentionIn(short)
	case r.isUnread():
		short.Title, short.Lead = r.shortName()+" was not read in time", r.Down.HintText()
	case r.Caveat.Title != "":
		r.Caveat.UseAsTitle(short)
	case len(unknown) == 0 && r.Short.Title != "":
		short.Title = r.Short.Title
	case r.Fact != "":
		short.Title, fact = capitalize(r.Fact), nil
	default:
		short.Title = "Not everything about " + r.shortName() + " could be checked"
	}
	short.AddParagraph(ops.NoSeverity, fact)

	itemCount := min(len(problems), maxProblemItems)
	for i := 1; i < itemCount; i++ {
		rq.addProblem(short, problems[i])
	}
	short.Parts = append(short.Parts, r.Short.Parts...)
	if rq.IsChecklist {
		nameProblems(short, problems[itemCount:])
	} else {
		addProblemLines(short, problems[itemCount:])
	}

	gaps := unknownLines(r)
	if len(unknown) > 0 && len(problems) == 0 {
		gaps = append(gaps, unknown[0].Advice...)
	}
	short.AddParagraph(ops.Unknown, gaps...)
	short.Buttons = append(short.Buttons, r.Short.Buttons...)
	return short
}

// addWorstProblem adds what the title does not say about its problem.
func (rq ReportQuestion) addWorstProblem(short *answer.View, worst Item) {
	worst.MarkShownIn(short)

	lines := worst.Advice
	if _, replacesHeadline := worst.FormatTitle(); !replacesHeadline {
		lines = append([]answer.Text{worst.Headline}, lines...)
	}

	if len(lines) == 0 {
		short.Buttons = rq.problemButtons(worst)
		return
	}
	paragraph := short.AddParagraph(ops.NoSeverity, lines...)
	paragraph.Buttons, paragraph.Database = rq.problemButtons(worst), worst.Target.Database
}

// addProblem leaves out the advice in a checklist, and if a button leads to the question that gives it.
func (rq ReportQuestion) addProblem(short *answer.View, p Item) {
	p.MarkShownIn(short)

	buttons, lines := rq.problemButtons(p), []answer.Text{p.FullText()}
	leadsToQuestion := len(buttons) > len(p.Buttons)
	if !leadsToQuestion && !rq.IsChecklist || p.Topic == connectionTopic {
		lines = append(lines, p.Advice...)
	}

	paragraph := short.AddParagraph(p.Severity, lines...)
	paragraph.Buttons, paragraph.Database = buttons, p.Target.Database
}

func (rq ReportQuestion) problemButtons(p Item) []answer.Button {
	hasOtherQuestion := p.Question != "" && p.Question != rq.Path && p.Target.Database != ""
	if len(p.Buttons) == 0 && hasOtherQuestion {
		return []answer.Button{FindInfo(p.Question).Button(p.Target)}
	}
	return p.Buttons
}

// addProblemLines gives each problem one line, in one paragraph for each severity.
func addProblemLines(short *answer.View, problems []Item) {
	for _, p := range problems {
		p.MarkShownIn(short)
	}

	for _, severity := range []ops.Severity{ops.Critical, ops.Warning} {
		equal := ops.Filter(problems, func(p Item) bool { return p.Severity == severity })
		short.AddParagraph(severity, ops.Map(equal, Item.FullText)...)
	}
}

// nameProblems names the topics of problems in one line. The worst problem must be the first.
func nameProblems(short *answer.View, problems []Item) {
	if len(problems) > 0 {
		short.AddParagraph(problems[0].Severity, answer.Textf("Other problems: %s.", joinTopics(problems)))
	}
}
