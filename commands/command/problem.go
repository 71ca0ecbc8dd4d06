package command

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
)

// Problem is one item of a short answer: one cause, what to do about it, and its buttons. With the severity Unknown, it
// is a check that was not possible.
type Problem struct {
	Topic         ops.Topic
	Severity      ops.Severity
	Title         string      // the title of the answer if this is its worst problem; the default is the headline
	TitleIsNeeded bool        // the headline continues the title, so it follows the title wherever the problem stands
	Headline      answer.Text // one sentence; for Unknown, the reason as half a sentence
	Advice        []answer.Text
	Buttons       []answer.Button
	Question      string // the path of the command that tells more; it gets a button if the problem has no other

	isOnlyNamed bool // see nameOnlyLesserProblems
}

// maxFixLinesOfProblem is how many lines of a fix a short answer shows. The details have the others.
const maxFixLinesOfProblem = 3

// NewProblem says what a finding found, why it matters, and how to fix it.
func NewProblem(f ops.Finding) Problem {
	p := Problem{Topic: f.Topic, Severity: f.Severity, Buttons: fixButtons(f), Advice: answer.NonEmptyLines(f.Why)}
	switch {
	case f.Severity == ops.Unknown:
		p.Headline = answer.PlainText(f.Summary)
	case f.Why != "": // the summary of such a check does not say what was checked
		p.Headline = Sentence(f.Title + ": " + f.Summary)
	default:
		p.Headline = Sentence(f.Summary)
	}

	if f.FixCall == nil {
		lines := f.Fix.Lines()
		p.Advice = append(p.Advice, lines[:min(len(lines), maxFixLinesOfProblem)]...)
	}
	return p
}

// NewProblems returns a problem for each finding that is worse than OK.
func NewProblems(findings ...ops.Finding) []Problem {
	return ops.Map(ops.Filter(findings, func(f ops.Finding) bool { return f.Severity > ops.OK }), NewProblem)
}

// UnreadProblems returns the problem that something could not be read, or none if fault is nil.
func UnreadProblems(topic ops.Topic, fault *ops.Error) []Problem {
	if fault == nil {
		return nil
	}
	return NewProblems(ops.Finding{Topic: topic, Severity: ops.Unknown, Summary: fault.Message, Fix: fault.HintText()})
}

// DownProblem says why a database or a service did not answer.
func DownProblem(title string, down *ops.Error) Problem {
	return Problem{
		Topic: connectionTopic, Severity: ops.Critical, Title: title, Question: DiagnoseInfo.Path,
		Headline: down.MessageText(), Advice: answer.NonEmptyTexts(down.HintText()),
	}
}

var connectionTopic = ops.Topic{ID: "connection", Title: "Connection"}

// Sentence completes half a sentence. It returns nil for an empty one.
func Sentence(half string) answer.Text {
	return answer.Textf("%s", strings.TrimSpace(answer.EndSentenceWithSpace(capitalize(half))))
}

// capitalize keeps the small first letter of dbbot's name.
func capitalize(text string) string {
	if strings.HasPrefix(text, "dbbot") {
		return text
	}
	return answer.Capitalize(text)
}

// unknownLines names the checks that were not possible, with one line for each reason.
func unknownLines(unknown []Problem) []answer.Text {
	var reasons []string
	topics := map[string][]string{}
	for _, p := range unknown {
		reason := p.Headline.String()
		if !slices.Contains(reasons, reason) {
			reasons = append(reasons, reason)
		}
		topics[reason] = append(topics[reason], answer.TitleInSentence(p.Topic.Title))
	}

	return ops.Map(reasons, func(reason string) answer.Text {
		return answer.Textf("Not checked: %s (%s).", strings.Join(topics[reason], ", "), strings.TrimSuffix(reason, "."))
	})
}

// ShortReport is what a question says first about one database. The question writes it from its typed data.
type ShortReport struct {
	// Fact is what was asked for, as half a sentence: "23 of 97 connections are in use". Every short answer shows it.
	Fact     string
	Problems []Problem

	// These fields are for an answer about this database alone.
	Title    string // if all is well; the default is the fact
	Parts    []answer.Part
	Buttons  []answer.Button
	Footnote string // follows the name of the database in the small print

	Lines []answer.Text // beside a few other databases; the default is the fact
	Cells []answer.Text // in the table of many databases; the default is the fact
}

// AddLines adds a paragraph to the answer about this database alone.
func (sr *ShortReport) AddLines(buttons []answer.Button, lines ...answer.Text) {
	if paragraph := answer.Paragraph(ops.NoSeverity, lines...); len(paragraph.Summary) > 0 {
		paragraph.Buttons = buttons
		sr.Parts = append(sr.Parts, answer.Part{Section: paragraph})
	}
}

// AddTable adds a table to the answer about this database alone. It skips a table without rows.
func (sr *ShortReport) AddTable(table answer.Table) {
	if len(table.Rows) > 0 {
		sr.Parts = append(sr.Parts, answer.Part{Table: &table})
	}
}
