package answer

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// NewShort begins a view whose title is the answer, as a short sentence: "Both databases are healthy". A command puts
// such a view into View.Short. A notice that has no details is such a view itself.
func NewShort(severity ops.Severity, title string) *View {
	return &View{Title: title, Severity: severity, TitleIsSentence: true}
}

// AddParagraph adds lines that have no headline and no bullets, and returns the section for its buttons. A severity is
// shown as a colour before the first line. Without any text, it adds nothing.
func (v *View) AddParagraph(severity ops.Severity, lines ...Text) *Section {
	section := Paragraph(severity, lines...)
	if len(section.Summary) > 0 {
		v.Parts = append(v.Parts, Part{Section: section})
	}
	return section
}

// Paragraph returns a section whose lines have no headline and no bullets. It skips empty lines.
func Paragraph(severity ops.Severity, lines ...Text) *Section {
	section := &Section{Severity: severity, IsParagraph: true}
	if lines = NonEmptyTexts(slices.Clone(lines)...); len(lines) > 0 {
		section.Summary, section.Lines = lines[0], lines[1:]
	}
	return section
}

// FormatForecast returns the beginning of a plan's title: "Loses data, blocks writes to orders: ". It may be empty.
func FormatForecast(parts []Part) string {
	var harms []string
	for _, part := range parts {
		if s := part.Section; s != nil && s.Forecast != "" && !slices.Contains(harms, s.Forecast) {
			harms = append(harms, s.Forecast)
		}
	}
	if len(harms) == 0 {
		return ""
	}
	return Capitalize(strings.Join(harms, ", ")) + ": "
}

// SetForecast replaces the beginning of a plan's title.
func (v *View) SetForecast(forecast string) {
	v.Title = forecast + strings.TrimPrefix(v.Title, v.Forecast)
	v.Forecast = forecast
}

// AddToBothLevels adds a section to the details, and its text and buttons as a paragraph to the short answer.
func (v *View) AddToBothLevels(s Section) {
	v.AddSection(s)
	v.Short.AddParagraph(s.Severity, append([]Text{s.Summary}, s.Lines...)...).Buttons = s.Buttons
}

// AddResults is AddToBothLevels for sections that may be nil. Both levels are at least as severe as each of them.
func (v *View) AddResults(sections ...*Section) {
	for _, s := range sections {
		if s != nil {
			v.AddToBothLevels(*s)
			v.Severity = max(v.Severity, s.Severity)
			v.Short.Severity = max(v.Short.Severity, s.Severity)
		}
	}
}

// Select returns the first rows of a table of the details, with the columns that a short answer has room for.
func (t Table) Select(maxRows int, columnIDs ...string) Table {
	selected := Table{ID: t.ID, Title: t.Title, Rows: make([][]Text, min(len(t.Rows), maxRows))}
	for i, column := range t.Columns {
		if !slices.Contains(columnIDs, column.ID) {
			continue
		}
		selected.Columns = append(selected.Columns, column)
		for row := range selected.Rows {
			selected.Rows[row] = append(selected.Rows[row], t.Rows[row][i])
		}
	}
	return selected
}

// Figure is a line with a name and its value: "Connections 14 of 100".
func Figure(name string, value Text) Text { return Textf("%v %v", StrongSpan(name), value) }

// WithNotes returns a copy of the view with more small print, in the short answer and in the details.
func (v View) WithNotes(notes ...Text) View {
	v.Notes = slices.Concat(v.Notes, notes)
	if v.Short != nil {
		v.Short = new(v.Short.WithNotes(notes...))
	}
	return v
}

// NotificationLines returns what a phone shows of the view before somebody opens it: the title with the severity as a
// word, and one sentence. Either may be empty.
func (v View) NotificationLines() (headline string, sentence Text) {
	v = v.FirstAnswer()
	headline = formatHeadline(v.Title, v.Severity, "")
	if v.TitleIsSentence && v.Severity != ops.NoSeverity {
		headline = Capitalize(v.Severity.String()) + ": " + ops.Printable(v.Title, MaxSpanRunes)
	}

	headline = cmp.Or(v.NotificationTitle, headline)

	if texts := NonEmptyTexts(v.Notification, v.Lead); len(texts) > 0 {
		return headline, texts[0]
	}
	for _, part := range v.Parts {
		if s := part.Section; s != nil && len(sentence) == 0 {
			sentence = JoinTexts(": ", Textf("%s", s.Title), s.Summary)
		}
	}
	return headline, sentence
}

// LinesAfterNotification returns what the first answer says besides its NotificationLines, with severities as words.
func (v View) LinesAfterNotification() []Text {
	_, sentence := v.NotificationLines()
	v = v.FirstAnswer()

	lines := []Text{v.Lead}
	for _, part := range v.Parts {
		section := part.Section
		switch {
		case part.Chart != nil: // without its drawing
			lines = append(lines, PlainText(part.FormatLines()[0]))
			continue
		case section == nil:
			lines = append(lines, ops.Map(part.FormatLines(), PlainText)...)
			continue
		}

		headline := JoinTexts(": ", Textf("%s", section.Title), section.Summary)
		if !slices.Equal(headline, sentence) {
			headline = JoinTexts(": ", Textf("%s", Capitalize(section.Severity.String())), headline)
		}
		lines = append(append(lines, headline), section.Lines...)
	}
	return ops.Filter(append(lines, v.Notes...), func(line Text) bool { return len(line) > 0 && !slices.Equal(line, sentence) })
}

// FormatShortAndDetails writes the short answer and then the details as plain text, for a terminal.
func (v View) FormatShortAndDetails() string {
	if v.Short == nil {
		return v.Details().FormatText()
	}
	return v.FirstAnswer().FormatText() + "\n\n--- Details ---\n\n" + v.Details().FormatText()
}

// WithShortTitle is for a view whose lead says everything. People see the lead and the notes below a title that is a sentence.
func (v View) WithShortTitle(title string) View {
	v.Short = NewShort(v.Severity, title)
	v.Short.Lead, v.Short.Notes = v.Lead, slices.Clone(v.Notes)
	return v
}
