// Package render shows a proposal: as a card or an answer (card.go), and as the whole plan (plan.go).
// It decides nothing, and knows no evidence.
package render

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/databases"
	"github.com/dbbot/dbbot/commands/migrations/proposal"
	"github.com/dbbot/dbbot/commands/migrations/wording"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
)

// Reader says who gets the short form of a proposal.
type Reader struct {
	command.Asker
	IsOnCard        bool // it omits the advice, which its button Show plan has
	IsOnPullRequest bool // a repository can become public, so a comment gets neither definitions nor counts
}

// OnCard is everybody who reads the card of a request.
var OnCard = Reader{Asker: command.UnrestrictedAsker, IsOnCard: true}

// A paragraph of a message has room for nine lines.
const maxParagraphLines = 9

// maxTablesOnCard limits the lines about changed rows.
const maxTablesOnCard = 4

// BuildShort always has the same parts in the same order: the harms, what changes, the SQL, the way back, and the
// evidence. Its title begins with the worst harms. A request adds its people and its buttons.
func BuildShort(p proposal.Proposal, reader Reader) *answer.View {
	short, _ := buildShort(p, reader)
	return short
}

// buildShort shortens what changes until the card fits a phone. Approvers get missing SQL before they can approve: see
// requests.PlanIfTruncatedOnCard.
func buildShort(p proposal.Proposal, reader Reader) (_ *answer.View, hasSQL bool) {
	difference := p.Changes.Excerpt
	if reader.IsOnPullRequest {
		difference = answer.Code{}
	}
	sql := answer.Code{Text: joinSQL(p.Files)}
	if difference.Text != "" {
		sql.Title = "What runs"
	}
	fits := func(short *answer.View) bool { return !reader.IsOnCard || fitsPhone(*short, p.AwaitsMeasurement) }

	isGenerated := slices.ContainsFunc(p.Files, func(f proposal.File) bool { return f.IsGenerated })
	if !isGenerated && wording.CodeFitsMessage(difference, sql) {
		if short := joinParts(p, reader, newCodeParts(difference, sql)); fits(short) {
			return short, true
		}
	}

	parts := append(listChanges(p, sql.Text), newCodeParts(difference)...)
	if reader.AtTerminal { // it has no thread for long SQL
		for _, file := range p.Files {
			parts = append(parts, newCodeParts(file.WarnedStatements...)...)
		}
	}
	if short := joinParts(p, reader, parts); fits(short) || isGenerated {
		return short, false
	}

	p.Changes.List = nil
	return joinParts(p, reader, append(listChanges(p, sql.Text), newCodeParts(difference)...)), false
}

func joinParts(p proposal.Proposal, reader Reader, sql []answer.Part) *answer.View {
	short := answer.NewShort(p.Verdict(), p.Titles.Change)
	short.NotChecked = p.Missing
	short.PastTitle = p.Titles.Past

	short.AddSections(buildHarms(p, reader)...)
	short.SetForecast(answer.FormatForecast(short.Parts))
	addChanges(short, p, reader)
	short.Parts = append(short.Parts, sql...)

	for _, paragraph := range BuildParagraphs(p.WayBack.Notes, reader) {
		paragraph.IsEssential = true
		short.AddSections(paragraph)
	}
	short.AddSections(BuildParagraphs(slices.Concat(p.Evidence, p.Gaps), reader)...)

	names := wording.FormatNameRange(ops.Map(p.Files, func(f proposal.File) string { return f.Name }))
	short.Notes = []answer.Text{answer.JoinTexts(" · ", answer.PlainText(names), wording.CommitLink(p.Commit))}
	return short
}

// BuildAnswer is the short form for somebody who only asks about the files.
func BuildAnswer(p proposal.Proposal, reader Reader) *answer.View {
	short := BuildShort(p, reader)
	count := ops.FormatCount(len(p.Files), "migration")
	short.Lead = answer.Textf("This is what %s would do on %v.", count, requests.DescribeTarget(p.Target))
	short.AddParagraph(ops.Warning, ListRefusals(p)...)
	return short
}

// ListRefusals says why the policy allows nobody to request the files now.
func ListRefusals(p proposal.Proposal) []answer.Text {
	format := func(why string) answer.Text { return answer.Textf("migrate up is refused now. %s", why) }
	return ops.Map(p.Refusals, format)
}

// buildHarms returns the paragraphs for all harms. A message keeps each of them, however many there are.
func buildHarms(p proposal.Proposal, reader Reader) []*answer.Section {
	harms := slices.Clone(p.Harms)
	if i := slices.IndexFunc(harms, func(h proposal.Harm) bool { return h.IsHeld }); i >= 0 {
		harms[i].Buttons = ListHolderButtons(p, reader.Asker)
	}

	paragraphs := buildParagraphs(harms, reader)
	for _, paragraph := range paragraphs {
		paragraph.IsEssential = true
	}
	return paragraphs
}

// BuildParagraphs returns the short form of some notes.
func BuildParagraphs(notes []proposal.Note, reader Reader) []*answer.Section {
	return buildParagraphs(proposal.NewHarms(notes...), reader)
}

// buildParagraphs lets notes of the same kind share a paragraph. A note without a sentence continues the last one.
func buildParagraphs(notes []proposal.Harm, reader Reader) (paragraphs []*answer.Section) {
	var previous proposal.Note
	last := &answer.Section{}
	permanent := last // the last paragraph that no measurement replaces
	for _, note := range notes {
		var lines []answer.Text
		if !reader.IsOnCard {
			lines = note.Advice
		}

		if len(note.Sentence) > 0 {
			sentence := note.Sentence
			if note.Label != "" && note.Label != previous.Label { // the line above may have the label already
				sentence = answer.Figure(note.Label+":", sentence)
			}
			isSameKind := note.Topic == previous.Topic && note.Level == previous.Level &&
				note.Subject == previous.Subject
			if isSameKind && len(paragraphs) > 0 && len(last.Lines)+len(lines)+2 <= maxParagraphLines {
				last.Lines = append(last.Lines, sentence)
			} else {
				last = answer.Paragraph(note.Level, sentence)
				last.Subject = note.Subject
				last.IsMeasured = note.IsMeasured
				paragraphs = append(paragraphs, last)
			}
			previous = note.Note
		}

		if last.Subject == "" || last.IsMeasured {
			permanent = last
		}
		permanent.Buttons = append(permanent.Buttons, note.Buttons...)
		last.Lines = append(last.Lines, lines...)
		last.Forecast = cmp.Or(last.Forecast, note.Forecast)
	}
	return paragraphs
}

func addChanges(short *answer.View, p proposal.Proposal, reader Reader) {
	if reader.IsOnPullRequest {
		short.AddParagraph(ops.NoSeverity, p.Changes.Definitions)
	} else {
		if intent := p.Titles.Intent; intent != "" {
			quote := short.AddParagraph(ops.NoSeverity, answer.Textf("Latest commit: %s", answer.InCurlyQuotes(intent)))
			quote.ID = requests.CommitSectionID
			quote.Subject = intent
		}
		rows := answer.TruncateLines(maxTablesOnCard, p.Changes.Rows, "and %d more tables")
		short.AddParagraph(ops.NoSeverity, rows...).Subject = proposal.ChangedRowsSubject
	}
	short.AddSections(BuildParagraphs(p.Changes.Notes, reader)...)
	short.Parts = append(short.Parts, newCodeParts(p.Changes.FirstSQL)...)
}

// joinSQL returns the SQL of all files. If there are several, a comment with its name precedes each.
func joinSQL(files []proposal.File) string {
	if len(files) == 1 {
		return files[0].SQL.Text
	}
	return strings.Join(ops.Map(files, func(f proposal.File) string {
		return "-- " + answer.ShortName(f.Name) + "\n" + f.SQL.Text
	}), "\n\n")
}

// listChanges stands for SQL that is too long, or that dbbot has generated.
func listChanges(p proposal.Proposal, sql string) []answer.Part {
	unit := "line"
	if p.Changes.FirstSQL.Text != "" { // the card shows that
		unit = "more line"
	}
	size := answer.FormatGroupedCount(int64(strings.Count(sql, "\n")+1), unit) + " of SQL"
	isWritten := slices.ContainsFunc(p.Files, func(f proposal.File) bool { return !f.IsGenerated })

	isMissingInTitle := func(change string) bool {
		return !strings.Contains(strings.ToLower(p.Titles.Change), strings.ToLower(change))
	}

	lines := []answer.Text{{answer.StrongSpan("In " + size + ":")}}
	switch {
	case !isWritten && len(p.Changes.List) == 0:
		return nil
	case !isWritten:
		lines = []answer.Text{{answer.StrongSpan("Schema:")}}
	case !slices.ContainsFunc(p.Changes.List, isMissingInTitle):
		return []answer.Part{{Section: answer.Paragraph(ops.NoSeverity, answer.Textf("The plan has %s.", size))}}
	}
	for _, change := range p.Changes.List {
		lines = append(lines, answer.PlainText("• "+change))
	}
	return []answer.Part{{Section: answer.Paragraph(ops.NoSeverity, lines...)}}
}

// newCodeParts skips empty code.
func newCodeParts(pieces ...answer.Code) []answer.Part {
	pieces = ops.Filter(pieces, func(code answer.Code) bool { return code.Text != "" })
	return ops.Map(pieces, func(code answer.Code) answer.Part { return answer.Part{Code: &code} })
}

// BuildUnchecked says what would run, for a person who waits for the rehearsal. It has no verdict.
func BuildUnchecked(p proposal.Proposal) answer.View {
	view := answer.NewShort(ops.Unknown, "Not checked yet: "+p.Titles.Change)
	count := ops.FormatCount(len(p.Files), "migration")
	view.Lead = answer.Textf("dbbot checks what %s would do on %v.", count, requests.DescribeTarget(p.Target))

	sql := answer.Code{Text: joinSQL(p.Files)}
	view.Parts = newCodeParts(sql)
	if !wording.CodeFitsMessage(sql) {
		view.Parts = listChanges(p, sql.Text)
	}
	return *view
}

// ListHolderButtons returns the buttons that end the sessions for which the run would wait, if the asker may do that.
func ListHolderButtons(p proposal.Proposal, asker command.Asker) (buttons []answer.Button) {
	for _, holder := range p.Holders[:min(len(p.Holders), databases.MaxEndableSessions)] {
		for _, b := range databases.EndSessionButtons(asker, p.Target, holder.Session) {
			b.Reason = holder.Reason
			buttons = append(buttons, b)
		}
	}
	return buttons
}

// AddStatement adds the proposal for one statement outside of migrations to both levels of its card.
func AddStatement(view *answer.View, p proposal.Proposal, sql string) {
	view.Buttons = ListHolderButtons(p, OnCard.Asker)

	file := p.Files[0]
	lines := append(slices.Clone(file.Lines), slices.Concat(ops.Map(file.Findings, DescribeFinding)...)...)
	view.AddSection(answer.Section{ID: "how_it_runs", Title: "How it runs", Severity: file.Level, Lines: lines})
	view.Parts = append(view.Parts, planWriter{}.listSections(p.WayBack.Notes, func(ops.Topic) bool { return true })...)
	view.AddCode("What runs", sql)

	view.Short.AddWithSeverity(buildHarms(p, OnCard)...)
	wording.AddReadableSQL(view.Short, sql)
	view.Short.AddWithSeverity(BuildParagraphs(p.WayBack.Notes, OnCard)...)

	// Nobody can act on a gap without a level.
	gaps := ops.Filter(p.Gaps, func(n proposal.Note) bool { return n.Level != ops.NoSeverity })
	view.Short.AddSections(BuildParagraphs(gaps, OnCard)...)
}

// BuildMeasurement returns the sections for requests.CardFacts.Rehearsal. They have their advice, because no plan has
// it.
func BuildMeasurement(m proposal.Measurement) []answer.Section {
	trial := buildMeasuredSection(m.Trial)
	trial.Title = m.Trial.Topic.Title
	return append([]answer.Section{trial}, ops.Map(m.Facts, buildMeasuredSection)...)
}

func buildMeasuredSection(h proposal.Harm) answer.Section {
	return answer.Section{
		ID:       h.Topic.ID,
		Title:    h.Label,
		Subject:  h.Subject,
		Forecast: h.Forecast,
		Severity: h.Level,
		Summary:  h.Sentence,
		Lines:    h.Advice,
		Buttons:  h.Buttons,
	}
}

// A card has its SQL only if its button Approve then stays within 900 pixels. These figures are for the local
// workspace at a width of 390 pixels.
const (
	runesPerTitleLine = 30
	runesPerTextLine  = 41
	runesPerCodeLine  = 39

	textLineHeight = 22
	codeLineHeight = 19
	maxCodeHeight  = 400
	partMargin     = 8
	codeMargin     = 26

	maxPlanHeight     = 630 // leaves room for the people and the buttons
	measurementHeight = 100 // what a rehearsal on all rows adds
)

func fitsPhone(short answer.View, awaitsMeasurement bool) bool {
	height := countWrappedLines(short.Title, runesPerTitleLine) * textLineHeight
	if awaitsMeasurement {
		height += measurementHeight
	}

	for _, part := range short.Parts {
		if part.Code != nil {
			text := answer.JoinNonEmpty("\n", part.Code.Title, part.Code.Text)
			height += codeMargin + min(maxCodeHeight, countWrappedLines(text, runesPerCodeLine)*codeLineHeight)
		} else if part.Section.ID != requests.CommitSectionID { // the request's reason replaces it
			text := answer.JoinTexts("\n", append([]answer.Text{part.Section.Summary}, part.Section.Lines...)...)
			height += partMargin + countWrappedLines(text.String(), runesPerTextLine)*textLineHeight
		}
	}
	return height <= maxPlanHeight
}

func countWrappedLines(text string, runesPerLine int) (count int) {
	for line := range strings.SplitSeq(text, "\n") {
		count += 1 + max(0, utf8.RuneCountInString(line)-1)/runesPerLine
	}
	return count
}
