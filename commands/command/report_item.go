package command

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/problem"
)

// Item is the layout of one paragraph of a report: a problem, or a finding that is worse than OK, with its buttons.
// With the severity Unknown, it is a check that was not possible.
type Item struct {
	Topic         ops.Topic
	Severity      ops.Severity
	Title         string      // the title of the answer if this is its worst problem; the default is the headline
	TitleIsNeeded bool        // the headline continues the title, so it follows the title wherever the problem stands
	Headline      answer.Text // one sentence
	Advice        []answer.Text
	Buttons       []answer.Button
	Question      string       // the path of the command that tells more; it gets a button if the problem has no other
	Target        ops.Target   // the database that has it; Report.ListProblems sets it
	Kind          problem.Kind // of the problem that it presents; empty for a finding

	unknownReason string // half a sentence
}

// maxFixLinesOfProblem is how many lines of a fix a short answer shows. The details have the others.
const maxFixLinesOfProblem = 3

// NewItem says what a finding found, why it matters, and how to fix it.
func NewItem(f ops.Finding) Item {
	p := Item{
		Topic: f.Topic, Severity: f.Severity, Headline: Sentence(f.Summary), Advice: answer.NonEmptyLines(f.Why),
		Buttons: fixButtons(f), unknownReason: strings.TrimSuffix(f.Summary, "."),
	}
	if f.Why != "" { // the summary of such a check does not say what was checked
		p.Headline = Sentence(f.Title + ": " + f.Summary)
	}

	if f.FixCall == nil {
		lines := f.Fix.Lines()
		p.Advice = append(p.Advice, lines[:min(len(lines), maxFixLinesOfProblem)]...)
	}
	return p
}

// FullText describes the problem where it is not the title.
func (i Item) FullText() answer.Text {
	if i.TitleIsNeeded {
		return answer.JoinTexts(" ", answer.PlainText(i.Title+"."), i.Headline)
	}
	return i.Headline
}

// FormatTitle returns the title of an answer whose worst problem this is.
func (i Item) FormatTitle() (title string, replacesHeadline bool) {
	if i.Title != "" {
		return i.Title, false
	}
	return answer.TitleFromSentence(i.Headline)
}

// MarkShownIn records that a view describes the problem.
func (i Item) MarkShownIn(view *answer.View) {
	view.ProblemTopics = append(view.ProblemTopics, i.Topic)
}

func (i Item) isKnown() bool { return i.Severity >= ops.Warning }

// SortProblems puts the worst first, and keeps the order otherwise.
func SortProblems(problems []Item) {
	answer.SortWorstFirst(problems, func(p Item) ops.Severity { return p.Severity })
}

// NewDownItem says why a database or a service did not answer.
func NewDownItem(title string, down *ops.Error) Item {
	return Item{
		Topic: connectionTopic, Severity: ops.Critical, Title: title, Question: DiagnoseInfo.Path,
		Headline: down.MessageText(), Advice: answer.NonEmptyTexts(down.HintText()),
	}
}

var connectionTopic = ops.Topic{ID: "connection", Title: "Connection"}

// Sentence completes half a sentence. It returns nil for an empty one.
func Sentence(half string) answer.Text {
	return answer.Textf("%s", strings.TrimSpace(answer.EndSentenceWithSpace(capitalize(half))))
}

// TitleSentence begins the details with the title of the short answer, whose first word may be a name.
func TitleSentence(short *answer.View) answer.Text {
	return answer.PlainText(strings.TrimSpace(answer.EndSentenceWithSpace(short.Title)))
}

// capitalize keeps the small first letter of dbbot's name.
func capitalize(text string) string {
	if strings.HasPrefix(text, "dbbot") {
		return text
	}
	return answer.Capitalize(text)
}

// unknownLines names the checks that were not possible, with one line for each reason. Reports with the same gap share its line.
func unknownLines(reports ...Report) []answer.Text {
	var gaps []string
	reportsByGap := map[string][]Report{}
	for _, r := range reports {
		for _, gap := range describeGaps(r.unknownChecks()) {
			if reportsByGap[gap] == nil {
				gaps = append(gaps, gap)
			}
			reportsByGap[gap] = append(reportsByGap[gap], r)
		}
	}

	return ops.Map(gaps, func(gap string) answer.Text {
		if affected := reportsByGap[gap]; len(affected) < len(reports) {
			return answer.Textf("Not checked on %s: %s.", nameReports(affected), gap)
		}
		return answer.Textf("Not checked: %s.", gap)
	})
}

// describeGaps returns a text like "configuration files, reload (no permission to read)" for each reason.
func describeGaps(unknown []Item) (gaps []string) {
	for _, p := range unknown {
		sameReason := ops.Filter(unknown, func(other Item) bool { return other.unknownReason == p.unknownReason })
		gaps = appendIfNew(gaps, joinTopics(sameReason)+" ("+p.unknownReason+")")
	}
	return gaps
}

func joinTopics(problems []Item) string {
	var topics []string
	for _, p := range problems {
		topics = appendIfNew(topics, answer.TitleInSentence(p.Topic.Title))
	}
	return strings.Join(topics, ", ")
}

func appendIfNew(texts []string, text string) []string {
	if slices.Contains(texts, text) {
		return texts
	}
	return append(texts, text)
}
